// Checks whether a history is linearizable (Herlihy & Wing 1990). Linearizability is local: a
// history is linearizable if the operations on each object are, so the objects are checked one by
// one, the smallest first. A violation is reduced to few operations before it is explained.

import { firstWhere } from '../../../core/model/binary-search.ts';
import type { Conventions, Operation } from '../history/history.ts';
import { canonical, type Json, show } from '../history/json.ts';
import {
  type Anomaly,
  type Budget,
  type CheckerResult,
  resultOf,
  stepBudget,
  unknownResult,
  validResult,
  within,
} from '../result.ts';
import type { ModelEntry, ObjectKind } from './model.ts';
import { observedBy, writtenBy } from './register.ts';
import { findLinearization } from './search.ts';

interface LinearizabilityOptions {
  readonly kind: ObjectKind;
  readonly operations: readonly Operation[];
  readonly conventions: Conventions;
  readonly budget: Budget;
}

export function checkLinearizability(options: LinearizabilityOptions): CheckerResult {
  const relevant = options.operations.filter((each) =>
    options.kind.says(each, options.conventions),
  );
  const about = { model: options.kind.name, operations: options.operations.length };
  const gaveUp: string[] = [];
  for (const [key, operations] of byKey(relevant)) {
    const checked = checkObject(operations, options);
    if (checked.kind === 'valid') continue;
    if (checked.kind === 'gave-up') gaveUp.push(describeGaveUp(key, operations.length, checked));
    else {
      const failed = options.operations.filter(
        (each) => each.key === key && each.outcome === 'fail',
      );
      return resultOf(about, [explainViolation({ ...checked, key, kind: options.kind, failed })]);
    }
  }
  if (gaveUp.length > 0) return unknownResult(about, gaveUp.join('; '));
  if (relevant.some(({ outcome }) => outcome === 'ok')) return validResult(about);
  return { ...validResult(about), why: 'no operation completed, so there is nothing to check' };
}

/** The operations of each key, the key with the fewest operations first. */
export function byKey(
  operations: readonly Operation[],
): readonly (readonly [string | null, readonly Operation[]])[] {
  const keys = Map.groupBy(operations, ({ key }) => key);
  return [...keys].sort(([, a], [, b]) => a.length - b.length);
}

type ObjectResult =
  | { readonly kind: 'valid' }
  | { readonly kind: 'gave-up'; readonly why: 'time' | 'memory'; readonly steps: number }
  | {
      readonly kind: 'violation';
      readonly all: readonly Operation[];
      readonly initial: Json;
      readonly witness: readonly Operation[];
      readonly deepest: readonly Operation[];
      readonly reached: string;
    };

/**
 * Sets the budget of the short search that is tried first: one budget check for every 32 operations. A search
 * checks its budget every 1,024 steps, so this allows 32 steps for each operation.
 */
const operationsPerQuestion = 32;

/** Valid if the operations are linearizable for one of the possible initial values. */
function checkObject(
  operations: readonly Operation[],
  options: LinearizabilityOptions,
): ObjectResult {
  const entries: readonly ModelEntry[] = operations.map((operation) => ({
    operation,
    isRelaxed: false,
  }));
  let gaveUp: ObjectResult | null = null;
  for (const initial of options.conventions.initials) {
    const problem = options.kind.problemOf(entries, initial);
    const { shortcut } = options.kind;
    if (shortcut !== undefined) {
      // Try a brief search first: for most valid histories, it is faster than the shortcut.
      const brief = within(options.budget, Math.ceil(operations.length / operationsPerQuestion));
      if (findLinearization(problem, brief).kind === 'linearizable') return { kind: 'valid' };
      if (shortcut(operations, initial)) continue;
    }
    const finding = findLinearization(problem, options.budget);
    if (finding.kind === 'linearizable') return { kind: 'valid' };
    if (finding.kind === 'gave-up') gaveUp = finding;
    else if (options.kind.isIndivisible) return blockedOrder(operations, finding.deepest, initial);
  }
  return gaveUp ?? smallestViolation(entries, options);
}

/** How many operations to show before the one that is blocked. More would not help the reader. */
const shownBefore = 3;

/** Shows the end of the longest valid order, and the operation that should have come next. */
function blockedOrder(
  all: readonly Operation[],
  order: readonly number[],
  initial: Json,
): ObjectResult {
  const done = new Set(order);
  const deepest = order.flatMap((at) => all[at] ?? []);
  const [next] = all
    .filter((each, at) => !done.has(at) && each.outcome !== 'unknown')
    .sort((a, b) => (a.return ?? Infinity) - (b.return ?? Infinity));
  const witness = [...deepest.slice(-shownBefore), ...(next === undefined ? [] : [next])];
  return { kind: 'violation', all, initial, witness, deepest, reached: '' };
}

function smallestViolation(
  entries: readonly ModelEntry[],
  options: LinearizabilityOptions,
): ObjectResult {
  const { budget, kind, conventions } = options;
  const all = entries.map(({ operation }) => operation);
  const initial = likelyInitial(all, conventions.initials);
  const found = kind.shortcut?.(all, initial);
  if (found) return { kind: 'violation', all, initial, witness: found, deepest: [], reached: '' };
  const violation = minimalViolation(entries, { kind, initial, budget });
  const { intervals, model } = kind.problemOf(violation.entries, initial);
  const state = violation.deepest.reduce(
    (before, at) => model.step(before, intervals[at]?.kind ?? 0),
    model.initial,
  );
  return {
    kind: 'violation',
    all,
    initial,
    witness: violation.entries.filter(isStrict).map(({ operation }) => operation),
    deepest: violation.deepest.flatMap((at) => violation.entries[at]?.operation ?? []),
    reached: model.describe(state),
  };
}

/**
 * Picks the initial value for the explanation, preferring one that was read, because that is closer to what
 * happened.
 */
function likelyInitial(all: readonly Operation[], initials: readonly Json[]): Json {
  const read = new Set(all.flatMap((each) => observedBy(each) ?? []).map(canonical));
  return initials.find((each) => each !== null && read.has(canonical(each))) ?? initials[0] ?? null;
}

function describeGaveUp(
  key: string | null,
  operations: number,
  { why, steps }: { readonly why: 'time' | 'memory'; readonly steps: number },
): string {
  const where = key === null ? '' : ` of key ${show(key)}`;
  const what = why === 'time' ? 'time' : 'memory';
  const effort = `${operations} operations${where} after ${steps} steps`;
  return `gave up on ${effort}: the ${what} limit was reached`;
}

// Reduces a violation to few operations. Each step removes a read or relaxes another operation, so
// that it may take effect between call and return, or never. What remains is therefore a violation
// of the original history, too.

interface Violation {
  /**
   * The operations of the violation. Those that are not marked `isRelaxed` contradict each other. The relaxed
   * ones may or may not have taken effect, and neither choice resolves the contradiction.
   */
  readonly entries: readonly ModelEntry[];
  /** The longest valid order, as positions in `entries`. */
  readonly deepest: readonly number[];
}

interface ReductionOptions {
  readonly kind: ObjectKind;
  readonly initial: Json;
  readonly budget: Budget;
}

/** The budget of one attempt, in calls of `isOver`. */
const questionsPerAttempt = 48;
/**
 * The budget of all attempts together. It is small because the verdict is already known, and the attempts
 * only shorten its explanation.
 */
const questionsInAll = 3000;

/** Returns the smallest violation found within the budget. `entries` must be a violation. */
function minimalViolation(entries: readonly ModelEntry[], outer: ReductionOptions): Violation {
  const options = { ...outer, budget: stepBudget(questionsInAll, outer.budget.memoryBytesMax) };
  let current = shortestPrefix(entries, options);
  for (let size = current.length; size >= 1; size = Math.floor(size / 2))
    current = withoutChunks(current, size, options);
  for (let before = Infinity; current.length < before;) {
    before = current.length;
    current = withoutChunks(current, 1, options);
  }
  return { entries: current, deepest: deepestOf(current, options) };
}

function search(
  entries: readonly ModelEntry[],
  options: ReductionOptions,
): ReturnType<typeof findLinearization> {
  const problem = options.kind.problemOf(entries, options.initial);
  return findLinearization(problem, within(options.budget, questionsPerAttempt));
}

function isViolation(entries: readonly ModelEntry[], options: ReductionOptions): boolean {
  return search(entries, options).kind === 'violation';
}

function deepestOf(entries: readonly ModelEntry[], options: ReductionOptions): readonly number[] {
  const finding = search(entries, options);
  return finding.kind === 'violation' ? finding.deepest : [];
}

/** Cuts the history after the first return at which it already was a violation. */
function shortestPrefix(
  entries: readonly ModelEntry[],
  options: ReductionOptions,
): readonly ModelEntry[] {
  const returns = entries
    .flatMap(({ operation }) => (operation.return === null ? [] : [operation.return]))
    .sort((a, b) => a - b);
  const until = (at: number) => prefix(entries, at, options.kind);
  const first = firstWhere(returns.slice(0, -1), (at) => isViolation(until(at), options));
  const found = until(returns[first] ?? 0);
  return isViolation(found, options) ? found : entries;
}

function prefix(
  entries: readonly ModelEntry[],
  until: number,
  kind: ObjectKind,
): readonly ModelEntry[] {
  return entries
    .filter(({ operation }) => operation.call < until)
    .map((entry) => ((entry.operation.return ?? until) > until ? relaxed(entry) : entry))
    .filter((entry) => !(entry.isRelaxed && kind.isReadOnly(entry.operation)));
}

function isStrict({ operation, isRelaxed }: ModelEntry): boolean {
  return !isRelaxed && operation.outcome !== 'unknown';
}

const relaxed = (entry: ModelEntry): ModelEntry => ({ ...entry, isRelaxed: true });

/** Removes or relaxes `size` strict entries at a time, wherever the rest is still a violation. */
function withoutChunks(
  entries: readonly ModelEntry[],
  size: number,
  options: ReductionOptions,
): readonly ModelEntry[] {
  let current = entries;
  const strict = entries.filter(isStrict);
  for (let at = 0; at < strict.length; at += size) {
    if (options.budget.isOver()) return current;
    const chunk = new Set(strict.slice(at, at + size).map(({ operation }) => operation));
    const weaker = current.flatMap((entry) => {
      if (!chunk.has(entry.operation)) return [entry];
      return options.kind.isReadOnly(entry.operation) ? [] : [relaxed(entry)];
    });
    if (isViolation(weaker, options)) current = weaker;
  }
  return current;
}

// Explains why the operations of a witness contradict each other. Known patterns, such as a stale
// read, are named. Otherwise the explanation is the longest valid order and the operations that
// cannot follow it.

interface ExplainedViolation {
  readonly kind: ObjectKind;
  readonly key: string | null;
  /** All operations on the object. */
  readonly all: readonly Operation[];
  /** The operations that are reported to have had no effect. */
  readonly failed: readonly Operation[];
  readonly initial: Json;
  readonly witness: readonly Operation[];
  readonly deepest: readonly Operation[];
  /** The state after `deepest`. */
  readonly reached: string;
}

/** If many operations wrote the value that was read, only this many are shown. */
const writersMax = 4;

function explainViolation(violation: ExplainedViolation): Anomaly {
  const where = violation.key === null ? '' : `key ${show(violation.key)}: `;
  const isRegister = violation.kind.name === 'register';
  const witness = isRegister ? withWrites(violation) : violation.witness;
  const story = detailsOf(violation);
  const aborted = isRegister ? explainAbortedRead(violation) : null;
  if (aborted !== null) return { ...aborted, why: `${where}${aborted.why}` };
  for (const [name, explain] of Object.entries(isRegister ? registerPatterns : otherPatterns)) {
    const why = explain(violation);
    if (why !== null) return { name, why: `${where}${why}`, story, witness };
  }
  const many = witness.length === 1 ? 'the operation' : `the ${witness.length} operations`;
  const why = `${where}no order of ${many} below explains all results`;
  return { name: 'not-linearizable', why, story, witness };
}

const registerPatterns = {
  'unwritten-read': explainUnwrittenValue,
  'stale-read': explainStaleRead,
};
const otherPatterns = { 'not-linearizable': explainBlocked, 'two-holders': explainDoubleAcquire };

/** Detects a value that only a failed write has written. Often the test has recorded a timeout wrongly. */
function explainAbortedRead(violation: ExplainedViolation): Anomaly | null {
  const [read] = violation.witness;
  if (read === undefined || explainUnwrittenValue(violation) === null) return null;
  const value = observedBy(read) ?? null;
  const write = violation.failed.findLast(
    (each) =>
      each.call < (read.return ?? 0) && isSame(writtenBy({ ...each, outcome: 'ok' }), value),
  );
  if (write === undefined) return null;
  return {
    name: 'aborted-read',
    why: `${clientOf(read)} read ${show(value)}, but its write on line ${write.line} is recorded as failed`,
    story: ['if that write timed out, its outcome is unknown: record it as info instead of fail'],
    witness: [write, read],
  };
}

/**
 * Adds the writes of the values that the witness read. Without them the explanation is hard to
 * follow.
 */
function withWrites({ witness, all }: ExplainedViolation): readonly Operation[] {
  if (witness.length > explainedMax) return witness;
  const shown = new Set(witness);
  for (const read of witness) {
    const value = observedBy(read);
    const writers = all.filter(
      (each) => isSame(writtenBy(each), value) && each.call < (read.return ?? each.call),
    );
    if (!writers.some((each) => shown.has(each)))
      for (const each of writers.slice(-writersMax)) shown.add(each);
  }
  return [...shown].sort((a, b) => a.call - b.call);
}

function explainBlocked({ kind, witness }: ExplainedViolation): string | null {
  const blocked = witness.at(-1);
  if (!kind.isIndivisible || blocked === undefined) return null;
  return `no possible state explains the response to ${clientOf(blocked)}: ${kind.show(blocked)}`;
}

/** Detects that two clients held a lock at once, because it was acquired too often for its releases. */
function explainDoubleAcquire({ kind, witness, all }: ExplainedViolation): string | null {
  if (kind.name !== 'mutex') return null;
  const acquired = witness.filter(({ f }) => f === 'acquire');
  const until = Math.max(...acquired.map((each) => each.return ?? 0));
  const released = all.filter(({ f, call }) => f === 'release' && call < until);
  if (acquired.length <= released.length + 1) return null;
  const counts = `acquired ${acquired.length} times and released at most ${released.length} times`;
  return `two clients held the lock at once: it was ${counts} until then`;
}

const isSame = (a: Json | undefined, b: Json | undefined): boolean =>
  a !== undefined && b !== undefined && canonical(a) === canonical(b);

const clientOf = ({ client }: Operation): string =>
  client === null ? 'a client' : `client ${client}`;

/** Detects a value that was read before it can have been written. */
function explainUnwrittenValue({ witness, all, initial }: ExplainedViolation): string | null {
  const [read] = witness;
  if (read === undefined || witness.length !== 1) return null;
  const value = observedBy(read);
  if (value === undefined || isSame(value, initial)) return null;
  if (all.some(({ f }) => f === 'append')) return null;
  const writers = all.filter((each) => isSame(writtenBy(each), value) && each !== read);
  if (writers.length === 0) return `${clientOf(read)} read ${show(value)}, which was never written`;
  return `${clientOf(read)} read ${show(value)} before any write of it had started`;
}

/** The largest witness that is searched for patterns. In a larger one, they would be too hard to follow. */
const explainedMax = 60;

/** Detects an old value that was read after a newer one had replaced it. */
function explainStaleRead({ witness, all, initial }: ExplainedViolation): string | null {
  if (witness.length > explainedMax) return null;
  for (const read of witness) {
    const value = observedBy(read);
    if (value === undefined || all.some(({ f }) => f === 'append')) continue;
    const replacer = witness.find(
      (each) => each !== read && replaces(each, { value, read, all, initial }),
    );
    if (replacer === undefined) continue;
    const next = show(writtenBy(replacer) ?? observedBy(replacer) ?? null);
    const how = writtenBy(replacer) === undefined ? 'had been read' : 'had been written';
    return `${clientOf(read)} read the old value ${show(value)} after ${next} ${how} (stale read)`;
  }
  return null;
}

interface StaleReadCase {
  readonly value: Json;
  readonly read: Operation;
  readonly all: readonly Operation[];
  readonly initial: Json;
}

/**
 * Does the operation `each` prove that `value` was outdated when `read` began? It does if it wrote or read a
 * different value after all writes of `value` had finished, and before `read` was called.
 */
function replaces(each: Operation, { value, read, all, initial }: StaleReadCase): boolean {
  const next = writtenBy(each) ?? observedBy(each);
  const isBefore = each.outcome === 'ok' && (each.return ?? Infinity) < read.call;
  if (!isBefore || next === undefined || isSame(next, value)) return false;
  const writers = all.filter(
    (one) => isSame(writtenBy(one), value) && one.call < (read.return ?? 0),
  );
  if (writers.length === 0) return isSame(value, initial);
  return writers.every((one) => one.return !== null && one.return < each.call);
}

function detailsOf({
  kind,
  witness,
  deepest,
  reached,
  initial,
}: ExplainedViolation): readonly string[] {
  const rest = witness.filter((each) => !deepest.includes(each));
  const begins = kind.name === 'register' ? [`the initial value is ${show(initial)}`] : [];
  const [next] = rest;
  if (deepest.length === 0 || next === undefined) return begins;
  const order = listOf(deepest.slice(-listMax), kind);
  return [
    ...begins,
    `longest valid order: ${order}${reached === '' ? '' : `; the state is then ${reached}`}`,
    `cannot follow: ${listOf(rest.slice(0, listMax), kind)}`,
  ];
}

const listMax = 8;

function listOf(operations: readonly Operation[], kind: ObjectKind): string {
  return operations.map((each) => `${kind.show(each)} (${clientOf(each)})`).join(', ');
}
