// Requests that a node forwards, at each consistency level, while messages are lost or slow. node1 leads.

import { describe, expect, it } from 'vitest';
import { type NodeId, tick } from '../../../../src/core/model/ids.ts';
import type { Db } from '../../../../src/database/client/api.ts';
import type { Fault } from '../../../../src/foundation/faults/fault.ts';
import { node1, node2, node3 } from '../../../simulation/cluster/plans.ts';
import { inCluster } from '../simulated.ts';

const during = (from: number, to = 100_000) => ({ at: tick(from), for: to - from });
const via = 'node2';
const timeoutMs = 15_000;

describe.each(['forward', 'forwarded'] as const)('after a lost %s message', (message) => {
  const from = [node1, node2, node3];
  const faults: Fault[] = [
    { kind: 'drop', message, from, to: [], oneWay: false, ...during(190, 230) },
  ];

  /** Sends the request while messages are lost, and expects a response soon after the loss has ended. */
  const expectRetry = (request: (db: Db) => Promise<unknown>) =>
    inCluster(
      async (db, { sleep, now }) => {
        await db.put('n', '1', { consistency: 'all' });
        await sleep(2000 - now());
        await request(db);
        expect(now()).toBeGreaterThan(2300);
        expect(now()).toBeLessThan(3000);
      },
      { partitions: 1, faults },
    );

  it.each(['quorum', 'all'] as const)(
    'a write at %s is repeated, and applied once',
    (consistency) =>
      expectRetry(async (db) => {
        await db.incr('n', 1, { via, consistency, timeoutMs });
        expect((await db.get('n')).text).toBe('2');
      }),
  );

  it.each(['quorum', 'all'] as const)('a read at %s is repeated', (consistency) =>
    expectRetry(async (db) => {
      expect((await db.get('n', { via, consistency, timeoutMs })).text).toBe('1');
    }),
  );

  /** The key's only replica is on node2. */
  const atOne = { via: 'node1', consistency: 'one', timeoutMs: 3000 } as const;
  const oneReplica = { partitions: 1, replicationFactor: 1, faults };

  it('a read at one is repeated', () =>
    inCluster(async (db, { sleep, now }) => {
      expect((await db.put('n', '1')).acks).toEqual(['node2']);
      await sleep(2000 - now());
      expect((await db.get('n', atOne)).text).toBe('1');
      expect(now()).toBeGreaterThan(2300);
      expect(now()).toBeLessThan(3000);
    }, oneReplica));

  it('a write at one is not repeated', () =>
    inCluster(async (db, { sleep, now }) => {
      await sleep(2000 - now());
      await expect(db.put('n', '1', atOne)).rejects.toMatchObject({ code: 'outcome-unknown' });
    }, oneReplica));
});

describe.each([0, 150, 270])('at all, with a delay of %i ms', (delayMs) => {
  const from = [node1, node2, node3];
  const slow: Fault = {
    kind: 'slow',
    from,
    to: [],
    oneWay: false,
    delayMs,
    jitterMs: 0,
    ...during(50),
  };
  const options = { via, consistency: 'all', timeoutMs: 10_000 } as const;
  const kill = (node: NodeId): Fault => ({ kind: 'kill', node, ...during(60) });
  const stall = (node: NodeId): Fault => ({
    kind: 'disk-slow',
    node,
    delayMs: 60_000,
    ...during(90),
  });

  it.each([
    ['down', kill(node3), 5000],
    ['behind', stall(node3), 12_000],
  ])('a write says that it was committed if a replica is %s', (_, fault, endMs) =>
    inCluster(
      async (db, { now }) => {
        await expect(db.put('k', 'v', options)).rejects.toMatchObject({
          code: 'not-at-all',
          details: { missing: ['node3'] },
        });
        expect(now()).toBeLessThan(endMs);
      },
      { partitions: 1, faults: [slow, fault] },
    ),
  );

  it.each([
    ['down', kill(node3), { reachable: ['node1', 'node2'] }, 8000],
    ['behind', stall(node3), { missing: ['node3'] }, 14_000],
  ])('a read names the replica that is %s', (_, fault, details, endMs) =>
    inCluster(
      async (db, { now }) => {
        await db.put('k', 'v', { timeoutMs });
        await expect(db.get('k', options)).rejects.toMatchObject({ code: 'unavailable', details });
        expect(now()).toBeLessThan(endMs);
      },
      { partitions: 1, faults: [slow, fault] },
    ),
  );
});

it.each(['quorum', 'all'] as const)(
  'a node that is cut off refuses a read at %s early',
  (consistency) =>
    inCluster(
      async (db, { sleep, now }) => {
        await sleep(2000);
        const read = db.get('k', { via, consistency, timeoutMs });
        await expect(read).rejects.toMatchObject({ code: 'unavailable' });
        expect(now()).toBeLessThan(6000);
      },
      { partitions: 1, faults: [{ kind: 'isolate', node: node2, breaks: false, ...during(100) }] },
    ),
);
