// Finds the line of the user's code that has caused what a package does, even across callbacks and promises.
// That takes a stack trace for each of them, so it is done only for the one run that is shown to the user.

import { createHook, executionAsyncResource } from 'node:async_hooks';
import { Sources } from '../../timeline/source-lines.ts';
import type { CallClue, LazyLocation, SqlClue } from '../../verification/protocols/message.ts';
import { currentGuest, type Guest } from './guest.ts';
import { outermostLocationIn, traceHere, usersLocationIn } from './source-locations.ts';

/** Where a promise, a timer or a socket was created. Its text is made only when it is needed. */
interface Origin {
  readonly trace: Error;
  readonly parent: Origin | undefined;
  isSocket?: boolean;
  location?: string | null;
}

const origins = new WeakMap<object, Origin>();
/** For each tracked guest, its promises that have not settled, by their async id. */
const tracked = new WeakMap<Guest, Map<number, Origin>>();
let trackers = 0;
/**
 * `fetch` writes to its socket some fifty calls below the user's line. A trace that ends before that line
 * would attribute the request to the previous `await`.
 */
const framesMax = 150;
const sqlLengthMax = 60;
const callLinesMax = 4;

const hook = createHook({
  init(id, type, _, resource) {
    const pending = pendingHere();
    if (pending === undefined) return;
    const origin = capture();
    origins.set(resource, origin);
    if (type === 'SimulatedHandle') origin.isSocket = true;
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
 * Returns the line of user code behind the current operation, or null if the guest is not tracked. A client
 * may send a queued command long after the call, so `clue` is used to find that call among the pending
 * promises.
 */
export function originHere(clue?: CallClue): LazyLocation | null {
  const pending = pendingHere();
  if (pending === undefined) return null;
  const here = capture();
  if (clue === undefined) return () => locationOf(here);
  const calls = [...pending.values()];
  if ('sql' in clue) return () => ownLocationOf(here) ?? locationOfSql(here, calls, clue);
  return () => ownLocationOf(here) ?? locationOf(callOf(calls, clue.method) ?? here);
}

/** Like `originHere`, but skips the user's helper functions. */
export function outermostOriginHere(): LazyLocation | null {
  if (pendingHere() === undefined) return null;
  let origin = capture();
  return () => {
    while (ownLocationOf(origin) === null && origin.parent !== undefined) origin = origin.parent;
    return outermostLocationIn(origin.trace.stack ?? '');
  };
}

function callOf(calls: readonly Origin[], method: string): Origin | undefined {
  const frames = [`.${method.toLowerCase()} (`, `[as ${method.toLowerCase()}]`];
  return calls.find(({ trace }) =>
    frames.some((frame) => trace.stack?.toLowerCase().includes(frame)),
  );
}

/**
 * Finds the call whose source code has the beginning of the statement, up to its first parameter. Returns
 * null if several lines have it, because a wrong line would mislead.
 */
function locationOfSql(here: Origin, calls: readonly Origin[], clue: SqlClue): string | null {
  const { sql, isFirst } = clue;
  const locations = [...new Set([here, ...calls].map(locationOf))];
  const sources = new Sources();
  const squeezed = (text: string) => text.replaceAll(/\s+/g, '');
  const [start = ''] = squeezed(sql.slice(0, sqlLengthMax)).split('$');
  const hasSql = (location: string | null, lines: number) =>
    location !== null && squeezed(sources.textFrom(location, lines)).includes(start);
  // Try the call's own line first, because the following lines may belong to the next call.
  for (const lines of start === '' ? [] : [1, callLinesMax]) {
    const [found, ...others] = locations.filter((location) => hasSql(location, lines));
    if (found !== undefined) return others.length === 0 ? found : null;
  }
  // A driver sends a queued statement in an event of its socket, which leads to the line that has connected.
  // That line explains only the first statement.
  return isFirst || !leadsToSocket(here) ? locationOf(here) : null;
}

function leadsToSocket(origin: Origin): boolean {
  let at = origin;
  while (!at.isSocket && ownLocationOf(at) === null && at.parent !== undefined) at = at.parent;
  return at.isSocket === true;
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
  return { trace: traceHere(framesMax), parent: origins.get(executionAsyncResource()) };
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
