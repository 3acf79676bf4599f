// clock.json: how far the clock of a cluster is ahead of the machine's clock (`dsys advance`).
//
// Processes are not notified of a jump. Instead, it is scheduled for a moment in the near future, and a
// process that needs the time rereads the file if its copy is too old. So all processes jump together,
// including those that were paused.

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { readTextIfAny, writeFileWhole } from '../atomic-files.ts';
import { ifPossible } from '../if-possible.ts';
import { formatJsonFile, parseJsonFile } from '../wire/json-file.ts';

interface Jump {
  /** The time of the jump, by the machine's clock. */
  readonly atMs: number;
  readonly beforeMs: number;
  readonly aheadMs: number;
}

/** How long a process may use what it has read before it reads the file again. */
const freshMs = 50;
export const noticeMs = 2 * freshMs;
const never: Jump = { atMs: 0, beforeMs: 0, aheadMs: 0 };

/** `root`: the directory of the cluster. */
export const clockFile = (root: string): string => join(root, 'clock.json');

/** Reads the most recent jump. Throws `config-invalid`. */
export function readJump(root: string): Jump {
  const path = clockFile(root);
  // Most clusters have no such file, and this is the cheapest way to find that out.
  const text = statSync(path, { throwIfNoEntry: false }) ? readTextIfAny(path) : null;
  if (text === null) return never;
  const hint = 'stop the cluster and delete the file; it then has the time of this machine again';
  const file = parseJsonFile(text, { path, hint, schema: 1 });
  const read = (name: keyof Jump): number => file.at(name).whole(0, 2 ** 48);
  return { atMs: read('atMs'), beforeMs: read('beforeMs'), aheadMs: read('aheadMs') };
}

export function writeJump(root: string, jump: Jump): void {
  writeFileWhole(clockFile(root), formatJsonFile({ schema: 1, ...jump }));
}

/** Returns a function that says how far the cluster is ahead now. Its result never gets smaller. */
export function followJumps(root: string, machineMs: () => number): () => number {
  let jump = never;
  let readAtMs = 0;
  let aheadMs = 0;
  const readIfPossible = (): Jump => {
    // Keep the last known jump. The next command that needs the file reports the error.
    return ifPossible(() => readJump(root)) ?? jump;
  };
  return () => {
    const nowMs = machineMs();
    if (Math.abs(nowMs - readAtMs) >= freshMs) [jump, readAtMs] = [readIfPossible(), nowMs];
    // A jump is never scheduled more than `noticeMs` ahead. If it seems further away, the machine's clock was
    // set back, and the jump has in fact already happened.
    const isComing = nowMs < jump.atMs && jump.atMs - nowMs <= noticeMs;
    aheadMs = Math.max(aheadMs, isComing ? jump.beforeMs : jump.aheadMs);
    return aheadMs;
  };
}
