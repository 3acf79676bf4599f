// `dsys test --invariant`: rules about the states that nodes publish. No rule depends on the order of the
// states of different nodes, because the logs of real processes are not read at the same instant.

import { usageError } from '../../foundation/errors.ts';
import { canonical, type Json, type JsonMap } from '../../verification/checkers/history/json.ts';
import type { FailedCheck, Publication } from './failed-check.ts';

interface State extends Publication {
  readonly fields: JsonMap;
}

interface Violation {
  readonly what: string;
  readonly states: readonly Publication[];
}

interface Rule {
  observe(state: State): Violation | null;
  /** Says what the nodes have not published yet for the rule to be really tested. Null if it was tested. */
  missing(): string | null;
  /** True if the rule is about this state, but cannot use the value of its field. */
  cannotUse?(state: State): boolean;
}

const forms: readonly (readonly [RegExp, (first: string, second: string) => Rule])[] = [
  [/^one (\S+) per (\S+)$/, oneRolePer],
  [/^same (\S+) per (\S+)$/, sameValuePer],
  [/^(\S+) never decreases$/, neverDecreases],
  [/^(\S+) at most (-?\d+(?:\.\d+)?)$/, atMost],
];

export const invariantForms =
  "'one ROLE per FIELD', 'same FIELD per FIELD', 'FIELD never decreases' or 'FIELD at most N'";

/**
 * Validates an invariant and normalizes its spaces. Throws a usage error if it has none of the supported
 * forms.
 */
export function parseInvariant(text: string): string {
  const invariant = text.trim().split(/\s+/).join(' ');
  createRule(invariant);
  return invariant;
}

function createRule(invariant: string): Rule {
  for (const [pattern, create] of forms) {
    const [, first, second = ''] = pattern.exec(invariant) ?? [];
    if (first !== undefined) return create(first, second);
  }
  throw usageError(
    `${JSON.stringify(invariant)} is not an invariant`,
    `use ${invariantForms}, with the quotes; for example, 'one leader per term'`,
  );
}

export class Invariants {
  /** The first violation. */
  failure: FailedCheck | null = null;
  readonly #rules: ReadonlyMap<string, Rule>;
  /** For each invariant, the number of states that it could not use. */
  readonly #skipped = new Map<string, number>();
  #unreadable = 0;

  constructor(invariants: readonly string[]) {
    this.#rules = new Map(invariants.map((invariant) => [invariant, createRule(invariant)]));
  }

  /**
   * Explains why an invariant was not really tested because the nodes published too little. Null if all
   * were.
   */
  get doubt(): string | null {
    for (const [invariant, rule] of this.#rules) {
      const missing = rule.missing();
      if (missing !== null) return `the invariant "${invariant}" was not tested: ${missing}`;
    }
    const [[invariant, count] = []] = this.#skipped;
    if (invariant !== undefined)
      return (
        `the invariant "${invariant}" was not checked on ${count} states without a usable value; ` +
        'publish one in each'
      );
    if (this.#unreadable === 0 || this.#rules.size === 0) return null;
    const states = `${this.#unreadable} states that are too long, or no JSON object`;
    return `the invariants were not checked on ${states}; publish short objects`;
  }

  onUnreadableState(): void {
    this.#unreadable += 1;
  }

  observe(state: State): void {
    for (const [invariant, rule] of this.#rules) {
      if (rule.cannotUse?.(state))
        this.#skipped.set(invariant, (this.#skipped.get(invariant) ?? 0) + 1);
      const violation = rule.observe(state);
      if (violation === null || this.failure !== null) continue;
      const why = `the invariant "${invariant}" is violated: ${violation.what}`;
      const states = violation.states.map(({ t, node }) => ({ t, node }));
      this.failure = { kind: 'invariant', invariant, why, atMs: state.t, states };
    }
  }
}

/**
 * Returns a field of the state, or null if it is missing. Inherited names such as `constructor` are
 * ignored.
 */
function valueIn({ fields }: State, name: string): Json {
  return Object.hasOwn(fields, name) ? (fields[name] ?? null) : null;
}

function oneRolePer(role: string, per: string): Rule {
  const holders = new Map<string, Publication>();
  return {
    observe(state) {
      if (valueIn(state, 'role') !== role || valueIn(state, per) === null) return null;
      const key = canonical(valueIn(state, per));
      const first = holders.get(key) ?? { t: state.t, node: state.node };
      holders.set(key, first);
      if (first.node === state.node) return null;
      const what = `${first.node} and ${state.node} were both ${role} with ${per} ${excerpt(key)}`;
      return { what, states: [first, state] };
    },
    missing: () =>
      holders.size > 0 ? null : `no node published the role "${role}" together with "${per}"`,
    cannotUse: (state) => valueIn(state, 'role') === role && valueIn(state, per) === null,
  };
}

/** Beyond this many characters, the oldest values are forgotten. */
const rememberedMax = 32 << 20;
/** The fewest states that must be compared, because agreeing only on the initial state proves nothing. */
const comparedMin = 2;

function sameValuePer(field: string, per: string): Rule {
  const known = new Map<string, Publication & { readonly value: string }>();
  const compared = new Set<string>();
  let remembered = 0;
  const remember = (key: string, value: string, { t, node }: State): void => {
    known.set(key, { t, node, value });
    remembered += value.length;
    if (remembered <= rememberedMax) return;
    for (const [oldKey, old] of known) {
      if (remembered <= rememberedMax / 2) return;
      known.delete(oldKey);
      remembered -= old.value.length;
    }
  };
  return {
    observe(state) {
      if (valueIn(state, per) === null || !Object.hasOwn(state.fields, field)) return null;
      const key = canonical(valueIn(state, per));
      const value = canonical(valueIn(state, field));
      const first = known.get(key);
      if (first === undefined) remember(key, value, state);
      else if (first.value !== value) {
        const from = excerptStart(first.value, value);
        const one = `${first.node} had ${field} ${excerpt(first.value, from)}`;
        const other = `${state.node} ${first.node === state.node ? 'later had' : 'had'}`;
        const what = `with ${per} ${excerpt(key)}, ${one}, but ${other} ${excerpt(value, from)}`;
        return { what, states: [first, state] };
      } else if (first.node !== state.node && compared.size < comparedMin) compared.add(value);
      return null;
    },
    missing() {
      if (known.size === 0) return `no node published "${field}" together with "${per}"`;
      if (compared.size === 0) return `no two nodes published "${field}" with the same "${per}"`;
      return compared.size < comparedMin ? `the nodes shared only one value of "${field}"` : null;
    },
  };
}

/** Creates the rule that a field never decreases on a node, even across restarts. */
function neverDecreases(field: string): Rule {
  const latest = new Map<string, Publication & { readonly value: number }>();
  let hasIncreased = false;
  return {
    observe(state) {
      const { t, node } = state;
      const value = valueIn(state, field);
      if (typeof value !== 'number') return null;
      const before = latest.get(node);
      latest.set(node, { t, node, value });
      hasIncreased ||= value > (before?.value ?? value);
      if (before === undefined || value >= before.value) return null;
      const what = `${node} went from ${field} ${before.value} to ${value}`;
      return { what, states: [before, state] };
    },
    missing() {
      if (latest.size === 0) return noNumber(field);
      return hasIncreased ? null : `"${field}" never changed`;
    },
    cannotUse: (state) => hasOtherThanNumber(state, field),
  };
}

function atMost(field: string, limit: string): Rule {
  let isPublished = false;
  return {
    observe(state) {
      const value = valueIn(state, field);
      if (typeof value !== 'number') return null;
      isPublished = true;
      if (value <= Number(limit)) return null;
      return { what: `${state.node} reached ${field} ${value}`, states: [state] };
    },
    missing: () => (isPublished ? null : noNumber(field)),
    cannotUse: (state) => hasOtherThanNumber(state, field),
  };
}

/** Is the field present but not a number? Null counts, because JSON encodes NaN as null. */
function hasOtherThanNumber(state: State, field: string): boolean {
  return Object.hasOwn(state.fields, field) && typeof valueIn(state, field) !== 'number';
}

function noNumber(field: string): string {
  return `no node published a number as "${field}"`;
}

const excerptLength = 60;

/** Where excerpts of two long texts must begin to show their first difference. */
function excerptStart(one: string, other: string): number {
  let same = 0;
  while (same < one.length && one[same] === other[same]) same += 1;
  return same < excerptLength - 10 ? 0 : same - excerptLength / 2;
}

function excerpt(text: string, from = 0): string {
  const end = from + excerptLength;
  return `${from > 0 ? '…' : ''}${text.slice(from, end)}${end < text.length ? '…' : ''}`;
}
