// Tests real nodes at their limits: a full heap, few file descriptors, and much data to load.

import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Db } from '../../src/database/client/api.ts';
import { connect } from '../../src/database/client/connect.ts';
import type { DsysError } from '../../src/foundation/errors.ts';
import { eventually, Lab } from './lab.ts';

let lab: Lab;
const patient = { timeoutMs: 120_000 };

beforeEach(async () => {
  lab = await Lab.open();
});

afterEach(() => lab.close());

async function shell(line: string): Promise<void> {
  const { code, stderr } = await lab.shell(line);
  expect(code, stderr).toBe(0);
}

const smallHeap = 'NODE_OPTIONS=--max-old-space-size=48';
const keyOf = (number: number) => `${number}:`.padEnd(4000, 'k');
const batchKeys = 200;
const batchOf = (first: number) => Array.from({ length: batchKeys }, (_, at) => keyOf(first + at));

/** Writes long keys until one is refused. */
async function fill(db: Db, first: number): Promise<{ written: number; error: DsysError }> {
  for (let written = first; ; written += batchKeys) {
    const results = await Promise.allSettled(
      batchOf(written).map((key) => db.put(key, 'v', patient)),
    );
    const error = results.find((result) => result.status === 'rejected')?.reason;
    if (error) return { written, error };
  }
}

const isAccepted = (db: Db) => db.put('more', 'v', patient).then(Boolean, () => false);

test('a full heap refuses puts, and serves reads and deletes', async () => {
  await shell(
    `${smallHeap} dsys up --nodes 1 --partitions 8 --base-port ${lab.basePort} --timeout 3m`,
  );
  await using db = await connect({ home: lab.home });
  const { written, error } = await fill(db, 0);
  expect(error).toMatchObject({ code: 'memory-full', outcome: 'failed' });
  expect((await db.get(keyOf(0), patient)).text).toBe('v');
  for (let first = 0; first <= written; first += batchKeys)
    await Promise.all(batchOf(first).map((key) => db.del(key, patient)));
  await eventually(() => isAccepted(db));
  expect((await lab.run(['status'])).stdout).not.toContain('crashed');
});

test('keys that a restarted node has not used yet count for its heap', async () => {
  await shell(`${smallHeap} dsys up --nodes 1 --base-port ${lab.basePort} --timeout 3m`);
  await using db = await connect({ home: lab.home });
  let written = 0;
  for (let round = 0; round < 3; round++) {
    ({ written } = await fill(db, written));
    await shell(`${smallHeap} dsys restart all --timeout 3m`);
  }
  expect(written * 4000).toBeLessThan(0.7 * 48 * 2 ** 20);
  await shell('NODE_OPTIONS=--max-old-space-size=32 dsys restart all --timeout 3m');
  await eventually(async () =>
    (await lab.run(['status'])).stdout.includes('node1 is out of memory'),
  );
});

test('a node refuses clients before it runs out of descriptors, and serves the others', async () => {
  await shell(`ulimit -n 128; dsys up --nodes 1 --base-port ${lab.basePort} --timeout 3m`);
  await using first = await connect({ home: lab.home });
  await first.put('a', '1', patient);
  const others: Db[] = [];
  const refusals: DsysError[] = [];
  while (others.length < 120) {
    const batch = await Promise.all(Array.from({ length: 10 }, () => connect({ home: lab.home })));
    others.push(...batch);
    await Promise.all(
      batch.map((db) => db.get('a', patient).catch((error) => refusals.push(error))),
    );
  }
  expect(refusals.at(-1)).toMatchObject({
    code: 'overloaded',
    message: expect.stringContaining('limit of open files'),
  });
  // These values make the node create log and table files.
  for (let count = 0; count < 20; count++) await first.put('b', randomBytes(1 << 20), patient);
  // Refused clients and compactions hold descriptors for a moment, so room can come back after a refusal.
  await eventually(async () => {
    const client = await connect({ home: lab.home });
    others.push(client);
    if (await isAccepted(client)) return false;
    return (await lab.run(['status'])).stdout.includes('node1 is at the limit of open files');
  });
  await using refused = others.pop() as Db;
  await Promise.all(others.map((db) => db.close()));
  await eventually(() => isAccepted(refused));
});

test.each(['start all', 'up'])(
  '%s leaves a node running that is not ready in time',
  async (verb) => {
    await lab.up('--nodes', '1', '--partitions', '8');
    await using db = await connect({ home: lab.home });
    const value = randomBytes(1 << 20);
    for (let at = 0; at < 160; at++) await db.put(`large:${at}`, value, patient);
    await lab.succeed(['down', '--timeout', '3m']);
    const late = await lab.run([...verb.split(' '), '--timeout', '1ms']);
    expect(late).toMatchObject({ code: 3, stderr: expect.stringContaining('left running: node1') });
    await lab.succeed(['wait', '--for', 'all-up', '--timeout', '3m']);
    expect((await db.get('large:159', patient)).found).toBe(true);
    expect((await lab.run(['logs', 'node1'])).stdout).toMatch(/node-loading .*"percent":100/);
  },
);
