// The loop over seeds: order of results, runs in progress, errors, and leaving early.

import { expect, test } from 'vitest';
import { consecutiveSeeds, runSeeds } from '../../../src/simulation/search/run-seeds.ts';

test('results come in the order of the seeds, although later runs end first', async () => {
  const ends: (() => void)[] = [];
  const run = (seed: string) =>
    new Promise<string>((resolve) => {
      ends.unshift(() => resolve(seed));
      if (ends.length === 3) for (const end of ends) end();
    });
  const results = [];
  for await (const result of runSeeds(consecutiveSeeds(7, 3), run, 3)) results.push(result);
  expect(results).toEqual(['7', '8', '9']);
});

test.each([1, 4])('leaving the loop starts no run beyond a window of %i', async (window) => {
  const started: string[] = [];
  const run = async (seed: string) => started.push(seed);
  for await (const count of runSeeds(consecutiveSeeds(1), run, window)) if (count === 2) break;
  expect(started).toHaveLength(1 + window);
});

test('the error of a run is thrown in its turn', async () => {
  const results: string[] = [];
  const run = (seed: string) =>
    seed === '2' ? Promise.reject(new Error('two')) : Promise.resolve(seed);
  const collect = async () => {
    for await (const result of runSeeds(consecutiveSeeds(1, 5), run, 5)) results.push(result);
  };
  await expect(collect()).rejects.toThrow('two');
  expect(results).toEqual(['1']);
});
