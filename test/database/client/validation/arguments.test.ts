// What a program in plain JavaScript is told when it gets an argument wrong, or an operation fails.

import { Readable } from 'node:stream';
import { runInNewContext } from 'node:vm';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { expectNode } from '../../../../src/cluster/faults/target.ts';
import type { Db, Transaction } from '../../../../src/database/client/api.ts';
import { connect } from '../../../../src/database/client/connect.ts';
import { withDefaultLevel } from '../../../../src/database/client/default-consistency.ts';
import { recordedDb } from '../../../../src/database/client/recording-client.ts';
import { withCallerErrors } from '../../../../src/database/client/validation/caller-errors.ts';
import { checkedDb } from '../../../../src/database/client/validation/checked-client.ts';
import { DsysError } from '../../../../src/foundation/errors.ts';
import { parseDelay } from '../../../../src/harness/testing/parameters.ts';
import { startCluster } from '../../../../src/harness/testing/testing.ts';
import { newName, registrationKey, segmentKey } from '../../../../src/redis/storage/effect-log.ts';
import { type FakeCluster, startCluster as startFakeCluster } from '../fake-cluster.ts';
import { refused } from '../responses.ts';
import { inCluster } from '../simulated.ts';

/** Passes the compiler, as everything does in JavaScript. */
const any = (value: unknown) => value as never;

let cluster: FakeCluster;
beforeAll(async () => {
  cluster = await startFakeCluster();
});
afterAll(() => cluster.close());
afterEach(() => vi.restoreAllMocks());

describe('an argument of the wrong type', () => {
  it.each<[string, (db: Db) => Promise<unknown>]>([
    [
      'put: value must be a string, a Uint8Array, a plain object or an array, not 7',
      (db) => db.put('k', any(7)),
    ],
    ['get: key must be a string, not 7', (db) => db.get(any(7))],
    [
      "timeoutMs must be a number of milliseconds, not '1s'",
      (db) => db.del('k', any({ timeoutMs: '1s' })),
    ],
    ["put: options must be an object, not 'one'", (db) => db.put('k', 'v', any('one'))],
    ['incr: delta must be a number, not 1n', (db) => db.incr('k', any(1n))],
    ['signal must be an AbortSignal', (db) => db.get('k', { signal: any(new AbortController()) })],
    ['batch: operations must be an array', (db) => db.batch(any({ get: 'k' }))],
    ["get, check, put, incr or del, not 'delete'", (db) => db.batch([any({ delete: 'k' })])],
    ['batch: version must be a number, not undefined', (db) => db.batch([any({ check: 'k' })])],
    ['transaction: callback must be a function', (db) => db.transaction(any([]))],
    ['not a promise', (db) => db.put('k', 'v', any(Promise.resolve({ ifVersion: 0 })))],
    ['not a Map', (db) => db.del('k', any(new Map([['ifVersion', 0]])))],
    ['context must be an object', (db) => db.put('k', 'v', { context: any(new Map()) })],
    ['a generator', (db) => db.transaction(async function* () {})],
    ['lock: waitMs must be', (db) => db.lock('l', any({ waitMs: '1s' }))],
    ['scan: prefix must be a string', async (db) => db.scan(any({ prefix: 1 }))],
  ])('is named, and not recorded: %s', async (message, call) => {
    const error = { code: 'invalid-argument', message: expect.stringContaining(message) };
    await expect(call(cluster.db)).rejects.toMatchObject(error);
    const write = vi.fn();
    await expect(
      call(checkedDb(recordedDb(cluster.db, { client: 'c', write }))),
    ).rejects.toMatchObject(error);
    expect(write).not.toHaveBeenCalled();
  });

  it('is named by connect and by the test library', async () => {
    await expect(connect(any('lab'))).rejects.toThrow(
      "connect: options must be an object, not 'lab'",
    );
    const url = new URL('etcd://user:secret@127.0.0.1:1');
    await expect(connect(any({ url }))).rejects.toThrow(/url must be a string, not a URL$/);
    await expect(startCluster(any({ nodes: '5' }))).rejects.toThrow('nodes must be a number');
    expect(() => parseDelay('soon', 'slow')).toThrow('slow: delay must be');
    expect([parseDelay('100ms', 'slow'), parseDelay(0, 'slow')]).toEqual([100, 0]);
    expect(() => expectNode('n2', ['node1', 'node2', 'one'])).toThrow(
      expect.objectContaining({ hint: 'did you mean node2?' }),
    );
  });
});

it('a transaction takes options only from fields, and does not run a generator', () =>
  inCluster(async (raw) => {
    const db = checkedDb(raw);
    const refusal = { code: 'invalid-argument', outcome: 'failed' };
    function* steps(tx: Transaction) {
      yield tx.put('k', 'v');
    }
    await expect(db.transaction((tx) => steps(tx))).rejects.toMatchObject(refusal);
    for (const options of [any(Promise.resolve({ ifVersion: 1 })), any(new Map())]) {
      await expect(db.transaction((tx) => tx.put('k', 'v', options))).rejects.toMatchObject(
        refusal,
      );
      await expect(db.transaction((tx) => tx.del('k', options))).rejects.toMatchObject(refusal);
    }
    class Guard {
      ifVersion = 1;
    }
    const failed = { code: 'condition-failed' };
    for (const options of [new Guard(), runInNewContext('({ ifVersion: 1 })')]) {
      await expect(db.put('k', 'v', options)).rejects.toMatchObject(failed);
      await expect(db.transaction((tx) => tx.del('k', options))).rejects.toMatchObject(failed);
    }
  }));

it('a key that a snapshot would leave out cannot be written', () =>
  inCluster(async (db) => {
    for (const key of ['~dsys-redis/mine', '~dsys-redis/logs/mine']) {
      await expect(db.put(key, '1')).rejects.toThrow('reserved');
      await expect(db.incr(key)).rejects.toThrow('reserved');
      await expect(db.batch([{ put: key, value: '1' }])).rejects.toThrow('reserved');
      await expect(db.transaction((tx) => tx.incr(key))).rejects.toThrow('reserved');
      await db.del(key);
    }
    for (const key of [
      registrationKey(newName()),
      segmentKey(newName(), newName()),
      '_dsys/locks/a',
    ])
      await db.put(key, '1');
  }));

describe('an unknown option', () => {
  it('is refused with a suggestion', async () => {
    await expect(cluster.db.put('k', 'v', any({ ttl: '1h' }))).rejects.toMatchObject({
      message: 'put has no option "ttl" (key "k")',
      hint: 'did you mean ttlMs?',
    });
    await expect(startCluster(any({ node: 5 }))).rejects.toMatchObject({
      hint: 'did you mean nodes?',
    });
  });
});

it('a prefix that no key can have is refused before it is sent', () =>
  inCluster(async (db) => {
    const prefix = 'p'.repeat(5 << 20);
    const why = 'the prefix has 5242880 bytes';
    await expect(db.scan({ prefix })[Symbol.asyncIterator]().next()).rejects.toThrow(why);
    await expect(db.watch({ prefix }).ready).rejects.toThrow(why);
  }));

it('the version of an unmerged write cannot be taken for that of a missing key', () =>
  inCluster(async (bare) => {
    const db = checkedDb(withDefaultLevel(bare, 'one', 'raft'));
    const { version } = await db.put('k', 'v');
    expect(version.index).toBe(-1);
    await db.del('k', { consistency: 'all' });
    await expect(db.put('k', 'w', { ifVersion: version.index })).rejects.toThrow('not merged yet');
  }));

describe('an error', () => {
  async function callerOf(call: () => Promise<unknown>): Promise<DsysError> {
    try {
      await call();
    } catch (error) {
      if (error instanceof DsysError) return error;
    }
    throw new Error('the call did not fail with a DsysError');
  }

  it('of a timeout has the key, the caller and the name of the option', async () => {
    const silent = await startFakeCluster();
    try {
      await silent.db.get('k', { timeoutMs: 60_000 });
      for (const node of silent.nodes) node.script = () => null;
      const error = await callerOf(() => silent.db.get('user:1', { timeoutMs: 20 }));
      expect(error).toMatchObject({ code: 'timeout', details: { key: 'user:1' } });
      expect(error.message).toContain('(key "user:1")');
      expect(error.hint).toContain('{ timeoutMs: 1000 }');
      expect(error.stack).toContain('callerOf');
      const scan = silent.db.scan({ timeoutMs: 20 })[Symbol.asyncIterator]();
      expect((await callerOf(() => scan.next())).stack).toContain('callerOf');
    } finally {
      await silent.close();
    }
  });

  it('of a refusal names options instead of flags', async () => {
    const strict = await startFakeCluster();
    try {
      for (const node of strict.nodes) node.script = () => refused({ reason: 'condition-failed' });
      const error = await callerOf(() =>
        strict.db.put('k', 'v', { ifVersion: 3, timeoutMs: 60_000 }),
      );
      expect(error.message).toBe(
        'put: ifVersion 3 does not match: the key does not exist (key "k")',
      );
    } finally {
      await strict.close();
    }
  });

  it('keeps its flags for the command line', () =>
    inCluster(async (db) => {
      await expect(db.put('k', 'v', { ifVersion: 3 })).rejects.toThrow('put: --if-version 3 does');
    }));

  it('that the callback of a transaction throws is passed on as it is', () =>
    inCluster(async (simulated) => {
      const db = withCallerErrors(checkedDb(simulated));
      const own = new DsysError({ code: 'declined', message: 'no' });
      await expect(db.transaction(() => Promise.reject(own))).rejects.toBe(own);
      await expect(db.transaction((tx) => tx.put('k', any(1)))).rejects.toThrow(
        'tx.put: value must be',
      );
    }));
});

it('reads at one mark an unmerged version too', async () => {
  const entry = () => ({ version: { index: 0 } });
  const nodes = { get: async () => entry(), scan: () => Readable.from([entry()]) };
  const db = withDefaultLevel(any(nodes), 'one', 'raft');
  const found = [await db.get('k'), ...(await Readable.from(db.scan()).toArray())];
  expect(found.map(({ version }) => version.index)).toEqual([-1, -1]);
});
