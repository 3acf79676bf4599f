// The test of better-sqlite3, with the SQLite of Node.js.

const file = new URL('../programs/bank-server.mjs', import.meta.url);

export const options = { programs: { bank: { file, args: ['node:sqlite'] } } };

export { test } from './better-sqlite3.mjs';
