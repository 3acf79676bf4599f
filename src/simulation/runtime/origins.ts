// Finds the line of the user's code that has caused what a package does, also across callbacks and promises.
// That takes a stack trace for each of them, so it is done only for the one run that is shown to the user.

import { createHook, executionAsyncResource } from 'node:async_hooks';
import { currentGuest, type Guest } from './guest.ts';
import { traceHere, usersLocationIn } from './source-locations.ts';

/** Computes a source location on demand, because formatting a stack trace is slow and few steps are shown. */
export type LazyLocation = () => string | null;

/** Where a promise, a timer or a socket was created. Its text is made only when it is needed. */
interface Origin {
  readonly trace: Error;
  readonly parent: Origin | undefined;
  location?: string | null;
}

const origins = new WeakMap<object, Origin>();
/** For each tracked guest, its promises that have not settled, by their async id. */
const tracked = new WeakMap<Guest, Map<number, Origin>>();
let trackers = 0;

const hook = createHook({
  init(id, type, _, resource) {
    const pending = pendingHere();
    if (pending === undefined) return;
    const origin = capture();
    origins.set(resource, origin);
    if (type === 'PROMISE') pending.set(id, origin);
  },
  promiseResolve: (id) => pendingHere()?.delete(id),
});

/** Runs `work` with the async hook enabled that `trackOrigins` needs. */
export async function withOrigins<Result>(work: () => Promise<Result>): Promise<Result> {
  if (trackers++ === 0) hook.enable();
  try {
    return await work();
  } finally {
    if (--trackers === 0) hook.disable();
  }
}

export function trackOrigins(guest: Guest): void {
  tracked.set(guest, new Map());
}

/**
 * Returns the line of user code that caused the current operation, or null if the guest is not tracked. A
 * client library may queue a command and send it much later. In that case `method`, such as `RPUSH`, is used
 * to find the original call among the promises that are still pending.
 */
export function originHere(method?: string): LazyLocation | null {
  const pending = pendingHere();
  if (pending === undefined) return null;
  const here = capture();
  if (method === undefined) return () => locationOf(here);
  const calls = [...pending.values()];
  const frames = [`.${method.toLowerCase()} (`, `[as ${method.toLowerCase()}]`];
  const isCall = ({ trace }: Origin) =>
    frames.some((frame) => trace.stack?.toLowerCase().includes(frame));
  return () => ownLocationOf(here) ?? locationOf(calls.find(isCall) ?? here);
}

/** The line at which a tracked guest has most recently begun to wait for something. */
export function waitingAt(guest: Guest): string | null {
  for (const { trace } of [...(tracked.get(guest)?.values() ?? [])].reverse()) {
    const location = usersLocationIn(trace.stack ?? '', 'innermost');
    if (location !== null) return location;
  }
  return null;
}

function pendingHere(): Map<number, Origin> | undefined {
  const guest = trackers === 0 ? undefined : currentGuest();
  return guest && tracked.get(guest);
}

function capture(): Origin {
  return { trace: traceHere(), parent: origins.get(executionAsyncResource()) };
}

function ownLocationOf({ trace }: Origin): string | null {
  return usersLocationIn(trace.stack ?? '', 'any');
}

function locationOf(origin: Origin): string | null {
  const path: Origin[] = [];
  let location: string | null | undefined;
  for (let at: Origin | undefined = origin; at && location === undefined; at = at.parent) {
    path.push(at);
    location = at.location !== undefined ? at.location : (ownLocationOf(at) ?? undefined);
  }
  for (const each of path) each.location = location ?? null;
  return location ?? null;
}
