// The invariants of elections and of monotonic indexes report what violates them, and nothing else.

import { describe, expect, test } from 'vitest';
import {
  ElectionSafety,
  OneVotePerTerm,
} from '../../../../src/simulation/cluster/invariants/elections.ts';
import { MonotonicIndexes } from '../../../../src/simulation/cluster/invariants/log-rules.ts';
import {
  hardState,
  heartbeat,
  machine,
  node1,
  node2,
  node3,
  ready,
  recovered,
  replica,
  view,
  vote,
} from './planted.ts';

describe('election safety (§5.2)', () => {
  const leads = (term: number) => ({ before: null, now: view({ role: 'leader', term }) });

  test('two leaders in one term are a violation', () => {
    const invariant = new ElectionSafety();
    invariant.onView(machine(node1), replica([]), leads(3));
    expect(() => invariant.onView(machine(node2), replica([]), leads(3))).toThrow(
      'group 1: both node1 and node2 led term 3',
    );
  });

  test('a node that sends messages of a leader counts as a leader', () => {
    const invariant = new ElectionSafety();
    invariant.onReady(machine(node1), ready({ sent: [[node3, heartbeat(3)]] }));
    const other = ready({ sent: [[node3, heartbeat(3)]] });
    expect(() => invariant.onReady(machine(node2), other)).toThrow('term 3');
  });

  test('one leader for each term is allowed', () => {
    const invariant = new ElectionSafety();
    invariant.onView(machine(node1), replica([]), leads(3));
    invariant.onView(machine(node1), replica([]), leads(3));
    invariant.onView(machine(node2), replica([]), leads(4));
  });
});

describe('one vote for each term (§5.2)', () => {
  test('votes for two candidates in a term are a violation, also after a restart', () => {
    const invariant = new OneVotePerTerm();
    invariant.onReady(machine(node1), ready({ sent: [[node2, vote({ term: 4 })]] }));
    invariant.onStart(machine(node1), { groups: [recovered({ term: 4 })] });
    const second = ready({ sent: [[node3, vote({ term: 4 })]] });
    expect(() => invariant.onReady(machine(node1), second)).toThrow(
      'node1 voted for both node2 and node3 in term 4',
    );
  });

  test('a vote that differs from the durable or current one is a violation', () => {
    const invariant = new OneVotePerTerm();
    invariant.onStart(machine(node1), { groups: [recovered({ term: 4, votedFor: node2 })] });
    const other = ready({ sent: [[node3, vote({ term: 4 })]] });
    expect(() => invariant.onReady(machine(node1), other)).toThrow('term 4');
    const before = { ...view({ term: 5 }), votedFor: node2 };
    const now = { ...view({ term: 5 }), votedFor: node3 };
    expect(() => invariant.onView(machine(node1), replica([]), { before, now })).toThrow(
      'changed its vote in term 5 from node2',
    );
  });

  test('a vote that was neither sent nor durable does not count', () => {
    const invariant = new OneVotePerTerm();
    invariant.onReady(machine(node1), ready({ records: [hardState(4, node2)] }));
    invariant.onStart(machine(node1), { groups: [recovered({ term: 3 })] });
    invariant.onReady(machine(node1), ready({ sent: [[node3, vote({ term: 4 })]] }));
  });

  test('pre-votes, refusals, repeated votes and votes in later terms are allowed', () => {
    const invariant = new OneVotePerTerm();
    const sent = [
      [node2, vote({ term: 4 })],
      [node2, vote({ term: 4 })],
      [node3, vote({ term: 4, pre: true })],
      [node3, vote({ term: 4, granted: false })],
      [node3, vote({ term: 5 })],
    ] as const;
    invariant.onReady(machine(node1), ready({ sent: sent.map(([to, each]) => [to, each]) }));
  });
});

describe('terms and indexes never decrease (figure 2)', () => {
  const change = (before: Parameters<typeof view>[0], now: Parameters<typeof view>[0]) => () =>
    new MonotonicIndexes().onView(machine(node1), replica([]), {
      before: view(before),
      now: view(now),
    });

  test('a smaller term, commit index or applied index is a violation', () => {
    expect(change({ term: 3 }, { term: 2 })).toThrow('went back from term 3 to 2');
    expect(change({ commit: 9 }, { commit: 8 })).toThrow('commit index from 9 to 8');
    expect(change({ commit: 9 }, { commit: 9, applied: 8 })).toThrow('decreased its applied index');
  });

  test('an applied index beyond the commit index is a violation', () => {
    expect(change({}, { commit: 3, applied: 4 })).toThrow('applied 4, but committed only 3');
  });

  test('larger values are allowed; so are smaller ones after a restart', () => {
    expect(change({ term: 2, commit: 4 }, { term: 3, commit: 9, applied: 5 })).not.toThrow();
    const now = view({ term: 1, commit: 2 });
    new MonotonicIndexes().onView(machine(node1), replica([]), { before: null, now });
  });
});
