// The rules by which the effects of two runs are compared.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type Change,
  netChanges,
  type Row,
  type Write,
} from '../../../src/verification/effects/changes.ts';
import {
  differencesIn,
  Reference,
  type ReferenceRuns,
} from '../../../src/verification/effects/reference.ts';
import { formatSideBySide } from '../../../src/verification/effects/side-by-side.ts';

type Four = [string, string, string, string];

const write = (before: Row | null, after: Row | null, keyColumns = ['id']): Write => ({
  table: 't',
  keyColumns,
  before,
  after,
});
const inserted = (...rows: Row[]) => netChanges(rows.map((row) => write(null, row, [])));
const updated = (id: string, values: Row) =>
  netChanges([write({ id, n: '0' }, { id, n: '0', ...values })]);

const sentAt = (ms: number, effect: readonly Change[], lastedMs = 0) =>
  effect.map((change) => ({ ...change, clock: { sentMs: 1.8e12 + ms, lastedMs } }));

function createReference(runs: Pick<ReferenceRuns, 'effect'> & Partial<ReferenceRuns>) {
  const reference = new Reference({
    variants: [runs.effect],
    tables: [['t']],
    generated: [],
    ids: [],
    spanMs: 200_000,
    noise: [],
    ignore: [],
    atLeastOnce: [],
    ...runs,
  });
  const accepts = (...effects: (readonly Change[])[]) =>
    differencesIn(reference.compare(effects.flat())).length === 0;
  return { reference, accepts };
}

describe('an effect', () => {
  it('depends only on the rows before and after', async () => {
    const step = fc.tuple(fc.constantFrom('1', '2', '3'), fc.constantFrom('a', 'b', null));
    const property = fc.property(fc.array(step), fc.constantFrom(['id'], []), (steps, key) => {
      const before = new Map<string, Row | null>([['1', { id: '1', n: 'a' }]]);
      const after = new Map(before);
      const isWrite = (each: Write) => each.before !== null || each.after !== null;
      const writes = steps.map(([id, n]) => {
        const each = write(after.get(id) ?? null, n === null ? null : { id, n }, [...key]);
        after.set(id, each.after);
        return each;
      });
      const direct = Array.from(after, ([id, row]) => write(before.get(id) ?? null, row, [...key]));
      const sorted = (all: Write[]) =>
        netChanges(all.filter(isWrite))
          .map((each) => JSON.stringify(each))
          .sort();
      expect(sorted(writes)).toEqual(sorted(direct));
    });
    await fc.assert(property, { seed: 1 });
  });

  it('has only the cells that changed', () => {
    expect(netChanges([write({ id: '1', a: 'x', b: 'y' }, { id: '1', a: 'x' })])).toEqual([
      { kind: 'update', table: 't', column: 'b', key: { id: '1' }, values: {}, previous: 'y' },
    ]);
  });

  it('forgets the writes before a truncation', () => {
    expect(netChanges([write(null, { id: '1' }), write(null, null)])).toEqual([
      { kind: 'delete', table: 't', key: {}, values: {} },
    ]);
  });
});

it('the truncation of a partition forgets only the writes to that partition', () => {
  const inPartition = (partition: string, after: Row | null) => ({
    ...write(null, after),
    partition,
  });
  const writes = [
    inPartition('old', { id: '1' }),
    inPartition('new', { id: '2' }),
    inPartition('old', null),
  ];
  expect(netChanges(writes)).toMatchObject([
    { kind: 'delete', key: { partition: 'old' } },
    { kind: 'insert', values: { id: '2' } },
  ]);
});

describe('a reference', () => {
  it('counts equal rows, in any order', () => {
    const { accepts } = createReference({ effect: inserted({ n: '1' }, { n: '2' }) });
    expect(accepts(inserted({ n: '2' }, { n: '1' }))).toBe(true);
    expect(accepts(inserted({ n: '1' }, { n: '1' }, { n: '2' }))).toBe(false);
    expect(accepts()).toBe(false);
  });

  it('tells rows apart by their keys', () => {
    expect(
      createReference({ effect: updated('1', { n: '1' }) }).accepts(updated('2', { n: '1' })),
    ).toBe(false);
  });

  it('masks a value that differs in a variant, but not its absence', () => {
    const { accepts, reference } = createReference({
      effect: inserted({ token: 'a', n: '1' }),
      variants: [inserted({ token: 'b', n: '1' })],
    });
    expect(accepts(inserted({ token: 'c', n: '1' }))).toBe(true);
    expect(accepts(inserted({ token: 'c', n: '2' }))).toBe(false);
    expect(accepts(inserted({ n: '1' }))).toBe(false);
    expect([...reference.masks]).toEqual([['t.token', 'volatile']]);
  });

  it('masks only the generated words of a text', () => {
    const mail = (invoice: number, token: string) =>
      inserted({ text: `Invoice ${invoice}: <a href="/pay?sum=5&token=${token}">` });
    const { accepts, reference } = createReference({
      effect: mail(7, 'a/1='),
      variants: [mail(7, 'b+2=')],
    });
    expect([accepts(mail(7, '7')), accepts(mail(8, 'c3'))]).toEqual([true, false]);
    expect([...reference.masks]).toEqual([['t.text', 'volatile']]);
  });

  it.each([
    ['text whose words shift', 'key a;b ok', 'key ab ok', 'key a;b;c ok'],
    [
      'text in random order',
      'v1 To: <ann> Type: a b',
      'v1 Type: <a> To: ann b',
      'v1 Type: a To: <ann> b',
    ],
    ['password', 'key aB3 ok', 'key cD4 ok', 'key x&9 ok'],
    ['timestamp', 'at 2027-01-31 23:58:00', 'at 2027-01-31 23:59:12', 'at 2027-02-01 00:00:24'],
  ])('masks a whole %s', (_, plain, variant, trial) => {
    const row = (text: string) => inserted({ text }, { text: 'fixed' });
    expect(
      createReference({ effect: row(plain), variants: [row(variant)] }).accepts(row(trial)),
    ).toBe(true);
  });

  it.each(['https://a.test/invoices/N/pay/TOKEN', '請求書Nの確認コードはTOKENです'])(
    'splits %s',
    (text) => {
      const row = (n: string, token: string) =>
        inserted({ text: text.replace('TOKEN', token).replace('N', n) });
      const { accepts } = createReference({ effect: row('7', 'a1'), variants: [row('7', 'b2')] });
      expect([accepts(row('7', 'c/3')), accepts(row('8', 'c3'))]).toEqual([true, false]);
    },
  );

  it('masks a column that the catalog calls generated', () => {
    const { accepts } = createReference({ effect: inserted({ id: '1' }), generated: ['t.id'] });
    expect([accepts(inserted({ id: '2' })), accepts(inserted({}))]).toEqual([true, false]);
    const ofUpdate = createReference({ effect: updated('1', { n: '1' }), generated: ['t.id'] });
    expect(ofUpdate.accepts(updated('2', { n: '1' }))).toBe(false);
  });

  it('names a generated key', () => {
    const { reference } = createReference({
      effect: updated('1', { n: '1' }),
      variants: [updated('2', { n: '1' })],
    });
    expect([...reference.masks]).toEqual([['t.id', 'volatile']]);
  });

  it('compares the rows of a table whose name is generated', () => {
    const rowIn = (table: string, n = '1') => netChanges([{ ...write(null, { n }), table }]);
    const { accepts, reference } = createReference({
      effect: rowIn('shop_2.t'),
      variants: [rowIn('shop_a_b.t')],
      tables: [
        ['shop_1.t', 'shop_2.t'],
        ['shop_1.t', 'shop_a_b.t'],
      ],
    });
    const others = [rowIn('shop_3.t'), rowIn('shop_3.t', '2'), rowIn('shop_1.t')];
    expect(others.map((effect) => accepts(effect))).toEqual([true, false, false]);
    expect([...reference.masks]).toEqual([['shop_*.t', 'generated-name']]);
  });

  it('requires a volatile cell to change', () => {
    const { accepts } = createReference({
      effect: updated('1', { n: 'a' }),
      variants: [updated('1', { n: 'b' })],
    });
    expect([accepts(updated('1', { n: 'c' })), accepts()]).toEqual([true, false]);
  });

  it.each([
    ['values of JSON', '{"id": "ID", "items": [{"n": N}]}'],
    ['values of an array', '{"ID","a, b",N}'],
  ])('compares the other %s exactly', (_, text) => {
    const row = (id: string, n = '9007199254740992') =>
      inserted({ data: text.replace('ID', id).replace('N', n) });
    const { accepts } = createReference({ effect: row('a'), variants: [row('b b')] });
    expect([accepts(row('c')), accepts(row('c', '9007199254740993'))]).toEqual([true, false]);
  });

  it('ignores the order of keys in JSON', () => {
    const { accepts } = createReference({ effect: inserted({ data: '{"a":1,"b":2}' }) });
    expect(accepts(inserted({ data: '{"b": 2, "a": 1}' }))).toBe(true);
  });

  it('counts and compares the entries of an object with generated keys', () => {
    const row = (lines: object) => inserted({ data: JSON.stringify({ sum: 1, ...lines }) });
    const { accepts, reference } = createReference({
      effect: row({ a: { n: 1 }, b: { n: 2 } }),
      variants: [row({ c: { n: 2 }, z: { n: 1 } })],
    });
    const lines = { x: { n: 2 }, y: { n: 1 } };
    const others = [lines, { x: { n: 2 } }, { ...lines, y: { n: 2 } }, { ...lines, sum: 2 }];
    expect(others.map((each) => accepts(row(each)))).toEqual([true, false, false, false]);
    expect([...reference.masks]).toEqual([['t.data.*', 'generated-name']]);
  });

  it.each([
    ['a key', undefined, 1, 2],
    ['an array of varying length', [1, 2], [1, 2, 3], [1]],
    ['an object of varying size', { a: 1 }, { b: 1, c: 1 }, { d: 2 }],
    ['a value of varying form', [], { a: 1 }, 7],
  ])('leaves out only %s, not its column', (_, plain, variant, trial) => {
    const row = (extra: unknown, sum = 1) => inserted({ data: JSON.stringify({ sum, extra }) });
    const { accepts, reference } = createReference({
      effect: row(plain),
      variants: [row(variant)],
    });
    expect([accepts(row(trial)), accepts(row(trial, 2))]).toEqual([true, false]);
    expect([...reference.masks]).toEqual([['t.data.extra', 'unstable']]);
  });

  it('accepts each run without faults, whatever its JSON is', async () => {
    const key = fc.constantFrom('a', 'b', 'c', 'd', '0', '', '*', 'a.b');
    const document = fc.object({ key, values: [fc.constant(1)], maxDepth: 2, maxKeys: 3 });
    const property = fc.property(fc.array(document, { minLength: 2, maxLength: 4 }), (all) => {
      const [effect = [], ...variants] = all.map((each) =>
        inserted({ data: JSON.stringify(each) }),
      );
      const { accepts } = createReference({ effect, variants });
      return variants.every((variant) => accepts(variant));
    });
    await fc.assert(property, { seed: 1, numRuns: 500 });
  });

  it('counts the generated ids of a list in a text', () => {
    const row = (ids: string) => inserted({ ids });
    const { accepts } = createReference({ effect: row('a1,b2'), variants: [row('c3,d4')] });
    expect([accepts(row('e5,f6')), accepts(row('e5'))]).toEqual([true, false]);
  });

  it.each([
    ['random ones', '1000000000481516234', '1000000000904719113'],
    ['those with a shifted time', '2140000000000000000', '2140000008388608000'],
  ])('links ids of 19 digits: %s', (_, plain, variant) => {
    const row = (ms: number, id: string, of = id) => sentAt(ms, inserted({ id, of }));
    const { accepts } = createReference({ effect: row(0, plain), variants: [row(2000, variant)] });
    expect([accepts(row(0, variant)), accepts(row(0, plain, variant))]).toEqual([true, false]);
  });

  it('leaves out a change that only a later request makes', () => {
    const late = updated('1', { n: '1', seen: 'now' });
    const { accepts } = createReference({ effect: updated('1', { n: '1' }), variants: [late] });
    expect([accepts(late), accepts(updated('1', { seen: 'now' }))]).toEqual([true, false]);
  });

  it('finds the inserts of the request among those of background work', () => {
    const own = (id: string) => inserted({ id, kind: 'order' });
    const tick = (id: string, kind = 'tick') => inserted({ id, kind });
    const { accepts } = createReference({
      effect: [...own('1'), ...tick('2')],
      variants: [[...tick('11'), ...own('12'), ...tick('13')]],
      noise: tick('9'),
    });
    expect(accepts(own('3'), tick('4'), tick('5'), tick('6', 'restart'))).toBe(true);
    expect(accepts(tick('4'))).toBe(false);
    expect(accepts(own('3'), own('4'))).toBe(false);
  });

  it('finds them even if the background rows have generated values', () => {
    const rows = (...texts: string[]) => inserted(...texts.map((text) => ({ text })));
    const { accepts } = createReference({
      effect: rows('order', 'tick1'),
      variants: [rows('order', 'tick2')],
      noise: rows('tick3'),
    });
    expect([accepts(rows('order', 'tick4')), accepts(rows('tick4', 'tick5'))]).toEqual([
      true,
      false,
    ]);
  });

  it('finds the deletes of the request among those of background work', () => {
    const deleted = (...ids: string[]) => netChanges(ids.map((id) => write({ id }, null)));
    const { accepts } = createReference({
      effect: deleted('1', '20'),
      variants: [deleted('1', '21'), deleted('22')],
      noise: deleted('19'),
    });
    expect([accepts(deleted('1', '23', '24')), accepts(deleted('23'))]).toEqual([true, false]);
  });

  it('leaves out a heartbeat in a table without a primary key', () => {
    const beat = (n: number) => netChanges([write({ n: `${n}` }, { n: `${n + 1}` }, [])]);
    const { accepts } = createReference({ effect: beat(2), variants: [beat(3)], noise: beat(1) });
    expect([accepts(beat(4)), accepts()]).toEqual([true, true]);
  });

  it('compares a column that background work changes in other rows', () => {
    const both = (own: string, other: string) => [
      ...updated('1', { n: own }),
      ...updated('2', { n: other }),
    ];
    const { accepts } = createReference({
      effect: both('new', '7'),
      variants: [both('new', '8')],
      noise: updated('2', { n: '9' }),
    });
    expect([accepts(both('new', '6')), accepts(both('old', '7'))]).toEqual([true, false]);
  });

  it('ignores the named tables and columns, and no others', () => {
    const effect = inserted({ a: '1', b: '1' });
    const { accepts } = createReference({ effect, ignore: ['t.a'] });
    expect(accepts(inserted({ a: '2', b: '1' }), updated('1', { a: '1' }))).toBe(true);
    expect(accepts(inserted({ a: '1', b: '2' }))).toBe(false);
    expect(createReference({ effect, ignore: ['t'] }).accepts()).toBe(true);
  });

  it('allows further rows, but no loss, where they are needed at least once', () => {
    const effect = inserted({ to: 'ann' });
    const { accepts } = createReference({ effect, atLeastOnce: ['t'] });
    expect([accepts(effect, effect), accepts(inserted({ to: 'bob' }))]).toEqual([true, false]);
  });

  it('compares where a generated value is repeated', () => {
    const rows = (token: string, sent = token) =>
      inserted({ token }, { mail: `open /?t=${sent}.` });
    const { accepts } = createReference({ effect: rows('a1'), variants: [rows('b2')] });
    expect([accepts(rows('c3')), accepts(rows('c3', 'd4'))]).toEqual([true, false]);
  });

  it.each([
    ['Base64', '+a/1==', '/b+2==', 'c/3+', '+d/4=='],
    ['a JWT', ...(['a1', 'b2', 'c3', 'd4'].map((id) => `${'h'.repeat(30)}.${id}.s`) as Four)],
    ['ten digits', '1800000001', '4200000002', '3100000003', '3100000004'],
  ])('links values of any shape: %s', (_, plain, variant, trial, other) => {
    const rows = (token: string, sent = token) =>
      inserted({ token }, { mail: `open /?t=${encodeURIComponent(sent)}` });
    const { accepts } = createReference({ effect: rows(plain), variants: [rows(variant)] });
    expect([accepts(rows(trial)), accepts(rows(trial, other))]).toEqual([true, false]);
  });

  it('does not link ids that are equal by chance', () => {
    const row = (a: string, b: string) => inserted({ a, b });
    const { accepts } = createReference({ effect: row('1', '1'), variants: [row('7', '9')] });
    expect(accepts(row('2', '1'))).toBe(true);
  });

  it.each<[string, (ms: number) => unknown]>([
    ['seconds', (ms) => ms / 1000],
    ['milliseconds', (ms) => ms],
    ['timestamps', (ms) => new Date(ms).toISOString().replace('T', ' ').replace('Z', '+00')],
    ['compact times', (ms) => new Date(ms).toISOString().replaceAll(/\D/g, '').slice(0, 14)],
    ['sentences', (ms) => `paid on ${new Date(ms).toLocaleString('de')}`],
    ['times of day', (ms) => new Date(ms).toISOString().slice(11, 19)],
  ])('does not link times: %s', (_, format) => {
    const at = (seconds: number) => String(format(2e12 + seconds * 1000));
    const row = (a: number, b = a) => inserted({ a: at(a), b: at(b) });
    expect(createReference({ effect: row(0), variants: [row(72)] }).accepts(row(0, 72))).toBe(true);
  });

  it('shows where two long values differ, without control characters', () => {
    const row = (end: string) => inserted({ same: '1', text: `${'x'.repeat(100)}\n${end}` });
    const { reference } = createReference({ effect: row('a') });
    expect(formatSideBySide(reference.compare(row('b')), 'without faults')).toEqual([
      '     without faults   in this run',
      "✖ t  + text '…xxx a'  + text '…xxx b'",
    ]);
  });

  it('shows the differing columns of both sides in one order', () => {
    const { reference } = createReference({ effect: inserted({ a: '1', b: '2' }) });
    const [, row] = formatSideBySide(reference.compare(inserted({ b: '3', c: '4' })), '');
    expect(row).toBe('✖ t  + b 2, a 1, c null  + b 3, a null, c 4');
  });
});

describe('the relations of generated values', () => {
  const numbers = (...all: string[]) => inserted(...all.map((number) => ({ number })));
  const moved = (from: string, to: string) =>
    netChanges([write({ id: '1', n: from }, { id: '1', n: to })]);
  const brokenIn = (effect: readonly Change[], variant: readonly Change[], race: typeof effect) =>
    createReference({ effect, variants: [variant] }).reference.compare(race, [
      'amount',
      'time',
      'distinct',
    ]).relations;

  it('keep values distinct that always differ', () => {
    const runs = [numbers('INV-2', 'INV-3'), numbers('INV-2', 'INV-902')] as const;
    expect(brokenIn(...runs, numbers('INV-2', 'INV-2'))).toEqual(['distinct']);
    expect(brokenIn(...runs, numbers('INV-4', 'INV-3'))).toEqual([]);
  });

  it('allow equal values that a variant has too', () => {
    expect(brokenIn(numbers('a', 'b'), numbers('c', 'c'), numbers('d', 'd'))).toEqual([]);
  });

  it('allow equal times', () => {
    const at = (...all: string[]) => numbers(...all.map((time) => `2027-01-01 00:${time}+00`));
    expect(brokenIn(at('00:01', '00:02'), at('01:13', '01:14'), at('00:01', '00:01'))).toEqual([]);
  });

  it('allow equal values after a fault', () => {
    const { accepts } = createReference({
      effect: numbers('a', 'b'),
      variants: [numbers('c', 'd')],
    });
    expect(accepts(numbers('a', 'a'))).toBe(true);
  });

  it.each([
    ['a number', (n: number) => `${n}`],
    ['a fraction', (n: number) => (n / 10).toFixed(1)],
    ['a number in JSON', (n: number) => `{"credits": ${n}}`],
  ])('keep the amount by which an update moves %s', (_, format) => {
    const move = (from: number, to: number) => moved(format(from), format(to));
    expect(brokenIn(move(53, 33), move(871, 851), move(53, 43))).toEqual(['amount']);
    expect(brokenIn(move(53, 33), move(871, 851), move(97, 77))).toEqual([]);
    expect(brokenIn(move(53, 33), move(871, 12), move(53, 43))).toEqual([]);
  });

  it.each([
    ['a timestamp', (ms: number) => new Date(ms).toISOString().replace('T', ' ')],
    ['seconds', (ms: number) => `${ms / 1000}`],
  ])('keep the distance from the clock of %s', (_, format) => {
    const until = (days: number, ms = 0) => moved('0', format(1.8e12 + days * 86_400_000 + ms));
    expect(brokenIn(until(60), until(60, 73_000), until(30))).toEqual(['time']);
    expect(brokenIn(until(60), until(60, 73_000), until(60, -72_000))).toEqual([]);
  });

  it('measure a time from its own request, however long the search or a restart takes', () => {
    const until = (sent: number, minutes: number, lasted = 0) =>
      sentAt(sent * 60_000, moved('0', `${1.8e9 + (sent + minutes) * 60}`), lasted * 60_000);
    const races = [until(90, 60), until(90, 30), until(90, 70, 10)];
    expect(races.map((race) => brokenIn(until(0, 60), until(10, 60), race))).toEqual([
      [],
      ['time'],
      [],
    ]);
  });

  it('keep a short extension of a time', () => {
    const move = (from: string, to: string) => moved(`2027-01-01 ${from}`, `2027-01-01 ${to}`);
    const runs = [move('10:00:00', '10:02:00'), move('10:00:01', '10:02:01')] as const;
    expect(brokenIn(...runs, move('10:00:00', '10:01:00'))).toEqual(['amount']);
  });

  it('are checked beside another difference', () => {
    const race = [...numbers('a', 'a'), ...updated('1', { n: '1' })];
    expect(brokenIn(numbers('a', 'b'), numbers('c', 'd'), race)).toEqual(['distinct']);
  });
});
