// A transfer in a transaction of SQLite neither loses nor creates money, whenever its program crashes.

import assert from 'node:assert/strict';
import { post } from '../echoes.mjs';
import { retry } from '../waiting.mjs';

const file = new URL('../programs/bank-server.mjs', import.meta.url);

export const options = { programs: { bank: { file, args: ['better-sqlite3'] } } };

export async function test() {
  for (let transfer = 0; transfer < 3; transfer++) {
    const { sum } = await retry(() => post('http://bank', {}));
    assert.equal(sum, 100, 'money is lost');
  }
}
