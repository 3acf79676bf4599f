// How `dsys bench` chooses among its keys. Both distributions need constant time and memory.

import type { Random } from '../../core/model/random.ts';

export type Distribution = 'uniform' | 'zipf';

/** The exponent that YCSB uses. The key of rank k is chosen in proportion to 1 / k^exponent. */
const exponent = 0.99;
const resolution = 2 ** 32;

/** Returns the number of a key, from 0 to `keys - 1`. With `zipf`, key 0 is the most frequent. */
export function chooseKey(distribution: Distribution, keys: number, random: Random): number {
  return distribution === 'zipf' ? zipfRank(keys, random) - 1 : random.below(keys);
}

/**
 * Rejection sampling, which is exact and needs no table. Rank k is a bar from k - 1 to k with the height
 * 1 / k^exponent. All bars lie under the curve min(1, 1 / x^exponent), whose integral can be inverted. So we
 * pick a point under the curve, and try again in the rare case that it is above its bar.
 */
function zipfRank(ranks: number, random: Random): number {
  const power = 1 - exponent;
  const wholeArea = 1 + (ranks ** power - 1) / power;
  for (;;) {
    const area = (wholeArea * random.below(resolution)) / resolution;
    if (area <= 1) return 1;
    const x = (1 + (area - 1) * power) ** (1 / power);
    const rank = Math.ceil(x);
    if (random.chance((x / rank) ** exponent)) return rank;
  }
}
