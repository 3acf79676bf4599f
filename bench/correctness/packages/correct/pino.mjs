// What a program logs through pino's transports arrives in its log file.

import assert from 'node:assert/strict';
import { post } from '../echoes.mjs';
import { becomesTrue, retry } from '../waiting.mjs';

const file = new URL('../programs/logging-server.mjs', import.meta.url);

export const options = { programs: { shop: { file } } };

export async function test({ heal }) {
  const logOf = async (path) => (await retry(() => post(`http://shop${path}`, {}))).log;
  for (const path of ['/tea', '/milk']) await logOf(path);
  await heal();
  const isLogged = async () => (await logOf('/cake')).includes('"msg":"order /cake"');
  assert.ok(await becomesTrue(isLogged, 1000), 'the order is not in the log');
}
