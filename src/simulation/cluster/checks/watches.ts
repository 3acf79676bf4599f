// Compares what watches and scans have shown with the reference history.

import { groupId, logIndex } from '../../../core/model/ids.ts';
import type { Change } from '../../../core/model/operation.ts';
import {
  nameOfKey,
  parseCursor,
  type WatchPosition,
} from '../../../database/client/operations/watch-cursor.ts';
import { chainValue } from '../clients/keyspace-runs.ts';
import type {
  ClientRecorder,
  RecordedChange,
  RecordedScan,
  RecordedWatch,
} from '../clients/recorder.ts';
import type { References } from '../invariants/reference.ts';
import { Violation } from '../outcome.ts';
import { textOf } from '../plans/generate-operations.ts';

/** Returns the number of changes. */
export function checkWatches(
  { watches }: Pick<ClientRecorder, 'watches'>,
  references: References,
): number {
  for (const watch of watches) {
    const mistake =
      findGap(watch, references) ??
      findOvertakenKey(watch) ??
      (watch.isOrdered ? (findDividedTransaction(watch) ?? findEarlyEffect(watch)) : null);
    if (mistake !== null) throw new Violation('watch', `a watch of ${watch.prefix}* ${mistake}`);
  }
  return watches.reduce((sum, { changes }) => sum + changes.length, 0);
}

/** A scan shows each partition as it was at its cursor. Returns the number of scans. */
export function checkScans(
  { scans }: Pick<ClientRecorder, 'scans'>,
  references: References,
): number {
  for (const scan of scans) {
    const expected = expectedEntries(scan, references)?.map(describe).join(', ');
    const found = scan.entries.map(describe).join(', ');
    if (expected === undefined || expected === found) continue;
    const what = `the scan ${JSON.stringify(scan.options)} with the cursor ${scan.cursor}`;
    throw new Violation('watch', `${what} returned [${found}] instead of [${expected}]`);
  }
  return scans.length;
}

function expectedEntries({ options, cursor }: RecordedScan, references: References) {
  const { prefix = '', after = '', before = '~', reverse, limit } = options;
  const changes = listChangesUpTo(cursor, references);
  if (changes === null) return null;
  const entries = [...new Map(changes.map((each) => [each.key, each])).values()]
    .filter(
      ({ key, text }) => text !== null && key.startsWith(prefix) && key > after && key < before,
    )
    .sort((a, b) => (a.key < b.key ? -1 : 1));
  return (reverse ? entries.reverse() : entries).slice(0, limit);
}

/** A watch delivers exactly the changes between its cursors, once each. */
function findGap(
  { prefix, from, to, changes }: RecordedWatch,
  references: References,
): string | null {
  const [earlier, all] = [from, to].map((cursor) => listChangesUpTo(cursor, references));
  if (!earlier || !all) return null;
  const matching = all.filter(({ key }) => key.startsWith(prefix));
  const left = new Set(matching.map(describe)).difference(new Set(earlier.map(describe)));
  const extra = changes.map(describe).find((each) => !left.delete(each));
  if (extra !== undefined) return `got ${extra} twice, or outside its cursors ${from} and ${to}`;
  const [missing] = left;
  return missing === undefined ? null : `went from ${from} to ${to} without ${missing}`;
}

function findOvertakenKey({ changes }: RecordedWatch): string | null {
  const indexes = new Map<string, number>();
  for (const { key, index } of changes) {
    if (index < (indexes.get(key) ?? 0))
      return `got the version ${index} of ${key} after a later one`;
    indexes.set(key, index);
  }
  return null;
}

function findDividedTransaction({ changes }: RecordedWatch): string | null {
  const begun = new Set<string>();
  for (const [at, { txn }] of changes.entries()) {
    if (txn === undefined) continue;
    if (begun.has(txn) && changes[at - 1]?.txn !== txn)
      return `got another change in the middle of ${txn}`;
    begun.add(txn);
  }
  return null;
}

function findEarlyEffect({ prefix, changes }: RecordedWatch): string | null {
  const chains = new Map<string, { step: number; partsLeft: number }>();
  for (const { text } of changes) {
    const [, name, step, parts] = chainValue.exec(text ?? '') ?? [];
    // Any other watch may have begun in the middle of the chain.
    if (name === undefined || prefix === '') continue;
    const last = chains.get(name) ?? { step: 0, partsLeft: 0 };
    const due = last.partsLeft === 0 ? last.step + 1 : last.step;
    if (Number(step) !== due) return `got step ${step} of the chain ${name} before step ${due}`;
    chains.set(name, { step: due, partsLeft: (last.partsLeft || Number(parts)) - 1 });
  }
  return null;
}

/** All changes that a watch at this cursor has passed. Null if the reference history lacks some. */
function listChangesUpTo(cursor: string, references: References): RecordedChange[] | null {
  const { positions } = parseCursor(cursor, null, cursor.split('.').length);
  const passed: Change[] = [];
  for (const [at, position] of positions.entries()) {
    const last = logIndex(Math.max(position.upTo, ...position.ahead.keys()));
    const changes = references.changesBetween(groupId(at + 1), logIndex(0), last);
    if (changes === null) return null;
    passed.push(...changes.filter((_, number) => isPassed(changes, number, position)));
  }
  return passed.map(({ key, value, version }) => ({
    key,
    index: version.index,
    text: textOf(value),
  }));
}

function isPassed(changes: readonly Change[], at: number, { upTo, ahead }: WatchPosition): boolean {
  const index = changes[at]?.version.index ?? upTo;
  const last = ahead.get(index);
  if (index <= upTo || last === null) return true;
  const isLast = ({ key, version }: Change) => version.index === index && nameOfKey(key) === last;
  return last !== undefined && at <= changes.findIndex(isLast);
}

function describe({ key, index, text }: RecordedChange): string {
  return `${key} ${index} ${text}`;
}
