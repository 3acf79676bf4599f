// Keeps the entries of a copy in a temporary file, so that its source is read only once: all of them are
// checked before the first is written, and they may not fit in memory.

import { open, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import type { Pages } from '../../foundation/pages.ts';
import { TemporaryDirectory } from '../../foundation/temporary-directory.ts';
import type { MovedEntry } from './entry.ts';

export class EntrySpool {
  readonly directory = new TemporaryDirectory(join(tmpdir(), 'dsys-copy-'));
  readonly #path = join(this.directory.path, 'keys');
  /** The size of each page in the file. */
  #sizes: number[] = [];

  /** Replaces any earlier entries. */
  async write(pages: Pages<MovedEntry>): Promise<void> {
    this.#sizes = [];
    await writeFile(this.#path, this.#serialize(pages));
  }

  async *read(): AsyncGenerator<MovedEntry[]> {
    await using file = await open(this.#path);
    for (const size of this.#sizes) {
      const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(size));
      yield toEntries(deserialize(buffer.subarray(0, bytesRead)));
    }
  }

  async *#serialize(pages: Pages<MovedEntry>): AsyncGenerator<Buffer> {
    for await (const page of pages) {
      const bytes = serialize(toColumns(page));
      this.#sizes.push(bytes.length);
      yield bytes;
    }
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
