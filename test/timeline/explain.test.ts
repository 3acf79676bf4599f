// Explanations of failures, from timelines that show their causes.

import { describe, expect, it } from 'vitest';
import type { TimelineEvent } from '../../src/timeline/event.ts';
import { explainFailure, explainKey } from '../../src/timeline/explain/explain.ts';
import type { FailedOperation, KeyFacts } from '../../src/timeline/explain/steps.ts';
import { mermaidLines } from '../../src/ui/terminal/sequence-diagram.ts';

const group = 4;
const replicas = ['node1', 'node2', 'node3'];
const facts: KeyFacts = {
  key: 'k',
  partition: group,
  replicas,
  version: 7,
  isRead: true,
  conflicts: [],
};
const failed: FailedOperation = {
  id: 'put-1',
  what: 'put',
  key: 'k',
  client: 'me',
  level: 'quorum',
  began: 100,
  ended: 600,
  outcome: 'unknown',
  message: 'no response',
};

const leads = (t: number, node: string, term: number): TimelineEvent => ({
  t,
  kind: 'role',
  node,
  group,
  role: 'leader',
  term,
  leader: node,
});
const follows = (t: number, node: string, leader: string, term: number): TimelineEvent => ({
  t,
  kind: 'role',
  node,
  group,
  role: 'follower',
  term,
  leader,
});
const entry = (t: number, node: string, more: object = {}): TimelineEvent => ({
  t,
  kind: 'entry',
  node,
  group,
  index: 7,
  term: 2,
  what: 'put',
  keys: ['k'],
  client: 'me',
  transaction: null,
  ...more,
});
const message = (t: number, from: string, node: string, what: string): TimelineEvent => ({
  t,
  kind: 'message',
  node,
  from,
  what,
  group,
  index: 7,
  term: 2,
  transaction: null,
});
const applied = (t: number, node: string): TimelineEvent => ({
  t,
  kind: 'applied',
  node,
  group,
  index: 7,
});
const answered = (t: number, node: string): TimelineEvent => ({
  t,
  kind: 'operation',
  node,
  client: 'me',
  what: 'put',
  keys: ['k'],
  level: 'quorum',
  ms: 5,
  outcome: 'ok',
  why: null,
  index: 7,
});
const condition = (t: number, node: string, found: 'killed' | 'paused' | 'up'): TimelineEvent => ({
  t,
  kind: 'condition',
  node,
  condition: found,
});

const start = [
  leads(1, 'node1', 2),
  follows(2, 'node2', 'node1', 2),
  follows(3, 'node3', 'node1', 2),
];
const why = (events: readonly TimelineEvent[], more: Partial<FailedOperation> = {}): string =>
  explainFailure({ ...failed, ...more }, facts, [...start, ...events]).sentences.join('\n');

describe('a successful put', () => {
  const events = [
    ...start,
    entry(101, 'node1'),
    message(102, 'node1', 'node2', 'append'),
    entry(102.1, 'node2'),
    message(103, 'node2', 'node1', 'appended'),
    applied(104, 'node1'),
    answered(104.5, 'node1'),
    applied(105, 'node2'),
  ];
  const found = explainKey(facts, events);

  it('is told from the request to the replicas', () => {
    expect(found.steps.map(({ from, to, text }) => [from, to, text])).toEqual([
      ['the client', 'node1', 'put k quorum'],
      ['node1', null, 'logs 7'],
      ['node1', 'node2', 'append 7'],
      ['node2', 'node1', 'stored 7'],
      ['node1', null, 'applies 7'],
      ['node1', 'the client', 'ok'],
      ['node2', null, 'applies 7'],
    ]);
  });

  it('names leader, term and the replicas that have it', () => {
    const text = found.sentences.join('\n');
    expect(text).toContain('node1 leads it (term 2)');
    expect(text).toContain('entry 7 of term 2: put at quorum, by me');
    expect(text).toContain('node2 confirmed it');
    expect(text).toContain('node1 and node2 applied it');
  });

  it('can be shown as a Mermaid diagram', () => {
    expect(mermaidLines(found)).toContain('  node1->>node2: append 7');
  });
});

describe('the steps of a put', () => {
  const textsOf = (events: readonly TimelineEvent[]) =>
    explainKey(facts, [...start, ...events]).steps.map(({ from, text }) => `${from} ${text}`);

  it('show the message before the log entry that it caused, if the leader was too busy', () => {
    const [first, second] = [102, 102.5].map((t) => [
      message(102, 'node1', 'node2', 'append'),
      entry(t, 'node2'),
      message(103, 'node2', 'node1', 'appended'),
    ]);
    for (const events of [first, second])
      expect(textsOf(events ?? [])).toEqual(['node1 append 7', 'node2 logs 7', 'node2 stored 7']);
  });

  it('begin at zero, also if the client had to send its request again', () => {
    const { steps, began } = explainKey(facts, [
      ...start,
      entry(101, 'node1'),
      answered(600, 'node2'),
    ]);
    expect(steps[0]?.t).toBe(101);
    expect(began).toBe(101);
  });
});

describe('a failed operation', () => {
  it('whose leader was killed, and whose entry was lost with it, has no effect', () => {
    const text = why([
      entry(101, 'node1'),
      condition(103, 'node1', 'killed'),
      leads(350, 'node2', 3),
      entry(351, 'node2', { term: 3, client: null, what: 'noop', keys: [] }),
    ]);
    expect(text).toContain('node1, the leader, was killed 3 ms after the request');
    expect(text).toContain('node2 became the leader 250 ms after the request (term 3)');
    expect(text).toContain('It has no effect');
  });

  it('whose leader has restarted and forgotten everything still names it', () => {
    const memoryOfOthers = start.slice(1);
    const events = [...memoryOfOthers, condition(103, 'node1', 'killed'), leads(350, 'node2', 3)];
    const text = explainFailure(failed, facts, events).sentences.join('\n');
    expect(text).toContain('node1 led it (term 2)');
    expect(text).toContain('node1, the leader, was killed');
  });

  it('whose entry was replaced by an earlier one of the next term has no effect', () => {
    const noop = { index: 5, term: 3, client: null, what: 'noop', keys: [] };
    const text = why([entry(101, 'node1'), entry(351, 'node2', noop), applied(900, 'node2')]);
    expect(text).toContain('It has no effect');
  });

  it('on the smaller side of a partition names the fault', () => {
    const cuts = ['node2', 'node3'].flatMap((other) => [
      ['node1', other] as const,
      [other, 'node1'] as const,
    ]);
    const text = why([
      {
        t: 50,
        kind: 'fault',
        id: 'f1',
        phase: 'start',
        text: 'split node1',
        nodes: [],
        cuts,
        disturbed: [],
      },
    ]);
    expect(text).toContain('Fault f1 (split node1) kept node1 from reaching a majority');
    expect(text).toContain('No node remembers adding it to its log');
  });

  it('that waited for a transaction names it', () => {
    const lock = entry(90, 'node1', { what: 'prepare', client: 'other', transaction: 'other/9' });
    expect(why([lock])).toContain('Transaction other/9 had locked the key');
    const over = entry(95, 'node1', {
      index: 8,
      what: 'resolve-committed',
      keys: [],
      client: null,
      transaction: 'other/9',
    });
    expect(why([lock, over])).not.toContain('Transaction');
  });

  it('with an unknown outcome that took effect later says so', () => {
    const text = why([
      condition(99, 'node2', 'paused'),
      entry(101, 'node1'),
      applied(900, 'node1'),
    ]);
    expect(text).toContain('It took effect: entry 7 was committed 800 ms after the request');
    expect(text).toContain('node2 was paused, so only node1 and node3 could answer');
  });

  it('shows few of many attempts', () => {
    const refused = Array.from({ length: 20 }, (_, at): TimelineEvent => {
      return {
        ...answered(110 + 20 * at, 'node1'),
        outcome: 'failed',
        why: 'unavailable',
      } as never;
    });
    const { steps } = explainFailure(failed, facts, [...start, ...refused]);
    expect(steps).toHaveLength(5);
    expect(steps[2]?.text).toBe('… 18 more attempts');
  });
});

describe('a transaction', () => {
  const part = { client: 'other', transaction: 'other/9' };
  const sentencesOf = (events: readonly TimelineEvent[]): string =>
    explainKey({ ...facts, version: 8 }, [...start, entry(50, 'node1'), ...events]).sentences.join(
      '\n',
    );

  it('is the latest write of a key only if it was committed', () => {
    const prepare = entry(90, 'node1', { ...part, index: 7, what: 'prepare' });
    const resolve = (outcome: string) =>
      entry(95, 'node1', { ...part, index: 8, what: `resolve-${outcome}`, keys: [] });
    expect(sentencesOf([prepare, resolve('committed')])).toContain('by transaction other/9');
    expect(sentencesOf([prepare, resolve('aborted')])).toContain('put, by me');
  });

  it('does not write the keys that it reads', () => {
    const read = entry(90, 'node1', { ...part, index: 8, what: 'commit', keys: [], reads: ['k'] });
    expect(sentencesOf([read])).not.toContain('other/9');
  });
});

describe('a conflict', () => {
  it('is told with both values', () => {
    const conflicts = [{ winner: '"new"', loser: '"old"' }];
    const text = explainKey({ ...facts, conflicts }, start).sentences.join('\n');
    expect(text).toContain('One conflict');
    expect(text).toContain('"new" won over "old"');
  });
});
