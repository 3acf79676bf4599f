// How a server of the user has ended: its exit status, and the lines of its log that say why.

import { statSync } from 'node:fs';
import { constants } from 'node:os';
import { readTextIfAny } from '../../foundation/atomic-files.ts';
import type { NodePaths } from '../../foundation/home/home.ts';
import { waitUntil } from '../wait-until.ts';
import { lastLines } from './logs.ts';
import { isMonitored } from './node-process.ts';
import { readPidRecord } from './processes.ts';

interface ServerExit {
  /** The exit code, or 128 plus the signal number as in a shell. Null if it is unknown. */
  readonly exitCode: number | null;
  readonly signal: string | null;
  /** Such as `ended with exit code 1`. */
  readonly text: string;
}

/**
 * How much output to read. Node.js prints whole objects after an error, and Go the stacks of all
 * goroutines.
 */
const outputBytesMax = 256 << 10;
const errorsShown = 3;
const lastShown = 5;

export function exitOf(paths: NodePaths): ServerExit {
  const exitCode = Number.parseInt(readTextIfAny(paths.exitStatus) ?? '', 10);
  if (Number.isNaN(exitCode)) return { exitCode: null, signal: null, text: 'ended' };
  const [signal = null] =
    Object.entries(constants.signals).find(([, number]) => number === exitCode - 128) ?? [];
  const text = `ended with exit code ${exitCode}${signal === null ? '' : ` (${signal})`}`;
  return { exitCode, signal, text };
}

/** Waits for the exit status, which the monitor writes a moment after the server has ended. */
export async function waitForExitStatus(paths: NodePaths): Promise<void> {
  const record = readPidRecord(paths);
  const ask = () => record === null || !isMonitored(record) || null;
  await waitUntil({ ask, everyMs: 5, timeoutMs: 5000 });
}

/** The end of what the server has written since its last start. */
export function outputOf(paths: NodePaths): readonly string[] {
  const size = statSync(paths.log, { throwIfNoEntry: false })?.size ?? 0;
  const written = size - (readPidRecord(paths)?.server?.logOffset ?? 0);
  const bytes = Math.max(0, Math.min(written, outputBytesMax));
  return lastLines(paths.log, Number.POSITIVE_INFINITY, bytes);
}

const errorPattern = /(error|exception|panic|fatal)\b[^(]*:|panicked|crashed|assertion/i;
const noisePattern = /^[\s{}[\](),^~]*$|^Node\.js v\d/;

export function namesError(line: string): boolean {
  return errorPattern.test(line);
}

/**
 * Selects the log lines to show for a failure: the last few that mention an error, each with the line after
 * it, and the last lines of the log. If there is such an error, other indented lines are left out, because
 * they are stack frames or object fields that would push the message out of sight.
 */
export function errorLines(output: readonly string[]): readonly string[] {
  const lines = output.filter((line) => !noisePattern.test(line)).map((text, at) => ({ text, at }));
  const outer = lines.filter(({ text }) => !/^\s/.test(text));
  const errors = outer.filter(({ text }) => namesError(text)).slice(-errorsShown);
  const last = (errors.length > 0 ? outer : lines).slice(-lastShown);
  const shown = new Set([...errors.flatMap(({ at }) => [at, at + 1]), ...last.map(({ at }) => at)]);
  return lines.filter(({ at }) => shown.has(at)).map(({ text }) => text);
}
