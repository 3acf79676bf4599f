// Dotted version vectors, compared with explicit causal histories: a value survives as long as no write had
// seen it (Preguiça et al. 2012, section 4).

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  context,
  type DottedSet,
  put,
  sync,
  values,
} from '../../../src/core/clocks/dotted-version-vectors.ts';
import type { Origin, VersionVector } from '../../../src/core/model/ids.ts';

const a = 'a' as Origin;
const b = 'b' as Origin;
const nothing: VersionVector = {};
type Set = DottedSet<string> | undefined;

describe('a set', () => {
  it('that was never written has no values, and its reader has seen nothing', () => {
    expect(values(undefined)).toEqual([]);
    expect(context(undefined)).toEqual({});
  });

  it('keeps the values that a writer had not seen', () => {
    const first = put(undefined, nothing, 'x', a);
    const second = put(first, nothing, 'y', a);
    expect(values(second)).toEqual(['x', 'y']);
    expect(context(second)).toEqual({ a: 2 });
    expect(values(put(second, context(first), 'z', a))).toEqual(['y', 'z']);
    expect(values(put(second, context(second), 'z', a))).toEqual(['z']);
  });

  it('does not take a value back that a later write has replaced elsewhere', () => {
    const first = put(undefined, nothing, 'x', a);
    const replaced = put(first, context(first), 'y', b);
    expect(values(sync(first, replaced))).toEqual(['y']);
    expect(values(sync(replaced, first))).toEqual(['y']);
  });

  it('never counts backwards when the client has seen more than the replica', () => {
    const ahead = put(put(undefined, nothing, 'x', a), nothing, 'y', a);
    const behind = put(undefined, context(ahead), 'z', a);
    expect(context(behind)).toEqual({ a: 3 });
    expect(values(sync(behind, ahead))).toEqual(['z']);
  });
});

type Step =
  | { readonly kind: 'put'; readonly at: number; readonly seen: number | null }
  | { readonly kind: 'sync'; readonly at: number; readonly from: number };
const replicas = 3;
const replica = fc.nat(replicas - 1);
const steps: fc.Arbitrary<readonly Step[]> = fc.array(
  fc.oneof(
    fc.record({ kind: fc.constant('put' as const), at: replica, seen: fc.option(fc.nat(20)) }),
    fc.record({ kind: fc.constant('sync' as const), at: replica, from: replica }),
  ),
  { maxLength: 30 },
);

/** Every replica knows all writes that it has heard of, and for each one what its writer had seen. */
interface Twin {
  readonly known: ReadonlySet<string>;
}

it('has exactly the values that no known write had seen', () => {
  fc.assert(
    fc.property(steps, (script) => {
      const sets: Set[] = Array.from({ length: replicas }, () => undefined);
      const twins: Twin[] = Array.from({ length: replicas }, () => ({ known: new Set() }));
      const pasts = new Map<string, ReadonlySet<string>>();
      const reads: { seen: VersionVector; known: ReadonlySet<string> }[] = [];
      for (const [number, step] of script.entries()) {
        const known = twins[step.at]?.known ?? new Set<string>();
        if (step.kind === 'sync') {
          sets[step.at] = sync(sets[step.at], sets[step.from]);
          twins[step.at] = { known: new Set([...known, ...(twins[step.from]?.known ?? [])]) };
        } else {
          const read =
            step.seen === null ? undefined : reads[step.seen % Math.max(1, reads.length)];
          const value = `v${number}`;
          sets[step.at] = put(sets[step.at], read?.seen ?? nothing, value, `r${step.at}` as Origin);
          pasts.set(value, read?.known ?? new Set());
          twins[step.at] = { known: new Set([...known, ...(read?.known ?? []), value]) };
        }
        const now = twins[step.at]?.known ?? new Set<string>();
        const replaced = new Set([...now].flatMap((each) => [...(pasts.get(each) ?? [])]));
        const expected = [...now].filter((value) => !replaced.has(value)).sort();
        expect([...values(sets[step.at])].sort()).toEqual(expected);
        reads.push({ seen: context(sets[step.at]), known: now });
      }
      expect(sync(sets[0], sets[1])).toEqual(sync(sets[1], sets[0]));
      expect(sync(sync(sets[0], sets[1]), sets[2])).toEqual(sync(sets[0], sync(sets[1], sets[2])));
    }),
    { numRuns: 500 },
  );
});
