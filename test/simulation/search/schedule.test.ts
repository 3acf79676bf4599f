// The order in which a search runs seeds and extensions, on a program that is only a function of its plan.

import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { Corpus } from '../../../src/simulation/search/corpus.ts';
import { consecutiveSeeds } from '../../../src/simulation/search/run-seeds.ts';
import { search } from '../../../src/simulation/search/search.ts';
import type { RunResult, SearchPlan } from '../../../src/simulation/search/target.ts';
import { noEvidence } from '../../../src/verification/checkers/evidence.ts';

/**
 * Each plan has three extensions, up to three faults. Runs end in an order that depends on the concurrency.
 */
async function searched(failing: string, concurrency: number, first?: number) {
  const random = seededRandom(concurrency);
  const order: string[] = [];
  const run = async (plan: SearchPlan) => {
    for (let turns = random.below(200); turns > 0; turns--) await null;
    const trace = `${plan.seed}:${plan.faults.join('')}`;
    const verdict = trace === failing ? 'invalid' : 'valid';
    return { verdict, why: '', symptom: '', story: [], trace, evidence: noEvidence, plan } as const;
  };
  const found = await search<SearchPlan, RunResult & { plan: SearchPlan }>(
    {
      concurrency,
      generate: (seed, baseline) => ({ seed, faults: baseline === null ? [] : ['a'] }),
      run,
      extensionsOf: ({ plan: { seed, faults } }) =>
        (faults.length < 3 ? ['a', 'b', 'c'] : []).map((fault) => ({
          plan: { seed, faults: [...faults, fault] },
          behavior: `${Number(seed) % 7} ${faults}`,
          place: '',
          fault,
          promise: faults.length,
        })),
    },
    consecutiveSeeds(first ?? 1, first === undefined ? 120 : 1),
    { runsFirstFamily: first !== undefined, onRun: ({ trace }) => order.push(trace) },
  );
  return { found, order };
}

test('any concurrency runs the same plans in the same order, and none twice', async () => {
  const { found, order } = await searched('', 1);
  expect(found.seeds).toBe(120);
  expect(order).toHaveLength(120 + 7 * (3 + 9));
  for (const concurrency of [2, 16])
    expect(await searched('', concurrency)).toEqual({ found, order });
});

test('every extension that fails in a search also fails when its seed runs alone', async () => {
  const { order } = await searched('', 1);
  for (const failing of order.filter((trace) => /:\w\w/.test(trace)).slice(-6)) {
    const seed = Number.parseInt(failing, 10);
    expect((await searched(failing, 3)).found.run.trace).toBe(failing);
    expect((await searched(failing, 1, seed)).found.run.trace).toBe(failing);
  }
});

test('a new behavior goes before further faults after a known one, and low ranks wait', () => {
  const corpus = new Corpus();
  const add = (behavior: string, fault: string) =>
    corpus.add({ plan: null, behavior, place: '', fault, promise: 4 });
  add('retry', 'lose');
  add('retry', 'reset');
  expect(corpus.take(4)).toMatchObject({ fault: 'lose' });
  expect(corpus.take(4)).toBeUndefined();
  add('fallback', 'lose');
  add('retry', 'lose');
  expect([corpus.take(0), corpus.take(0), corpus.take(0)]).toMatchObject([
    { behavior: 'fallback' },
    { fault: 'reset' },
    undefined,
  ]);
});
