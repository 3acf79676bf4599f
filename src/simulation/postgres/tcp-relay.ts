// A thread that relays a TCP port to the server's socket while a setup function runs, for tools that cannot
// use a Unix socket. It is a thread because a setup may block the main one, as with `execSync`.

import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { parentPort, workerData } from 'node:worker_threads';
import { isFromOwner } from '../../foundation/peer-user.ts';

const { path, port }: { path: string; port: number } = workerData;

// The server accepts any password for its superuser, so other users of this machine must not reach it.
const server = createServer({ noDelay: true, pauseOnConnect: true }, async (client) => {
  if (await isFromOwner(client)) pipeline(client, connect(path), client, () => undefined);
  else client.destroy();
});

// Each process takes a loopback address of its own, so that it can use the standard port. That port is
// taken only if another server listens on all addresses, as one in Docker does.
const { pid } = process;
const host = `127.${1 + (pid >> 16)}.${(pid >> 8) & 255}.${pid & 255}`;
const listen = (at: number) => once(server.listen(at, host), 'listening');
await listen(port).catch(() => listen(0));
parentPort?.postMessage({ host, port: Object(server.address()).port });
