// The phi accrual failure detector (Hayashibara, Défago, Yared, Katayama 2004):
//
//   phi = −log10(1 − Φ((t − mean) / deviation))
//
// t is the time since the last heartbeat; mean and deviation are those of the previous intervals. Φ
// is the exact normal distribution, not the logistic approximation that Akka uses: with phi 1, 2 or
// 3 a healthy member is silent for that long once in 10, 100 or 1,000 cases.

/** All values have the same unit of time; `deviation` > 0. */
export function phiOf(
  elapsed: number,
  { mean, deviation }: { readonly mean: number; readonly deviation: number },
): number {
  const z = (elapsed - mean) / deviation;
  return z > nearMax ? farPhi(z) : 0 - Math.log10(z < 0 ? 1 - tail(-z) : tail(z));
}

/** Up to this z, the tail is computed with a series; above it, with a continued fraction. */
const nearMax = 3;
const termsMax = 200;

/** 1 − Φ(z) for z ≥ 0. */
function tail(z: number): number {
  if (z > nearMax) return density(z) / millsFraction(z);
  let term = z;
  let sum = z;
  // Stops when the terms have become too small to change the sum.
  for (let i = 3; i < termsMax && sum + term !== sum; i += 2) {
    term *= (z * z) / i;
    sum += term;
  }
  return 0.5 - density(z) * sum;
}

function density(z: number): number {
  return Math.exp((-z * z) / 2) / Math.sqrt(2 * Math.PI);
}

/** Computed with logarithms, because the tail itself would become too small for a number. */
function farPhi(z: number): number {
  const logDensity = (-z * z) / 2 - Math.log(2 * Math.PI) / 2;
  return (Math.log(millsFraction(z)) - logDensity) / Math.LN10;
}

/** Laplace's continued fraction: density(z) / tail(z) = z + 1/(z + 2/(z + 3/(z + …))). */
function millsFraction(z: number): number {
  let fraction = z;
  for (let i = termsMax; i >= 1; i--) fraction = z + i / fraction;
  return fraction;
}

export interface ArrivalOptions {
  readonly samplesMax: number;
  /** The expected interval before any was measured. The first two samples are 0.75 and 1.25 times this. */
  readonly firstEstimate: number;
  /** A minimum for the deviation, so that a very regular sender is not suspected after a tiny delay. */
  readonly deviationMin: number;
  /** Silence that is always acceptable, added to the mean. */
  readonly acceptablePause: number;
  /** An interval at whose end phi has reached this value counts as an outage, and is not recorded. */
  readonly outagePhi: number;
}

/**
 * The intervals between the heartbeats of a member. Heartbeats that arrive at the same instant
 * count once, because a burst from a queue says nothing about the member.
 */
export class Arrivals {
  readonly #options: ArrivalOptions;
  #intervals: number[];
  #lastAt: number | null = null;

  constructor(options: ArrivalOptions) {
    const { firstEstimate } = options;
    this.#options = options;
    this.#intervals = [firstEstimate * 0.75, firstEstimate * 1.25];
  }

  heard(now: number): void {
    const last = this.#lastAt;
    if (last === now) return;
    const isRhythm = last !== null && this.phi(now) < this.#options.outagePhi;
    this.#lastAt = now;
    if (!isRhythm) return;
    this.#intervals.push(now - last);
    if (this.#intervals.length > this.#options.samplesMax) this.#intervals.shift();
  }

  /** 0 before the first heartbeat. */
  phi(now: number): number {
    if (this.#lastAt === null) return 0;
    const { mean, variance } = statistics(this.#intervals);
    const { deviationMin, acceptablePause } = this.#options;
    return phiOf(now - this.#lastAt, {
      mean: mean + acceptablePause,
      deviation: Math.max(deviationMin, Math.sqrt(variance)),
    });
  }
}

/** The population variance, not the sample variance. */
export function statistics(samples: readonly number[]): { mean: number; variance: number } {
  const mean = samples.reduce((sum, sample) => sum + sample, 0) / samples.length;
  const squares = samples.reduce((sum, sample) => sum + (sample - mean) ** 2, 0);
  return { mean, variance: squares / samples.length };
}
