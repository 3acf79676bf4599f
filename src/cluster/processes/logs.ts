// Reads the logs of nodes: their ends for reports, and all of them merged by time. A log may have any size,
// so it is never read at once.

import { parseLoading } from '../../database/node/loading.ts';
import type { NodePaths } from '../../foundation/home/home.ts';
import { shortened } from '../../foundation/phrases.ts';
import {
  blockBytes,
  type FileLine,
  findLastLines,
  followLines,
  type NamedFile,
  readBlock,
  sizeOf,
  Tail,
} from './tail.ts';

const tailBytes = 16 << 10;
const shownLengthMax = 1000;

/** The last lines of a file, shortened for a report; empty if it does not exist. */
export function lastLines(path: string, count: number, bytesMax = tailBytes): string[] {
  const size = sizeOf(path);
  const start = Math.max(0, size - Math.min(bytesMax, blockBytes));
  const lines = readBlock(path, start, size).toString().split('\n');
  if (lines.at(-1) === '') lines.pop();
  // If we did not read from the start of the file, the first line may lack its beginning. So when that line
  // is too long, show its end instead of its start.
  const show = (line: string, at: number) =>
    at === 0 && start > 0 && line.length > shownLengthMax
      ? `… ${line.slice(-shownLengthMax)}`
      : shortened(line, shownLengthMax);
  return lines.map(show).slice(-count);
}

/** The lines of all files, ordered by their timestamps. With `count`, only the last ones. */
export function readLogs(files: readonly NamedFile[], count?: number): Iterable<FileLine> {
  const logs = files.map((file) => new DatedLog(file, { count, isFinal: true }));
  return mergeLogs(logs, count);
}

/**
 * Like `readLogs`, followed by batches of new lines until `signal` aborts. A line is yielded once it is
 * complete.
 */
export async function* followLogs(
  files: readonly NamedFile[],
  count: number | undefined,
  signal: AbortSignal,
): AsyncGenerator<Iterable<FileLine>> {
  const logs = files.map((file) => new DatedLog(file, { count, isFinal: false }));
  const tails = logs.map(({ tail }) => tail);
  yield mergeLogs(logs, count);
  yield* followLines(tails, signal);
}

/** Merges logs by time, keeping the order within each. On a tie, the log that is listed first wins. */
function* mergeLogs(logs: readonly DatedLog[], count: number | undefined): Generator<FileLine> {
  let surplus = logs.reduce((sum, log) => sum + log.count, 0) - (count ?? 0);
  for (;;) {
    let first: DatedLog | undefined;
    for (const log of logs)
      if (log.line !== null && (first === undefined || log.time < first.time)) first = log;
    if (first === undefined || first.line === null) return;
    if (surplus > 0) surplus -= 1;
    else yield first.line;
    first.advance();
  }
}

/** A position in a log. A line without a timestamp takes that of the previous line. */
class DatedLog {
  readonly tail: Tail;
  /** The number of lines, if only the last ones are read; otherwise 0. */
  readonly count: number;
  /** The current line, or null at the end of the log. */
  line: FileLine | null = null;
  time = 0;
  readonly #end: number;

  constructor(file: NamedFile, wanted: { count: number | undefined; isFinal: boolean }) {
    const { path } = file;
    this.#end = wanted.isFinal ? sizeOf(path) : findEndOfCompleteLines(path);
    const last = wanted.count === undefined ? null : findLastLines(path, this.#end, wanted.count);
    const offset = last?.offset ?? 0;
    this.count = last?.count ?? 0;
    this.tail = new Tail(file, offset);
    const earlier = readBlock(path, Math.max(0, offset - blockBytes), offset).toString();
    for (const line of earlier.split('\n')) this.time = parseTime(line) ?? this.time;
    this.advance();
  }

  advance(): void {
    this.line = this.tail.nextLine(this.#end, true);
    this.time = parseTime(this.line?.line ?? '') ?? this.time;
  }
}

function findEndOfCompleteLines(path: string): number {
  const size = sizeOf(path);
  const isComplete = size === 0 || readBlock(path, size - 1, size).toString() === '\n';
  return isComplete ? size : findLastLines(path, size, 1).offset;
}

/** The first ISO 8601 timestamp near the beginning of the line, in milliseconds. */
function parseTime(line: string): number | null {
  const match = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z/.exec(line.slice(0, 60));
  return (match && Date.parse(match[0])) || null;
}

/** How much of its data the process has read, or null if it is not loading any. */
export function loadedPercent(
  { log }: NodePaths,
  { pid }: { readonly pid: number },
): number | null {
  return parseLoading(lastLines(log, 1).join(), pid);
}
