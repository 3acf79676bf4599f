// The test of a server that echoes: whatever happens, a complete response equals its request.

import assert from 'node:assert/strict';
import { retry } from './waiting.mjs';

/** `send` passes an order to the server, and resolves with the response. */
export async function expectEchoes(send) {
  for (const item of ['tea', 'café', '寿司']) {
    const order = { item, note: item.repeat(100) };
    assert.deepEqual(await retry(() => send(order)), order);
  }
}

export async function post(url, order) {
  const response = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(order),
    signal: AbortSignal.timeout(1000),
  });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}
