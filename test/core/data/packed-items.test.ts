// Packed rows must behave like rows in a map, whatever is written, packed and deleted.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Items } from '../../../src/core/data/keys.ts';
import { PackedItems } from '../../../src/core/data/packed-items.ts';
import type { ItemRow } from '../../../src/core/model/applied-state.ts';
import { logIndex, term } from '../../../src/core/model/ids.ts';
import { allKeys } from '../../../src/core/model/key-intervals.ts';
import { at, origin, vector } from './script.ts';

const rowOf = (key: string, index: number, value: Uint8Array | null): ItemRow => ({
  kind: 'item',
  key,
  value,
  version: {
    index: logIndex(index),
    term: term(3),
    vector: vector({ log: index }),
    hlc: at(1.8e12, 7),
  },
  dot: null,
});

const numbers = fc.oneof(fc.nat(), fc.constantFrom(2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER));
const dot = { origin: origin('node1@0b7a2c91.1#1'), counter: 1 };
const anyRow: fc.Arbitrary<ItemRow> = fc
  .record({
    key: fc.integer({ min: 0, max: 60 }).map((number) => `key ${number}`),
    // Most blocks get a few rows only, so that many of them become sparse.
    value: fc.option(fc.uint8Array({ size: 'max', maxLength: 600 }), { freq: 9 }),
    index: numbers,
    term: numbers,
    hlc: fc.record({ wallMs: numbers, logical: numbers }),
    isMerged: fc.integer({ min: 0, max: 9 }).map((number) => number === 0),
  })
  .map(({ key, value, index, isMerged, ...version }) => ({
    kind: 'item',
    key,
    value,
    version: {
      index: logIndex(index),
      term: term(version.term),
      vector: vector(isMerged ? { log: index, [dot.origin]: 1 } : { log: index }),
      hlc: version.hlc,
    },
    dot: isMerged ? dot : null,
  }));

type Step =
  | { readonly kind: 'set'; readonly row: ItemRow; readonly packs: boolean }
  | { readonly kind: 'delete'; readonly key: string };

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 9,
    arbitrary: fc.record({ kind: fc.constant('set' as const), row: anyRow, packs: fc.boolean() }),
  },
  {
    weight: 1,
    arbitrary: anyRow.map(({ key }) => ({ kind: 'delete' as const, key })),
  },
);

describe('packed items', () => {
  it('equal the rows that were set, in the same order', async () => {
    const steps = fc.array(anyStep, { size: 'max', maxLength: 400 });
    await fc.assert(
      fc.property(steps, (all) => {
        const expected = new Map<string, ItemRow>();
        const packed = new PackedItems();
        for (const step of all) {
          if (step.kind === 'delete') {
            expected.delete(step.key);
            packed.delete(step.key);
          } else {
            expect(packed.get(step.row.key)).toEqual(expected.get(step.row.key));
            expected.set(step.row.key, step.row);
            packed.set(step.row);
            if (step.packs) packed.pack(step.row.key);
          }
        }
        expect([...packed.values()]).toEqual([...expected.values()]);
        expect(packed.size).toBe(expected.size);
        for (const [key, row] of expected) expect(packed.hasValue(key)).toBe(row.value !== null);
      }),
      { numRuns: 50 },
    );
  });

  it('can be read without keeping a block in memory', () => {
    const packed = new PackedItems();
    packed.set(rowOf('key', 1, new Uint8Array([7])));
    packed.pack('key');
    expect(packed.blockBytes).toBeGreaterThan(10_000);
    const value = packed.get('key')?.value;
    expect(value).toEqual(new Uint8Array([7]));
    expect(value?.buffer.byteLength).toBeLessThan(packed.blockBytes / 4);
  });

  it('free the memory of overwritten rows', () => {
    const packed = new PackedItems();
    const write = (number: number, index: number): void => {
      packed.set(rowOf(`key ${number}`, index, new Uint8Array(100)));
      packed.pack(`key ${number}`);
    };
    for (let number = 0; number < 1000; number++) write(number, number);
    // Leaves a few rows of each block.
    for (let index = 1; index < 50_000; index++) write((index * index) % 997, index);
    expect(packed.blockBytes).toBeLessThan(3 * 1000 * 126);
  });
});

describe('the items of a partition', () => {
  it('are the same for the storage engine when there are many', () => {
    const items = new Items();
    const rows = Array.from({ length: 3000 }, (_, number) =>
      rowOf(`key ${number}`, number + 1, new Uint8Array([number])),
    );
    const saved: ItemRow[] = [];
    for (const row of rows) {
      items.put(row);
      const changes = { rows: [], removed: [] };
      items.takeChanges(changes);
      saved.push(...changes.rows);
    }
    expect(saved).toEqual(rows);
    expect([...items.rows()]).toEqual(rows);
    expect(items.get('key 2999')).not.toBe(rows[2999]);
    expect(items.get('key 1')).toBe(rows[1]);
    expect(items.keysIn(allKeys, 4000, false)).toHaveLength(3000);
  });
});
