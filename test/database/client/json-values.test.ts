// Tests objects and arrays as values, and the method `json` of results.

import { deepStrictEqual } from 'node:assert';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { encodeValue } from '../../../src/database/client/json-values.ts';
import { optionalReadFields } from '../../../src/database/client/operations/ranges.ts';
import { type RecordedCall, recordedDb } from '../../../src/database/client/recording-client.ts';
import { checkedDb } from '../../../src/database/client/validation/checked-client.ts';
import { inCluster } from './simulated.ts';

interface User {
  readonly name: string;
}

const alice: User = { name: 'Alice' };
const circular: object[] = [];
circular.push(circular);

const errorWith = (code: string, text: string) =>
  expect.objectContaining({ code, message: expect.stringContaining(text) });

it.each<[string, unknown]>([
  [' is a Map', new Map()],
  [' is a Set', runInNewContext('new Set()')],
  [' is NaN', Number.NaN],
  [' is -Infinity', Number.NEGATIVE_INFINITY],
  [' is a BigInt', 1n],
  [' is a function', () => 1],
  [' is a symbol', Symbol()],
  [' is a Promise', Promise.resolve()],
  [' is an instance of Point', new (class Point {})()],
  [' is an instance of Object', Object.create(alice)],
  [' is an invalid Date', new Date(Number.NaN)],
  [' is binary data', Buffer.of(1)],
  [' is binary data', new ArrayBuffer(1)],
  [' is an object with a symbol as a key', { [Symbol()]: 1 }],
  [' is an array with named properties', /a/.exec('a')],
  [' is undefined', undefined],
  ['[0] is undefined', new Array(1)],
  ['[0] is a circular reference', circular],
  ['["a b"] is a Map', { toJSON: () => ({ 'a b': new Map() }) }],
])('refuses a value in which value.list[1]%s', (text, part) => {
  expect(() => encodeValue({ list: [{}, part] })).toThrow(
    errorWith('invalid-argument', `put: value.list[1]${text}, `),
  );
});

it.each([7, null, undefined, new Date(0), new Map(), { toJSON: () => JSON.parse('') }])(
  'refuses %o as the whole value',
  (value) =>
    expect(() => encodeValue(value as never)).toThrow(errorWith('invalid-argument', 'put')),
);

it('stores all other values as JSON.stringify does', async () => {
  const agrees = (value: object) => expect(encodeValue(value)).toBe(JSON.stringify(value));
  agrees({ at: new Date(0), unset: undefined, twice: [alice, alice], bare: Object.create(null) });
  agrees(runInNewContext('({ list: [new Date(0)] })'));
  await fc.assert(fc.property(fc.array(fc.jsonValue()), (value) => void agrees(value)));
});

it('takes objects in every write, and parses them in every read', () =>
  inCluster(async (db) => {
    const changes = db.watch({ key: 'a' });
    await changes.ready;
    await db.put('a', alice);
    await db.transaction(async (tx) => {
      tx.put('b', [(await tx.get('a')).json<User>()?.name]);
      expect((await tx.get('b')).json()).toEqual(['Alice']);
    });
    const { values } = await db.batch([{ get: 'a' }, { put: 'c', value: {} }]);
    expect(values[0]?.json()).toEqual(alice);
    const scanned = [];
    for await (const { json } of db.scan()) scanned.push(json());
    expect(scanned).toEqual([alice, ['Alice'], {}]);
    await db.del('a');
    expect((await db.get('a')).json()).toBeNull();
    expect((await changes.next()).value.json()).toEqual(alice);
    expect((await changes.next()).value.json()).toBeNull();
    await changes.return?.();
  }));

it('parses each sibling', () => {
  const { siblings } = optionalReadFields('k', {
    value: Buffer.from('1'),
    siblings: [Buffer.from('2')],
  });
  expect(siblings?.map((each) => each.json())).toEqual([1, 2]);
});

it('names the key of a value that is not JSON, and leaves results plain objects', () =>
  inCluster(async (db) => {
    for (const stored of ['Alice', '', Uint8Array.of(255)]) {
      await db.put('k', stored);
      const result = await db.get('k');
      expect(result.json).toThrow(errorWith('not-json', '"k"'));
      const { found, value, text, version, via } = result;
      deepStrictEqual(result, { found, value, text, version, via });
      expect(structuredClone(result)).toEqual({ ...result });
    }
  }));

it('records the text that it has stored, and no refused value', () =>
  inCluster(async (simulated) => {
    const calls: RecordedCall[] = [];
    const db = checkedDb(recordedDb(simulated, { client: 'c', write: (call) => calls.push(call) }));
    await expect(db.put('a', [1n])).rejects.toThrow('put: value[0]');
    await expect(db.batch([{ put: 'a', value: [1n] }])).rejects.toThrow('batch: value[0]');
    expect(calls).toEqual([]);
    await expect(db.transaction((tx) => tx.put('a', [1n]))).rejects.toThrow('tx.put: value[0]');
    let count = 0;
    const value = { toJSON: () => [++count] };
    await db.put('a', value);
    await db.batch([{ put: 'b', value }]);
    await db.transaction((tx) => tx.put('c', value));
    const accesses = calls.flatMap((call) => (call.outcome === 'ok' ? call.accesses : []));
    expect(accesses.map(({ write }) => write)).toEqual(['[1]', '[2]', '[3]']);
    expect(count).toBe(3);
  }));

it('refuses half a surrogate pair in a put, a transaction, a batch and an election', () =>
  inCluster(async (db) => {
    const value = 'hi 😀'.slice(0, 4);
    for (const call of [
      () => db.put('k', value),
      () => db.transaction(async (tx) => tx.put('k', value)),
      () => db.batch([{ put: 'k', value }]),
      () => checkedDb(db).elect('k', value),
    ])
      await expect(call()).rejects.toThrow(errorWith('invalid-argument', 'half a Unicode'));
    expect((await db.get('k')).found).toBe(false);
  }));
