// Transactions through the client library.

import { describe, expect, it } from 'vitest';
import { limits } from '../../../../src/core/model/limits.ts';
import type { Db } from '../../../../src/database/client/api.ts';
import { groupOfKey } from '../../../../src/foundation/wire/key-hash.ts';
import { inCluster } from '../simulated.ts';

/** In different partitions of the two. */
const a = 'account:1';
const b = 'account:3';
const textOf = async (db: Db, key: string) => (await db.get(key)).text;

it('the keys of these tests are in different partitions', () => {
  expect(groupOfKey(a, 2)).not.toBe(groupOfKey(b, 2));
});

describe('a transaction', () => {
  it('writes keys of several partitions, and returns what its callback returns', () =>
    inCluster(async (db) => {
      await db.put(a, '100');
      const left = await db.transaction(async (tx) => {
        const balance = Number((await tx.get(a)).text) - 30;
        tx.put(a, String(balance));
        tx.put(b, '30');
        return balance;
      });
      expect(left).toBe(70);
      expect([await textOf(db, a), await textOf(db, b)]).toEqual(['70', '30']);
    }));

  it('sees what it has written itself, and nobody else does before it ends', () =>
    inCluster(async (db) => {
      await db.transaction(async (tx) => {
        tx.put(a, 'new');
        expect((await tx.get(a)).text).toBe('new');
        expect(await textOf(db, a)).toBeNull();
        tx.del(a);
        expect((await tx.get(a)).found).toBe(false);
        tx.put(a, 'newest');
      });
      expect(await textOf(db, a)).toBe('newest');
    }));

  it('runs again when another client has changed what it read', () =>
    inCluster(async (db) => {
      await db.put(a, '1');
      let runs = 0;
      await db.transaction(async (tx) => {
        runs += 1;
        const value = Number((await tx.get(a)).text);
        if (runs === 1) await db.put(a, '10');
        tx.put(b, String(value));
      });
      expect(runs).toBe(2);
      expect(await textOf(db, b)).toBe('10');
    }));

  it('that only reads sees one moment', () =>
    inCluster(async (db) => {
      await db.batch([
        { put: a, value: '1' },
        { put: b, value: '1' },
      ]);
      let runs = 0;
      const seen = await db.transaction(async (tx) => {
        runs += 1;
        const first = (await tx.get(a)).text;
        if (runs === 1) for (const key of [a, b]) await db.put(key, '2');
        return [first, (await tx.get(b)).text];
      });
      expect(seen).toEqual(['2', '2']);
    }));

  it('checks the reads of a retry that writes nothing after all', () =>
    inCluster(async (db) => {
      let runs = 0;
      const seen = await db.transaction(async (tx) => {
        runs += 1;
        const texts = [(await tx.get(a)).text, (await tx.get(b)).text];
        if (runs === 1) tx.put(a, 'x');
        if (runs <= 2) await db.put(b, String(runs));
        return texts;
      });
      // The second attempt has read each partition at another moment, so its result needs the check.
      expect(seen).toEqual([null, '2']);
    }));

  it('that throws after a write gets a snapshot, so that other writers cannot delay its error', () =>
    inCluster(async (db) => {
      let runs = 0;
      const refused = db.transaction(async (tx) => {
        runs += 1;
        await Promise.all([tx.incr(a), tx.incr(b)]);
        await db.put(b, String(runs));
        throw new RangeError('too much');
      });
      await expect(refused).rejects.toThrow('too much');
      expect(runs).toBe(2);
    }));

  it('counts every concurrent increment, also of one callback', () =>
    inCluster(async (db) => {
      const increment = () =>
        db.transaction((tx) => Promise.all([tx.incr(a), tx.incr(a), tx.incr(b, 10)]));
      await Promise.all([increment(), increment(), increment()]);
      expect([await textOf(db, a), await textOf(db, b)]).toEqual(['6', '30']);
    }));

  it('writes nothing if its callback throws, and rejects with that error', () =>
    inCluster(async (db) => {
      const broken = db.transaction((tx) => {
        tx.put(a, 'x');
        throw new RangeError('too much');
      });
      await expect(broken).rejects.toThrow(new RangeError('too much'));
      expect(await textOf(db, a)).toBeNull();
    }));

  it('writes nothing if its callback never ends', () =>
    inCluster(async (db, { now }) => {
      const startedAt = now();
      const endless = db.transaction(
        (tx) => {
          tx.put(a, 'x');
          return new Promise<never>(() => undefined);
        },
        { timeoutMs: 700 },
      );
      await expect(endless).rejects.toMatchObject({ code: 'timeout', outcome: 'failed' });
      expect(now() - startedAt).toBeGreaterThanOrEqual(700);
      expect(await textOf(db, a)).toBeNull();
    }));

  it('cannot start inside of another one', () =>
    inCluster(async (db) => {
      const nested = db.transaction(async (tx) => {
        tx.put(a, 'outer');
        await Promise.resolve();
        await db.transaction((inner) => inner.put(b, 'inner'));
      });
      await expect(nested).rejects.toThrow('cannot start inside the callback of another one');
      expect([await textOf(db, a), await textOf(db, b)]).toEqual([null, null]);
    }));

  it('can start in code that an ended one has left behind, while a third one runs', () =>
    inCluster(async (db) => {
      let release = () => {};
      const released = new Promise<void>((resolve) => {
        release = resolve;
      });
      const { later } = await db.transaction(() => ({
        later: released.then(() => db.transaction((tx) => tx.put(a, 'later'))),
      }));
      await db.transaction(() => {
        release();
        return later;
      });
      expect(await textOf(db, a)).toBe('later');
    }));

  it('cannot be used after its end', () =>
    inCluster(async (db) => {
      const tx = await db.transaction((own) => own);
      expect(() => tx.put(a, 'late')).toThrow('the transaction has ended');
      await expect(tx.get(a)).rejects.toThrow('the transaction has ended');
    }));

  it('names the conflict if its time ends in the callback of a later attempt', () =>
    inCluster(async (db) => {
      let runs = 0;
      const late = db.transaction(
        async (tx) => {
          await tx.incr(a);
          await (++runs === 1 ? db.incr(a) : new Promise(() => {}));
        },
        { timeoutMs: 3000 },
      );
      await expect(late).rejects.toThrow(
        `transaction: it did not commit within 3000 ms; ${a} was changed by another client`,
      );
    }));

  it('can be aborted', () =>
    inCluster(async (db) => {
      const controller = new AbortController();
      const { signal } = controller;
      const waiting = db.transaction(
        async (tx) => {
          tx.put(a, 'x');
          controller.abort();
          await tx.get(b);
        },
        { signal },
      );
      await expect(waiting).rejects.toMatchObject({ code: 'interrupted' });
      expect(await textOf(db, a)).toBeNull();
      await expect(db.put(a, 'x', { signal })).rejects.toMatchObject({ code: 'interrupted' });
    }));

  it('has limits, which fail before anything is sent', () =>
    inCluster(async (db) => {
      const many = db.transaction((tx) => {
        for (let key = 0; key <= limits.transactionKeysMax; key++) tx.put(`k${key}`, 'x');
      });
      await expect(many).rejects.toMatchObject({ code: 'invalid-argument' });
      const large = db.transaction((tx) => {
        tx.put(a, new Uint8Array(limits.transactionBytesMax / 2));
        tx.put(b, new Uint8Array(limits.transactionBytesMax / 2));
      });
      await expect(large).rejects.toMatchObject({ code: 'invalid-argument' });
      expect(await textOf(db, 'k0')).toBeNull();
    }));

  it('gives up with an error that names the key, if others get in the way each time', () =>
    inCluster(async (db) => {
      const unlucky = db.transaction(
        async (tx) => {
          await tx.incr(a);
          await db.incr(a);
        },
        { attempts: 3 },
      );
      await expect(unlucky).rejects.toMatchObject({
        code: 'transaction-aborted',
        outcome: 'failed',
        retryable: true,
        message: `transaction: gave up after 3 attempts; in the last one, ${a} was changed by another client`,
      });
      expect(await textOf(db, a)).toBe('3');
    }));

  it('tells the number that its changes have in a watch', () =>
    inCluster(async (db) => {
      const watch = db.watch({ key: a });
      await watch.ready;
      const tx = await db.transaction((own) => {
        own.put(a, '1');
        return own;
      });
      const { value } = await watch.next();
      expect(value?.txn).toBe(tx.id);
      await watch.return?.();
    }));
});

describe('a batch', () => {
  it('checks, reads and writes at one moment', () =>
    inCluster(async (db) => {
      const { version } = await db.put(a, 'old');
      const { values, id } = await db.batch([
        { check: b, version: 0 },
        { get: a },
        { put: b, value: 'new' },
        { del: a },
      ]);
      expect(values).toMatchObject([{ key: a, found: true, text: 'old', version }]);
      expect(id).toMatch(/^client/);
      expect([await textOf(db, a), await textOf(db, b)]).toEqual([null, 'new']);
    }));

  it('writes nothing if a check fails', () =>
    inCluster(async (db) => {
      await db.put(a, 'x');
      const failed = db.batch([
        { check: a, version: 0 },
        { put: b, value: 'y' },
      ]);
      await expect(failed).rejects.toMatchObject({ code: 'condition-failed', outcome: 'failed' });
      expect(await textOf(db, b)).toBeNull();
    }));

  it('must be about something, and about each key once', () =>
    inCluster(async (db) => {
      await expect(db.batch([])).rejects.toThrow('the transaction is empty');
      await expect(db.batch([{ del: a }, { put: a, value: 'x' }])).rejects.toThrow('twice');
    }));
});

describe('a value with a TTL', () => {
  it('is deleted, unless it was written again', () =>
    inCluster(async (db, { sleep }) => {
      await db.put(a, 'short', { ttlMs: 500 });
      await db.put(b, 'short', { ttlMs: 500 });
      await db.put(b, 'long');
      expect(await textOf(db, a)).toBe('short');
      await sleep(1000);
      expect([await textOf(db, a), await textOf(db, b)]).toEqual([null, 'long']);
    }));

  it('keeps its limit when it is incremented, also in a transaction', () =>
    inCluster(async (db, { sleep }) => {
      await db.put(a, '1', { ttlMs: 500 });
      await db.incr(a);
      await db.transaction((tx) => tx.incr(a));
      expect(await textOf(db, a)).toBe('3');
      await sleep(1000);
      expect(await textOf(db, a)).toBeNull();
    }));

  it('must have a sensible one', () =>
    inCluster(async (db) => {
      for (const ttlMs of [0, -1, 1.5, Number.NaN, 1e15])
        await expect(db.put(a, 'x', { ttlMs })).rejects.toThrow('ttlMs must be');
      const weak = db.put(a, 'x', { ttlMs: 10, consistency: 'one' });
      await expect(weak).rejects.toThrow('ttlMs needs quorum or all');
    }));
});
