// Tests the files that `dsys copy` loads: they are read as people and spreadsheets save them, and a bad line
// is named by its number.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, describe, expect, test } from 'vitest';
import { loadFile } from './load-file.ts';

const folder = mkdtempSync(join(tmpdir(), 'dsys-data-'));
afterAll(() => rmSync(folder, { recursive: true }));

async function load(content: string | Buffer, name = 'a.csv', options = {}) {
  writeFileSync(join(folder, name), content);
  const file = await loadFile(join(folder, name), options);
  const rows = file.entries.map(({ key, value }) => [key, Buffer.from(value).toString()]);
  return { rows, warnings: file.warnings.map(({ kind }) => kind) };
}

describe('a table', () => {
  const clean = 'key,value\nzip,01067\nJörg,"a, ""b"""\nempty,\n';
  const rows = [
    ['zip', '01067'],
    ['Jörg', 'a, "b"'],
    ['empty', ''],
  ];
  const separated = (by: string) => clean.replace(/,(?! )/g, by);

  test.each([
    ['commas', clean],
    ['semicolons', separated(';')],
    ['tabs', separated('\t')],
    ['bars', separated('|')],
    ['a space after each comma', separated(', ')],
    ['a byte order mark', `\uFEFF${clean}`],
    ['UTF-16', Buffer.from(`\uFEFF${separated('\t')}`, 'utf16le')],
    ['CRLF', clean.replaceAll('\n', '\r\n')],
    ['CR', clean.replaceAll('\n', '\r')],
    ['a header in capitals', clean.replace('key,value', '"Key",VALUE ')],
    ['empty rows', `\n${clean.replaceAll('\n', '\n,\n \n')}`],
    ['an empty last column', clean.replaceAll('\n', ',\n')],
    ['the separator line of Excel', `sep=;\n${separated(';')}`],
    ['the type line of PowerShell', `#TYPE System.Data.DataRow\r\n${clean}`],
    ['the value first', 'value,key\n01067,zip\n"a, ""b""",Jörg\n,empty'],
  ])('with %s means the same', async (_, content) => {
    expect(await load(content)).toEqual({ rows, warnings: [] });
  });

  test('that Excel has saved as Unicode text may have a comma in a cell', async () => {
    const content = Buffer.from('\uFEFFkey\tvalue\r\nk\t"Smith, Zoë"\r\n', 'utf16le');
    expect(await load(content, 'a.txt')).toEqual({ rows: [['k', 'Smith, Zoë']], warnings: [] });
  });

  test.each([
    ['no-header', clean.replace('key,value\n', '')],
    ['title', `Customers,\n\n${clean}`],
    ['fields', clean.replaceAll('\n', ',note\n')],
    ['fields', `,${clean.trimEnd().replaceAll('\n', '\n7,')}`],
    ['key-spaces', clean.replace('zip', ' zip ')],
  ])('gets the warning %s', async (kind, content) => {
    expect(await load(content)).toEqual({ rows, warnings: [kind] });
  });

  test('keeps spaces around a value and invisible characters, and says so', async () => {
    expect(await load('key,value\na\u200Bb, x\n" c "," y "')).toEqual({
      rows: [
        ['a\u200Bb', ' x'],
        [' c ', ' y '],
      ],
      warnings: ['value-spaces', 'invisible'],
    });
  });

  test('can have any header, and a legacy encoding, if the user says so', async () => {
    const content = Buffer.from('id;price\nJ\xf6rg;5 \x80', 'latin1');
    await expect(load(content)).rejects.toMatchObject({
      message: expect.stringContaining('is not UTF-8'),
      hint: expect.stringContaining('--encoding windows-1252'),
    });
    expect(await load(content, 'a.csv', { header: true, encoding: 'windows-1252' })).toEqual({
      rows: [['Jörg', '5 €']],
      warnings: [],
    });
  });

  test.each(['name,key\nAlice,u1', 'value,id\nAlice,u1', ';id;name\n0;u1;Alice'])(
    'with the header of %j has the key in the right column',
    async (content) => {
      expect((await load(content, 'a.csv', { header: true })).rows).toEqual([['u1', 'Alice']]);
    },
  );

  test('gets a warning if two stray quotes join rows', async () => {
    const content = 'key\tvalue\na\t"To be\nb\tor\nc\t3.5"\n';
    expect((await load(content, 'a.tsv')).warnings).toEqual(['rows']);
  });

  test('named as TSV is split at tabs, even if every value has a comma', async () => {
    const json = '{"a":1,"b":2}';
    expect((await load(`k\t${json}\n`, 'a.tsv')).rows).toEqual([['k', json]]);
  });

  test.each([
    ['line 1 has 3 columns', 'a;1;x\nb;2;y'],
    ['line 3 has 3 columns', 'key,value\na,1\nb,1,5'],
    ['line 5 has only one column', 'key,value\r\na,"x\r\ny\nz"\r\nb\r\n'],
    ['line 2 has a quote that is never closed', 'key,value\na,"5 inch\nb,6'],
    ['line 2 has text after a closing quote', 'key,value\na,"x\nb,"y"\n'],
    ['line 2 is longer than 4 MiB', `key,value\na,"${'x'.repeat(5 << 20)}`],
    ['line 4 repeats the key of line 2', 'key,value\na,1\nb,2\na,3'],
    ['line 3 has no key', 'key,value\na,1\n,2'],
    ['line 3 is a second header', 'key,value\na,1\nkey,value\nb,2'],
    ['line 1 has several cells, but is above the header', 'a,1\nkey,value\nb,2'],
    ['line 1 can be split at "," or at ";"', 'a;1,5\nb;2,5'],
    ['line 2 has the key ~dsys-redis/x, which is reserved', 'key,value\n~dsys-redis/x,1'],
    ['the file is empty', ' \n'],
  ])('is refused because %s', async (message, content) => {
    await expect(load(content)).rejects.toMatchObject({
      code: 'invalid-argument',
      message: expect.stringContaining(`a.csv: ${message}`),
      hint: expect.stringMatching(/.; nothing was written$/),
    });
  });

  test('with any text in quotes is read exactly, across the pieces of a long file', async () => {
    const text = fc.string({ unit: fc.constantFrom(...'a,;\t|"\r\n é😀') });
    const dialect = fc.record({
      by: fc.constantFrom(...',;\t|'),
      end: fc.constantFrom('\n', '\r\n', '\r'),
      encoding: fc.constantFrom('utf8' as const, 'utf16le' as const),
    });
    const property = fc.property(fc.array(text), dialect, async (texts, { by, end, encoding }) => {
      const given = texts.map((each, at) => [`${at}:${each}`, each.repeat(800)]);
      const quoted = (cell: string) => `"${cell.replaceAll('"', '""')}"`;
      const lines = [['key', 'value'], ...given].map((row) => row.map(quoted).join(by));
      expect((await load(Buffer.from(`\uFEFF${lines.join(end)}`, encoding))).rows).toEqual(given);
    });
    await fc.assert(property, { numRuns: 8 });
  });

  test('that is large enough for a thread gives the same rows and errors', async () => {
    const rows = Array.from({ length: 3000 }, (_, at) => [`k${at}`, `é😀\r\n${'x'.repeat(1000)}`]);
    const text = `key,value\n${rows.map(([key, value]) => `${key},"${value}"\n`).join('')}`;
    expect((await load(text)).rows).toEqual(rows);
    await expect(load(`${text}a,"b`)).rejects.toThrow('line 6002 has a quote that is never closed');
    await expect(load(`${text}a,b,c`)).rejects.toThrow('line 6002 has 3 columns');
    await expect(load(Buffer.concat([Buffer.from(text), Buffer.of(0xff)]))).rejects.toMatchObject({
      message: expect.stringMatching(/a\.csv is not UTF-8 text$/),
      hint: expect.stringContaining('--encoding windows-1252'),
    });
  });
});

describe('JSON lines', () => {
  test.each([
    ['{"key":"k","value":"01067"}', '01067'],
    ['{"key":"k","value": 12345678901234567890 }', '12345678901234567890'],
    ['{"value":{"a":[1.50,"}\\",:"]},"key":"k"}', '{"a":[1.50,"}\\",:"]}'],
    ['{"Key":"k","VALUE":null}', 'null'],
    ['{"key":"k","text":"as in a snapshot"}', 'as in a snapshot'],
    ['{"key":"k","value":"eA==","encoding":"base64"}', 'x'],
  ])('read %s', async (line, value) => {
    expect(await load(`\uFEFF\r\n${line}\r\n`, 'data')).toEqual({
      rows: [['k', value]],
      warnings: [],
    });
  });

  test('keep the digits of a key, and name the fields that are left out', async () => {
    expect(await load('{"key":9007199254740993,"value":1,"ttl":5}', 'a.jsonl')).toEqual({
      rows: [['9007199254740993', '1']],
      warnings: ['fields'],
    });
  });

  test.each([
    ['line 2: "value" is missing', '{"key":"b","vlaue":1}'],
    ['line 2: "key" is missing', '{"value":1}'],
    ['line 2: "value" is given twice', '{"key":"b","value":1,"value":2}'],
    ['line 2: the value is given twice', '{"key":"b","value":1,"text":"2"}'],
    ['line 2: the value contains half a Unicode character', '{"key":"b","value":"\\ud83d"}'],
    ['line 2: "encoding" can only be', '{"key":"b","value":"78","encoding":"hex"}'],
    ["line 2 is not a JSON object: Unexpected token 'N'", '{"key":"b","value":NaN}'],
    ['line 2 repeats the key of line 1', '{"key":"a","value":2}'],
  ])('are refused because %s', async (message, line) => {
    await expect(load(`{"key":"a","value":1}\n${line}`, 'a.jsonl')).rejects.toThrow(message);
  });
});

describe('the files of other tools', () => {
  const consul = '[\n{"key":"k","flags":0,"value":"eA=="}\n]';
  const etcd =
    '{"header":{},"kvs":[{"key":"aw==","mod_revision":2,"value":"eA==","lease":7}],"more":true}';
  const big = '12345678901234567890';

  test.each<[name: string, content: string, options: object, value: string, ...warnings: string[]]>(
    [
      ['a', `[{"key":"k","value":${big}}]`, {}, big],
      ['a', '{\n"key": "k",\n"value": "x"\n}', {}, 'x'],
      ['a.json', `{\n"k": [${big}]\n}`, {}, `[${big}]`],
      [
        'a',
        '{"schema":1,"entries":[{"key":"k","value":"x","version":{"hlc":1}}],"count":1}',
        {},
        'x',
      ],
      ['a', `[{ "id": "k",\n "a b": ${big} }]`, { key: 'id' }, `{"id":"k","a b":${big}}`],
      ['a.csv', 'zip;ID;\n01067;k;', { key: 'id' }, '{"zip":"01067","ID":"k"}'],
      ['a', consul, { format: 'consul' }, 'x'],
      ['a', '{"id":"k","format":2}', { key: 'id' }, '{"id":"k","format":2}'],
      ['a', 'key|value\nk|"hi"', {}, 'hi', 'bar-quotes'],
      ['a', '{"kvs":[{"key":"aw=="}]}', { format: 'etcd' }, '', 'no-values'],
      ['a', 'k,x', { header: false }, 'x'],
      ['a', 'key,value,expiresAt\nk,x,2027-02-30T00:00:00Z', {}, 'x', 'times'],
      ['a', consul, { format: 'json' }, 'eA==', 'fields'],
      ['a', etcd, { format: 'etcd' }, 'x', 'leases', 'partial'],
      ['a', 'k\n\n', { format: 'etcd' }, '', 'etcd-text'],
      [
        'a',
        'key\tvalue\nk\t"\\n\\\\N" \nb\t\\N\n\\.\n',
        { format: 'postgres' },
        '"\n\\N" ',
        'nulls',
      ],
      ['a', 'key\tvalue\nk\tC:\\new', { format: 'tsv' }, 'C:\\new'],
      ['a', 'key\tvalue\nk\tC:\\Users\\new', {}, 'C:\\Users\\new'],
      ['a', 'key\tvalue\nk\t"dark"', {}, 'dark', 'quotes'],
      ['a', 'key\tvalue\r\nk\t"dark"\r\n', {}, 'dark', 'quotes'],
      ['a', 'key\tvalue\nk\t"a, b"\n', {}, 'a, b', 'quotes'],
      ['a.csv', "key,value\nk,'=x", {}, "'=x"],
      ['a.csv', "key,value,encoding,expiresAt\nk,'=x,latin1,soon", {}, "'=x", 'fields', 'times'],
    ],
  )('%s with %j is read with %j', async (...[name, content, options, value, ...warnings]) => {
    expect(await load(content, name, options)).toEqual({ rows: [['k', value]], warnings });
  });

  test.each([
    [consul, '--format consul'],
    [etcd, '--format etcd'],
    ['k\nx\n', '--format etcd'],
    ['key\tvalue\nk\t\\N', '--format postgres'],
    ['k\tC:\\Users\\u0000', 'the table of scan'],
    ['k\t(3 bytes)\n', 'the table of scan'],
    ['k\t"hello"\n', 'the table of scan'],
    ['id,name,age\n1,Ann,30', '--key'],
    ['{"id":1,"name":"Ann"}', '--key'],
    ['{"schema":1,"error":{"retryable":true}}', 'repeat that command'],
  ])('%j is refused with the hint %s', async (content, hint) => {
    await expect(load(content, 'a')).rejects.toMatchObject({ hint: expect.stringContaining(hint) });
  });

  test.each([
    ['line 1 has no column "id"', 'a,b\n1,2'],
    ['line 1 has the column "a" twice', 'id,a,a\n1,2,3'],
    ['line 1 is not valid JSON: expected a value, but found ]', '[{"id":1},]'],
    ['line 2 has 2 columns', 'id,a,b\n1,2'],
    ['line 2: "id" must be text or a number', '[\n{"id":null}]'],
  ])('whole rows are refused because %s', async (message, content) => {
    await expect(load(content, 'a', { key: 'id' })).rejects.toThrow(message);
  });

  test.each(['[{"key":"a","value":1}]', '{"a":12,"b":"\\""}', '{"entries":[],"count":0}'])(
    '%s is refused wherever it is cut off',
    async (content) => {
      for (let end = 0; end < content.length; end++)
        await expect(load(content.slice(0, end), 'a.json')).rejects.toMatchObject({
          code: 'invalid-argument',
        });
    },
  );

  test.each(['utf8', 'utf16le'] as const)(
    'a long line of %s is read across its pieces',
    async (encoding) => {
      const value = ',\uFEFF"😀\\'.repeat(20_000);
      const content = Buffer.from(`\uFEFF${JSON.stringify([{ key: 'k', value }])}`, encoding);
      expect((await load(content, 'a.json')).rows).toEqual([['k', value]]);
    },
  );
});

test('a snapshot is recognized under any name, and repeats the losses of its rescue', async () => {
  const rescue = { from: ['node1'], lostPartitions: [1, 2], damage: 'not a list' };
  const header = { format: 1, cluster: 'x', keys: 0, savedAt: new Date(), settings: {}, rescue };
  writeFileSync(join(folder, 'saved.csv'), JSON.stringify(header));
  expect(await loadFile(join(folder, 'saved.csv'))).toMatchObject({
    kind: 'snapshot',
    warnings: [{ message: expect.stringMatching(/rescued from node1;.*lost partitions: 2$/) }],
  });
});
