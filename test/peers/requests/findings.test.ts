// Each kind of finding of the option `requests`, and correct designs that resemble the bugs.

import assert from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import {
  check,
  lendOnce,
  logEvent,
  poll,
  post,
  type Route,
  type Sql,
  sqlOn,
  takeCopy,
} from './library.ts';

const racesOnly = { faults: [] };
const lend: Route = ({ transaction }) => transaction(lendOnce);

async function readAndWrite(sql: Sql, lock = ''): Promise<void> {
  const { copies } = await sql(`SELECT copies FROM books WHERE id = 1 ${lock}`);
  await sql('UPDATE books SET copies = $1 WHERE id = 1', Number(copies) - 1);
}

describe('requests finds', () => {
  it('a request that stays half done, once for all its runs', async () => {
    const { failures, text, requests } = await check(
      { lend: ({ sql }) => lendOnce(sql) },
      {},
      async () => {
        await post();
      },
    );
    expect(failures).toEqual(['POST /lend stays half done, even after a retry']);
    expect(requests).toMatchObject([{ request: 'POST /lend', races: 5, faults: 8, failures }]);
    expect(text).toMatch(/a retry \(\S+findings.test.ts:\d+:\d+\)\n/);
    expect(text).toMatch(/! api#1 +UPDATE books .* connection reset/);
    expect(text).toMatch(/loans +\+ code 'a' +\+ code 'a'\n +✖ books +~ id 1: copies 4 +nothing/);
    expect(text).toContain("'POST /lend: half-done: books.copies'");
    expect(text).toContain('loans.id');
  });

  it('a lost update, although background work changes the column', async () => {
    const worker = poll(({ sql }) => sql('UPDATE books SET copies = random() * 1e6 WHERE id = 2'));
    const { failures } = await check(
      { lend: ({ sql }) => readAndWrite(sql) },
      { ...racesOnly, programs: { worker } },
    );
    expect(failures).toEqual([
      'POST /lend twice at once leaves data that no serial order explains',
    ]);
  });

  it('a race that takes three requests', async () => {
    const join: Route = async ({ sql, request }) =>
      Number((await sql('SELECT count(*) FROM loans')).count) >= 2
        ? 409
        : sql('INSERT INTO loans (code) VALUES ($1)', request.url);
    const { failures } = await check({ join }, racesOnly, () =>
      Promise.all([1, 2, 3].map((n) => post(`/join/${n}`))),
    );
    expect(failures).toEqual([
      expect.stringMatching(/^(POST \/join\/\*[ +]+){3}at once leaves data/),
    ]);
  });

  it('a row that refers to the row of another request', async () => {
    const latest: Route = async ({ sql }) => {
      await sql('INSERT INTO loans DEFAULT VALUES');
      await sql('INSERT INTO events (tries) SELECT max(id) FROM loans');
    };
    const { failures, text } = await check({ lend: latest }, racesOnly);
    expect(failures).toHaveLength(1);
    expect(text).toMatch(/✖ loans +\+ id in events.tries: true +\+ id in events.tries: false/);
    expect(text).toContain('work that begins more than 144 s after a request');
  });

  it('a write that is repeated behind a success', async () => {
    const { failures } = await check({
      lend: ({ sql }) => takeCopy(sql).catch(() => takeCopy(sql)),
    });
    expect(failures).toEqual(['POST /lend reports success, but has a different effect']);
  });

  it('a job that a worker loses', async () => {
    const worker = poll(
      async ({ sql }) => (await sql('DELETE FROM events RETURNING id')) && takeCopy(sql),
    );
    const { failures } = await check(
      { lend: ({ sql }) => logEvent(sql, 'job') },
      { programs: { worker } },
    );
    expect(failures).toEqual(['POST /lend reports success, but has no effect']);
  });

  it('a gap between two commits that only a crash opens', async () => {
    const { failures, text } = await check(
      { lend: ({ sql }) => takeCopy(sql).then(() => logEvent(sql, 'lent')) },
      { faults: ['crash'] },
    );
    expect(failures).toHaveLength(1);
    expect(text).toMatch(/! api\S* +crashes/);
  });

  it('a pool that leaks a connection at each fault', async () => {
    const leak: Route = ({ pool }) =>
      pool.connect().then((client) => takeCopy(sqlOn(client)).then(() => client.release()));
    expect((await check({ lend: leak })).failures).toEqual(['POST /lend gets no response']);
  });

  it('a service that never recovers', async () => {
    const broken = new WeakSet();
    const stuck: Route = ({ sql, pool }) =>
      broken.has(pool) ? 503 : takeCopy(sql).catch(() => broken.add(pool) && 503);
    expect((await check({ lend: stuck })).failures).toEqual([
      'POST /lend keeps failing after the faults have ended: 503 503',
    ]);
  });

  it('a failed transaction that is not rolled back', async () => {
    const forget: Route = async ({ pool }) => {
      const client = await pool.connect();
      await client
        .query("BEGIN; INSERT INTO loans (code) VALUES ('a'); COMMIT")
        .finally(() => client.release());
    };
    expect((await check({ lend: forget }, racesOnly)).failures).toEqual([
      expect.stringContaining('idle in a transaction'),
    ]);
  });

  it('a cache that fails the rest of the path', async () => {
    const stale = new WeakSet();
    const routes: Record<string, Route> = {
      lend: ({ sql, pool }) =>
        takeCopy(sql).then(() => sql('SELECT').catch(() => void stale.add(pool))),
      books: ({ pool }) => (stale.has(pool) ? 404 : 200),
    };
    const { failures } = await check(routes, {}, () =>
      post().then(() => fetch('http://api/books')),
    );
    expect(failures).toEqual([
      'POST /lend succeeds, but the rest of the path fails: GET /books gets 404 404',
    ]);
  });

  it('a second effect, only if the request must be idempotent', async () => {
    const take: Route = ({ sql }) => takeCopy(sql);
    const path = async () => {
      await post('/free');
      await post('/listed/7');
      await post('/keyed', { headers: { 'Idempotency-Key': 'k' } });
    };
    const options = { ...racesOnly, requests: { idempotent: ['POST /listed/*'] } };
    const { failures, requests } = await check(
      { free: take, listed: take, keyed: take },
      options,
      path,
    );
    expect(failures).toEqual(['POST /listed/* is not idempotent', 'POST /keyed is not idempotent']);
    expect(requests[0].notes).toEqual([
      'sent twice, it takes effect twice; if it must not, use requests.idempotent',
    ]);
  });

  it('a crash after a fault, and fails only with strict', async () => {
    const fragile: Route = ({ sql }) => new Promise((resolve) => void takeCopy(sql).then(resolve));
    const tolerant = await check({ lend: fragile });
    expect([tolerant.verdict, tolerant.requests[0].notes.at(-1)]).toEqual([
      'valid',
      'api crashes after a fault',
    ]);
    expect(tolerant.text).toContain('A crash leaves the error handling of its request untested');
    expect((await check({ lend: fragile }, { strict: true })).failures[0]).toMatch(
      /makes a program fail/,
    );
  });
});

describe('requests passes', () => {
  it('a transaction, and shows the path only undisturbed responses', async () => {
    const seen = new Set();
    const { failures } = await check({ lend }, {}, async () => {
      const response = await post('/lend', { signal: AbortSignal.timeout(1000) }).catch(
        (error) => error,
      );
      seen.add(response.status);
      // A retry gets another id, so this fails in some runs, but not because of the service.
      assert.deepEqual(await response.json(), { id: 1 });
    });
    expect([failures, ...seen]).toEqual([[], 200]);
  });

  it('two sequences that a rollback separates', async () => {
    const both: Route = ({ transaction }) =>
      transaction((sql) =>
        sql('INSERT INTO loans DEFAULT VALUES').then(() => logEvent(sql, 'lent')),
      );
    expect((await check({ lend: both })).failures).toEqual([]);
  });

  it('a row lock, and the loser of optimistic locking', async () => {
    const routes: Record<string, Route> = {
      lock: ({ transaction }) => transaction((sql) => readAndWrite(sql, 'FOR UPDATE')),
      async lend({ sql }) {
        const { copies } = await sql('SELECT copies FROM books WHERE id = 1');
        return (
          (await sql(
            'UPDATE books SET copies = $1 - 1 WHERE id = 1 AND copies = $1 RETURNING id',
            copies,
          )) ?? 409
        );
      },
    };
    const { failures, requests } = await check(routes, racesOnly, () =>
      post('/lock').then(() => post()),
    );
    expect(failures).toEqual([]);
    expect(requests[1].notes).toContain('a race gets 200 and 409 instead of 200 and 200');
  });

  it('a job that runs once, whatever is requested', async () => {
    const worker = poll(
      async ({ sql }) => Date.now() < Date.parse('2027-01-31T00:00:30Z') && logEvent(sql, 'weekly'),
      20_000,
    );
    const options = { programs: { worker }, startDate: '2027-01-31' };
    expect((await check({ lend: ({ sql }) => takeCopy(sql) }, options)).failures).toEqual([]);
  });

  it('a counter that a GET changes too, once its doubts are accepted', async () => {
    const books: Route = ({ sql }) => sql('UPDATE books SET views = views + 1').catch(() => 200);
    const routes: Record<string, Route> = {
      books,
      lend: async (context) => [await books(context), await takeCopy(context.sql)],
    };
    const run = (accept: string[]) =>
      check(routes, { requests: { accept } }, () => post().then(() => fetch('http://api/books')));
    const accept = ['POST /lend: leftover, lost: books.views', 'GET /books: no-effect: books'];
    expect(await run([])).toMatchObject({ verdict: 'unknown', doubts: accept });
    expect((await run(accept)).failures).toEqual([]);
  });

  it('a log of attempts that has refusals too', async () => {
    const logged: Route = (context) =>
      logEvent(context.sql, 'attempt')
        .then(() => lend(context))
        .catch(() => logEvent(context.sql, 'error').then(() => 500));
    expect((await check({ lend: logged })).failures).toEqual([]);
  });

  it('a worker that logs its polls and retries a job', async () => {
    const finish =
      "WITH job AS (DELETE FROM loans RETURNING 1) INSERT INTO events (kind) SELECT 'done' FROM job";
    const worker = poll(async ({ sql }) => {
      if (await sql('TABLE loans')) await sql(finish);
      await logEvent(sql, 'poll');
    }, 20_000);
    const { failures, text } = await check(
      { lend: ({ sql }) => sql('INSERT INTO loans DEFAULT VALUES') },
      { programs: { worker } },
    );
    expect(failures).toEqual([]);
    expect(text).toContain('rows that background work changes: events');
  });
});
