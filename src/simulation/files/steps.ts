// Each function of `node:fs` is written once, as a generator that yields its system calls. A mount runs it
// either synchronously or in simulated time, which gives the synchronous, callback and promise forms.

import type { FileOperation } from '../../verification/trace/file-operation.ts';
import { errnoOf, type FailedCall } from './errors.ts';
import type { Request } from './file-system.ts';

export interface SystemCall<Result = unknown> {
  readonly operation: FileOperation;
  /**
   * False if the observer does not see the call: it only reads a real file, writes to the program's output,
   * or belongs to a socket.
   */
  readonly isObserved: boolean;
  readonly failsAs: FailedCall;
  /** Performs the call atomically. Throws an Errno on failure. */
  readonly run: (request: Request) => Result;
}

/**
 * An `fs` function as a generator. It yields system calls, or promises from the program, such as the next
 * chunk of a stream.
 */
export type Steps<Result> = Generator<SystemCall | Promise<unknown>, Result, unknown>;

export function* perform<Result>(call: SystemCall<Result>): Steps<Result> {
  return (yield call) as Result;
}

export function* awaited<Value>(value: Value | Promise<Value>): Steps<Value> {
  return value instanceof Promise ? ((yield value) as Value) : value;
}

/** Returns undefined if the steps fail with one of these codes. */
export function* unless<Result>(
  codes: readonly string[],
  steps: Steps<Result>,
): Steps<Result | undefined> {
  try {
    return yield* steps;
  } catch (error) {
    if (codes.includes(errnoOf(error)?.code ?? '')) return undefined;
    throw error;
  }
}
