// Races on real processes: within one statement, and behind a service that makes the second request wait.

import { dirname } from 'node:path';
import { describe, expect, it } from 'vitest';
import { service } from '../corpus/corpus.ts';
import { neighborTables } from '../corpus/neighbors.ts';
import { posts, search } from './shop.ts';

const setup = `psql -q -f ${dirname(service)}/schema.sql`;
const searchRoute = (route: string, env = {}) =>
  search(posts(route), { setup, command: ['node', service], env });

describe.concurrent('a race', { timeout: 900_000 }, () => {
  it('is found between neighbors after a restart has ended the session of one', async () => {
    const session = `$(curl -fsS "$URL/open-session" | tr -d '"')`;
    const { ids } = await search(posts('withdraw', 'top-up', `set-own-name?session=${session}`), {
      setup: `${setup} -c "${neighborTables}"`,
      command: ['node', service],
    });
    // The confirmation of the first failure restarts the service.
    expect(ids).toEqual([
      'POST /withdraw: race: accounts.credits',
      'POST /set-own-name + POST /top-up: race: users.balance',
    ]);
  });

  it('is found within one statement', async () => {
    const { failures } = await searchRoute('invoices');
    expect(failures).toMatchObject([
      { id: 'POST /invoices: race: invoices.number', faults: ['slow-commit'] },
    ]);
    expect(failures[0].story.join()).toMatch(/paused for .* before the commit/);
  });

  it.each([
    ['counts if the rival waits for a lock', 'on', 3, []],
    ['is named if its commit cannot be held', 'local', 2, [/before the commit of UPDATE accounts/]],
  ])('%s', async (_, setting, races, named) => {
    const result = await searchRoute('lookup', { PGOPTIONS: `-c synchronous_commit=${setting}` });
    expect(result).toMatchObject({ verdict: 'valid', requests: [{ races }] });
    expect(result.excluded.filter((text: string) => text.includes('race'))).toEqual(
      [/two users who want/, ...named].map((each) => expect.stringMatching(each)),
    );
  });

  it.each([
    [{ FIXED: '1' }, true],
    [{ ONE_WORKER: '1' }, false],
  ])('with %j is taken to be prevented by the service: %s', async (env, isPrevented) => {
    const { verdict, excluded } = await searchRoute('spend', env);
    expect(verdict).toBe(isPrevented ? 'valid' : 'unknown');
    expect(excluded.join().includes('makes the second request wait')).toBe(isPrevented);
  });
});
