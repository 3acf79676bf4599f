// Races in which a statement outside a transaction has run, but has not committed yet.

import { expect, it } from 'vitest';
import { check, type Route, takeCopy } from './library.ts';

const race = (lend: Route) => check({ lend }, { faults: [] });

it('finds a race within one statement', async () => {
  const insert = 'INSERT INTO events (tries) SELECT count(*) FROM events';
  const { ids, text } = await race(({ sql }) => sql(insert));
  expect(ids).toEqual(['POST /lend: race: events.tries']);
  expect(text).toMatch(/INSERT INTO events.* paused for .* before the commit/);
});

it.each<[string, Route, number]>([
  ['holds a write whose rival waits for its lock', ({ sql }) => takeCopy(sql), 3],
  ['holds an explicit COMMIT only once', ({ transaction }) => transaction(takeCopy), 3],
  [
    'does not count the commit of a statement that changes nothing',
    ({ sql }) => sql('DELETE FROM loans').then(() => takeCopy(sql)),
    4,
  ],
])('%s', async (_, lend, races) => {
  expect(await race(lend)).toMatchObject({ verdict: 'valid', requests: [{ races }] });
});
