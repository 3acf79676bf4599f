// Many clients change one key with transactions: they take turns.

import { describe, expect, it } from 'vitest';
import type { Db } from '../../../../src/database/client/api.ts';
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
