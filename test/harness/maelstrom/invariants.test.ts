// Each form of `--invariant` fails states that break it, and has no verdict on states that say too little.

import { expect, it } from 'vitest';
import { Invariants, parseInvariant } from '../../../src/harness/maelstrom/invariants.ts';
import type { JsonMap } from '../../../src/verification/checkers/history/json.ts';

type Published = readonly (readonly [node: string, fields: JsonMap])[];

function observed(invariant: string, states: Published): Invariants {
  const invariants = new Invariants([invariant]);
  for (const [t, [node, fields]] of states.entries()) invariants.observe({ t, node, fields });
  return invariants;
}

const leader = (node: string, term: number) => [node, { role: 'leader', term }] as const;
const copy = (node: string, commit: number, data: JsonMap) => [node, { commit, data }] as const;

const cases: readonly { rule: string; good: Published; bad: Published; why: string }[] = [
  {
    rule: 'one leader per term',
    good: [
      leader('n1', 1),
      leader('n2', 2),
      leader('n1', 1),
      ['n3', { role: 'follower', term: 2 }],
    ],
    bad: [leader('n3', 1)],
    why: 'n1 and n3 were both leader with term 1',
  },
  {
    rule: 'same data per commit',
    good: [
      copy('n1', 0, {}),
      copy('n1', 2, { a: 1, b: 2 }),
      copy('n2', 0, {}),
      copy('n2', 2, { b: 2, a: 1 }),
    ],
    bad: [copy('n3', 2, { a: 1 })],
    why: 'with commit 2, n1 had data {"a":1,"b":2}, but n3 had {"a":1}',
  },
  {
    rule: 'term never decreases',
    good: [leader('n1', 9), leader('n2', 1), leader('n1', 10), leader('n1', 10)],
    bad: [leader('n1', 0)],
    why: 'n1 went from term 10 to 0',
  },
  {
    rule: 'term at most 3',
    good: [leader('n1', 3)],
    bad: [leader('n2', 4), leader('n1', 5)],
    why: 'n2 reached term 4',
  },
];

it.each(cases)('$rule', ({ rule, good, bad, why }) => {
  expect(observed(rule, good)).toMatchObject({ failure: null, doubt: null });
  expect(observed(rule, [...good, ...bad]).failure).toMatchObject({
    why: `the invariant "${rule}" is violated: ${why}`,
    atMs: good.length,
  });
  for (const idle of [[], [['n1', { other: 1 }]]] as const)
    expect(observed(rule, idle).doubt).toContain('was not tested: no node published');
});

it.each<[string, Published]>([
  ['one leader per term', [['n1', { role: 'leader' }]]],
  [
    'same data per commit',
    [copy('n1', 1, { a: 1 }), copy('n1', 1, { a: 1 }), copy('n1', 2, {}), copy('n1', 2, {})],
  ],
  [
    'same data per commit',
    [copy('n1', 1, {}), copy('n2', 1, {}), copy('n1', 2, {}), copy('n2', 2, {})],
  ],
  ['term never decreases', [leader('n1', 1), leader('n2', 2), leader('n1', 1)]],
  ['term at most 3', [['n1', { term: '9' }]]],
])('%s is not tested by %j', (rule, states) => {
  expect(observed(rule, states).doubt).not.toBeNull();
});

it('compares long values as a whole, and shows where they differ', () => {
  const a = 'x'.repeat(500);
  const states = [copy('n1', 1, { a, b: 1 }), copy('n2', 1, { a, b: 2 })];
  expect(observed('same data per commit', states).failure?.why).toMatch(/…x+","b":1}.*"b":2}$/);
});

it('refuses a text that has none of the forms', () => {
  expect(parseInvariant(' one  leader per term')).toBe('one leader per term');
  for (const text of ['', 'one', 'term at most ten', 'one leader per term per node'])
    expect(() => parseInvariant(text)).toThrow('is not an invariant');
});
