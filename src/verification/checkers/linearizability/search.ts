// Searches for a linearization with the algorithm of Wing & Gong (1993) and the improvements of
// Lowe ("Testing for linearizability", 2016): a list of pending events and a memory of visited
// configurations. It is deterministic, does not recurse, and works with any model. Four
// optimizations do not change the verdict:
//
//   - an operation that only observes takes effect as soon as it can;
//   - of two operations of the same kind, the one that was called and returned first goes first;
//   - an optional operation takes effect only where it changes the state;
//   - the search does not leave a state that is still needed and cannot be produced again, and treats
//     states on which no remaining operation depends as one.

import type { Budget } from '../result.ts';
import { Memo } from './memo.ts';
import {
  type Interval,
  impossible,
  type OperationRole,
  type Roles,
  type SearchProblem,
} from './model.ts';

type SearchResult =
  /** `order`: positions in the intervals of the problem. Optional ones may be missing. */
  | { readonly kind: 'linearizable'; readonly order: readonly number[]; readonly steps: number }
  /** `deepest`: the longest order that any attempt reached. */
  | { readonly kind: 'violation'; readonly deepest: readonly number[]; readonly steps: number }
  | { readonly kind: 'gave-up'; readonly why: 'time' | 'memory'; readonly steps: number };

const stepsPerQuestion = 1024;

export function findLinearization(problem: SearchProblem, budget: Budget): SearchResult {
  return new Search(problem, budget).run();
}

/**
 * A stack with what each move changed, so that it can be undone. Uses typed arrays because most
 * moves are undone immediately.
 */
class Trail {
  readonly operation: Int32Array;
  readonly stateBefore: Int32Array;
  readonly latestCallBefore: Float64Array;
  readonly expiredBefore: Int32Array;
  /** 1 if no alternative to the move needs to be tried. */
  readonly isForced: Uint8Array;
  length = 0;

  constructor(size: number) {
    this.operation = new Int32Array(size);
    this.stateBefore = new Int32Array(size);
    this.latestCallBefore = new Float64Array(size);
    this.expiredBefore = new Int32Array(size);
    this.isForced = new Uint8Array(size);
  }

  operations(): readonly number[] {
    return [...this.operation.subarray(0, this.length)];
  }
}

class Search {
  readonly #problem: SearchProblem;
  readonly #budget: Budget;
  readonly #pending: PendingEvents;
  /** One bit per operation: whether it has been linearized. */
  readonly #bits: Int32Array;
  /** The position of each operation in `#bits`. */
  readonly #bitOf: Int32Array;
  readonly #memo: Memo;
  readonly #trail: Trail;
  readonly #twins: Int32Array;
  /**
   * Optional operations that returned, ordered by return. The first `#expired` of them can no
   * longer take effect.
   */
  readonly #optionals: readonly number[];
  #expired = 0;
  /** 1 if the operation expired without taking effect. */
  readonly #missed: Uint8Array;
  #hash = 0;
  /**
   * Latest call among the linearized operations. Optional operations that returned before it can no
   * longer take effect.
   */
  #latestCall = -1;
  #state: number;
  /** Tracks which states are still needed. Null if the model has no roles. */
  readonly #supply: Supply | null;
  #observersLeft = 0;
  #requiredLeft = 0;
  #steps = 0;
  #deepest = new Int32Array();

  constructor(problem: SearchProblem, budget: Budget) {
    this.#problem = problem;
    this.#budget = budget;
    this.#pending = new PendingEvents(problem.intervals);
    const layout = layoutOf(problem.intervals);
    this.#bits = new Int32Array(layout.words);
    this.#bitOf = layout.bitOf;
    this.#memo = new Memo(layout.openWords);
    this.#state = problem.model.initial;
    this.#trail = new Trail(problem.intervals.length + 1);
    this.#twins = twinsOf(problem.intervals);
    this.#missed = new Uint8Array(problem.intervals.length);
    this.#optionals = optionalsOf(problem.intervals);
    const { roles } = problem.model;
    this.#supply = roles === null ? null : new Supply(roles, problem.intervals);
    for (const each of problem.intervals) {
      if (each.isOptional) continue;
      this.#requiredLeft++;
      if (this.#mustObserve(each)) this.#observersLeft++;
    }
  }

  run(): SearchResult {
    if (this.#supply?.isSufficient(this.#state) === false)
      return { kind: 'violation', deepest: [], steps: 0 };
    let event = this.#pending.first;
    for (;;) {
      if (this.#requiredLeft === 0) return this.#linearizable();
      const spent = this.#exceededLimit();
      if (spent !== null) return { kind: 'gave-up', why: spent, steps: this.#steps };
      const next = this.#pending.isCall(event) ? this.#tryCall(event) : this.#pass(event);
      if (next === null)
        return { kind: 'violation', deepest: [...this.#deepest], steps: this.#steps };
      event = next;
    }
  }

  #linearizable(): SearchResult {
    return { kind: 'linearizable', order: this.#trail.operations(), steps: this.#steps };
  }

  #exceededLimit(): 'time' | 'memory' | null {
    this.#steps++;
    if (this.#steps % stepsPerQuestion !== 0) return null;
    if (this.#memo.bytes > this.#budget.memoryBytesMax) return 'memory';
    return this.#budget.isOver() ? 'time' : null;
  }

  /** Returns the event to try next, or null if all orders have been tried. */
  #tryCall(event: number): number | null {
    const operation = this.#pending.operationOf(event);
    const state = this.#stateAfter(operation);
    if (state === impossible) return this.#pending.after(event);
    const before = this.#state;
    const isForced = this.#apply(operation, state);
    if (this.#isWorthTrying(before, state)) {
      this.#trail.length++;
      this.#pending.lift(operation);
      this.#count(operation, -1);
      return this.#pending.first;
    }
    this.#undo();
    return isForced ? this.#backtrack() : this.#pending.after(event);
  }

  /**
   * Returns false if the move left a state that is still needed, or led to a known configuration.
   */
  #isWorthTrying(before: number, after: number): boolean {
    if (after !== before && this.#supply?.canLeave(before) === false) return false;
    return this.#memo.add(
      this.#bits,
      this.#state,
      this.#hash ^ Math.imul(this.#state + 1, 0x9e3779b1),
    );
  }

  /**
   * Returns the state after the operation, or `impossible` if it cannot take effect or is not worth trying.
   */
  #stateAfter(operation: number): number {
    const { intervals, model } = this.#problem;
    const interval = intervals[operation];
    if (interval === undefined) return impossible;
    if (this.#missed[operation] === 1 || this.#waitsForTwin(operation)) return impossible;
    const state = model.step(this.#state, interval.kind);
    if (interval.isOptional && state === this.#state) return impossible;
    if (model.canFollow?.(this.#state, state, this.#requiredLeft) === false) return impossible;
    if (state === impossible || !model.isBlind(state)) return state;
    const observersAfter = this.#observersLeft - (this.#mustObserve(interval) ? 1 : 0);
    return observersAfter > 0 ? impossible : state;
  }

  /**
   * Must this operation wait for its twin, an earlier operation of the same kind? The twin goes first because
   * it has the same effect and less time left.
   */
  #waitsForTwin(operation: number): boolean {
    const twin = this.#twins[operation] ?? -1;
    return twin >= 0 && !this.#isLinearized(twin);
  }

  /**
   * Is it too late for this optional operation to take effect? It is if the order so far contains an
   * operation that was called after this one had returned.
   */
  #isTooLate(interval: Interval): boolean {
    return interval.return !== null && interval.return < this.#latestCall;
  }

  /**
   * Handles a return event whose operation is not in the order yet. An optional operation is skipped. A
   * required one had to take effect before its return, so the search backtracks.
   */
  #pass(event: number): number | null {
    if (this.#pending.isEnd(event)) return this.#backtrack();
    const interval = this.#problem.intervals[this.#pending.operationOf(event)];
    return interval?.isOptional === true ? this.#pending.after(event) : this.#backtrack();
  }

  #isLinearized(operation: number): boolean {
    const bit = this.#bitOf[operation] ?? 0;
    return (((this.#bits[bit >> 5] ?? 0) >>> (bit & 31)) & 1) === 1;
  }

  #flip(operation: number): void {
    const bit = this.#bitOf[operation] ?? 0;
    this.#bits[bit >> 5] = (this.#bits[bit >> 5] ?? 0) ^ (1 << (bit & 31));
    this.#hash ^= scatter(operation);
  }

  /**
   * Records the move on the trail without changing its length. Returns true if no alternative to
   * the move needs to be tried.
   */
  #apply(operation: number, state: number): boolean {
    const interval = this.#problem.intervals[operation];
    const trail = this.#trail;
    const at = trail.length;
    const before = this.#state;
    trail.operation[at] = operation;
    trail.stateBefore[at] = before;
    trail.latestCallBefore[at] = this.#latestCall;
    trail.expiredBefore[at] = this.#expired;
    if (interval === undefined) return false;
    this.#flip(operation);
    this.#latestCall = Math.max(this.#latestCall, interval.call);
    this.#supply?.change(interval, -1);
    const missedAny = this.#expireOptionals();
    this.#state = this.#supply?.simplify(state) ?? state;
    const isForced = !missedAny && this.#isFree(interval.kind, before);
    trail.isForced[at] = isForced ? 1 : 0;
    return isForced;
  }

  /** Is this move always safe, so that the search need not try any alternative to it? */
  #isFree(kind: number, stateBefore: number): boolean {
    if (this.#problem.model.isPure(kind)) return true;
    return this.#supply?.isIdle(stateBefore, this.#state) === true;
  }

  /**
   * Marks optional operations as done once it is too late for them to take effect. The search then recognizes
   * positions that differ only in those operations as already visited. Returns true if one of them had not
   * taken effect.
   */
  #expireOptionals(): boolean {
    let missedAny = false;
    for (;;) {
      const optional = this.#optionals[this.#expired];
      if (optional === undefined) return missedAny;
      const interval = this.#problem.intervals[optional];
      if (interval === undefined || !this.#isTooLate(interval)) return missedAny;
      this.#expired++;
      if (this.#isLinearized(optional)) continue;
      this.#flip(optional);
      this.#missed[optional] = 1;
      this.#supply?.change(interval, -1);
      missedAny = true;
    }
  }

  /** Undoes `#apply`. The trail must have the same length as it had then. */
  #undo(): void {
    const trail = this.#trail;
    const at = trail.length;
    const operation = trail.operation[at] ?? 0;
    const expiredBefore = trail.expiredBefore[at] ?? 0;
    while (this.#expired > expiredBefore) this.#undoExpiry();
    this.#state = trail.stateBefore[at] ?? 0;
    this.#latestCall = trail.latestCallBefore[at] ?? 0;
    this.#flip(operation);
    const interval = this.#problem.intervals[operation];
    if (interval !== undefined) this.#supply?.change(interval, 1);
  }

  #undoExpiry(): void {
    this.#expired--;
    const optional = this.#optionals[this.#expired] ?? 0;
    const interval = this.#problem.intervals[optional];
    if (interval === undefined || this.#missed[optional] !== 1) return;
    this.#flip(optional);
    this.#missed[optional] = 0;
    this.#supply?.change(interval, 1);
  }

  /** Undoes moves up to and including the last one that had alternatives. */
  #backtrack(): number | null {
    const trail = this.#trail;
    if (trail.length > this.#deepest.length) this.#deepest = trail.operation.slice(0, trail.length);
    while (trail.length > 0) {
      trail.length--;
      const operation = trail.operation[trail.length] ?? 0;
      this.#pending.putBack(operation);
      this.#count(operation, 1);
      this.#undo();
      if (trail.isForced[trail.length] === 0) return this.#pending.afterCallOf(operation);
    }
    return null;
  }

  #count(operation: number, change: 1 | -1): void {
    const interval = this.#problem.intervals[operation];
    if (interval === undefined || interval.isOptional) return;
    this.#requiredLeft += change;
    if (this.#mustObserve(interval)) this.#observersLeft += change;
  }

  #mustObserve({ isOptional, kind }: Interval): boolean {
    return !isOptional && this.#problem.model.observes(kind);
  }
}

/**
 * A well-distributed hash of an operation. The hash of a configuration is the exclusive or of
 * these.
 */
function scatter(operation: number): number {
  let mixed = Math.imul(operation + 1, 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35);
  return mixed ^ (mixed >>> 13);
}

/**
 * Assigns each operation a bit in the set of linearized operations. Those that never returned come first, in
 * 32-bit words of their own. The bits of the others are set almost in order, so most of their words are all
 * ones or all zeros, and the memo does not have to store those.
 */
function layoutOf(intervals: readonly Interval[]): {
  readonly bitOf: Int32Array;
  readonly words: number;
  readonly openWords: number;
} {
  const open = intervals.filter((each) => each.return === null).length;
  const openWords = (open + 31) >> 5;
  let nextOpen = 0;
  let next = openWords << 5;
  const bitOf = new Int32Array(
    intervals.map((each) => (each.return === null ? nextOpen++ : next++)),
  );
  return { bitOf, words: (next + 31) >> 5, openWords };
}

function optionalsOf(intervals: readonly Interval[]): readonly number[] {
  const returnOf = (at: number): number => intervals[at]?.return ?? 0;
  return [...intervals.keys()]
    .filter((at) => intervals[at]?.isOptional === true && intervals[at]?.return !== null)
    .sort((a, b) => returnOf(a) - returnOf(b));
}

// The calls and returns that are not linearized yet, as a doubly linked list in the order of time
// (Lowe 2016, section 4). Removing an operation and putting it back take constant time.

class PendingEvents {
  readonly #next: Int32Array;
  readonly #previous: Int32Array;
  readonly #operations: Int32Array;
  readonly #isCall: Uint8Array;
  readonly #callOf: Int32Array;
  /** The return event of each operation, or -1 if it never returned. */
  readonly #returnOf: Int32Array;

  constructor(intervals: readonly Interval[]) {
    const events: { time: number; operation: number; isCall: boolean }[] = [];
    intervals.forEach(({ call, return: end }, operation) => {
      events.push({ time: call, operation, isCall: true });
      if (end !== null) events.push({ time: end, operation, isCall: false });
    });
    events.sort((a, b) => a.time - b.time);
    const size = events.length + 2;
    this.#next = new Int32Array(size).map((_, at) => at + 1);
    this.#previous = new Int32Array(size).map((_, at) => at - 1);
    this.#operations = new Int32Array(size);
    this.#isCall = new Uint8Array(size);
    this.#callOf = new Int32Array(intervals.length).fill(-1);
    this.#returnOf = new Int32Array(intervals.length).fill(-1);
    events.forEach(({ operation, isCall }, index) => {
      this.#operations[index + 1] = operation;
      this.#isCall[index + 1] = isCall ? 1 : 0;
      (isCall ? this.#callOf : this.#returnOf)[operation] = index + 1;
    });
  }

  get first(): number {
    return this.#next[0] ?? 0;
  }

  /** Returns false for returns and for the end of the list. */
  isCall(event: number): boolean {
    return this.#isCall[event] === 1;
  }

  isEnd(event: number): boolean {
    return event === this.#next.length - 1;
  }

  operationOf(event: number): number {
    return this.#operations[event] ?? 0;
  }

  after(event: number): number {
    return this.#next[event] ?? 0;
  }

  afterCallOf(operation: number): number {
    return this.after(this.#callOf[operation] ?? 0);
  }

  lift(operation: number): void {
    this.#unlink(this.#callOf[operation] ?? -1);
    this.#unlink(this.#returnOf[operation] ?? -1);
  }

  /** Operations must be put back in the reverse order of `lift`. */
  putBack(operation: number): void {
    this.#relink(this.#returnOf[operation] ?? -1);
    this.#relink(this.#callOf[operation] ?? -1);
  }

  #unlink(event: number): void {
    if (event < 0) return;
    this.#next[this.#previous[event] ?? 0] = this.#next[event] ?? 0;
    this.#previous[this.#next[event] ?? 0] = this.#previous[event] ?? 0;
  }

  #relink(event: number): void {
    if (event < 0) return;
    this.#next[this.#previous[event] ?? 0] = event;
    this.#previous[this.#next[event] ?? 0] = event;
  }
}

// Counts which states the remaining operations still need and which they can still produce. The
// search must not leave a state that is needed and cannot be produced again. It can ignore the
// difference between states that no remaining operation depends on.

class Supply {
  readonly #roles: Roles;
  /** For each state, the number of required operations that can take effect only in that state. */
  readonly #needed: Int32Array;
  readonly #makers: Int32Array;
  /** For each state, the number of operations whose response depends on whether the register is in it. */
  readonly #mentions: Int32Array;
  #rejecters = 0;

  constructor(roles: Roles, intervals: readonly Interval[]) {
    this.#roles = roles;
    this.#needed = new Int32Array(roles.states);
    this.#makers = new Int32Array(roles.states);
    this.#mentions = new Int32Array(roles.states);
    for (const each of intervals) this.change(each, 1);
  }

  /**
   * Updates the counts when an interval was linearized or expired (-1), or when this was undone
   * (1).
   */
  change({ kind, isOptional }: Interval, by: 1 | -1): void {
    const { needs, rejects, makes }: OperationRole = this.#roles.roleOf(kind);
    if (needs !== null && !isOptional) this.#add(this.#needed, needs, by);
    if (needs !== null) this.#add(this.#mentions, needs, by);
    if (rejects !== null) this.#add(this.#mentions, rejects, by);
    if (rejects !== null) this.#rejecters += by;
    if (makes !== null) this.#add(this.#makers, makes, by);
  }

  #add(counts: Int32Array, state: number, by: number): void {
    counts[state] = (counts[state] ?? 0) + by;
  }

  /** Returns false if the state is still needed and no remaining operation can produce it. */
  canLeave(state: number): boolean {
    return this.#needed[state] === 0 || (this.#makers[state] ?? 0) > 0;
  }

  /** Replaces the state with the `forgotten` one if no remaining operation can tell them apart. */
  simplify(state: number): number {
    return this.#mentions[state] === 0 ? this.#roles.forgotten : state;
  }

  /**
   * Is this move irrelevant to all remaining operations, so that the search can take it at once? It is if the
   * states before and after it are both `forgotten`, meaning that no remaining operation needs them, and no
   * remaining operation requires the register not to have some value.
   */
  isIdle(before: number, after: number): boolean {
    const { forgotten } = this.#roles;
    return before === forgotten && after === forgotten && this.#rejecters === 0;
  }

  /** Returns true if every needed state can be produced or is the initial one. */
  isSufficient(initial: number): boolean {
    return this.#needed.every((needed, state) => {
      return needed === 0 || state === initial || (this.#makers[state] ?? 0) > 0;
    });
  }
}

// Operations of the same kind are interchangeable. If one was called earlier and returned earlier than
// another, it can take effect wherever the other can. It is then called the other's twin, and the search
// tries it first. However, a required operation never waits for an optional one.

/** For each interval, the index of the twin that must go first, or -1. */
function twinsOf(intervals: readonly Interval[]): Int32Array {
  const twins = new Int32Array(intervals.length).fill(-1);
  const latest = new Map<number, { must: number; may: number }>();
  const callOf = (at: number): number => intervals[at]?.call ?? 0;
  const returnOf = (at: number): number => intervals[at]?.return ?? Number.POSITIVE_INFINITY;
  for (const at of [...intervals.keys()].sort((a, b) => callOf(a) - callOf(b))) {
    const interval = intervals[at];
    if (interval === undefined) continue;
    const before = latest.get(interval.kind) ?? { must: -1, may: -1 };
    latest.set(interval.kind, before);
    const candidates = interval.isOptional ? [before.may, before.must] : [before.must];
    twins[at] = candidates.find((twin) => twin >= 0 && returnOf(twin) <= returnOf(at)) ?? -1;
    if (interval.isOptional) before.may = at;
    else before.must = at;
  }
  return twins;
}
