// Tests `dsys copy` with snapshots, files and pipes, and what it says about the keys that it overwrites.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { connectOnce, numbers } from '../redis/large-collections.ts';
import { Lab } from './lab.ts';

let lab: Lab;
const dsys = async (line: string) => (await lab.succeed(line.split(' '))).stdout;
const scan = (cluster: string) => dsys(`scan --prefix user --name ${cluster} --timeout 2m`);

beforeAll(async () => {
  lab = await Lab.open();
  await dsys(`up --name pbft --consensus pbft --base-port ${await randomBlock()} --timeout 2m`);
  const flags = `--name lab --nodes 1 --partitions 4 --conflicts siblings --redis ${lab.basePort + 29}`;
  expect((await lab.up(...flags.split(' '))).code).toBe(0);
});
afterAll(() => lab.close());

function saveFile(...entries: object[]): string {
  const header = {
    format: 1,
    cluster: 'x',
    savedAt: new Date(),
    settings: {},
    keys: entries.length,
  };
  const path = join(lab.home, 'keys.jsonl');
  writeFileSync(path, [header, ...entries].map((line) => JSON.stringify(line)).join('\n'));
  return path;
}

test('the Redis gateway does not drop a concurrent value', async () => {
  const siblings = [{ text: '1' }, { text: '2' }];
  await dsys(`copy ${saveFile({ key: 'both', text: '1', siblings })} lab --yes`);
  const redis = new Redis(lab.basePort + 29);
  onTestFinished(() => redis.disconnect());
  await expect(redis.incr('both')).rejects.toThrow('concurrent values');
  await expect(redis.expire('both', 600)).rejects.toThrow('concurrent values');
  expect(await dsys('get both --name lab --timeout 2m')).toBe('1\n2\n');
  await redis.del('both');
});

test('del --prefix does not delete the parts of a large collection', async () => {
  using redis = connectOnce(`127.0.0.1:${lab.basePort + 29}`);
  await redis.rpush('parts', ...numbers(3000));
  const { code, stderr } = await lab.run(['del', '--prefix', '~dsys-redis/', '--name', 'lab']);
  expect([code, stderr]).toEqual([64, expect.stringContaining('a large Redis collection')]);
  await redis.del('parts');
});

test('a dry run gives the counts of the copy, and writes nothing', async () => {
  const entries = ['user1', 'user2', 'other'].map((key) => ({ key, text: 'saved' }));
  const path = saveFile(...entries, { key: 'user3', text: 'expired', expiresAt: new Date(0) });
  await dsys('put user1 newer --timeout 2m');
  expect(await dsys(`copy ${path} lab --prefix user --dry-run`)).toMatch(
    /^would copy 2 keys .* overwrite 1$/m,
  );
  expect(await scan('lab')).toBe('user1\tnewer\n');
  expect(await dsys(`copy ${path} lab --prefix user`)).toMatch(/^copied 2 keys .* overwrote 1$/m);
  expect(await scan('lab')).toBe('user1\tsaved\nuser2\tsaved\n');
  for (const overwritten of [0, 2])
    expect(JSON.parse(await dsys('copy lab pbft --json'))).toMatchObject({ keys: 2, overwritten });
});

test('a key that the destination cannot store is refused before any is written', async () => {
  const before = await scan('pbft');
  const many = numbers(200).map((at) => ({ key: `user${at}`, text: 'x' }));
  const path = saveFile(...many, { key: 'z', text: 'x', expiresAt: new Date(Date.now() + 1e7) });
  expect((await lab.json(['copy', path, 'pbft'])).json.at('error')).toMatchObject({
    code: 'unsupported',
    message: expect.stringContaining('z has a TTL'),
  });
  expect(await scan('pbft')).toBe(before);
});

test('a CSV file is loaded whole or not at all', async () => {
  const path = join(lab.home, 'zips.csv');
  writeFileSync(path, `key;value\nzip:1;01067\nzip:2;${'x'.repeat(2 ** 20 + 1)}\n`);
  expect((await lab.json(['copy', path, 'lab'])).json.at('error')).toMatchObject({
    message: expect.stringMatching(/line 3: zip:2: the value has .*\nno key was written/),
  });
  expect(await dsys('scan --prefix zip --timeout 2m')).toBe('');
  expect((await lab.json(['copy', path, 'lab', '--prefix', 'zip:1'])).json.value).toMatchObject({
    source: 'file',
    keys: 1,
    warnings: [],
  });
  expect(await dsys('scan --prefix zip --timeout 2m')).toBe('zip:1\t01067\n');
});

test.each([
  ['no-header', 'id,name\nloss,x', '', '--no-header'],
  ['bar-quotes', 'key|value\nloss|"x"', '', '--format csv'],
  ['times', 'key,value,expiresAt\nloss,x,2020-01-31 12:00:00', '', '--allow times'],
  ['etcd-text', 'loss\nx\n', '--format etcd', '--allow etcd-text'],
  ['title,fields', 'Title\nkey,value,age\nloss,x,3', '', '--allow title,fields'],
  ['nulls', 'loss\tx\nother\t\\N', '--format postgres', '--allow nulls'],
])(
  'a file with the doubt %s is loaded only once that is resolved',
  async (kinds, text, flags, fix) => {
    const path = join(lab.home, 'rows.txt');
    writeFileSync(path, text);
    const line = `copy ${path} lab ${flags}`.trim();
    const { code, json } = await lab.json(line.split(' '));
    expect([code, json.at('error', 'details', 'refused')]).toEqual([
      64,
      expect.arrayContaining(kinds.split(',')),
    ]);
    expect(json.at('error', 'hint')).toContain(fix.split(',')[0]);
    expect((await lab.run(['get', 'loss', '--timeout', '2m'])).code).toBe(4);
    await dsys(`${line} ${fix}`);
    expect(await dsys('get loss --timeout 2m')).toBe('x');
    await dsys('del loss --timeout 2m');
  },
);

test('an empty pipe is not a copy of no keys', async () => {
  expect((await lab.run(['copy', '-', 'lab'])).code).toBe(64);
  expect(await dsys('copy - lab --allow empty -q')).toBe('0\n');
});

test('an export replaces a file only when it is told to, and never by one that lacks keys', async () => {
  const path = join(lab.home, 'export.csv');
  const siblings = saveFile({ key: 'a', text: '1', siblings: [{ text: '1' }, { text: '2' }] });
  writeFileSync(path, 'old');
  for (const [line, why] of [
    [`copy lab ${path} -p user`, `dsys copy --yes lab ${path} -p user`],
    [`copy lab ${path} -p users --yes`, 'no key has the prefix'],
    [`copy ${siblings} ${path} --yes`, '--allow siblings'],
  ] as const)
    expect(await lab.run(line.split(' '))).toMatchObject({
      code: 64,
      stderr: expect.stringContaining(why),
    });
  expect(readFileSync(path, 'utf8')).toBe('old');
  await dsys(`copy lab ${path} -p user --yes`);
  expect(readFileSync(path, 'utf8')).toContain('user1,saved');
});

test('binary values, expiry and concurrent values are shown, and go out and in through pipes', async () => {
  const expiresAt = new Date(Date.now() + 1e7);
  const siblings = [{ text: 'a\nb' }, { bytes: '/w==' }];
  const path = saveFile(
    { key: 'p:cart', text: 'a\nb', siblings },
    { key: 'p:logo', bytes: 'AP8B', expiresAt },
  );
  const piped = await lab.shell(`set -eo pipefail
    dsys copy ${path} - | dsys copy - lab -q
    dsys scan -p p: --json --timeout 2m | dsys copy - lab -q`);
  expect(piped).toMatchObject({
    code: 0,
    stdout: '2\n2\n',
    stderr: expect.not.stringContaining('warning'),
  });
  expect(JSON.parse(await dsys('copy lab - -p p: -q --format json'))).toEqual([
    {
      key: 'p:cart',
      value: 'a\nb',
      siblings: ['a\nb', '/w=='],
      siblingEncodings: [null, 'base64'],
    },
    { key: 'p:logo', value: 'AP8B', encoding: 'base64', expiresAt: expect.any(String) },
  ]);
  expect(await lab.shell('dsys scan -p p: --timeout 2m')).toMatchObject({
    stdout: 'p:cart\ta\\nb\np:logo\t(3 bytes)\n',
    stderr: expect.stringMatching(/line breaks.*concurrent.*binary.*expiry.*copy lab keys.jsonl/s),
  });
  expect((await lab.shell('dsys get p:logo --timeout 2m')).stderr).toContain('expires in');
  expect((await lab.json(['copy', 'lab', '-'])).json.at('error', 'code')).toBe('usage');
});

test('a large Redis collection returns to its saved state each time', async () => {
  using redis = connectOnce(`127.0.0.1:${lab.basePort + 29}`);
  await redis.rpush('list', ...numbers(3000));
  await dsys('snapshot save prepared');
  expect(await lab.run(['copy', 'lab', '-'])).toMatchObject({
    code: 64,
    stdout: '',
    stderr: expect.stringContaining('large Redis collections'),
  });
  for (let round = 0; round < 2; round++) {
    await redis.rpush('list', 'later');
    expect(await dsys('copy prepared lab --prefix list')).toContain('1 key from snapshot prepared');
    expect(await redis.lrange('list', 0, -1)).toEqual(numbers(3000));
  }
});

test('an error names the cluster that failed, also in its hint', async () => {
  await dsys('down');
  for (const [line, what] of [
    ['lab pbft', 'from'],
    ['pbft lab', 'to'],
  ])
    expect((await lab.json(`copy ${line}`.split(' '))).json.at('error')).toMatchObject({
      message: expect.stringContaining(`cannot copy ${what} lab: `),
      hint: expect.stringMatching(/dsys up --name lab$/),
    });
});

test('a restored cluster says how to start the Redis gateway again', async () => {
  expect(await dsys('snapshot restore prepared --yes --timeout 2m')).toContain(
    `dsys redis --port ${lab.basePort + 29}`,
  );
});

test('an export never replaces a snapshot', async () => {
  const path = saveFile({ key: 'a', text: '1' });
  const later = join(lab.home, 'later.jsonl');
  writeFileSync(later, '{"format":2,"cluster":"lab"}\n');
  for (const each of [path, later]) {
    const { json } = await lab.json(['copy', 'lab', each, '--format', 'jsonl']);
    expect(json.at('error', 'code')).toBe('already-exists');
  }
});

test('--encoding loads UTF-16 without a byte order mark', async () => {
  const path = join(lab.home, 'unmarked.csv');
  writeFileSync(path, 'key,value\r\nunmarked,Zoë\r\n', 'utf16le');
  await dsys(`copy ${path} lab --yes --encoding utf-16le`);
  expect(await dsys('get unmarked --name lab --timeout 2m')).toBe('Zoë');
});

test('an error names TMPDIR if that is unusable, and stdin instead of its temporary file', async () => {
  const file = saveFile({ key: 'k', text: 'v' });
  for (const words of [`${file} lab`, 'lab -']) {
    const { stderr } = await lab.shell(`TMPDIR=${join(lab.home, 'missing')} dsys copy ${words}`);
    expect(stderr).toContain('set TMPDIR to another directory');
  }
  const { stderr } = await lab.shell("printf 'key,value\\nk,\\344\\n' | dsys copy - lab");
  expect(stderr).toMatch(/ stdin is not UTF-8 text/);
});
