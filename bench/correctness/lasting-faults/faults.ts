// The rows of the table: each lasting fault, what it does to a node, and how a client can see that it is in
// effect. `corrupt --how wrong-value`, `equivocate` and `replay` are missing, because Raft does not tolerate
// them.

import { setTimeout as sleep } from 'node:timers/promises';
import { processFacts } from '../../../src/cluster/processes/processes.ts';
import { waitUntil } from '../../../src/cluster/wait-until.ts';
import type { Db } from '../../../src/database/client/api.ts';
import { timed } from '../../lib/processes.ts';

export interface Victim {
  readonly db: Db;
  readonly node: string;
  readonly pid: number;
  /** A key of which the node has a replica. */
  readonly key: string;
}

export interface LastingFault {
  readonly name: string;
  /** NODE stands for the target. */
  readonly command: string;
  /**
   * `down`: the process does not run. `useless`: it runs, but cannot acknowledge writes. `hidden`: it works,
   * but does not respond to clients. `none`: it works, so the fault is also injected into all nodes at once.
   */
  readonly harm: 'down' | 'useless' | 'hidden' | 'none';
  readonly isInEffect: Check;
}

type Check = (victim: Victim) => Promise<boolean>;

const timeoutMs = 15_000;

const fails = (operation: Promise<unknown>) =>
  operation.then(
    () => false,
    () => true,
  );
const missesWrites: Check = ({ db, key }) =>
  fails(db.put(key, 'x', { consistency: 'all', timeoutMs: 1500 }));
const ignoresReads: Check = ({ db, key, node }) =>
  fails(db.get(key, { consistency: 'one', via: node }));

function processIs(condition: 'gone' | 'paused'): Check {
  return async (victim) => {
    const ask = () => processFacts(victim.pid).condition === condition || null;
    // A node with a full disk exits at its next write.
    if (ask() === null) await missesWrites(victim);
    return (await waitUntil({ ask, everyMs: 20, timeoutMs })) !== null;
  };
}

function delaysWrites(ms: number, attempts = 1): Check {
  return async ({ db, key, node }) => {
    for (let attempt = 0; attempt < attempts; attempt++) {
      const begin = performance.now();
      await db.put(key, 'x', { consistency: 'all', via: node, timeoutMs });
      if (performance.now() - begin >= ms) return true;
    }
    return false;
  };
}

const writesInTheFuture: Check = async ({ db, key, node }) => {
  const { version } = await db.put(key, 'x', { consistency: 'one', via: node, timeoutMs });
  return version.hlc.wallMs > Date.now() + 30_000;
};

/** Without duplicates, a value passes the sockets of a follower once, and those of a leader three times. */
const transfersTwice: Check = async ({ db, key, node, pid }) => {
  const value = crypto.getRandomValues(new Uint8Array(1 << 16));
  const before = await socketBytes(pid);
  const { via } = await db.put(key, value, { consistency: 'all', timeoutMs });
  await sleep(100);
  return (await socketBytes(pid)) - before >= value.length * (via === node ? 5 : 2);
};

async function socketBytes(pid: number): Promise<number> {
  const { stdout } = await timed('ss', [
    '--tcp',
    '--info',
    '--numeric',
    '--processes',
    '--oneline',
  ]);
  const own = stdout.split('\n').filter((line) => line.includes(`pid=${pid},`));
  const counts = [...own.join().matchAll(/bytes_(?:sent|received):(\d+)/g)];
  return counts.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}

const table: readonly (readonly [string, string, LastingFault['harm'], Check])[] = [
  ['kill', 'kill NODE', 'down', processIs('gone')],
  ['stop', 'stop NODE', 'down', processIs('gone')],
  ['pause', 'pause NODE', 'down', processIs('paused')],
  ['disk-full', 'disk full NODE', 'down', processIs('gone')],
  ['disk-stalled', 'disk slow NODE 10s', 'useless', missesWrites],
  ['isolate', 'isolate NODE', 'useless', missesWrites],
  ['split', 'split NODE', 'useless', missesWrites],
  ['one-way', 'split NODE --one-way', 'useless', missesWrites],
  ['drop', 'drop NODE --kind append', 'useless', missesWrites],
  ['silent', 'corrupt NODE --how silent', 'useless', missesWrites],
  ['bad-signature', 'corrupt NODE --how bad-signature', 'useless', missesWrites],
  ['clients-refuse', 'clients refuse NODE', 'hidden', ignoresReads],
  ['clients-reset', 'clients reset NODE', 'hidden', ignoresReads],
  ['clients-ignore', 'clients ignore NODE', 'hidden', ignoresReads],
  ['clients-lose', 'clients lose NODE', 'hidden', ignoresReads],
  ['clients-slow', 'clients slow NODE 600ms', 'none', delaysWrites(600)],
  ['slow', 'slow NODE 60ms', 'none', delaysWrites(120)],
  ['disk-slow', 'disk slow NODE 100ms', 'none', delaysWrites(100)],
  ['flaky', 'flaky NODE 10%', 'none', delaysWrites(45, 200)],
  ['reorder', 'reorder NODE 30%', 'none', delaysWrites(45, 200)],
  ['dup', 'dup NODE 100%', 'none', transfersTwice],
  ['skew', 'skew NODE 1m', 'none', writesInTheFuture],
];

export const lastingFaults = table.map(
  ([name, command, harm, isInEffect]): LastingFault => ({ name, command, harm, isInEffect }),
);
