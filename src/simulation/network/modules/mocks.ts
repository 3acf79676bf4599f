// Recognizes libraries that mock HTTP inside a process. The calls that they respond to never reach the
// simulated network, so they get no faults.

import http from 'node:http';

/** nock and msw register each active interceptor in a global variable, or since nock 15 in one map. */
const interceptorKey = /^(fetch|client-request)(-interceptor)?$/;

/** Names the mock that is active for the calling process, if there is one. */
export function findHttpMock(): string | null {
  const isInterceptor = (key: symbol): boolean =>
    interceptorKey.test(key.description ?? '') && Reflect.get(globalThis, key) !== undefined;
  const registered = Object(Reflect.get(globalThis, '__MSW_INTERCEPTORS_REGISTRY')).size;
  if (registered > 0 || Object.getOwnPropertySymbols(globalThis).some(isInterceptor))
    return 'nock or msw';
  if (http.ClientRequest.name === 'OverriddenClientRequest') return 'nock';
  return Object(globalThis.fetch).mock === undefined ? null : 'a mock of fetch';
}
