// Calls the parts of the client library that the planned operations do not use, with all of their options.
// The keys begin with `x` and appear in no history, so only the invariants check these calls.

import { logIndex, type Origin } from '../../../core/model/ids.ts';
import { pick, type Random } from '../../../core/model/random.ts';
import type { Db, Lock } from '../../../database/client/api.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';

interface LibraryContext {
  readonly db: Db;
  readonly random: Random;
  readonly partitions: number;
  readonly wallMs: () => number;
}

const keys = ['x1', 'x2', 'x3'];

/** Makes one randomly chosen kind of call. Errors of the library are expected while faults are active. */
export async function makeLibraryCalls(context: LibraryContext): Promise<void> {
  const signal = new AbortController().signal;
  const { random } = context;
  const use = pick(random, [queryNodes, useKeys, follow, holdOffice, handIn]);
  try {
    await use(context, signal);
  } catch (error) {
    if (!(error instanceof DsysError)) throw error;
  }
}

async function queryNodes({ db, random }: LibraryContext): Promise<void> {
  const options = { timeoutMs: random.between(20, 500) };
  const queries = [
    () => db.nodes(options),
    () => db.hashes(options),
    () => db.control(options),
    () => db.topology(options),
    () => db.records(0, options),
  ];
  await pick(random, queries)();
}

async function useKeys({ db, random }: LibraryContext, signal: AbortSignal): Promise<void> {
  const lock = await db.lock('x-lock', { ttlMs: 1000, waitMs: random.between(0, 500), signal });
  try {
    const timeoutMs = random.between(100, 2000);
    const [via] = (await db.topology()).members.map(({ node, zone }) =>
      zone ? `zone=${zone}` : node,
    );
    const common = {
      signal,
      timeoutMs,
      fence: lock,
      consistency: 'quorum',
      ...(via && { via }),
    } as const;
    const key = pick(random, keys);
    const { version } = await db.get(key, common);
    const condition = { ifVersion: version?.index ?? 0, context: version?.vector ?? {} };
    const uses = [
      () => db.put(key, 'x', { ...common, ...condition, ttlMs: 500 }),
      () => db.del(key, { ...common, ...condition }),
      () => db.incr('x-count', 1, common),
      () => db.conflicts({ ...common, key }),
      async () => {
        const range = { prefix: 'x', after: 'x1', limit: 5, onUndecided: () => undefined };
        for await (const _ of db.scan({ ...common, ...range }));
      },
      () => changeTogether(db, lock, { signal, timeoutMs, attempts: 3 }),
    ];
    await pick(random, uses)();
  } finally {
    await lock.release();
  }
}

async function changeTogether(
  db: Db,
  fence: Lock,
  common: { readonly signal: AbortSignal; readonly timeoutMs: number; readonly attempts: number },
): Promise<void> {
  const options = { ...common, fence };
  await db.transaction(async (tx) => {
    const { text } = await tx.get('x2');
    tx.put('x3', text ?? 'none', { ttlMs: 'keep' });
  }, options);
  await db.batch([{ get: 'x1' }, { put: 'x2', value: 'batch' }, { del: 'x3' }], options);
}

async function follow({ db }: LibraryContext, signal: AbortSignal): Promise<void> {
  const changes = db.watch({ key: 'x1', signal });
  await changes.ready;
  await db.put('x1', 'watched', { signal });
  await changes.next();
  await changes.return?.();
}

async function holdOffice({ db }: LibraryContext, signal: AbortSignal): Promise<void> {
  const office = await db.elect('x-office', 'me', { ttlMs: 1000, waitMs: 200, signal });
  for await (const _ of db.observe('x-office', { signal })) break;
  await office.resign();
}

/** Submits a write at `one` that only a removed node had stored. */
async function handIn(context: LibraryContext, _signal: AbortSignal): Promise<void> {
  const { db, random, partitions, wallMs } = context;
  const key = pick(random, keys);
  const origin = `removed@00000000.${groupOfKey(key, partitions)}#1` as Origin;
  const counter = 1 + random.below(1_000_000);
  const write = {
    dot: { origin, counter },
    key,
    value: Uint8Array.of(0x78),
    context: {},
    hlc: { wallMs: wallMs(), logical: 0 },
    appliedAt: logIndex(0),
  };
  await db.handIn(write, { timeoutMs: 2000 });
}
