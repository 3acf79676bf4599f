// An acknowledgment of socket.io belongs to its own event, also after the client has reconnected.

import { Server } from 'socket.io';
import { io } from 'socket.io-client';
import { expectEchoes } from '../echoes.mjs';

function shop() {
  new Server(80).on('connection', (socket) => {
    socket.on('order', (order, acknowledge) => acknowledge(order));
  });
}

export const options = { programs: { shop } };

export function test() {
  const socket = io('http://shop', { forceNew: true });
  return expectEchoes((order) => socket.timeout(2000).emitWithAck('order', order));
}
