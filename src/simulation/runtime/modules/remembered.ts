// Caches for what dsys finds out about modules once, for all starts of all programs.

import { outside } from '../../guest/guest.ts';

/** Memoizes `find`. Errors are cached too, because packages look for optional modules at every start. */
export function remembered<Given extends string[], Result>(find: (...given: Given) => Result) {
  const known = new Map<string, () => Result>();
  return (...given: Given): Result => {
    const key = given.join('\0');
    const outcome = known.get(key) ?? outcomeOf(find, ...given);
    known.set(key, outcome);
    return outcome();
  };
}

/** Calls `find` once, and returns a function that returns its result or throws its error. */
export function outcomeOf<Given extends string[], Result>(
  find: (...given: Given) => Result,
  ...given: Given
): () => Result {
  try {
    const result = outside(() => find(...given));
    return () => result;
  } catch (error) {
    return () => {
      throw error;
    };
  }
}
