// Races between different requests: each bug, and a correct service that resembles it.

import assert from 'node:assert/strict';
import { randomInt, randomUUID } from 'node:crypto';
import { text as readText } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import type { Program } from '../../../src/simulation/programs/simulate.ts';
import { check, logEvent, post, type Route, type Sql, takeCopy } from './library.ts';

const racesOnly = { faults: [] };
/** Runs the work under a lock in the correct service. */
const guarded =
  (isCorrect: boolean, work: (sql: Sql, context: Parameters<Route>[0]) => unknown): Route =>
  (context) =>
    isCorrect
      ? context.transaction(async (sql) => {
          await sql('SELECT pg_advisory_xact_lock(1)');
          return work(sql, context);
        })
      : work(context.sql, context);

/** The last write hides the first, so the data is that of a serial order. */
const reserve = (isCorrect: boolean) =>
  guarded(isCorrect, async (sql, { request }) => {
    const user = request.headers.user ?? JSON.parse(await readText(request)).user;
    if ((await sql('SELECT views FROM books WHERE id = 1')).views) return 409;
    return sql('UPDATE books SET views = $1 WHERE id = 1', user);
  });
const asUser = (user: number) => post('/lend', { headers: { user: `${user}` } });

describe('two winners', () => {
  const both = () => Promise.all([asUser(1), asUser(2)]);

  it('fail, and the report shows the users', async () => {
    const { ids, text } = await check({ lend: reserve(false) }, racesOnly, both);
    expect(ids).toEqual(['POST /lend, POST /lend + POST /lend: two-winners']);
    expect(text).toMatch(/200 and 200 instead of 200 and 409.*POST \/lend \{user: 1\} → 200/s);
    expect(text).toContain('POST /lend {user: 2} → 200');
  });

  it('are prevented by a lock', async () => {
    const { failures, requests } = await check({ lend: reserve(true) }, racesOnly, both);
    expect(failures).toEqual([]);
    // The loser is tested by itself too.
    expect(requests).toMatchObject(Array(3).fill({ skipped: null }));
  });

  it('count as equal requests if they differ only in their trace ids', async () => {
    const run = (createId: () => string) => {
      const send = () => post('/lend', { headers: { user: '1', 'x-request-id': createId() } });
      return check({ lend: reserve(false) }, racesOnly, () => Promise.all([send(), send()]));
    };
    const { failures, requests } = await run(randomUUID);
    expect(failures).toEqual([expect.stringContaining('200 and 200 instead of 200 and 409')]);
    expect(requests).toEqual((await run(() => 'same')).requests);
  });

  it('fail in a form that is refused by a redirect', async () => {
    const run = (isCorrect: boolean) => {
      const lend: Route = async (context) => {
        const location = (await reserve(isCorrect)(context)) === 409 ? '/sold-out' : '/thanks';
        context.response.writeHead(303, { location }).end();
      };
      return check({ lend }, racesOnly, async () => {
        for (const user of ['1', '2'])
          await post('/lend', { headers: { user }, redirect: 'manual' });
      });
    };
    expect((await run(false)).failures).toEqual([
      expect.stringMatching(/instead of 303 \/sold-out and 303 \/thanks$/),
    ]);
    expect((await run(true)).failures).toEqual([]);
  });

  it('fail although the reservation expires within settleMs', async () => {
    const hold: Route = async ({ sql, request }) => {
      if (await sql("SELECT 1 FROM loans WHERE at > now() - interval '1 min'")) return 409;
      return sql(
        'INSERT INTO loans (code) VALUES ($1) ON CONFLICT DO NOTHING',
        request.headers.user,
      );
    };
    expect((await check({ lend: hold }, racesOnly, both)).ids).toEqual([
      'POST /lend, POST /lend + POST /lend: two-winners',
    ]);
  });
});

describe('a refused request', () => {
  const signUp: Route = async ({ sql }) => {
    const token = randomUUID();
    await logEvent(sql, token);
    return { token };
  };
  const createUser = async () => ((await (await post('/users')).json()) as { token: string }).token;
  const lend = (isCorrect: boolean) =>
    guarded(isCorrect, async (sql, { request }) => {
      const { token } = JSON.parse(await readText(request));
      if (!(await sql('SELECT 1 FROM events WHERE kind = $1', token))) return 401;
      if (await sql('SELECT 1 FROM loans')) return 409;
      const insert = 'INSERT INTO loans (code) VALUES ($1) ON CONFLICT DO NOTHING RETURNING id';
      return (await sql(insert, token)) ?? 409;
    });
  const borrow = async (token: string, status: number) =>
    assert.equal((await post('/lend', { body: JSON.stringify({ token }) })).status, status);
  const paths: [string, Program][] = [
    [
      'that has checked the success in between',
      async ({ withoutFaults }) => {
        const [ann, bob] = await withoutFaults(() => Promise.all([createUser(), createUser()]));
        await borrow(ann, 200);
        assert.ok((await fetch('http://api/loans')).ok);
        await borrow(bob, 409);
      },
    ],
    [
      'whose user signs up in between',
      async ({ withoutFaults }) => {
        await borrow(await withoutFaults(createUser), 200);
        await borrow(await withoutFaults(createUser), 409);
      },
    ],
  ];
  const loans: Route = async ({ sql }) => (await sql('SELECT 1 FROM loans')) ?? 404;

  it.each(paths)('races with the success before it, in a path %s', async (_, path) => {
    const run = (isCorrect: boolean) =>
      check({ users: signUp, loans, lend: lend(isCorrect) }, racesOnly, path);
    const { ids, text } = await run(false);
    expect(ids).toEqual(['POST /lend + POST /lend: race, two-winners: loans']);
    expect(new Set(text.match(/POST \/lend \{token: #\w{4}\}/g)).size).toBe(2);
    const { failures, requests } = await run(true);
    expect([failures, requests.at(-1).races > 0]).toEqual([[], true]);
  });

  it('races with the success that has caused it, not with a later one', async () => {
    const seat: Route = async ({ sql, request }) => {
      const { book, user } = JSON.parse(await readText(request));
      if ((await sql('SELECT views FROM books WHERE id = $1', book)).views) return 409;
      return sql('UPDATE books SET views = $1 WHERE id = $2', user, book);
    };
    const { ids } = await check({ lend: seat }, racesOnly, async () => {
      for (const [user, book] of [1, 2, 1].entries())
        await post('/lend', { body: JSON.stringify({ book, user: user + 1 }) });
    });
    expect(ids).toEqual(['POST /lend, POST /lend + POST /lend: two-winners']);
  });

  it('races with another user, although its own user has sent it before', async () => {
    const limited: Route = async ({ sql, request }) =>
      Number((await sql('SELECT count(*) FROM events')).count) >= 2
        ? 409
        : logEvent(sql, String(request.headers.user));
    const { ids } = await check({ lend: limited }, racesOnly, async () => {
      for (const user of [1, 2, 1]) await asUser(user);
    });
    expect(ids).toEqual(['POST /lend, POST /lend + POST /lend: race, two-winners: events']);
  });

  it('does not race if it is refused anyway, and the report says so', async () => {
    const { requests } = await check({ users: signUp, lend: lend(true) }, racesOnly, async (t) => {
      await borrow(await t.withoutFaults(createUser), 200);
      await borrow('unknown', 401);
    });
    expect(requests.at(-1).skipped).toBe('the second gets 401 even if it comes first');
  });
});

const createOnce = (isCorrect: boolean) =>
  guarded(isCorrect, async (sql) => (await sql('TABLE events')) ?? logEvent(sql, 'created'));

describe('a GET', () => {
  it('races with the requests that are sent with it', async () => {
    const run = (isCorrect: boolean) =>
      check({ cart: createOnce(isCorrect), lend: createOnce(true) }, racesOnly, () =>
        Promise.all([fetch('http://api/cart'), post()]),
      );
    expect((await run(false)).ids).toEqual(['GET /cart + POST /lend: race: events']);
    expect((await run(true)).failures).toEqual([]);
  });

  it('may be a long poll that the other request ends', async () => {
    const changes: Route = async ({ sql }) => {
      for (let tries = 0; tries < 25 && !(await sql('TABLE events')); tries++)
        await sql('SELECT pg_sleep(1)');
    };
    // A hold of twice the poll's 25 seconds would outlast this.
    const options = { ...racesOnly, timeMs: 40_000 };
    const { failures } = await check({ changes, lend: createOnce(true) }, options, () =>
      Promise.all([fetch('http://api/changes'), post()]),
    );
    expect(failures).toEqual([]);
  });

  it('that fills a cache during a write fails the rest of the path', async () => {
    const run = (clearsAfterCommit: boolean) => {
      const caches = new WeakMap<object, unknown>();
      const routes: Record<string, Route> = {
        async books({ sql, pool }) {
          // Without a hold, the write ends first.
          await sql('SELECT pg_sleep(0.1)');
          if (!caches.has(pool)) caches.set(pool, sql('SELECT copies FROM books WHERE id = 1'));
          return caches.get(pool);
        },
        async lend({ sql, pool }) {
          caches.delete(pool);
          await takeCopy(sql);
          if (clearsAfterCommit) caches.delete(pool);
        },
      };
      const read = async () => (await fetch('http://api/books')).json();
      return check(routes, racesOnly, async () => {
        await Promise.all([post(), read()]);
        assert.deepEqual(await read(), { copies: 4 });
      });
    };
    expect((await run(false)).failures).toEqual([
      expect.stringContaining('rest of the path fails'),
    ]);
    expect((await run(true)).failures).toEqual([]);
  });
});

it('the webhooks of one request race, and not in the run without faults', async () => {
  const pay = () => {
    for (const event of ['paid', 'charged']) void post(`/hook/?${event}`).catch(() => undefined);
    return new Response();
  };
  const lend: Route = async () =>
    (await fetch('http://pay.test/', { method: 'POST', headers: { 'Idempotency-Key': '1' } }))
      .status;
  const run = (isCorrect: boolean) =>
    check({ lend, hook: createOnce(isCorrect) }, { ...racesOnly, hosts: { 'pay.test': pay } });
  expect(await run(false)).toMatchObject({
    failures: [expect.stringContaining('at once')],
    ids: ['POST /hook/ + POST /hook/: race: events'],
  });
  expect((await run(true)).failures).toEqual([]);
});

describe('generated values keep their relations', () => {
  it.each<[string, string, (sql: Sql) => Promise<unknown>]>([
    [
      'a number',
      'events.kind',
      async (sql) => logEvent(sql, `INV-${(await sql('SELECT max(id) FROM events'))?.max}`),
    ],
    [
      'a time',
      'loans.at',
      async (sql) => {
        const { at } = await sql("SELECT greatest(at, now()) + '30 days' AS at FROM loans");
        return sql('UPDATE loans SET at = $1', at);
      },
    ],
  ])('in %s', async (_, place, work) => {
    const start: Route = ({ sql }) => sql('INSERT INTO loans DEFAULT VALUES');
    const run = (isCorrect: boolean) =>
      check({ start, lend: guarded(isCorrect, work) }, racesOnly, ({ withoutFaults }) =>
        withoutFaults(() => post('/start')).then(() => post()),
      );
    expect((await run(false)).ids).toEqual([`POST /lend: race: ${place}`]);
    expect((await run(true)).failures).toEqual([]);
  });
});

it('a name with the time may be the same in requests that are sent at once', async () => {
  const lend: Route = ({ sql }) => logEvent(sql, `export-${Date.now()}.csv`);
  expect((await check({ lend }, racesOnly)).failures).toEqual([]);
});

it('finds a reference to nothing, if a unique column has ids that begin with the time', async () => {
  const join: Route = async ({ sql }) => {
    const known = await sql('SELECT code FROM loans');
    const code = known?.code ?? `${Date.now()}${randomInt(100_000, 1_000_000)}`;
    await sql('INSERT INTO loans (id, code) VALUES (1, $1) ON CONFLICT DO NOTHING', code);
    return logEvent(sql, `${code}`);
  };
  const { ids } = await check({ lend: join }, racesOnly);
  expect(ids).toEqual(['POST /lend: race: events.kind']);
});
