// Once the faults have ended, a client that is connected receives broadcasts.

import assert from 'node:assert/strict';
import { Server } from 'socket.io';
import { io } from 'socket.io-client';
import { becomesTrue } from '../../waiting.mjs';

const heartbeat = { pingInterval: 3000, pingTimeout: 3000 };

function ticker() {
  const server = new Server(80, { connectionStateRecovery: {}, ...heartbeat });
  server.on('connection', (socket) => socket.emit('price', 100));
  setInterval(() => server.emit('price', 100), 1000);
}

export const options = { programs: { ticker }, faults: ['reset', 'half-open'] };

export async function test({ sleep, heal }) {
  const socket = io('http://ticker', {
    forceNew: true,
    transports: ['websocket'],
    reconnectionDelay: 100,
  });
  await sleep(6000);
  await heal();
  // By then, the server has dropped every connection that a fault has broken.
  await sleep(2 * (heartbeat.pingInterval + heartbeat.pingTimeout));
  let hasPrice = false;
  socket.on('price', () => (hasPrice = true));
  const isServed = await becomesTrue(() => hasPrice, 30_000);
  assert.ok(
    isServed,
    `the client is ${socket.connected ? 'connected' : 'offline'}, and gets nothing`,
  );
}
