// Property tests of the whole way from a client to a verdict. Random programs run against a correct store,
// with lost requests, lost responses and jumps of time. Their histories must be valid, and must become
// invalid when one result is replaced by an impossible one.

import { describe, expect, test } from 'vitest';
import { pick, type Random, seededRandom } from '../../../src/core/model/random.ts';
import type { Db } from '../../../src/database/client/api.ts';
import {
  CallRecord,
  type KeyAccess,
  nowMicros,
  type RecordedCall,
  recordedDb,
} from '../../../src/database/client/recording-client.ts';
import { DsysError } from '../../../src/foundation/errors.ts';
import { checkText } from '../../../src/verification/checkers/check.ts';
import { formatHistory } from '../../../src/verification/checkers/history/write-history.ts';
import type { HistoryResult } from '../../../src/verification/checkers/result.ts';
import { stepBudget } from '../../../src/verification/checkers/result.ts';
import { latestCalls, operationsOf } from '../../../src/verification/recordings/recorded-calls.ts';
import { MemoryStore } from '../../database/client/memory-store.ts';

const hourMs = 3_600_000;
const keys = ['a', 'b', 'c', 'd'];
/** Increments add up to far less. */
const impossible = '777777';

type Action = (db: Db, key: string, value: string, random: Random) => Promise<unknown>;

const actions: Readonly<Record<string, Action>> = {
  get: (db, key) => db.get(key),
  getAtOne: (db, key) => db.get(key, { consistency: 'one' }),
  put: (db, key, value) => db.put(key, value),
  putWithTtl: (db, key, value) => db.put(key, value, { ttlMs: hourMs }),
  create: (db, key, value) => db.put(key, value, { ifVersion: 0 }),
  replace: async (db, key, value) =>
    db.put(key, value, { ifVersion: (await db.get(key)).version?.index ?? 0 }),
  del: (db, key) => db.del(key),
  incr: (db, key, _, random) => db.incr(key, pick(random, [1, 1, 2, -1])),
  async scan(db, key, _, random) {
    const range = pick(random, [{}, {}, { prefix: key }, { after: key }, { limit: 2 }]);
    for await (const _entry of db.scan(range)) if (random.chance(0.1)) break;
  },
  batch: (db, key, value) => db.batch([{ get: key }, { put: key === 'a' ? 'b' : 'a', value }]),
  transfer: (db, key) =>
    db.transaction(async (tx) => {
      await tx.incr(key, -1);
      await tx.incr(key === 'c' ? 'd' : 'c', 1);
    }),
  snapshot: (db) => db.transaction((tx) => Promise.all(keys.map((key) => tx.get(key)))),
};

class Run {
  readonly store = new MemoryStore();
  readonly #lines: RecordedCall[] = [];
  /** Calls in the same microsecond would count as concurrent. */
  readonly write = (line: RecordedCall): void => {
    this.#lines.push(line);
    while (nowMicros() === line.return);
  };
  readonly db = recordedDb(this.store.db, { client: '1', write: this.write });

  advance(byMs: number): void {
    const record = new CallRecord({ client: '0', f: 'advance', byMs, write: this.write }).send(
      () => [],
    );
    this.store.nowMs += byMs;
    record.end('ok');
  }

  get calls(): readonly RecordedCall[] {
    return latestCalls(this.#lines);
  }
}

function verdictOf(calls: readonly RecordedCall[], isComplete = true): HistoryResult {
  const { operations } = operationsOf(calls, { startMicros: 0, driftMs: 0 });
  const history = formatHistory('intervals', operations, [], { isComplete });
  return checkText(history, { budget: stepBudget(5000) }) as HistoryResult;
}

async function randomRun(seed: string, hasOldValues = false): Promise<readonly RecordedCall[]> {
  const random = seededRandom(seed);
  const run = new Run();
  // Each seed uses some of the actions, so that keys without increments or TTLs occur too.
  const names = Object.keys(actions).filter(() => random.chance(0.5));
  const delay = async (): Promise<void> => {
    for (let turns = random.below(12); turns > 0; turns--) await null;
    if (random.chance(0.02))
      throw new DsysError({ code: 'outcome-unknown', outcome: 'unknown', message: 'lost' });
  };
  if (hasOldValues)
    for (const key of keys)
      run.store.set(key, String(random.between(1, 3)), random.chance(0.5) ? hourMs : undefined);
  Object.assign(run.store, { arrives: delay, responds: delay });
  const client = async (): Promise<void> => {
    for (let step = 0; step < 15; step++) {
      if (random.chance(0.03)) run.advance(hourMs * pick(random, [0.6, 2]));
      const action = actions[pick(random, ['get', ...names])] as Action;
      // Few values, so that many are written twice.
      await action(run.db, pick(random, keys), String(random.below(6)), random).catch((cause) =>
        expect(cause).toBeInstanceOf(DsysError),
      );
    }
  };
  await Promise.all(Array.from({ length: random.between(1, 4) }, client));
  return run.calls;
}

const seeds = Array.from({ length: Number(process.env.DSYS_SEEDS ?? 120) }, (_, at) => String(at));

test.each([
  ['an empty store', false],
  ['a store with older values', true],
])('random programs on %s have valid histories', async (_, hasOldValues) => {
  for (const seed of seeds) {
    const { verdict, why } = verdictOf(await randomRun(seed, hasOldValues), !hasOldValues);
    expect({ seed, verdict, why }).toEqual({ seed, verdict: 'valid', why: undefined });
  }
});

/** Finds a result of one type of operation, and makes it impossible. null: the call has none. */
type Corruption = (call: RecordedCall, access: KeyAccess) => KeyAccess | null;

const wrongRead = (access: KeyAccess) =>
  'read' in access ? { ...access, read: impossible } : null;

const corruptions: Readonly<Record<string, Corruption>> = {
  'get or scan': ({ f, consistency }, access) =>
    f === 'read' && consistency !== 'one' ? wrongRead(access) : null,
  'get at one': ({ consistency }, access) => (consistency === 'one' ? wrongRead(access) : null),
  incr: ({ f }, access) => (f === 'incr' ? { ...access, write: impossible } : null),
  'read-only transaction': ({ f, accesses }, access) =>
    f === 'txn' && accesses.every((each) => 'read' in each) ? wrongRead(access) : null,
  'transaction or batch that writes': ({ f, accesses }, access) =>
    f === 'txn' && accesses.some((each) => 'write' in each) ? wrongRead(access) : null,
};

test.each(Object.entries(corruptions))(
  'an impossible result of %s is noticed',
  async (_, corrupt) => {
    let tried = 0;
    for (const seed of seeds.slice(0, 60)) {
      const calls = await randomRun(seed);
      const lostIncrements = calls.filter(
        ({ f, outcome }) => f === 'incr' && outcome === 'unknown',
      );
      const candidates = calls.flatMap((call) =>
        call.accesses.flatMap((access, at) => {
          const wrong = call.outcome === 'ok' ? corrupt(call, access) : null;
          // After an increment without a response, a read at `one` may return any number.
          const isExcused =
            call.consistency === 'one' &&
            lostIncrements.some((each) => each.accesses[0]?.key === access.key);
          return wrong === null || isExcused
            ? []
            : [{ call, accesses: call.accesses.with(at, wrong) }];
        }),
      );
      if (candidates.length === 0) continue;
      const { call, accesses } = pick(seededRandom(seed), candidates);
      const { verdict } = verdictOf(
        calls.map((each) => (each === call ? { ...call, accesses } : each)),
      );
      expect({ seed, verdict }).toEqual({ seed, verdict: 'invalid' });
      tried += 1;
    }
    expect(tried).toBeGreaterThan(15);
  },
);

// A write returns no value. Its impossible result is a success that a later read contradicts.
describe('after a random history', () => {
  type Ending = (run: Run, isBroken: boolean) => Promise<unknown>;
  const lost =
    (write: (db: Db) => Promise<unknown>): Ending =>
    async ({ db, store }, isBroken) => {
      await db.put('x', '5');
      await write(db);
      if (isBroken) store.set('x', '5');
      await db.get('x');
    };
  const endings: Readonly<Record<string, Ending>> = {
    'a lost put': lost((db) => db.put('x', '6')),
    'a lost put with a TTL': lost((db) => db.put('x', '6', { ttlMs: hourMs })),
    'a lost delete': lost((db) => db.del('x')),
    'a lost increment': lost((db) => db.incr('x')),
    'a lost transaction': lost((db) => db.transaction((tx) => tx.put('x', '6'))),
    'a lost batch': lost((db) => db.batch([{ del: 'x' }])),
    async 'a scan that misses a key'({ db, store }, isBroken) {
      await db.put('x', '5');
      if (isBroken) await store.db.del('x');
      for await (const _ of db.scan());
    },
    async 'a second put for the same version'({ db, store }, isBroken) {
      const { version } = await db.put('x', '5');
      await db.put('x', '6', { ifVersion: version.index });
      if (isBroken) Object.assign(store.db, { put: async () => store.set('x', '7') });
      await db.put('x', '7', { ifVersion: version.index }).catch(() => undefined);
    },
    async 'a refusal to create a missing key'({ db, store }, isBroken) {
      if (isBroken) store.set('x', 'unseen');
      await db.put('x', '5', { ifVersion: 0 }).catch(() => undefined);
    },
    async 'a value that expires early'(run, isBroken) {
      await run.db.put('x', '5', { ttlMs: hourMs });
      run.advance(hourMs / 2);
      if (isBroken) run.store.set('x', null);
      await run.db.get('x');
    },
    async 'a value that does not expire'(run, isBroken) {
      await run.db.put('x', '5', { ttlMs: hourMs });
      run.advance(2 * hourMs);
      if (isBroken) run.store.set('x', '5');
      await run.db.get('x');
    },
    async 'the expiry of a value that was written again without a TTL'(run, isBroken) {
      await run.db.put('x', '5', { ttlMs: hourMs });
      await run.db.put('x', '5');
      run.advance(2 * hourMs);
      if (isBroken) run.store.set('x', null);
      await run.db.get('x');
    },
    async 'an increment without a response that is applied twice'({ db, store }, isBroken) {
      store.responds = () =>
        Promise.reject(new DsysError({ code: 'timeout', outcome: 'unknown', message: 'lost' }));
      await db.incr('x').catch(() => undefined);
      store.responds = async () => undefined;
      if (isBroken) store.set('x', '2');
      await db.get('x');
    },
    async 'half of a transaction without a response'({ db, store }, isBroken) {
      await db.batch([
        { put: 'x', value: '10' },
        { put: 'y', value: '10' },
      ]);
      store.responds = () =>
        Promise.reject(new DsysError({ code: 'timeout', outcome: 'unknown', message: 'lost' }));
      await db.transaction((tx) => Promise.all([tx.incr('x', -1), tx.incr('y', 1)])).catch(() => 0);
      store.responds = async () => undefined;
      if (isBroken) store.set('y', '10');
      await db.get('x');
      await db.get('y');
    },
  };

  test.each(Object.entries(endings))('%s is noticed', async (name, ending) => {
    for (const isBroken of [false, true]) {
      const before = await randomRun(name);
      const run = new Run();
      await ending(run, isBroken);
      expect(verdictOf([...before, ...run.calls]).verdict).toBe(isBroken ? 'invalid' : 'valid');
    }
  });
});

test.each([
  ['write skew', [{ y: 'on' }, { x: 'off' }], [{ x: 'on' }, { y: 'off' }], 'G2'],
  ['a fractured read', [{}, { x: 'off', y: 'off' }], [{ x: 'off', y: 'on' }, {}], 'G-single'],
])('%s is found, although each key alone is linearizable', (_, first, second, name) => {
  const txn = ([reads = {}, writes = {}]: readonly object[], call: number): RecordedCall => ({
    client: '1',
    id: String(call),
    f: 'txn',
    outcome: 'ok',
    call,
    return: call + 5,
    accesses: [
      ...Object.entries(reads).map(([key, read]) => ({ key, read })),
      ...Object.entries(writes).map(([key, write]) => ({ key, write })),
    ],
  });
  // The value `on` is written twice.
  const values = ['on', 'off', 'on'].map((value, at) => txn([{}, { x: value, y: value }], 10 * at));
  const { verdict, anomalies } = verdictOf([...values, txn(first, 100), txn(second, 101)]);
  expect([verdict, anomalies?.[0]?.name]).toEqual(['invalid', name]);
});
