// A simple linearizability checker to compare the real one with. It tries every order of every
// subset of the operations that may have taken effect, so it can handle only a few operations.

import type { Operation } from '../../../../src/verification/checkers/history/history.ts';
import {
  canonical,
  isList,
  isMap,
  type Json,
} from '../../../../src/verification/checkers/history/json.ts';

/**
 * Returns the state after the operation, or undefined if the operation cannot have had its result.
 */
export type Execute = (state: Json, operation: Operation) => Json | undefined;

export const executeOnRegister: Execute = (value, { f, input, output, outcome }) => {
  const isKnown = outcome !== 'unknown';
  if (f === 'read') return !isKnown || canonical(output) === canonical(value) ? value : undefined;
  if (f === 'write') return input;
  if (f === 'delete') return null;
  if (f === 'append') return `${value ?? ''}${String(input)}`;
  const [old = null, next = null] = isList(input) ? input : [];
  const matches = canonical(value) === canonical(old);
  if (!isKnown) return matches ? next : value;
  if (outcome === 'fail') return matches ? undefined : value;
  return matches ? next : undefined;
};

/** The state is true while the lock is held. */
export const executeOnMutex: Execute = (isHeld, { f, outcome }) => {
  const isPossible = isHeld === (f === 'release');
  if (!isPossible) return outcome === 'unknown' ? isHeld : undefined;
  return f === 'acquire';
};

/**
 * The state maps names to values. A name that was never written has the value `initial`. A read of
 * null matches any value: Jepsen writes null if the value of a read is not known.
 */
export function executeOnMultiRegister(initial: Json): Execute {
  return (state, { input, output, outcome }) => {
    const values = new Map(isMap(state) ? Object.entries(state) : []);
    const steps = outcome === 'ok' ? output : input;
    for (const step of isList(steps) ? steps : []) {
      const [f, name, value = null] = isList(step) ? step : [];
      const found = values.has(String(name)) ? (values.get(String(name)) ?? null) : initial;
      if (f === 'write') values.set(String(name), value);
      else if (value !== null && canonical(value) !== canonical(found)) return undefined;
    }
    return Object.fromEntries(values);
  };
}

/**
 * Failed writes had no effect. For a failed cas the comparison failed. Unknown operations may take
 * effect late or never.
 */
export function isLinearizableByBruteForce(
  operations: readonly Operation[],
  initial: Json,
  execute: Execute = executeOnRegister,
): boolean {
  const relevant = operations.filter(({ f, outcome }) => outcome !== 'fail' || f === 'cas');
  const search = (left: readonly Operation[], value: Json): boolean => {
    if (left.every(({ outcome }) => outcome === 'unknown')) return true;
    return left.some((next) => {
      const isTooEarly = left.some((other) => other !== next && endOf(other) < next.call);
      if (isTooEarly) return false;
      const after = execute(value, next);
      return (
        after !== undefined &&
        search(
          left.filter((other) => other !== next),
          after,
        )
      );
    });
  };
  return search(relevant, initial);
}

function endOf({ outcome, return: end }: Operation): number {
  return outcome === 'unknown' || end === null ? Number.POSITIVE_INFINITY : end;
}
