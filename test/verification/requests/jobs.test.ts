// What has become of a job in Redis, and the runs that a confirmation needs, from scripted observations.

import { expect, it } from 'vitest';
import { insert, late, type Script, type Step, search, update } from './scripted-service.ts';

const order = insert('orders', { item: 'book' });
const debit = (to: number) => update('accounts', 1, { balance: '100' }, { balance: `${to}` });

function searchAfter(fault: Step, count: number, waitingIn: string[] = []) {
  const script: Script = {
    first: [200, order, late(debit(90))],
    fault: [fault],
    always: () => ({ jobs: { count: 1, waitingIn: [] } }),
    afterFault: { jobs: { count, waitingIn } },
  };
  return search(script, { confirm: script });
}

it.each<[string, Step, number]>([
  ['lost-job: accounts.balance', [200, order], 0],
  ['failed-job: accounts.balance', [200, order], 1],
  ['wrong: accounts.balance', [200, order, debit(80)], 2],
])('a job fails with %s', async (id, fault, count) => {
  expect((await searchAfter(fault, count)).ids).toEqual([`POST /orders: ${id}`]);
});

it('a job that is still in Redis is not lost', async () => {
  expect(await searchAfter([200, order], 1, ['retry'])).toMatchObject({
    ids: [],
    doubtIds: ['POST /orders: waiting-job: retry'],
  });
});

it('a waiting job does not excuse a write that the request itself has lost', async () => {
  expect((await searchAfter([200, debit(90)], 1, ['retry'])).ids).toEqual([
    'POST /orders: lost: orders',
  ]);
});

it('a waiting job does not excuse a row that it has added twice', async () => {
  const entry = late(insert('log', { text: 'done' }));
  const script: Script = {
    first: [200, order, entry],
    fault: [[200, order, entry, entry]],
    afterFault: { jobs: { count: 1, waitingIn: ['retry'] } },
  };
  expect((await search(script, { confirm: script })).ids).toEqual(['POST /orders: wrong: log']);
});

it('a control that only repeats another gets no variants on real processes', async () => {
  const gaps = new Set<number>();
  const script: Script = {
    first: [200, order],
    race: [
      [200, order],
      [200, order],
    ],
    always({ variant, gapMs }) {
      if (variant) gaps.add(gapMs);
      return {};
    },
  };
  expect((await search(script, { confirm: script })).kinds).toEqual(['race']);
  expect([...gaps]).toEqual([72_000]);
});

it('a job that adds its row in only some controls does not pass', async () => {
  const script: Script = {
    first: (variant) => (variant ? [200, order, late(insert('log', {}))] : [200, order]),
    always: () => ({ jobs: { count: 1, waitingIn: [] } }),
  };
  const { doubtIds: accept } = await search(script, { confirm: script });
  expect(accept).toEqual(['unfinished-work: log']);
  expect((await search({ ...script, options: { accept } }, { confirm: script })).doubts).toEqual(
    [],
  );
});
