// `fetch`, `WebSocket` and `EventSource` for guests are Node's own, down to the socket. Each process has its
// own global dispatcher (guest/dispatchers.ts), and with it its own connections.

import http from 'node:http';
import { performance } from 'node:perf_hooks';
import { hasDispatcher, setDispatcherFactory } from '../../guest/dispatchers.ts';
import type { Guest } from '../../guest/guest.ts';
import { type Call, type Replacement, replace } from '../../guest/replacement.ts';
import { socketsOf } from '../process-sockets.ts';
import { installDispatcher, loadUndici } from './undici.ts';

const timingsMax = 1_000_000;

/**
 * Holds on to every response of `fetch`. Node.js aborts an unread response when it is garbage collected,
 * which would happen at a different moment in each run.
 */
const keptResponses = new WeakMap<Guest, unknown[]>();

export function replaceFetch(): void {
  loadUndici();
  setDispatcherFactory(installDispatcher);
  replace(globalThis, {
    fetch,
    WebSocket: connect('WebSocket'),
    EventSource: connect('EventSource'),
  });
  if ('WebSocket' in http && 'WebSocket' in globalThis)
    Reflect.defineProperty(http, 'WebSocket', { value: Reflect.get(globalThis, 'WebSocket') });
}

function connect(name: string): Replacement {
  return ({ guest, real }, ...given) => {
    prepareRequest(guest, `new ${name}`);
    return real(...given);
  };
}

function prepareRequest(guest: Guest, what: string): void {
  socketsOf(guest, what);
  // Keep Node's buffer of request timings from filling up, because Node.js would then start a real timer.
  performance.setResourceTimingBufferSize(timingsMax);
  performance.clearResourceTimings();
  if (!hasDispatcher()) installDispatcher();
}

function fetch({ guest, real }: Call, ...given: unknown[]): unknown {
  prepareRequest(guest, 'fetch');
  const kept = keptResponses.get(guest) ?? [];
  keptResponses.set(guest, kept);
  return (real(...given) as Promise<unknown>).then((response) => {
    kept.push(response);
    return response;
  });
}
