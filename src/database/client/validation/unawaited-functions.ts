// Finds the async functions and promise chains that the callback of a transaction has started and not
// awaited. If `credit(tx)` still waits for a timer when the callback returns, the debit must not commit
// without it.
//
// V8 reports each new promise, with the one that it waits for. No promise waits for that of an unawaited
// function, or for the last one of an unawaited chain.

import { AsyncLocalStorage } from 'node:async_hooks';
import { promiseHooks } from 'node:v8';
import { argumentError } from '../../../foundation/errors.ts';

interface Started {
  /** How many promises wait for this one. */
  waiters: number;
  isSettled: boolean;
  /** Where the promise was made, if it waits for another one. Null for that of a function. */
  readonly origin: Error | null;
}

type Work = Map<Promise<unknown>, Started>;

const current = new AsyncLocalStorage<Work | undefined>();
/** For a promise that waits for a started one, that one. */
const awaited = new WeakMap<Promise<unknown>, Started>();
const started = new WeakMap<Promise<unknown>, Started>();
let callbacks = 0;
let stopHooks: () => void;

/**
 * Rejects if the callback leaves work running, or if work that it did not await has thrown. A chain such as
 * `tx.get(key).then(log)` may end while `finishCalls` waits for the open calls of `tx`.
 */
export async function runToItsEnd<Result>(
  callback: () => Promise<Result> | Result,
  finishCalls: () => Promise<void>,
): Promise<Result> {
  const work: Work = new Map();
  const findUnawaited = () =>
    [...work].filter(([, state]) => state.waiters === 0 && (state.isSettled || isWork(state)));
  // The hooks slow down all promises of the process, so they are only on while a callback runs.
  if (callbacks++ === 0) stopHooks = promiseHooks.createHook({ init, settled }) as () => void;
  let result: Result;
  let unawaited: ReturnType<typeof findUnawaited>;
  try {
    result = await current.run(work, callback);
    const running = findUnawaited().filter(([, { isSettled }]) => !isSettled);
    if (running.length > 0 && running.every(([, { origin }]) => origin !== null)) {
      // The error of a chain is reported below. Until then, it must not end the process.
      for (const [promise] of running) promise.catch(() => undefined);
      for (const [, state] of running) state.waiters = 0;
      await finishCalls();
    }
  } finally {
    if (--callbacks === 0) {
      stopHooks();
      current.disable();
    }
    unawaited = findUnawaited();
    work.clear();
  }
  if (unawaited.length === 0) return result;
  // This also handles the error that running work gets from `tx` later, which would end the process.
  const ended = Promise.all(unawaited.map(([promise]) => promise));
  if (unawaited.every(([, { isSettled }]) => isSettled)) return ended.then(() => result);
  ended.catch(() => undefined);
  throw argumentError(
    'transaction: the callback returned while an async function or promise chain was still running',
    'nothing was changed: await it, or start it after the transaction',
  );
}

/**
 * `await` and `Promise.race` also make promises that nothing waits for, and so do Node.js and packages in the
 * background. Only the stack tells them from the end of a chain that the program has written.
 */
function isWork({ origin }: Started): boolean {
  if (origin === null) return true;
  const [, caller = ''] =
    /(?:at Promise\.(?:then|catch|finally) .*\n *)+(.*)/.exec(origin.stack ?? '') ?? [];
  return /:\d+\)?$/.test(caller) && !/^at async |[ (]node:|node_modules/.test(caller);
}

/** Runs code of the library, whose background work may go on after the callback. */
export function unwatched<Result>(call: () => Result): Result {
  return callbacks === 0 ? call() : current.run(undefined, call);
}

function init(promise: Promise<unknown>, parent: Promise<unknown> | undefined): void {
  const work = current.getStore();
  if (work !== undefined) {
    const own = { waiters: 0, isSettled: false, origin: parent === undefined ? null : new Error() };
    work.set(promise, own);
    started.set(promise, own);
  }
  if (parent === undefined) return;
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
  if (parent?.isSettled === false && parent.origin === null) parent.waiters -= 1;
}
