// A register that is also incremented. An increment returns the new number, so the increments that
// succeeded form a chain, which a lost or a repeated one breaks.

import { firstWhere } from '../../../core/model/binary-search.ts';
import type { Operation } from '../history/history.ts';
import { Interner, isList, type Json, show } from '../history/json.ts';
import {
  impossible,
  intervalOf,
  type Model,
  type ModelEntry,
  type ObjectKind,
} from '../linearizability/model.ts';
import { register, showRegisterOperation } from '../linearizability/register.ts';
import { endOf, integerOf, isWrite, valuesFound } from './accesses.ts';

export const counter: ObjectKind = {
  name: 'counter',
  says: register.says,
  isReadOnly: register.isReadOnly,
  isIndivisible: true,
  problemOf(entries, initial) {
    const model = new CounterModel(entries, initial);
    return { intervals: entries.map((entry, at) => intervalOf(entry, model.kindOf(at))), model };
  },
  show: showRegisterOperation,
};

/**
 * A fast check that tries only the order given by the version numbers in the responses. If that order is
 * linearizable, the history is valid; if not, that proves nothing. It is needed because many concurrent
 * increments and decrements allow more orders than the full search can try.
 */
export const counterByVersions: ObjectKind = {
  ...counter,
  problemOf(entries, initial) {
    const operations = entries.map(({ operation }) => operation);
    const model = new VersionOrderModel(new CounterModel(entries, initial), operations);
    return { intervals: entries.map((entry, at) => intervalOf(entry, model.kindOf(at))), model };
  },
};

interface CounterOperation extends Pick<Operation, 'f' | 'input' | 'output' | 'outcome'> {
  /**
   * True for an increment without a response that was called in the last part of the history, in which the
   * counter only grows or only shrinks (see `MonotonicRun`).
   */
  readonly isInLastRun: boolean;
}

/** The number 5 and the text "5" are the same value here. */
const normal = (value: Json): Json => (typeof value === 'number' ? String(value) : value);

class CounterModel implements Model {
  readonly initial: number;
  readonly roles = null;
  readonly #states = new Interner();
  /** The operation of each kind. */
  readonly #steps: CounterOperation[] = [];
  readonly #kindOf: readonly number[];
  readonly #lastRun: MonotonicRun;

  constructor(entries: readonly ModelEntry[], initial: Json) {
    const operations = entries.map(({ operation }) => operation);
    const kinds = new Interner();
    this.initial = this.#stateOf(initial);
    this.#lastRun = new MonotonicRun(operations);
    this.#kindOf = operations.map((operation) => {
      const { f, input, output, outcome } = operation;
      const isInLastRun = outcome === 'unknown' && this.#lastRun.includes(operation);
      const step = { f, input, output, outcome, isInLastRun };
      const kind = kinds.idOf(JSON.stringify(step));
      this.#steps[kind] = step;
      return kind;
    });
  }

  kindOf(at: number): number {
    return this.#kindOf[at] ?? 0;
  }

  step(state: number, kind: number): number {
    const step = this.#steps[kind];
    if (step === undefined) return impossible;
    const { f, input, output, outcome } = step;
    if (f === 'incr') return this.#increment(state, step);
    if (f === 'read') return state === this.#stateOf(output) ? state : impossible;
    if (f !== 'cas') return this.#stateOf(f === 'delete' ? null : input);
    const [old = null, next = null] = isList(input) ? input : [];
    if (outcome === 'fail') return state === this.#stateOf(old) ? impossible : state;
    return state === this.#stateOf(old) ? this.#stateOf(next) : impossible;
  }

  isPure(kind: number): boolean {
    const step = this.#steps[kind];
    return step?.f === 'read' || step?.outcome === 'fail';
  }

  observes(): boolean {
    return true;
  }

  isBlind(): boolean {
    return false;
  }

  describe(state: number): string {
    return show(this.#states.valueOf(state));
  }

  /** Returns the counter's value in this state, or null if it is not an integer. */
  numberIn(state: number): number | null {
    return integerOf(this.#states.valueOf(state));
  }

  #increment(state: number, { input, output, outcome, isInLastRun }: CounterOperation): number {
    const before = this.numberIn(state);
    if (before === null) return impossible;
    const after = before + Number(input);
    if (outcome === 'ok' && after !== Number(output)) return impossible;
    return isInLastRun && this.#lastRun.skips(before, after) ? impossible : this.#stateOf(after);
  }

  #stateOf(value: Json): number {
    return this.#states.idOf(normal(value));
  }
}

/**
 * A model whose state is the counter's state plus the number of versioned operations that have taken
 * effect.
 */
class VersionOrderModel implements Model {
  readonly initial: number;
  readonly roles = null;
  readonly #counter: CounterModel;
  readonly #operations: readonly Operation[];
  /** The positions of the operations with a version, in the order of their versions. */
  readonly #ordered: readonly number[];
  readonly #states = new Interner();
  /** For each operation, its kind: the position of the first operation that is interchangeable with it. */
  readonly #kindOf: readonly number[];

  constructor(counter: CounterModel, operations: readonly Operation[]) {
    // A write comes before the reads of its value.
    const rankOf = (at: number): number =>
      2 * (operations[at]?.version ?? 0) + Number(operations[at]?.f === 'read');
    const firsts = new Map<number, number>();
    this.#counter = counter;
    this.#operations = operations;
    this.#ordered = [...operations.keys()]
      .filter((at) => operations[at]?.version !== undefined)
      .sort((a, b) => rankOf(a) - rankOf(b));
    this.#kindOf = operations.map(({ version }, at) => {
      if (version !== undefined) return at;
      if (!firsts.has(counter.kindOf(at))) firsts.set(counter.kindOf(at), at);
      return firsts.get(counter.kindOf(at)) ?? at;
    });
    this.initial = this.#states.idOf([counter.initial, 0]);
  }

  kindOf(at: number): number {
    return this.#kindOf[at] ?? 0;
  }

  step(state: number, at: number): number {
    const [before, done] = this.#states.valueOf(state) as readonly [number, number];
    const operation = this.#operations[at];
    const next = this.#ordered[done] ?? -1;
    const isOrdered = operation?.version !== undefined;
    if (isOrdered && at !== next) return impossible;
    const after = this.#counter.step(before, this.#counter.kindOf(at));
    if (after === impossible) return impossible;
    const isLost = operation?.f === 'incr' && operation.outcome === 'unknown';
    if (isLost && !this.#approaches([before, after], this.#operations[next])) return impossible;
    return this.#states.idOf([after, done + Number(isOrdered)]);
  }

  isPure(at: number): boolean {
    return this.#counter.isPure(this.#counter.kindOf(at));
  }

  observes(): boolean {
    return true;
  }

  isBlind(): boolean {
    return false;
  }

  describe(): string {
    return '';
  }

  /** True if the change moves the counter toward the value that `next` saw, and not beyond it. */
  #approaches(states: readonly [number, number], next: Operation | undefined): boolean {
    const [found] = next === undefined ? [] : valuesFound(next);
    const target = found === undefined ? null : integerOf(found);
    const [before = null, after = null] = states.map((state) => this.#counter.numberIn(state));
    if (target === null || before === null || after === null) return false;
    return before < after ? after <= target : after >= target;
  }
}

/**
 * A pruning rule for the search. After the last write that is not an increment, a counter whose increments
 * all have the same sign never has the same value twice. An increment without a response then cannot skip a
 * value that an operation saw, nor start from the same value as another increment. Without this rule, the
 * search would try every such increment in place of every concurrent one.
 */
class MonotonicRun {
  /** When the counter becomes monotonic, in the time of the file. Infinite if it never does. */
  readonly #start: number;
  readonly #sign: number;
  /** The values that operations saw, multiplied by `#sign`, in ascending order. */
  readonly #found: readonly number[];
  readonly #left: ReadonlySet<number>;

  constructor(operations: readonly Operation[]) {
    const writes = operations.filter(isWrite);
    const deltas = writes.filter(({ f }) => f === 'incr').map(({ input }) => Number(input));
    this.#sign = Math.sign(deltas[0] ?? 0);
    const isMonotonic = deltas.every((delta) => Math.sign(delta) === this.#sign && delta !== 0);
    this.#start = writes
      .filter(({ f }) => f !== 'incr')
      .reduce((last, each) => Math.max(last, endOf(each)), isMonotonic ? -Infinity : Infinity);
    const later = operations.filter((each) => this.includes(each));
    const numbersOf = (some: readonly Operation[]): number[] =>
      some.flatMap((each) => valuesFound(each).flatMap((value) => integerOf(value) ?? []));
    this.#found = numbersOf(later)
      .map((number) => number * this.#sign)
      .sort((a, b) => a - b);
    this.#left = new Set(numbersOf(later.filter(({ f }) => f === 'incr')));
  }

  includes({ times }: Operation): boolean {
    return times[0] > this.#start;
  }

  skips(before: number, after: number): boolean {
    const next = this.#found[firstWhere(this.#found, (each) => each > before * this.#sign)];
    return this.#left.has(before) || (next !== undefined && next < after * this.#sign);
  }
}
