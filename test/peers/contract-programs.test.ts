// Generated programs give the same results on both engines. Versions and times differ, so a program refers to
// the versions that it has seen, and only the hour of an expiry is compared.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type {
  BatchOperation,
  Db,
  Entry,
  Lease,
  Transaction,
} from '../../src/database/client/api.ts';
import { DsysError } from '../../src/foundation/errors.ts';
import { startCluster } from '../../src/harness/testing/testing.ts';

const patient = { timeoutMs: 60_000 };
const leaseTerms = { ttlMs: 600_000 };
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
const steps = fc.record({
  kind: fc.constantFrom('get', 'put', 'put', 'del', 'incr', 'check'),
  key,
  value,
  by: fc.constantFrom(1, 0, -2, 2 ** 52),
  expiry: fc.constantFrom<number | 'keep' | 'lease' | null>(
    null,
    null,
    hourMs,
    2 * hourMs,
    'keep',
    'lease',
  ),
  /** The key must be missing, or have its last version, or the one before. */
  condition: fc.constantFrom(null, null, null, 'missing', -1, -2),
});
const operations = fc.record({
  kind: fc.constantFrom(
    ...([
      'single',
      'single',
      'single',
      'single',
      'batch',
      'transaction',
      'scan',
      'count',
      'deleteRange',
      'release',
    ] as const),
  ),
  steps: fc.array(steps, { minLength: 1, maxLength: 3 }),
  range: fc.record(
    { prefix: fc.constantFrom('', 'a', 'a/'), after: key, before: key },
    { requiredKeys: ['prefix'] },
  ),
  order: fc.record({ reverse: fc.boolean(), limit: fc.constantFrom(1, 2, 10) }),
});
type Generated<Source> = Source extends fc.Arbitrary<infer Value> ? Value : never;

class Run {
  readonly #db: Db;
  readonly #versions = new Map<string, number[]>();
  #lease: Lease;

  constructor(db: Db, lease: Lease) {
    this.#db = db;
    this.#lease = lease;
  }

  /** Returns the result of each operation, and the keys after it. */
  static async of(db: Db, program: readonly Generated<typeof operations>[]): Promise<unknown[]> {
    await db.deleteRange({ prefix: '', ...patient });
    const run = new Run(db, await db.lease(leaseTerms));
    const results: unknown[] = [];
    for (const operation of program) {
      const result = await run.#execute(operation).catch((error: unknown) => {
        if (error instanceof DsysError) return [error.code, error.outcome];
        throw error;
      });
      const entries = await Array.fromAsync(db.scan(patient));
      for (const { key, version } of entries)
        run.#versions.set(key, [...new Set([...(run.#versions.get(key) ?? []), version.index])]);
      results.push([operation.kind, result, entries.map(shown)]);
    }
    await run.#lease.release();
    return results;
  }

  async #execute({ kind, steps, range, order }: Generated<typeof operations>): Promise<unknown> {
    const db = this.#db;
    const calls = steps.map((step) => this.#resolve(step));
    switch (kind) {
      case 'single':
        return Array.fromAsync(calls, (each) => call(db, each, patient));
      case 'transaction':
        return db.transaction(
          (tx) => Array.fromAsync(calls, (each) => call(tx, each, {})),
          patient,
        );
      case 'batch':
        return db.batch(calls, patient).then(({ values, sums }) => [values.map(shown), sums]);
      case 'scan':
        return Array.fromAsync(db.scan({ ...range, ...order, ...patient }), shown);
      case 'release':
        await this.#lease.release();
        this.#lease = await db.lease(leaseTerms);
        return null;
      default:
        return db[kind]({ ...range, ...patient });
    }
  }

  #resolve({ kind, key, value, by, expiry, condition }: Generated<typeof steps>): BatchOperation {
    const version =
      typeof condition === 'number' ? (this.#versions.get(key)?.at(condition) ?? 0) : 0;
    const ifVersion = condition !== null && { ifVersion: version };
    if (kind === 'get') return { get: key };
    if (kind === 'check') return { check: key, version };
    if (kind === 'del') return { del: key, ...ifVersion };
    if (kind === 'incr')
      return { incr: key, by, ...(typeof expiry === 'number' && { ttlMs: expiry }) };
    const end = expiry === 'lease' ? { lease: this.#lease } : expiry !== null && { ttlMs: expiry };
    return { put: key, value, ...end, ...ifVersion };
  }
}

/** Executes a step of a batch with the method of the same name. */
async function call(
  target: Db | Transaction,
  step: BatchOperation,
  options: object,
): Promise<unknown> {
  if ('get' in step || 'check' in step) {
    const key = 'get' in step ? step.get : step.check;
    return shown({
      key,
      ...(await ('batch' in target ? target.get(key, options) : target.get(key))),
    });
  }
  if ('incr' in step) {
    const { incr, by, ...rest } = step;
    const sum = await target.incr(incr, by, { ...rest, ...options });
    return typeof sum === 'number' ? sum : sum.value;
  }
  if ('put' in step) {
    const { put, value, ...rest } = step;
    await target.put(put, value, { ...rest, ...options });
  } else {
    const { del, ...rest } = step;
    await target.del(del, { ...rest, ...options });
  }
  return 'ok';
}

function shown({ key, text, expiresAt }: Pick<Entry, 'key' | 'text' | 'expiresAt'>) {
  return { key, text, hours: expiresAt && Math.round((Number(expiresAt) - Date.now()) / hourMs) };
}

test('200 generated programs give the same results on both engines', async () => {
  await using dsys = await startCluster();
  await using etcd = await startCluster({ engine: 'etcd' });
  const clients = [await dsys.connect(), await etcd.connect()];
  const all: unknown[] = [];
  const property = fc.property(
    fc.array(operations, { minLength: 1, maxLength: 25, size: 'max' }),
    async (program) => {
      const [ofDsys, ofEtcd] = await Promise.all(clients.map((db) => Run.of(db, program)));
      expect(ofEtcd).toEqual(ofDsys);
      all.push(ofEtcd);
    },
  );
  await fc.assert(property, { numRuns: 200, seed: 1 });
  for (const text of ['"ok"', 'condition-failed', 'not-a-number', '"hours":0', '"hours":2'])
    expect(JSON.stringify(all)).toContain(text);
});
