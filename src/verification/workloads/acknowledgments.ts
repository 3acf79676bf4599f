// What the acknowledged operations of a run say about the system and about its client.

import { isList } from '../checkers/history/json.ts';
import type { Recorded } from './recorder.ts';

export function isAcknowledged({ outcome }: Recorded): boolean {
  return outcome === 'ok';
}

function functionsOf({ f, input }: Recorded): readonly unknown[] {
  return f === 'txn' && isList(input) ? input.filter(isList).map(([step]) => step) : [f];
}

const reading: readonly unknown[] = ['r', 'read'];

export function reads(operation: Recorded): boolean {
  return functionsOf(operation).some((f) => reading.includes(f));
}

export function writes(operation: Recorded): boolean {
  return functionsOf(operation).some((f) => !reading.includes(f));
}

export function isAcknowledgedWrite(operation: Recorded): boolean {
  return isAcknowledged(operation) && writes(operation);
}

/** A period in microseconds, on the recorder's clock. */
export interface Period {
  readonly from: number;
  readonly until: number;
}

/** The longest time of this period in which no write was acknowledged. */
export function longestOutageMs(operations: readonly Recorded[], { from, until }: Period): number {
  const times = operations
    .filter(isAcknowledgedWrite)
    .flatMap(({ return: end }) => (end !== null && end > from && end < until ? [end] : []))
    .sort((a, b) => a - b);
  const gaps = [...times, until].map((time, at) => time - (times[at - 1] ?? from));
  return Math.round(gaps.reduce((longest, gap) => Math.max(longest, gap), 0) / 1000);
}

/** The largest number of acknowledged writes in this period of which no two overlap. */
export function countSequentialWrites(
  operations: readonly Recorded[],
  { from, until }: Period,
): number {
  const periods = operations
    .filter((each) => isAcknowledgedWrite(each) && !isTransferToItself(each))
    .map(({ call, return: end }) => ({ call, end: end ?? Infinity }))
    .sort((a, b) => a.end - b.end);
  let count = 0;
  let lastEnd = from;
  for (const { call, end } of periods) {
    if (call <= lastEnd || end >= until) continue;
    count += 1;
    lastEnd = end;
  }
  return count;
}

/** This is the only write of a workload that changes nothing. */
function isTransferToItself({ f, input }: Recorded): boolean {
  return f === 'transfer' && Object(input).from === Object(input).to;
}

export interface Downtime extends Period {
  readonly node: string;
}

export interface AnsweredWhileDown {
  readonly node: string;
  /** Writes that began and succeeded while the node was killed. */
  readonly count: number;
  /** True if reads got data in that time, as they do when a driver turns to another node. */
  readonly isRedirected: boolean;
}

/** Finds writes that a node acknowledged while it was killed. Returns null if there are none. */
export function findAnsweredWhileDown(
  operations: readonly Recorded[],
  downtimes: readonly Downtime[],
): AnsweredWhileDown | null {
  const during = operations.filter(({ node, call, return: end }) =>
    downtimes.some(
      (down) => down.node === node && down.from < call && (end ?? Infinity) < down.until,
    ),
  );
  const written = during.filter(isAcknowledgedWrite);
  const node = written[0]?.node;
  if (node === undefined) return null;
  const count = written.filter((write) => write.node === node).length;
  return { node, count, isRedirected: during.some(hasReadData) };
}

/**
 * Did the read return actual data? An adapter that swallows errors can fake an empty result, but not data.
 */
function hasReadData(operation: Recorded): boolean {
  const { f, output } = operation;
  if (!isAcknowledged(operation) || !reads(operation)) return false;
  const steps = isList(output) ? output.filter(isList) : [];
  const values =
    f === 'txn' ? steps.filter(([step]) => step === 'r').map((step) => step[2]) : [output];
  return values.some((value) =>
    typeof value === 'object' ? Object.keys(value ?? {}).length > 0 : Boolean(value),
  );
}
