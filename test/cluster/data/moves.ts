// The property of copy, save, restore and rescue: generated data is moved between real clusters, with a
// failure at any entry. Afterwards the destination equals the source, or is unchanged, or the error counts
// exactly what has arrived, and repeating the command finishes the move.

import { createHash } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, vi } from 'vitest';
import { openCluster } from '../../../src/cluster/cluster.ts';
import { copyKeys } from '../../../src/cluster/data/copy.ts';
import { planRestore, restoreSnapshot } from '../../../src/cluster/data/restore.ts';
import { saveSnapshot } from '../../../src/cluster/data/snapshot.ts';
import { randomBlock } from '../../../src/cluster/ports/port-blocks.ts';
import { noProgress } from '../../../src/cluster/wait-until.ts';
import { limits } from '../../../src/core/model/limits.ts';
import type { Db } from '../../../src/database/client/api.ts';
import { connect } from '../../../src/database/client/connect.ts';
import { Database } from '../../../src/database/client/database.ts';
import { withCursor } from '../../../src/database/client/scan-pages.ts';
import { DsysError } from '../../../src/foundation/errors.ts';
import { clusterNames } from '../../../src/foundation/home/home.ts';
import { eventually, type Lab } from '../../commands/lab.ts';

const stores = {
  three: { flags: '--nodes 3 --partitions 4', siblings: 'kept', hasTtl: true },
  one: { flags: '--nodes 1 --partitions 2', siblings: 'kept', hasTtl: true },
  lww: { flags: '--nodes 1 --partitions 1', siblings: 'latest', hasTtl: true },
  pbft: { flags: '--consensus pbft', siblings: 'refused', hasTtl: false },
  etcd: { flags: '--engine etcd --nodes 1', siblings: 'refused', hasTtl: true },
} as const;
type Store = keyof typeof stores;

const timeoutMs = 120_000;
const patient = { timeoutMs };

const value = fc.oneof(
  { weight: 8, arbitrary: fc.string({ unit: 'binary' }).map((text) => Buffer.from(text)) },
  { weight: 8, arbitrary: fc.uint8Array() },
  fc.constantFrom(0, 128 << 10, limits.valueBytesMax).map((size) => Buffer.alloc(size, 0xfe)),
);
const item = fc.record({
  kind: fc.constantFrom('plain', 'plain', 'plain', 'ttl', 'counter', 'siblings'),
  name: fc.string({ unit: 'binary', maxLength: 5 }),
  hasLongestKey: fc.nat(7).map((number) => number === 0),
  value,
  older: fc.oneof(
    { weight: 9, arbitrary: fc.array(fc.string(), { minLength: 1, maxLength: 3 }) },
    fc.constant(Array.from({ length: limits.siblingsMax - 1 }, (_, at) => String(at))),
  ),
  ttlMs: fc.constantFrom(3_600_000, limits.ttlMsMax),
  isOverwritten: fc.boolean(),
});

function moves(names: readonly Store[]) {
  return fc
    .record({
      from: fc.constantFrom(...names),
      to: fc.constantFrom(...names),
      route: fc.constantFrom('copy', 'copy', 'snapshot', 'rescue', 'restore'),
      items: fc.array(item, { minLength: 1, maxLength: 12 }),
      // Enough keys to fill several batches.
      filler: fc.constantFrom(0, 0, 250),
      failure: fc.constantFrom('none', 'refused', 'lost', 'dropped', 'source', 'interrupted'),
      at: fc.nat(),
    })
    .filter(({ from, to }) => from !== to)
    .filter(({ from, route }) => route !== 'rescue' || stores[from].siblings !== 'refused');
}
type Move = ReturnType<typeof moves> extends fc.Arbitrary<infer Value> ? Value : never;

/** The hashes of a key's values, the latest first, and when it expires. */
type Contents = Map<string, { values: string[]; expiresAt: number | undefined }>;

async function contentsOf(db: Db): Promise<Contents> {
  const contents: Contents = new Map();
  for await (const entry of db.scan(patient)) {
    const values = (entry.siblings ?? [entry]).map((each) =>
      createHash('sha1')
        .update(each.value ?? '')
        .digest('hex'),
    );
    contents.set(entry.key, { values, expiresAt: entry.expiresAt?.getTime() });
  }
  return contents;
}

/** A TTL travels as a duration, so the time of expiry moves by as long as the request takes. */
function isSame(found: Contents, wanted: Contents, key: string): boolean {
  const a = found.get(key);
  const b = wanted.get(key);
  const shift = Math.abs((a?.expiresAt ?? 0) - (b?.expiresAt ?? 0));
  return String(a?.values) === String(b?.values) && shift < timeoutMs;
}

function differences(found: Contents, wanted: Contents): string[] {
  const keys = new Set([...found.keys(), ...wanted.keys()]);
  return [...keys].filter((key) => !isSame(found, wanted, key));
}

async function empty(db: Db): Promise<void> {
  await Promise.all([...(await contentsOf(db)).keys()].map((key) => db.del(key, patient)));
}

async function fill(source: Db, destination: Db, { from, items, filler }: Move): Promise<void> {
  const hasPolicies = stores[from].siblings === 'kept';
  await destination.put('only in the destination', 'stays', patient);
  for (let at = 0; at < filler; at += 50)
    await Promise.all(Array.from({ length: 50 }, (_, n) => source.put(`f${at + n}`, 'x', patient)));
  for (const [at, { kind, name, value, older, ttlMs, ...item }] of items.entries()) {
    const start = `${kind[0]}:${at}:${name}`;
    const key = start + 'k'.repeat(item.hasLongestKey ? 4096 - Buffer.byteLength(start) : 0);
    if (item.isOverwritten) await destination.put(key, 'the former value', patient);
    const atOne = { ...patient, consistency: 'one', via: 'node1' } as const;
    if (kind === 'siblings' && hasPolicies) {
      for (const each of [...older, value]) await source.put(key, each, { ...atOne, context: {} });
      const count = older.length + 1;
      await eventually(async () => (await source.get(key, patient)).siblings?.length === count);
    } else if (kind === 'counter') {
      await source.incr(key, Number.MAX_SAFE_INTEGER, hasPolicies ? atOne : patient);
      await eventually(async () => (await source.get(key, patient)).found);
    } else {
      const expires = kind === 'ttl' && stores[from].hasTtl;
      await source.put(key, value, { ...patient, ...(expires && { ttlMs }) });
    }
  }
}

/** Makes the request that carries `key` fail, or the second reading of that key. */
function inject({ failure, at }: Move, key: string, interrupt: () => void): void {
  const { put, batch, scan } = Database.prototype;
  // With concurrent values, it may be any of the key's writes that fails.
  let writesLeft = 1 + (at % 2);
  async function send<Result>(isHit: boolean, write: () => Promise<Result>): Promise<Result> {
    if (!isHit || failure === 'none' || failure === 'source') return write();
    if (failure === 'interrupted') return write().finally(interrupt);
    if (failure === 'refused') throw new DsysError({ code: 'unauthorized', message: 'denied' });
    if (failure === 'lost') await write();
    throw new DsysError({ code: 'outcome-unknown', outcome: 'unknown', message: 'no response' });
  }
  vi.spyOn(Database.prototype, 'put').mockImplementation(function (this: Database, ...given) {
    const isHit = given[0] === key && (!key.startsWith('s:') || --writesLeft <= 0);
    return send(isHit, () => put.apply(this, given));
  });
  vi.spyOn(Database.prototype, 'batch').mockImplementation(function (this: Database, ...given) {
    const isHit = given[0].some((each) => 'put' in each && each.put === key);
    return send(isHit, () => batch.apply(this, given));
  });
  let readings = 0;
  async function* failing(db: Database, options: Parameters<typeof scan>[0]) {
    for await (const entry of scan.call(db, options)) {
      const isHit = failure === 'source' && entry.key === key && options?.limit === undefined;
      if (isHit && ++readings === 2) throw new DsysError({ code: 'timeout', message: 'too slow' });
      yield entry;
    }
  }
  vi.spyOn(Database.prototype, 'scan').mockImplementation(function (this: Database, options) {
    return withCursor(failing(this, options), { cursor: '' });
  });
}

type Run = (signal: AbortSignal) => Promise<{ keys: number; warnings: readonly object[] }>;

async function withFailure(move: Move, key: string, run: Run) {
  const controller = new AbortController();
  inject(move, key, () => controller.abort());
  try {
    return await run(controller.signal);
  } catch (cause) {
    if (cause instanceof DsysError) return cause;
    throw cause;
  } finally {
    vi.restoreAllMocks();
  }
}

async function checkCopy(move: Move, from: string, source: Contents, db: Db): Promise<string> {
  const { siblings, hasTtl } = stores[move.to];
  const before = await contentsOf(db);
  const wanted = new Map(before);
  for (const [key, { values, expiresAt }] of source)
    wanted.set(key, { values: siblings === 'kept' ? values : values.slice(0, 1), expiresAt });
  const keys = [...source.keys()];
  const unfit = [...source].flatMap(([key, { values, expiresAt }]) =>
    (values.length > 1 && siblings === 'refused') || (expiresAt && !hasTtl) ? [key] : [],
  );
  const copy = (signal: AbortSignal, dryRun = false) => {
    const interruptible = <Result>(work: (given: AbortSignal) => Result) => work(signal);
    const options = { prefix: '', dryRun, progress: noProgress, interruptible };
    return copyKeys(from, move.to, {
      ...options,
      allow: ['siblings'],
      confirm: async () => undefined,
      stdin: expect.unreachable,
      print: () => expect.unreachable(),
    });
  };
  const dry = await copy(new AbortController().signal, true).catch((error: DsysError) => error);
  expect(await contentsOf(db), 'after the dry run').toEqual(before);

  const key = keys[move.at % keys.length] ?? '';
  const result = await withFailure(move, key, copy);
  const found = await contentsOf(db);
  if (unfit.length > 0) {
    for (const error of [dry, result] as DsysError[]) {
      expect(error.message).toContain('no key was written');
      expect(unfit).toContain(error.details.key);
    }
    expect(found).toEqual(before);
    return 'unchanged';
  }
  const overwritten = keys.filter((each) => before.has(each)).length;
  expect(dry).toMatchObject({ keys: keys.length, overwritten });
  if (result instanceof DsysError) {
    const { written, uncertain } = result.details as { written: number; uncertain: number };
    expect(result.message).toContain(`${written} of ${keys.length} keys were written`);
    expect(keys.filter((each) => isSame(found, wanted, each)).length).toBeGreaterThanOrEqual(
      written,
    );
    expect(differences(found, before).length).toBeLessThanOrEqual(written + uncertain);
    if (move.failure === 'refused') expect(result.details.key).toBe(key);
    if (['source', 'interrupted'].includes(move.failure)) expect(uncertain).toBe(0);
  }
  const finished = result instanceof DsysError ? await copy(new AbortController().signal) : result;
  expect(finished.keys).toBe(keys.length);
  expect(differences(await contentsOf(db), wanted)).toEqual([]);
  const losesValues = differences(wanted, source).some((each) => source.has(each));
  const kinds = finished.warnings.map((warning) => Reflect.get(warning, 'kind'));
  expect(kinds.includes('siblings')).toBe(losesValues);
  expect(kinds.includes('rescued')).toBe(move.route === 'rescue');
  return result instanceof DsysError ? 'counted' : 'equal';
}

async function checkRestore(move: Move, path: string, source: Contents, lab: Lab) {
  await using plan = await planRestore(path, { name: 'restored', bumpsVersions: false });
  const basePort = lab.basePort;
  const restore: Run = (signal) =>
    restoreSnapshot(plan, { limit: { timeoutMs, signal }, progress: noProgress, basePort });
  const keys = [...source.keys()];
  const result = await withFailure(move, keys[move.at % keys.length] ?? '', restore);
  if (result instanceof DsysError) {
    expect(result.message).toMatch(/(^interrupted| keys were written.*)\nnothing was restored/);
    expect(clusterNames()).not.toContain('restored');
    await restore(new AbortController().signal);
  }
  {
    await using db = await connect({ cluster: 'restored' });
    expect(differences(await contentsOf(db), source)).toEqual([]);
  }
  await lab.succeed(['down', '--name', 'restored']);
  await lab.succeed(['rm', 'restored', '--yes']);
  return result instanceof DsysError ? 'restored again' : 'restored';
}

/** Starts these stores in the lab, and checks `runs` moves between them. */
export async function checkMoves(lab: Lab, names: readonly Store[], runs: number): Promise<void> {
  vi.stubEnv('DSYS_HOME', lab.home);
  const config = join(lab.home, 'store.yaml');
  for (const name of names) {
    const port = await randomBlock(undefined, { owner: lab.home });
    const { flags, siblings } = stores[name];
    const policies = siblings === 'kept' ? 'conflicts: { "s:": siblings, "c:": counter }' : '';
    writeFileSync(config, `name: ${name}\n${policies}`);
    const line = `up --config ${config} ${flags} --base-port ${port} --timeout 3m`;
    await lab.succeed(line.split(' '));
  }
  const path = join(lab.home, 'moved.jsonl');
  const outcomes = new Set<string>();
  const check = async (move: Move): Promise<void> => {
    await using source = await connect({ cluster: move.from });
    await using destination = await connect({ cluster: move.to });
    await Promise.all([empty(source), empty(destination)]);
    await fill(source, destination, move);
    const contents = await contentsOf(source);
    rmSync(path, { force: true });
    const disks = move.route === 'rescue' ? 'all' : undefined;
    if (move.route !== 'copy')
      await saveSnapshot(await openCluster(move.from), path, { from: disks });
    outcomes.add(
      move.route === 'restore'
        ? await checkRestore(move, path, contents, lab)
        : await checkCopy(move, move.route === 'copy' ? move.from : path, contents, destination),
    );
  };
  await fc.assert(fc.property(moves(names), check), { numRuns: runs, endOnFailure: true });
  expect([...outcomes].sort()).toEqual([
    'counted',
    'equal',
    'restored',
    'restored again',
    'unchanged',
  ]);
}
