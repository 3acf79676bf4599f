// The syntax of transaction files.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseLine, parsePair, parseScript, runScript } from '../../../src/cluster/data/txn.ts';
import type { DsysError } from '../../../src/foundation/errors.ts';
import { inCluster } from '../../database/client/simulated.ts';

it.each([
  ['put "my key" hello', 'my key', 'hello'],
  ["put 'my key' 'C:\\new'", 'my key', 'C:\\new'],
  ['put “my key” “a b”', 'my key', 'a b'],
  ['put "a\\"b" " x\\n"  # note', 'a"b', ' x\n'],
  ['put "k" two words # note', 'k', 'two words'],
  ['PUT\t city \t New  York ', 'city', 'New  York'],
  ['put stock 5 # after the sale', 'stock', '5'],
  ['check price -1.50 # as agreed', 'price', '-1.50'],
  ['put k {"title": "Issue # five"}', 'k', '{"title": "Issue # five"}'],
  ['put "k" {"title": "Issue # five"}', 'k', '{"title": "Issue # five"}'],
  ['put language C# or F#', 'language', 'C# or F#'],
  ['put k "a" or "b"', 'k', '"a" or "b"'],
  ['put a=b c', 'a=b', 'c'],
  ['check #tag', '#tag', ''],
  ['incr n   -2 #sold', 'n', '-2'],
  ['incr "my n" # by one', 'my n', ''],
  ['del "a # b" # gone', 'a # b', ''],
])('reads %s', (line, key, value) => {
  expect(parseLine(line)).toEqual({ kind: expect.any(String), key, value });
});

it.each([
  ['put note "hello"', ['note', '"hello"'], ['note', 'hello']],
  ['put note "a\\nb"', ['note', '"a\\nb"'], ['note', 'a\nb']],
  ["check note 'a b' # c", ['note', "'a b' # c"], ['note', 'a b']],
  ['put title Issue # 5', ['title', 'Issue # 5'], ['title', 'Issue']],
  ['put "title" Issue # 5', ['title', 'Issue # 5'], ['title', 'Issue']],
  ['put city Rome # in Italy', ['city', 'Rome # in Italy'], ['city', 'Rome']],
  ['put flat 12 # 4', ['flat', '12 # 4'], ['flat', '12']],
  ['put color #fff', ['color', '#fff'], ['color', '']],
  ['put "page" # Title', ['page', '# Title'], ['page', '']],
  ['put name = Alice', ['name', '= Alice'], ['name', 'Alice']],
  ['check stock=5', ['stock=5', ''], ['stock', '5']],
  ['incr stock=-1', ['stock=-1', ''], ['stock', '-1']],
  ['get "users":1', ['"users":1', ''], ['users:1', '']],
])('refuses %s, and shows how to write both meanings', async (line, literal, other) => {
  const { message, hint } = await errorOf(() => parseScript(`# first\n\n${line}`));
  expect(message).toMatch(/^line 3 has two readings/);
  const offered = hint.replace('if so, write: ', '').replace(' ; if not, write: ', '\n');
  expect(parseScript(offered)).toEqual(
    [literal, other].map(([key, value]) => ({ kind: line.split(' ')[0], key, value })),
  );
});

function errorOf(parse: () => unknown): Promise<DsysError> {
  return Promise.resolve()
    .then(parse)
    .then(
      () => expect.fail('it was accepted'),
      (error) => error,
    );
}

it('reads any pair whose key is a JSON string, and refuses a second = after any other key', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'a="\\\n ') });
  await fc.assert(
    fc.property(text, text, (key, value) => {
      const step = parsePair('put', `${JSON.stringify(key)}=${value}`);
      expect(step).toEqual({ kind: 'put', key, value });
    }),
    { seed: 1 },
  );
  expect(parsePair('check', 'a=')).toEqual({ kind: 'check', key: 'a', value: '' });
  for (const pair of ['a', '=b', '"a=b']) expect(() => parsePair('put', pair)).toThrow('KEY=VALUE');
  expect((await errorOf(() => parsePair('put', 't:YQ===ann'))).hint).toContain(
    `--put '"t:YQ"===ann', or --put '"t:YQ=="=ann'`,
  );
});

it.each([
  ['put "my key hello', 'double quote'],
  ['put "k" "a" b', 'double quote'],
  ['put "C:\\dir" 1', 'invalid escape'],
  ['put "k" "\\ud800"', 'invalid escape'],
  ['get "a" b', 'not a step'],
  ['put', 'not a step'],
  ['put config', 'has no value'],
])('refuses %s', (line, message) => {
  expect(() => parseScript(`get a\n${line}`)).toThrow(new RegExp(`^line 2 .*${message}`));
});

it('reads any key and value that are written as JSON strings', async () => {
  const unit = fc.oneof(
    fc.constantFrom(...' \t\n#="\'\\“”\u200B\u2028'),
    fc.string({ unit: 'binary', maxLength: 1 }),
  );
  const text = fc.string({ unit });
  await fc.assert(
    fc.property(text, text, (key, value) => {
      const line = `put ${JSON.stringify(key)} ${JSON.stringify(value)} # "note"`;
      expect(parseScript(line)).toEqual([{ kind: 'put', key, value }]);
    }),
    { seed: 1, numRuns: 500 },
  );
});

it('does not take a binary value for a missing one', () =>
  inCluster(async (db) => {
    await db.put('k', Uint8Array.of(255));
    await expect(runScript(db, parseScript('check k'), {})).rejects.toThrow(
      'k has a binary value, not no value',
    );
  }));

it('needs quotes for a key with a space around it', () => {
  for (const pair of ['x = 1', ' x=1']) expect(() => parsePair('put', pair)).toThrow('a space');
  expect(parsePair('put', '"x "= 1')).toMatchObject({ key: 'x ', value: ' 1' });
});

it('deletes a key that ends in * only if it exists', () =>
  inCluster(async (db) => {
    const run = (script: string) => runScript(db, parseScript(script), {});
    await expect(run('put a 1\ndel user:*')).rejects.toThrow('not a wildcard');
    expect((await db.get('a')).found).toBe(false);
    await db.put('user:*', 'x');
    await run('del user:*\ndel missing');
    expect((await db.get('user:*')).found).toBe(false);
  }));
