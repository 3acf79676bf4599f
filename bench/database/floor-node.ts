// A server of the floor (floor.ts). It passes each request on to the next server, if there is one, writes it
// to its disk, and responds when both are done.

import { constants, fsyncSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { Router } from 'zeromq';
import { callerOf, type FloorServer } from './floor.ts';

/** The file is filled first, like a segment of the log, so that a write changes no metadata. */
const fileBytes = 16 << 20;

const { path, keys, next } = JSON.parse(process.argv[2] ?? '') as FloorServer;
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));

writeFileSync(path, Buffer.alloc(fileBytes));
const file = openSync(path, constants.O_RDWR | constants.O_DSYNC);
fsyncSync(file);

const follower = next === null ? null : callerOf(next, keys);
const socket = new Router({ curveServer: true, curveSecretKey: keys.secretKey });
await socket.bind('tcp://127.0.0.1:*');
process.send?.(socket.lastEndpoint);

let position = 0;
for await (const [caller, request] of socket) {
  if (caller === undefined || request === undefined) continue;
  const replicated = follower?.call(request);
  if (position + request.length > fileBytes) position = 0;
  position += writeSync(file, request, 0, request.length, position);
  await replicated;
  await socket.send([caller, request]);
}
