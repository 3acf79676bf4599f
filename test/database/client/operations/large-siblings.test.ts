// Tests keys whose concurrent values reach their size limit. Keys that begin with `s` keep siblings.

import { expect, it } from 'vitest';
import { runScript } from '../../../../src/cluster/data/txn.ts';
import { nodeId, tick } from '../../../../src/core/model/ids.ts';
import type { Db } from '../../../../src/database/client/api.ts';
import type { Fault } from '../../../../src/foundation/faults/fault.ts';
import { inCluster } from '../simulated.ts';

function putSibling(db: Db, via: string, context = {}) {
  return db.put('s', new Uint8Array(1_000_000), { consistency: 'one', context, via });
}

it('refuses another concurrent value, but not one that replaces the others', () =>
  inCluster(
    async (db) => {
      for (let i = 0; i < 4; i++) await putSibling(db, 'node1');
      const refused = { code: 'invalid-argument', outcome: 'failed' };
      await expect(putSibling(db, 'node1')).rejects.toMatchObject(refused);
      const { siblings, version } = await db.get('s', { consistency: 'one', via: 'node1' });
      expect(siblings?.length).toBe(4);
      await putSibling(db, 'node1', version?.vector);
    },
    { ticks: 200, partitions: 1 },
  ));

it('refuses a write at quorum whose context lacks a value, and takes it after a read', () =>
  inCluster(
    async (db) => {
      await db.put('s', 'seen');
      const context = (await db.get('s')).version?.vector ?? {};
      await db.put('s', 'unseen');
      const refused = { code: 'condition-failed', outcome: 'failed' };
      await expect(db.put('s', 'stale', { context })).rejects.toMatchObject(refused);
      await expect(db.del('s', { context })).rejects.toMatchObject(refused);
      const { text, version } = await db.get('s');
      expect(text).toBe('unseen');
      await db.put('s', 'merged', { context: version?.vector ?? {} });
      expect((await db.get('s')).text).toBe('merged');
    },
    { ticks: 200, partitions: 1 },
  ));

it('shows a transaction all values, also when it runs again, and does not add to one of them', () =>
  inCluster(
    async (db, { open, sleep }) => {
      const other = open();
      await db.put('s', '1');
      const seen: (number | undefined)[] = [];
      await db.transaction(async (tx) => {
        seen.push((await tx.get('s')).siblings?.length);
        if (seen.length === 1) await other.put('s', '2', { consistency: 'one', context: {} });
        while ((await other.get('s')).siblings === undefined) await sleep(50);
        tx.put('copy', 'v');
      });
      expect(seen).toEqual([undefined, 2]);
      const { values } = await db.batch([{ get: 's' }, { put: 'copy', value: 'w' }]);
      expect(values[0]?.siblings?.map(({ text }) => text).sort()).toEqual(['1', '2']);
      await expect(db.transaction((tx) => tx.incr('s'))).rejects.toThrow('concurrent values');
      await expect(db.incr('s')).rejects.toMatchObject({ code: 'not-a-number', outcome: 'failed' });
      const check = { kind: 'check', key: 's', value: '2' } as const;
      await expect(runScript(db, [check], {})).rejects.toThrow('has 2 concurrent values');
      expect((await db.get('s')).siblings?.length).toBe(2);
      await db.put('s', '3');
      expect((await db.incr('s')).value).toBe(4);
    },
    { ticks: 400, partitions: 1 },
  ));

it.each([1, 8])(
  'shows a batch all values of a key that it replaces, in %i partitions',
  (partitions) =>
    inCluster(
      async (db, { sleep }) => {
        const keys = ['s1', 's2', 's3'];
        for (const key of keys) {
          await db.put(key, '1');
          await db.put(key, '2', { consistency: 'one', context: {} });
          while ((await db.get(key)).siblings === undefined) await sleep(50);
        }
        const { values } = await db.batch(
          keys.flatMap((key) => [{ get: key }, { put: key, value: '3' }]),
        );
        const texts = values.map(({ siblings }) => siblings?.map(({ text }) => text).sort());
        expect(texts).toEqual(keys.map(() => ['1', '2']));
      },
      { ticks: 400, partitions },
    ),
);

it('reads and moves all values that replicas have accepted independently', () => {
  const faults: Fault[] = [
    { kind: 'isolate', breaks: true, node: nodeId('node2'), at: tick(90), for: 100 },
    { kind: 'replace', node: nodeId('node3'), at: tick(400) },
  ];
  return inCluster(
    async (db, { open, sleep, now }) => {
      for (let i = 0; i < 6; i++) await putSibling(db, `node${1 + (i % 2)}`);
      await sleep(10_000 - now());
      expect((await db.get('s', { via: 'node2' })).siblings?.length).toBe(6);
      const replicas = await open().replicas('s', { truncate: true });
      expect(replicas.map((each) => each.ok && each.answer?.siblings.length)).toEqual([5, 5, 5]);
    },
    { ticks: 1100, partitions: 1, faults },
  );
});

it('does not put many responses with siblings or conflicts into one frame', () =>
  inCluster(
    async (db, { sleep }) => {
      for (const value of ['x'.repeat(20_000), 'y']) {
        await db.put('s', value, { consistency: 'one', context: {}, via: 'node1' });
        await db.put('k', value, { context: {} });
      }
      await sleep(500);
      const reads = await Promise.all([1, 2, 3].map(() => db.get('s')));
      expect(reads.map(({ siblings }) => siblings?.length)).toEqual([2, 2, 2]);
      const conflicts = await Promise.all([1, 2, 3].map(() => db.conflicts()));
      expect(conflicts.map(({ length }) => length)).toEqual([1, 1, 1]);
    },
    { ticks: 300, partitions: 1, limits: { nodeFrameBytesMax: 50_000 } },
  ));
