// Many clients change the same keys with transactions: they take turns.

import { describe, expect, it } from 'vitest';
import type { Db } from '../../../../src/database/client/api.ts';
import { groupOfKey } from '../../../../src/foundation/wire/key-hash.ts';
import { inCluster } from '../simulated.ts';

const append = (db: Db, key: string) =>
  db.transaction(async (tx) => {
    const { text } = await tx.get(key);
    tx.put(key, `${text ?? ''}x`);
  });

describe('fifty clients that change one key', () => {
  it('all succeed, about as fast as one client alone', () =>
    inCluster(
      async (db, { open, now }) => {
        const before = now();
        for (let i = 0; i < 100; i++) await append(db, 'alone');
        const aloneMs = now() - before;
        const clients = Array.from({ length: 50 }, () => open());
        await Promise.all(clients.map((client) => client.get('shared')));
        const startedAt = now();
        const appendTwice = async (client: Db) => {
          for (let i = 0; i < 2; i++) await append(client, 'shared');
        };
        await Promise.all(clients.map(appendTwice));
        expect((await db.get('shared')).text).toBe('x'.repeat(100));
        expect(now() - startedAt).toBeLessThan(2 * aloneMs);
      },
      { ticks: 20000 },
    ));

  it('do not wait for those that change nothing after all', () =>
    inCluster(
      async (db, { open, now }) => {
        await db.put('stock', '10');
        const clients = Array.from({ length: 50 }, () => open());
        await Promise.all(clients.map((client) => client.get('stock')));
        const buy = (client: Db) =>
          client.transaction(async (tx) => {
            const { text } = await tx.get('stock');
            if (text === '0') return 0;
            await tx.incr('stock', -1);
            return 1;
          });
        const startedAt = now();
        const bought = await Promise.all(clients.map(buy));
        expect(bought.filter((count) => count === 1)).toHaveLength(10);
        expect(now() - startedAt).toBeLessThan(2000);
      },
      { ticks: 20000 },
    ));

  it('wait only briefly for one that has vanished', () =>
    inCluster(async (db, { open, sleep, now }) => {
      let attempts = 0;
      const vanishing = db.transaction(async (tx) => {
        await tx.get('key');
        attempts += 1;
        if (attempts === 2) await new Promise(() => undefined);
        await db.put('key', '');
        tx.put('key', 'too late');
      });
      vanishing.catch(() => undefined);
      const clients = Array.from({ length: 10 }, () => open());
      await Promise.all(clients.map((client) => client.get('key')));
      while (attempts < 2) await sleep(10);
      const startedAt = now();
      await Promise.all(clients.map((client) => append(client, 'key')));
      expect((await db.get('key')).text).toBe('x'.repeat(10));
      expect(now() - startedAt).toBeLessThan(1000);
    }));
});

it('writers of two partitions do not abort each other forever when an attempt outlasts its turn', () =>
  inCluster(
    async (db, { open }) => {
      const [from, to] = ['account:1', 'account:3'] as const;
      expect(groupOfKey(from, 2)).not.toBe(groupOfKey(to, 2));
      const transfer = () =>
        open().transaction((tx) => Promise.all([tx.incr(from, -1), tx.incr(to, 1)]), {
          timeoutMs: 25_000,
        });
      await Promise.all(Array.from({ length: 20 }, transfer));
      expect([(await db.get(from)).text, (await db.get(to)).text]).toEqual(['-20', '20']);
    },
    {
      network: { delayMin: 2, delayMax: 7, loss: 0, dup: 0, reorder: 0 },
      disk: { delayMin: 3, delayMax: 7 },
    },
  ));

it('a transaction that times out in the queue names its own timeout and the conflict', () =>
  inCluster(async (db) => {
    const increment = () => db.transaction((tx) => tx.incr('key'), { timeoutMs: 600 });
    const results = await Promise.allSettled(Array.from({ length: 100 }, increment));
    expect(results.map((each) => Object(each).reason?.message)).toContain(
      'transaction: it did not commit within 600 ms; key was changed by another client',
    );
  }));
