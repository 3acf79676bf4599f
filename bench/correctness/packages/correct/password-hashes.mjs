// The native addons of four packages accept the right password, and no other.

import assert from 'node:assert/strict';
import { post } from '../echoes.mjs';
import { retry } from '../waiting.mjs';

const file = new URL('../programs/accounts-server.mjs', import.meta.url);
const packages = ['bcrypt', 'argon2', '@node-rs/bcrypt', '@node-rs/argon2'];
const programs = Object.fromEntries(
  packages.map((name) => [name.replace('@node-rs/', 'rust-'), { file, args: [name] }]),
);

async function expectLogin(host) {
  const { matches } = await retry(() => post(`http://${host}`, { password: 'secret' }));
  assert.deepEqual(matches, [true, false]);
}

export const options = { programs };

export const test = () => Promise.all(Object.keys(programs).map(expectLogin));
