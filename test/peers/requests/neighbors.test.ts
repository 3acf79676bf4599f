// Which requests of a path race as neighbors. The corpus has the bugs that such races find.

import { expect, it } from 'vitest';
import { check, logEvent, post, type Route, takeCopy } from './library.ts';

const racesOnly = { faults: [] };

async function listPairs(routes: Record<string, Route>, path: () => Promise<unknown>) {
  const { verdict, requests, notCompared } = await check(routes, racesOnly, path);
  expect(verdict).toBe('valid');
  const raced = requests.filter(({ request, races }) => request.includes(' + ') && races > 0);
  const named = notCompared.filter(({ reason }) => reason.startsWith('no race'));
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
  ['is refused', 404],
  ['changes nothing', 200],
])('names a pair whose second request %s without the id from the first', async (_, status) => {
  const routes: Record<string, Route> = {
    loans: ({ sql }) => sql('INSERT INTO loans DEFAULT VALUES RETURNING id'),
    async renew({ sql, request }) {
      const text = `UPDATE loans SET code = 'renewed' WHERE id = $1 RETURNING id`;
      return (await sql(text, request.headers.loan)) ? 200 : status;
    },
  };
  const path = async () => {
    const { id } = (await (await post('/loans')).json()) as { id: number };
    await post('/renew', { headers: { loan: `${id}` } });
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
