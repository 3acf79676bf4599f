// Compares the keys that `dsys bench` chooses with the shares that their distribution predicts.

import { expect, it } from 'vitest';
import { chooseKey, type Distribution } from '../../../src/cluster/bench/key-distribution.ts';
import { seededRandom } from '../../../src/core/model/random.ts';

const samples = 200_000;

function choose(distribution: Distribution, keys: number, seed = '1'): readonly number[] {
  const random = seededRandom(seed);
  return Array.from({ length: samples }, () => chooseKey(distribution, keys, random));
}

function zipfWeight(keys: number): number {
  let total = 0;
  for (let rank = 1; rank <= keys; rank++) total += rank ** -0.99;
  return total;
}

it.each([1, 2, 10, 10_000, 10_000_000])('zipf gives the first of %i keys their shares', (keys) => {
  const chosen = choose('zipf', keys);
  const total = zipfWeight(keys);
  expect(chosen.every((key) => Number.isInteger(key) && key >= 0 && key < keys)).toBe(true);
  for (const first of [1, 2, 3, 9, 100, 5000, 1_000_000].filter((each) => each <= keys)) {
    const share = chosen.filter((key) => key < first).length / samples;
    expect(share, `the first ${first}`).toBeCloseTo(zipfWeight(first) / total, 2);
  }
});

it('uniform gives each key the same share', () => {
  const chosen = choose('uniform', 4);
  for (const key of [0, 1, 2, 3])
    expect(chosen.filter((each) => each === key).length / samples).toBeCloseTo(0.25, 2);
});

it('chooses the same keys for the same seed', () => {
  expect(choose('zipf', 1000).join()).toBe(choose('zipf', 1000).join());
  expect(choose('zipf', 1000).join()).not.toBe(choose('zipf', 1000, '2').join());
});
