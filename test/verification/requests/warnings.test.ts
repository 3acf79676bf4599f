// The warnings of the option `requests`, from scripted observations.

import { describe, expect, it } from 'vitest';
import type { Trial } from '../../../src/verification/requests/plans/trial.ts';
import { insert, late, type Script, type Step, search, update } from './scripted-service.ts';

const order = insert('orders', { item: 'book' });
const entry = insert('log', { text: 'try' });
const charge = insert('pay.test', { POST: '/charges' });
const debit = (from: number, to = from - 10) =>
  update('accounts', 1, { balance: `${from}` }, { balance: `${to}` });
const first: Step = [200, order, debit(100)];
const second: Step = [200, order, debit(90)];
const usesRedis: Script['always'] = () => ({
  limitations: [{ kind: 'allowed-server', detail: 'localhost:6379' }],
});
const onlyPost = { except: ['GET /orders'] };

describe('a warning', () => {
  it.each<[string, Partial<Script>]>([
    ['two-winners', { race: [first, [200]] }],
    ['race-error', { second, race: [first, [500]] }],
    [
      'partial: orders',
      {
        fault: [
          [500, order],
          [200, debit(100)],
        ],
      },
    ],
    [
      'partial: orders',
      { fault: [[500, order], [401]], afterFault: { crashed: ['api'] }, restarted: [401] },
    ],
    ['refusal-writes: log', { second: [409, entry] }],
    ['refusal-writes: log', { first: [402, entry], second: [402, entry] }],
    ['refusal-writes: accounts.balance', { second: [409, debit(90)] }],
    [
      'lost, refusal-writes: log',
      { first: [...first, entry], second: [409, entry], fault: [first] },
    ],
    ['lost: accounts.balance', { read: [debit(90)], fault: [[200, order]] }],
    ['allowed-server: localhost:6379', { always: usesRedis }],
  ])('passes, fails with failOnWarnings, and is accepted as %s', async (name, runs) => {
    const id = `POST /orders: ${name}`;
    const run = (options: Script['options']) =>
      search({ first, ...runs, options: { ...onlyPost, ...options } });
    const { ids, warnings, summary } = await run({});
    expect([ids, warnings, summary[0]?.[2]]).toEqual([[], [id], '⚠']);
    expect((await run({ failOnWarnings: true })).ids).toEqual([id]);
    expect(await run({ failOnWarnings: true, accept: [id] })).toMatchObject({
      ids: [],
      warnings: [],
    });
  });

  it.each<[string, Partial<Script>]>([
    ['an attempt that leaves nothing', { fault: [[500], first] }],
    ['an attempt that leaves everything', { fault: [[500, order, late(debit(100))], [409]] }],
    ['a loser that is refused', { second, race: [first, [409]] }],
    ['a 500 in place of a refusal', { race: [first, [500]] }],
    ['two successes that a serial order has too', { second: [200] }],
    ['a refusal that counts its attempts', { first: [401, debit(100)], second: [401, debit(90)] }],
  ])('is not given for %s', async (_, runs) => {
    const { ids, warnings, summary } = await search({ first, ...runs });
    expect([ids, warnings, summary[0]?.[2]]).toEqual([[], [], '✔']);
  });

  it('does not repeat the failure of its run, unless that is accepted', async () => {
    const script: Script = { first, race: [first, second] };
    const { ids, warnings } = await search(script);
    expect([ids.length, warnings]).toEqual([1, []]);
    expect((await search({ ...script, options: { accept: ids } })).warnings).toEqual([
      'POST /orders: two-winners',
    ]);
  });

  it('is given once for all requests that use a server', async () => {
    const { warnings } = await search({ first, read: [entry], always: usesRedis });
    expect(warnings).toEqual(['GET /orders, POST /orders: allowed-server: localhost:6379']);
  });

  it('replaces a failure if a control cannot be completed', async () => {
    const { warnings } = await search({
      first,
      fault: [[500, order], first],
      always: ({ kind, order }) => (kind === 'serial' && order.length > 1 ? { writes: null } : {}),
    });
    expect(warnings).toContain('POST /orders: leftover: orders');
  });
});

it('a race without any control is a doubt', async () => {
  const { doubts } = await search({
    first,
    second,
    always: ({ kind, order }) => (kind === 'serial' && order.length > 1 ? { writes: null } : {}),
  });
  expect(doubts.join()).toContain('no control');
});

describe('a failure is not reduced to a warning by', () => {
  const lostUpdate: Script['race'] = [first, [200, order]];
  it.each<[string, string, Partial<Script>]>([
    [
      'a GET that updates the same cell',
      'race: accounts.balance',
      { read: [debit(90)], second, race: lostUpdate },
    ],
    [
      'work that a later request starts',
      'race: accounts.balance',
      { idle: [debit(90)], second, race: lostUpdate },
    ],
    [
      'a GET that writes the same log',
      'lost: accounts.balance',
      { first: [...first, entry], read: [entry], fault: [[200, order]] },
    ],
    [
      'a refusal that debits again',
      'lost: accounts.balance',
      { second: [409, debit(90)], fault: [[200, order]] },
    ],
    [
      'a refusal that pays again',
      'lost: pay.test',
      { first: [200, order, charge], second: [409, charge], fault: [[200, order]] },
    ],
    [
      'its usual status 401',
      'race: accounts.balance',
      { first: [401, debit(100)], second: [401, debit(90)], race: [[401, debit(100)], [401]] },
    ],
    [
      'a warning that all runs have',
      'lost: accounts.balance',
      { always: usesRedis, fault: [[200, order]] },
    ],
  ])('%s', async (_, id, runs) => {
    expect((await search({ first, ...runs, options: onlyPost })).ids).toEqual([
      `POST /orders: ${id}`,
    ]);
  });
});

describe('on real processes', () => {
  const twoWinners: Script = { first, race: [first, [200]] };
  const losing: Script = { first, fault: [[200, order]] };

  it('a warning must recur from a clean start', async () => {
    expect((await search(twoWinners, { confirm: twoWinners })).warnings).toHaveLength(1);
    expect((await search(twoWinners, { confirm: { first } })).warnings).toEqual([]);
  });

  it.each([losing, twoWinners])(
    'a warning that all runs have confirms no other alarm',
    async (script) => {
      const { row } = await search(
        { ...script, always: usesRedis },
        { confirm: { first, always: usesRedis } },
      );
      expect(row?.notes.join()).toContain('a clean start refutes');
    },
  );

  it('a spent token is a warning', async () => {
    const script: Script = { first, second: [403], fault: [[500], [403]] };
    expect(await search(script, { confirm: script })).toMatchObject({
      ids: [],
      warnings: ['POST /orders: spent-token'],
    });
  });

  it('a request that cannot race has no races', async () => {
    const script: Script = {
      first,
      always: ({ kind }) => ({ limitations: kind === 'race' ? [{ kind: 'no-race' }] : [] }),
    };
    expect(await search(script, { confirm: script })).toMatchObject({
      warnings: ['POST /orders: no-race'],
      row: { races: 0 },
    });
  });

  it.each<[string, (trial: Trial) => boolean, string]>([
    ['a confirmation', ({ kind }) => kind === 'fault', 'no time was left to confirm it'],
    ['the longer wait', ({ settleMs }) => settleMs !== undefined, 'to try a longer wait'],
  ])('the deadline ends %s, which leaves a doubt', async (_, isLast, doubt) => {
    const deadline = new AbortController();
    const always = (trial: Trial) => {
      if (isLast(trial)) deadline.abort();
      return {};
    };
    const { ids, doubts } = await search(
      { ...losing, deadline: deadline.signal },
      { confirm: { ...losing, always } },
    );
    expect([ids, doubts]).toEqual([[], [expect.stringContaining(doubt)]]);
  });

  it('the deadline leaves an earlier failure standing', async () => {
    const deadline = new AbortController();
    const always = ({ times = 1 }: Trial) => {
      if (times > 1) deadline.abort();
      return {};
    };
    const { ids, row } = await search(
      { ...losing, always, deadline: deadline.signal },
      { confirm: losing },
    );
    expect([ids.length, row?.left]).toEqual([1, 1]);
  });
});
