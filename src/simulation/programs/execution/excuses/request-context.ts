// Follows which HTTP request a server is handling, through its promises, timers and the events of its body.

import { AsyncLocalStorage } from 'node:async_hooks';
import { ServerResponse } from 'node:http';

const handling = new AsyncLocalStorage<ServerResponse>();
const responses = new WeakMap<object, ServerResponse>();

/** Null after the response, because a pooled connection keeps the context of the request that opened it. */
export function currentResponse(): ServerResponse | null {
  const response = handling.getStore();
  return response === undefined || response.destroyed ? null : response;
}

/** Returns the response to which an event belongs, given the arguments of its `emit`. */
export function responseOfEvent(
  emitter: object,
  given: readonly unknown[],
): ServerResponse | undefined {
  if (given[0] === 'data' || given[0] === 'end') return responses.get(emitter);
  if (given[0] !== 'request' || !(given[2] instanceof ServerResponse)) return undefined;
  responses.set(given[2].req, given[2]);
  return given[2];
}

export function whileHandling<Result>(response: ServerResponse, work: () => Result): Result {
  return handling.run(response, work);
}
