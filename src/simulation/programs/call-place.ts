// Recognizes a call of `simulate` by the lines of source code that have made it. This is for test runners
// that do not tell the name of the test, where the number of a call changes when a test is added above it.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { framesIn, stackHere } from '../runtime/source-locations.ts';
import type { CallPlace } from '../search/replay-file.ts';

export interface NotedPlace extends CallPlace {
  /** True if the files of this call still have all these lines. */
  readonly hasLines: (lines: readonly string[]) => boolean;
}

const calls = new Map<string, number>();

/** Counts the call. */
export function notePlace(): NotedPlace {
  const frames = framesIn(stackHere()).filter(({ owner }) => owner === 'user');
  const files = new Map(frames.map(({ path }) => [path, linesOf(path)]));
  const lines = frames.map(({ path, line }) => hashOf(files.get(path)?.[line - 1] ?? ''));
  const call = (calls.get(lines.join()) ?? 0) + 1;
  calls.set(lines.join(), call);
  const hasLines = (wanted: readonly string[]): boolean => {
    const present = new Set([...files.values()].flat().map(hashOf));
    return wanted.every((line) => present.has(line));
  };
  return { lines, call, hasLines };
}

/** null: the lines of `wanted` have been edited, so only the number of the call can tell. */
export function isAtPlace(here: NotedPlace, wanted: CallPlace): boolean | null {
  if (here.lines.join() === wanted.lines.join()) return here.call === wanted.call;
  return here.hasLines(wanted.lines) ? false : null;
}

function linesOf(path: string): readonly string[] {
  try {
    return readFileSync(path, 'utf8').split('\n');
  } catch {
    // Code that was evaluated has no file.
    return [];
  }
}

function hashOf(line: string): string {
  return createHash('sha256').update(line.trim()).digest('hex').slice(0, 8);
}
