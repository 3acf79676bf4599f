// Operations of commands that failed or timed out, so that `dsys explain ID` can say why later.

import { randomBytes } from 'node:crypto';
import { appendFileSync, statfsSync, statSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { readTextIfAny, writeFileWhole } from '../../foundation/atomic-files.ts';
import {
  type Advice,
  advice,
  DsysError,
  dsys,
  type ErrorCode,
  errorCodes,
} from '../../foundation/errors.ts';
import type { ClusterPaths } from '../../foundation/home/home.ts';
import { ifPossible } from '../../foundation/if-possible.ts';
import type { FailedOperation } from '../../timeline/explain/steps.ts';
import { hintOf } from '../processes/processes.ts';

/** When the file is larger, its older half is dropped. A failure takes about 300 bytes. */
const fileBytesMax = 256 << 10;

function fileOf({ root }: ClusterPaths): string {
  return join(root, 'failures.jsonl');
}

/** The error codes that `dsys explain` can explain, because they result from the state of the cluster. */
const explained: readonly ErrorCode[] = [
  ...(['unavailable', 'timeout', 'outcome-unknown', 'not-at-all', 'overloaded'] as const),
];

/**
 * Stores the failure, and adds the command that explains it to the error. The times are milliseconds since
 * the epoch, because the clock of timelines restarts when the machine does.
 */
export function withExplainHint(
  paths: ClusterPaths,
  cause: unknown,
  call: Pick<FailedOperation, 'level' | 'began' | 'ended'>,
): unknown {
  if (!(cause instanceof DsysError) || !explained.includes(cause.code)) return cause;
  const { message, outcome, details } = cause;
  const { operation, key, client } = details;
  if (typeof operation !== 'string' || typeof key !== 'string') return cause;
  const id = `${operation}-${randomBytes(3).toString('hex')}`;
  const writer = typeof client === 'string' ? client : null;
  const failure = { id, what: operation, key, client: writer, ...call, outcome, message };
  if (!store(paths, failure)) return cause;
  return cause.with({
    hint: advice`${cause.advice}; what happened: ${dsys`explain ${id}`}`,
    details: { ...details, id },
  });
}

/**
 * Stores the failure. Returns false if that fails, as on a full disk; the command then reports only its own
 * error.
 */
function store(paths: ClusterPaths, failure: FailedOperation): boolean {
  try {
    const file = fileOf(paths);
    appendFileSync(file, `${JSON.stringify(failure)}\n`, { mode: 0o600 });
    // The file is not read each time, because a server may have thousands of failures at once.
    if (statSync(file).size > fileBytesMax) {
      const lines = (readTextIfAny(file) ?? '').split('\n');
      writeFileWhole(file, lines.slice(lines.length / 2).join('\n'));
    }
    return true;
  } catch {
    return false;
  }
}

/** Reads the stored failures, oldest first. */
export function readFailures(paths: ClusterPaths): readonly FailedOperation[] {
  const lines = readTextIfAny(fileOf(paths))?.split('\n') ?? [];
  return lines.flatMap((line) => ifPossible(() => JSON.parse(line) as FailedOperation) ?? []);
}

// Finds out why a node exited without writing exit.json: from the last lines of its output, or because
// the disk is full.

interface ExitReason {
  readonly exitCode: number;
  /** The error code, or null if Node.js itself ended the process. */
  readonly code: ErrorCode | null;
  readonly message: string;
  readonly hint: Advice;
}

/** With less free space than this, a node cannot write to its log. */
const roomBytesMin = 64 << 10;

/** How many log lines to inspect. This covers everything that Node.js prints when it runs out of memory. */
export const reasonLines = 60;

/** Finds out why the node exited. `lines` must hold at least the last `reasonLines` lines of its output. */
export function exitReason(lines: readonly string[], directory: string): ExitReason | null {
  return lastFatal(lines) ?? outOfMemory(lines) ?? fullDisk(directory);
}

/** A node that cannot write exit.json says so after its error. Normal log lines come from a later start. */
function lastFatal(lines: readonly string[]): ExitReason | null {
  return fatalLine(lines.findLast((line) => ownLine.test(line) || fatalLine(line) !== null) ?? '');
}

/**
 * Returns the last `count` lines to show. JSON error lines are left out, because they are shown as the
 * reason.
 */
export function readableLines(lines: readonly string[], count: number): readonly string[] {
  return lines.filter((line) => fatalLine(line) === null).slice(-count);
}

const memoryError = /^FATAL ERROR: .*out of memory|std::bad_alloc/;
const ownLine = /^\d{4}-\d\d-\d\dT/;

/**
 * Detects an out-of-memory crash in the node's output. An error that is followed by normal log lines is
 * ignored, because it comes from before a restart.
 */
function outOfMemory(lines: readonly string[]): ExitReason | null {
  const at = lines.findLastIndex((line) => memoryError.test(line));
  if (at === -1 || lines.slice(at).some((line) => ownLine.test(line))) return null;
  // Before it aborts, V8 prints the size of the heap after its last collections: "-> 4041.2 (4130.6) MB".
  const [, usedMb] = [...lines.join().matchAll(/-> ([\d.]+) \([\d.]+\) MB/g)].at(-1) ?? [];
  const size =
    usedMb === undefined ? 'MEGABYTES' : String(2 ** Math.ceil(Math.log2(1.9 * Number(usedMb))));
  return {
    exitCode: 128 + constants.signals.SIGABRT,
    code: null,
    message: 'it ran out of memory',
    hint: advice`start it with more: NODE_OPTIONS=--max-old-space-size=${size} ${dsys`start all`}`,
  };
}

/** A node prints `{"fatal":{"code","message","hint"}}` when it exits because of an error. */
function fatalLine(line: string): ExitReason | null {
  if (!line.startsWith('{"fatal":')) return null;
  const fatal: Record<string, string> = ifPossible(() => JSON.parse(line).fatal) ?? {};
  const { code = '', message } = fatal;
  if (!isErrorCode(code)) return null;
  return { exitCode: errorCodes[code].exit, code, message: String(message), hint: hintOf(fatal) };
}

function fullDisk(directory: string): ExitReason | null {
  if (freeBytes(directory) >= roomBytesMin) return null;
  return {
    exitCode: errorCodes['disk-full'].exit,
    code: 'disk-full',
    message: `it exited without a message; the disk with ${directory} is full`,
    hint: advice`free some space, then start the node again: ${dsys`start all`}`,
  };
}

function freeBytes(directory: string): number {
  const disk = ifPossible(() => statfsSync(directory));
  return disk === null ? Number.POSITIVE_INFINITY : disk.bavail * disk.bsize;
}

function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(errorCodes, code);
}
