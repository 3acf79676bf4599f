// Leases and scan cursors of the real client, against a simulated cluster.

import { expect, test } from 'vitest';
import { inCluster } from '../simulated.ts';

test('a watch does not see renewals, and the keys of a closed client end within a TTL and a second', () =>
  inCluster(async (db, { open, sleep, now }) => {
    const holder = open();
    const lease = await holder.lease({ ttlMs: 2000 });
    await holder.batch(['a', 'b'].map((put) => ({ put, value: '1', lease })));
    const changes = db.watch();
    await changes.ready;
    await sleep(7000);
    await holder.close();
    const closedAt = now();
    for (const _ of 'ab') expect((await changes.next()).value.value).toBeNull();
    expect(now() - closedAt).toBeGreaterThan(1000);
    expect(now() - closedAt).toBeLessThan(3000);
    expect(lease.lost.aborted).toBe(true);
    await changes.return?.();
  }));

test('a put with a lease that never began is refused', () =>
  inCluster(async (db) => {
    await expect(db.put('a', '1', { lease: 1e9 })).rejects.toThrow(/^put/);
    expect(await db.count()).toBe(0);
  }));

test('a scan has no cursor before its entries, at one, or after its changes were dropped', () =>
  inCluster(
    async (db) => {
      const keys = Array.from({ length: 40 }, (_, at) => `k${at}`).sort();
      await Promise.all(keys.map((key) => db.put(key, 'old')));
      const scan = db.scan();
      expect(() => scan.cursor).toThrow('no cursor yet');
      const found: string[] = [];
      for await (const { key } of scan)
        if (found.push(key) === 1) await Promise.all(keys.map((each) => db.put(each, 'new')));
      expect(found).toEqual(keys);
      expect(() => scan.cursor).toThrow(expect.objectContaining({ code: 'compacted' }));
      const weak = db.scan({ consistency: 'one' });
      await Array.fromAsync(weak);
      expect(() => weak.cursor).toThrow('at one');
    },
    { limits: { scanEntriesMax: 2, changeBytesMax: 2000 } },
  ));
