// Reads and follows the log files of nodes.

import { closeSync, openSync, readSync, statSync, writeSync } from 'node:fs';
import { StringDecoder } from 'node:string_decoder';
import { readTextIfAny } from '../../../foundation/atomic-files.ts';
import { type ClusterPaths, nodePaths } from '../../../foundation/home/home.ts';
import { pause } from '../wait-until.ts';

const tailBytes = 16 << 10;

/** The last lines of a file, reading only its end; empty if it does not exist. */
export function lastLines(path: string, count: number, bytesMax = tailBytes): string[] {
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (size === 0) return [];
  const file = openSync(path, 'r');
  try {
    const bytes = Buffer.alloc(Math.min(size, bytesMax));
    readSync(file, bytes, 0, bytes.length, size - bytes.length);
    return withoutEnd(bytes.toString('utf8').split('\n')).slice(-count);
  } finally {
    closeSync(file);
  }
}

/** All log lines of these nodes, ordered by timestamp. */
export function readLogs(cluster: ClusterPaths, nodes: readonly string[]): FollowedLine[] {
  const lines = logFiles(cluster, nodes).flatMap(({ name, path }) => datedLines(name, path));
  return lines.sort((a, b) => a.at - b.at).map(({ name, line }) => ({ name, line }));
}

/** All log lines of these nodes, followed by new ones until `signal` aborts. */
export function followLogs(
  cluster: ClusterPaths,
  nodes: readonly string[],
  signal: AbortSignal,
): AsyncGenerator<FollowedLine> {
  return followLines(logFiles(cluster, nodes), { signal });
}

function logFiles(cluster: ClusterPaths, nodes: readonly string[]): FollowedFile[] {
  return nodes.map((name) => ({ name, path: nodePaths(cluster, name).log }));
}

interface DatedLine extends FollowedLine {
  readonly at: number;
}

/** A line without a timestamp takes the one of the previous line. */
function datedLines(name: string, path: string): DatedLine[] {
  let at = 0;
  return withoutEnd((readTextIfAny(path) ?? '').split('\n')).map((line) => {
    at = timeOf(line) ?? at;
    return { name, line, at };
  });
}

/** The first ISO 8601 timestamp near the beginning of the line, in milliseconds. */
function timeOf(line: string): number | null {
  const match = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z/.exec(line.slice(0, 60));
  return match === null ? null : Date.parse(match[0]);
}

function withoutEnd(lines: string[]): string[] {
  return lines.at(-1) === '' ? lines.slice(0, -1) : lines;
}

interface FollowedFile {
  readonly name: string;
  readonly path: string;
}

interface FollowedLine {
  readonly name: string;
  readonly line: string;
}

const pollMs = 100;
const chunkBytes = 64 << 10;

/** Yields the lines of all files, including new ones, until `signal` aborts. */
export async function* followLines(
  files: readonly FollowedFile[],
  options: { readonly signal: AbortSignal },
): AsyncGenerator<FollowedLine> {
  const tails = files.map((file) => new Tail(file));
  while (!options.signal.aborted) {
    for (const tail of tails) yield* tail.newLines();
    await pause(pollMs);
  }
}

/** Reads what is appended to a file after `offset`. */
export class Tail {
  readonly #file: FollowedFile;
  #offset: number;
  #decoder = new StringDecoder('utf8');
  #partial = '';

  constructor(file: FollowedFile, offset = 0) {
    this.#file = file;
    this.#offset = offset;
  }

  /** Complete lines appended since the last call. */
  *newLines(): Generator<FollowedLine> {
    for (let text = this.#readMore(); text !== ''; text = this.#readMore()) {
      const lines = (this.#partial + text).split('\n');
      this.#partial = lines.pop() ?? '';
      for (const line of lines) yield { name: this.#file.name, line };
    }
  }

  #readMore(): string {
    const size = statSync(this.#file.path, { throwIfNoEntry: false })?.size ?? 0;
    if (size < this.#offset) this.#startOver();
    if (size === this.#offset) return '';
    const file = openSync(this.#file.path, 'r');
    try {
      const bytes = Buffer.alloc(Math.min(chunkBytes, size - this.#offset));
      const read = readSync(file, bytes, 0, bytes.length, this.#offset);
      this.#offset += read;
      return this.#decoder.write(bytes.subarray(0, read));
    } finally {
      closeSync(file);
    }
  }

  #startOver(): void {
    this.#offset = 0;
    this.#decoder = new StringDecoder('utf8');
    this.#partial = '';
  }
}

// Buffered writer for text lines. Write errors are reported by `close`, so that callers can write
// lines without handling them.

const blockChars = 1 << 18;

export class LineFile {
  readonly #file: number;
  #lines: string[] = [];
  #chars = 0;
  #failure: { readonly cause: unknown } | null = null;

  /** Truncates an existing file. */
  constructor(path: string) {
    this.#file = openSync(path, 'w', 0o644);
  }

  write(line: string): void {
    this.#lines.push(line);
    this.#chars += line.length + 1;
    if (this.#chars >= blockChars) this.flush();
  }

  /** Throws the first write error. */
  close(): void {
    this.flush();
    closeSync(this.#file);
    if (this.#failure !== null) throw this.#failure.cause;
  }

  flush(): void {
    if (this.#chars === 0) return;
    const bytes = Buffer.from(`${this.#lines.join('\n')}\n`);
    this.#lines = [];
    this.#chars = 0;
    if (this.#failure !== null) return;
    try {
      for (let at = 0; at < bytes.length; ) at += writeSync(this.#file, bytes, at);
    } catch (cause) {
      this.#failure = { cause };
    }
  }
}
