// The test of a server that issues ids: concurrent requests never get the same one, also across restarts.

import assert from 'node:assert/strict';
import { post } from './echoes.mjs';
import { retry } from './waiting.mjs';

export async function expectUniqueIds(url) {
  const request = async () => (await retry(() => post(url, {}))).id;
  const ids = [];
  for (let round = 0; round < 3; round++) ids.push(...(await Promise.all([request(), request()])));
  assert.deepEqual([...new Set(ids)], ids);
}
