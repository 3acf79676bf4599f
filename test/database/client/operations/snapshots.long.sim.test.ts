// Snapshots while writers and faults go on. Generated runs check their content much more closely
// (simulation/cluster/invariants/snapshots.ts), so these tests are mostly about progress.

import { expect, it } from 'vitest';
import { tick } from '../../../../src/core/model/ids.ts';
import type { Db } from '../../../../src/database/client/api.ts';
import type { Database } from '../../../../src/database/client/database.ts';
import { sum } from '../../../../src/foundation/arrays.ts';
import type { Fault } from '../../../../src/foundation/faults/fault.ts';
import { generateAnyPlan } from '../../../../src/simulation/cluster/plans/generate-plan.ts';
import { node1, node2, node3 } from '../../../simulation/cluster/plans.ts';
import { inCluster, type Simulated } from '../simulated.ts';

const options = { prefix: '', timeoutMs: 30_000 };
const patient = { timeoutMs: 30_000 };
const lasting = { at: tick(99), for: 100_000 };
const slow = (delayMs: number): Fault => ({
  kind: 'slow',
  from: [node1, node2, node3],
  to: [node1, node2, node3],
  oneWay: false,
  delayMs,
  jitterMs: 0,
  ...lasting,
});
const shape = {
  partitions: 3,
  leaders: 'spread',
  limits: { scanEntriesMax: 2 },
  ticks: 1500,
} as const;

/** `meanwhile` runs between pinning and reading. */
async function takeSnapshot(command: Database, meanwhile: () => unknown = () => undefined) {
  let values: Record<string, number> = {};
  let readings = 0;
  const obstacle = await command.snapshot(options, async (view) => {
    readings += 1;
    await meanwhile();
    values = {};
    for await (const { key, text } of view.scan()) values[key] = Number(text);
  });
  return { obstacle, values, readings };
}

/** Starts eight writers. Returns a function that stops them, and rejects if a write has failed. */
async function startWriters(
  { sleep }: Simulated,
  write: (writer: number, round: number) => Promise<unknown>,
) {
  let isOver = false;
  const writers = Array.from({ length: 8 }, async (_, writer) => {
    await sleep(writer * 70);
    for (let round = 1; !isOver; round++) await Promise.all([write(writer, round), sleep(50)]);
  });
  await sleep(2000);
  return () => {
    isOver = true;
    return Promise.all(writers);
  };
}

async function countPins(db: Db) {
  return sum((await db.nodes()).map((each) => (each.ok ? (each.answer.pins ?? 0) : 0)));
}

it.each<[string, Fault[]]>([
  ['no other fault', []],
  ['a dead node', [{ kind: 'kill', node: node1, ...lasting }]],
  ['a paused node', [{ kind: 'pause', node: node1, ...lasting }]],
  ['an isolated node', [{ kind: 'isolate', node: node1, breaks: false, ...lasting }]],
  [
    'a leader that refuses clients',
    [{ kind: 'clients', node: node1, how: 'refuse', ...lasting } as Fault],
  ],
  ['a long delay', [slow(130)]],
])('a snapshot has whole transfers with %s', (_, faults) =>
  inCluster(
    async (db, cluster) => {
      const stop = await startWriters(cluster, (writer, round) =>
        db.batch(
          [
            { put: `from${writer}`, value: `-${round}` },
            { put: `to${writer}`, value: `${round}` },
          ],
          patient,
        ),
      );
      const { obstacle, values } = await takeSnapshot(cluster.openDatabase(), () =>
        cluster.sleep(300),
      );
      await stop();
      expect(obstacle).toBeNull();
      expect(Object.keys(values)).toHaveLength(16);
      expect(sum(Object.values(values))).toBe(0);
      expect(cluster.now(), 'the faults are still active').toBeLessThan(shape.ticks * 10);
    },
    { ...shape, faults: [slow(20), ...faults] },
  ),
);

it('a snapshot holds back the merges of writes at one', () =>
  inCluster(
    async (db, cluster) => {
      const stop = await startWriters(cluster, (writer) =>
        db.put(`k${writer}`, '1', { consistency: 'one' }),
      );
      const { obstacle } = await takeSnapshot(cluster.openDatabase());
      await stop();
      expect(obstacle).toBeNull();
      expect((await db.get('k0')).text).toBe('1');
    },
    { ...shape, faults: [slow(50)] },
  ));

it('a snapshot holds back expiry', () =>
  inCluster(
    async (db, { openDatabase }) => {
      await db.batch(
        Array.from({ length: 500 }, (_, i) => ({ put: `k${i}`, value: '1', ttlMs: 40 * (i + 1) })),
        patient,
      );
      const { obstacle, values } = await takeSnapshot(openDatabase());
      expect(obstacle).toBeNull();
      expect(Object.keys(values).length).toBeGreaterThan(350);
    },
    { ...shape, limits: {}, faults: [slow(100)] },
  ));

it.each([
  ['Raft', {}],
  [
    'PBFT',
    {
      nodes: 4,
      replicationFactor: 4,
      partitions: 1,
      pbft: generateAnyPlan('1', { consensus: 'pbft' }).pbft,
    },
  ],
])('writers go on while a snapshot is read, and it does not see them (%s)', (_, settings) =>
  inCluster(
    async (db, { openDatabase, now }) => {
      for (const key of 'abcde') await db.put(key, '1');
      const snapshot = await takeSnapshot(openDatabase(), async () => {
        expect(await countPins(db)).toBeGreaterThan(0);
        const startedAt = now();
        await Promise.all([db.incr('a'), db.incr('a'), db.del('e'), db.put('bb', '1')]);
        expect(now() - startedAt).toBeLessThan(500);
      });
      expect(snapshot).toEqual({
        obstacle: null,
        values: { a: 1, b: 1, c: 1, d: 1, e: 1 },
        readings: 1,
      });
      await db.get('a');
      expect(await countPins(db)).toBe(0);
    },
    { ...shape, ...settings },
  ),
);

it('a snapshot goes on reading from a node that has lost the leadership', () =>
  inCluster(
    async (db, { openDatabase, sleep }) => {
      await db.put('a', '1');
      const snapshot = await takeSnapshot(openDatabase(), () => sleep(4000));
      expect(snapshot).toEqual({ obstacle: null, values: { a: 1 }, readings: 1 });
    },
    {
      ...shape,
      faults: [{ kind: 'isolate', node: node1, breaks: true, ...lasting, at: tick(250) }],
    },
  ));

it('a snapshot starts again when a restart loses its pin, and gives up if that goes on', () =>
  inCluster(
    async (db, { openDatabase, sleep }) => {
      await db.put('a', '1');
      const take = () => takeSnapshot(openDatabase(), () => sleep(2000));
      expect(await take()).toMatchObject({
        obstacle: expect.stringContaining('pinned'),
        readings: 5,
      });
      expect(await take()).toEqual({ obstacle: null, values: { a: 1 }, readings: 2 });
    },
    {
      nodes: 1,
      replicationFactor: 1,
      faults: [200, 450, 700, 950, 1200, 1450].map((at) => ({
        kind: 'kill',
        node: node1,
        at: tick(at),
        for: 10,
      })),
    },
  ));

it('the hold and the pins of a killed command end by themselves', () =>
  inCluster(
    async (db, { openDatabase, sleep, now }) => {
      const command = openDatabase();
      const snapshot = takeSnapshot(command).catch((error) => error.code);
      while ((await countPins(db)) === 0) await sleep(10);
      await command.close();
      const killedAt = now();
      const timed = (timeoutMs: number) =>
        db.put('a', '1', { timeoutMs }).then(() => now() - killedAt);
      const [urgentMs, patientMs] = await Promise.all([timed(600), timed(30_000)]);
      expect(urgentMs).toBeLessThan(600);
      expect(patientMs).toBeGreaterThan(600);
      expect(patientMs).toBeLessThan(1300);
      expect(await snapshot).toBe('interrupted');
      await sleep(301_000);
      expect(await countPins(db)).toBe(0);
    },
    { ...shape, partitions: 2, ticks: 30_000, faults: [slow(40)] },
  ));
