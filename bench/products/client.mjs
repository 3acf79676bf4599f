// The HTTP client of the happy paths. It keeps cookies, so one client is one user.

import assert from 'node:assert/strict';

/** `send` takes JSON or a form, and returns the parsed JSON of the response, or else the response. */
export function clientOf(origin, fixedHeaders = {}) {
  const cookies = new Map();
  return async function send(method, path, content) {
    const isJson = content !== undefined && !(content instanceof URLSearchParams);
    const headers = {
      ...(isJson && { 'content-type': 'application/json' }),
      ...(cookies.size > 0 && { cookie: [...cookies.values()].join('; ') }),
      ...fixedHeaders,
    };
    const body = isJson ? JSON.stringify(content) : content;
    const response = await fetch(new URL(path, origin), {
      method,
      headers,
      body,
      redirect: 'manual',
    });
    for (const cookie of response.headers.getSetCookie()) {
      cookies.set(cookie.split('=')[0], cookie.split(';')[0]);
    }
    const text = await response.text();
    assert.ok(response.status < 400, `${method} ${path}: ${response.status} ${text}`);
    return text && response.headers.get('content-type')?.includes('json')
      ? JSON.parse(text)
      : response;
  };
}
