// `dsys run --requests` finds each kind of bug on real processes, and passes the corrected service.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { simulate } from '../../../src/simulation/programs/simulate.ts';
import { out } from '../../simulation/programs/outcomes.ts';
import { createPlace, listWords, posts, run, schema, search, shop, start } from './shop.ts';

const redeem = `curl -fsS -X POST "$URL/redeem?code=$(curl -fsS "$URL/voucher" | cut -d '"' -f 4)"`;
const worker = { env: { WORKER: '150' }, flags: ['--settle', '1s'] };

// With background work, a search waits in real time in every run.
describe.concurrent('a bug', { timeout: 900_000 }, () => {
  it('has the same id as in the simulator', async () => {
    const routes = ['teams', 'withdraw', 'prices'];
    const { ids, code } = await search(posts(...routes));
    const error = await simulate(
      {
        out,
        postgres: { setup: schema },
        programs: { api: { file: shop } },
        requests: true,
      },
      async () => {
        for (const route of routes) await fetch(`http://api/${route}`, { method: 'POST' });
      },
    ).catch((error) => error);
    expect(code).toBe(1);
    expect(ids).toEqual([
      'POST /teams: half-done: members',
      'POST /withdraw: race: accounts.balance',
      'POST /prices: wrong: notes.text',
    ]);
    expect(error.details.failures.map(({ id }: { id: string }) => id)).toEqual(ids);
  });

  it.each([
    ['needs an orderly close', 'labels', 'wrong: notes', 'close'],
    ['is at a read that is cached', 'cached', 'wrong: notes.text', 'reset'],
    ['is behind a rate limit', 'limited', 'race: accounts.balance', 'delay'],
    ['is in a cache that an undo does not empty', 'tags', 'half-done: teams', 'reset'],
  ])('is found if it %s', async (_, route, id, fault) => {
    // Over TLS, a reset and a close must differ too.
    const { failures } = await search(posts(route), { env: { TLS: '1' } });
    expect(failures).toMatchObject([{ id: `POST /${route}: ${id}`, faults: [fault] }]);
  });

  it('is found if it needs a crash between two commits, beside the race of its route', async () => {
    const { failures } = await search(posts('compensated'), { env: { TLS: '1' } });
    expect(failures).toMatchObject([
      { id: 'POST /compensated: two-winners', faults: ['delay'] },
      { id: 'POST /compensated: half-done: members', faults: ['crash'] },
    ]);
  });

  it('is still reported after Ctrl-C', async () => {
    const { child, ended } = start(listWords(posts('teams', 'withdraw')));
    child.stderr.on('data', (text) => String(text).includes('half done') && child.kill('SIGINT'));
    const { code, stdout } = await ended;
    expect(stdout).toContain("--accept 'POST /teams: half-done: members'");
    expect(stdout).toMatch(/INVALID .* before the search was interrupted/);
    expect(code).toBe(130);
  });

  it('is found in a worker', async () => {
    const { ids } = await search(posts('orders'), worker);
    expect(ids).toEqual(['POST /orders: no-effect: invoices']);
  });

  it('is found in background work that becomes slower', async () => {
    const { ids } = await search(posts('bills'), { flags: ['--settle', '1500ms'] });
    expect(ids).toContain('POST /bills: lost: invoices');
  });

  it('is found behind a token that works once', async () => {
    const { ids, notes } = await search(redeem);
    expect(ids).toEqual(['POST /redeem: half-done: members']);
    expect(notes).toContain('an undo cannot repeat it, so each run restarts the service');
  });

  it('is found by the retry of a response that is accepted as a failure', async () => {
    const flags = ['--accept', 'POST /flaggedTeams: unusual-response: ok'];
    const { failures } = await search(posts('flaggedTeams'), { flags });
    // A crash finds the same bug, but without a response.
    expect(failures).toMatchObject([
      { id: 'POST /flaggedTeams: half-done: members', faults: ['reset'] },
    ]);
  });

  it('is found in a database that an earlier request has created', async () => {
    const flags = ['--except', 'POST /newTenant'];
    const { ids } = await search(posts('newTenant', 'tenantTeams'), { flags });
    expect(ids).toEqual(['POST /tenantTeams: half-done: tenant.members']);
  });

  it('is found in a race with a refused request', async () => {
    const path = `${posts('seats?user=ann')} && curl -sS -X POST "$URL/seats?user=bob"`;
    expect((await search(path)).ids).toEqual([
      'POST /seats, POST /seats + POST /seats: two-winners',
    ]);
  });

  it('is reported with its steps, its page and the flag that accepts it', async () => {
    const place = createPlace();
    const path = 'curl -fsS --http2 -X POST "$URL/functions"';
    const { stdout } = await run(path, { place, flags: ['--artifacts', 'kept'] });
    expect(stdout).toMatch(
      /! app#\d+ +SELECT \* FROM add_member\(\) → request lost, connection reset/,
    );
    expect(readFileSync(join(place, 'kept/run-postgres-requests/report.html'), 'utf8')).toContain(
      '<html',
    );
    const [, id = ''] = /--accept '(.*)'/.exec(stdout) ?? [];
    const accepted = await search(path, { flags: ['--accept', id] });
    expect(accepted).toMatchObject({ verdict: 'valid', code: 0, accepted: [{ id }] });
    // Only PostgreSQL can say that these queries write, and so need a hold and a crash.
    expect(accepted.requests[0].races).toBe(5);
  });
});

describe.concurrent('a correct service', () => {
  const env = { FIXED: '1' };

  it('passes with a worker', async () => {
    const result = await search(posts('teams', 'orders'), {
      ...worker,
      env: { ...worker.env, ...env },
    });
    expect(result).toMatchObject({ verdict: 'valid', code: 0 });
    expect(result.excluded).toContain('rows that background work changes: workers.seen');
    expect(result.excluded.join()).not.toContain('only some runs');
  });

  it('passes with a cache, and with failures that have the status 200', async () => {
    const result = await search(posts('withdraw', 'labels', 'prices', 'tags', 'rpc'), { env });
    expect(result).toMatchObject({ verdict: 'valid' });
    expect(result.notes).toContain('status 200 counts as a failure if the response has: id, error');
    // The pairs of requests, which follow, only race.
    for (const { faults } of result.requests.slice(0, 5)) expect(faults).toBeGreaterThan(0);
  });

  it('is UNKNOWN if only a value of its response reports a failure', async () => {
    const { verdict, doubts } = await search(posts('flag'), { env });
    expect(doubts).toMatchObject([{ id: 'POST /flag: unusual-response: ok' }]);
    expect(verdict).toBe('unknown');
  });

  it('creates its database in every run, and the report names that', async () => {
    const { verdict, excluded } = await search(posts('tenant'), { env });
    expect(excluded.join()).toContain('the new database tenant');
    expect(verdict).toBe('valid');
  });

  it.each([
    ['form', 'are not checked', ['--accept', 'POST /form: partial: teams']],
    ['csrf', 'is refused like a repetition', []],
  ])('passes with sessions in memory and the route %s', async (route, text, flags) => {
    const session = `$(curl -fsS "$URL/login" | cut -d '"' -f 4)`;
    const { verdict, notes, requests } = await search(
      `curl -fsS -X POST "$URL/${route}?session=${session}"`,
      { env, flags },
    );
    expect([...notes, ...requests.at(-1).warnings].join()).toContain(text);
    expect(verdict).toBe('valid');
  });

  it('passes although the undo causes an alarm', async () => {
    const { verdict, notes } = await search(posts('visits'), { env });
    expect(notes.join()).toContain('a clean start refutes the alarm POST /visits');
    expect(verdict).toBe('valid');
  });

  it('gets its files back without a restart', async () => {
    const { verdict, notes, requests } = await search(posts('upload'), {
      env,
      flags: ['--at-least-once', 'notes'],
    });
    expect(notes.join()).not.toContain('restart');
    expect([verdict, requests[0].skipped]).toEqual(['valid', null]);
  });

  it('has the requests race that its path sends at once', async () => {
    const path = `curl -fsS -Z --parallel-immediate -X POST "$URL/withdraw" "$URL/labels"`;
    const { verdict, requests } = await search(path, { env });
    expect(verdict).toBe('valid');
    expect(requests.at(-1).request).toBe('POST /labels + POST /withdraw');
  });

  it('gets its path before the timeout, although it polls without a pause', async () => {
    const flags = ['--settle', '2s', '--timeout', '1h'];
    const { why } = await search('true', { env: { POLLS: '1' }, flags });
    expect(why).toContain('the path has sent no HTTP/1 request');
  });

  it('is UNKNOWN if --duration ends the search', async () => {
    const result = await search(posts('teams'), { env, flags: ['--duration', '1ms'] });
    expect(result).toMatchObject({ verdict: 'unknown', code: 2 });
  });
});
