// Tests snapshot files that come from elsewhere: other spellings are accepted, errors name their line.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { readEntries, readHeader, readRestorable } from '../../src/cluster/data/snapshot-file.ts';
import { encodeHead } from '../../src/redis/storage/encoding.ts';

const folder = mkdtempSync(join(tmpdir(), 'dsys-snapshot-'));
const path = join(folder, 'given.jsonl');
afterAll(() => rmSync(folder, { recursive: true }));

const settings = {
  nodes: 2,
  zones: ['a', 'b'],
  deadNodeTimeout: 600_000,
  conflicts: { c: 'siblings' },
};
const header = { cluster: 'lab', keys: 2, savedAt: '2026-01-31T12:00:00.000Z', settings };
const value = 'Jörg…\u2028Å';

function fileWith(last: object = { key: 'b', bytes: 'eA==' }, changes: object = {}): string {
  const lines = [{ format: 1, ...header, ...changes }, { key: 'a', text: value }, last];
  return lines.map((line) => `${JSON.stringify(line)}\n`).join('');
}

async function validateSnapshot(file: string) {
  const found = await readHeader(file);
  await Array.fromAsync(readRestorable(file, found));
  return found;
}

function validate(content: string | Buffer) {
  writeFileSync(path, content);
  return validateSnapshot(path);
}

test.each([
  ['a byte order mark', `\uFEFF${fileWith()}`],
  ['CRLF', fileWith().replaceAll('\n', '\r\n')],
  ['blank lines', `\n${fileWith().replaceAll('\n', '\n \t\n')}`],
  ['no line break at the end', fileWith().trimEnd()],
])('a file with %s means the same', async (_, content) => {
  const found = await validate(content);
  expect(found).toEqual(header);
  const entries = (await Array.fromAsync(readEntries(path))).flat();
  expect(entries.map((entry) => Buffer.from(entry.value).toString())).toEqual([value, 'x']);
});

const head = encodeHead({ type: 'list', log: 'l', segment: 's', sealedBytes: 9, tail: '' });
const plain = { key: 'b', text: '' };

test.each([
  ['it is empty', '\n'],
  ['line 1 is not the header', '{"key":"a"}'],
  ['is not UTF-8', Buffer.from(fileWith(), 'latin1')],
  ['line 1: "../x" is not a valid cluster name', fileWith(plain, { cluster: '../x' })],
  ['line 1: settings: nodes: "500"', fileWith(plain, { settings: { nodes: 500 } })],
  ['line 1: unknown field "redis"', fileWith(plain, { settings: { redis: 6379 } })],
  ['line 4 is not a JSON object', `\n${fileWith([])}`],
  ['line 3 repeats the key of line 2', fileWith({ ...plain, key: 'a' })],
  ['line 3: "": the key is empty', fileWith({ ...plain, key: '' })],
  ['line 3: a value needs', fileWith({ key: 'b' })],
  ['line 3: "text" must be text', fileWith({ key: 'b', text: 100 })],
  ['line 3: b: the value has', fileWith({ key: 'b', text: 'x'.repeat(2 ** 20 + 1) })],
  ['line 3: the value must be Base64', fileWith({ key: 'b', bytes: '?' })],
  ['line 3: unknown field "txet"; did you mean text?', fileWith({ key: 'b', txet: '' })],
  ['line 3: "expiresAt" must be a time', fileWith({ ...plain, expiresAt: '01/02/2026' })],
  ['line 3: b expires in more than a year', fileWith({ ...plain, expiresAt: '9999-01-01T00:00Z' })],
  ['line 3 has siblings', fileWith({ ...plain, siblings: [plain, plain] })],
  ['line 3: "siblings" must be a list', fileWith({ ...plain, key: 'c', siblings: [null] })],
  [
    'lacks parts of the Redis collection "b"',
    fileWith({ key: 'b', bytes: head.toString('base64') }),
  ],
  ['it has 2 of 3 keys', fileWith(plain, { keys: 3 })],
])('%s', async (message, content) => {
  await expect(validate(content)).rejects.toThrow(message);
});
