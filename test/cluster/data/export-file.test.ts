// Tests the files that `dsys copy` writes: they load back unchanged, and appear only when they are complete.

import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import type { MovedEntry } from '../../../src/cluster/data/entry.ts';
import { ExportDraft, expectExportFile } from '../../../src/cluster/data/export-file.ts';
import { exportFormats } from '../../../src/cluster/data/formats.ts';
import { segmentKey } from '../../../src/redis/storage/effect-log.ts';
import { encodeHead } from '../../../src/redis/storage/encoding.ts';
import { loadFile } from './load-file.ts';

const folder = mkdtempSync(join(tmpdir(), 'dsys-export-'));
afterAll(() => rmSync(folder, { recursive: true }));

const progress = { begin() {}, count() {}, done() {}, warn() {} };
const entry = (key: string, value: string | Buffer) => ({ key, value: Buffer.from(value) });

async function write(entries: Iterable<MovedEntry>, path: string, options = {}) {
  const { format, dryRun } = { format: undefined, dryRun: false, ...options };
  const pieces: Buffer[] = [];
  const print = async (piece: string | Uint8Array) => void pieces.push(Buffer.from(piece));
  const draft = new ExportDraft(expectExportFile(path, format), { dryRun, progress, print });
  try {
    // The reading of a cluster can start over.
    await draft.write(Readable.from([[entry('discarded', '=1')]]));
    await draft.write(Readable.from(entries).map((each) => [each]));
    await draft.finish();
  } finally {
    await draft.directory.remove();
  }
  const warnings = draft.result.warnings.map(({ kind }) => kind);
  return { text: Buffer.concat(pieces).toString(), warnings };
}

const units = [...'\'=+-@"\\,;|\t\r\n\0 \uFEFF\u2028\u00A0nN1é😀{['];
const words = ['key', 'Value', '\nkey;value\n', '(3 bytes)', '\n```', 'sep=;', '\r\n'];
const text = fc.string({ unit: fc.constantFrom(...units, ...words), maxLength: 4 });
const bytes = fc.oneof(text, text, fc.uint8Array()).map((each) => Buffer.from(each));
const generated = fc
  .record(
    {
      key: text.filter((key) => key !== ''),
      value: bytes,
      expiresAt: fc.date({
        min: new Date('2200-01-01'),
        max: new Date('2300-01-01'),
        noInvalidDate: true,
      }),
      siblings: fc.array(
        bytes.map((value) => ({ value, text: null })),
        { minLength: 2, maxLength: 3 },
      ),
    },
    { requiredKeys: ['key', 'value'] },
  )
  .map((each) => ({ ...each, value: each.siblings?.[0]?.value ?? each.value }));

test.each(exportFormats)(
  'generated entries load back from %s, whatever the name of the file',
  async (format) => {
    const lists = fc.uniqueArray(generated, { selector: ({ key }) => key, size: 'medium' });
    const property = fc.property(lists, fc.boolean(), async (given, hasExtension) => {
      const path = join(folder, hasExtension ? `a.${format}` : 'a');
      writeFileSync(path, (await write(given, '-', { format })).text);
      const file = await loadFile(path);
      const expected = format.endsWith('sv')
        ? given.map(({ siblings: _, ...rest }) => rest)
        : given;
      expect(file.entries.map(({ line: _, ...rest }) => rest)).toEqual(expected);
      expect(file.warnings.filter(({ kind }) => kind !== 'empty')).toEqual([]);
    });
    const awkward = [entry('a', 'x\nkey;value\n'), entry('key', 'value'), entry(' ', '')];
    await fc.assert(property, {
      seed: 1,
      numRuns: 12,
      examples: [
        [[], false],
        [[], true],
        [awkward, true],
      ],
    });
  },
);

test('a table has only the columns that it needs, and no formula', async () => {
  const plain = [entry('a', "'=x"), entry('b', '-5')];
  expect((await write(plain, '-', { format: 'csv' })).text).toBe("key,value\na,'=x\nb,-5\n");
  const formulas = [entry('a', '=1+2'), entry('@b', "'x"), entry('c', Buffer.of(0xf8))];
  expect((await write(formulas, '-', { format: 'csv' })).text).toBe(
    "key,value,encoding\na,'=1+2,escaped\n'@b,''x,escaped\nc,'+A==,base64+escaped\n",
  );
});

test('what a file cannot hold is named', async () => {
  const head = encodeHead({ type: 'list', log: 'l', segment: 's', sealedBytes: 1, tail: '' });
  const siblings = ['x', 'y'].map((each) => ({ value: Buffer.from(each), text: each }));
  const entries = [
    entry(segmentKey('l', 's'), 'part'),
    entry('list', head),
    { ...entry('cart', 'x'), siblings },
    { ...entry('old', 'x'), expiresAt: new Date(0) },
  ];
  expect(await write(entries, '-', { format: 'tsv' })).toEqual({
    text: 'key\tvalue\ncart\tx\n',
    warnings: ['collections', 'table-siblings', 'expired'],
  });
});

test('a file survives a failure and a dry run, keeps its links, and becomes private', async () => {
  const directory = mkdtempSync(join(folder, 'kept-'));
  const path = join(directory, 'private.csv');
  const link = join(directory, 'link.csv');
  writeFileSync(path, 'old', { mode: 0o644 });
  symlinkSync(path, link);
  function* failing() {
    yield entry('a', '1');
    throw new Error('the source failed');
  }
  await expect(write(failing(), link)).rejects.toThrow('the source failed');
  await write([entry('a', '1')], link, { dryRun: true });
  expect(readFileSync(path, 'utf8')).toBe('old');
  await write([entry('a', '1')], link);
  expect(readFileSync(path, 'utf8')).toBe('key,value\na,1\n');
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(readdirSync(directory)).toHaveLength(2);
});

test.each([
  ['does not specify a format', 'a.xlsx', undefined],
  ['can only be read', 'a.json', 'consul'],
  ['cannot write', 'missing/a.csv', undefined],
  ['is not a regular file', '.', 'csv'],
] as const)('a destination is refused with "%s"', (message, name, format) => {
  expect(() => expectExportFile(join(folder, name), format)).toThrow(message);
});

test('concurrent values must begin with the value, or one of them would be dropped', async () => {
  const load = async (fields: object) => {
    const path = join(folder, 'siblings.jsonl');
    writeFileSync(path, JSON.stringify({ key: 'a', ...fields }));
    return (await loadFile(path)).entries;
  };
  for (const siblings of [['Bob'], ['Bob', 'Cy'], [{ text: 'Bob' }, { text: 'Ann' }]])
    await expect(load({ value: 'Ann', siblings })).rejects.toThrow('must begin with the value');
  // Earlier versions of `dsys get --json` printed no `siblingEncodings`.
  const [old] = await load({ value: '/w==', encoding: 'base64', siblings: ['/w==', 'b'] });
  expect(old?.siblings).toMatchObject([{ value: Buffer.of(255) }, { value: Buffer.from('b') }]);
});
