// Gives a simulated process the time zone that its variable TZ names. JavaScript has one zone for the whole
// thread, so the real variable is changed whenever a process with another zone takes its turn.

import { env } from 'node:process';
import { isMainThread } from 'node:worker_threads';

/** The real variables, even while `process.env` is watched. */
const realEnv = env;
/**
 * The time zone of each process, keyed by its global variables. Most use the host's zone and have no entry.
 */
const zones = new WeakMap<object, string>();
/** The host's zone, saved while another is in effect. Null while the host's zone is in effect. */
let putAway: { readonly zone: string | undefined } | null = null;
let active: object | undefined;

/** Switches to the time zone of a process. Undefined selects the host's zone. */
export function enterTimeZone(process: object | undefined): void {
  const zone = process && zones.get(process);
  active = process;
  if (zone === undefined && putAway === null) return;
  putAway ??= { zone: realEnv.TZ };
  const next = zone ?? putAway.zone;
  if (next === undefined) delete realEnv.TZ;
  else if (next !== realEnv.TZ) realEnv.TZ = next;
  if (zone === undefined) putAway = null;
}

/** Returns false if this thread cannot have that zone: only the main thread can change its own. */
export function setTimeZone(process: object, zone: string | undefined): boolean {
  const isHosts = zone === undefined || zone === (putAway ?? { zone: realEnv.TZ }).zone;
  if (!isMainThread) return isHosts || isCurrentZone(zone);
  if (isHosts) zones.delete(process);
  else zones.set(process, zone);
  if (process === active) enterTimeZone(process);
  return true;
}

function isCurrentZone(timeZone: string): boolean {
  const nameOf = (options: Intl.DateTimeFormatOptions): string =>
    new Intl.DateTimeFormat('en', options).resolvedOptions().timeZone;
  try {
    return nameOf({ timeZone }) === nameOf({});
  } catch {
    return false;
  }
}
