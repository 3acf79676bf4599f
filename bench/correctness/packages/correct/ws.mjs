// A WebSocket delivers messages unchanged.

import { once } from 'node:events';
import { WebSocket, WebSocketServer } from 'ws';
import { expectEchoes } from '../echoes.mjs';
import { ignore } from '../waiting.mjs';

function shop() {
  new WebSocketServer({ port: 80 }).on('connection', (socket) => {
    socket.on('error', ignore).on('message', (message) => socket.send(message));
  });
}

async function send(order) {
  const socket = new WebSocket('ws://shop').on('error', ignore);
  const signal = AbortSignal.timeout(1000);
  try {
    await once(socket, 'open', { signal });
    socket.send(JSON.stringify(order));
    const [message] = await once(socket, 'message', { signal });
    return JSON.parse(message);
  } finally {
    socket.close();
  }
}

export const options = { programs: { shop } };

export const test = () => expectEchoes(send);
