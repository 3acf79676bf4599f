// Compares the sorted map with a plain one that is sorted for each response.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { SortedMap } from '../../../../src/verification/checkers/linearizability/etcd-store.ts';

const key = fc.integer({ min: 0, max: 300 }).map(String);
const change = fc.record({ key, value: fc.option(fc.nat(), { nil: null }) });

it('has the same entries as a plain map, and old versions keep theirs', async () => {
  await fc.assert(
    fc.property(fc.array(change, { maxLength: 400 }), key, key, (changes, start, end) => {
      const plain = new Map<string, number>();
      let map = new SortedMap<number>();
      const versions = changes.map(({ key: name, value }) => {
        map = value === null ? map.without(name) : map.with(name, value);
        if (value === null) plain.delete(name);
        else plain.set(name, value);
        expect(map.get(name)).toBe(value ?? undefined);
        return [map, [...plain].sort(([a], [b]) => (a < b ? -1 : 1))] as const;
      });
      for (const [version, entries] of versions.slice(-3)) {
        expect([...version]).toEqual(entries);
        const expected = entries.filter(([name]) => name >= start && name < end);
        expect(version.between(start, end)).toEqual(expected);
      }
    }),
    { numRuns: 200, seed: 5 },
  );
});
