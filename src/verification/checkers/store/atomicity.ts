// Checks that transactions over several keys are atomic and isolated. The checker of transactions needs
// every written value to be unique, which ordinary programs do not ensure. So each read is matched with the
// write that it must have seen, judging by values and times, and repeated values get the line of their
// write as a label. A read that may have seen several writes is left to the check of its key.

import { firstWhere } from '../../../core/model/binary-search.ts';
import { shortened } from '../../../foundation/phrases.ts';
import type { Operation } from '../history/history.ts';
import { canonical, isList, type Json, show } from '../history/json.ts';
import { type Budget, type CheckerResult, withDoubt } from '../result.ts';
import { isolationNamed } from '../transactions/anomalies.ts';
import { checkTransactions } from '../transactions/isolation.ts';
import {
  type Access,
  endOf,
  isWrite,
  mayWrite,
  overwriteTimes,
  stepsOf,
  valuesFound,
  valueWritten,
} from './accesses.ts';

/** A key whose accesses are linearizable. */
export interface CheckedKey {
  /** The key's accesses, including the implied ones, in call order. */
  readonly accesses: readonly Access[];
  readonly initials: readonly Json[];
}

/**
 * The most edges for real-time order in the dependency graph, which needs one for each pair of operations
 * that directly follow each other. If a history needs more, it cannot be valid.
 */
const realtimeEdgesMax = 2_000_000;

/** The keys of transactions that have more than one. */
export function sharedKeys(operations: readonly Operation[]): ReadonlySet<string> {
  const keysOf = (each: Operation) => new Set(stepsOf(each).map(([, key]) => String(key)));
  const sets = operations.filter(({ f }) => f === 'txn').map(keysOf);
  return new Set(sets.filter(({ size }) => size > 1).flatMap((keys) => [...keys]));
}

export function checkAtomicity(keys: readonly CheckedKey[], budget: Budget): CheckerResult {
  const steps = new Map<Operation, Json[]>();
  let ambiguous = 0;
  for (const key of keys) ambiguous += addSteps(key, steps);
  // Drop the client names: a client of the library runs many operations at once, so only real time orders
  // them.
  const operations = [...steps]
    .map(([origin, input]) => ({ ...origin, f: 'txn', client: null, input, output: null }))
    .sort((a, b) => a.call - b.call);
  const isTimed = countRealtimeEdges(operations) <= realtimeEdgesMax;
  const isolation = isolationNamed(isTimed ? 'strict-serializable' : 'serializable');
  if (isolation === null) throw new RangeError('the isolation level does not exist');
  const options = { word: 'w', allowUnwritten: true, allowIndependent: true } as const;
  const result = checkTransactions({ ...options, operations, isolation, budget });
  const hasMatch = [...steps.values()].flat().some((step) => isList(step) && step[0] === 'r');
  const unmatched = `${ambiguous} reads match more than one write; they were checked for their own key only`;
  const doubt = isTimed
    ? ambiguous > 0 && !hasMatch && `all ${unmatched}, so write values that differ`
    : 'too many operations ran at once to check the real-time order across keys; run fewer at once';
  return { ...withDoubt(result, doubt), warnings: ambiguous > 0 && hasMatch ? [unmatched] : [] };
}

/** Adds the reads and writes of one key to their operations. Returns how many reads are ambiguous. */
function addSteps({ accesses, initials }: CheckedKey, steps: Map<Operation, Json[]>): number {
  const writes = new VisibleWrites(accesses.filter(isWrite));
  let ambiguous = 0;
  for (const access of accesses) {
    if (access.isImplied || access.outcome === 'fail' || access.f === 'read-one') continue;
    const found = valuesFound(access);
    const seen = found.length === 0 ? undefined : versionSeenBy(access, writes, initials);
    if (found.length > 0 && seen === undefined) ambiguous += 1;
    const own = [
      ...(seen === undefined ? [] : [['r', access.key, seen]]),
      ...(isWrite(access) ? [['w', access.key, writes.labelOf(access)]] : []),
    ];
    if (own.length > 0) steps.set(access.origin, [...(steps.get(access.origin) ?? []), ...own]);
  }
  return ambiguous;
}

/** Returns the label of the version that the access saw, or undefined if that is ambiguous. */
function versionSeenBy(
  access: Access,
  writes: VisibleWrites,
  initials: readonly Json[],
): Json | undefined {
  const found = valuesFound(access);
  const texts = found.map(canonical);
  const first = writes.isUntouchedAt(access)
    ? initials.filter((each) => texts.includes(canonical(each)))
    : [];
  const [write, ...others] = writes.ofValues(found, access);
  if (write === undefined) return first.length === 1 ? initialLabel(first[0] ?? null) : undefined;
  return others.length > 0 || first.length > 0 ? undefined : writes.labelOf(write);
}

function initialLabel(value: Json): Json {
  return value === null ? null : `${plain(value)} (initial)`;
}

const plain = (value: Json): string =>
  typeof value === 'string' ? shortened(value, 60) : show(value);

/** Marks what an increment without a response writes. No real value has this canonical text. */
const anyNumber = '';

/** Finds the writes whose values a key may have held during an access. */
class VisibleWrites {
  /** The writes that have ended, in call order. */
  readonly #ended: readonly Access[];
  /** For each ended write, the latest time by which its value and those of all earlier writes are gone. */
  readonly #goneBy: number[] = [];
  /** The writes without a response, by the text of their value. They may take effect at any later time. */
  readonly #open = new Map<string, Access[]>();
  readonly #overwrittenAt: (after: number) => number;
  readonly #labels = new Map<Access, Json>();

  constructor(writes: readonly Access[]) {
    this.#overwrittenAt = overwriteTimes(writes);
    this.#ended = writes.filter(({ times }) => times[1] !== null);
    for (const write of writes.filter(({ times }) => times[1] === null)) {
      const value = valueWritten(write);
      const text = value === undefined ? anyNumber : canonical(value);
      if (this.#open.get(text)?.push(write) === undefined) this.#open.set(text, [write]);
    }
    for (const write of this.#ended)
      this.#goneBy.push(Math.max(this.#goneBy.at(-1) ?? -Infinity, this.#goneAt(write)));
    const taken = new Set<string>();
    for (const write of writes) {
      const value = valueWritten(write) ?? null;
      const place = `${write.isImplied ? 'implied by ' : ''}line ${write.line}`;
      let label =
        value !== null && !taken.has(canonical(value)) ? value : `${plain(value)} (${place})`;
      while (taken.has(canonical(label))) label = `${plain(label)}'`;
      taken.add(canonical(label));
      this.#labels.set(write, label);
    }
  }

  /** Returns a label for the write that is unique within the key, and never null. */
  labelOf(write: Access): Json {
    return this.#labels.get(write) ?? '';
  }

  /** True if the key may still have had its initial value. */
  isUntouchedAt({ times: [call] }: Access): boolean {
    return this.#overwrittenAt(-Infinity) >= call;
  }

  /**
   * Returns writes of these values that the access may have seen. The list may be incomplete, because callers
   * only need to know whether there is more than one such write.
   */
  ofValues(values: readonly Json[], access: Access): readonly Access[] {
    const call = access.times[0];
    const end = endOf(access);
    const from = firstWhere(this.#goneBy, (time) => time >= call);
    const until = firstWhere(this.#ended, ({ times }) => times[0] > end);
    // Take three of each, so that two remain if one of them is the access itself.
    const open = [...values.map(canonical), anyNumber].flatMap(
      (text) => this.#open.get(text)?.slice(0, 3) ?? [],
    );
    return [
      ...this.#ended.slice(from, until).filter((each) => this.#goneAt(each) >= call),
      ...open.filter(({ times }) => times[0] <= end),
    ].filter((each) => each !== access && mayWrite(each, values));
  }

  #goneAt(write: Access): number {
    return this.#overwrittenAt(endOf(write));
  }
}

/** Counts the real-time edges that these operations would need. They must be in call order. */
function countRealtimeEdges(operations: readonly Operation[]): number {
  const returnOf = (each: Operation | undefined): number => each?.return ?? Infinity;
  const byReturn = operations.toSorted((a, b) => returnOf(a) - returnOf(b) || 0);
  // `byReturn[first]` up to `byReturn[next]` are the operations that directly precede the current call: they
  // have returned, and no other operation has both begun and returned since.
  let first = 0;
  let next = 0;
  let latestCall = -1;
  let edges = 0;
  for (const { call } of operations) {
    for (; returnOf(byReturn[next]) < call; next++)
      latestCall = Math.max(latestCall, byReturn[next]?.call ?? -1);
    while (first < next && returnOf(byReturn[first]) < latestCall) first++;
    edges += next - first;
  }
  return edges;
}
