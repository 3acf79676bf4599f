// Once the faults have ended, a closing handshake completes.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import WebSocket from 'ws';
import { becomesTrue, ignore, retry } from '../waiting.mjs';

function chat() {
  new WebSocket.Server({ port: 80 }).on('connection', (socket) => socket.on('error', ignore));
}

export const options = { programs: { chat } };

async function connect() {
  const socket = new WebSocket('ws://chat', { handshakeTimeout: 1000 }).on('error', ignore);
  await once(socket, 'open');
  return socket;
}

export async function test({ sleep, heal }) {
  const socket = await retry(connect);
  socket.send('hello', ignore);
  socket.close(1000, 'goodbye');
  await sleep(100);
  await heal();
  const isClosed = () => socket.readyState === WebSocket.CLOSED;
  assert.ok(await becomesTrue(isClosed, 2000), 'the socket does not close');
}
