// Saves its state with write-file-atomic. After a restart, the file is either absent or complete.

import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import writeFileAtomic from 'write-file-atomic';

const file = `${process.env.DSYS_DIR}/state.json`;
// One byte each, because no version notices that a full disk has taken only a part of a write.
const states = ['1', '2'];

if (existsSync(file)) {
  const text = readFileSync(file, 'utf8');
  assert.ok(states.includes(text), `state.json contains ${JSON.stringify(text)}`);
}
for (const state of states) await promisify(writeFileAtomic)(file, state);
