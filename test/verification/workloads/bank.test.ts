// Runs the bank workload on a bank in memory, for long enough that accounts run out of money.

import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { checkText } from '../../../src/verification/checkers/check.ts';
import { formatHistory } from '../../../src/verification/checkers/history/write-history.ts';
import { stepBudget } from '../../../src/verification/checkers/result.ts';
import type { Operations } from '../../../src/verification/workloads/operations.ts';
import { Recorder } from '../../../src/verification/workloads/recorder.ts';
import { WorkloadClient, workloadNamed } from '../../../src/verification/workloads/workloads.ts';

const steps = 15_000;

/** `times` says how often the bank executes the transfer of a step. */
async function checkBank({ times = (_step: number): number => 1, mayOverdraw = false }) {
  const balances: Record<string, number> = {};
  let step = 0;
  const bank: Operations['bank'] = {
    create: async (_, initial) => Object.assign(balances, initial),
    read: async () => ({ ...balances }),
    async transfer(_, { from, to, amount }) {
      const moved = amount * times(step);
      if (Number(balances[from]) < moved && !mayOverdraw) return;
      balances[from] = Number(balances[from]) - moved;
      balances[to] = Number(balances[to]) + moved;
    },
  };
  let now = 0;
  const recorder = new Recorder(() => now++);
  const options = { number: 0, clients: 1, recorder, random: seededRandom(1) };
  const client = new WorkloadClient(options, { bank } as Operations);
  const workload = workloadNamed('bank', '');
  await workload.setUp?.(client);
  await workload.readAll(client, step);
  for (; step < steps; step++) await workload.step(client, step);
  await workload.readAll(client, step);
  Object.assign(recorder.operations.at(-1) ?? {}, { node: 'a', incarnation: 1, isFinal: true });
  return checkText(formatHistory('events', recorder.operations, []), { budget: stepBudget(1000) });
}

test('a correct bank is valid, and a warning counts the transfers that it may have skipped', async () => {
  expect(await checkBank({})).toMatchObject({
    verdict: 'valid',
    evidence: { warnings: [expect.stringMatching(/^\d+ transfers came from an account that may/)] },
  });
});

test.each([
  ['loses every transfer', () => 0],
  ['loses its last transfers', (step: number) => (step < steps - 10 ? 1 : 0)],
  ['repeats its first transfers', (step: number) => (step < 10 ? 2 : 1)],
])('a bank that %s is invalid', async (_, times) => {
  expect(await checkBank({ times })).toMatchObject({
    verdict: 'invalid',
    why: expect.stringMatching(/^transfers are lost or repeated/),
  });
});

test('a bank that overdraws an account is told the rule', async () => {
  expect(await checkBank({ mayOverdraw: true })).toMatchObject({
    verdict: 'invalid',
    story: [expect.stringContaining('--allow-negative')],
  });
});
