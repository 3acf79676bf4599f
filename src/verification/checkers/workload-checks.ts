// Checks of particular workloads, each in one pass over the history: counters, values that only have to
// converge, bank accounts, long forks, comments, echoes and ids.

import { count } from '../../foundation/phrases.ts';
import type { Operation } from './history/history.ts';
import { canonical, isList, isMap, type Json, type JsonMap, show } from './history/json.ts';
import { type Anomaly, type CheckerResult, resultOf, unknownResult, withDoubt } from './result.ts';
import { additiveResult, checkSetRead, findUnexpected, indexAdds, setReadOf } from './set.ts';

// Checks a counter: the value of a read must lie between the lowest and the highest value that the
// concurrent additions allow.

export function checkCounter(operations: readonly Operation[]): CheckerResult {
  const about = { model: 'counter', operations: operations.length };
  const reads = operations.filter(({ f, outcome }) => f === 'read' && outcome === 'ok');
  if (reads.length === 0)
    return unknownResult(about, 'no read completed, so there is nothing to check');
  const adds = operations.filter(({ f, outcome }) => f === 'add' && outcome !== 'fail');
  const anomalies = reads.flatMap((read) => checkBounds(read, boundsOf(read, adds)));
  const result = additiveResult(about, anomalies, { reads, adds });
  return withDoubt(result, describeHiddenLosses(reads.slice(-1), adds));
}

/**
 * A sum does not show which additions it includes. So one with an unknown outcome can stand in for an
 * acknowledged one that was lost, unless the final reads include them all. Even that proves nothing if their
 * signs differ: a lost 5 and an unknown -5 without effect give the same sum as both together.
 */
function describeHiddenLosses(
  finals: readonly Operation[],
  operations: readonly Operation[],
): string | false {
  for (const { output, line, return: end } of finals) {
    const adds = operations.filter(
      ({ f, outcome, call }) => f === 'add' && outcome !== 'fail' && call < (end ?? Infinity),
    );
    const unknown = adds.filter(({ outcome }) => outcome === 'unknown').length;
    const amounts = adds.map(({ input }) => Number(input));
    const total = amounts.reduce((sum, each) => sum + each, 0);
    const canCancel = amounts.some((each) => each < 0) && amounts.some((each) => each > 0);
    if (unknown > 0 && (canCancel || Number(output) !== total))
      return (
        `${count(unknown, 'addition')} with an unknown outcome can hide a lost one: the read on line ` +
        `${line} returned ${show(output)}; a sum does not show which additions it includes, so test a set`
      );
  }
  return false;
}

/** For a counter that only grows: true if every wrong read is too low, as a stale one would be. */
export function isOnlyStale(operations: readonly Operation[]): boolean {
  const adds = operations.filter(({ f, outcome }) => f === 'add' && outcome !== 'fail');
  return operations
    .filter(({ f, outcome }) => f === 'read' && outcome === 'ok')
    .every((read) => Number(read.output) <= boundsOf(read, adds).most);
}

interface Bounds {
  readonly least: number;
  readonly most: number;
}

function boundsOf(read: Operation, adds: readonly Operation[]): Bounds {
  let least = 0;
  let most = 0;
  for (const add of adds) {
    if (read.return !== null && add.call > read.return) continue;
    const amount = Number(add.input);
    const isDone = add.outcome === 'ok' && add.return !== null && add.return < read.call;
    least += isDone ? amount : Math.min(amount, 0);
    most += isDone ? amount : Math.max(amount, 0);
  }
  return { least, most };
}

function checkBounds(read: Operation, { least, most }: Bounds): readonly Anomaly[] {
  const value = Number(read.output);
  if (value >= least && value <= most) return [];
  const bounds = `it must lie between ${least} and ${most}`;
  const why = `the read on line ${read.line} returned ${show(read.output)}; ${bounds}`;
  return [{ name: 'impossible-count', why, story: [], witness: [read] }];
}

// Checks counters and sets that only have to converge, such as CRDTs. Reads may return old values
// until the test has ended and all replicas should be equal. Jepsen and Maelstrom mark the reads after
// that with `:final? true`. An earlier read is wrong only if no delay can explain it.

export function checkConvergingCounter(operations: readonly Operation[]): CheckerResult {
  const result = checkConverged('converging-counter', operations, checkSum, findInventedSums);
  const finals = operations.filter(({ isFinal, outcome }) => isFinal && outcome === 'ok');
  return withDoubt(result, describeHiddenLosses(finals, operations));
}

export function checkConvergingSet(operations: readonly Operation[]): CheckerResult {
  return checkConverged('converging-set', operations, checkSetRead, findInventedElements);
}

type CheckRead = (read: Operation, adds: readonly Operation[]) => readonly Anomaly[];

function checkConverged(
  model: string,
  operations: readonly Operation[],
  check: CheckRead,
  checkEarlier: (reads: readonly Operation[], adds: readonly Operation[]) => readonly Anomaly[],
): CheckerResult {
  const about = { model, operations: operations.length };
  const all = operations.filter(({ f, outcome }) => f === 'read' && outcome === 'ok');
  const reads = all.filter(({ isFinal }) => isFinal);
  const earlier = all.filter(({ isFinal }) => !isFinal);
  if (reads.length === 0)
    return unknownResult(about, 'no completed read is marked as final (:final? true)');
  const adds = operations.filter(({ f }) => f === 'add');
  const anomalies = [...reads.flatMap((read) => check(read, adds)), ...checkEarlier(earlier, adds)];
  return additiveResult(about, anomalies, { reads, adds });
}

/** A stale read may lack any of the additions that began before it returned. */
function findInventedSums(reads: readonly Operation[], adds: readonly Operation[]) {
  const possible = adds.filter(({ outcome }) => outcome !== 'fail');
  const timeOf = (each: Operation) => (each.f === 'add' ? each.call : Number(each.return));
  const bounds = { least: 0, most: 0 };
  for (const each of [...possible, ...reads].sort((a, b) => timeOf(a) - timeOf(b))) {
    if (each.f === 'add') {
      bounds[Number(each.input) < 0 ? 'least' : 'most'] += Number(each.input);
      continue;
    }
    const anomalies = checkBounds(each, bounds);
    if (anomalies.length > 0) return anomalies;
  }
  return [];
}

function findInventedElements(reads: readonly Operation[], adds: readonly Operation[]) {
  const index = indexAdds(adds);
  return reads.flatMap((read) => findUnexpected(setReadOf(read), index));
}

export function checkSum(read: Operation, adds: readonly Operation[]): readonly Anomaly[] {
  const possible = adds.filter(
    ({ outcome, call }) => outcome !== 'fail' && call < (read.return ?? Infinity),
  );
  const isDone = ({ outcome, return: end }: Operation): boolean =>
    outcome === 'ok' && end !== null && end < read.call;
  const certain = possible.filter(isDone).reduce((sum, { input }) => sum + Number(input), 0);
  const open = possible.filter((add) => !isDone(add)).map(({ input }) => Number(input));
  if (typeof read.output === 'number' && isSum(read.output - certain, open)) return [];
  const others = open.length === 0 ? '' : `, and ${open.length} more may have taken effect`;
  const at = read.node === undefined ? '' : ` at ${read.node}`;
  const found = `the final read${at} on line ${read.line} returned ${show(read.output)}`;
  const why = `${found}; the acknowledged additions add up to ${certain}${others}`;
  return [{ name: 'wrong-sum', why, story: [], witness: [read] }];
}

/** Beyond this number of possible sums, only the lowest and the highest one are compared. */
const sumsMax = 100_000;

/** Returns true if some of the numbers add up to `total`. */
function isSum(total: number, numbers: readonly number[]): boolean {
  let sums = new Set([0]);
  for (const number of numbers) {
    if (sums.size > sumsMax) return isBetweenSums(total, numbers);
    sums = new Set([...sums, ...[...sums].map((sum) => sum + number)]);
  }
  return sums.has(total);
}

function isBetweenSums(total: number, numbers: readonly number[]): boolean {
  const least = numbers.reduce((sum, each) => sum + Math.min(each, 0), 0);
  const most = numbers.reduce((sum, each) => sum + Math.max(each, 0), 0);
  return total >= least && total <= most;
}

// Checks a bank: transfers between accounts keep the total. Every read must return the same
// accounts with the same total, and no negative balance unless that is allowed.

export function checkBank(
  operations: readonly Operation[],
  { allowNegative }: { readonly allowNegative: boolean },
): CheckerResult {
  const about = { model: 'bank', operations: operations.length };
  const reads = operations.filter(({ f, outcome }) => f === 'read' && outcome === 'ok');
  const [first] = reads;
  if (first === undefined)
    return unknownResult(about, 'no read completed, so no balance could be checked');
  const expected = isMap(first.output) ? first.output : {};
  const anomalies = reads.flatMap((read) =>
    checkBalances(read, { first, expected, allowNegative }),
  );
  return resultOf(about, anomalies);
}

interface Expected {
  readonly first: Operation;
  readonly expected: JsonMap;
  readonly allowNegative: boolean;
}

function checkBalances(read: Operation, expectation: Expected): readonly Anomaly[] {
  const violation = (
    name: string,
    why: string,
    witness: readonly Operation[],
    story: readonly string[] = [],
  ): readonly Anomaly[] => [{ name, why: `the read on line ${read.line} ${why}`, story, witness }];
  const balances = read.output;
  if (!isMap(balances)) return violation('no-balances', `returned ${show(balances)}`, [read]);
  const accounts = Object.keys(balances);
  const unknownAccount = accounts.find((account) => !(account in expectation.expected));
  if (unknownAccount !== undefined)
    return violation(
      'unexpected-account',
      `returned account ${unknownAccount}, which did not exist`,
      [expectation.first, read],
    );
  const withoutNumber = accounts.find((account) => typeof balances[account] !== 'number');
  if (withoutNumber !== undefined)
    return violation('no-balance', `returned no number for account ${withoutNumber}`, [read]);
  const before = totalOf(expectation.expected);
  const after = totalOf(balances);
  if (before !== after)
    return violation('wrong-total', `adds up to ${after} instead of ${before}`, [
      expectation.first,
      read,
    ]);
  const overdrawn = accounts.find((account) => Number(balances[account]) < 0);
  if (overdrawn === undefined || expectation.allowNegative) return [];
  const why = `returned ${balances[overdrawn]} for account ${overdrawn}`;
  return violation('negative-balance', why, [read], [overdraftRule]);
}

const overdraftRule =
  'a transfer must do nothing if the balance is too low; ' +
  'if overdrafts are allowed, check the history with --allow-negative';

function totalOf(balances: JsonMap): number {
  return Object.values(balances).reduce<number>((sum, each) => sum + Number(each), 0);
}

// Checks for long forks. Each key is written once, and each read returns several keys. If two reads
// each miss a write that the other returned, they order the writes differently. Parallel snapshot
// isolation allows this, snapshot isolation does not.

interface KnownRead {
  readonly read: Operation;
  /** Canonical text of the value of each key. */
  readonly values: ReadonlyMap<string, string>;
}

export function checkLongFork(operations: readonly Operation[]): CheckerResult {
  const about = { model: 'long-fork', operations: operations.length };
  const knownReads = operations.flatMap(knownReadOf);
  if (knownReads.length < 2)
    return unknownResult(about, 'fewer than two reads completed, so there is nothing to compare');
  const anomalies: Anomaly[] = [];
  for (const [at, one] of knownReads.entries()) {
    for (const other of knownReads.slice(at + 1)) anomalies.push(...findFork(one, other));
    if (anomalies.length > 0) break;
  }
  return resultOf(about, anomalies);
}

function knownReadOf(operation: Operation): readonly KnownRead[] {
  const { f, outcome, output } = operation;
  if (f !== 'read' || outcome !== 'ok' || !isList(output)) return [];
  const values = new Map<string, string>();
  for (const step of output)
    if (isList(step)) values.set(canonical(step[1] ?? null), valueIn(step));
  return [{ read: operation, values }];
}

const valueIn = (step: readonly Json[]): string => canonical(step[2] ?? null);

/** Finds a key that was written according to `one` but not according to `other`. */
function findKeyOnlyIn(one: KnownRead, other: KnownRead): string | undefined {
  return [...one.values.keys()].find(
    (key) => one.values.get(key) !== 'null' && other.values.get(key) === 'null',
  );
}

function findFork(one: KnownRead, other: KnownRead): readonly Anomaly[] {
  const first = findKeyOnlyIn(one, other);
  const second = findKeyOnlyIn(other, one);
  if (first === undefined || second === undefined) return [];
  const saw = `found key ${first} written but not key ${second}`;
  const opposite = `the read on line ${other.read.line} found the opposite`;
  const why = `the read on line ${one.read.line} ${saw}; ${opposite}`;
  return [{ name: 'long-fork', why, story: [], witness: [one.read, other.read] }];
}

// Checks inserts and reads of all rows: a read that returns an insert must also return every insert
// that was acknowledged before that one started. This follows from strict serializability.

export function checkComments(operations: readonly Operation[]): CheckerResult {
  const about = { model: 'comments', operations: operations.length };
  const reads = operations.filter(
    ({ f, outcome, output }) => f === 'read' && outcome === 'ok' && isList(output),
  );
  if (reads.length === 0)
    return unknownResult(about, 'no read completed, so there is nothing to check');
  const writes = operations.filter(({ f, outcome }) => f === 'write' && outcome !== 'fail');
  return resultOf(
    about,
    reads.flatMap((read) => findMissing(read, writes)),
  );
}

function findMissing(read: Operation, writes: readonly Operation[]): readonly Anomaly[] {
  const seen = new Set(isList(read.output) ? read.output.map(canonical) : []);
  const isSeen = ({ input }: Operation): boolean => seen.has(canonical(input));
  const newest = writes
    .filter(isSeen)
    .reduce<Operation | null>(
      (last, each) => (last === null || each.call > last.call ? each : last),
      null,
    );
  if (newest === null) return [];
  const gap = writes.find(
    (each) => !isSeen(each) && each.outcome === 'ok' && (each.return ?? Infinity) < newest.call,
  );
  if (gap === undefined) return [];
  const late = canonical(newest.input);
  const early = canonical(gap.input);
  const saw = `returned ${late} but not ${early}`;
  const why = `the read on line ${read.line} ${saw}, which was acknowledged before ${late} was called`;
  return [{ name: 'missing-comment', why, story: [], witness: [gap, newest, read] }];
}

export function checkEchoes(operations: readonly Operation[]): CheckerResult {
  const anomalies = operations.flatMap((each) => {
    const { input, output, outcome } = each;
    // Maelstrom records the whole body of the response.
    const echo = isMap(output) && output.type === 'echo_ok' ? (output.echo ?? null) : output;
    if (outcome !== 'ok' || canonical(echo) === canonical(input)) return [];
    const why = `the echo of ${show(input)} was ${show(echo)}`;
    return [{ name: 'wrong-echo', why, story: [], witness: [each] }];
  });
  return resultOf({ model: 'echo', operations: operations.length }, anomalies);
}

export function checkUniqueIds(operations: readonly Operation[]): CheckerResult {
  const about = { model: 'unique-ids', operations: operations.length };
  const given = new Map<string, Operation>();
  for (const each of operations.filter(({ outcome }) => outcome === 'ok')) {
    const { output: id, line } = each;
    const first = given.get(canonical(id));
    given.set(canonical(id), each);
    if (first === undefined) continue;
    if (typeof id === 'number' && Math.abs(id) > Number.MAX_SAFE_INTEGER)
      return unknownResult(about, `the id on line ${line} has too many digits to be compared`);
    const why = `the id ${show(id)} was given out twice`;
    return resultOf(about, [{ name: 'duplicate-id', why, story: [], witness: [first, each] }]);
  }
  return resultOf(about, []);
}
