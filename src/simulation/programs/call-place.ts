// Identifies a call of `simulate` by the source lines that made it. This is for test runners that do not
// expose the test's name, where a call's number would change whenever a test is added above it.

import { readLines } from '../../timeline/source-lines.ts';
import { framesIn, stackHere } from '../guest/source-locations.ts';
import { shortHash } from '../search/fingerprints.ts';
import type { CallPlace } from '../search/replay-file.ts';

export interface NotedPlace extends CallPlace {
  /** True if the files of this call still have all these lines. */
  readonly hasLines: (lines: readonly string[]) => boolean;
}

const calls = new Map<string, number>();

/** Records the source lines of the current call, and how many calls have come from them. */
export function notePlace(): NotedPlace {
  const frames = framesIn(stackHere()).filter(({ owner }) => owner === 'user');
  const files = new Map(frames.map(({ path }) => [path, readLines(path)]));
  const lines = frames.map(({ path, line }) => hashOf(files.get(path)?.[line - 1] ?? ''));
  const call = (calls.get(lines.join()) ?? 0) + 1;
  calls.set(lines.join(), call);
  const hasLines = (wanted: readonly string[]): boolean => {
    const present = new Set([...files.values()].flat().map(hashOf));
    return wanted.every((line) => present.has(line));
  };
  return { lines, call, hasLines };
}

/**
 * Is this the wanted call? Null if its source lines have been edited, so only the call's number can decide.
 */
export function isAtPlace(here: NotedPlace, wanted: CallPlace): boolean | null {
  if (here.lines.join() === wanted.lines.join()) return here.call === wanted.call;
  return here.hasLines(wanted.lines) ? false : null;
}

function hashOf(line: string): string {
  return shortHash(line.trim(), 8);
}
