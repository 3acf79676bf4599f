// The floor of a put: the least that it can cost a single caller on this machine, given the design of dsys.
// A request goes from the client to a leader and on to one follower, over ZeroMQ with CURVE. Both sync it to
// their disks at the same time. There is no other logic, and no third node.

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { curveKeyPair, Dealer } from 'zeromq';
import type { KeyPair } from '../../src/database/client/api.ts';
import type { Cleanup } from '../lib/runner.ts';

/** About the size of a put with a small value, in a frame and in the log. */
const request = Buffer.alloc(200);

/** The argument of floor-node.ts. */
export interface FloorServer {
  readonly path: string;
  readonly keys: KeyPair;
  /** The address of its follower. */
  readonly next: string | null;
}

export interface Floor {
  /** Only one put may be in progress at a time. */
  put(): Promise<unknown>;
  readonly pids: { readonly leader: number; readonly follower: number };
}

export function callerOf(address: string, { publicKey, secretKey }: KeyPair) {
  const curve = { curveServerKey: publicKey, curvePublicKey: publicKey, curveSecretKey: secretKey };
  const socket = new Dealer({ ...curve, linger: 0 });
  socket.connect(address);
  return {
    call: (frame: Buffer) => Promise.all([socket.send(frame), socket.receive()]),
    close: () => socket.close(),
  };
}

export async function startFloor(cleanup: Cleanup): Promise<Floor> {
  const directory = await mkdtemp(join(tmpdir(), 'dsys-floor-'));
  cleanup(() => rm(directory, { recursive: true, force: true }));
  const keys = curveKeyPair();
  const start = (name: string, next: string | null) =>
    startServer({ path: join(directory, name), keys, next }, cleanup);
  const follower = await start('follower', null);
  const leader = await start('leader', follower.address);
  const client = callerOf(leader.address, keys);
  cleanup(async () => client.close());
  return { put: () => client.call(request), pids: { leader: leader.pid, follower: follower.pid } };
}

async function startServer(server: FloorServer, cleanup: Cleanup) {
  const program = fileURLToPath(new URL('floor-node.js', import.meta.url));
  const child = fork(program, [JSON.stringify(server)]);
  const exited = once(child, 'exit');
  cleanup(async () => {
    child.kill('SIGKILL');
    await exited;
  });
  const [address] = await Promise.race([once(child, 'message'), exited]);
  if (typeof address !== 'string') throw new Error('a server of the floor did not start');
  return { address, pid: child.pid ?? 0 };
}
