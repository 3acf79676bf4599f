// Which findings have one cause, what its id is, and what that id accepts.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { accepts, groupByCause } from '../../../src/verification/requests/report/causes.ts';
import type { Finding, Kind } from '../../../src/verification/requests/report/findings.ts';

/** `text` has the request, the kind, the missing tables and columns, and the statement of the fault. */
function finding(text: string, detail?: string): Finding {
  const [name, kind, places = '', point] = text.split(' | ');
  const missing = places
    .split(' ')
    .filter(Boolean)
    .map((place) => {
      const [table, column] = place.split('.');
      return { kind: column ? 'update' : 'insert', table, column, key: {}, values: {}, cells: [] };
    });
  return {
    kind: kind as Kind,
    severity: 'failure',
    plan: { experiment: { name }, faults: point ? [{ trigger: { point } }] : [] },
    ...(missing.length > 0 && { match: { comparison: { missing, extra: [] } } }),
    detail,
  } as unknown as Finding;
}

const idsOf = (...texts: string[]) =>
  groupByCause(texts.map((text) => finding(text))).map(({ id }) => id);

describe('one cause', () => {
  it.each([
    [
      'explains fewer tables after a later fault',
      ['POST /a | half-done | log', 'POST /a | half-done | members log'],
      'POST /a: half-done: log, members',
    ],
    [
      'has the kind that the client does not notice',
      ['POST /a | half-done | log', 'POST /a | lost | log'],
      'POST /a: lost: log',
    ],
    [
      'may leave a row behind, or lose it',
      ['POST /a | leftover | log', 'POST /a | half-done | log'],
      'POST /a: half-done, leftover: log',
    ],
    [
      'spans requests that lose a table at one statement',
      ['PUT /b | lost | log | INSERT log', 'POST /a | lost | log | INSERT log'],
      'POST /a, PUT /b: lost: log',
    ],
    [
      'spans requests that swallow the error of a COMMIT',
      ['POST /a | no-effect | a.n | COMMIT', 'POST /b | lost | b | COMMIT'],
      'POST /a, POST /b: lost, no-effect: a, b',
    ],
    [
      'spans the races of one request',
      ['POST /a | race | a.n', 'POST /a + POST /b | race | a.n'],
      'POST /a, POST /a + POST /b: race: a.n',
    ],
  ])('%s', (_, texts, id) => {
    expect(idsOf(...texts)).toEqual([id]);
  });
});

it.each([
  ['another table', 'POST /a | half-done | log | COMMIT', 'POST /b | half-done | members | COMMIT'],
  [
    'another use of the table',
    'POST /a | half-done | t | COMMIT',
    'POST /b | half-done | t t.n | COMMIT',
  ],
  ['another statement', 'POST /a | lost | log | INSERT log', 'POST /b | lost | log | COMMIT'],
  ['a repeated write', 'POST /a | lost | log', 'POST /a | wrong | log'],
  ['another column', 'POST /a | race | t.a | UPDATE t', 'POST /b | race | t.b | UPDATE t'],
  ['a race', 'POST /a | lost | log', 'POST /a | race | log'],
  ['a larger loss of another kind', 'POST /a | lost | log', 'POST /a | half-done | log members'],
])('a second cause shows in %s', (_, one, other) => {
  expect(idsOf(one, other)).toHaveLength(2);
});

describe('an id', () => {
  const id = 'POST /a: half-done: accounts.views, log';

  it('does not accept a new request, kind, table or column', () => {
    const others = [
      'POST /a/b | half-done | log',
      'POST /a | race | log',
      'POST /a | lost | log',
      'POST /a | half-done | log logs',
      'POST /a | half-done | accounts.balance',
    ];
    expect(accepts(id, finding('POST /a | half-done | log'))).toBe(true);
    expect(others.filter((text) => accepts(id, finding(text)))).toEqual([]);
  });

  it('accepts what its request does beside a neighbor too, but not a race with it', () => {
    const own = 'POST /a: open-transaction, race, two-winners';
    const kinds = ['open-transaction', 'race', 'two-winners'];
    const accepted = kinds.filter((kind) => accepts(own, finding(`POST /a + POST /b | ${kind}`)));
    expect(accepted).toEqual(['open-transaction']);
  });

  it('has an error without its generated values', () => {
    const crash = (detail: string) => finding('POST /a | error', detail);
    const [{ id } = { id: '' }] = groupByCause([crash('api: no order 5f3a, at db.js:17')]);
    expect(accepts(id, crash('api: no order 77c1, at db.js:21'))).toBe(true);
    expect(accepts(id, crash('api: out of memory'))).toBe(false);
  });

  it('does not name the races of a request that is not tested properly', () => {
    const ids = idsOf(
      'POST /a | bypass',
      'POST /a + POST /b | bypass',
      'POST /b + POST /c | bypass',
    );
    expect(ids).toEqual(['POST /a, POST /b + POST /c: bypass']);
  });

  it('accepts all runs of its cause, whatever their order is', async () => {
    const text = fc
      .tuple(
        fc.constantFrom('POST /a', 'POST /b', 'POST /c'),
        fc.constantFrom('lost', 'half-done', 'leftover', 'no-effect', 'race'),
        fc.subarray(['a', 'b.n', 'c'], { minLength: 1 }).map((places) => places.join(' ')),
        fc.constantFrom('COMMIT', 'INSERT a'),
      )
      .map((parts) => parts.join(' | '));
    const property = fc.property(fc.array(text), (texts) => {
      for (const { id, findings } of groupByCause(texts.map((each) => finding(each))))
        expect(findings.filter((each) => !accepts(id, each))).toEqual([]);
      expect(idsOf(...texts.toReversed()).sort()).toEqual(idsOf(...texts).sort());
    });
    await fc.assert(property, { seed: 1 });
  });
});
