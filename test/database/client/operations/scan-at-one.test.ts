// Tests scans at `one`, which need one reachable replica of each partition and no leader.

import { expect, it } from 'vitest';
import { nodeId, tick } from '../../../../src/core/model/ids.ts';
import type { Db, ScanOptions } from '../../../../src/database/client/api.ts';
import type { Fault } from '../../../../src/foundation/faults/fault.ts';
import { inCluster } from '../simulated.ts';

const one = { consistency: 'one' } as const;
const keys = [...'abcdefghijkl'];

function kill(node: string, ticks = 600): Fault {
  return { kind: 'kill', node: nodeId(node), at: tick(600), for: ticks };
}

/** Writes the keys, and runs `test` after the nodes were killed. */
function afterFaults(options: Parameters<typeof inCluster>[1], test: (db: Db) => Promise<void>) {
  return inCluster(
    async (db, { open, sleep, now }) => {
      await Promise.all(keys.map((key) => db.put(key, key)));
      await sleep(7000 - now());
      await test(open());
    },
    { ticks: 1210, limits: { scanEntriesMax: 2 }, ...options },
  );
}

async function scan(db: Db, options: ScanOptions = {}): Promise<(string | null)[]> {
  const values = [];
  for await (const { text } of db.scan({ ...one, ...options })) values.push(text);
  return values;
}

const restartAlone = [kill('node1', 20), kill('node2'), kill('node3')];

it('lists the keys of a node that was restarted alone, with its unmerged writes', () =>
  afterFaults({ faults: restartAlone }, async (db) => {
    expect(await scan(db)).toEqual(keys);
    await db.del('a', one);
    await db.put('b', 'changed', one);
    await db.put('bb', 'new', one);
    expect(await scan(db, { limit: 3 })).toEqual(['changed', 'new', 'c']);
    expect(await scan(db, { prefix: 'b', after: 'b', via: 'node1' })).toEqual(['new']);
    await expect(scan(db, { consistency: 'quorum' })).rejects.toMatchObject({
      hint: expect.stringContaining('one'),
    });
  }));

it('reads from such a node also if it once replaced another, but does not write to it', () => {
  const replace = { kind: 'replace', node: nodeId('node1'), at: tick(150) } as const;
  return afterFaults({ faults: [replace, ...restartAlone] }, async (db) => {
    expect(await scan(db)).toEqual(keys);
    expect((await db.get('a', one)).text).toBe('a');
    // The node refuses each attempt. One that began just before the deadline would leave the outcome unknown.
    const timeouts = Array.from({ length: 80 }, (_, at) => 2000 + 7 * at);
    const puts = timeouts.map((timeoutMs) => db.put('a', 'x', { ...one, timeoutMs }));
    for (const put of await Promise.allSettled(puts))
      expect(put).toMatchObject({ reason: { code: 'unavailable', outcome: 'failed' } });
  });
});

it('waits longer for a busy node than a read of one key does', () => {
  const pause = { kind: 'pause', node: nodeId('node1'), at: tick(690), for: 200 } as const;
  return afterFaults({ faults: [...restartAlone, pause] }, async (db) => {
    expect(await scan(db)).toEqual(keys);
  });
});

const twoReplicas = { partitions: 8, replicationFactor: 2 };

it('combines the partitions of several nodes', () =>
  afterFaults({ ...twoReplicas, faults: [kill('node3')] }, async (db) => {
    for (const options of [{}, { via: 'node1' }, { via: 'node2' }])
      expect(await scan(db, options)).toEqual(keys);
  }));

it('fails before the first entry if a partition has no reachable replica', () =>
  afterFaults({ ...twoReplicas, faults: [kill('node2'), kill('node3')] }, async (db) => {
    for (const options of [{}, { via: 'node1' }]) {
      await expect(scan(db, { ...options, limit: 1 })).rejects.toMatchObject({
        code: 'unavailable',
        message: expect.stringMatching(/partition \d, but none of node[23], node[23] is reachable/),
      });
    }
  }));
