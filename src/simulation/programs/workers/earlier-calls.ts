// Remembers how the calls of `simulate` have ended. A worker skips the calls before its own, and gives the
// test the same results, so that the test takes the same path.

import { DsysError, type DsysErrorOptions } from '../../../foundation/errors.ts';
import type { TestCall } from '../../search/replay-file.ts';
import type { SimulateResult } from '../types.ts';

export type CallOutcome =
  { readonly result: SimulateResult } | { readonly error: DsysErrorOptions };

/** A script may call `simulate` in a loop without ever using a worker. */
const outcomesMax = 200;
const outcomes = new Map<string, CallOutcome>();

export function keyOf({ test, call }: Pick<TestCall, 'test' | 'call'>): string {
  return `${call} ${test}`;
}

export function earlierCalls(): Record<string, CallOutcome> {
  return Object.fromEntries(outcomes);
}

/** Returns `outcome`, and remembers how it settles. */
export async function remembered(
  caller: Pick<TestCall, 'test' | 'call'>,
  outcome: Promise<SimulateResult>,
): Promise<SimulateResult> {
  const remember = (settled: CallOutcome): void => {
    outcomes.set(keyOf(caller), settled);
    const [oldest = ''] = outcomes.keys();
    if (outcomes.size > outcomesMax) outcomes.delete(oldest);
  };
  try {
    const result = await outcome;
    remember({ result });
    return result;
  } catch (error) {
    if (error instanceof DsysError) remember({ error: dataOf(error) });
    throw error;
  }
}

/** Returns the error as data for JSON, including the details that are hidden from test runners. */
export function dataOf({ code, message, advice, details }: DsysError): DsysErrorOptions {
  const names = Object.getOwnPropertyNames(details);
  return {
    code,
    message,
    hint: advice,
    details: Object.fromEntries(names.map((name) => [name, details[name]])),
  };
}
