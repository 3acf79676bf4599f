// What a cluster that was restored from a rescue must contain, according to the commands that were run.

import type { RescueReport } from '../../../src/cluster/data/rescue.ts';
import { exitCodes } from '../../../src/foundation/errors.ts';
import { groupOfKey } from '../../../src/foundation/wire/key-hash.ts';
import { partitions } from './generator.ts';
import { type Value, writesOf } from './key-model.ts';
import { type Ran, Violation } from './terminal.ts';

interface Rescued {
  /** All commands before the rescue. */
  readonly history: readonly Ran[];
  /** The nodes whose disks were not touched. */
  readonly intact: readonly string[];
  readonly report: RescueReport;
  readonly found: ReadonlyMap<string, string>;
}

/** Throws a `Violation`. Returns the number of writes at `all` that had to survive. */
export function checkRescue(rescued: Rescued): number {
  const { history, found } = rescued;
  const written = history.flatMap(({ words }) => writesOf(words).map(([key]) => key));
  for (const ran of history) checkAtomic(ran, rescued);
  return [...new Set([...written, ...found.keys()])].filter((key) => checkKey(key, rescued)).length;
}

/** Returns true if the key has a write at `all` that had to survive. */
function checkKey(key: string, rescued: Rescued): boolean {
  const valuesIn = ({ words }: Ran): Value[] =>
    writesOf(words).flatMap(([each, value]) => (each === key ? [value] : []));
  const writes = rescued.history.filter((ran) => valuesIn(ran).length > 0);
  const last = writes.findLastIndex((ran) => mustSurvive(ran, key, rescued));
  // A write with an unknown outcome may take effect after later ones.
  const possible = writes.filter(
    ({ exitCode }, at) => at >= last || exitCode === exitCodes.unknown,
  );
  const allowed = [...(last === -1 ? [null] : []), ...possible.flatMap(valuesIn)];
  const value = rescued.found.get(key) ?? null;
  if (allowed.includes(value)) return last !== -1;
  throw new Violation(`the rescued ${key} is ${value}, not one of ${JSON.stringify(allowed)}`);
}

function mustSurvive(write: Ran, key: string, { history, intact, report }: Rescued): boolean {
  if (!write.words.includes('all') || write.exitCode !== exitCodes.done) return false;
  // While no replica has moved, the acknowledgment tells who has the write, whatever the rescue reports.
  const sinceConverged = history.slice(history.findLastIndex(isConverged));
  const mayHaveMoved = !sinceConverged.includes(write) || sinceConverged.some(changesMembers);
  const acks = /\(([\w,]+)\)/.exec(write.output)?.[1]?.split(',') ?? [];
  if (!mayHaveMoved && acks.some((node) => intact.includes(node))) return true;
  const excused = [...report.lostPartitions, ...report.incompletePartitions];
  return !excused.includes(groupOfKey(key, partitions)) && report.damage.length === 0;
}

function isConverged({ words, exitCode, output }: Ran): boolean {
  return words.includes('converged') && exitCode === exitCodes.done && !output.includes('left out');
}

export function changesMembers({ words }: Ran): boolean {
  return ['join', 'leave', 'replace'].includes(words[0] ?? '');
}

function checkAtomic({ words }: Ran, { found, report }: Rescued): void {
  const keys = writesOf(words).flatMap(([key]) => (key.startsWith('txn-') ? [key] : []));
  const present = keys.filter((key) => found.has(key));
  if (present.length === 0 || present.length === keys.length) return;
  const named = [...report.partialTransactions, ...report.undecidedTransactions];
  if (named.some((each) => keys.some((key) => each.keys.includes(key)))) return;
  // Without the log, only the general warning about older transactions is possible.
  if (!report.hasWholeLogs) return;
  throw new Violation(`the rescue has only ${present} of ${keys}, and names no such transaction`);
}
