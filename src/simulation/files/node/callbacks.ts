// Hands the result of an asynchronous call to a callback in the style of Node.js.

import { nextTick } from 'node:process';
import type { AnyFunction } from '../../guest/replacement.ts';
import { wrongType } from './arguments.ts';

/** Returns the callback, and the arguments before it. */
export function splitCallback(
  given: readonly unknown[],
  name = 'cb',
): readonly [AnyFunction, unknown[]] {
  const at = given.findLastIndex((each) => typeof each === 'function');
  if (at === -1) throw wrongType(name, 'of type function', given.at(-1));
  return [given[at] as AnyFunction, given.slice(0, at)];
}

/**
 * Passes the result to the callback, in the caller's async context. It uses `process.nextTick`, so an error
 * in the callback is an uncaught exception, and the callback's ticks run before its promises.
 */
export function callBack(
  callback: AnyFunction,
  result: Promise<unknown>,
  valuesOf = (value: unknown): unknown[] => (value === undefined ? [] : [value]),
): void {
  result.then(
    (value) => nextTick(callback, null, ...valuesOf(value)),
    (error: unknown) => nextTick(callback, error),
  );
}
