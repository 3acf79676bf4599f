// `fetch` for guests is Node's own, down to the socket. Each process has its own global dispatcher
// (runtime/dispatchers.ts), and with it its own connections.

import { performance } from 'node:perf_hooks';
import { hasDispatcher, setDispatcherFactory } from '../../runtime/dispatchers.ts';
import type { Guest } from '../../runtime/guest.ts';
import { type Call, replace } from '../../runtime/replacement.ts';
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
  replace(globalThis, { fetch });
}

function fetch({ guest, real }: Call, ...given: unknown[]): unknown {
  socketsOf(guest, 'fetch');
  // Keep Node's buffer of request timings from filling up, because Node.js would then start a real timer.
  performance.setResourceTimingBufferSize(timingsMax);
  performance.clearResourceTimings();
  if (!hasDispatcher()) installDispatcher();
  const kept = keptResponses.get(guest) ?? [];
  keptResponses.set(guest, kept);
  return (real(...given) as Promise<unknown>).then((response) => {
    kept.push(response);
    return response;
  });
}
