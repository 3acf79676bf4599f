// Tests that the puts which `dsys split` suggests do what it says, on a cluster with more nodes than replicas.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '5')).code).toBe(0);
});
afterAll(() => lab.close());

/** Runs the suggested puts, and returns for each what was promised and what happened. */
async function tryBothSides(): Promise<readonly string[]> {
  const { stdout } = await lab.succeed(['split', 'node1,node2']);
  const results: string[] = [];
  for (const [, promised, words = ''] of stdout.matchAll(/(fails|succeeds): +dsys (put .*)/g)) {
    const timeout = promised === 'fails' ? '2s' : '200s';
    const { code } = await lab.run([...words.split(' '), '--timeout', timeout]);
    results.push(`${promised}, ${code === 0 ? 'acknowledged' : 'not acknowledged'}`);
  }
  return results;
}

it('the smaller side fails, and the larger one succeeds', async () => {
  expect(await tryBothSides()).toEqual(['fails, not acknowledged', 'succeeds, acknowledged']);
});

it('they also do so when a killed node leaves the control group without a majority', async () => {
  await lab.succeed(['kill', 'node3']);
  const results = await tryBothSides();
  expect([...results].sort()).toEqual(['fails, not acknowledged', 'succeeds, acknowledged']);
});
