// Tests `dsys snapshot`: a cluster is saved, replaced and copied.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { connect } from '../../src/database/client/connect.ts';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '3', '--conflicts', 'siblings')).code).toBe(0);
});

afterAll(() => lab.close());

const idOf = async (): Promise<string> =>
  String((await lab.json(['status'])).json.at('cluster', 'id'));

const basePort = (): unknown =>
  JSON.parse(readFileSync(join(lab.home, 'lab', 'cluster.json'), 'utf8')).basePort;

test('a snapshot brings back settings and all keys, in a cluster of its own', async () => {
  const bytes = Buffer.from([0, 255, 1]);
  const large = 'x'.repeat(100_000);
  const before = await idOf();
  {
    await using db = await connect({ home: lab.home });
    await db.put('text', 'é"\n');
    await db.put('bytes', bytes);
    await db.put('large', large);
    await db.put('short', 'x', { ttlMs: 3_600_000 });
    await db.put('cart', 'pears', { consistency: 'one', context: {} });
    await db.put('cart', 'plums', { consistency: 'one', context: {} });
    await lab.run(['wait', '--for', 'converged', '--timeout', '3m']);
    await Promise.all(Array.from({ length: 300 }, (_, at) => db.put(`many:${at}`, String(at))));
  }
  const saved = await lab.json(['snapshot', 'save', 'prepared']);
  expect([saved.code, saved.json.at('snapshot', 'keys')]).toEqual([0, 305]);

  const running = await lab.run(['snapshot', 'restore', 'prepared', '--yes']);
  expect(running).toMatchObject({ code: 5, stderr: expect.stringContaining('dsys down') });
  await lab.run(['del', 'text']);
  await lab.run(['down']);
  const unconfirmed = await lab.run(['snapshot', 'restore', 'prepared']);
  expect(unconfirmed).toMatchObject({ code: 64, stderr: expect.stringContaining('--yes') });
  const restored = await lab.run(['snapshot', 'restore', 'prepared', '--yes', '--timeout', '3m']);
  expect(restored).toMatchObject({ code: 0, stdout: expect.stringContaining('305 keys') });

  expect(await idOf()).not.toBe(before);
  expect(basePort()).toBe(lab.basePort);
  await using db = await connect({ home: lab.home });
  expect((await db.get('text')).text).toBe('é"\n');
  expect(Buffer.from((await db.get('bytes')).value ?? [])).toEqual(bytes);
  expect((await db.get('large')).text).toBe(large);
  expect((await db.get('short')).expiresAt?.getTime()).toBeGreaterThan(Date.now() + 3_000_000);
  expect((await db.get('many:299')).text).toBe('299');
  await lab.run(['wait', '--for', 'converged', '--timeout', '3m']);
  const { siblings = [] } = await db.get('cart');
  expect(siblings.map(({ text }) => text).sort()).toEqual(['pears', 'plums']);
});

test('errors are explained', async () => {
  expect(await lab.run(['snapshot', 'save', 'prepared'])).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('dsys snapshot rm prepared'),
  });
  expect(await lab.run(['snapshot', 'restore', 'prepard'])).toMatchObject({
    code: 4,
    stderr: expect.stringContaining('did you mean prepared?'),
  });
  expect((await lab.run(['snapshot', 'save', 'a b'])).code).toBe(64);
  expect((await lab.run(['snapshot', 'save'])).code).toBe(64);
  expect((await lab.run(['up', '--name', 'snapshots'])).code).toBe(64);

  const directory = join(lab.home, 'snapshots');
  const [file = ''] = readdirSync(directory);
  const text = readFileSync(join(directory, file), 'utf8');
  writeFileSync(join(directory, 'newer.jsonl'), text.replace('"format":1', '"format":2'));
  writeFileSync(join(directory, 'torn.jsonl'), text.slice(0, -20));
  expect(await lab.run(['snapshot', 'restore', 'newer'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('has format 2'),
  });
  const torn = await lab.run(['snapshot', 'restore', 'torn', '--name', 'other']);
  expect(torn).toMatchObject({ code: 1, stderr: expect.stringContaining('is damaged') });
  writeFileSync(
    join(directory, 'short.jsonl'),
    text.slice(0, text.lastIndexOf('\n', text.length - 2) + 1),
  );
  const short = await lab.run(['snapshot', 'restore', 'short', '--name', 'other']);
  expect(short).toMatchObject({ code: 1, stderr: expect.stringContaining('304 of 305 keys') });
  expect((await lab.run(['status', '--name', 'other'])).code).toBe(4);
  expect((await lab.run(['snapshot', 'rm', 'newer'])).code).toBe(0);
  expect((await lab.run(['snapshot', 'ls', '-q'])).stdout.trim().split('\n')).toEqual([
    'prepared',
    'short',
    'torn',
  ]);
});
