// Tests pages of keys: their order, their limits, and where the next page starts.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Partition } from '../../../src/core/data/partition.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { listPacked, unpackEntry } from '../../../src/core/model/packed-row.ts';
import { at, del, newPartition, put, Script, tentative } from './script.ts';

const page = (partition: Partition, range: Partial<Parameters<Partition['scan']>[0]> = {}) => {
  const { entries, next } = partition.scan({ prefix: '', after: null, limit: 100, ...range });
  return { keys: entries.map(({ key }) => key), next };
};

const scriptWith = (...keys: string[]): Script => {
  const script = new Script();
  for (const key of keys) script.write(put(key, key));
  return script;
};

describe('a scan', () => {
  it('returns keys in the order of their bytes, with values and versions', () => {
    const { partition } = scriptWith('b', 'é', 'a', 'Z', '😀', '\uffee');
    expect(page(partition).keys).toEqual(['Z', 'a', 'b', 'é', '\uffee', '😀']);
    const [entry] = partition.scan({ prefix: 'a', after: null, limit: 1 }).entries;
    expect(entry).toEqual({ key: 'a', value: new Uint8Array([97]), version: expect.anything() });
  });

  it('returns only keys with its prefix', () => {
    const { partition } = scriptWith('a', 'ab', 'abc', 'ac', 'b');
    expect(page(partition, { prefix: 'ab' })).toEqual({ keys: ['ab', 'abc'], next: null });
    expect(page(partition, { prefix: 'x' })).toEqual({ keys: [], next: null });
  });

  it('starts strictly after `after`, whether or not that key exists', () => {
    const { partition } = scriptWith('a', 'b', 'd');
    expect(page(partition, { after: 'b' }).keys).toEqual(['d']);
    expect(page(partition, { after: 'c' }).keys).toEqual(['d']);
    expect(page(partition, { prefix: 'b', after: 'a' }).keys).toEqual(['b']);
    expect(page(partition, { prefix: 'a', after: 'b' }).keys).toEqual([]);
  });

  it('names the next page only if there is one', () => {
    const { partition } = scriptWith('a', 'b', 'c');
    expect(page(partition, { limit: 2 })).toEqual({ keys: ['a', 'b'], next: 'b' });
    expect(page(partition, { limit: 2, after: 'b' })).toEqual({ keys: ['c'], next: null });
    expect(page(partition, { limit: 3 })).toEqual({ keys: ['a', 'b', 'c'], next: null });
  });

  it('includes writes and deletes since the last page', () => {
    const script = scriptWith('a', 'c');
    expect(page(script.partition).keys).toEqual(['a', 'c']);
    script.write(put('b', 'x'));
    script.write(del('c'));
    expect(page(script.partition).keys).toEqual(['a', 'b']);
    script.write(put('c', 'again'));
    script.write(del('a'));
    script.write(put('a', 'again'));
    expect(page(script.partition).keys).toEqual(['a', 'b', 'c']);
  });

  it('returns merged values but no tombstones', () => {
    const script = scriptWith('a');
    script.merge(tentative({ from: 'n#1', counter: 1, key: 'm', value: 'x', hlc: at(1) }));
    script.merge(tentative({ from: 'n#1', counter: 2, key: 'a', value: null, hlc: at(9999) }));
    expect(page(script.partition).keys).toEqual(['m']);
  });

  it('limits the entries and bytes of a page, which is never empty while keys remain', () => {
    const script = new Script();
    for (let n = 0; n < limits.scanEntriesMax + 5; n++) script.write(put(`k${n}`, ''));
    expect(page(script.partition, { limit: 1e9 }).keys.length).toBe(limits.scanEntriesMax);
    const value = 'x'.repeat(limits.valueBytesMax);
    script.write(put('big1', value));
    script.write(put('big2', value));
    expect(page(script.partition, { prefix: 'big' })).toEqual({ keys: ['big1'], next: 'big1' });
    expect(page(script.partition, { prefix: 'big', limit: 0 }).keys).toEqual(['big1']);
  });

  it('returns the same as sorting all keys again for each page', async () => {
    const key = fc.stringMatching(/^[ab]{1,3}$/);
    const step = fc.record({ key, isDelete: fc.boolean(), scans: fc.boolean() });
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 60 }),
        key,
        fc.integer({ min: 1, max: 4 }),
        (...all) => {
          const [steps, prefix, limit] = all;
          const script = new Script();
          const expected = new Set<string>();
          for (const { key, isDelete, scans } of steps) {
            script.write(isDelete ? del(key) : put(key, 'v'));
            if (isDelete) expected.delete(key);
            else expected.add(key);
            if (!scans) continue;
            const found: string[] = [];
            let after: string | null = null;
            do {
              const { keys, next } = page(script.partition, { prefix, after, limit });
              found.push(...keys);
              after = next;
            } while (after !== null);
            expect(found).toEqual([...expected].filter((each) => each.startsWith(prefix)).sort());
          }
        },
      ),
    );
  });

  it('returns the same after hundreds of keys were added and removed since the last page', () => {
    const script = new Script();
    const expected = new Set<string>();
    for (let round = 0; round < 5; round++) {
      for (let n = 0; n < 300; n++) {
        const key = `k${(n * 7919 + round * 13) % 500}`;
        const isDelete = (n + round) % 3 === 0;
        script.write(isDelete ? del(key) : put(key, 'v'));
        if (isDelete) expected.delete(key);
        else expected.add(key);
      }
      expect(page(script.partition, { limit: 1000 }).keys).toEqual([...expected].sort());
    }
  });

  it('does not use memory for deleted keys between scans', () => {
    const script = new Script();
    for (let n = 0; n < 5000; n++) {
      script.write(put('same', 'v'));
      script.write(del('same'));
    }
    script.write(put('same', 'v'));
    expect(page(script.partition).keys).toEqual(['same']);
  });
});

describe('a page with packed entries', () => {
  const range = { prefix: '', after: null, limit: 100 };

  it('has the same entries and the same end as a page without', async () => {
    const write = fc.record({
      key: fc.string({ unit: fc.constantFrom('a', 'é', '😀'), minLength: 1, maxLength: 3 }),
      length: fc.constantFrom(0, 1, 512, 513),
      kind: fc.constantFrom('put', 'put', 'expiring', 'merge'),
    });
    let packedCount = 0;
    await fc.assert(
      fc.property(fc.array(write), fc.integer({ min: 1, max: 9 }), (writes, limit) => {
        const script = new Script(newPartition({ unpackedMax: 1, scanBytesMax: 1100 }));
        for (const [counter, { key, length, kind }] of writes.entries()) {
          const value = 'v'.repeat(length);
          const late = { from: 'node1#1', counter: counter + 1, key, value, hlc: at(9000) };
          if (kind === 'merge') script.merge(tentative(late));
          else script.write(put(key, value, kind === 'expiring' ? { ttlMs: 9 } : {}));
        }
        script.partition.takeChanges();
        const { entries, packed, next } = script.partition.scan({ ...range, limit, packs: true });
        const unpacked = packed ? listPacked(packed).map(unpackEntry) : [];
        packedCount += unpacked.length;
        const all = [...entries, ...unpacked].sort((a, b) => (a.key < b.key ? -1 : 1));
        expect({ entries: all, next }).toEqual(script.partition.scan({ ...range, limit }));
      }),
    );
    expect(packedCount).toBeGreaterThan(0);
  });

  it('keeps the layout that other versions read', () => {
    const script = new Script(newPartition({ unpackedMax: 0 }));
    script.write(put('k', 'v'), undefined, at(2000, 7));
    script.partition.takeChanges();
    const rows = script.partition.scan({ ...range, packs: true }).packed?.rows;
    expect(rows?.toHex()).toBe('3ff0000000000000409f4000000000000000000700000001000176');
  });
});
