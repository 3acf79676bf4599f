// Dotted version vectors, compared with explicit causal histories: a value survives as long as no write had
// seen it (Preguiça et al. 2012, section 4).

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  add,
  context,
  type DottedSet,
  values,
} from '../../../src/core/clocks/dotted-version-vectors.ts';
import type { Origin, VersionVector } from '../../../src/core/model/ids.ts';

const nothing: VersionVector = {};
const version = (origin: string, counter: number) => ({
  dot: { origin: origin as Origin, counter },
  value: `${origin}${counter}`,
});

describe('a set', () => {
  it('that was never written has no values, and its reader has seen nothing', () => {
    expect(values(undefined)).toEqual([]);
    expect(context(undefined)).toEqual({});
  });

  it('keeps the values that a writer had not seen', () => {
    const first = add(undefined, nothing, version('a', 1));
    const second = add(first, nothing, version('a', 2));
    expect(values(second)).toEqual(['a1', 'a2']);
    expect(context(second)).toEqual({ a: 2 });
    expect(values(add(second, context(first), version('a', 3)))).toEqual(['a2', 'a3']);
    expect(values(add(second, context(second), version('a', 3)))).toEqual(['a3']);
  });

  it('ignores a write that arrives after the one that has replaced it', () => {
    const replaced = add(
      undefined,
      context(add(undefined, nothing, version('a', 1))),
      version('b', 1),
    );
    expect(values(add(replaced, nothing, version('a', 1)))).toEqual(['b1']);
  });
});

it('has exactly the values that no later writer had seen', async () => {
  const write = fc.record({ origin: fc.constantFrom('a', 'b', 'c'), hasRead: fc.nat(30) });
  await fc.assert(
    fc.property(fc.array(write, { maxLength: 30 }), (writes) => {
      // The state after each number of writes. A writer has read one of the earlier states.
      const sets: (DottedSet<string> | undefined)[] = [undefined];
      const written: string[] = [];
      let replaced = 0;
      for (const { origin, hasRead } of writes) {
        const read = hasRead % sets.length;
        const next = version(origin, written.filter((each) => each.startsWith(origin)).length + 1);
        sets.push(add(sets.at(-1), context(sets[read]), next));
        written.push(next.value);
        replaced = Math.max(replaced, read);
        expect(values(sets.at(-1))).toEqual(written.slice(replaced));
      }
    }),
    { numRuns: 500 },
  );
});
