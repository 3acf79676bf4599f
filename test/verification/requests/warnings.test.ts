// The warnings and doubts of the option `requests`, and what must be a failure instead, from scripted observations.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Trial } from '../../../src/verification/requests/plans/trial.ts';
import { limitationKinds } from '../../../src/verification/requests/runs/observations.ts';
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
    ['refusal-writes: log', { second: [409, entry] }],
    ['refusal-writes: log', { first: [402, entry], second: [402, entry] }],
    ['refusal-writes: accounts.balance', { second: [409, debit(90)] }],
    [
      'leftover: log',
      {
        first: [...first, entry],
        read: [entry],
        fault: [
          [500, entry],
          [...first, entry],
        ],
      },
    ],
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
    const script: Script = {
      first: [...first, entry],
      read: [entry],
      fault: [
        [500, entry, order],
        [...first, entry],
      ],
      options: onlyPost,
    };
    const { ids, warnings } = await search(script);
    expect([ids, warnings]).toEqual([['POST /orders: leftover: orders'], []]);
    expect((await search({ ...script, options: { ...onlyPost, accept: ids } })).warnings).toEqual([
      'POST /orders: leftover: log, orders',
    ]);
  });

  it('is given once for all requests that use a server', async () => {
    const { warnings } = await search({ first, read: [entry], always: usesRedis });
    expect(warnings).toEqual(['GET /orders, POST /orders: allowed-server: localhost:6379']);
  });
});

describe('a doubt', () => {
  const withoutControl: Script['always'] = ({ kind, order }) =>
    kind === 'serial' && order.length > 1 ? { writes: null } : {};
  const run = (runs: Partial<Script>, options: Script['options'] = {}) =>
    search({ first, ...runs, options: { ...onlyPost, ...options } });

  it.each<[string, Partial<Script>]>([
    [
      'partial: orders',
      { fault: [[500, order], [401]], afterFault: { crashed: ['api'] }, restarted: [401] },
    ],
    ['lost: log', { first: [...first, entry], read: [entry], fault: [first] }],
    ['lost: accounts.balance', { read: [debit(90)], fault: [[200, order]] }],
    ...limitationKinds
      .filter((kind) => kind !== 'allowed-server')
      .map((kind): [string, Partial<Script>] => [
        kind,
        { always: () => ({ limitations: [{ kind }] }) },
      ]),
  ])('is no failure, not even with failOnWarnings, and is accepted as %s', async (name, runs) => {
    const id = `POST /orders: ${name}`;
    const { ids, doubtIds, doubts, summary } = await run(runs, { failOnWarnings: true });
    expect([ids, doubtIds, summary[0]?.[2]]).toEqual([[], [id], '?']);
    expect(doubts[0]).toContain(`'${id}'`);
    expect(await run(runs, { accept: [id] })).toMatchObject({ ids: [], doubts: [], warnings: [] });
  });

  it.each<[string, Partial<Script>]>([
    ['leftover: orders', { fault: [[500, order], first] }],
    ['no-control', { second }],
  ])('is %s if a control cannot be completed', async (name, runs) => {
    const { doubtIds } = await run({ ...runs, always: withoutControl });
    expect(doubtIds).toContain(`POST /orders: ${name}`);
  });

  it('is out-of-time if budgetMs ends the search', async () => {
    const clock = vi.spyOn(performance, 'now');
    onTestFinished(() => clock.mockRestore());
    const always: Script['always'] = ({ kind }) => {
      if (kind === 'fault') clock.mockReturnValue(1000);
      return {};
    };
    const runCut = (accept: string[]) => {
      clock.mockReturnValue(0);
      return run({ always, budgetMs: 1000 }, { accept });
    };
    expect((await runCut([])).doubtIds).toEqual(['out-of-time']);
    expect((await runCut(['out-of-time'])).doubtIds).toEqual([]);
  });

  it('is not given for a crash that leaves nothing, although its retry is refused', async () => {
    const runs: Partial<Script> = {
      fault: [[500], [401]],
      afterFault: { crashed: ['api'] },
      restarted: [401],
    };
    expect(await run(runs)).toMatchObject({ ids: [], doubts: [], warnings: [] });
  });
});

it('a lost row is only a doubt if a refused repetition writes such rows too', async () => {
  const script: Script = { first: [...first, entry], second: [409, entry], fault: [first] };
  expect(await search(script)).toMatchObject({ ids: [], doubtIds: ['POST /orders: lost: log'] });
});

it('two-winners is a failure for equal requests too', async () => {
  const { ids } = await search({ first, race: [first, [200]] });
  expect(ids).toEqual(['POST /orders: two-winners']);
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
      'a GET that fills the same table',
      'race: log',
      {
        first: [200, entry],
        second: [200],
        read: [entry],
        race: [
          [200, entry],
          [200, entry],
        ],
      },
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
  const raceError: Script = { first, second, race: [first, [500]] };
  const losing: Script = { first, fault: [[200, order]] };

  it('a warning must recur from a clean start', async () => {
    expect((await search(raceError, { confirm: raceError })).warnings).toHaveLength(1);
    expect((await search(raceError, { confirm: { first } })).warnings).toEqual([]);
  });

  it.each([losing, raceError])(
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
      doubtIds: ['POST /orders: no-race'],
      row: { races: 0 },
    });
  });

  it.each<[string, (trial: Trial) => boolean, string]>([
    ['a confirmation', ({ kind }) => kind === 'fault', 'No time was left to confirm it'],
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
    expect([ids, doubts]).toEqual([
      [],
      [doubt, 'out-of-time'].map((text) => expect.stringContaining(text)),
    ]);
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
