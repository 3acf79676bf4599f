// Checks what ordinary programs did to a key-value store: reads, writes, increments, values with a TTL,
// and transactions, each possibly without a response.
//
//   operations ─► accesses of each key ─► + expiries, + unrecorded writes ─► linearizable? ─┐
//                                                                                           ▼
//                                           keys that share a transaction ─► strict serializable?
//
// The first step is exact. The second finds only violations that are certain, as Elle does.

import { ranked } from '../history/formats.ts';
import type { Conventions, Operation } from '../history/history.ts';
import { canonical, type Json, show } from '../history/json.ts';
import { checkLinearizability } from '../linearizability/linearizability.ts';
import type { ObjectKind } from '../linearizability/model.ts';
import { register } from '../linearizability/register.ts';
import {
  type Anomaly,
  type Budget,
  type CheckerResult,
  resultOf,
  unknownResult,
  withDoubt,
  within,
} from '../result.ts';
import {
  type Access,
  accessesByKey,
  endOf,
  isWrite,
  mayWrite,
  stepsOf,
  valuesFound,
} from './accesses.ts';
import { type CheckedKey, checkAtomicity, sharedKeys } from './atomicity.ts';
import { counter, counterByVersions } from './counter.ts';
import { expiriesOf, keepsTtl } from './expiries.ts';
import {
  type Assumptions,
  assumptionsOf,
  firstWritesOf,
  type UnwrittenValue,
} from './unrecorded.ts';

const beyondRegisters = ['incr', 'txn', 'read-one'];
export const storeFunctions = ['read', 'write', 'cas', 'delete', ...beyondRegisters];

export function needsStoreCheck({ f, expires }: Operation): boolean {
  return expires !== undefined || beyondRegisters.includes(f);
}

interface StoreOptions {
  readonly conventions: Conventions;
  /** True if keys may have had values before the history, and other clients may have written. */
  readonly allowUnwritten: boolean;
  /** True if the user has said that other clients write. Otherwise a node may have invented their values. */
  readonly hasOtherWriters: boolean;
  readonly budget: Budget;
}

const twoCauses =
  'either a node invented the value, or a client was not recorded; if there is such a client, allow ' +
  'unwritten values (--allow-unwritten, allowUnwritten)';

export function checkStore(operations: readonly Operation[], options: StoreOptions): CheckerResult {
  const about = { model: 'register', operations: operations.length };
  const [internal] = operations.flatMap(internalAnomalies);
  if (internal !== undefined) return resultOf(about, [internal]);
  const shared = sharedKeys(operations);
  const checked: CheckedKey[] = [];
  const assumed: KeyAssumptions[] = [];
  let undecided: CheckerResult | undefined;
  for (const [key, accesses] of accessesByKey(operations)) {
    const assumptions = options.allowUnwritten
      ? assumptionsOf(accesses)
      : { ...nothingAssumed, initials: options.conventions.initials };
    const { result, ...found } = checkKey(accesses, assumptions, options);
    if (result.verdict === 'invalid') return { ...withOrigins(result), ...about };
    if (result.verdict === 'unknown') undecided ??= result;
    if (shared.has(key)) checked.push(found);
    const values = [...assumptions.initials, ...assumptions.writes.map(({ input }) => input)];
    assumed.push({ ...assumptions, accesses, weakReads: unwrittenWeakReads(accesses, values) });
  }
  const across =
    checked.length === 0 ? resultOf(about, []) : checkAtomicity(checked, options.budget);
  const verdict = across.verdict === 'invalid' ? across : (undecided ?? across);
  const { inherited, later } = describeUnwritten(assumed);
  const { hasOtherWriters } = options;
  const warnings = [
    later && hasOtherWriters && `${later}; assumed to come from a client that was not recorded`,
    inherited && `${inherited}; assumed to be older than the recording`,
    ...(across.warnings ?? []),
  ].filter((each) => each !== false);
  const unchecked = uncheckedReads(assumed);
  const result = { ...verdict, ...about, warnings, unchecked };
  const isBlind =
    assumed.some(({ writes }) => writes.length > 0) && !hasCheckedRead(assumed, unchecked);
  if (result.verdict === 'valid' && isBlind)
    return unknownResult(result, 'all reads returned values that no recorded operation wrote');
  return withDoubt(result, later && !hasOtherWriters && `${later}; ${twoCauses}`);
}

/** Later reads of a key in a transaction must return what it has last read or written there. */
function internalAnomalies(operation: Operation): readonly Anomaly[] {
  if (operation.f !== 'txn' || operation.outcome !== 'ok') return [];
  const known = new Map<string, Json>();
  for (const [f, key, value = null] of stepsOf(operation)) {
    const expected = known.get(String(key));
    known.set(String(key), value);
    if (f === 'w' || expected === undefined || canonical(expected) === canonical(value)) continue;
    const seen = `the transaction on line ${operation.line} read key ${show(String(key))} as ${show(value)}`;
    const why = `${seen}, but its own earlier steps require ${show(expected)}`;
    return [{ name: 'internal', why, story: [], witness: [operation] }];
  }
  return [];
}

const nothingAssumed = { unwritten: [], inherited: undefined, writes: [] };

function checkKey(
  recorded: readonly Access[],
  { initials, writes }: Assumptions,
  { conventions, allowUnwritten, budget }: StoreOptions,
): CheckedKey & { readonly result: CheckerResult } {
  const strong = recorded.filter(({ f }) => f !== 'read-one');
  const explicit = [...strong, ...writes].sort((a, b) => a.times[0] - b.times[0]);
  // Decide whether the key's value from before the history may have had a TTL. That is assumed only if some
  // access shows or keeps an earlier TTL, or has failed. Otherwise the reads show that it had none.
  const mayExpire =
    allowUnwritten && recorded.some((each) => keepsTtl(each) || each.outcome === 'fail');
  const accessesFrom = (initial: Json): readonly Access[] => {
    const expiries = expiriesOf(explicit, mayExpire && initial !== null);
    return ranked([...explicit, ...expiries].map((each) => ({ ...each })));
  };
  const results: CheckerResult[] = [];
  for (const initial of initials) {
    const operations = accessesFrom(initial);
    const own = { ...conventions, initials: [initial] };
    const { why, ...result } = checkAccesses(operations, { conventions: own, budget });
    // Drop the `why` of a valid result. It only says that this key has no completed operation, which is no
    // reason to doubt the other keys.
    results.push(result.verdict === 'valid' || why === undefined ? result : { ...result, why });
    if (result.verdict !== 'invalid') break;
  }
  const first = results[0] as CheckerResult;
  const last = results.at(-1) as CheckerResult;
  const invented = allowUnwritten ? [] : unwrittenWeakReads(recorded, initials).map(anomalyOf);
  const result = last.verdict === 'invalid' ? first : last;
  return {
    result:
      result.verdict === 'invalid' || invented.length === 0 ? result : resultOf(last, invented),
    accesses: accessesFrom(initials.find((each) => each !== null) ?? null),
    initials,
  };
}

function checkAccesses(
  operations: readonly Access[],
  { conventions, budget }: Pick<StoreOptions, 'conventions' | 'budget'>,
): CheckerResult {
  const check = (kind: ObjectKind, limit: Budget): CheckerResult =>
    checkLinearizability({
      kind: withBoundedExpiries(kind),
      operations,
      conventions,
      budget: limit,
    });
  if (!operations.some(({ f }) => f === 'incr')) return check(register, budget);
  // Try the fast path first, with a budget of a thousand steps per operation.
  const quick = check(counterByVersions, within(budget, operations.length));
  return quick.verdict === 'valid' ? quick : check(counter, budget);
}

/**
 * Gives each expiry a deadline in the search. An expiry is modeled like a write without a response, which
 * could happen at any later time. But a value cannot expire after it has been overwritten.
 */
function withBoundedExpiries(kind: ObjectKind): ObjectKind {
  return {
    ...kind,
    problemOf(entries, initial) {
      const { intervals, model } = kind.problemOf(entries, initial);
      const returnOf = (at: number) => entries[at]?.operation.return ?? null;
      return { model, intervals: intervals.map((each, at) => ({ ...each, return: returnOf(at) })) };
    },
    show: (operation) => (isExpiry(operation) ? 'expire' : kind.show(operation)),
  };
}

function isExpiry(operation: Operation): boolean {
  return 'isImplied' in operation && operation.f !== 'write';
}

/** Finds reads at `one` of values that nobody wrote. Any older value is allowed at that level. */
function unwrittenWeakReads(
  accesses: readonly Access[],
  initials: readonly Json[],
): readonly Access[] {
  const reads = accesses.filter(({ f, outcome }) => f === 'read-one' && outcome === 'ok');
  if (reads.length === 0) return [];
  const firstWrites = firstWritesOf(accesses);
  const increment = accesses.find(({ f, outcome }) => f === 'incr' && outcome === 'unknown');
  const known = new Set([null, ...initials].map(canonical));
  const isPossible = (read: Access): boolean =>
    known.has(canonical(read.output)) ||
    [firstWrites.get(canonical(read.output)), increment].some(
      (write) =>
        write !== undefined && write.times[0] <= endOf(read) && mayWrite(write, [read.output]),
    );
  return reads.filter((read) => !isPossible(read));
}

function anomalyOf(read: Access): Anomaly {
  const found = `a read at level one returned ${show(read.output)}`;
  const why = `key ${show(read.key)}: ${found}, which had not been written`;
  return { name: 'unwritten-read', why, story: [], witness: [read] };
}

/** Replaces the accesses in the witness with the operations of the history that they came from. */
function withOrigins(result: CheckerResult): CheckerResult {
  const witness = ((result.witness ?? []) as readonly Access[]).map((each): Operation => {
    if (!each.isImplied) return each.origin;
    return isExpiry(each) ? { ...each, f: 'expire', input: null } : each;
  });
  return { ...result, witness };
}

interface KeyAssumptions extends Assumptions {
  readonly accesses: readonly Access[];
  /** The reads at consistency level `one` that returned a value which was neither written nor assumed. */
  readonly weakReads: readonly Access[];
}

const examplesMax = 3;
const unwrittenRead = 'reads of values that no recorded operation wrote';

/** Names the unexplained values with which keys began, and those that appeared later. */
function describeUnwritten(
  keys: readonly KeyAssumptions[],
): Record<'inherited' | 'later', string | false> {
  const inherited: UnwrittenValue[] = [];
  const later: UnwrittenValue[] = [];
  for (const key of keys) {
    const weak = key.weakReads.map((access) => ({ value: access.output, access }));
    // A read at `one` may return the initial value at any time, even after it was overwritten.
    const first = key.inherited ?? weak[0];
    const isOther = ({ value }: UnwrittenValue) =>
      !first || canonical(value) !== canonical(first.value);
    if (first !== undefined) inherited.push(first);
    later.push(...key.unwritten.filter(isOther), ...weak.filter(isOther).slice(0, 1));
  }
  const describe = (values: typeof later): string | false => {
    const examples = values
      .slice(0, examplesMax)
      .map(({ value, access }) => `${show(value)} in key ${show(access.key)}`);
    const more =
      values.length > examples.length ? ` and ${values.length - examples.length} more` : '';
    return values.length > 0 && `no recorded operation wrote ${examples.join(', ')}${more}`;
  };
  return { inherited: describe(inherited), later: describe(later) };
}

function hasCheckedRead(
  keys: readonly KeyAssumptions[],
  unchecked: ReadonlyMap<Operation, string>,
): boolean {
  return keys.some(({ accesses }) =>
    accesses.some((each) => valuesFound(each).length > 0 && !unchecked.has(each.origin)),
  );
}

/**
 * Returns the reads that count as unchecked, because no recorded operation wrote their value and the checker
 * only assumed a write. If that value is the key's initial one, only its first read is unchecked, because the
 * later reads are checked against the first.
 */
function uncheckedReads(keys: readonly KeyAssumptions[]): ReadonlyMap<Operation, string> {
  const unchecked = new Map<Operation, string>();
  for (const { accesses, inherited, writes, weakReads } of keys) {
    for (const { origin } of weakReads) unchecked.set(origin, unwrittenRead);
    const assumed = new Set(writes.map(({ input }) => canonical(input)));
    for (const access of accesses.filter((each) => !isWrite(each) && each.origin.f !== 'txn')) {
      const isAssumed = valuesFound(access).some((value) => assumed.has(canonical(value)));
      if (isAssumed || access === inherited?.access) unchecked.set(access.origin, unwrittenRead);
    }
  }
  return unchecked;
}
