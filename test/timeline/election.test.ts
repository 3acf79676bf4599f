// Explanations of elections, from the decisions of a real Raft group.

import { beforeEach, expect, it } from 'vitest';
import { nodeId } from '../../src/core/model/ids.ts';
import type { Raft } from '../../src/core/raft/raft.ts';
import type { TimelineEvent } from '../../src/timeline/event.ts';
import { explainElection } from '../../src/timeline/explain/election.ts';
import { Cluster } from '../core/raft/cluster.ts';

let cluster: Cluster;
let events: TimelineEvent[];

beforeEach(() => {
  events = [];
  cluster = new Cluster();
  cluster.onDecision = (node, decision) => {
    const at = { t: events.length, node };
    events.push({ ...at, kind: 'election', decision });
    if (decision.kind === 'victory')
      events.push({
        ...at,
        kind: 'role',
        group: 0,
        role: 'leader',
        term: decision.term,
        leader: node,
      });
  };
  act('a', (raft) => raft.campaignFirst());
});

function act(node: string, action: (raft: Raft) => void): void {
  cluster.on(node, action);
  cluster.settle();
}

function kill(node: string): void {
  cluster.isolate(node);
  events.push({ t: events.length, kind: 'condition', node, condition: 'killed' });
  for (const other of ['a', 'b', 'c']) act(other, (raft) => raft.onPeerDown(nodeId(node)));
}

const told = (subject = 'leader') => explainElection(subject, events)?.sentences;

it('tells the first election of a cluster', () => {
  expect(told()).toMatchInlineSnapshot(`
    [
      "a was elected leader in term 1.",
      "a began term 1 and asked for votes, because the cluster was new and it was first in line.",
      "b and c voted for a: each had voted for nobody else in term 1, and the log of a was at least as up to date as its own.",
      "a won with the votes of a and b: 2 of 3 is a majority.",
    ]
  `);
  expect(told('a')).toEqual(told());
  expect(explainElection('b', events)).toBeNull();
});

it('tells why a leader that could not commit has stepped down', () => {
  cluster.filter = ({ from, message }) => from !== 'a' || message.kind !== 'append';
  cluster.propose('a', 'x');
  cluster.tickUntil(() => cluster.leaders().some((leader) => leader !== 'a'));
  expect(told()?.[1]).toBe(
    'a had stepped down, because its entries were not committed, although a majority responded to it.',
  );
});

it('tells why a node with an old log lost, and another one won', () => {
  cluster.isolate('c');
  cluster.propose('a', 'x');
  cluster.tick(20);
  cluster.heal();
  kill('a');
  act('c', (raft) => raft.campaign());
  cluster.tick(20);
  expect(told()).toMatchInlineSnapshot(`
    [
      "b was elected leader in term 2, because a was killed.",
      "c asked who would vote for it in term 2 (a pre-vote), because it had just started, knew no leader and was first in line.",
      "b refused: it had a newer log than c (2 entries against 1), and a leader must not lack committed entries.",
      "a could not answer (killed).",
      "b asked who would vote for it in term 2 (a pre-vote), because it had lost contact with the leader, a.",
      "c said yes: it had no working leader, and the log of b was at least as up to date as its own.",
      "a could not answer (killed).",
      "b began term 2 and asked for votes, because a majority would vote for it.",
      "c voted for b: it had voted for nobody else in term 2, and the log of b was at least as up to date as its own.",
      "a could not answer (killed).",
      "b won with the votes of b and c: 2 of 3 is a majority.",
    ]
  `);
  const steps = explainElection('leader', events)?.steps ?? [];
  expect(steps.map(({ from, text }) => `${from} ${text}`)).toMatchInlineSnapshot(`
    [
      "a is killed",
      "c pre-vote for term 2?",
      "b pre-vote no: has a newer log",
      "b pre-vote for term 2?",
      "c pre-vote yes",
      "b vote for term 2?",
      "c vote yes",
      "b leads, term 2",
    ]
  `);
});

it('tells that the leadership was handed over, and still knows the election before', () => {
  const first = told();
  act('a', (raft) => raft.transferLeadership(nodeId('b')));
  expect(told()).toContain(
    'b began term 2 and asked for votes, because a had asked it to take over.',
  );
  expect(told('a')).toEqual(first);
});

it('tells briefly why nobody leads, however often a node has asked', () => {
  kill('a');
  kill('b');
  cluster.tick(1000);
  events = events.filter((event) => event.kind !== 'election' || event.node === 'c');
  expect(told()).toMatchInlineSnapshot(`
    [
      "The cluster has no leader at the moment.",
      "The last one was a, in term 1. Its state is now "killed".",
      "c asked who would vote for it in term 2 (a pre-vote), because it had lost contact with the leader, a.",
      "a and b could not answer (killed).",
      "c asked who would vote for it in term 2 (a pre-vote), because its previous attempt had not found a majority in time.",
      "a and b could not answer (killed).",
      "21 rounds in between elected nobody.",
      "A leader needs 2 of 3 votes, including its own.",
    ]
  `);
});

it('leaves out an attempt after which the node followed its leader again', () => {
  act('c', (raft) => raft.campaign());
  events.push({
    t: events.length,
    kind: 'role',
    node: 'c',
    group: 0,
    role: 'follower',
    term: 1,
    leader: 'a',
  });
  act('a', (raft) => raft.transferLeadership(nodeId('b')));
  expect(told()?.join()).not.toContain('c asked');
});

it('invents no reasons when the nodes have forgotten them', () => {
  events = events.filter(({ kind }) => kind !== 'election');
  expect(told()).toMatchInlineSnapshot(`
    [
      "a was elected leader in term 1.",
      "The votes that a counted are no longer on record: nodes remember only their latest steps.",
    ]
  `);
});
