// `PerformanceObserver` for guests. Node.js would measure and notify in real time, and pass the entries of
// all programs to every observer. Here an observer gets the entries of its own guest, in an immediate of
// that guest.

import channels from 'node:diagnostics_channel';
import type { ClientRequest, IncomingMessage, ServerResponse } from 'node:http';
import { PerformanceObserver } from 'node:perf_hooks';
import { currentGuest, type Guest, outside } from '../guest/guest.ts';
import { type Call, replace } from '../guest/replacement.ts';

export interface Entry {
  readonly name: string;
  readonly entryType: string;
  readonly startTime: number;
  readonly duration: number;
  readonly detail?: unknown;
}

interface Observation {
  readonly types: readonly string[];
  readonly records: Entry[];
}

interface ObserveOptions {
  readonly type?: string;
  readonly entryTypes?: readonly string[];
  readonly buffered?: boolean;
}

const observations = new WeakMap<Guest, Map<PerformanceObserver, Observation>>();

/** `earlierEntries`: what an observer gets with the option `buffered`. */
export function replaceObservers(
  earlierEntries: (guest: Guest, type: string) => readonly Entry[],
): void {
  replace(PerformanceObserver.prototype, {
    observe(call, options?: ObserveOptions) {
      observe(call, options);
      if (!options?.buffered || options.type === undefined) return;
      for (const entry of earlierEntries(call.guest, options.type))
        record(call.guest, call.self as PerformanceObserver, entry);
    },
    disconnect: ({ guest, self }) => void observations.get(guest)?.delete(self as never),
    takeRecords: ({ guest, self }) =>
      observations
        .get(guest)
        ?.get(self as never)
        ?.records.splice(0) ?? [],
  });
}

/** Passes a new entry to the observers of this guest. */
export function publishEntry<Kind extends Entry>(guest: Guest, entry: Kind): Kind {
  if (!('toJSON' in entry)) Object.defineProperty(entry, 'toJSON', { value: () => ({ ...entry }) });
  for (const observer of observations.get(guest)?.keys() ?? []) record(guest, observer, entry);
  return entry;
}

/**
 * Starts timing an operation. Returns a function that publishes the entry, or undefined if the guest has no
 * observer.
 */
export function startEntry(guest: Guest, entryType: string, name: string) {
  if (!observations.has(guest)) return undefined;
  const startTime = guest.ageMs;
  return (detail: object): void =>
    void publishEntry(guest, {
      name,
      entryType,
      startTime,
      duration: guest.ageMs - startTime,
      detail,
    });
}

function observe({ guest, self, real }: Call, options?: ObserveOptions): void {
  const observer = self as PerformanceObserver;
  // Call the real function only to validate the options.
  real(options?.buffered ? { ...options, buffered: false } : options);
  outside(() => observer.disconnect());
  const known = observations.get(guest) ?? new Map<PerformanceObserver, Observation>();
  if (!observations.has(guest)) {
    observations.set(guest, known);
    watchHttp(guest);
    watchFetch(guest);
  }
  const { types = [], records = [] } = known.get(observer) ?? {};
  known.set(observer, { types: options?.entryTypes ?? [...types, String(options?.type)], records });
}

function record(guest: Guest, observer: PerformanceObserver, entry: Entry): void {
  const current = () => observations.get(guest)?.get(observer);
  const observation = current();
  if (!observation?.types.includes(entry.entryType) || observation.records.push(entry) > 1) return;
  // Node's own method takes the records, and passes them to the callback.
  guest.soon(
    () => current()?.records.length && Reflect.get(observer, methodKey('kDispatch')).call(observer),
  );
}

function methodKey(description: string): symbol {
  const keys = Object.getOwnPropertySymbols(PerformanceObserver.prototype);
  return keys.find((key) => key.description === description) as symbol;
}

/** Passes the resource entries of `fetch`, which already have simulated times, to the guest's observers. */
function watchFetch(guest: Guest): void {
  const observer = new PerformanceObserver(() => undefined);
  Reflect.set(observer, methodKey('kMaybeBuffer'), (entry: Entry) => {
    if (currentGuest() === guest && entry.entryType === 'resource') publishEntry(guest, entry);
  });
  outside(() => observer.observe({ type: 'resource' }));
  guest.atEnd(() => observer.disconnect());
}

function watchHttp(guest: Guest): void {
  const ends = new WeakMap<object, ((detail: object) => void) | undefined>();
  const subscribe = <Request, Response>(
    name: string,
    listener: (request: Request, response: Response) => void,
  ) => {
    const channel = channels.channel(name);
    const onMessage = (message: unknown): void => {
      if (currentGuest() === guest) listener(Object(message).request, Object(message).response);
    };
    outside(() => channel.subscribe(onMessage));
    guest.atEnd(() => channel.unsubscribe(onMessage));
  };
  for (const [side, name] of [
    ['client', 'HttpClient'],
    ['server', 'HttpRequest'],
  ] as const)
    subscribe(`http.${side}.request.start`, (request: object) =>
      ends.set(request, startEntry(guest, 'http', name)),
    );
  subscribe('http.client.response.finish', (request: ClientRequest, response: IncomingMessage) => {
    const { method, protocol, host, path } = request;
    const { statusCode, statusMessage, headers } = response;
    const req = { method, url: `${protocol}//${host}${path}`, headers: request.getHeaders() };
    ends.get(request)?.({ req, res: { statusCode, statusMessage, headers } });
  });
  subscribe('http.server.response.finish', (request: IncomingMessage, response: ServerResponse) => {
    const { method, url, headers } = request;
    const { statusCode, statusMessage } = response;
    const res = { statusCode, statusMessage, headers: response.getHeaders() };
    ends.get(request)?.({ req: { method, url, headers }, res });
  });
}
