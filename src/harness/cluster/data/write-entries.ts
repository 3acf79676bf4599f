// Writes keys of one store to another. Keys of the same partition are written together, which is about
// twice as fast as one by one.

import type { BatchOperation, Db, Entry } from '../../../database/client/api.ts';
import { can } from '../../../database/client/capabilities.ts';
import { readJump } from '../../../foundation/home/clock-file.ts';
import { wallMs } from '../../../foundation/real-time.ts';
import type { ClusterFile } from '../../../foundation/wire/cluster-file.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';
import { isInternal, registrationPrefix } from '../../../redis/storage/effect-log.ts';
import { decodeHead } from '../../../redis/storage/encoding.ts';
import type { ExportedEntry } from '../../../redis/storage/export.ts';
import { type Cluster, kindOf } from '../cluster.ts';

export type CopiedEntry = Pick<Entry, 'key' | 'value' | 'expiresAt' | 'siblings'>;

const batchKeysMax = 100;
const batchesMax = 64;
/** A value larger than this is written on its own and not in a batch, because a batch has a size limit. */
const batchedBytesMax = 8 << 10;
/** A generous timeout, because the nodes may be busy for a while. */
const timeoutMs = 30_000;

type Put = Extract<BatchOperation, { put: string }>;

interface Destination {
  readonly db: Db;
  /** The cluster.json of the destination. */
  readonly file: ClusterFile;
}

/** Writes the entries and returns the number of keys. Values that have already expired are skipped. */
export async function writeEntries(
  entries: AsyncIterable<CopiedEntry>,
  destination: Destination,
): Promise<number> {
  const copy = new Copy(destination);
  let count = 0;
  const registrations: CopiedEntry[] = [];
  for await (const entry of entries) {
    // Before writing the head of a large Redis collection, finish all queued writes. The parts of a
    // collection must be written in the order in which they were exported (redis/storage/export.ts).
    if (decodeHead(entry.value) !== null) await copy.flush();
    if (entry.key.startsWith(registrationPrefix)) registrations.push(entry);
    else if ((await copy.add(entry)) && !isInternal(entry.key)) count += 1;
  }
  await copy.flush();
  for (const entry of registrations) await copy.add(entry);
  await copy.flush();
  return count;
}

class Copy {
  readonly #destination: Destination;
  readonly #batches = new Map<number, Put[]>();
  readonly #open = new Set<Promise<void>>();
  #failure: { readonly cause: unknown } | null = null;

  constructor(destination: Destination) {
    this.#destination = destination;
  }

  /** Queues an entry. Returns false if it has already expired, and rejects if an earlier write has failed. */
  async add(entry: CopiedEntry): Promise<boolean> {
    const { db, file } = this.#destination;
    const put = putOf(entry);
    if (put === null) return false;
    const isLarge = entry.value.length > batchedBytesMax;
    const hasBatches = can(kindOf({ file }), 'transactions');
    if (entry.siblings !== undefined || isLarge || !hasBatches) {
      await this.#start(putAlone(db, put, entry));
      return true;
    }
    const partition = groupOfKey(entry.key, file.settings.partitions);
    const batch = this.#batches.get(partition) ?? [];
    this.#batches.set(partition, batch);
    if (batch.push(put) < batchKeysMax) return true;
    this.#batches.delete(partition);
    await this.#start(db.batch(batch, { timeoutMs }));
    return true;
  }

  async flush(): Promise<void> {
    const { db } = this.#destination;
    for (const batch of this.#batches.values()) await this.#start(db.batch(batch, { timeoutMs }));
    this.#batches.clear();
    await Promise.all(this.#open);
    if (this.#failure !== null) throw this.#failure.cause;
  }

  async #start(write: Promise<unknown>): Promise<void> {
    const ended: Promise<void> = write.then(
      () => void this.#open.delete(ended),
      (cause) => {
        this.#failure ??= { cause };
        this.#open.delete(ended);
      },
    );
    this.#open.add(ended);
    if (this.#open.size >= batchesMax) await Promise.race(this.#open);
    if (this.#failure !== null) throw this.#failure.cause;
  }
}

export function hasExpired(entry: CopiedEntry): boolean {
  return putOf(entry) === null;
}

/** Converts an entry to a put, or returns null if it has already expired. */
function putOf({ key, value, expiresAt }: CopiedEntry): Put | null {
  if (expiresAt === undefined) return { put: key, value };
  const ttlMs = expiresAt.getTime() - wallMs();
  return ttlMs < 1 ? null : { put: key, value, ttlMs };
}

async function putAlone(db: Db, { put: key, ...first }: Put, entry: CopiedEntry): Promise<void> {
  const { value, ...ttl } = first;
  await db.put(key, value, { timeoutMs, ...ttl });
  for (const sibling of entry.siblings?.slice(1) ?? []) {
    // Write with an empty context, so that the value becomes a sibling instead of replacing the others.
    if (sibling.value !== null)
      await db.put(key, sibling.value, { timeoutMs, consistency: 'one', context: {} });
  }
}

/**
 * Converts expiry times from the cluster's clock to this machine's. The cluster's clock may be ahead after
 * `dsys advance`, and each value must keep its remaining TTL.
 */
export async function* onMachineTime(
  { paths }: Cluster,
  entries: AsyncIterable<ExportedEntry>,
): AsyncGenerator<ExportedEntry> {
  const { aheadMs } = readJump(paths.root);
  for await (const entry of entries) {
    const { expiresAt } = entry;
    yield expiresAt === undefined
      ? entry
      : { ...entry, expiresAt: new Date(expiresAt.getTime() - aheadMs) };
  }
}
