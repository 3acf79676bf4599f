// Chooses the faults that concern the operations of a violation, and says how each relates to them. It is
// for runs whose messages are not recorded, where only the times can connect a fault with an operation.

import { shortened } from '../../foundation/phrases.ts';
import { timeOf } from '../../foundation/units.ts';
import type { Clue, WitnessOperation } from '../event.ts';
import { lastOf, startOf } from '../verdict.ts';
import type { Outage } from './outages.ts';

export interface Suspect {
  readonly outage: Outage;
  /** For example `It overlaps add 3.` */
  readonly relation: string;
}

export interface Suspects {
  readonly chosen: readonly Suspect[];
  /** True if some fault was active during the operations, or while the data went wrong. */
  readonly overlaps: boolean;
  /** The number of further suspects that were left out. */
  readonly more: number;
}

export type Told = WitnessOperation & Partial<Pick<Clue, 'role' | 'remark'>>;

const suspectsMax = 5;
/** A fault is recorded slightly after it begins, so times are compared with this tolerance. */
const toleranceMs = 5;
/** For this long after a fault, servers may still reconnect, retry requests and change leaders. */
const recoveryMs = 3000;
const nameLengthMax = 40;

/** Chooses the faults that may have caused a violation. `operations` must be in call order, and not empty. */
export function suspectsAmong(all: readonly Outage[], operations: readonly Told[]): Suspects {
  const [right, wrong] = ['right', 'wrong'].map((role) => operations.find((e) => e.role === role));
  const writes = operations.filter(({ role }) => role === 'write');
  // Use as few operations as possible, because a long list of them overlaps almost every fault. If a read was
  // wrong, use only the writes and that read, since later faults cannot be the cause.
  const clues = operations.filter(({ role }) => role !== undefined);
  const involved = wrong ? [...writes, wrong] : clues.length > 0 ? clues : operations;
  const last = wrong ?? lastOf(involved);
  const past = all.filter(({ start }) => start.t <= (last?.t ?? 0) + toleranceMs);
  const between =
    right && wrong ? activeIn(past, startOf(right), wrong.t).map(as(betweenReads)) : [];
  const during = [0, toleranceMs].flatMap((ms) =>
    involved.flatMap((each) =>
      activeIn(past, startOf(each), each.t + ms).map(as(`It overlaps ${nameOf(each)}.`)),
    ),
  );
  const active = distinct([...between, ...during]);
  const sources = writes.length > 0 ? writes : involved.filter((each) => each !== last).slice(-2);
  // Consider faults after the write only if no read has seen the write. Skip them too if there is a wrong
  // read, and some fault was active during the operations.
  const needsLater = right === undefined && (wrong === undefined || active.length === 0);
  const later = needsLater ? sources.flatMap((each) => faultsAfter(past, each, operations)) : [];
  const found = distinct([...active, ...later]);
  const suspects = distinct([...found, ...recentFault(past, last, found)]);
  return {
    chosen: suspects.slice(0, suspectsMax),
    overlaps: active.length > 0,
    more: Math.max(0, suspects.length - suspectsMax),
  };
}

const betweenReads = 'It was active between the last right read and the first wrong one.';

function activeIn(outages: readonly Outage[], from: number, until: number): readonly Outage[] {
  return outages.filter(({ start, end }) => start.t <= until && (end === null || end.t >= from));
}

/**
 * Returns up to two suspects after the operation: the first fault of any kind, and the first that stops an
 * involved node, which may then lose data.
 */
function faultsAfter(
  past: readonly Outage[],
  operation: Told,
  all: readonly Told[],
): readonly Suspect[] {
  const later = past.filter(({ start }) => start.t > operation.t);
  const stops = later.filter(
    ({ start }) =>
      start.event.kind === 'condition' &&
      start.event.condition !== 'paused' &&
      all.some(({ node }) => node === start.from),
  );
  const name = nameOf(operation);
  return [
    ...later.slice(0, 1).map(as(`It is the first fault after ${name}.`)),
    ...stops.slice(0, 1).map(as(`It is the first stop of an involved node after ${name}.`)),
  ];
}

/**
 * The last fault that ended before the violation became visible. If there are other suspects, it is
 * returned only if it is recent and not among them.
 */
function recentFault(
  past: readonly Outage[],
  last: Told | undefined,
  found: readonly Suspect[],
): readonly Suspect[] {
  if (last === undefined || (last.role === 'result' && found.length > 0)) return [];
  const agoOf = ({ end }: Outage): number => startOf(last) - (end?.t ?? Number.POSITIVE_INFINITY);
  const [latest] = past.filter((each) => agoOf(each) > 0).sort((a, b) => agoOf(a) - agoOf(b));
  if (latest === undefined) return [];
  const isNew = found.every(({ outage }) => outage.start.text !== latest.start.text);
  if (found.length > 0 && (!isNew || agoOf(latest) > recoveryMs)) return [];
  const ago = timeOf(Math.ceil(agoOf(latest)));
  return [{ outage: latest, relation: `It had ended ${ago} before ${nameOf(last)}.` }];
}

function as(relation: string): (outage: Outage) => Suspect {
  return (outage) => ({ outage, relation });
}

function distinct(suspects: readonly Suspect[]): readonly Suspect[] {
  return suspects.filter(
    ({ outage }, at) => suspects.findIndex((other) => other.outage === outage) === at,
  );
}

/** For example `add 3`, or `the read on line 57`. */
function nameOf({ what, text, line, role }: Told): string {
  if (what === 'read' || (role !== undefined && role !== 'write'))
    return `the read on line ${line}`;
  if (what === 'txn' && role === undefined) return `the transaction on line ${line}`;
  return shortened(text.replace(/ → .*/, ''), nameLengthMax);
}
