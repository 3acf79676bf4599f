// What a program may expect of a database, whatever its engine is: the same tests on dsys and on etcd.

import * as fc from 'fast-check';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { Db } from '../../src/database/client/api.ts';
import { DsysError } from '../../src/foundation/errors.ts';
import { startCluster, type TestCluster } from '../../src/harness/testing/testing.ts';

/** Busy machines and elections need time. */
const patient = { timeoutMs: 30_000 };

const failure = async (work: Promise<unknown>): Promise<Pick<DsysError, 'code' | 'outcome'>> => {
  const error = await work.then(
    () => null,
    (cause: unknown) => cause,
  );
  if (!(error instanceof DsysError)) throw new Error(`expected a DsysError, found ${error}`);
  expect(error.hint).not.toBe('');
  return { code: error.code, outcome: error.outcome };
};

/** Writes the same value until that is acknowledged. */
async function putUntilDone(db: Db, key: string, value: string): Promise<void> {
  for (;;) {
    try {
      await db.put(key, value, patient);
      return;
    } catch (error) {
      if (!(error instanceof DsysError) || (!error.retryable && error.outcome === 'failed'))
        throw error;
    }
  }
}

describe.each(['dsys', 'etcd'] as const)('%s', (engine) => {
  let cluster: TestCluster;
  let db: Db;

  beforeAll(async () => {
    cluster = await startCluster({ engine });
    db = await cluster.connect();
  });
  afterAll(() => cluster.stop());
  beforeEach(() => cluster.reset());

  test('values', async () => {
    const { version } = await db.put('a', 'é"\n', patient);
    expect(await db.get('a', patient)).toMatchObject({ found: true, text: 'é"\n', version });
    expect(await db.get('a', { consistency: 'one', ...patient })).toMatchObject({ text: 'é"\n' });
    const bytes = Uint8Array.of(0, 255);
    await db.put('a', bytes, patient);
    expect(await db.get('a', patient)).toMatchObject({ value: bytes, text: null });
    await db.del('a', patient);
    await db.del('a', patient);
    expect(await db.get('a', patient)).toMatchObject({ found: false, value: null, text: null });
  });

  test('counters', async () => {
    await Promise.all(Array.from({ length: 10 }, () => db.incr('n', 2, patient)));
    expect((await db.incr('n', -5, patient)).value).toBe(15);
    await db.put('n', 'many', patient);
    expect(await failure(db.incr('n', 1, patient))).toEqual({
      code: 'not-a-number',
      outcome: 'failed',
    });
    await db.put('n', '9007199254740993', patient);
    expect(await failure(db.incr('n', -5, patient))).toEqual({
      code: 'not-a-number',
      outcome: 'failed',
    });
  });

  test('conditions', async () => {
    const first = await db.put('a', '1', { ifVersion: 0, ...patient });
    expect(await failure(db.put('a', '2', { ifVersion: 0, ...patient }))).toEqual({
      code: 'condition-failed',
      outcome: 'failed',
    });
    await db.put('a', '2', { ifVersion: first.version.index, ...patient });
    expect((await failure(db.del('a', { ifVersion: first.version.index, ...patient }))).code).toBe(
      'condition-failed',
    );
    expect((await db.get('a', patient)).text).toBe('2');
  });

  test('scans are in order, and can stop and continue', async () => {
    const keys = Array.from({ length: 1200 }, (_, at) => `k:${String(at).padStart(4, '0')}`);
    await Promise.all([...keys, 'j', 'l'].map((key) => db.put(key, key, patient)));
    const scan = async (options: Parameters<Db['scan']>[0]) => {
      const found: string[] = [];
      for await (const { key, text } of db.scan({ ...patient, ...options }))
        found.push(text === key ? key : 'wrong');
      return found;
    };
    expect(await scan({ prefix: 'k:' })).toEqual(keys);
    expect(await scan({ prefix: 'k:', after: 'k:0007', limit: 2 })).toEqual(['k:0008', 'k:0009']);
    expect(await scan({ after: 'k:1198' })).toEqual(['k:1199', 'l']);
  });

  test('ranges agree with a sorted list', async () => {
    const unit = fc.constantFrom('\0', '_', 'a', '\uffee', '😀', '\u{10ffff}');
    const text = fc.string({ unit, minLength: 1, maxLength: 3 });
    const ranges = fc.record(
      { prefix: fc.string({ unit, maxLength: 1 }), after: text, before: text },
      { requiredKeys: ['prefix'] },
    );
    const byBytes = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b));
    const all = [...new Set(await fc.sample(text, { seed: 1, numRuns: 200 }))].sort(byBytes);
    const fill = (keys: string[]) => Promise.all(keys.map((key) => db.put(key, 'v', patient)));
    const list = (options: object) =>
      Array.fromAsync(db.scan({ ...options, ...patient }), ({ key }) => key);
    await using _hidden = await db.lock('hidden');
    await fill(all);
    const property = fc.property(ranges, fc.integer({ min: 1, max: 40 }), async (range, limit) => {
      const { prefix, after = '', before } = range;
      const inside = all.filter(
        (key) =>
          key.startsWith(prefix) &&
          byBytes(key, after) > 0 &&
          (!before || byBytes(key, before) < 0),
      );
      expect(await list(range)).toEqual(inside);
      expect(await list({ ...range, limit, reverse: true })).toEqual(
        inside.toReversed().slice(0, limit),
      );
      expect(await db.count({ ...range, ...patient })).toBe(inside.length);
      expect(await db.deleteRange({ ...range, ...patient })).toBe(inside.length);
      expect(await list({})).toEqual(all.filter((key) => !inside.includes(key)));
      await fill(inside);
    });
    await fc.assert(property, { numRuns: 40, seed: 1 });
  });

  test('a watch continues a scan of several pages without a gap or a repeat', async () => {
    const keys = Array.from({ length: 12_000 }, (_, at) => `k:${String(at).padStart(5, '0')}`);
    for (let at = 0; at < keys.length; at += 100)
      await db.batch(
        keys.slice(at, at + 100).map((put) => ({ put, value: 'old' })),
        patient,
      );
    const scan = db.scan({ prefix: 'k:', ...patient });
    const found: string[] = [];
    for await (const { key, text } of scan) {
      if (found.push(text === 'old' ? key : 'wrong') > 1) continue;
      await db.put('k:11999', 'new', patient);
      await db.del('k:11998', patient);
      await db.put('k:more', 'new', patient);
    }
    expect(found).toEqual(keys);
    const changes = db.watch({ prefix: 'k:', from: scan.cursor });
    for (const key of ['k:11999', 'k:11998', 'k:more'])
      expect((await changes.next()).value.key).toBe(key);
    await changes.return?.();
  });

  test('the keys of a lease end with it, unless they were overwritten', async () => {
    const keys = () => Array.fromAsync(db.scan(patient), ({ key }) => key);
    const lease = await db.lease({ ttlMs: 60_000 });
    await db.put('a', '1', { lease, ...patient });
    await db.batch(
      ['b', 'c', 'd'].map((put) => ({ put, value: '1', lease })),
      patient,
    );
    await db.put('b', '2', patient);
    await db.put('c', '2', { ttlMs: 'keep', ...patient });
    await db.incr('d', 1, { ttlMs: 3_600_000, ...patient });
    expect(Number((await db.get('d', patient)).expiresAt)).toBeLessThan(Date.now() + 70_000);
    await lease.release();
    expect(await keys()).toEqual(['b']);
    for (const ended of [lease, lease.id])
      expect(await failure(db.put('e', '1', { lease: ended, ...patient }))).toEqual({
        code: 'lease-lost',
        outcome: 'failed',
      });
  });

  test('the keys of a holder that is gone are deleted, and the holder learns of it', async () => {
    const holder = await cluster.connect();
    const changes = db.watch({ key: 'held' });
    await changes.ready;
    const lease = await holder.lease({ ttlMs: 5000 });
    await db.put('held', 'x', { lease: lease.id, ...patient });
    await holder.close();
    expect((await changes.next()).value.text).toBe('x');
    expect((await changes.next()).value.value).toBeNull();
    expect(lease.lost.reason.code).toBe('lease-lost');
    await changes.return?.();
  });

  test('a batch increments, and returns the versions that it has written', async () => {
    const versionOf = async (key: string) => ({
      index: (await db.get(key, patient)).version?.index,
    });
    const plain = await db.batch(
      ['a', 'b', 'c'].map((put) => ({ put, value: '1' })),
      patient,
    );
    expect(plain.versions).toEqual(await Promise.all(['a', 'b', 'c'].map(versionOf)));
    const steps = [
      { check: 'a', version: plain.versions[0]?.index ?? 0 },
      { get: 'b' },
      { incr: 'b', by: 4, ttlMs: 60_000 },
      { put: 'a', value: '2' },
      { incr: 'n', ttlMs: 60_000 },
    ];
    const result = await db.batch(steps, patient);
    expect(result).toMatchObject({ values: [{ key: 'b', text: '1' }], sums: [5, 1] });
    expect(result.versions).toEqual(await Promise.all(['b', 'a', 'n'].map(versionOf)));
    const expiries = await Array.fromAsync(db.scan(patient), (each) => 'expiresAt' in each);
    expect(expiries).toEqual([false, false, false, true]);
    expect((await failure(db.batch(steps, patient))).code).toBe('condition-failed');
  });

  test('values expire', async () => {
    const watch = db.watch({ key: 'short' });
    await watch.ready;
    await db.put('short', 'x', { ttlMs: 1000, ...patient });
    await db.put('long', 'x', { ttlMs: 3_600_000, ...patient });
    expect((await db.get('long', patient)).expiresAt).toBeInstanceOf(Date);
    expect((await watch.next()).value).toMatchObject({ text: 'x' });
    expect((await watch.next()).value).toMatchObject({ value: null });
    await watch.return?.();
    expect((await db.get('short', patient)).found).toBe(false);
  });

  test('transactions do not lose updates', async () => {
    await db.batch(
      [
        { put: 'from', value: '100' },
        { put: 'to', value: '0' },
      ],
      patient,
    );
    const move = () =>
      db.transaction(async (tx) => {
        await tx.incr('from', -1);
        return tx.incr('to', 1);
      }, patient);
    await Promise.all(Array.from({ length: 10 }, move));
    const { values } = await db.batch([{ get: 'from' }, { get: 'to' }], patient);
    expect(values.map(({ text }) => text)).toEqual(['90', '10']);
    const { version } = await db.get('to', patient);
    const late = db.batch(
      [
        { check: 'to', version: 0 },
        { put: 'from', value: 'x' },
      ],
      patient,
    );
    expect((await failure(late)).code).toBe('condition-failed');
    await db.batch([{ check: 'to', version: version?.index ?? 0 }, { del: 'from' }], patient);
    expect((await db.get('from', patient)).found).toBe(false);
  });

  test('the steps of a transaction apply ifVersion, and refuse other options', async () => {
    const { version } = await db.put('a', '1', patient);
    const move = (ifVersion: number, other = {}) =>
      db.transaction((tx) => {
        tx.put('b', '1', other);
        tx.del('a', { ifVersion });
      }, patient);
    expect((await failure(move(0))).code).toBe('condition-failed');
    expect((await failure(move(version.index, { via: 'node1' }))).code).toBe('invalid-argument');
    const create = db.batch([{ put: 'a', value: '2', ifVersion: 0 }], patient);
    expect((await failure(create)).code).toBe('condition-failed');
    const unawaited = db.transaction((tx) => {
      tx.put('b', '1');
      void tx.incr('a');
    }, patient);
    expect((await failure(unawaited)).code).toBe('invalid-argument');
    expect((await db.get('b', patient)).found).toBe(false);
    await move(version.index);
    expect((await db.get('a', patient)).found).toBe(false);
  });

  test('many clients that change one key either succeed or have changed nothing', async () => {
    await db.put('n', '0', patient);
    const clients = await Promise.all(Array.from({ length: 50 }, () => cluster.connect()));
    const add = (client: Db) => client.transaction((tx) => tx.incr('n', 1), { timeoutMs: 60_000 });
    const results = await Promise.allSettled(clients.map(add));
    const failures = results.flatMap((each) => (each.status === 'rejected' ? [each.reason] : []));
    expect(failures.filter(({ outcome }) => outcome !== 'failed')).toEqual([]);
    expect((await db.get('n', patient)).text).toBe(String(clients.length - failures.length));
    expect(failures.length).toBeLessThan(clients.length / 2);
    await Promise.all(clients.map((client) => client.close()));
  });

  test('a lock has one holder, and fences stop the previous one', async () => {
    const other = await cluster.connect();
    const lock = await db.lock('jobs', { ttlMs: 10_000 });
    expect((await failure(other.lock('jobs', { waitMs: 0 }))).code).toBe('lock-held');
    await db.put('a', 'first', { fence: lock, ...patient });
    const waiting = other.lock('jobs', { waitMs: 30_000 });
    await lock.release();
    const next = await waiting;
    expect(next.token).toBeGreaterThan(lock.token);
    await other.put('a', 'second', { fence: next, ...patient });
    // Unlike the lock object, its token reaches the servers.
    const stale = { name: lock.name, token: lock.token };
    expect(await failure(db.put('a', 'late', { fence: stale, ...patient }))).toEqual({
      code: 'fenced',
      outcome: 'failed',
    });
    expect((await other.get('a', { fence: next, ...patient })).text).toBe('second');
    const scan = (fence: typeof stale) =>
      db
        .scan({ fence, ...patient })
        [Symbol.asyncIterator]()
        .next();
    expect((await scan(next)).value).toMatchObject({ key: 'a' });
    expect((await failure(scan(stale))).code).toBe('fenced');
    await next.release();
  });

  test('an election shows its winner', async () => {
    const holders = db.observe('leader')[Symbol.asyncIterator]();
    expect((await holders.next()).value).toBeNull();
    const office = await db.elect('leader', 'host-7');
    expect((await holders.next()).value).toMatchObject({ value: 'host-7', token: office.token });
    await office.resign();
    expect((await holders.next()).value).toBeNull();
    await holders.return?.();
  });

  test('a watch has no gaps, and continues at its cursor', async () => {
    const watch = db.watch({ prefix: 'w:' });
    await watch.ready;
    for (let at = 0; at < 10; at++) await db.put('w:a', String(at), patient);
    await db.del('w:a', patient);
    const seen: (string | null)[] = [];
    let cursor = '';
    for await (const change of watch) {
      seen.push(change.text);
      if (change.text === '4') cursor = change.cursor;
      if (change.value === null) break;
    }
    expect(seen).toEqual([...Array.from({ length: 10 }, (_, at) => String(at)), null]);
    const again = db.watch({ prefix: 'w:', from: cursor });
    expect((await again.next()).value).toMatchObject({ text: '5' });
    await again.return?.();
  });

  test('everything continues after the leader was killed', async () => {
    const watch = db.watch({ prefix: 'k:' });
    await watch.ready;
    await db.put('k:before', 'x', patient);
    await cluster.kill('leader');
    await putUntilDone(db, 'k:after', 'y');
    expect((await db.get('k:before', patient)).text).toBe('x');
    expect((await watch.next()).value).toMatchObject({ key: 'k:before' });
    expect((await watch.next()).value).toMatchObject({ key: 'k:after' });
    await watch.return?.();
    await cluster.start();
    await cluster.waitFor('converged', { timeoutMs: 120_000 });
    await cluster.check();
  });

  test('without a majority, writes fail, and reads at `one` work', async () => {
    await db.put('a', 'x', patient);
    await cluster.waitFor('converged', { timeoutMs: 120_000 });
    const killed = await cluster.kill('majority');
    const [left = ''] = cluster.nodes.filter((node) => !killed.includes(node));
    expect((await db.get('a', { consistency: 'one', via: left, timeoutMs: 10_000 })).text).toBe(
      'x',
    );
    await failure(db.put('a', 'y', { timeoutMs: 1000 }));
    await cluster.start();
    await cluster.waitFor('converged', { timeoutMs: 120_000 });
  });

  test('an abort and close() end open operations', async () => {
    const lock = await db.lock('busy');
    const abort = new AbortController();
    const waiting = db.lock('busy', { signal: abort.signal });
    abort.abort();
    expect((await failure(waiting)).code).toBe('interrupted');
    const other = await cluster.connect();
    const open = other.lock('busy');
    const ended = failure(open);
    await other.close();
    expect((await ended).code).toBe('interrupted');
    await lock.release();
  });
});
