// The rules for messages and required steps, in cases that no mutant reaches first, and in cases that
// look like violations only because a message has waited.

import { describe, expect, test } from 'vitest';
import type { Input } from '../../../../src/core/contract.ts';
import { logIndex, type NodeId, term } from '../../../../src/core/model/ids.ts';
import type { RaftMessage } from '../../../../src/core/raft/contract.ts';
import { Commits } from '../../../../src/simulation/cluster/invariants/commits.ts';
import { ConfigurationRules } from '../../../../src/simulation/cluster/invariants/configurations.ts';
import { GrantedVotes } from '../../../../src/simulation/cluster/invariants/election-messages.ts';
import type { ReplicaView } from '../../../../src/simulation/cluster/invariants/observations.ts';
import {
  Acknowledgments,
  LeaderMessages,
} from '../../../../src/simulation/cluster/invariants/replication-messages.ts';
import { LogTakesEffect } from '../../../../src/simulation/cluster/invariants/required-steps.ts';
import type { MachineView } from '../../../../src/simulation/cluster/observers/observers.ts';
import {
  appended,
  entry,
  group,
  heartbeat,
  machine,
  node1,
  node2,
  ready,
  replica,
  view,
  vote,
} from './planted.ts';

/** node1, with a replica that the test can exchange. */
function running(first: ReplicaView | undefined) {
  const held = { replica: first };
  const node = { replica: () => held.replica } as unknown as MachineView['node'];
  return { self: machine(node1, { node }), held };
}

function from(sender: NodeId, message: RaftMessage): Input {
  return { kind: 'message', from: sender, message: { kind: 'group', group, message } };
}

function toNode2(message: RaftMessage) {
  return ready({ sent: [[node2, message]] });
}

describe('granted votes (§5.4.1)', () => {
  const request: RaftMessage = {
    kind: 'request-vote',
    term: term(2),
    lastIndex: logIndex(1),
    lastTerm: term(1),
    pre: false,
    transfer: false,
  };
  const create = () => new GrantedVotes(new ConfigurationRules(new Commits()));

  test('a vote that nobody asked for is a violation', () => {
    const { self } = running(replica([1]));
    expect(() => create().onReady(self, toNode2(vote({ term: 2 })))).toThrow('not asked');
  });

  test('a vote of an empty replica is a violation, also if a snapshot arrives before it is sent', () => {
    const { self, held } = running(replica([], { view: view({ configuration: { voters: [] } }) }));
    const invariant = create();
    invariant.onInput(self, from(node2, request));
    held.replica = replica([1]);
    expect(() => invariant.onReady(self, toNode2(vote({ term: 2 })))).toThrow('replica is empty');
  });

  test('a vote of a member whose removal is committed is a violation', () => {
    const removed = view({ commit: 1, configurationIndex: 1, configuration: { voters: [node2] } });
    const { self } = running(replica([1], { view: removed }));
    const invariant = create();
    invariant.onInput(self, from(node2, request));
    expect(() => invariant.onReady(self, toNode2(vote({ term: 2 })))).toThrow('not a member');
  });

  test('the log may grow while the vote waits for the disk', () => {
    const { self, held } = running(replica([1]));
    const invariant = create();
    invariant.onInput(self, from(node2, request));
    held.replica = replica([1, 2]);
    invariant.onInput(self, from(node2, request));
    expect(() => invariant.onReady(self, toNode2(vote({ term: 2 })))).not.toThrow();
  });
});

describe('messages of a leader (figure 2)', () => {
  const leading = replica([1], { view: view({ role: 'leader' }) });
  const create = () => new LeaderMessages(new Commits(), new ConfigurationRules(new Commits()));

  test('a node may send them in the Ready in which it wins and steps down, but not later', () => {
    const { self, held } = running(leading);
    const invariant = create();
    invariant.onInput(self, from(node2, vote({ term: 1 })));
    invariant.onStepped(self);
    held.replica = replica([1]);
    Object.assign(leading.raft, { role: 'follower' });
    invariant.onReady(self, toNode2(heartbeat(1)));
    expect(() => invariant.onReady(self, toNode2(heartbeat(1)))).toThrow('does not lead that term');
  });

  test('an append with a gap is a violation', () => {
    const held = replica([1, 1], { view: view({ role: 'leader', last: 2 }) });
    const { self } = running(held);
    const invariant = create();
    invariant.onView(self, held, { before: null, now: held.raft.view() });
    const append: RaftMessage = {
      kind: 'append',
      term: term(1),
      prevIndex: logIndex(0),
      prevTerm: term(0),
      entries: [entry({ index: 2 })],
      commitIndex: logIndex(0),
    };
    expect(() => invariant.onReady(self, toNode2(append))).toThrow('do not follow index 0');
  });
});

describe('acknowledgments (§5.3 and §7)', () => {
  const chunk: RaftMessage = {
    kind: 'install-snapshot',
    term: term(2),
    index: logIndex(2),
    snapshotTerm: term(2),
    configuration: view({}).configuration,
    chunk: 0,
    chunks: 2,
    rows: [],
  };
  const ack = (nextChunk: number) =>
    toNode2({ kind: 'snapshot-ack', term: term(2), index: logIndex(2), nextChunk });

  test('the last chunk of a snapshot may be acknowledged only when the log matches it', () => {
    const { self } = running(replica([1, 1], { view: view({ term: 2 }) }));
    const invariant = new Acknowledgments();
    invariant.onInput(self, from(node2, chunk));
    invariant.onReady(self, ack(1));
    expect(() => invariant.onReady(self, ack(2))).toThrow('an entry of term 1 at index 2');
  });

  test('a node may ignore a leader while it has no replica, and then follow an earlier one', () => {
    const { self, held } = running(undefined);
    const invariant = new Acknowledgments();
    invariant.onInput(self, from(node2, heartbeat(3)));
    invariant.onInput(self, from(node2, chunk));
    held.replica = replica([1, 2], { view: view({ term: 2 }) });
    expect(() => invariant.onReady(self, ack(2))).not.toThrow();
  });

  test('an acknowledgment of an earlier term is not compared with the log', () => {
    const { self } = running(replica([1], { view: view({ term: 3 }) }));
    const invariant = new Acknowledgments();
    invariant.onReady(self, toNode2(appended(2, 5)));
    expect(() => invariant.onReady(self, toNode2(appended(3, 5)))).toThrow('ends at index 5');
  });
});

test('a configuration must be given up when its entry is overwritten (thesis, §4.1)', () => {
  const now = view({ commit: 1, last: 2, configurationIndex: 2 });
  const overwritten = replica([1, 2], { view: now });
  const check = () =>
    new LogTakesEffect().onView(machine(node1), overwritten, { before: now, now });
  expect(check).toThrow('has not given up the configuration at index 2');
});
