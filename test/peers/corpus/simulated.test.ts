// Runs the corpus in the simulator.

import { expect, it } from 'vitest';
import { simulate } from '../../../src/simulation/programs/simulate.ts';
import { out } from '../../simulation/programs/outcomes.ts';
import { withSchema } from '../postgres/simulated.ts';
import { type Outcome, type Subject, service, testEntries } from './corpus.ts';
import { table } from './table.ts';

function search({ setup, env, hasWorker, steps }: Subject): Promise<Outcome> {
  const api = { file: service, env: { ...env, POLL_MS: hasWorker ? '10000' : '' } };
  const path = async () => {
    for (const step of steps)
      await Promise.all(
        step.map(({ method, target }) =>
          fetch(`http://api${target}`, { method, redirect: 'manual' }),
        ),
      );
  };
  return simulate({ out, requests: true, ...withSchema(setup), programs: { api } }, path).then(
    (result) => ({ ...result, verdict: 'valid' }),
    (error) => (error.details?.verdict ? error.details : Promise.reject(error)),
  );
}

testEntries(
  table.filter(({ whyOnlyLive }) => whyOnlyLive === undefined),
  search,
);

it('at most one twin in ten has a warning', () => {
  const warned = table.filter(({ twinWarnings }) => twinWarnings !== undefined);
  expect(warned.length).toBeLessThanOrEqual(table.length / 10);
});
