// Passes the events that Node.js emits on the real `process` for the code of a guest on to that guest. They
// must not reach the test runner.

import { inspect } from 'node:util';
import { runInThisContext } from 'node:vm';
import { nodeError } from '../../files/errors.ts';
import { type Guest, outside } from '../../guest/guest.ts';
import { type Call, replace } from '../../guest/replacement.ts';
import { domainOfPromise } from './domains.ts';
import { deliverWarning } from './process.ts';
import { scriptProcessOf } from './state.ts';

/** Jest gives tests a copy of `process`, which gets no events. */
const realProcess: NodeJS.Process = runInThisContext('process');
/** The promise whose rejection is currently being reported to a guest. */
let rejected: Promise<unknown> | undefined;

export function replaceProcessEvents(): void {
  replace(realProcess, { emit });
}

/**
 * Replaces `process.emit`. Node.js emits a rejection in the async context of its promise, so `guest` is the
 * promise's owner.
 */
function emit({ guest, real }: Call, event: string, ...given: unknown[]): unknown {
  if (event === 'unhandledRejection') {
    rejected = given[1] as Promise<unknown>;
    const domain = domainOfPromise(rejected);
    if (domain === undefined) guest.fail(given[0], event);
    else guest.attempt(() => domain.emit('error', given[0]));
    rejected = undefined;
    return true;
  }
  const own = event === 'warning' ? scriptProcessOf(guest) : undefined;
  if (own === undefined) return real(event, ...given);
  guest.attempt(() => deliverWarning(own, given[0] as Error));
  return true;
}

/** Promises whose unhandled rejection was reported to a guest that kept running. */
const reported = new WeakMap<object, Guest>();
let listeningGuests = 0;

/**
 * Returns the promise whose rejection is being reported. If that promise gets a handler later, the guest
 * receives `rejectionHandled`.
 */
export function rejectedPromise(guest: Guest): Promise<unknown> | undefined {
  if (rejected === undefined) return undefined;
  reported.set(rejected, guest);
  if (listeningGuests++ === 0) outside(() => realProcess.on('rejectionHandled', onHandled));
  guest.atEnd(() => {
    if (--listeningGuests === 0) realProcess.off('rejectionHandled', onHandled);
  });
  return rejected;
}

/**
 * Passes `rejectionHandled` on to the promise's guest. Node.js emits it outside the async context of the
 * promise, but before the next event of the scheduler.
 */
function onHandled(promise: Promise<unknown>): void {
  const guest = reported.get(promise);
  guest?.after(0, () => scriptProcessOf(guest)?.emit('rejectionHandled', promise));
}

/** Converts a rejection reason to the error that an `uncaughtException` listener receives. */
export function asException(reason: unknown): unknown {
  if (typeof reason === 'object' && reason !== null && 'stack' in reason) return reason;
  const message = `A promise was rejected with the reason ${inspect(reason)}, and nothing has handled it.`;
  return Object.assign(nodeError('ERR_UNHANDLED_REJECTION', message), {
    name: 'UnhandledPromiseRejection',
  });
}
