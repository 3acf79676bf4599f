// Compares the calculations of the failure detector with published numbers: the tables of
// memberlist, the values in Akka's specification, and the exact normal distribution where Akka only
// approximates it.

import { describe, expect, it } from 'vitest';
import { suspicionTimeout } from '../../../src/core/membership/beliefs.ts';
import {
  suspicionTicksMin,
  syncScale,
  transmissionsMax,
} from '../../../src/core/membership/contract.ts';
import { Arrivals, phiOf, statistics } from '../../../src/core/membership/phi.ts';
import { externalData, hasExternalData, readExternal } from '../../external-data.ts';

interface SwimVectors {
  readonly remainingSuspicionTime: readonly {
    readonly n: number;
    readonly k: number;
    readonly elapsed_ms: number;
    readonly min_ms: number;
    readonly max_ms: number;
    readonly expect_ms: number;
  }[];
  readonly suspicion_timer: {
    readonly k: number;
    readonly min_ms: number;
    readonly max_ms: number;
    readonly 'confirmers->timeout_ms': Readonly<Record<string, number>>;
  };
  readonly suspicionTimeout_mult3_interval1s_div3_ms: Readonly<Record<string, number>>;
  readonly retransmitLimit_mult3: Readonly<Record<string, number>>;
}

interface PhiVectors {
  readonly cdf: readonly { t: number; mean: number; sd: number; cdf: number; tol: number }[];
  readonly phi: readonly { t: number; phi: number }[];
  readonly phi_exact_normal: readonly { t: number; phi: number }[];
  readonly phi_mean: number;
  readonly phi_sd: number;
  readonly phi_tol: number;
  readonly history: readonly {
    readonly max?: number;
    readonly samples: readonly number[];
    readonly mean?: number;
    readonly variance: number;
  }[];
}

const why = hasExternalData
  ? ''
  : ` (skipped: no test data in ${externalData}; set DSYS_EXTERNAL_DATA)`;
const read = <Vectors>(file: string): Vectors =>
  JSON.parse(readExternal('vectors', file)) as Vectors;

describe.skipIf(!hasExternalData)(`the tables of memberlist${why}`, () => {
  const vectors = hasExternalData ? read<SwimVectors>('swim-memberlist.json') : ({} as SwimVectors);

  it('give the same remaining time of a suspicion after some confirmations', () => {
    for (const row of vectors.remainingSuspicionTime) {
      const limits = { expected: row.k, min: row.min_ms, max: row.max_ms };
      expect(suspicionTimeout(row.n, limits) - row.elapsed_ms).toBe(row.expect_ms);
    }
  });

  it('give 2, 1.25, 0.81 and 0.5 s for 0, 1, 2 and 3 confirmations of a suspicion of 0.5 to 2 s', () => {
    const { k, min_ms: min, max_ms: max, ...timer } = vectors.suspicion_timer;
    for (const [count, expected] of Object.entries(timer['confirmers->timeout_ms'])) {
      const timeout = suspicionTimeout(Number(count), { expected: k, min, max });
      // The table rounds to 10 ms.
      expect(Math.abs(timeout - expected)).toBeLessThan(10);
    }
  });

  it('give the same shortest suspicion, which grows with the logarithm of the group size', () => {
    const table = Object.entries(vectors.suspicionTimeout_mult3_interval1s_div3_ms);
    expect(table.length).toBeGreaterThan(5);
    for (const [members, expected] of table) {
      const timing = { suspicionMultiplier: 3, probeTicks: 1000 };
      expect(Math.floor(suspicionTicksMin(Number(members), timing) / 3)).toBe(expected);
    }
  });

  it('give the same number of transmissions and the same time between full exchanges', () => {
    for (const [members, expected] of Object.entries(vectors.retransmitLimit_mult3)) {
      expect(transmissionsMax(Number(members), 3)).toBe(expected);
    }
    expect([1, 32, 33, 64, 65, 128].map(syncScale)).toEqual([1, 1, 2, 2, 3, 3]);
  });
});

describe.skipIf(!hasExternalData)(`phi accrual${why}`, () => {
  const vectors = hasExternalData ? read<PhiVectors>('phi-accrual.json') : ({} as PhiVectors);
  const normal = () => ({ mean: vectors.phi_mean, deviation: vectors.phi_sd });

  it('equals the exact normal distribution', () => {
    for (const { t, mean, sd, cdf, tol } of vectors.cdf) {
      expect(Math.abs(1 - 10 ** -phiOf(t, { mean, deviation: sd }) - cdf)).toBeLessThan(tol);
    }
    for (const { t, phi } of vectors.phi_exact_normal) {
      expect(Math.abs(phiOf(t, normal()) - phi)).toBeLessThan(0.01);
    }
  });

  it('agrees with Akka where its approximation is accurate, but not in the tail', () => {
    const off = vectors.phi.map(({ t, phi }) => Math.abs(phiOf(t, normal()) - phi));
    const isNear = off.map((distance) => distance <= vectors.phi_tol);
    expect(isNear).toEqual([true, true, true, true, false, false, false]);
  });

  it('remains a finite number where the tail itself is too small to represent', () => {
    expect(phiOf(10, { mean: 0, deviation: 1 })).toBeCloseTo(23.118, 3);
    expect(phiOf(100, { mean: 0, deviation: 1 })).toBeCloseTo(2173.87, 1);
    expect(phiOf(-25, { mean: 0, deviation: 1 })).toBe(0);
    const [below, above] = [2.9999, 3.0001].map((t) => phiOf(t, { mean: 0, deviation: 1 }));
    expect((above ?? 0) - (below ?? 0)).toBeLessThan(0.001);
  });

  it('uses the mean and the variance of the intervals', () => {
    for (const { max, samples, mean, variance } of vectors.history) {
      const found = statistics(max === undefined ? samples : samples.slice(-max));
      if (mean !== undefined) expect(found.mean).toBeCloseTo(mean, 4);
      expect(found.variance).toBeCloseTo(variance, 4);
    }
  });
});

describe('an accrual detector', () => {
  const options = {
    samplesMax: 1000,
    firstEstimate: 1000,
    deviationMin: 100,
    acceptablePause: 0,
    outagePhi: 8,
  };
  const heartbeats = (
    beats: readonly number[],
    changes: Partial<typeof options> = {},
  ): Arrivals => {
    const arrivals = new Arrivals({ ...options, ...changes });
    for (const at of beats) arrivals.heard(at);
    return arrivals;
  };

  it('returns 0 before the first heartbeat', () => {
    expect(heartbeats([]).phi(10_000)).toBe(0);
  });

  it('with threshold 3 and heartbeats at 0, 1000 and 1100, is below it at 1200 and above it at 8200', () => {
    const arrivals = heartbeats([0, 1000, 1100]);
    expect(arrivals.phi(1200)).toBeLessThan(3);
    expect(arrivals.phi(8200)).toBeGreaterThan(3);
  });

  it('accepts a pause up to the acceptable 3 s, but not a longer one', () => {
    const pause = { acceptablePause: 3000 };
    expect(heartbeats([0, 1000, 2000, 3000, 4000], pause).phi(8000)).toBeLessThan(3);
    const beats = [0, 1000, 2000, 3000, 4000, 4500, 5000];
    expect(heartbeats(beats, pause).phi(10_000)).toBeGreaterThan(3);
  });

  it('uses only the last intervals', () => {
    const short = heartbeats([0, 100, 200, 300], { samplesMax: 3 }).phi(400);
    const long = heartbeats([0, 500, 1000, 1500], { samplesMax: 3 }).phi(2000);
    expect(Math.abs(short - long)).toBeLessThan(0.001);
  });

  it('counts several heartbeats that waited in a queue as one', () => {
    const arrivals = heartbeats([0, 1000, 2000]);
    const before = arrivals.phi(3500);
    for (let i = 0; i < 50; i++) arrivals.heard(2000);
    expect(arrivals.phi(3500)).toBe(before);
  });
});
