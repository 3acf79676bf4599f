// The verdicts of the option `requests`, from scripted observations.

import { describe, expect, it } from 'vitest';
import type { Variant } from '../../../src/verification/requests/plans/trial.ts';
import { insert, type Script, type Step, search, update } from './scripted-service.ts';

const order = insert('orders', { item: 'book' });
const entry = (text: string) => insert('log', { text });
const charge = insert('pay.test', { POST: '/charges' });
const debit = (from: number, to = from - 10, id = 1) =>
  update('accounts', id, { balance: `${from}` }, { balance: `${to}` });
const first: Step = [200, order, debit(100)];
const second: Step = [200, order, debit(90)];
const crash = { crashed: ['api'] };

describe('a search finds', () => {
  it.each<[string, string, Partial<Script>]>([
    ['no-effect', 'a success without writes', { fault: [[200]] }],
    ['lost', 'a success with half the writes', { fault: [[200, order]] }],
    ['wrong', 'a success with a second debit', { fault: [[...first, debit(90)]] }],
    ['half-done', 'a refused retry', { fault: [[500, order], [409]] }],
    ['leftover', 'a row of the failed attempt', { second, fault: [[500, order], first] }],
    ['no-recovery', 'a retry that fails too', { fault: [[500], [500]] }],
    ['no-recovery', 'a failure after repeated faults', { repeatedFault: [[500], [500]] }],
    ['race', 'two winners', { race: [first, second] }],
    ['race', 'a lost update', { second, race: [first, [200, order, debit(90, 90)]] }],
    ['hang', 'no response', { fault: [['timeout']] }],
    ['error', 'a run that ends early', { afterFault: { writes: null, failure: 'api exits' } }],
    ['open-transaction', 'an idle connection', { afterFault: { openTransaction: 'api#1' } }],
    ['reused-key', 'two bodies with one key', { afterFault: { reusedKey: 'POST pay.test/' } }],
    ['path', 'a later failure', { afterFault: { failure: 'the cache is stale' } }],
    ['not-idempotent', 'a second effect', { second, options: { idempotent: ['POST /orders'] } }],
    [
      'half-done',
      'a crash that no restart explains',
      { fault: [[500, order], [409]], afterFault: crash },
    ],
  ])('%s for %s', async (kind, _, script) => {
    expect((await search({ first, ...script })).kinds).toEqual([kind]);
  });
});

describe('a search passes', () => {
  const start = entry('started');
  it.each<[string, Partial<Script>, string?]>([
    ['a retry after a rollback', { fault: [[500], first] }],
    ['a refused retry after a commit', { fault: [[500, order, debit(100)], [409]] }],
    [
      'a retry with a second effect',
      { second, fault: [[500, order, debit(100)], second] },
      'effect twice',
    ],
    ['a race whose loser fails', { second, race: [first, [409]] }, 'gets 200 and 409'],
    [
      'a row of a restart',
      { fault: [[500, start], first], afterFault: crash, restarted: [...first, start] },
    ],
    [
      'a lost session',
      { fault: [[500, order], [401]], afterFault: crash, restarted: [401] },
      'not checked',
    ],
    ['an ignored loss', { fault: [[200, order]], options: { ignore: ['accounts.balance'] } }],
    ['a pattern that is ignored', { fault: [[200, order]], options: { ignore: ['acc*'] } }],
    [
      'an allowed duplicate',
      { fault: [[...first, order]], options: { atLeastOnce: ['orders'] } },
      'duplicates',
    ],
  ])('%s', async (_, script, note) => {
    const { kinds, row } = await search({ first, ...script });
    expect([kinds, row]).toMatchObject([[], { skipped: null, races: 2, faults: 2 }]);
    expect(row?.notes.join()).toMatch(note ?? /^$/);
  });
});

it('a second debit without its order is blamed on the order', async () => {
  const { causes } = await search({ first, second, fault: [[500, debit(100)], second] });
  expect(causes.map(({ example }) => example.match?.comparison.missing[0]?.table)).toEqual([
    'orders',
  ]);
});

it('a call to the wrong host is found beside a table with a generated name', async () => {
  const script = {
    first: [200, charge],
    fault: [[200, { ...charge, table: 'shop.test' }]],
  } as const;
  expect((await search({ ...script, hasGeneratedTable: true })).kinds).toEqual(['wrong']);
});

it('a request without a compared effect is skipped', async () => {
  expect((await search({ first: [200] })).row?.skipped).toBe('it changes no rows');
  const { row } = await search({ first: [200, order], options: { ignore: ['orders'] } });
  expect(row?.skipped).toBe('none of its changes are compared');
});

describe('a counter in the process', () => {
  const numbered = (id: number): Step => [200, insert('orders', { item: 'book', id: `req-${id}` })];
  const script: Script = {
    first: (variant?: Variant) => numbered(variant?.hasProbe ? 2 : 1),
    second: numbered(2),
    fault: [[500], numbered(2)],
  };

  it('is generated if any request advances it', async () => {
    const { kinds, notCompared } = await search(script);
    expect([kinds, notCompared.join()]).toEqual([[], expect.stringContaining('match: orders.id')]);
  });

  it('is compared if the probe writes, and the advice names only its column', async () => {
    const { remedies } = await search({ ...script, probe: [entry('not found')] });
    expect(remedies).toContain("If it is always harmless, add 'orders.id' to requests.ignore.");
  });
});

describe('the report names', () => {
  const random = (variant?: Variant) => insert('log', { token: `t${variant?.number}` });
  const redis = { name: 'Redis', reason: 'elsewhere' } as const;
  it.each<[string, Partial<Script>]>([
    [
      'match: log.token',
      { second: (variant) => [200, random(variant)], race: [first, [200, random()]] },
    ],
    [
      'background work changes: log',
      { idle: [entry('tick')], fault: [[...first, entry('error')]] },
    ],
    [
      'a fault allows them: orders',
      { fault: [[...first, order]], options: { atLeastOnce: ['orders'] } },
    ],
    ["PostgreSQL's log: Redis", { afterFault: { exclusions: [redis] } }],
    ['leave behind: log', { repeatedFault: [[500, entry('error')], first] }],
    ["PostgreSQL's log: files", {}],
    ['requests.ignore: log', { options: { ignore: ['log'] } }],
    ['more than 144 s after a request', {}],
  ])('%s', async (text, script) => {
    const { kinds, notCompared, summary } = await search({ first, ...script });
    expect([kinds, notCompared]).toEqual([
      [],
      expect.arrayContaining([expect.stringContaining(text)]),
    ]);
    expect(summary.join(' ').replaceAll(/ +/g, ' ')).toContain(text);
  });
});

describe('a repeated value in a race', () => {
  const invoice = (number: string): Step => [200, insert('orders', { number })];
  const script: Script = {
    first: (variant) => invoice(`a${variant?.number}`),
    second: (variant) => invoice(`b${variant?.number}`),
    race: [invoice('c'), invoice('c')],
  };

  it('fails if it recurs', async () => {
    expect((await search(script)).ids).toEqual(['POST /orders: race: orders.number']);
  });

  it('passes if it was chance', async () => {
    const raceInVariant = [invoice('d'), invoice('e')];
    expect((await search({ ...script, raceInVariant })).ids).toEqual([]);
  });

  it('is not taken for chance because a repetition misses its hold', async () => {
    const { ids } = await search({
      ...script,
      raceInVariant: [invoice('d'), invoice('e')],
      missesFault: ({ variant }) => variant !== undefined,
    });
    expect(ids).toEqual(['POST /orders: race: orders.number']);
  });
});

describe('accept', () => {
  const id = 'POST /orders: lost: accounts.balance';
  const script: Script = { first, second, fault: [[200, order]], options: { accept: [id] } };

  it('lists the finding, and passes', async () => {
    expect((await search({ ...script, options: {} })).ids).toEqual([id]);
    const { ids, summary } = await search(script);
    expect([ids, summary.join('\n')]).toEqual([[], expect.stringContaining(`Accepted:\n  ${id}`)]);
  });

  it('notes an id that no longer occurs', async () => {
    const { ids, summary } = await search({ first, options: { accept: [id] } });
    expect([ids, summary.join('\n')]).toEqual([[], expect.stringContaining(`accept:\n  ${id}`)]);
  });

  it('does not say that a finding is gone if a new one includes it', async () => {
    const { ids, summary } = await search({ ...script, fault: [[200]] });
    expect([ids.length, summary.join()]).toEqual([1, expect.not.stringContaining('No longer')]);
  });

  it('still compares the data of a run with an accepted open transaction', async () => {
    const { ids } = await search({
      ...script,
      afterFault: { openTransaction: 'api#1' },
      options: { accept: ['POST /orders: open-transaction'] },
    });
    expect(ids).toEqual([id]);
  });

  it.each([
    ['orders', /the id of a finding/],
    ['POST /orders: lots: orders', /unknown kind/],
  ])('refuses %s', async (wrong, message) => {
    await expect(search({ first, options: { accept: [wrong] } })).rejects.toThrow(message);
  });
});

describe('the remedies', () => {
  it('propose a key only for a race that repeats nothing but a call', async () => {
    const run = (again: Step) =>
      search({ first: [200, order, charge], race: [[200, order, charge], again] });
    expect((await run([409, charge])).remedies[0]).toContain('Idempotency-Key');
    expect((await run([200, order, charge])).remedies[0]).toContain(
      'a unique or an exclusion constraint',
    );
  });

  const replaced = (n: string) => ({ ...insert('orders', { n }), before: { n: '0' } });
  it.each<[string, Script]>([
    ['no effect', { first, fault: [[200]] }],
    ['a lost row', { first, fault: [[200, debit(100)]] }],
    ['a lost update', { first: [200, debit(100)], fault: [[200, debit(100, 80)]] }],
    ['an update without a key', { first: [200, replaced('1')], fault: [[200, replaced('2')]] }],
    ['a hang', { first, fault: [['timeout']] }],
  ])('never end the test of a request with %s', async (_, script) => {
    const { remedies, ids } = await search(script);
    expect(remedies.slice(1, 3).join()).toContain(`requests.accept:,  '${ids[0]}'`);
    expect(remedies.join()).not.toMatch(/except|ignore|settleMs/);
  });

  it.each<[string, string, Partial<Script>]>([
    ['late work', '60000.', { fault: [[200, order]], afterLongerWait: [first] }],
    ['a part of it', '60000, and see', { fault: [[200]], afterLongerWait: [[200, order]] }],
    ['a lock that expires', '1200000.', { fault: [[500], [409]], afterLongerWait: [[500], first] }],
  ])('name settleMs for %s', async (_, settleMs, script) => {
    const { remedies } = await search({ first, ...script });
    expect(remedies[0]).toContain(`requests.settleMs to ${settleMs}`);
  });
});

it('every request gets its most promising experiments before any gets its others', async () => {
  const { trials } = await search({ first, read: [entry('visit')] });
  expect(trials.map(({ name, times = 1 }) => `${name} ${times}`).slice(2)).toEqual([
    'POST /orders 1',
    ...Array(3).fill('GET /orders 1'),
    'POST /orders 12',
    'GET /orders 12',
  ]);
});
