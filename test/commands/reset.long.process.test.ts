// Tests an exercise that is handed out as a file: it is saved, emptied with `dsys reset`, and restored.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { connect } from '../../src/database/client/connect.ts';
import { Lab } from './lab.ts';

const patiently = ['--timeout', '3m'];
/** More than are deleted at once. */
const keys = 1200;
let lab: Lab;
let file: string;

beforeAll(async () => {
  lab = await Lab.open();
  file = join(lab.home, 'Übung 1.jsonl');
  expect((await lab.up('--partitions', '4', '--conflicts', 'siblings')).code).toBe(0);
  await using db = await connect({ home: lab.home });
  const limit = { timeoutMs: 180_000 };
  for (const fruit of ['pears', 'plums'])
    await db.put('cart', fruit, { ...limit, consistency: 'one', context: {} });
  await Promise.all(Array.from({ length: keys - 1 }, (_, at) => db.put(`k${at}`, 'x', limit)));
  await lab.run(['wait', '--for', 'converged', ...patiently]);
});

afterAll(() => lab.close());

test('a file is saved, but never overwritten or deleted', async () => {
  expect((await lab.run(['snapshot', 'save', file])).stdout).toContain(`restore '${file}'`);
  expect((await lab.run(['snapshot', 'save', file])).code).toBe(5);
  expect((await lab.run(['snapshot', 'rm', file])).code).toBe(64);
  expect((await lab.run(['snapshot', 'save', join(file, 'below')])).code).toBe(64);
});

test('reset needs a confirmation, and deletes all keys and siblings while a node is down', async () => {
  expect(await lab.run(['reset'])).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('--yes'),
  });
  await lab.run(['stop', 'node3']);
  await lab.run(['wait', '--for', 'leader', ...patiently]);
  expect(await lab.run(['reset', '--yes'])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(`deleted ${keys} keys`),
    stderr: expect.stringContaining('dsys start node3'),
  });
  expect((await lab.json(['reset', '--yes'])).json.at('keys')).toBe(0);
});

test('a file with impossible settings does not replace the cluster, and a good one does', async () => {
  await lab.run(['down']);
  const bad = join(lab.home, 'bad.jsonl');
  writeFileSync(bad, readFileSync(file, 'utf8').replace('"replication":3', '"replication":5'));
  expect((await lab.run(['snapshot', 'restore', bad, '--yes'])).code).not.toBe(0);
  expect((await lab.run(['ls', '-q'])).stdout).toContain('lab');
  const { json } = await lab.json(['snapshot', 'restore', file, '--yes', ...patiently]);
  expect(json.at('keys')).toBe(keys);
});
