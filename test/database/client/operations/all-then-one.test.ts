// Tests reads at `one` from a node that crashed before it had saved its last writes.

import { expect, it } from 'vitest';
import { nodeId, tick } from '../../../../src/core/model/ids.ts';
import type { Db } from '../../../../src/database/client/api.ts';
import type { Fault } from '../../../../src/foundation/faults/fault.ts';
import { inCluster, type Simulated } from '../simulated.ts';

const one = { consistency: 'one' } as const;
const all = { consistency: 'all' } as const;
const unavailable = { code: 'unavailable', message: expect.stringContaining('was restarted') };

function kill(node: string, ticks: number): Fault {
  return { kind: 'kill', node: nodeId(node), at: tick(550), for: ticks };
}

const restartAlone = [kill('node1', 20), kill('node2', 600), kill('node3', 600)];

/** The nodes save their state at 3 s, and crash at 5.5 s. Keys that begin with `t` are counters. */
function afterCrash(test: (db: Db, cluster: Simulated) => Promise<void>, faults = restartAlone) {
  return inCluster(
    async (db, cluster) => {
      const { open, sleep, now } = cluster;
      for (const key of ['changed', 'deleted', 'kept', 'kept too', 'range'])
        await db.put(key, 'old', all);
      await sleep(3500 - now());
      await db.put('merged', 'new', { ...one, via: 'node1' });
      await db.batch([{ put: 'batched', value: 'new' }]);
      await db.put('changed', 'new', all);
      await db.del('deleted', all);
      await db.deleteRange({ ...all, prefix: 'ra', onDeleted: () => undefined });
      await db.incr('total', 5, all);
      await sleep(6500 - now());
      await test(open(), cluster);
    },
    { ticks: 1160, partitions: 1, limits: { stateSaveTicks: 300, scanEntriesMax: 1 }, faults },
  );
}

it('refuses only the keys of undecided entries, until a majority is back', () =>
  afterCrash(async (db, { sleep, now }) => {
    expect((await db.get('kept', one)).text).toBe('old');
    expect((await db.get('never written', one)).found).toBe(false);
    const keys = ['changed', 'deleted', 'total', 'batched', 'merged'];
    await Promise.all(
      keys.map((key) => expect(db.get(key, one)).rejects.toMatchObject(unavailable)),
    );
    await expect(db.get('changed', { ...one, timeoutMs: 200 })).rejects.toMatchObject(unavailable);
    await sleep(14_000 - now());
    const results = await Promise.all(keys.map((key) => db.get(key, { ...one, via: 'node1' })));
    expect(results.map(({ text }) => text)).toEqual(['new', null, '5', 'new', 'new']);
  }));

it('refuses the keys of an undecided range delete', () =>
  afterCrash(async (db) => {
    await expect(db.get('range', one)).rejects.toMatchObject(unavailable);
    const undecided: number[] = [];
    await Array.fromAsync(
      db.scan({ ...one, prefix: 'r', onUndecided: (group) => undecided.push(group) }),
    );
    expect(undecided).toEqual([1]);
  }));

it('returns a later write at one, unless it depends on the undecided one', () =>
  afterCrash(async (db) => {
    await db.put('changed', 'newest', one);
    expect((await db.get('changed', one)).text).toBe('newest');
    await db.incr('total', 1, one);
    await expect(db.get('total', one)).rejects.toMatchObject(unavailable);
  }));

it('asks the other replicas until one knows the value', () => {
  const isolate = (node: string): Fault => {
    return { kind: 'isolate', breaks: true, node: nodeId(node), at: tick(540), for: 600 };
  };
  return afterCrash(
    async (db) => {
      expect(await db.get('changed', one)).toMatchObject({ text: 'new', via: 'node3' });
    },
    [isolate('node1'), isolate('node2'), kill('node1', 20), kill('node2', 20)],
  );
});

it('scans the saved state, and reports the partitions that may lack writes', () =>
  afterCrash(async (db) => {
    const scan = async (prefix: string) => {
      const keys: string[] = [];
      const undecided: number[] = [];
      const onUndecided = (partition: number) => undecided.push(partition);
      for await (const { key } of db.scan({ ...one, prefix, onUndecided })) keys.push(key);
      return { keys, undecided };
    };
    expect(await scan('')).toEqual({
      keys: ['changed', 'deleted', 'kept', 'kept too', 'range'],
      undecided: [1],
    });
    expect(await scan('kept')).toEqual({ keys: ['kept', 'kept too'], undecided: [] });
  }));
