// The advice on a race depends on the statements and the rows of its run.

import { expect, it } from 'vitest';
import { ofLibrary } from '../../../src/verification/requests/report/wording.ts';
import { formatAdviceOn } from '../../../src/verification/trace/finding-story.ts';
import type { Step } from '../../../src/verification/trace/steps.ts';
import { insert, type Script, search, update } from './scripted-service.ts';

const order = insert('orders', { item: 'book' });
const debit = (from: number) =>
  update('accounts', 1, { balance: `${from}` }, { balance: `${from - 10}` });
const doubled: Script = {
  first: [200, order],
  second: [200],
  race: [
    [200, order],
    [200, order],
  ],
};
const lostUpdate: Script = {
  first: [200, debit(100)],
  second: [200, debit(90)],
  race: [[200, debit(100)], [200]],
};
const twoWinners: Script = { first: [200, debit(100)], race: [[200, debit(100)], [200]] };

async function advise(script: Script, sql: string, result: string) {
  const name = `SELECT ${/FROM (\w+)/.exec(sql)?.[1]}`;
  const message = { role: 'response', name, sql, result };
  const steps = [{ t: 0, who: 'api', event: { kind: 'message', message } }] as Step[];
  const { causes } = await search(script);
  return causes.flatMap((cause) => formatAdviceOn(cause, steps, [], ofLibrary)).join(' ');
}

it.each([
  ['SELECT * FROM orders FOR UPDATE', 'no rows', 'locks nothing', doubled],
  ['SELECT * FROM orders FOR UPDATE', 'no rows', 'locks nothing', twoWinners],
  ['SELECT * FROM orders', 'no rows', 'lock a parent row', doubled],
  ['select * FROM accounts for no key update', '(100)', 'already takes a lock', lostUpdate],
  ['SELECT * FROM log FOR UPDATE', 'no rows', 'already takes a lock', lostUpdate],
  ['SELECT pg_advisory_xact_lock(1)', '()', 'already takes a lock', twoWinners],
])('after %s with %s, it says "%s" instead of FOR UPDATE', async (sql, result, text, script) => {
  const advice = await advise(script, sql, result);
  expect(advice).toContain(text);
  expect(advice).not.toContain('read with FOR UPDATE');
});

it.each(['SELECT * FROM accounts', 'SELECT * FROM jobs FOR UPDATE SKIP LOCKED'])(
  'proposes FOR UPDATE for a lost update beside %s',
  async (sql) => {
    expect(await advise(lostUpdate, sql, 'no rows')).toContain('read with FOR UPDATE');
  },
);
