// Runs the corpus in the simulator.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { simulate } from '../../../src/simulation/programs/simulate.ts';
import type { RequestsOptions } from '../../../src/verification/requests/types.ts';
import { out } from '../../simulation/programs/outcomes.ts';
import { withSchema } from '../postgres/simulated.ts';
import {
  createSubject,
  listIds,
  type Outcome,
  pathOf,
  type Subject,
  service,
  testEntries,
} from './corpus.ts';
import { table } from './table.ts';

function search(subject: Subject): Promise<Outcome> {
  const { setup, env, hasWorker, steps, failureQuery, accept = [], budgetMs } = subject;
  const requests: RequestsOptions = failureQuery
    ? {
        isSuccess: ({ status, headers }) =>
          status < 400 && !headers.location?.includes(failureQuery.join('=')),
      }
    : { accept };
  const api = { file: service, env: { ...env, POLL_MS: hasWorker ? '10000' : '' } };
  const path = async () => {
    for (const step of steps)
      await Promise.all(
        step.map(({ method, target }) =>
          fetch(`http://api${target}`, { method, redirect: 'manual' }),
        ),
      );
  };
  return simulate(
    { out, requests, ...withSchema(setup), programs: { api }, ...(budgetMs && { budgetMs }) },
    path,
  ).then(
    (result) => ({ ...result, verdict: 'valid' }),
    (error) => (error.details?.verdict ? error.details : Promise.reject(error)),
  );
}

const entries = table.filter(({ whyOnlyLive }) => whyOnlyLive === undefined);
const seed = Number(process.env.DSYS_SEED ?? 1);

testEntries(entries, search);

describe(`adding requests to a path never hides a finding (seed ${seed})`, async () => {
  // An earlier request must leave the bug its chance, so it may not use up a voucher or a name.
  const earlier = ['/lookup', '/deposit', '/transfer', '/cart', '/orders', '/missing'];
  const later = [...earlier, '/withdraw', '/extend', '/save', '/signup', '/redeem', '/login'];
  const requestTo = (targets: readonly string[]) =>
    fc.constantFrom(...targets.flatMap((target) => [`GET ${target}`, `PUT ${target}`]));
  // A longer path would repeat the request that crashes the service, and so fail without faults.
  const extendable = entries.filter(({ accept }) => accept === undefined);
  const additions = await fc.sample(fc.tuple(requestTo(earlier), requestTo(later)), {
    seed,
    numRuns: extendable.length,
  });

  it.each(extendable.map((entry, at) => [entry.bug, additions[at] ?? [], entry] as const))(
    '%s, between %j',
    async (_, [before = '', after = ''], entry) => {
      // The service ignores the method, so this GET makes the same writes as the request with the bug.
      const copy = String(pathOf(entry).flat().at(-1)).replace(/^\w+/, 'GET');
      const path = [before, ...pathOf(entry), copy, after];
      const { failures, doubts, warnings } = await search(createSubject({ ...entry, path }, ''));
      // An id leaves out the rows that a GET writes too, so its tables and the kind of a fault may change.
      const summarize = (id: string) => {
        const [requests = '', kinds = ''] = id.split(': ');
        return requests
          .split(', ')
          .map((request) => ({ request, isRace: /race|winners/.test(kinds) }));
      };
      const found = [failures, doubts, warnings].flatMap(listIds).flatMap(summarize);
      expect(found).toEqual(expect.arrayContaining(summarize(entry.id)));
    },
  );
});

it('at most one twin in ten has a warning', () => {
  const warned = table.filter(({ twinWarnings }) => twinWarnings !== undefined);
  expect(warned.length).toBeLessThanOrEqual(table.length / 10);
});
