// Keeps the entries of a copy or restore in a temporary file, so that the source is read only once: all of
// them are checked before the first is written, and they may not fit in memory.
//
// They come back in batches, one partition after the other, and in sorted runs. A batch then takes one log
// entry and no two-phase commit. The nodes have little to sort, and keep neighboring keys together in memory.

import { readSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import type { Pages } from '../../foundation/pages.ts';
import { TemporaryDirectory } from '../../foundation/temporary-directory.ts';
import { groupOfKey } from '../../foundation/wire/key-hash.ts';
import type { MovedEntry } from './entry.ts';
import { limitHeap } from './streaming-heap.ts';
import { stageOf } from './user-entries.ts';

/** A transaction of etcd can have 128 operations. It also limits the entries that wait for the file. */
export const smallBatchKeys = 128;
/** Limits the memory of the batches that are being filled or sent. A larger entry is a batch of its own. */
const batchBytesMax = 128 << 10;
/** Limits the memory of the entries that are sorted together. */
const runBytesMax = 4 << 20;

/** Where a batch is in the file. */
interface Place {
  readonly position: number;
  readonly size: number;
}

interface Bucket {
  /** Has the entries that are not in the file yet. */
  readonly batcher: Batcher;
  readonly places: Place[];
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

  /** All entries, in small and unsorted batches. */
  get batches(): Pages<MovedEntry> {
    return this.#read(this.#buckets.flatMap(({ places }) => places));
  }

  /** The batches of each stage (user-entries.ts). */
  readStages(keysMax: number): Pages<MovedEntry>[] {
    const count = this.#partitions;
    return Array.from({ length: Math.ceil(this.#buckets.length / count) }, (_, stage) =>
      this.#readSorted(this.#buckets.slice(stage * count, (stage + 1) * count), keysMax),
    );
  }

  /** Reads synchronously, because waking a thread takes longer than reading a batch. */
  async *#read(places: readonly Place[]): Pages<MovedEntry> {
    await using file = await open(this.#path);
    for (const { position, size } of places) {
      const buffer = Buffer.allocUnsafe(size);
      const bytesRead = readSync(file.fd, buffer, { position });
      yield toEntries(deserialize(buffer.subarray(0, bytesRead)));
    }
  }

  async *#readSorted(buckets: readonly Bucket[], keysMax: number): Pages<MovedEntry> {
    for (const places of buckets.flatMap(({ places }) => inRuns(places))) {
      const run = ([] as MovedEntry[]).concat(...(await Array.fromAsync(this.#read(places))));
      run.sort((a, b) => (a.key < b.key ? -1 : 1));
      const batcher = new Batcher(keysMax);
      yield* [...run.flatMap((entry) => batcher.add(entry)), ...batcher.take()];
    }
  }

  async *#serialize(pages: Pages<MovedEntry>): AsyncGenerator<Buffer> {
    for await (const page of pages) {
      limitHeap(page);
      const full: Buffer[] = [];
      for (const entry of page) {
        const at = stageOf(entry) * this.#partitions + groupOfKey(entry.key, this.#partitions) - 1;
        const bucket = this.#buckets[at] ?? { batcher: new Batcher(smallBatchKeys), places: [] };
        this.#buckets[at] = bucket;
        for (const batch of bucket.batcher.add(entry)) full.push(this.#place(batch, bucket));
      }
      if (full.length > 0) yield Buffer.concat(full);
    }
    yield* this.#buckets.flatMap((bucket) =>
      bucket.batcher.take().map((batch) => this.#place(batch, bucket)),
    );
  }

  #place(batch: readonly MovedEntry[], { places }: Bucket): Buffer {
    const bytes = serialize(toColumns(batch));
    places.push({ position: this.#size, size: bytes.length });
    this.#size += bytes.length;
    return bytes;
  }
}

class Batcher {
  readonly #keysMax: number;
  #entries: MovedEntry[] = [];
  #bytes = 0;

  constructor(keysMax: number) {
    this.#keysMax = keysMax;
  }

  /** Returns the batches that are full. */
  add(entry: MovedEntry): MovedEntry[][] {
    const bytes = Buffer.byteLength(entry.key) + entry.value.length;
    const isFull = this.#entries.length === this.#keysMax || this.#bytes + bytes > batchBytesMax;
    const full = isFull ? this.take() : [];
    this.#entries.push(entry);
    this.#bytes += bytes;
    return bytes > batchBytesMax ? [...full, ...this.take()] : full;
  }

  take(): MovedEntry[][] {
    const entries = this.#entries;
    this.#entries = [];
    this.#bytes = 0;
    return entries.length === 0 ? [] : [entries];
  }
}

function inRuns(places: readonly Place[]): Place[][] {
  let bytes = 0;
  const runs = Map.groupBy(places, ({ size }) => {
    bytes += size;
    return Math.floor(bytes / runBytesMax);
  });
  return [...runs.values()];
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
