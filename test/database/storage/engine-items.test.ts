// Items that are decoded on demand behave like items in memory, and are part of the digest.

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type ItemRow, inMemoryItems } from '../../../src/core/model/applied-state.ts';
import { groupId, logIndex, logOrigin, term } from '../../../src/core/model/ids.ts';
import { allKeys } from '../../../src/core/model/key-intervals.ts';
import { GroupDigest } from '../../../src/database/storage/block.ts';
import {
  decodeValue,
  EngineItems,
  encodeValue,
} from '../../../src/database/storage/engine-items.ts';
import { place } from '../../../src/foundation/wire/msgpack.ts';
import { encodeRow, itemKeySpan } from '../../../src/foundation/wire/state-row.ts';

const group = groupId(7);

function item(key: string, value: string | null, origins = 0): ItemRow {
  const others = Array.from({ length: origins }, (_, i) => [originNamed(i), i + 1]);
  const vector = Object.fromEntries([[logOrigin, key.length + 1], ...others]);
  const version = { index: logIndex(5), term: term(1), vector, hlc: { wallMs: 9, logical: 0 } };
  return {
    kind: 'item',
    key,
    value: value === null ? null : Buffer.from(value),
    version,
    dot: null,
  };
}

const originNamed = (i: number) => `node${i}#1`;
const encoded = (row: ItemRow): Buffer =>
  encodeValue(row.value === null ? 'tombstone' : 'item', group, encodeRow(row));
const checksumOf = (row: ItemRow): number => decodeValue(encoded(row))?.checksum ?? -1;
const inKeyOrder = (rows: readonly ItemRow[]): ItemRow[] =>
  [...rows].sort((a, b) => Buffer.compare(Buffer.from(a.key), Buffer.from(b.key)));

function stored(rows: readonly ItemRow[]): { items: EngineItems; digest: GroupDigest } {
  const digest = new GroupDigest();
  const items = new EngineItems(digest);
  for (const row of inKeyOrder(rows)) items.add(place(encoded(row)));
  return { items, digest };
}

/** The digest of exactly these rows. */
function digestOf(rows: readonly ItemRow[]): GroupDigest {
  const digest = new GroupDigest();
  for (const row of rows) digest.put(row, checksumOf(row));
  return digest;
}

const key = fc.oneof(
  { arbitrary: fc.string({ minLength: 1, maxLength: 3 }), weight: 3 },
  fc.string({ minLength: 1, maxLength: 40, unit: 'grapheme' }),
  fc.constantFrom(
    '\ufeff',
    '\ufeffa',
    `\ufeff${'b'.repeat(300)}`,
    'k',
    'kk',
    '\u{10ffff}',
    '\uffff',
  ),
  fc.integer({ min: 28, max: 34 }).map((length) => 'x'.repeat(length)),
  fc.integer({ min: 250, max: 260 }).map((length) => 'y'.repeat(length)),
  fc.constant('z'.repeat(4096)),
);
const row = fc
  .tuple(key, fc.option(fc.string()), fc.nat({ max: 9 }))
  .map(([name, value, origins]) => item(name, value, origins));
const rowSet = fc.uniqueArray(row, { selector: (each) => each.key, maxLength: 25 });
const action = fc.tuple(
  fc.constantFrom('take', 'take', 'take', 'tombstones', 'rest', 'put', 'remove', 'clear'),
  fc.nat(),
  key,
);

describe('stored items', () => {
  test('list their keys in the order of their bytes', () => {
    const keys = ['a\uff01', 'a😀', 'b\ud7ff', 'b😀', '\ue000', '😀'];
    const { items } = stored(keys.map((each) => item(each, 'v')));
    expect(items.keysIn(allKeys, 9)).toEqual(keys);
    expect(items.keysIn({ from: 'a😀', before: '😀' }, 2, true)).toEqual(['\ue000', 'b😀']);
  });

  test('behave like items in memory, and are part of the digest', async () => {
    await fc.assert(
      fc.property(rowSet, fc.array(action, { maxLength: 30 }), (rows, actions) => {
        const { items, digest } = stored(rows);
        const inMemory = inMemoryItems(inKeyOrder(rows));
        const expected = digestOf(rows);
        for (const [what, number, other] of actions) {
          const name = number % 5 === 0 ? other : (rows[number % rows.length]?.key ?? other);
          if (what === 'take') expect(items.take(name)).toEqual(inMemory.take(name));
          else if (what === 'tombstones') {
            expect(items.takeTombstones()).toEqual(inMemory.takeTombstones());
          } else if (what === 'rest') expect(items.takeRest()).toEqual(inMemory.takeRest());
          else if (what === 'clear') {
            expect(digest.clear().sort()).toEqual(expected.clear().sort());
          } else {
            // Like a batch, but also for rows that were not taken.
            for (const each of [digest, expected]) {
              if (what === 'put') each.put(item(name, 'new'), number);
              else each.remove({ kind: 'item', key: name });
            }
          }
          expect(digest.value).toEqual(expected.value);
          expect(items.live).toBe(inMemory.live);
          const interval = { from: name, before: number % 3 === 0 ? other : null };
          const selection = [interval, 1 + (number % 4), number % 7 < 3] as const;
          expect(items.keysIn(...selection)).toEqual(inMemory.keysIn(...selection));
        }
        expect(digest.clear().sort()).toEqual(expected.clear().sort());
      }),
      { numRuns: 500 },
    );
  });

  test('must be sorted and unique', () => {
    const { items } = stored([item('a', '1'), item('c', '2')]);
    expect(() => items.add(place(encoded(item('b', '3'))))).toThrow(/sorted/);
    expect(() => items.add(place(encoded(item('c', '3'))))).toThrow(/sorted/);
    items.add(place(encoded(item('c\u0000', '3'))));
    expect(items.live).toBe(3);
  });

  test('must be item rows', () => {
    const session = encodeRow({
      kind: 'machine',
      hlc: { wallMs: 1, logical: 0 },
      merged: [],
      watermarks: [],
      expiredBefore: { wallMs: 0, logical: 0 },
      nextOrder: 1,
      departed: [],
      purgedUpTo: logIndex(0),
      markFloor: logIndex(0),
      nextConflict: 1,
    });
    const { items } = stored([]);
    expect(() => items.add(place(encodeValue('item', group, session)))).toThrow(/expected an item/);
    expect(() => items.add(place(encodeValue('item', group, Buffer.alloc(0))))).toThrow(
      /expected an item/,
    );
  });

  test('are not available after they were taken', () => {
    const rows = [item('a', '1'), item('b', null)];
    const { items, digest } = stored(rows);
    expect(items.take('a')?.key).toBe('a');
    expect(items.take('b')?.key).toBe('b');
    expect([items.take('a'), items.takeChecksum('a'), items.takeRest()]).toEqual([null, null, []]);
    expect(digest.clear()).toEqual(['ka', 'kb']);
  });
});

describe('the key of an encoded item row', () => {
  test('is found without decoding the row', async () => {
    await fc.assert(
      fc.property(row, fc.nat({ max: 20 }), (each, room) => {
        const bytes = Buffer.concat([Buffer.alloc(room), encodeRow(each)]);
        const { memory, start, end } = itemKeySpan(bytes, room);
        expect(memory.toString('utf8', start, end)).toBe(each.key);
      }),
    );
  });

  test('is not found in a truncated row', () => {
    const bytes = Buffer.from(encodeRow(item('a long key', '1')));
    for (let length = 0; length < 8; length++) {
      expect(() => itemKeySpan(bytes.subarray(0, length), 0)).toThrow(/expected/);
    }
  });
});
