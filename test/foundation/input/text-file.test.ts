// Files as people save them: every kind of file is read correctly, or the cause is named.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, describe, expect, it } from 'vitest';
import {
  readEntries,
  readHeader,
  readRestorable,
} from '../../../src/cluster/data/snapshot-file.ts';
import { parseScript } from '../../../src/cluster/data/txn.ts';
import { readGivenFile } from '../../../src/foundation/atomic-files.ts';
import { readConfigFile } from '../../../src/foundation/home/settings.ts';
import {
  decodeText,
  plainPieces,
  refuseStrayInJson,
  wholeLines,
} from '../../../src/foundation/input/text-file.ts';
import { parseLesson } from '../../../src/harness/lessons/lesson.ts';
import { findHistory } from '../../../src/harness/runs/stored/history-file.ts';
import { readHistory } from '../../../src/verification/checkers/history/read-history.ts';
import { parseScenario, readScenario } from '../../../src/verification/scenarios/scenario.ts';

const directory = mkdtempSync(join(tmpdir(), 'dsys-text-'));
afterAll(() => rmSync(directory, { recursive: true }));

let files = 0;
function saved(content: Uint8Array | string): string {
  const path = join(directory, `${++files}.txt`);
  writeFileSync(path, content);
  return path;
}

const write = (value: string, at: number): string =>
  `{"f":"write","key":"k","value":"${value}","call":${at},"return":${at},"out":{"ok":true}}\n`;
const writes = (count: number): string =>
  Array.from({ length: count }, (_, at) => write('a', at)).join('');
const header = '{"format":1,"cluster":"a","keys":1,"savedAt":"2030-01-01T00:00:00Z","settings":{}}';

async function lastWrite(path: string): Promise<unknown> {
  const history = readHistory((await findHistory(path, undefined)).text);
  return history.kind === 'operations' ? history.operations.at(-1)?.input : history;
}

async function validateSnapshot(file: string) {
  const found = await readHeader(file);
  await Array.fromAsync(readRestorable(file, found));
  return found;
}

async function firstValue(path: string): Promise<unknown> {
  await validateSnapshot(path);
  const { value } = await readEntries(path).next();
  return Buffer.from(value[0].value).toString();
}

/** The text of a file with Müller, and how that word is read from it. */
const kinds: Record<string, readonly [string, (path: string) => Promise<unknown>]> = {
  scenario: [
    'steps:\n  - { put: k, value: Müller }\n',
    async (path) => (await readScenario(path)).steps[0]?.options.value,
  ],
  'dsys.yaml': [
    'nodes: 3\nzones: Müller\n',
    async (path) => (await readConfigFile(path))?.zones?.[0],
  ],
  transaction: [
    'get k\nput k Müller\n',
    async (path) => parseScript(readGivenFile(path, 'a transaction'))[1]?.value,
  ],
  snapshot: [`${header}\n{"key":"k","text":"Müller"}\n`, firstValue],
  'long snapshot': [`${header}${'\n'.repeat(70_000)}{"key":"k","text":"Müller"}\n`, firstValue],
  history: [writes(1) + write('Müller', 1), lastWrite],
  'long history': [writes(2000) + write('Müller', 2000), lastWrite],
};

const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');
const variants: Record<string, (text: string) => Uint8Array | string> = {
  'UTF-8 with a BOM': (text) => `\uFEFF${text}`,
  'UTF-16LE with a BOM': (text) => utf16(`\uFEFF${text}`),
  'UTF-16BE with a BOM': (text) => utf16(`\uFEFF${text}`).swap16(),
  CRLF: (text) => text.replaceAll('\n', '\r\n'),
  CR: (text) => text.replaceAll('\n', '\r'),
};

describe.each(Object.entries(kinds))('a %s', (_, [text, read]) => {
  it.each(Object.entries(variants))('is read with %s', async (_, variant) => {
    expect(await read(saved(variant(text)))).toBe('Müller');
  });

  it.each([
    ['Windows-1252', (text: string) => Buffer.from(text, 'latin1')],
    ['UTF-16LE without a BOM', (text: string) => utf16(text.replace('ü', 'u'))],
    ['UTF-16BE without a BOM', (text: string) => utf16(text.replace('ü', 'u')).swap16()],
  ])('is refused in %s', async (_, encode) => {
    await expect(read(saved(encode(text)))).rejects.toThrow('is not UTF-8 text');
  });
});

describe('decoding', () => {
  it('also applies to a compressed history', async () => {
    expect(await lastWrite(saved(gzipSync(utf16(`\uFEFF${write('Müller', 1)}`))))).toBe('Müller');
    const legacy = saved(gzipSync(Buffer.from(write('Müller', 1), 'latin1')));
    await expect(lastWrite(legacy)).rejects.toThrow('is not UTF-8');
  });

  it.each([
    [utf16('\uFEFFa\nb\uD83D'), 'f is not UTF-16LE text'],
    [utf16('\uFEFFa\nb').subarray(0, 7), 'f is not UTF-16LE text'],
    [Buffer.from('fffe000061000000', 'hex'), 'f is not UTF-16LE text'],
    [Buffer.from('aü').subarray(0, 2), 'f is not UTF-8 text'],
  ])('refuses what it would have to replace (%#)', (bytes, message) => {
    expect(() => decodeText(bytes, 'f')).toThrow(message);
  });

  it.each(['\r\n', '😀\r', '\r\r\n'])('keeps %j whole at the end of a piece', (end) => {
    for (let length = 65_532; length <= 65_536; length++) {
      const text = `${'a'.repeat(length)}${end}b${end}`;
      const pieces = [...wholeLines(plainPieces(saved(text)), 'f')];
      expect(pieces.join('')).toBe(text.replace(/\r\n?/g, '\n'));
      expect(pieces.filter((piece) => !piece.endsWith('\n'))).toEqual([]);
    }
  });
});

describe('stray characters', () => {
  it.each([
    ['  - { put: customer\u200B, value: a }', 'U+200B (zero-width space)'],
    ['  - { put: k, value:\u00A0a }', 'U+00A0 (no-break space)'],
    ['\u00A0\u00A0- get: k', 'U+00A0'],
    ['  -\u00A0get: k', 'U+00A0'],
    ['  - get: "k"\u200B', 'U+200B'],
    ['  - get: cus\u00ADtomer', 'U+00AD (soft hyphen)'],
    ['  - get: \u2060k', 'U+2060 (word joiner)'],
    ['  - get: לקוח\u200F', 'U+200F (directional mark)'],
    ['  - get: k\u200D', 'U+200D'],
    ['\uFEFF  - get: k', 'U+FEFF (byte order mark)'],
    ['  - get: “k”', 'U+201C (curly quote)'],
  ])('are named in YAML: %j', async (line, name) => {
    await expect(parseScenario(`steps:\n  - get: a\n${line}\n`, 'f')).rejects.toThrow(
      `f, line 3: ${name}`,
    );
  });

  it.each(['👩‍👩‍👧', '❤️‍🔥', 'می\u200Cخواهم', '山田\u3000太郎', 'it’s'])(
    'are not in %s',
    async (text) => {
      const { steps } = await parseScenario(`steps:\n  - get: ${text}\n`, 'f');
      expect(steps[0]?.subject).toBe(text);
      expect(parseScript(`put k ${text}`)[0]?.value).toBe(text);
    },
  );

  it('are data in quotes, in prose and in comments', async () => {
    const yaml = 'steps: # \u200B\n  - get: "a\u200B"\n  - say: “Bonjour\u00A0!”\n';
    const { steps } = await parseScenario(yaml, 'f');
    expect(steps.map(({ subject }) => subject)).toEqual(['a\u200B', '“Bonjour\u00A0!”']);
    expect(await lastWrite(saved(write('“a\u200B”', 1)))).toBe('“a\u200B”');
  });

  it.each([
    `${write('a', 1)}{"f":\u00A0"read"}`,
    `[${write('a', 1)},{“f”:1}]`,
    '{:type :invoke :f :write :value 1}\n{:type :ok :f :write :value\u200B 1}',
    '0\t:invoke\t:write\t1\n0\u200B\t:ok\t:write\t1',
    '0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\u200B',
    '\n\u200B{"f":"read"}',
  ])('are named in a history: %j', (text) => {
    expect(readHistory(text)).toMatchObject({ line: 2, found: expect.stringMatching(/^U\+/) });
  });

  it('are named in transactions, snapshots and replay files', async () => {
    expect(() => parseScript('get a\nput k\u200B 1')).toThrow('line 2 contains U+200B');
    expect(() => parseScript('check k 5\u2060')).toThrow('line 1 contains U+2060');
    expect(parseScript('put\u00A0k\u00A01')).toEqual([{ kind: 'put', key: 'k', value: '1' }]);
    await expect(validateSnapshot(saved(`${header}\n{“key”:1}`))).rejects.toThrow(
      /line 2.*U\+201C/,
    );
    expect(() => refuseStrayInJson('{\n\u00A0"a":1}', 'f')).toThrow('line 2 contains U+00A0');
  });
});

describe('a syntax error', () => {
  it.each(['a: [', 'a: *missing'])('has the hint for its kind of file: %s', async (text) => {
    await expect(parseScenario(text, 'f')).rejects.toHaveProperty(
      'hint',
      expect.stringContaining('scenarios'),
    );
    await expect(parseLesson(text, 'f')).rejects.toHaveProperty(
      'hint',
      expect.stringContaining('lessons'),
    );
  });

  it('is reported for a second key after del, which would be ignored', () => {
    expect(() => parseScript('del user 1')).toThrow('line 1 is not a step');
    expect(parseScript('del user # the old one')).toHaveLength(1);
  });
});
