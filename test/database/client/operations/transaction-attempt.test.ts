// Calls that the callback of a transaction does not await, and options that its steps do not apply. Each test
// runs on the bare client, and on one with the wrappers that `connect` adds, which change the timing.

import { describe, expect, it } from 'vitest';
import type { Db, Transaction } from '../../../../src/database/client/api.ts';
import { Attempt } from '../../../../src/database/client/operations/transaction-attempt.ts';
import { recordedDb } from '../../../../src/database/client/recording-client.ts';
import { withCallerErrors } from '../../../../src/database/client/validation/caller-errors.ts';
import { checkedDb } from '../../../../src/database/client/validation/checked-client.ts';
import { inCluster } from '../simulated.ts';

/** Passes the compiler, as everything does in JavaScript. */
const any = (value: unknown) => value as never;
const ignore = (): void => undefined;
const wrapped = (db: Db): Db =>
  withCallerErrors(checkedDb(recordedDb(db, { client: 'c', write: ignore })));
const textOf = async (db: Db, key: string) => (await db.get(key)).text;

type Work = (tx: Transaction) => Promise<unknown>;

describe.each([
  ['bare', (db: Db) => db],
  ['wrapped', wrapped],
])('a transaction of a %s client', (_, wrap) => {
  const withDb = (test: (db: Db) => Promise<void>) => inCluster((db) => test(wrap(db)));

  it('writes a buffer as it was when it was put', () =>
    withDb(async (db) => {
      await db.transaction((tx) => {
        const buffer = Buffer.from('aa');
        tx.put('k', buffer);
        buffer.fill('b');
      });
      expect(await textOf(db, 'k')).toBe('aa');
    }));

  it.each<[string, (tx: Transaction) => unknown[], unknown[], string | null]>([
    ['incr, put', (tx) => [tx.incr('n'), tx.put('n', '100')], [6, undefined], '100'],
    ['incr, del', (tx) => [tx.incr('n'), tx.del('n')], [6, undefined], null],
    [
      'incr, incr, put',
      (tx) => [tx.incr('n'), tx.incr('n'), tx.put('n', '1')],
      [6, 7, undefined],
      '1',
    ],
    [
      'incr, put, incr',
      (tx) => [tx.incr('n'), tx.put('n', '1'), tx.incr('n')],
      [6, undefined, 2],
      '2',
    ],
    ['incr, get', (tx) => [tx.incr('n'), tx.get('n').then(({ text }) => text)], [6, '6'], '6'],
    ['get, incr', (tx) => [tx.get('n').then(({ text }) => text), tx.incr('n')], ['5', 6], '6'],
  ])('applies calls in their order, if they are awaited together: %s', (_, call, results, stored) =>
    withDb(async (db) => {
      await db.put('n', '5');
      let seen: unknown[] = [];
      await db.transaction(async (tx) => {
        seen = await Promise.all(call(tx));
      });
      expect([seen, await textOf(db, 'n')]).toEqual([results, stored]);
    }),
  );

  it('copies the buffer of a plain put and of a batch too', () =>
    withDb(async (db) => {
      const value = Buffer.from('aa');
      const writes = [db.put('k', value), db.batch([{ put: 'l', value }])];
      value.fill('b');
      await Promise.all(writes);
      expect([await textOf(db, 'k'), await textOf(db, 'l')]).toEqual(['aa', 'aa']);
    }));

  it.each<[string, string, Work]>([
    ['an incr', 'n was written after the callback had returned', (tx) => tx.incr('n')],
    [
      'a chain of reads',
      'n was written after the callback had returned',
      async (tx) => {
        await tx.get('n');
        await tx.get('other');
        tx.put('n', 'late');
      },
    ],
    ['an incr of a text', 'is not a whole number', (tx) => tx.incr('text')],
    ['an incr by a string', 'delta must be a number', (tx) => tx.incr('n', any('1'))],
    [
      'a read and an invalid put',
      'value must be a string',
      (tx) => tx.get('n').then(() => tx.put('n', any(1))),
    ],
  ])('writes nothing if it has not awaited %s', (_name, message, work) =>
    withDb(async (db) => {
      await db.put('text', 'x');
      const halfDone = db.transaction((tx) => {
        work(tx).catch(ignore);
        tx.put('debit', '30');
      });
      await expect(halfDone).rejects.toMatchObject({
        outcome: 'failed',
        message: expect.stringContaining(message),
      });
      expect([await textOf(db, 'n'), await textOf(db, 'debit')]).toEqual([null, null]);
    }),
  );

  it('writes nothing if a call that it has not awaited fails while it awaits others', () =>
    withDb(async (db) => {
      await db.put('text', 'x');
      const halfDone = db.transaction(async (tx) => {
        tx.incr('text').catch(ignore);
        for (const key of ['debit', 'b', 'c']) await tx.incr(key);
      });
      await expect(halfDone).rejects.toMatchObject({ code: 'not-a-number' });
      expect(await textOf(db, 'debit')).toBeNull();
    }));

  it('includes the writes of a function that needs only keys that were read before', () =>
    withDb(async (db) => {
      const credit = async (tx: Transaction) => {
        for (let reads = 0; reads < 20; reads++) await tx.get('credit');
        await tx.incr('credit', 30);
      };
      await db.transaction(async (tx) => {
        await tx.get('credit');
        tx.put('debit', '30');
        credit(tx).catch(ignore);
      });
      expect([await textOf(db, 'debit'), await textOf(db, 'credit')]).toEqual(['30', '30']);
    }));

  it('commits although it has not awaited a read that leads to no write', () =>
    withDb(async (db) => {
      await db.transaction((tx) => {
        void tx.get('a');
        tx.put('b', 'x');
      });
      expect(await textOf(db, 'b')).toBe('x');
    }));

  it('commits if it has caught the errors of calls that it has awaited', () =>
    withDb(async (db) => {
      await db.put('a', 'x');
      await db.put('b', 'x');
      await db.transaction(async (tx) => {
        await Promise.all([tx.incr('a'), tx.incr('b')]).catch(() => tx.put('a', '1'));
      });
      expect(await textOf(db, 'a')).toBe('1');
    }));

  it('applies ifVersion to the version before its own writes', () =>
    withDb(async (db) => {
      const { index } = (await db.put('a', 'old')).version;
      const write = (forPut: number, forDel: number) =>
        db.transaction((tx) => {
          tx.put('a', 'first');
          tx.put('a', 'new', { ifVersion: forPut });
          tx.del('missing', { ifVersion: forDel });
        });
      await expect(write(0, 0)).rejects.toThrow(`ifVersion 0 does not match: a has version`);
      await expect(write(index, 7)).rejects.toMatchObject({
        code: 'condition-failed',
        details: { key: 'missing' },
      });
      expect(await textOf(db, 'a')).toBe('old');
      await write(index, 0);
      expect(await textOf(db, 'a')).toBe('new');
    }));

  it('fails if the key of an ifVersion changes before the commit', () =>
    withDb(async (db) => {
      const overtaken = db.transaction(async (tx) => {
        tx.put('a', 'mine', { ifVersion: 0 });
        await tx.get('other');
        if (!(await db.get('a')).found) await db.put('a', 'theirs');
      });
      await expect(overtaken).rejects.toMatchObject({ code: 'condition-failed' });
      expect(await textOf(db, 'a')).toBe('theirs');
    }));

  it.each<[string, unknown[], string]>([
    ['put', ['k', 'v', { ttl: 5 }], 'did you mean ttlMs?'],
    ['put', ['k', 'v', { consistency: 'all' }], 'always use quorum'],
    ['get', ['k', { fence: { name: 'l', token: 1 } }], 'pass it to db.transaction'],
    ['del', ['k', { context: {} }], 'leave it out'],
    ['incr', ['k', 1, { ifVersion: 0 }], 'leave it out'],
  ])('writes nothing after tx.%s(%j), even if it catches the error', (method, args, hint) =>
    withDb(async (db) => {
      const refused = db.transaction(async (tx) => {
        tx.put('a', '1');
        await (async () => Reflect.get(tx, method).apply(tx, args))().catch(ignore);
      });
      await expect(refused).rejects.toMatchObject({
        code: 'invalid-argument',
        hint: expect.stringContaining(hint),
      });
      expect(await textOf(db, 'a')).toBeNull();
    }),
  );
});

it('accepts the level that transactions use, and the index that `map` passes', () =>
  inCluster(async (bare) => {
    const found = await wrapped(bare).transaction((tx) => {
      tx.put('a', '1', any({ consistency: 'quorum', via: undefined }));
      return Promise.all(['a', 'b'].map(tx.get));
    });
    expect(found.map(({ text }) => text)).toEqual(['1', null]);
  }));

it('a batch applies ifVersion, and refuses the fields that it does not apply', () =>
  inCluster(async (bare) => {
    const db = wrapped(bare);
    const { index } = (await db.put('a', 'old')).version;
    const failed = { code: 'condition-failed' };
    await expect(db.batch([{ put: 'a', value: 'x', ifVersion: 0 }])).rejects.toMatchObject(failed);
    await expect(db.batch([{ del: 'a', ifVersion: 0 }])).rejects.toMatchObject(failed);
    await expect(db.batch([any({ put: 'a', value: 'x', del: 'b' })])).rejects.toThrow(
      'batch: put cannot apply the option "del"',
    );
    expect(await textOf(db, 'a')).toBe('old');
    await db.batch([
      { check: 'a', version: index },
      { put: 'a', value: 'new', ifVersion: index },
    ]);
    expect(await textOf(db, 'a')).toBe('new');
  }));

it('an increment that is not awaited is too late even if its response needs no turn of the event loop', async () => {
  const requests = {
    run: async () => ({ kind: 'read', value: null, version: null }),
    platform: { afterMicrotasks: () => new Promise((resolve) => setImmediate(resolve)) },
  };
  const attempt = new Attempt({
    requests: requests as never,
    options: {},
    seen: [],
    leftMs: () => 1000,
  });
  void attempt.incr('a');
  await attempt.finish();
  expect([attempt.failure?.code, attempt.writes]).toEqual(['invalid-argument', []]);
});

describe('work that the callback has not awaited', () => {
  type Credit = (tx: Transaction, timer: () => Promise<void>) => Promise<unknown>;

  it.each<[string, Credit]>([
    ['waits for a timer', async (tx, timer) => tx.put('credit', String(await timer()))],
    [
      'awaits a value, and then a timer',
      async (tx, timer) => {
        await tx.put('log', 'x');
        await timer();
        await tx.incr('credit');
      },
    ],
    ['has thrown', async () => expect.fail('no account')],
    ['is a chain after a timer', (tx, timer) => timer().then(() => tx.put('credit', '30'))],
    [
      'is a chain of a read and a timer',
      (tx, timer) =>
        tx
          .get('credit')
          .then(timer)
          .then(() => tx.put('credit', '30')),
    ],
    [
      'is a chain after several reads',
      (tx, timer) =>
        Promise.all([tx.get('a'), tx.get('b')]).then(async () => {
          await timer();
          tx.put('credit', '30');
        }),
    ],
    [
      'is a chain that starts another one',
      (tx, timer) => tx.get('a').then(() => void timer().then(() => tx.put('credit', '30'))),
    ],
    [
      'has only a handler for its error',
      (tx, timer) => (async () => tx.put('credit', String(await timer())))().catch(ignore),
    ],
    ['is a chain that throws', (tx) => tx.get('a').then(() => expect.fail('no account'))],
  ])('fails the transaction if it %s', (_, credit) =>
    inCluster(async (bare, { sleep }) => {
      const db = wrapped(bare);
      const halfDone = db.transaction(async (tx) => {
        tx.put('debit', '30');
        void credit(tx, () => sleep(1000));
        await Promise.resolve();
      });
      await expect(halfDone).rejects.toThrow(/still running|no account/);
      await sleep(2000);
      expect([await textOf(db, 'debit'), await textOf(db, 'credit')]).toEqual([null, null]);
    }),
  );

  it('is not confused with the loser of a race, or with the work of another callback', () =>
    inCluster(async (bare, { sleep }) => {
      const db = wrapped(bare);
      const write = (key: string, ms: number) =>
        db.transaction(async (tx) => {
          await Promise.race([tx.get(key), sleep(5000)]);
          await Promise.any([sleep(5000).then(ignore), (async () => await sleep(5000))(), 1]);
          await Promise.all([db.get('other'), (async () => await sleep(ms))()]);
          tx.put(key, 'x');
          void tx.get('unused').then(ignore);
          await Promise.race([tx.get(key), tx.get('slower').then(ignore)]);
        });
      await Promise.all([write('a', 10), write('b', 200)]);
      expect([await textOf(db, 'a'), await textOf(db, 'b')]).toEqual(['x', 'x']);
    }));
});

it('records the put that follows an increment as the write of the key', () =>
  inCluster(async (bare) => {
    const records: unknown[] = [];
    const db = recordedDb(bare, { client: 'c', write: (record) => records.push(record) });
    await db.transaction((tx) => Promise.all([tx.incr('n', 41), tx.put('n', 'last')]));
    expect(JSON.stringify(records)).toContain('last');
    expect(JSON.stringify(records)).not.toContain('"41"');
  }));
