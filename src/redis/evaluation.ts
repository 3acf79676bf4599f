// Runs commands on the keys that they turn out to need, which it reads from the store.

import { setImmediate } from 'node:timers/promises';
import { bytesOf } from '../foundation/wire/key-pattern.ts';
import { deadlineMs } from './deadline.ts';
import {
  BatchAborted,
  isExpired,
  type KeyRange,
  Keyspace,
  LimitExceeded,
  type Page,
  ReadSet,
  type Store,
  type Stored,
  type StoreTransaction,
  storeKeyOf,
  timeOfDay,
} from './keyspace.ts';
import { Unsupported } from './resp.ts';
import { isInternal, scanVisible } from './storage/effect-log.ts';
import { decodeHead, typeOf } from './storage/encoding.ts';
import type { LogCache } from './storage/log-cache.ts';
import type { Type } from './values.ts';

interface Source extends Pick<StoreTransaction, 'getAtOnce'> {
  readonly get: (key: string) => Promise<Stored>;
  readonly scan: Store['scan'];
  readonly cache: LogCache;
  /** Called before reads that may take long, and after work that took long. */
  readonly onBulk?: () => void;
  /** Called before keys are read, with the number of keys that the work then has. */
  readonly onKeys?: (count: number) => void;
  /** Called before all keys are listed. */
  readonly onListing?: () => void;
}

/** Work that takes this long leaves the cluster too little of the usual timeout. */
const bulkWorkMsMin = 500;
/**
 * The maximum number of concurrent reads of one transaction. It is far below the limit of the client
 * library, because several transactions run at once.
 */
const readsMax = 2048;
const runsMax = 256;

/**
 * Runs `work` repeatedly, loading the keys that it missed, until it misses none. Then calls `finish`, which
 * sees its changes. `keys` are loaded first, which usually makes one run enough.
 */
export async function evaluate<Outcome, Result>(
  source: Source,
  keys: Iterable<string>,
  work: (space: Keyspace) => Outcome,
  finish: (space: Keyspace, outcome: Outcome) => Result,
): Promise<Result> {
  const inputs = new ReadSet(source.cache, source.getAtOnce);
  await loadKeys(source, inputs, [...keys]);
  // Read the clock again, because the reads may have waited for an election.
  inputs.now = timeOfDay();
  let workMs = 0;
  const countWork = (startedAt: number): void => {
    workMs += performance.now() - startedAt;
    if (workMs >= bulkWorkMsMin) source.onBulk?.();
  };
  for (let run = 0; run < runsMax; run++) {
    const space = new Keyspace(inputs);
    const startedAt = performance.now();
    try {
      const outcome = work(space);
      if (space.isComplete) {
        countWork(startedAt);
        return finish(space, outcome);
      }
    } catch (cause) {
      // A refusal never interrupts a change to a collection, so `undo` is enough for it.
      if (cause instanceof BatchAborted && !(cause.cause instanceof Unsupported)) space.discard();
      // Ignore the error if keys were missed: with their real values, the work may succeed.
      if (space.isComplete || (cause instanceof BatchAborted && space.missedPages.size === 0))
        throw cause;
    } finally {
      space.undo();
    }
    countWork(startedAt);
    for (const [name, range] of space.missedPages)
      inputs.pages.set(name, await readPage(source, range));
    await loadKeys(source, inputs, [...space.missedKeys]);
  }
  const limit =
    inputs.pages.size > runsMax / 2
      ? `a transaction can read ${runsMax} pages of keys in dsys`
      : `a script can find keys in ${runsMax} steps in dsys, so pass its keys in KEYS`;
  throw new LimitExceeded(`ERR ${limit}: nothing was changed`);
}

async function loadKeys(source: Source, inputs: ReadSet, keys: string[]): Promise<void> {
  const { get, cache, onBulk } = source;
  source.onKeys?.(inputs.keys.size + keys.length);
  const load = async (name: string): Promise<void> => {
    const key = storeKeyOf(name);
    const stored = await get(key);
    inputs.keys.set(name, stored);
    const head = decodeHead(stored.value);
    if (head === null || isExpired(stored, inputs.now)) return;
    if (cache.isFarBehind(head)) onBulk?.();
    await cache.load({ key, head, version: stored.version?.index ?? 0 });
  };
  while (keys.length > 0) await Promise.all(keys.splice(0, readsMax).map(load));
}

/** A long scan yields to other clients at least this often. */
const sliceMs = 5;

async function readPage(source: Source, { pattern, ...range }: KeyRange): Promise<Page> {
  if (range.limit === undefined) source.onListing?.();
  const types = new Map<string, Type>();
  const now = timeOfDay();
  let count = 0;
  let sliceEndsAt = performance.now() + sliceMs;
  const options = { ...range, prefix: pattern.prefix, timeoutMs: deadlineMs };
  for await (const entry of scanVisible(source, options)) {
    const key = bytesOf(entry.key);
    const exists = entry.siblings !== undefined || !isExpired(entry, now);
    if (pattern.matches(key) && exists && !isInternal(key)) types.set(key, typeOf(entry.value));
    if (++count === range.limit) return { types, last: entry.key };
    if (performance.now() < sliceEndsAt) continue;
    await setImmediate();
    sliceEndsAt = performance.now() + sliceMs;
  }
  return { types, last: null };
}
