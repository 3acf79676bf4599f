// Tests the hybrid clock with published test vectors, and its guarantees with random physical
// clocks.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { HybridClock } from '../../../src/core/clocks/hlc.ts';
import {
  compareTimestamps,
  laterOf,
  successor,
  type Timestamp,
} from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { hasExternalData, readExternal } from '../../external-data.ts';

/** Sets the physical clock to `wallMs`. */
function at(clock: HybridClock, wallMs: number): HybridClock {
  clock.wallMs = wallMs;
  return clock;
}

interface Vectors {
  readonly init_wall: number;
  readonly steps: readonly {
    readonly wall: number;
    readonly ev: 'send' | 'recv';
    readonly in?: readonly [number, number];
    readonly expect: readonly [number, number];
  }[];
  readonly bounds: readonly {
    readonly max_offset_ms: number;
    readonly remote_ahead_ms: number;
    readonly accept: boolean;
  }[];
}

const vectors = hasExternalData
  ? (JSON.parse(readExternal('vectors', 'hlc.json')) as Vectors)
  : null;
const why = vectors === null ? ' (skipped without external test data)' : '';

describe.skipIf(vectors === null)(`the published test vectors of hybrid clocks${why}`, () => {
  it('give the same reading at every step', () => {
    const { init_wall, steps } = vectors as Vectors;
    const clock = new HybridClock({ wallMs: init_wall, logical: 0 });
    for (const step of steps) {
      const [wallMs, logical] = step.in ?? [0, 0];
      if (step.ev === 'recv') {
        at(clock, step.wall).now();
        expect(at(clock, step.wall).update({ wallMs, logical }).kind).toBe('ok');
      }
      const { wallMs: wall, logical: count } = at(clock, step.wall).now();
      expect([wall, count]).toEqual(step.expect);
    }
  });

  it('accept and refuse the same remote timestamps', () => {
    for (const bound of (vectors as Vectors).bounds) {
      expect(bound.max_offset_ms).toBe(limits.clockAheadMsMax);
      const remote = { wallMs: 1000 + bound.remote_ahead_ms, logical: 0 };
      const update = at(new HybridClock(), 1000).update(remote);
      expect(update.kind).toBe(bound.accept ? 'ok' : 'clock-ahead');
    }
  });
});

describe('the hybrid clock', () => {
  const wall = fc.integer({ min: 0, max: 2000 });
  const timestamp = fc.record({ wallMs: wall, logical: fc.integer({ min: 0, max: 9 }) });

  it('is strictly monotonic and ahead of all accepted timestamps, even if the physical clock jumps', async () => {
    const steps = fc.array(fc.tuple(wall, fc.option(timestamp)), { maxLength: 50 });
    await fc.assert(
      fc.property(steps, (all) => {
        const clock = new HybridClock();
        let seen: Timestamp = { wallMs: -1, logical: 0 };
        for (const [wallMs, remote] of all) {
          if (remote !== null && at(clock, wallMs).update(remote).kind === 'ok') {
            seen = laterOf(seen, remote);
          }
          const reading = at(clock, wallMs).now();
          expect(compareTimestamps(reading, seen)).toBeGreaterThan(0);
          expect(reading.wallMs).toBeGreaterThanOrEqual(wallMs);
          seen = reading;
        }
      }),
    );
  });

  it('is never further ahead of the physical clock than the accepted remote clocks', () => {
    const clock = new HybridClock();
    for (let wallMs = 0; wallMs < 100; wallMs++) {
      at(clock, wallMs).update({ wallMs: wallMs + limits.clockAheadMsMax, logical: 0 });
      expect(at(clock, wallMs).now().wallMs - wallMs).toBeLessThanOrEqual(limits.clockAheadMsMax);
    }
  });

  it('does not change when it refuses a timestamp, and says how far ahead it was', () => {
    const clock = new HybridClock();
    const before = at(clock, 10).now();
    expect(at(clock, 10).update({ wallMs: 511, logical: 0 })).toEqual({
      kind: 'clock-ahead',
      aheadMs: 501,
    });
    expect(clock.last).toBe(before);
    expect(at(clock, 10).now()).toEqual(successor(before));
  });

  it('accepts its own earlier readings after the physical clock was set back', () => {
    const clock = new HybridClock();
    const before = at(clock, 1_000_000).now();
    expect(at(clock, 10).update(successor(before)).kind).toBe('ok');
    expect(at(clock, 10).update({ wallMs: 1_000_001, logical: 0 }).kind).toBe('clock-ahead');
  });

  it('accepts timestamps from its own log without a limit', () => {
    const clock = new HybridClock();
    clock.raise({ wallMs: 1_000_000, logical: 7 });
    expect(at(clock, 10).now()).toEqual({ wallMs: 1_000_000, logical: 8 });
    clock.raise({ wallMs: 5, logical: 0 });
    expect(at(clock, 10).now()).toEqual({ wallMs: 1_000_000, logical: 9 });
  });
});
