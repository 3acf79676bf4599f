// `performance.mark` and `performance.measure` in simulated time (W3C User Timing). Each guest has its own
// entries.

import type { Guest } from '../guest/guest.ts';
import { type Call, replaceMethods } from '../guest/replacement.ts';
import { type Entry, publishEntry, replaceObservers } from './performance-observers.ts';

/** A time, or the name of a mark. */
type Moment = number | string;

interface MeasureOptions {
  readonly start?: Moment | undefined;
  readonly end?: Moment | undefined;
  readonly duration?: number;
  readonly detail?: unknown;
}

const timelines = new WeakMap<Guest, Entry[]>();

export function replaceUserTiming(): void {
  replaceMethods(performance, {
    mark,
    measure,
    getEntries: ({ guest }) => entriesOf(guest),
    getEntriesByName: ({ guest }, name: string, type?: string) => entriesOf(guest, type, name),
    getEntriesByType: ({ guest }, type: string) => entriesOf(guest, type),
    clearMarks: ({ guest }, name?: string) => clear(guest, 'mark', name),
    clearMeasures: ({ guest }, name?: string) => clear(guest, 'measure', name),
  });
  replaceObservers(entriesOf);
}

function mark({ guest }: Call, name: string, options?: Partial<Entry>): Entry {
  const { startTime = guest.uptimeMs(), detail = null } = options ?? {};
  return add(guest, { name, entryType: 'mark', startTime, duration: 0, detail });
}

function measure(
  { guest }: Call,
  name: string,
  from?: string | MeasureOptions,
  to?: string,
): Entry {
  const options: MeasureOptions = typeof from === 'object' ? from : { start: from };
  const { duration, detail = null } = options;
  const start = timeOf(guest, options.start);
  const end = timeOf(guest, to ?? options.end);
  const endTime = end ?? (duration === undefined ? guest.uptimeMs() : (start ?? 0) + duration);
  const startTime = start ?? endTime - (duration ?? endTime);
  return add(guest, {
    name,
    entryType: 'measure',
    startTime,
    duration: endTime - startTime,
    detail,
  });
}

function timeOf(guest: Guest, moment: Moment | undefined): number | undefined {
  if (typeof moment !== 'string') return moment;
  const found = entriesOf(guest, 'mark', moment).at(-1);
  if (found !== undefined) return found.startTime;
  throw new DOMException(`The "${moment}" performance mark has not been set`, 'SyntaxError');
}

function add(guest: Guest, entry: Entry): Entry {
  const entries = timelines.get(guest) ?? [];
  timelines.set(guest, entries);
  entries.push(publishEntry(guest, entry));
  return entry;
}

function entriesOf(guest: Guest, type?: string, name?: string): Entry[] {
  return (timelines.get(guest) ?? [])
    .filter((entry) => (type ?? entry.entryType) === entry.entryType)
    .filter((entry) => (name ?? entry.name) === entry.name)
    .sort((a, b) => a.startTime - b.startTime);
}

function clear(guest: Guest, type: string, name?: string): void {
  const cleared = new Set(entriesOf(guest, type, name));
  timelines.set(
    guest,
    entriesOf(guest).filter((entry) => !cleared.has(entry)),
  );
}
