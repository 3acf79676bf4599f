// Writes entries to a cluster, and counts what has arrived, so that a failure can say how far it got.

import { dominates } from '../../core/clocks/vector.ts';
import type { VersionVector } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { Db } from '../../database/client/api.ts';
import { can } from '../../database/client/capabilities.ts';
import { forEachConcurrently } from '../../foundation/concurrency.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { Pages } from '../../foundation/pages.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import { assertNotInterrupted, type WaitProgress, waitUntil } from '../wait-until.ts';
import {
  findSiblingLoss,
  hasExpired,
  type MovedEntry,
  type NamedKey,
  nameOf,
  type StoreRules,
} from './entry.ts';
import { type EntrySpool, smallBatchKeys } from './entry-spool.ts';
import type { Remarks } from './remarks.ts';
import { isUserKey } from './user-entries.ts';

/** More would keep other clients waiting, and displace changes before the watchers have asked for them. */
const keysInFlightMax = 3072;
/** For nodes of dsys, which spend less time on a key in a larger batch. */
const largeBatchKeys = 512;
/** For a cluster without transactions. Limits the memory of the values that are being sent. */
const singlesMax = 64;
/** A generous timeout, because the nodes may be busy for a while. */
export const timeoutMs = 30_000;

export interface Destination extends StoreRules {
  readonly db: Pick<Db, 'put' | 'get' | 'batch'>;
}

export interface Writing {
  /** The number of keys that the entries were found to have. */
  readonly keys: number;
  readonly remarks: Remarks;
  readonly progress: WaitProgress;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Returns the number of keys that were written. After a failure of either side, it waits for the writes that
 * were sent, so that the numbers in the error are final.
 */
export async function writeEntries(
  spool: Pick<EntrySpool, 'readStages'>,
  destination: Destination,
  writing: Writing,
): Promise<number> {
  const writer = new Writer(destination, writing);
  try {
    for (const batches of spool.readStages(writer.batchKeys)) await writer.write(batches);
    return writer.written;
  } catch (cause) {
    throw cause instanceof DsysError ? withCounts(cause, writer, writing.keys) : cause;
  }
}

function withCounts(error: DsysError, { written, uncertain }: Writer, keys: number): DsysError {
  const more = uncertain === 0 ? '' : `, and up to ${uncertain} more may have been`;
  return error.with({
    message: `${error.message}\n${written} of ${keys} keys were written${more}`,
    details: { ...error.details, written, uncertain, keys },
    libraryWording: error.libraryWording,
  });
}

/**
 * Sends the entries in one request. If that is refused, sends each half on its own, because the request may
 * only have been too large. So a refusal that remains is that of one entry, and the error names it.
 */
export async function sendOrSplit<Item extends NamedKey>(
  entries: readonly Item[],
  send: (entries: readonly Item[]) => Promise<void>,
): Promise<void> {
  try {
    await send(entries);
  } catch (cause) {
    const [first] = entries;
    if (!(cause instanceof DsysError) || first === undefined) throw cause;
    const isRefusal = cause.outcome === 'failed' && !cause.retryable;
    if (!isRefusal || entries.length === 1)
      throw cause.with({
        message: `${nameOf(first)}: ${cause.message}`,
        details: { ...cause.details, key: first.key, line: first.line },
        libraryWording: cause.libraryWording,
      });
    const half = Math.ceil(entries.length / 2);
    await sendOrSplit(entries.slice(0, half), send);
    await sendOrSplit(entries.slice(half), send);
  }
}

class Writer {
  written = 0;
  /** Keys whose write has an unknown outcome, or that have only some of their concurrent values. */
  uncertain = 0;
  readonly batchKeys: number;
  readonly #to: Destination;
  readonly #writing: Writing;

  constructor(to: Destination, writing: Writing) {
    this.batchKeys = to.kind === 'raft' ? largeBatchKeys : smallBatchKeys;
    this.#to = to;
    this.#writing = writing;
  }

  write(batches: Pages<MovedEntry>): Promise<void> {
    const isBatched = can(this.#to.kind, 'transactions');
    return forEachConcurrently(
      this.#toRequests(batches, isBatched),
      isBatched ? keysInFlightMax / this.batchKeys : singlesMax,
      (entries) => sendOrSplit(entries, (part) => this.#send(part)),
    );
  }

  /** A transaction cannot write concurrent values. */
  async *#toRequests(batches: Pages<MovedEntry>, isBatched: boolean): Pages<MovedEntry> {
    const isAlone = ({ siblings }: MovedEntry) => !isBatched || siblings !== undefined;
    for await (const batch of batches) {
      const together = batch.filter((entry) => !isAlone(entry));
      for (const entries of [together, ...batch.filter(isAlone).map((entry) => [entry])]) {
        assertNotInterrupted(this.#writing);
        if (entries.length > 0) yield entries;
      }
    }
  }

  async #send(entries: readonly MovedEntry[]): Promise<void> {
    const { remarks, progress, keys: total } = this.#writing;
    const live = entries.filter((entry) => remarks.admit(entry, this.#to));
    const keys = live.filter(({ key }) => isUserKey(key)).length;
    const [first] = live;
    try {
      if (live.length > 1) await this.#to.db.batch(live.map(putOf), { timeoutMs });
      else if (first !== undefined) await putAlone(first, this.#to);
    } catch (cause) {
      if (cause instanceof DsysError && cause.outcome === 'unknown') this.uncertain += keys;
      throw cause;
    }
    this.written += keys;
    progress.begin(`writing the keys: ${this.written} of ${total}`);
  }
}

function putOf({ key, value, expiresAt }: MovedEntry) {
  if (expiresAt === undefined) return { put: key, value };
  const ttlMs = Math.max(1, Math.min(expiresAt.getTime() - wallMs(), limits.ttlMsMax));
  return { put: key, value, ttlMs };
}

async function putAlone(entry: MovedEntry, to: Destination): Promise<void> {
  if (entry.siblings !== undefined && findSiblingLoss(entry, to) === null)
    return putSiblings(entry, to);
  const { put: key, value, ...ttl } = putOf(entry);
  await to.db.put(key, value, { timeoutMs, ...ttl });
}

/**
 * Siblings are ordered by the time of their write. So this writes the oldest first, and all of them through
 * the same node, whose clock never goes back. A value with a TTL stays in front, but must be written first,
 * because a write at `one` cannot have one.
 */
async function putSiblings(entry: MovedEntry, { db }: Destination) {
  const { siblings = [], ...first } = entry;
  const { put: key, value, ...ttl } = putOf(first);
  const values = siblings
    .slice(1)
    .flatMap((sibling) => sibling.value ?? [])
    .reverse();
  const expires = first.expiresAt !== undefined && !hasExpired(first);
  if (expires) values.unshift(value);
  else if (first.expiresAt === undefined) values.push(value);
  const [oldest = value, ...later] = values;
  let last = await db.put(key, oldest, { timeoutMs, ...(expires && ttl) });
  try {
    for (const each of later) {
      // With an empty context, the value becomes a sibling instead of replacing the others.
      last = await db.put(key, each, { timeoutMs, consistency: 'one', context: {}, via: last.via });
      await awaitMerge(db, key, last.version.vector);
    }
  } catch (cause) {
    if (!(cause instanceof DsysError)) throw cause;
    // The key has lost its former value, but it lacks some of the new ones.
    throw cause.with({ outcome: 'unknown', libraryWording: cause.libraryWording });
  }
}

/** A write at `one` is on a single disk until it is merged, and reads at quorum do not see it. */
async function awaitMerge(
  db: Destination['db'],
  key: string,
  written: VersionVector,
): Promise<void> {
  const ask = async () => {
    const { version } = await db.get(key, { timeoutMs });
    return (version !== null && dominates(version.vector, written)) || null;
  };
  if (await waitUntil({ ask, everyMs: 5, timeoutMs })) return;
  throw new DsysError({
    code: 'outcome-unknown',
    message: `a concurrent value was not merged within ${formatDuration(timeoutMs)}`,
  });
}
