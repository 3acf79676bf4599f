// The two programs of proxy.ts. `echo PORT` sends back what it gets. `pipe PORT` is the least that a proxy in
// Node.js can do: it connects two sockets with `pipe`, and tells its parent where it listens.

import { type AddressInfo, connect, createServer } from 'node:net';

const role = process.argv[2];
const port = Number(process.argv[3]);
const host = '127.0.0.1';

const server = createServer({ noDelay: true }, (socket) => {
  const target = role === 'echo' ? socket : connect({ host, port, noDelay: true });
  socket.on('error', () => target.destroy()).pipe(target);
  if (target !== socket) target.on('error', () => socket.destroy()).pipe(socket);
});
server.listen(role === 'echo' ? port : 0, host, () => {
  process.send?.((server.address() as AddressInfo).port);
});
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
