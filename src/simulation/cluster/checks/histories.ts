// Checks what the clients saw: the history of each key is linearizable, counters have the right
// sum, and no read returned a value that was never written. The search is limited in steps, so the
// result does not depend on the speed of the machine.

import type { Conventions, Operation } from '../../../verification/checkers/history/history.ts';
import type { Json } from '../../../verification/checkers/history/json.ts';
import { checkLinearizability } from '../../../verification/checkers/linearizability/linearizability.ts';
import {
  impossible,
  intervalOf,
  type Model,
  type ModelEntry,
  type ObjectKind,
} from '../../../verification/checkers/linearizability/model.ts';
import { register } from '../../../verification/checkers/linearizability/register.ts';
import { stepBudget } from '../../../verification/checkers/result.ts';
import type { Recorded } from '../clients/recorder.ts';
import type { SiblingOverflows } from '../invariants/merge-rules.ts';
import { Violation } from '../outcome.ts';
import { classOf, isCart, isLinearizable } from '../plans/generate-operations.ts';

/** Limits the search, in units of a thousand steps. Most keys need a few dozen units at most. */
const questionsMax = 400;
const memoryBytesMax = 64 << 20;

const conventions: Conventions = {
  initials: [null],
  nullReads: 'exact',
  failedCas: 'comparison',
};

interface HistoryResult {
  /** Number of keys that are linearizable. */
  readonly decided: number;
  /** Keys for which the search was too long, with the reason. */
  readonly undecided: readonly string[];
}

/** Throws a Violation when the history of a key is not linearizable. */
export function checkKeys(history: readonly Operation[]): HistoryResult {
  const undecided: string[] = [];
  let decided = 0;
  for (const [key, operations] of byKey(history)) {
    const isCounter = isCounted(key);
    const result = checkLinearizability({
      kind: isCounter ? counter : register,
      operations,
      conventions,
      budget: stepBudget(questionsMax, memoryBytesMax),
    });
    if (result.verdict === 'invalid') {
      const story = [result.why ?? '', ...(result.story ?? [])].join('; ');
      throw new Violation('linearizability', `${key} is not linearizable: ${story}`, { key });
    }
    if (result.verdict === 'unknown') undecided.push(`${key}: ${result.why ?? ''}`);
    else decided += 1;
  }
  return { decided, undecided };
}

/** Is the key a counter? That includes the class `guarded`, whose keys are incremented under a lock. */
function isCounted(key: string): boolean {
  return classOf(key) === 'counter' || classOf(key) === 'guarded';
}

function byKey(history: readonly Operation[]): ReadonlyMap<string, readonly Operation[]> {
  const checked = history.filter(({ key }) => isLinearizable(key ?? ''));
  return Map.groupBy(checked, ({ key }) => key ?? '');
}

/**
 * Checks that the final value of each counter includes all acknowledged increments. It may also include those
 * with an unknown outcome. This check works even when the search for a linearization takes too long. If
 * `mayLose` is true, a disk was lost, so acknowledged increments at `one` may be missing.
 */
export function checkCounters(recorded: readonly Recorded[], mayLose = false): void {
  const sums = new Map<string, { acknowledged: number; unknown: number; last: number | null }>();
  for (const each of recorded) {
    const { f, key, input, output, outcome } = each;
    if (!isCounted(key) && classOf(key) !== 'tally') continue;
    const sum = sums.get(key) ?? { acknowledged: 0, unknown: 0, last: null };
    sums.set(key, sum);
    const isKept = outcome === 'ok' && !(mayLose && each.consistency === 'one');
    if (f === 'increment' && isKept) sum.acknowledged += Number(input);
    else if (f === 'increment' && outcome !== 'fail') sum.unknown += Number(input);
    else if (f === 'read' && outcome === 'ok' && isFinal(each)) sum.last = numberOf(output);
  }
  for (const [key, { acknowledged, unknown, last }] of sums) {
    if (last === null || (last >= acknowledged && last <= acknowledged + unknown)) continue;
    throw new Violation(
      'counter',
      `${key} is ${last} at the end, but ${acknowledged} was acknowledged, and ${unknown} more is unknown`,
      { key },
    );
  }
}

/**
 * Can the result of this read be used as the counter's final value? Keys of the class `tally` are also
 * incremented at level `one`, and those increments are merged later. So for them, only the read at `all` that
 * ends the run is certain to include every increment.
 */
function isFinal({ key, consistency, planned }: Recorded): boolean {
  if (classOf(key) === 'tally') return planned < 0 && consistency === 'all';
  return consistency !== 'one';
}

/**
 * Checks that every acknowledged value of a shopping cart still exists at the end, unless a client read it
 * and then replaced it, or the cart had too many values.
 */
export function checkCarts(recorded: readonly Recorded[], overflows?: SiblingOverflows): void {
  const replaced = new Set<string>();
  const last = new Map<string, readonly string[]>();
  for (const { key, replaces = [], outcome, planned, consistency, values } of recorded) {
    if (!isCart(key)) continue;
    if (outcome !== 'fail') for (const value of replaces) replaced.add(value);
    if (planned < 0 && consistency === 'all' && values) last.set(key, values);
  }
  for (const { key, f, input, outcome } of recorded) {
    const values = last.get(key);
    if (f !== 'write' || outcome !== 'ok' || values === undefined) continue;
    const value = String(input);
    if (values.includes(value) || replaced.has(value) || overflows?.mayHaveDisplaced(key, value))
      continue;
    const found = values.join(', ') || 'nothing';
    const facts = `${key} has ${found} at the end, but not ${value}, which nobody replaced`;
    throw new Violation('siblings', facts, { key });
  }
}

/** Checks that each read at `one` returned a value whose write had started and did not fail. */
export function checkWeakReads(recorded: readonly Recorded[]): void {
  const writes = new Map<string, Recorded>();
  for (const each of recorded) {
    const value = writtenBy(each);
    if (value !== null) writes.set(`${each.key} ${value}`, each);
  }
  for (const { f, key, output, outcome, consistency, return: end } of recorded) {
    if (f !== 'read' || consistency !== 'one' || outcome !== 'ok' || output === null) continue;
    if (isCounted(key) || classOf(key) === 'tally') continue;
    const write = writes.get(`${key} ${String(output)}`);
    if (write === undefined || write.call > (end ?? 0)) {
      const facts = `a read of ${key} at \`one\` returned ${String(output)}, which was never written`;
      throw new Violation('linearizability', facts, { key });
    }
    if (write.outcome === 'fail') {
      const facts = `a read of ${key} at \`one\` returned ${String(output)}, whose write had failed`;
      throw new Violation('failed-without-effect', facts, { key });
    }
  }
}

function writtenBy({ f, input }: Recorded): string | null {
  if (f === 'write') return String(input);
  if (f !== 'cas' || !Array.isArray(input)) return null;
  return String(input[1]);
}

/**
 * A counter for the linearizability search: an acknowledged increment returns the new count, one
 * with an unknown outcome may have happened or not.
 */
const counter: ObjectKind = {
  name: 'counter',
  says: ({ outcome }) => outcome !== 'fail',
  isReadOnly: ({ f }) => f === 'read',
  problemOf(entries, initial) {
    const model = new CounterModel(entries, numberOf(initial));
    return { model, intervals: entries.map((entry, at) => intervalOf(entry, model.kindOf(at))) };
  },
  show: ({ f, input, output, outcome }) => {
    const result = outcome === 'ok' ? `→ ${String(output ?? 0)}` : '→ unknown';
    return f === 'read' ? `read ${result}` : `increment by ${String(input)} ${result}`;
  },
};

/** An operation on a counter. `leaves` is the count after the operation, or null if it is unknown. */
interface CounterStep {
  readonly delta: number;
  readonly leaves: number | null;
}

class CounterModel implements Model {
  readonly initial: number;
  readonly roles = null;
  readonly #steps: CounterStep[] = [];
  readonly #kindOfName = new Map<string, number>();
  readonly #kindOf: readonly number[];
  /** Maps each state number to its count. The search numbers states from 0, but a count may be negative. */
  readonly #states: number[] = [];
  readonly #stateOfCount = new Map<number, number>();

  constructor(entries: readonly ModelEntry[], initial: number) {
    this.initial = this.#stateOf(initial);
    this.#kindOf = entries.map(({ operation }) => this.#learn(stepOf(operation)));
  }

  kindOf(at: number): number {
    return this.#kindOf[at] ?? 0;
  }

  step(state: number, kind: number): number {
    const step = this.#steps[kind];
    if (step === undefined) return impossible;
    const after = (this.#states[state] ?? 0) + step.delta;
    return step.leaves === null || step.leaves === after ? this.#stateOf(after) : impossible;
  }

  isPure(kind: number): boolean {
    return this.#steps[kind]?.delta === 0;
  }

  observes(kind: number): boolean {
    return this.#steps[kind]?.leaves !== null;
  }

  isBlind(): boolean {
    return false;
  }

  describe(state: number): string {
    return String(this.#states[state] ?? 0);
  }

  #learn(step: CounterStep): number {
    const name = `${step.delta} ${step.leaves}`;
    const known = this.#kindOfName.get(name);
    if (known !== undefined) return known;
    this.#kindOfName.set(name, this.#steps.length);
    return this.#steps.push(step) - 1;
  }

  #stateOf(count: number): number {
    const known = this.#stateOfCount.get(count);
    if (known !== undefined) return known;
    this.#stateOfCount.set(count, this.#states.length);
    return this.#states.push(count) - 1;
  }
}

/**
 * Converts an operation to a step. An increment can succeed without returning the new count, if it is
 * committed but has not reached all replicas.
 */
function stepOf({ f, input, output, outcome }: Operation): CounterStep {
  if (f === 'read') return { delta: 0, leaves: numberOf(output) };
  const isKnown = outcome === 'ok' && output !== null;
  return { delta: Number(input), leaves: isKnown ? numberOf(output) : null };
}

/** A key without a value counts as 0. */
function numberOf(value: Json): number {
  return value === null ? 0 : Number(value);
}
