// Keeps the entries of a copy or restore in a temporary file, so that the source is read only once: all of
// them are checked before the first is written, and they may not fit in memory.
//
// They come back in batches, one partition after the other. A batch then takes one log entry and no two-phase
// commit, and the nodes work on few partitions at a time, which spares their caches and LevelDB's compaction.

import { open, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import type { Pages } from '../../foundation/pages.ts';
import { TemporaryDirectory } from '../../foundation/temporary-directory.ts';
import { groupOfKey } from '../../foundation/wire/key-hash.ts';
import type { MovedEntry } from './entry.ts';
import { stageOf } from './user-entries.ts';

/** A transaction of etcd can have 128 operations. */
export const batchKeysMax = 128;
/** Limits the memory of the batches that are being filled or sent. A larger entry is a batch of its own. */
const batchBytesMax = 128 << 10;

interface Bucket {
  /** The entries that are not in the file yet. */
  entries: MovedEntry[];
  bytes: number;
  readonly batches: { readonly position: number; readonly size: number }[];
}

export class EntrySpool {
  readonly directory = new TemporaryDirectory(join(tmpdir(), 'dsys-copy-'));
  readonly #path = join(this.directory.path, 'keys');
  readonly #partitions: number;
  /** By stage, and then by partition. */
  #buckets: Bucket[] = [];
  #size = 0;

  /** `partitions` are those of the destination. */
  constructor(partitions: number) {
    this.#partitions = partitions;
  }

  /** Replaces any earlier entries. */
  async write(pages: Pages<MovedEntry>): Promise<void> {
    this.#buckets = [];
    this.#size = 0;
    await writeFile(this.#path, this.#serialize(pages));
  }

  /** The batches of each stage (user-entries.ts). */
  get stages(): Pages<MovedEntry>[] {
    const count = this.#partitions;
    return Array.from({ length: Math.ceil(this.#buckets.length / count) }, (_, stage) =>
      this.#read(this.#buckets.slice(stage * count, (stage + 1) * count)),
    );
  }

  async *#read(buckets: readonly Bucket[]): Pages<MovedEntry> {
    await using file = await open(this.#path);
    for (const { position, size } of buckets.flatMap(({ batches }) => batches)) {
      const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(size), { position });
      yield toEntries(deserialize(buffer.subarray(0, bytesRead)));
    }
  }

  async *#serialize(pages: Pages<MovedEntry>): AsyncGenerator<Buffer> {
    for await (const page of pages) {
      const full: Buffer[] = [];
      for (const entry of page) {
        const at = stageOf(entry) * this.#partitions + groupOfKey(entry.key, this.#partitions) - 1;
        const bucket = this.#buckets[at] ?? { entries: [], bytes: 0, batches: [] };
        this.#buckets[at] = bucket;
        const bytes = Buffer.byteLength(entry.key) + entry.value.length;
        const isFull =
          bucket.entries.length === batchKeysMax || bucket.bytes + bytes > batchBytesMax;
        if (isFull) full.push(...this.#takeBatch(bucket));
        bucket.entries.push(entry);
        bucket.bytes += bytes;
        if (bucket.bytes > batchBytesMax) full.push(...this.#takeBatch(bucket));
      }
      if (full.length > 0) yield Buffer.concat(full);
    }
    yield* this.#buckets.flatMap((bucket) => this.#takeBatch(bucket));
  }

  #takeBatch(bucket: Bucket): Buffer[] {
    if (bucket.entries.length === 0) return [];
    const bytes = serialize(toColumns(bucket.entries));
    bucket.batches.push({ position: this.#size, size: bytes.length });
    bucket.entries = [];
    bucket.bytes = 0;
    this.#size += bytes.length;
    return [bytes];
  }
}

/** V8 serializes a few long arrays several times faster than many objects and buffers. */
function toColumns(page: readonly MovedEntry[]) {
  return {
    keys: page.map(({ key }) => key),
    lines: page.map(({ line }) => line),
    lengths: page.map(({ value }) => value.length),
    values: Buffer.concat(page.map(({ value }) => value)),
    rest: page.map(({ expiresAt, siblings }) =>
      expiresAt || siblings
        ? { ...(expiresAt && { expiresAt }), ...(siblings && { siblings }) }
        : null,
    ),
  };
}

function toEntries(columns: ReturnType<typeof toColumns>): MovedEntry[] {
  const { keys, lines, lengths, values, rest } = columns;
  let end = 0;
  return keys.map((key, at) => {
    const start = end;
    end += lengths[at] ?? 0;
    return { key, value: values.subarray(start, end), line: lines[at], ...rest[at] };
  });
}
