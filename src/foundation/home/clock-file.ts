// clock.json: how far the time of a cluster is ahead of that of the machine (`dsys advance`).
//
// Nobody is told of a jump. It is announced for a moment in the near future, and every process that wants
// to know the time has looked at the file since then. So all of them jump together, including those that
// were paused.

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { readTextIfAny, writeFileWhole } from '../atomic-files.ts';
import { formatJsonFile, parseJsonFile } from '../wire/json-file.ts';

interface Jump {
  /** When it happens, by the clock of the machine. */
  readonly atMs: number;
  readonly beforeMs: number;
  readonly aheadMs: number;
}

/** What a process has read is good for so long. */
const freshMs = 50;
export const noticeMs = 2 * freshMs;
const never: Jump = { atMs: 0, beforeMs: 0, aheadMs: 0 };

/** `root`: the directory of the cluster. */
export const clockFile = (root: string): string => join(root, 'clock.json');

/** The latest one. Throws `config-invalid`. */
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
    try {
      return readJump(root);
    } catch {
      // The next command that needs the file reports it.
      return jump;
    }
  };
  return () => {
    const nowMs = machineMs();
    if (Math.abs(nowMs - readAtMs) >= freshMs) [jump, readAtMs] = [readIfPossible(), nowMs];
    // A jump that is further away has happened before the clock of the machine was set back.
    const isComing = nowMs < jump.atMs && jump.atMs - nowMs <= noticeMs;
    aheadMs = Math.max(aheadMs, isComing ? jump.beforeMs : jump.aheadMs);
    return aheadMs;
  };
}
