// Reads the lines of a file that may grow. Its memory does not depend on the size of the file or of a line.

import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { StringDecoder } from 'node:string_decoder';
import { pause } from '../wait-until.ts';

export interface NamedFile {
  readonly name: string;
  readonly path: string;
}

export interface FileLine {
  readonly name: string;
  /** A line that does not fit into one block is cut off, and ends with `…`. */
  readonly line: string;
  /** Set only for a line that was cut off. Reads the whole line, piece by piece. */
  readonly readPieces?: () => Iterable<string>;
}

export const blockBytes = 256 << 10;
const lineFeed = 0x0a;
const pollMs = 100;

/**
 * Returns the line even if it was cut off. Use it only for dsys's own files, whose lines are known to fit
 * in memory.
 */
export function wholeLine({ line, readPieces }: FileLine): string {
  return readPieces === undefined ? line : [...readPieces()].join('');
}

/** Yields the lines of all files in batches, including new ones, until `signal` aborts. */
export async function* followLines(
  tails: readonly Tail[],
  signal: AbortSignal,
): AsyncGenerator<Iterable<FileLine>> {
  while (!signal.aborted) {
    for (const tail of tails) yield tail.newLines();
    await pause(pollMs);
  }
}

/** Reads what is appended to a file after `offset`. */
export class Tail {
  readonly #file: NamedFile;
  #offset: number;
  /** The search for the end of a long line continues here. */
  #searched = 0;
  /** Lines that were read but not yet returned, in reverse order. */
  #pending: FileLine[] = [];

  constructor(file: NamedFile, offset = 0) {
    this.#file = file;
    this.#offset = offset;
  }

  /** Complete lines that have not been returned yet. A caller may stop early and continue later. */
  *newLines(): Generator<FileLine> {
    const size = sizeOf(this.#file.path);
    if (size < Math.max(this.#offset, this.#searched)) {
      this.#offset = 0;
      this.#searched = 0;
    }
    for (let next = this.nextLine(size); next !== null; next = this.nextLine(size)) yield next;
  }

  /** The next line that ends within `size` bytes. With `isFinal`, the last one needs no line break. */
  nextLine(size: number, isFinal = false): FileLine | null {
    if (this.#pending.length === 0 && this.#offset < size)
      this.#pending = this.#readLines(size, isFinal).reverse();
    return this.#pending.pop() ?? null;
  }

  #readLines(size: number, isFinal: boolean): FileLine[] {
    const { name, path } = this.#file;
    const start = this.#offset;
    const block = readBlock(path, start, size);
    const length = block.lastIndexOf(lineFeed);
    if (length >= 0) {
      this.#offset += length + 1;
      const lines = block.toString('utf8', 0, length).split('\n');
      return lines.map((line) => ({ name, line }));
    }
    const end = this.#findLineEnd(size) ?? (isFinal ? size : null);
    if (end === null) return [];
    this.#offset = Math.min(end + 1, size);
    if (end - start <= block.length) return [{ name, line: block.toString() }];
    return [{ name, line: `${block}…`, readPieces: () => readPieces(path, start, end) }];
  }

  #findLineEnd(size: number): number | null {
    for (let at = Math.max(this.#offset, this.#searched); at < size; at += blockBytes) {
      const index = readBlock(this.#file.path, at, size).indexOf(lineFeed);
      if (index >= 0) return at + index;
    }
    this.#searched = size;
    return null;
  }
}

function* readPieces(path: string, start: number, end: number): Iterable<string> {
  const decoder = new StringDecoder('utf8');
  for (let at = start; at < end; at += blockBytes) yield decoder.write(readBlock(path, at, end));
  yield decoder.end();
}

/** Finds where the last `count` lines before `end` begin, and says how many there are. */
export function findLastLines(
  path: string,
  end: number,
  count: number,
): { readonly offset: number; readonly count: number } {
  let found = 0;
  // The last byte belongs to the last line, whether it is a line break or not.
  for (let before = end - 1; before > 0; before -= blockBytes) {
    const start = Math.max(0, before - blockBytes);
    const block = readBlock(path, start, before);
    for (let at = block.length - 1; at >= 0; at--)
      if (block[at] === lineFeed && ++found === count) return { offset: start + at + 1, count };
  }
  return { offset: 0, count: end === 0 ? 0 : found + 1 };
}

/** Returns the size of a file, or 0 if it does not exist. */
export function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

/** Reads at most one block. It is shorter if the file has shrunk, and empty if it is gone. */
export function readBlock(path: string, start: number, end: number): Buffer {
  if (sizeOf(path) <= start) return Buffer.alloc(0);
  const file = openSync(path, 'r');
  try {
    const bytes = Buffer.allocUnsafe(Math.min(blockBytes, end - start));
    return bytes.subarray(0, readSync(file, bytes, 0, bytes.length, start));
  } finally {
    closeSync(file);
  }
}
