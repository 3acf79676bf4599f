// A register with read, write, compare-and-set, append (of text) and delete. All values that were
// never read are treated as one state, `unobserved`. No result depends on the difference, and the
// search has far fewer states to visit.

import { firstWhere } from '../../../core/model/binary-search.ts';
import type { Conventions, Operation } from '../history/history.ts';
import {
  canonical,
  Interner,
  isList,
  isMap,
  type Json,
  type JsonMap,
  show,
} from '../history/json.ts';
import {
  impossible,
  intervalOf,
  type Model,
  type ObjectKind,
  type OperationRole,
  type Roles,
} from './model.ts';

export const register: ObjectKind = {
  name: 'register',
  says,
  isReadOnly: ({ f, outcome }) => f === 'read' || (f === 'cas' && outcome === 'fail'),
  problemOf(entries, initial) {
    const model = new RegisterModel(
      entries.map(({ operation }) => operation),
      initial,
    );
    return { intervals: entries.map((entry, at) => intervalOf(entry, model.kindOf(at))), model };
  },
  shortcut: findStaleRead,
  show: showRegisterOperation,
};

function says({ f, outcome, output }: Operation, { failedCas, nullReads }: Conventions): boolean {
  if (outcome === 'ok') return f !== 'read' || nullReads === 'exact' || output !== null;
  if (outcome === 'fail') return f === 'cas' && failedCas === 'comparison';
  return f !== 'read';
}

/** What an operation does, in terms of states. */
interface Transition extends OperationRole {
  readonly appends: string | null;
}

const unobserved = 0;
const noStep: Transition = { needs: null, rejects: null, makes: null, appends: null };

class RegisterModel implements Model {
  readonly initial: number;
  readonly roles: Roles | null;
  /** The transition of each kind of operation. */
  readonly #steps: Transition[] = [];
  readonly #kindOf: readonly number[];
  /** The values that were observed, or that lead to one by appends. The state of a value is its id plus 1. */
  readonly #values = new Interner();
  readonly #observedTexts: string[] = [];
  readonly #hasAppends: boolean;
  readonly #hasWrites: boolean;
  /** The results of appends, by state and kind. */
  readonly #appended: number[][] = [];

  constructor(operations: readonly Operation[], initial: Json) {
    for (const { f, input, output } of operations) {
      if (f !== 'read' && f !== 'cas') continue;
      const value = f === 'read' ? output : pairOf(input)[0];
      this.#values.idOf(value);
      if (typeof value === 'string') this.#observedTexts.push(value);
    }
    this.#hasAppends = operations.some(({ f }) => f === 'append');
    const kinds = new Interner();
    this.#kindOf = operations.map((operation) => {
      const step = this.#stepOf(operation);
      const kind = kinds.idOf(nameOf(step));
      this.#steps[kind] = step;
      return kind;
    });
    this.#hasWrites = this.#steps.some(({ needs, makes }) => needs === null && makes !== null);
    this.initial = this.#stateOf(initial);
    const states = this.#values.size + 1;
    // `roles` lists the state that each kind of operation needs and produces. That cannot be listed if there
    // are appends, because the result of an append depends on the previous value.
    this.roles = this.#hasAppends
      ? null
      : { states, forgotten: unobserved, roleOf: (kind) => this.#steps[kind] ?? noStep };
  }

  /** The kind of the step at this position. */
  kindOf(at: number): number {
    return this.#kindOf[at] ?? 0;
  }

  step(state: number, kind: number): number {
    const { needs, rejects, makes, appends } = this.#steps[kind] ?? noStep;
    if ((needs !== null && state !== needs) || state === rejects) return impossible;
    if (appends === null) return makes ?? state;
    const row = this.#appended[state] ?? [];
    this.#appended[state] = row;
    row[kind] ??= this.#append(state, appends);
    return row[kind];
  }

  isPure(kind: number): boolean {
    const { makes, appends } = this.#steps[kind] ?? noStep;
    return makes === null && appends === null;
  }

  observes(kind: number): boolean {
    return (this.#steps[kind] ?? noStep).needs !== null;
  }

  isBlind(state: number): boolean {
    return state === unobserved && !this.#hasWrites;
  }

  describe(state: number): string {
    return state === unobserved
      ? 'a value that was never read'
      : show(this.#values.valueOf(state - 1));
  }

  #stepOf({ f, input, output, outcome }: Operation): Transition {
    if (f === 'read') return { ...noStep, needs: this.#stateOf(output) };
    if (f === 'append')
      return { ...noStep, appends: typeof input === 'string' ? input : show(input) };
    if (f !== 'cas') return { ...noStep, makes: this.#stateOf(f === 'delete' ? null : input) };
    const [old, next] = pairOf(input);
    if (outcome === 'fail') return { ...noStep, rejects: this.#stateOf(old) };
    return { ...noStep, needs: this.#stateOf(old), makes: this.#stateOf(next) };
  }

  #append(state: number, text: string): number {
    if (state === unobserved) return unobserved;
    const value = this.#values.valueOf(state - 1);
    const before = value === null ? '' : typeof value === 'string' ? value : show(value);
    return this.#stateOf(before + text);
  }

  #stateOf(value: Json): number {
    const isSeen = this.#values.has(value) || this.#leadsToObserved(value);
    return isSeen ? this.#values.idOf(value) + 1 : unobserved;
  }

  /** Returns true if appending to the value can produce a text that was read. */
  #leadsToObserved(value: Json): boolean {
    if (!this.#hasAppends) return false;
    const text = value === null ? '' : typeof value === 'string' ? value : show(value);
    return this.#observedTexts.some((each) => each.startsWith(text));
  }
}

/** Steps with the same name are of the same kind, for example all writes of values that were never read. */
function nameOf({ needs, rejects, makes, appends }: Transition): string {
  return appends === null ? `${needs ?? ''} ${rejects ?? ''} ${makes ?? ''}` : `+${appends}`;
}

// Several registers that are read and written together atomically. The state is a map from name to
// value.

const isRead = (f: Json | undefined): boolean => f === 'r' || f === 'read';

/** If the transaction succeeded, its steps contain the values that were read. */
function stepsOf({ input, output, outcome }: Operation): readonly Json[] {
  const steps = outcome === 'ok' && isList(output) ? output : input;
  return isList(steps) ? steps : [];
}

const isReadStep = (step: Json): boolean => isList(step) && isRead(step[0]);

function saysOfKeys(operation: Operation, _conventions: Conventions): boolean {
  if (operation.outcome === 'fail') return false;
  return operation.outcome === 'ok' || !stepsOf(operation).every(isReadStep);
}

export const multiRegister: ObjectKind = {
  name: 'multi-register',
  says: saysOfKeys,
  isReadOnly: (operation) => stepsOf(operation).every(isReadStep),
  problemOf(entries, initial) {
    const kinds = new Interner();
    const intervals = entries.map((entry) =>
      intervalOf(entry, kinds.idOf(stepsOf(entry.operation))),
    );
    return { intervals, model: new MultiRegisterModel(kinds, initial) };
  },
  show: (operation) => stepsOf(operation).map(showStep).join(', '),
};

function showStep(step: Json): string {
  if (!isList(step)) return show(step);
  const [f = null, name = null, value = null] = step;
  return isRead(f) ? `${keyOf(name)} → ${show(value)}` : `${keyOf(name)} = ${show(value)}`;
}

const keyOf = (name: Json): string => (typeof name === 'string' ? name : show(name));

class MultiRegisterModel implements Model {
  readonly initial: number;
  readonly roles = null;
  readonly #kinds: Interner;
  readonly #states = new Interner();
  readonly #initialValue: Json;

  constructor(kinds: Interner, initialValue: Json) {
    this.#kinds = kinds;
    this.#initialValue = initialValue;
    this.initial = this.#states.idOf({});
  }

  step(state: number, kind: number): number {
    const before = this.#states.valueOf(state);
    const steps = this.#kinds.valueOf(kind);
    const after = isMap(before) && isList(steps) ? this.#execute(before, steps) : null;
    return after === null ? impossible : this.#states.idOf(after);
  }

  isPure(kind: number): boolean {
    const steps = this.#kinds.valueOf(kind);
    return isList(steps) && steps.every(isReadStep);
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

  /**
   * Returns null if a step read a value that the register does not have. A read of null matches any
   * value.
   */
  #execute(before: JsonMap, steps: readonly Json[]): JsonMap | null {
    let after = before;
    for (const step of steps) {
      if (!isList(step)) continue;
      const [f, name = null, value = null] = step;
      const key = keyOf(name);
      if (!isRead(f)) after = { ...after, [key]: value };
      else if (value !== null && canonical(this.#valueIn(after, key)) !== canonical(value))
        return null;
    }
    return after;
  }

  /** Returns a register's value. It tests for presence, because a register that was written may hold null. */
  #valueIn(state: JsonMap, key: string): Json {
    return Object.hasOwn(state, key) ? (state[key] ?? null) : this.#initialValue;
  }
}

// A lock can be acquired only when it is free and released only when it is held. Refused requests
// had no effect.

const free = 0;
const held = 1;
const acquire = 0;
const release = 1;

const model: Model = {
  initial: free,
  roles: null,
  step(state, kind) {
    if (kind === acquire) return state === free ? held : impossible;
    return state === held ? free : impossible;
  },
  isPure: () => false,
  observes: () => true,
  isBlind: () => false,
  describe: (state) => (state === free ? 'free' : 'held'),
};

export const mutex: ObjectKind = {
  name: 'mutex',
  says: ({ outcome }: Operation) => outcome !== 'fail',
  isReadOnly: () => false,
  problemOf: (entries) => ({
    model,
    intervals: entries.map((entry) =>
      intervalOf(entry, entry.operation.f === 'acquire' ? acquire : release),
    ),
  }),
  show: ({ f, outcome }) => (outcome === 'unknown' ? `${f} → unknown` : f),
};

// Finds stale reads without a search. This is the most frequent violation: a read returns an old
// value although another value was in the register in between, and every write of the old value had
// finished before that. Works only for registers without appends.

interface KnownValue {
  readonly operation: Operation;
  /** Canonical text of a value that the register must have had between call and return. */
  readonly value: string;
  readonly call: number;
  readonly end: number;
}

const noWrites: Writes = { calls: [], last: [] };

/**
 * Returns the last write of the old value (if there is one), the operation that replaced it, and
 * the stale read. Returns null if there is no stale read.
 */
function findStaleRead(
  operations: readonly Operation[],
  initial: Json,
): readonly Operation[] | null {
  if (operations.some(({ f }) => f === 'append')) return null;
  const writers = writesByValue(operations);
  const knownValues = knownValuesOf(operations);
  const replacers = new LatestCalls();
  const byEnd = [...knownValues].sort((a, b) => a.end - b.end);
  let at = 0;
  for (const read of readsOf(operations).sort((a, b) => a.call - b.call)) {
    for (let each = byEnd[at]; each !== undefined && each.end < read.call; each = byEnd[++at])
      replacers.add(each);
    const writer = lastBefore(writers.get(read.value) ?? noWrites, read.end);
    if (writer === undefined && read.value !== canonical(initial)) continue;
    const replacer = replacers.latestExcept(read.value);
    const isLate = replacer !== null && replacer.call > (writer?.end ?? Number.NEGATIVE_INFINITY);
    if (!isLate) continue;
    const last = writer === undefined ? [] : [writer.operation];
    return [...last, replacer.operation, read.operation];
  }
  return null;
}

/**
 * The writes of one value, ordered by call. `last[i]` is the write among the first i + 1 that can
 * take effect last.
 */
interface Writes {
  readonly calls: readonly number[];
  readonly last: readonly KnownValue[];
}

function writesByValue(operations: readonly Operation[]): ReadonlyMap<string, Writes> {
  const all = new Map<string, { calls: number[]; last: KnownValue[] }>();
  for (const operation of [...operations].sort((a, b) => a.call - b.call)) {
    const written = writtenBy(operation);
    if (written === undefined) continue;
    const known = knownValueOf(operation, canonical(written));
    const writers = all.get(known.value) ?? { calls: [], last: [] };
    all.set(known.value, writers);
    const before = writers.last.at(-1);
    writers.calls.push(known.call);
    writers.last.push(before !== undefined && before.end > known.end ? before : known);
  }
  return all;
}

/** Among the writes called before `time`, returns the one that can take effect last. */
function lastBefore({ calls, last }: Writes, time: number): KnownValue | undefined {
  return last[firstWhere(calls, (call) => call >= time) - 1];
}

function knownValueOf(operation: Operation, value: string): KnownValue {
  const end = operation.return ?? Number.POSITIVE_INFINITY;
  return { operation, value, call: operation.call, end };
}

function knownValuesOf(operations: readonly Operation[]): readonly KnownValue[] {
  return operations.flatMap((each) => {
    const value = writtenBy(each) ?? observedBy(each);
    return each.outcome === 'ok' && value !== undefined
      ? [knownValueOf(each, canonical(value))]
      : [];
  });
}

function readsOf(operations: readonly Operation[]): KnownValue[] {
  return operations.flatMap((each) => {
    const value = observedBy(each);
    return value === undefined ? [] : [knownValueOf(each, canonical(value))];
  });
}

/**
 * Remembers two operations: the one that was called last, and the latest one with a different value. For any
 * value, one of the two is then the latest operation that saw another value.
 */
class LatestCalls {
  #first: KnownValue | null = null;
  #second: KnownValue | null = null;

  add(known: KnownValue): void {
    const first = this.#first;
    if (first === null || known.call > first.call) {
      if (first !== null && first.value !== known.value) this.#second = first;
      this.#first = known;
    } else if (known.value !== first.value && known.call > (this.#second?.call ?? -1)) {
      this.#second = known;
    }
  }

  latestExcept(value: string): KnownValue | null {
    return this.#first?.value === value ? this.#second : this.#first;
  }
}

// What an operation on a register read and wrote, and how it is printed.

function pairOf(input: Json): readonly [Json, Json] {
  return isList(input) ? [input[0] ?? null, input[1] ?? null] : [null, null];
}

/** The value that the operation read, if any. */
export function observedBy({ f, input, output, outcome }: Operation): Json | undefined {
  if (outcome !== 'ok') return undefined;
  if (f === 'read') return output;
  return f === 'cas' ? pairOf(input)[0] : undefined;
}

/** The value that the operation wrote, or may have written. */
export function writtenBy({ f, input, outcome }: Operation): Json | undefined {
  if (outcome === 'fail' || f === 'read' || f === 'append') return undefined;
  if (f === 'delete') return null;
  return f === 'cas' ? pairOf(input)[1] : input;
}

export function showRegisterOperation({ f, input, output, outcome }: Operation): string {
  const result = outcome === 'ok' ? ` → ${show(output)}` : '';
  if (f === 'read') return `read${result}`;
  if (f === 'read-one') return `read at level one${result}`;
  if (f === 'incr') return `incr ${show(input)}${result}`;
  if (f === 'delete') return 'delete';
  if (f !== 'cas') return `${f} ${show(input)}`;
  const [old, next] = pairOf(input);
  const end = outcome === 'ok' ? '' : outcome === 'fail' ? ' → refused' : ' → unknown';
  return `cas ${show(old)} to ${show(next)}${end}`;
}
