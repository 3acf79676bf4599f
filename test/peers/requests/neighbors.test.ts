// Which requests of a path race as neighbors. The corpus has the bugs that such races find.

import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { NotCompared, RequestResult } from '../../../src/verification/requests/types.ts';
import { withSchema } from '../postgres/simulated.ts';
import { check, logEvent, post, type Route, schema, takeCopy } from './library.ts';

const racesOnly = { faults: [] };

async function listPairs(routes: Record<string, Route>, path: () => Promise<unknown>) {
  const result = await check(routes, racesOnly, path);
  const requests: readonly RequestResult[] = result.requests;
  const notCompared: readonly NotCompared[] = result.notCompared;
  expect(result.verdict).toBe('valid');
  const raced = requests.filter(({ request, races }) => request.includes(' + ') && races > 0);
  const named = notCompared.filter(({ reason }) => reason.startsWith('no race, because'));
  return {
    raced: raced.map(({ request }) => request),
    named: named.map(({ name, reason }) => `${name}: ${reason}`),
  };
}

const inTurn = (names: readonly string[]) => async () => {
  for (const name of names) await post(`/${name}`);
};

it('races only requests that share a table, and a loop only once', async () => {
  const routes: Record<string, Route> = {
    lend: ({ sql }) => takeCopy(sql),
    log: ({ sql }) => logEvent(sql, 'visit'),
    view: ({ sql }) => sql('UPDATE books SET views = views + 1'),
  };
  expect(await listPairs(routes, inTurn(['lend', 'log', 'view', 'lend', 'view']))).toEqual({
    raced: ['POST /lend + POST /view'],
    named: [],
  });
});

it.each([
  ['is refused', 'id', 404],
  ['changes nothing', 'id', 200],
  ['is refused', 'code', 404],
])('names a pair whose second request %s without the %s from the first', async (_, key, status) => {
  const routes: Record<string, Route> = {
    loans: ({ sql }) => sql(`INSERT INTO loans (code) VALUES ($1) RETURNING ${key}`, randomUUID()),
    async renew({ sql, request }) {
      const text = `UPDATE loans SET at = at + '1 day' WHERE ${key} = $1 RETURNING id`;
      return (await sql(text, request.headers.loan)) ? 200 : status;
    },
  };
  const path = async () => {
    const loan = (await (await post('/loans')).json()) as Record<string, unknown>;
    await post('/renew', { headers: { loan: `${loan[key]}` } });
  };
  expect(await listPairs(routes, path)).toEqual({
    raced: [],
    named: [
      'POST /loans + POST /renew: no race, because the second depends on an earlier response',
    ],
  });
});

it('races each request with its nearest neighbor, and names the pairs beyond the limit', async () => {
  const names = ['a', 'b', 'c', 'd', 'e'];
  const route: Route = ({ sql }) => takeCopy(sql);
  const routes = Object.fromEntries(names.map((name) => [name, route]));
  const { raced, named } = await listPairs(routes, inTurn(names));
  const letters = (pairs: readonly string[]) =>
    pairs.map((pair) => pair.replaceAll(/POST \/| \+ |:.*/g, ''));
  expect(letters(raced)).toEqual(['ab', 'bc', 'cd', 'de', 'ce', 'bd']);
  expect(letters(named)).toEqual(['ac', 'ad', 'ae', 'be']);
});

describe('a race of neighbors', () => {
  const lend: Route = ({ sql }) => sql('UPDATE books SET copies = copies - 1, views = views + 1');
  /** It stores two values that belong together, but reads them one after the other. */
  const reportFrom =
    (table: string): Route =>
    async ({ sql }) => {
      const { copies } = await sql(`SELECT sum(copies) AS copies FROM ${table}`);
      const { views } = await sql(`SELECT sum(views) AS views FROM ${table}`);
      return logEvent(sql, `${copies} copies, ${views} views`);
    };
  const listIds = async (routes: Record<string, Route>, options = {}) =>
    (await check(routes, { ...racesOnly, ...options }, inTurn(Object.keys(routes)))).ids;
  const torn = ['POST /lend + POST /report: race: events.kind'];

  it('comes between two reads', async () => {
    // It is so slow that it comes between them only if the report is held there.
    const slowly: Route = async (context) => {
      await context.sql('SELECT pg_sleep(0.5)');
      return lend(context);
    };
    expect(await listIds({ lend: slowly, report: reportFrom('books') })).toEqual(torn);
  });

  it('is tried if one reads through a view', async () => {
    const options = withSchema(`${schema} CREATE VIEW stock AS TABLE books`);
    expect(await listIds({ lend, report: reportFrom('stock') }, options)).toEqual(torn);
  });

  it('is tried if one reads in a trigger', async () => {
    const options = withSchema(`${schema}
      CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        NEW.tries = (SELECT count(*) FROM loans); RETURN NEW; END $$;
      CREATE TRIGGER note BEFORE INSERT ON events FOR EACH ROW EXECUTE FUNCTION note()`);
    const routes: Record<string, Route> = {
      join: ({ sql }) => sql('INSERT INTO loans DEFAULT VALUES'),
      log: ({ sql }) => logEvent(sql, 'visit'),
    };
    const { requests } = await check(routes, { ...racesOnly, ...options }, inTurn(['join', 'log']));
    expect(requests.at(-1)).toMatchObject({ request: 'POST /join + POST /log', skipped: null });
  });

  it('is tried if the second succeeds, but writes only when it comes first', async () => {
    const greetOnce =
      (kind: string): Route =>
      async ({ transaction }) =>
        transaction(async (sql) => {
          if (await sql('SELECT 1 FROM events WHERE kind <> $1', kind)) return;
          await sql('INSERT INTO events VALUES ($1, $2) ON CONFLICT DO NOTHING', kind.length, kind);
        });
    expect(await listIds({ join: greetOnce('join'), order: greetOnce('order') })).toEqual([
      'POST /join + POST /order: race: events',
    ]);
  });

  it('is tried if the second needs a request in between', async () => {
    const ids = await listIds({
      report: reportFrom('books'),
      join: ({ sql }) => sql('INSERT INTO loans DEFAULT VALUES'),
      lend: async (context) => ((await context.sql('TABLE loans')) ? lend(context) : 403),
    });
    expect(ids).toEqual(torn);
  });

  it('does not count as an order in which one of its successes is refused', async () => {
    const ids = await listIds({
      pay: async ({ sql }) =>
        (await sql('UPDATE books SET views = 1 WHERE views = 0 AND id = 1 RETURNING id'))
          ? 200
          : 409,
      async cancel({ sql }) {
        const { views } = await sql('SELECT views FROM books WHERE id = 1');
        const isFirst = await sql('UPDATE books SET views = 2 WHERE views < 2 RETURNING id');
        if (isFirst && views === 1) await logEvent(sql, 'refund');
      },
    });
    expect(ids).toEqual(['POST /cancel + POST /pay: race: events']);
  });
});
