// Requests, watches and moves while a fault lasts, in situations that generated plans rarely reach.

import { describe, expect, it } from 'vitest';
import { type NodeId, nodeId, tick } from '../../../../src/core/model/ids.ts';
import type { Db } from '../../../../src/database/client/api.ts';
import type { Fault } from '../../../../src/foundation/faults/fault.ts';
import { node1, node2, node3 } from '../../../simulation/cluster/plans.ts';
import type { Simulated } from '../simulated.ts';
import { inCluster } from '../simulated.ts';

const during = (from: number, to = 100_000) => ({ at: tick(from), for: to - from });
const isolate = (node: NodeId, from: number, to?: number): Fault => ({
  kind: 'isolate',
  node,
  breaks: false,
  ...during(from, to),
});
const refuse = (node: NodeId, from: number, to?: number): Fault => ({
  kind: 'clients',
  node,
  how: 'refuse',
  delayMs: 0,
  first: null,
  ...during(from, to),
});
const slowAll = (delayMs: number): Fault => ({
  kind: 'slow',
  from: [node1, node2, node3],
  to: [],
  oneWay: false,
  delayMs,
  jitterMs: 0,
  ...during(50),
});

describe('a watch of a partition whose only copy moves', () => {
  const move = {
    nodes: 1,
    replicationFactor: 1,
    partitions: 1,
    ticks: 1200,
    faults: [
      { kind: 'join', node: node2, zone: '', at: tick(720) },
      { kind: 'leave', node: node1, force: false, at: tick(780) },
    ],
  } as const;

  it('outlasts the move while other keys change', () =>
    inCluster(async (db, { sleep }) => {
      await sleep(6000);
      const watch = db.watch({ prefix: 'k' });
      await watch.ready;
      await db.put('other', 'x');
      await sleep(3000);
      expect((await db.put('k', 'moved')).acks).toEqual(['node2']);
      expect((await watch.next()).value?.text).toBe('moved');
      await watch.return?.();
    }, move));

  async function resumeAfterMove(db: Db, { sleep }: Simulated, meanwhile: () => unknown) {
    await db.put('k', 'old');
    const first = db.watch({ key: 'k' });
    await first.ready;
    await first.return?.();
    await meanwhile();
    await sleep(9000);
    await db.put('k', 'moved');
    const second = db.watch({ key: 'k', from: first.cursor });
    const { value } = await second.next();
    await second.return?.();
    return value?.text;
  }

  it('resumes afterwards if nothing has changed', () =>
    inCluster(async (db, cluster) => {
      expect(await resumeAfterMove(db, cluster, () => null)).toBe('moved');
    }, move));

  it.each([
    ['a put', (db: Db) => db.put('k', 'missed')],
    ['a purged delete', (db: Db) => db.del('k')],
  ])('does not skip %s', (_, write) =>
    inCluster(async (db, cluster) => {
      const resumed = resumeAfterMove(db, cluster, () => write(db));
      await expect(resumed).rejects.toMatchObject({ code: 'compacted' });
    }, move),
  );
});

describe('a watch', () => {
  it('repeats no part of a transaction after a page that ended before it', () =>
    inCluster(
      async (db, { open, sleep }) => {
        await sleep(1000);
        const first = db.watch({ prefix: 'seat:' });
        await first.ready;
        await db.batch([1, 2, 3].map((seat) => ({ put: `seat:${seat}`, value: 'x' })));
        const { value: seen } = await first.next();
        await first.return?.();
        await sleep(1500);
        const second = open().watch({ prefix: 'seat:', from: seen?.cursor ?? '' });
        expect([seen?.key, (await second.next()).value?.key]).toEqual(['seat:1', 'seat:2']);
        await second.return?.();
      },
      {
        partitions: 1,
        ticks: 900,
        faults: [
          isolate(node1, 100, 800),
          refuse(node1, 100, 300),
          refuse(node2, 300, 800),
          refuse(node3, 300, 800),
        ],
      },
    ));

  it('does not begin at a replica that is behind', () =>
    inCluster(
      async (db, { sleep }) => {
        await sleep(1500);
        await db.put('k', 'before');
        await sleep(2000);
        const watch = db.watch({ key: 'k' });
        await watch.ready;
        await sleep(4000);
        await db.put('k', 'after');
        expect((await watch.next()).value?.text).toBe('after');
        await watch.return?.();
      },
      {
        partitions: 1,
        ticks: 1400,
        faults: [isolate(node1, 100), ...[node2, node3].map((node) => refuse(node, 400, 700))],
      },
    ));

  it('does not stay with a follower whose disk has stalled', () =>
    inCluster(
      async (db, { open, sleep }) => {
        await db.put('k', 'before');
        const watch = open().watch({ key: 'k' });
        await watch.ready;
        await db.put('k', 'after');
        const next = await Promise.race([watch.next(), sleep(3000)]);
        expect(next).toMatchObject({ value: { text: 'after' } });
        await watch.return?.();
      },
      {
        partitions: 1,
        ticks: 700,
        faults: [{ kind: 'disk-slow', node: node1, delayMs: 10_000, ...during(90) }],
      },
    ));

  it('stays open for a client that cannot reach the leader', () =>
    inCluster(
      async (db, { sleep }) => {
        const watch = db.watch({ key: 'k' });
        await watch.ready;
        await sleep(20_000);
        await db.put('k', 'late');
        expect((await watch.next()).value?.text).toBe('late');
        await watch.return?.();
      },
      { partitions: 1, ticks: 2400, faults: [refuse(node1, 50), slowAll(50)] },
    ));

  it('keeps up with the changes of other keys although its responses are delayed', () =>
    inCluster(
      async (db, { sleep }) => {
        const watch = db.watch({ key: 'k' });
        await watch.ready;
        for (let round = 0; round < 20; round++) await db.put('other', 'x');
        await sleep(20_000);
        await db.put('k', 'late');
        expect((await watch.next()).value?.text).toBe('late');
        await watch.return?.();
      },
      {
        partitions: 1,
        ticks: 3000,
        nodes: 1,
        replicationFactor: 1,
        limits: { changeBytesMax: 3000 },
        faults: [
          { kind: 'clients', node: node1, how: 'slow', delayMs: 200, first: null, ...during(50) },
        ],
      },
    ));

  it('does not wait long for the only replica that still has its changes', () =>
    inCluster(
      async (db, { sleep, now }) => {
        const first = db.watch({ key: 'k' });
        await first.ready;
        await first.return?.();
        await db.put('k', 'old', { consistency: 'all' });
        await sleep(5000);
        const second = db.watch({ key: 'k', from: first.cursor });
        await expect(second.next()).rejects.toMatchObject({ code: 'compacted' });
        expect(now()).toBeLessThan(12_000);
      },
      {
        partitions: 1,
        ticks: 1300,
        faults: [
          { kind: 'kill', node: node2, ...during(300, 310) },
          { kind: 'kill', node: node3, ...during(350, 360) },
          { kind: 'pause', node: node1, ...during(450) },
        ],
      },
    ));

  it('delivers what the last replica has, and then fails instead of staying silent', () =>
    inCluster(
      async (db, { sleep }) => {
        const first = db.watch({ key: 'k' });
        await first.ready;
        await first.return?.();
        await db.put('k', 'old', { consistency: 'all' });
        await sleep(2000);
        const second = db.watch({ key: 'k', from: first.cursor });
        expect((await second.next()).value?.text).toBe('old');
        await expect(second.next()).rejects.toMatchObject({ code: 'unavailable' });
      },
      {
        partitions: 1,
        ticks: 2500,
        faults: [node1, node2].map((node) => ({ kind: 'kill', node, ...during(200) })),
      },
    ));
});

it('a lock is kept although a renewal takes longer than the time between two', () =>
  inCluster(
    async (db, { sleep }) => {
      const lock = await db.lock('job', { ttlMs: 1200 });
      await sleep(5000);
      expect(lock.lost.aborted).toBe(false);
      await lock.release();
    },
    { partitions: 1, ticks: 1000, faults: [{ ...slowAll(220), at: tick(150) }] },
  ));

it('a lock is refused if the network is too slow for its TTL', () =>
  inCluster((db) => expect(db.lock('job', { ttlMs: 1000 })).rejects.toThrow('TTL of 1000 ms'), {
    partitions: 1,
    ticks: 1500,
    faults: [slowAll(280)],
  }));

it('a new node can be named although the first node that the client asks is cut off', () =>
  inCluster(
    async (db, { sleep }) => {
      await db.get('k');
      await sleep(4000);
      expect((await db.put('k', 'v', { via: 'node4' })).via).toBe('node4');
    },
    {
      partitions: 1,
      ticks: 700,
      faults: [
        isolate(node1, 120),
        { kind: 'join', node: nodeId('node4'), zone: '', at: tick(250) },
      ],
    },
  ));

it('a failed condition is reported through a follower on a slow network', () =>
  inCluster(
    async (db) => {
      const put = db.put('k', 'v', { via: 'node2', ifVersion: 99, timeoutMs: 1400 });
      await expect(put).rejects.toMatchObject({ code: 'condition-failed' });
    },
    { partitions: 1, ticks: 400, faults: [slowAll(260)] },
  ));

it('a change of the cluster is refused definitely on a slow network', () =>
  inCluster(
    (db) =>
      expect(db.configure({ replicationFactor: 9 })).rejects.toMatchObject({
        code: 'member-needed',
      }),
    { partitions: 1, ticks: 500, faults: [refuse(node1, 50), slowAll(270)] },
  ));

it('a refusal that always arrives after the next attempt still ends the call', () =>
  inCluster(
    async (db, { open }) => {
      await db.lock('job');
      await expect(open().lock('job', { waitMs: 0 })).rejects.toMatchObject({ code: 'lock-held' });
    },
    { partitions: 1, ticks: 1500, faults: [refuse(node1, 50), slowAll(200)] },
  ));

it('a read waits for a slow majority although a node that is cut off refuses it', () =>
  inCluster(
    async (db, { sleep }) => {
      const patient = { timeoutMs: 15_000 };
      for (const via of [node1, node2]) await db.get('k', { via });
      await sleep(1000);
      // The responses to these reads show that the slow nodes are alive.
      const others = [node1, node2].map((via) =>
        db.get('k', { ...patient, via, consistency: 'one' }),
      );
      await sleep(4800);
      const [read] = await Promise.all([db.get('k', patient), ...others]);
      expect(read.found).toBe(false);
    },
    {
      partitions: 1,
      ticks: 1800,
      faults: [
        isolate(node3, 150),
        ...[node1, node2].map(
          (node) => ({ ...refuse(node, 150), how: 'slow', delayMs: 5000 }) as Fault,
        ),
      ],
    },
  ));

it('a slow write is not sent again and again', () =>
  inCluster(
    async (db, { sleep }) => {
      await db.get('k');
      await sleep(600);
      const { version } = await db.put('k', 'v', { timeoutMs: 10_000 });
      const next = await db.put('k', 'v', { timeoutMs: 20_000 });
      expect(next.version.index - version.index).toBeLessThanOrEqual(7);
    },
    {
      partitions: 1,
      ticks: 1000,
      faults: [node1, node2, node3].map((node) => ({
        kind: 'disk-slow',
        node,
        delayMs: 5000,
        ...during(150),
      })),
    },
  ));

it.each<[string, Fault]>([
  [
    'gets no appends',
    { kind: 'drop', message: 'append', from: [node1], to: [], oneWay: false, ...during(150) },
  ],
  ['cannot write', { kind: 'disk-slow', node: node1, delayMs: 60_000, ...during(150) }],
])('an idle partition moves although its leader %s', (_, fault) =>
  inCluster(
    async (db, { sleep }) => {
      await sleep(10_000);
      const replicas = (await db.nodes()).flatMap((each) =>
        each.ok ? each.answer.groups.filter(({ group }) => group === 1) : [],
      );
      expect(replicas).toHaveLength(4);
    },
    {
      nodes: 4,
      partitions: 1,
      leaders: 'spread',
      ticks: 1200,
      faults: [
        fault,
        { kind: 'configure', replicationFactor: 4, deadNodeTimeoutMs: null, at: tick(200) },
      ],
    },
  ),
);

it('a write gets past three paused replicas of seven', () =>
  inCluster(
    async (db, { sleep }) => {
      for (const via of [node1, node2, node3]) await db.get('k', { via });
      await sleep(3000);
      expect((await db.put('k', 'v')).acks).toHaveLength(4);
    },
    {
      nodes: 7,
      replicationFactor: 7,
      partitions: 1,
      ticks: 700,
      faults: [node1, node2, node3].map((node) => ({ kind: 'pause', node, ...during(200) })),
    },
  ));

it('a read leaves a silent node although the client has just learned of its removal', () =>
  inCluster(
    async (db, { sleep }) => {
      for (const via of [node1, node2]) await db.get('k', { via });
      await sleep(9000);
      const [read] = await Promise.all([db.get('k', { timeoutMs: 4000 }), db.control()]);
      expect(read.found).toBe(false);
    },
    {
      nodes: 4,
      partitions: 1,
      deadNodeTimeoutMs: 1000,
      ticks: 1600,
      faults: [{ kind: 'pause', node: node1, ...during(150) }],
    },
  ));

it('a write finds the new replicas if the only one that the client knows is paused', () =>
  inCluster(
    async (db, { sleep }) => {
      expect((await db.put('k', 'v')).acks).toEqual(['node2']);
      await sleep(3000);
      expect((await db.put('k', 'v')).acks).toEqual(['node1', 'node3']);
    },
    {
      replicationFactor: 1,
      partitions: 1,
      ticks: 700,
      faults: [
        { kind: 'configure', replicationFactor: 3, deadNodeTimeoutMs: null, at: tick(150) },
        { kind: 'pause', node: node2, ...during(300) },
      ],
    },
  ));

it('a replaced node can be named although the first node that the client asks is cut off', () =>
  inCluster(
    async (db, { sleep }) => {
      await db.get('k');
      await sleep(5000);
      expect((await db.put('k', 'v', { via: 'node2' })).via).toBe('node2');
    },
    {
      nodes: 5,
      replicationFactor: 5,
      partitions: 1,
      ticks: 800,
      faults: [isolate(node1, 120), { kind: 'replace', node: node2, at: tick(250) }],
    },
  ));

it('a client that knows only a node that is cut off finds the replicas that have joined', () =>
  inCluster(
    async (db, { sleep }) => {
      await db.get('k');
      await sleep(8000);
      expect((await db.get('k', { timeoutMs: 4000 })).via).not.toBe('node1');
    },
    {
      nodes: 1,
      replicationFactor: 1,
      partitions: 1,
      ticks: 1400,
      faults: [
        ...[node2, node3].map((node): Fault => ({ kind: 'join', node, zone: '', at: tick(150) })),
        { kind: 'configure', replicationFactor: 3, deadNodeTimeoutMs: null, at: tick(300) },
        isolate(node1, 600),
      ],
    },
  ));

it('a write leaves a leader that is cut off, although that node still answers other requests', () =>
  inCluster(
    async (db, { sleep }) => {
      await db.get('k');
      await sleep(600);
      const put = db.put('k', 'v', { timeoutMs: 4000 }).then(({ acks }) => acks, String);
      for (let reads = 0; reads < 45; reads++) {
        await db.get('other', { consistency: 'one', via: 'node1' });
        await sleep(100);
      }
      expect(await put).toEqual(['node2', 'node3']);
    },
    { partitions: 1, ticks: 800, faults: [isolate(node1, 150)] },
  ));

it('a client that is connected only to the minority finds the majority', () =>
  inCluster(
    async (db, { sleep }) => {
      for (const via of [node1, node2]) await db.get('k', { via });
      await sleep(3000);
      expect((await db.put('k', 'v')).acks).toEqual(['node3', 'node4', 'node5']);
    },
    {
      nodes: 5,
      replicationFactor: 5,
      partitions: 1,
      ticks: 800,
      faults: [isolate(node1, 150), isolate(node2, 150)],
    },
  ));

describe('while writes arrive all the time', () => {
  /** Starts a write every 30 ms, and returns the result of `look` after three of the five seconds. */
  async function whileWriting<Result>(db: Db, { sleep }: Simulated, look: () => Promise<Result>) {
    const result = sleep(3000).then(look).catch(String);
    const puts = [];
    for (let ms = 0; ms < 5000; ms += 30) {
      puts.push(db.put('k', 'v', { timeoutMs: 10_000 }));
      await sleep(30);
    }
    await Promise.all(puts);
    return result;
  }

  it('a leader that loses only its heartbeats is replaced, so that reads succeed', () =>
    inCluster(
      async (db, cluster) => {
        const read = await whileWriting(db, cluster, () => db.get('k', { timeoutMs: 1900 }));
        expect(read).toMatchObject({ text: 'v' });
      },
      {
        partitions: 1,
        ticks: 800,
        faults: [
          {
            kind: 'drop',
            message: 'heartbeat',
            from: [node1],
            to: [],
            oneWay: true,
            ...during(150),
          },
        ],
      },
    ));

  it.each([170, 230])('a new replica gets its vote on a slow network (%i ms)', (delayMs) =>
    inCluster(
      async (db, cluster) => {
        const replicas = async () => {
          await cluster.sleep(1500);
          return (await db.topology()).groups[1]?.replicas;
        };
        expect(await whileWriting(db, cluster, replicas)).toHaveLength(3);
      },
      {
        replicationFactor: 2,
        partitions: 1,
        ticks: 800,
        faults: [
          slowAll(delayMs),
          { kind: 'configure', replicationFactor: 3, deadNodeTimeoutMs: null, at: tick(110) },
        ],
      },
    ),
  );
});

it('a write at all reaches a leader that ignores clients', () =>
  inCluster(
    async (db) => {
      expect((await db.put('k', 'v', { consistency: 'all' })).acks).toHaveLength(3);
    },
    { partitions: 1, ticks: 400, faults: [{ ...refuse(node1, 50), how: 'ignore' } as Fault] },
  ));

it('a read at all names the replica that is behind', () =>
  inCluster(
    async (db) => {
      await db.put('k', 'v');
      const read = db.get('k', { consistency: 'all', timeoutMs: 5000 });
      await expect(read).rejects.toMatchObject({
        code: 'unavailable',
        details: { missing: ['node3'] },
      });
    },
    {
      partitions: 1,
      ticks: 700,
      faults: [{ kind: 'disk-slow', node: node3, delayMs: 10_000, ...during(90) }],
    },
  ));

it('a read at all fails early if a replica can receive but not send', () =>
  inCluster(
    async (db, { sleep, now }) => {
      await db.put('k', 'v');
      await sleep(1000);
      const read = db.get('k', { consistency: 'all', timeoutMs: 5000 });
      await expect(read).rejects.toMatchObject({ code: 'unavailable' });
      expect(now()).toBeLessThan(4000);
    },
    {
      partitions: 1,
      ticks: 800,
      faults: [{ kind: 'flaky', from: [node3], to: [], oneWay: true, share: 1, ...during(120) }],
    },
  ));

// A `get` that takes 700 ms succeeds, but has used most of its timeout.
it('the status of a cluster that responds slowly is degraded, not unavailable', () =>
  inCluster(async (db) => expect((await db.status()).health).toBe('degraded'), {
    faults: [node1, node2, node3].map(
      (node) => ({ ...refuse(node, 50), how: 'slow', delayMs: 700 }) as Fault,
    ),
  }));
