// Generated programs give the same results on both engines. Versions and times differ, so a program refers to
// the versions that it has seen, and only the hour of an expiry is compared.
// @ts-nocheck: the programs include calls that the types forbid.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Db } from '../../src/database/client/api.ts';
import { DsysError } from '../../src/foundation/errors.ts';
import { startCluster } from '../../src/harness/testing/testing.ts';

const patient = { timeoutMs: 60_000 };
const hourMs = 3_600_000;

const key = fc.constantFrom('a', 'a/1', 'a/2', 'b', 'é');
const value = fc.constantFrom(
  '',
  '0',
  '7',
  '-3',
  '007',
  '+1',
  '1.5',
  ' 1',
  'x',
  '9007199254740991',
);
const by = fc.constantFrom(1, 0, -2, 2 ** 52);
const ttlMs = fc.constantFrom(hourMs, 2 * hourMs);
/** How many writes of the key ago. */
const age = fc.constantFrom('missing', 0, 1);
const maybe = (fields) => fc.record(fields, { requiredKeys: [] });
const withOptions = (fields, ...options) =>
  fc.tuple(fc.record(fields), ...options).map((parts) => Object.assign({}, ...parts));
const expiry = fc.oneof(
  maybe({ ttlMs: fc.oneof(ttlMs, fc.constant('keep')) }),
  fc.constant({ lease: true }),
);
const step = fc.oneof(
  fc.record({ get: key }),
  withOptions({ put: key, value }, expiry, maybe({ age })),
  withOptions({ put: key, value }, expiry),
  withOptions({ del: key }, maybe({ age })),
  withOptions({ incr: key, by }, maybe({ ttlMs })),
);
const range = withOptions(
  { prefix: fc.constantFrom('', 'a', 'a/') },
  maybe({ after: key, before: key }),
);
const operation = fc.oneof(
  { weight: 8, arbitrary: fc.record({ single: step }) },
  {
    weight: 2,
    arbitrary: fc.record({
      batch: fc.array(fc.oneof(step, fc.record({ check: key, age })), { maxLength: 3 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ transaction: fc.array(step, { maxLength: 4 }) }) },
  fc.record({
    scan: withOptions({}, range, maybe({ reverse: fc.boolean(), limit: fc.constantFrom(1, 2) })),
  }),
  fc.record({ count: range }),
  fc.record({ deleteRange: range }),
  fc.constant({ release: true }),
);

/** Returns the result of each operation, and the keys after it. */
async function run(db: Db, program): Promise<unknown[]> {
  await db.deleteRange({ prefix: '', ...patient });
  const versions = new Map<string, number[]>();
  const newLease = () => db.lease({ ttlMs: 600_000 });
  let lease = await newLease();
  const resolved = ({ age, lease: hasLease, ...rest }) => {
    const version = versions.get(rest.put ?? rest.del ?? rest.check)?.at(-1 - age) ?? 0;
    const condition = age !== undefined && {
      ['check' in rest ? 'version' : 'ifVersion']: age === 'missing' ? 0 : version,
    };
    return { ...rest, ...condition, ...(hasLease && { lease }) };
  };
  const apply = (target, { get, put, del, incr, value, by, ...rest }, options = {}) => {
    if (get) return target.get(get, ...(target === db ? [options] : [])).then(shown);
    if (put)
      return Promise.resolve(target.put(put, value, { ...rest, ...options })).then(() => 'ok');
    if (del) return Promise.resolve(target.del(del, { ...rest, ...options })).then(() => 'ok');
    return target.incr(incr, by, { ...rest, ...options }).then((sum) => sum.value ?? sum);
  };
  const actions = {
    single: (each) => apply(db, resolved(each), patient),
    batch: (steps) =>
      db.batch(steps.map(resolved), patient).then(({ values, sums }) => [values.map(shown), sums]),
    transaction: (steps) =>
      db.transaction((tx) => Array.fromAsync(steps, (each) => apply(tx, resolved(each))), patient),
    scan: (options) => Array.fromAsync(db.scan({ ...options, ...patient }), shown),
    count: (options) => db.count({ ...options, ...patient }),
    deleteRange: (options) => db.deleteRange({ ...options, ...patient }),
    async release() {
      await lease.release();
      lease = await newLease();
    },
  };
  const results: unknown[] = [];
  for (const [[name, argument]] of program.map(Object.entries)) {
    const result = await Promise.try(actions[name], argument).catch((error) => {
      if (error instanceof DsysError) return [error.code, error.outcome];
      throw error;
    });
    const entries = await Array.fromAsync(db.scan(patient));
    for (const { key, version } of entries)
      versions.set(key, [...new Set([...(versions.get(key) ?? []), version.index])]);
    results.push([name, result, entries.map(shown)]);
  }
  await lease.release();
  return results;
}

function shown({ key, text, expiresAt }) {
  return { key, text, hours: expiresAt && Math.round((expiresAt - Date.now()) / hourMs) };
}

test('200 generated programs give the same results on both engines', async () => {
  await using dsys = await startCluster();
  await using etcd = await startCluster({ engine: 'etcd' });
  const clients = [await dsys.connect(), await etcd.connect()];
  const all: unknown[] = [];
  const property = fc.property(
    fc.array(operation, { minLength: 1, maxLength: 25, size: 'max' }),
    async (program) => {
      const [ofDsys, ofEtcd] = await Promise.all(clients.map((db) => run(db, program)));
      expect(ofEtcd).toEqual(ofDsys);
      all.push(ofEtcd);
    },
  );
  await fc.assert(property, { numRuns: 200, seed: 1 });
  for (const text of ['"ok"', 'condition-failed', 'not-a-number', '"hours":0', '"hours":2'])
    expect(JSON.stringify(all)).toContain(text);
});
