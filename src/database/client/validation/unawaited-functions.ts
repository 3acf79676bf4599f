// Finds the async functions that the callback of a transaction has started and not awaited. If `credit(tx)`
// still waits for a timer when the callback returns, the debit must not commit without it.
//
// V8 reports each new promise, with the one that it waits for. The promise of an unawaited function waits
// for none, and none waits for it.

import { AsyncLocalStorage } from 'node:async_hooks';
import { promiseHooks } from 'node:v8';
import { argumentError } from '../../../foundation/errors.ts';

interface Started {
  /** How many promises wait for this one. */
  waiters: number;
  isSettled: boolean;
}

type Work = Map<Promise<unknown>, Started>;

const current = new AsyncLocalStorage<Work | undefined>();
/** For a promise that waits for a started one, that one. */
const awaited = new WeakMap<Promise<unknown>, Started>();
const started = new WeakMap<Promise<unknown>, Started>();
let callbacks = 0;
let stopHooks: () => void;

/** Rejects if the callback leaves a function running, or if one that it did not await has thrown. */
export async function runToItsEnd<Result>(
  callback: () => Promise<Result> | Result,
): Promise<Result> {
  const work: Work = new Map();
  // The hooks slow down all promises of the process, so they are only on while a callback runs.
  if (callbacks++ === 0) stopHooks = promiseHooks.createHook({ init, settled }) as () => void;
  let result: Result;
  let unawaited: (readonly [Promise<unknown>, Started])[];
  try {
    result = await current.run(work, callback);
  } finally {
    if (--callbacks === 0) {
      stopHooks();
      current.disable();
    }
    unawaited = [...work].filter(([, { waiters }]) => waiters === 0);
    work.clear();
  }
  if (unawaited.length === 0) return result;
  // This also handles the error that a running function gets from `tx` later, which would end the process.
  const ended = Promise.all(unawaited.map(([promise]) => promise));
  if (unawaited.every(([, { isSettled }]) => isSettled)) return ended.then(() => result);
  ended.catch(() => undefined);
  throw argumentError(
    'transaction: the callback returned while an async function that it had started was still running',
    'nothing was changed: await that function, or start it after the transaction',
  );
}

/** Runs code of the library, whose background work may go on after the callback. */
export function unwatched<Result>(call: () => Result): Result {
  return callbacks === 0 ? call() : current.run(undefined, call);
}

function init(promise: Promise<unknown>, parent: Promise<unknown> | undefined): void {
  if (parent === undefined) {
    const work = current.getStore();
    if (work === undefined) return;
    const state = { waiters: 0, isSettled: false };
    work.set(promise, state);
    started.set(promise, state);
    return;
  }
  const state = started.get(parent);
  if (state === undefined) return;
  state.waiters += 1;
  awaited.set(promise, state);
}

function settled(promise: Promise<unknown>): void {
  const own = started.get(promise);
  if (own !== undefined) own.isSettled = true;
  // For `await 1`, V8 makes a promise whose parent is that of the function itself. Unlike a real waiter, it
  // settles first.
  const parent = awaited.get(promise);
  if (parent?.isSettled === false) parent.waiters -= 1;
}
