// Every way in which a guest can read a clock. All of them show simulated time, in which computation takes
// no time at all.

import buffer from 'node:buffer';
import os from 'node:os';
import hooks from 'node:perf_hooks';
import { runInThisContext } from 'node:vm';
import { currentGuest, type Guest } from '../guest/guest.ts';
import { type AnyFunction, type Call, replace, replaceMethods } from '../guest/replacement.ts';

export function replaceClocks(): void {
  replaceCalendar();
  // Jest gives tests a copy of `process`, but `console.time` reads the original.
  for (const each of [process, runInThisContext('process')]) replaceUptime(each);
  replacePerformance();
  replaceTimestamps();
}

function replaceCalendar(): void {
  replace(Date, { now: ({ guest }) => guest.wallMs() });
  replace(globalThis, {
    Date: ({ guest, isNew, real }, ...given: unknown[]) =>
      isNew ? real(...(given.length > 0 ? given : [guest.wallMs()])) : String(new Date()),
  });
  const { prototype } = Intl.DateTimeFormat;
  replace(prototype, { formatToParts: ({ real }, date = Date.now()) => real(date) });
  // Look up the guest on each call, because a program may have saved this function before any guest ran.
  const withDate = (format: AnyFunction) => (date?: unknown) =>
    format(date === undefined ? currentGuest()?.wallMs() : date);
  wrapGetter(prototype, 'format', (format) => withDate(format as AnyFunction));
  // Some distributions build Node.js without it.
  if (typeof Temporal === 'undefined') return;
  const instant = ({ guest }: Call) => Temporal.Instant.fromEpochMilliseconds(guest.wallMs());
  const zoned = (call: Call, zone: Temporal.TimeZoneLike = Temporal.Now.timeZoneId()) =>
    instant(call).toZonedDateTimeISO(zone);
  replace(Temporal.Now, {
    instant,
    zonedDateTimeISO: zoned,
    plainDateTimeISO: (call, zone?: Temporal.TimeZoneLike) => zoned(call, zone).toPlainDateTime(),
    plainDateISO: (call, zone?: Temporal.TimeZoneLike) => zoned(call, zone).toPlainDate(),
    plainTimeISO: (call, zone?: Temporal.TimeZoneLike) => zoned(call, zone).toPlainTime(),
  });
}

function replaceUptime(process: NodeJS.Process): void {
  const nanoseconds = ({ guest }: Call): number => Math.round(guest.uptimeMs() * 1e6);
  const uptime = ({ guest }: Call): number => guest.uptimeMs() / 1000;
  // Call the real function so that invalid arguments are rejected, and return its fields as zeros.
  const unused = ({ real }: Call, ...given: unknown[]): object =>
    Object.fromEntries(Object.keys(real(...given) as object).map((name) => [name, 0]));
  // The machine started before its first process, so its uptime is never zero.
  replace(os, { uptime: (call) => Math.max(0.01, uptime(call)) });
  replace(process.hrtime, { bigint: (call) => BigInt(nanoseconds(call)) });
  replace(process, {
    uptime,
    hrtime(call, earlier?: readonly [number, number]) {
      if (earlier !== undefined) call.real(earlier);
      const [seconds, rest] = earlier ?? [0, 0];
      const since = nanoseconds(call) - seconds * 1e9 - rest;
      return [Math.floor(since / 1e9), ((since % 1e9) + 1e9) % 1e9];
    },
    cpuUsage: unused,
    threadCpuUsage: unused,
    resourceUsage: unused,
  });
}

function replacePerformance(): void {
  const eventLoopUtilization = ({ guest }: Call, later?: Idle, earlier?: Idle) => {
    const idle = earlier
      ? Number(later?.idle) - earlier.idle
      : guest.uptimeMs() - (later?.idle ?? 0);
    return { idle, active: 0, utilization: 0 };
  };
  const timerify = (_: Call, timed: unknown): unknown => timed;
  replaceMethods(performance, {
    now: ({ guest }) => guest.uptimeMs(),
    eventLoopUtilization,
    timerify,
    toJSON: (call) => ({
      nodeTiming: performance.nodeTiming,
      timeOrigin: call.guest.timeOrigin,
      eventLoopUtilization: eventLoopUtilization(call),
    }),
  });
  wrapGetter(performance, 'timeOrigin', (real) => currentGuest()?.timeOrigin ?? real);
  wrapGetter(performance, 'nodeTiming', (real) => {
    const guest = currentGuest();
    return guest === undefined ? real : nodeTimingOf(guest, real as hooks.PerformanceEntry);
  });
  const neverSampled = { enable: () => true, disable: () => true };
  replace(hooks, {
    eventLoopUtilization,
    timerify,
    monitorEventLoopDelay: () => Object.assign(hooks.createHistogram(), neverSampled),
  });
}

interface Idle {
  readonly idle: number;
}

function nodeTimingOf(guest: Guest, real: hooks.PerformanceEntry): object {
  const atStart = Object.entries(real.toJSON()).map(([name, value]) => [
    name,
    typeof value === 'number' ? 0 : value,
  ]);
  const duration = guest.uptimeMs();
  return { ...Object.fromEntries(atStart), duration, idleTime: duration, loopExit: -1 };
}

const eventTimes = new WeakMap<object, number>();

function replaceTimestamps(): void {
  const stamp = (event: object, guest: Guest): object => {
    if (!eventTimes.has(event)) eventTimes.set(event, guest.uptimeMs());
    return event;
  };
  const construct = ({ guest, real }: Call, ...given: unknown[]) =>
    stamp(real(...given) as object, guest);
  replace(globalThis, { Event: construct, CustomEvent: construct });
  // An Event that Node.js created has a real timestamp. For a guest, replace it with the simulated time at
  // which the timestamp is first read.
  wrapGetter(Event.prototype, 'timeStamp', (real, event) => {
    const guest = currentGuest();
    return guest === undefined ? real : eventTimes.get(stamp(event, guest));
  });
  replace(buffer, {
    File: ({ guest, real }, parts: unknown, name: unknown, options?: { lastModified?: number }) =>
      real(parts, name, { ...options, lastModified: options?.lastModified ?? guest.wallMs() }),
  });
  Reflect.defineProperty(globalThis, 'File', { value: buffer.File, writable: true });
}

const wrappers = new WeakSet<object>();

/** Wraps a getter. `wrap` receives the real value, and is called for guests and all other code alike. */
function wrapGetter(
  owner: object,
  name: string,
  wrap: (real: unknown, self: object) => unknown,
): void {
  const original =
    Object.getOwnPropertyDescriptor(owner, name) ??
    Object.getOwnPropertyDescriptor(Object.getPrototypeOf(owner), name);
  if (original === undefined || wrappers.has(original.get ?? original)) return;
  function get(this: object): unknown {
    return wrap(original?.get ? original.get.call(this) : original?.value, this);
  }
  wrappers.add(get);
  Reflect.defineProperty(owner, name, { configurable: true, get });
}
