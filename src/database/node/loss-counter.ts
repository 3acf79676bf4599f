// Counts the operations that a rule of `dsys clients lose` matches, across all processes of a cluster. Each
// process appends a line to a shared file and reads the new lines. Their order shows who was first, without
// a lock.

import { randomUUID } from 'node:crypto';
import { closeSync, constants, fstatSync, openSync, readSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import type { LossRule } from '../../foundation/faults/fault.ts';
import { tallyFileOf } from '../../foundation/faults/file.ts';
import { type LossCounter, Losses } from '../../foundation/faults/losses.ts';

/** `home`: the directory of the cluster. */
export function lossesIn(home: string): Losses {
  return new Losses((rule) => counterIn(home, rule));
}

export function counterIn(home: string, rule: LossRule): LossCounter {
  const path = join(home, tallyFileOf(rule));
  const { times } = rule;
  const hit = new Set<string>();
  let readBytes = 0;
  return (identity = randomUUID()) => {
    const line = encodeURIComponent(identity);
    if (hit.has(line) || hit.size >= times) return hit.has(line);
    for (const each of appendAndRead(path, line, readBytes)) {
      readBytes += each.length + 1;
      if (hit.size < times) hit.add(each);
    }
    return hit.has(line);
  };
}

/** Appends a line to the file, and returns all complete lines from `position` on. */
function appendAndRead(path: string, line: string, position: number): string[] {
  let file: number | undefined;
  try {
    file = openSync(path, constants.O_RDWR | constants.O_APPEND);
    writeSync(file, `${line}\n`);
    const bytes = Buffer.alloc(fstatSync(file).size - position);
    readSync(file, bytes, { position });
    return bytes.toString().split('\n').slice(0, -1);
  } catch {
    // If the operation cannot be counted, it is not dropped, and the rule is reported as never having
    // matched.
    return [];
  } finally {
    if (file !== undefined) closeSync(file);
  }
}
