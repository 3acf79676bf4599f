// One bug each of sockets, files and the store, so that the quick tests cover `simulate` from end to end. The other
// tests beside this file cover its options and faults.

import assert from 'node:assert/strict';
import { expect, test } from 'vitest';
import { simulate } from '../../../src/simulation/programs/simulate.ts';
import { failure, out } from './outcomes.ts';

const load = (path: string) => import(new URL(`../../../${path}`, import.meta.url).href);
const { framing } = await load('bench/correctness/classic-bugs/sockets.mjs');
const { unsyncedAppend } = await load('bench/correctness/classic-bugs/files.mjs');
const { payment } = await load('templates/samples/mistakes.mjs');

test.each([
  ['a message that arrives in pieces', framing, /margaret/],
  ['a write that is not synced', unsyncedAppend, /is lost/],
  ['a retry after an unknown outcome', payment, /paid twice/],
])('%s is found and repeats, and the corrected program passes', async (_name, create, message) => {
  const [options, broken] = create(false);
  const found = await failure({ ...options, seeds: 200 }, broken);
  expect(found.message).toMatch(message);
  const repeated = await failure({ ...options, seed: found.details.seed }, broken);
  expect(repeated.details.story).toEqual(found.details.story);

  const [correctedOptions, corrected] = create(true);
  const result = await simulate({ ...correctedOptions, out, seeds: 10 }, corrected);
  expect(result).toMatchObject({ seeds: 10, undecided: 0 });
});

test('the headline of assert.equal has its values', async () => {
  const { message } = await failure({}, () => assert.equal(2, 1));
  expect(message).toMatch(/^seed 1: .*equal: 2 !== 1\n/);
});

test('a counterexample shows that heal() sets a skewed clock back', async () => {
  const { message } = await failure({ faults: ['skew'] }, async ({ heal, sleep }) => {
    const startMs = Date.now();
    await sleep(10);
    const skewedMs = Date.now();
    await heal();
    assert.ok(Date.now() >= skewedMs, `began at ${startMs}`);
  });
  expect(message).toMatch(/jumps by \+(\S+ m?s) .*jumps by -\1 to the correct time/s);
});
