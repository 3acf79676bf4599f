// Tests that idle groups become quiescent, and everything that makes them active again.

import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { Cluster, entry } from './cluster.ts';
import {
  append,
  appended,
  clearSent,
  heartbeat,
  heartbeatAck,
  requestVote,
  sentOf,
  singleLeader,
  singleMember,
} from './single-member.ts';

function quietCluster(names: readonly string[] = ['a', 'b', 'c']): Cluster {
  const cluster = new Cluster({ names });
  cluster.elect('a');
  cluster.propose('a', 'x');
  cluster.tick(6 * limits.heartbeatTicks);
  for (const name of names) expect(cluster.raft(name).isQuiet).toBe(true);
  clearSent(cluster);
  return cluster;
}

const isQuiet = (cluster: Cluster) =>
  [...cluster.members.values()].filter(({ alive, raft }) => alive && raft.isQuiet).length;

describe('becoming quiescent', () => {
  test('stops all messages of an idle group without an election', () => {
    const cluster = quietCluster();
    cluster.tick(1000);
    expect(cluster.sent).toEqual([]);
    expect(cluster.leaders()).toEqual(['a']);
  });

  test('leaves a group without any output', () => {
    const cluster = quietCluster();
    cluster.raft('a').tick();
    expect(cluster.raft('a').takeOutput()).toBeNull();
  });

  test('requires that the leader has committed an entry in its term', () => {
    const cluster = singleLeader();
    cluster.inject('b', 'a', heartbeatAck(1));
    cluster.inject('c', 'a', heartbeatAck(1));
    cluster.tick(20);
    expect(sentOf(cluster, 'heartbeat').some(({ quiesce }) => quiesce)).toBe(false);
  });

  test('requires that every member has applied all entries', () => {
    const cluster = singleLeader();
    cluster.inject('b', 'a', appended(1, 1, 1));
    cluster.inject('c', 'a', appended(1, 1, 0));
    cluster.tick(2 * limits.heartbeatTicks);
    expect(cluster.raft('a').isQuiet).toBe(false);
    cluster.inject('c', 'a', heartbeatAck(1, { applied: 1, last: 1 }));
    cluster.tick(limits.heartbeatTicks);
    expect(cluster.raft('a').isQuiet).toBe(true);
  });

  test('requires a response from every connected member', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.propose('a', 'x');
    cluster.isolate('c');
    cluster.tick(3 * limits.electionTicksMax);
    expect(cluster.raft('a').isQuiet).toBe(false);
  });

  test('does not require disconnected members, which are contacted when they return', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.crash('c');
    for (const other of ['a', 'b']) cluster.on(other, (raft) => raft.onPeerDown(nodeId('c')));
    cluster.propose('a', 'x');
    cluster.tick(6 * limits.heartbeatTicks);
    expect(isQuiet(cluster)).toBe(2);
    cluster.restart('c');
    for (const other of ['a', 'b']) cluster.on(other, (raft) => raft.onPeerUp(nodeId('c')));
    cluster.tick(6 * limits.heartbeatTicks);
    expect(cluster.member('c').applied).toEqual(['x']);
    expect(cluster.view('a').term).toBe(1);
    expect(isQuiet(cluster)).toBe(3);
  });

  test('requires a running majority', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    for (const peer of ['b', 'c']) {
      cluster.crash(peer);
      cluster.on('a', (raft) => raft.onPeerDown(nodeId(peer)));
    }
    cluster.tick(2 * limits.electionTicksMax);
    expect(cluster.view('a').role).not.toBe('leader');
  });

  test('requires the same term and the same durable log end at a follower', () => {
    const cases = [
      { word: heartbeat(2, { commit: 1, quiesce: true }), quiet: true },
      { word: heartbeat(1, { commit: 1, quiesce: true }), quiet: false },
      { word: heartbeat(2, { commit: 0, quiesce: true }), quiet: false },
      { word: heartbeat(2, { commit: 1 }), quiet: false },
    ];
    for (const { word, quiet } of cases) {
      const cluster = singleMember();
      cluster.inject('b', 'a', append(2, { index: 0, term: 0 }, { entries: [entry(1, 2)] }));
      cluster.inject('b', 'a', word);
      expect(cluster.raft('a').isQuiet).toBe(quiet);
    }
    const cluster = singleMember();
    cluster.instantDisk = false;
    cluster.inject('b', 'a', append(2, { index: 0, term: 0 }, { entries: [entry(1, 2)] }));
    cluster.inject('b', 'a', heartbeat(2, { commit: 1, quiesce: true }));
    expect(cluster.raft('a').isQuiet).toBe(false);
  });
});

describe('a quiescent group', () => {
  test('becomes active with a proposal, and quiescent again later', () => {
    const cluster = quietCluster();
    cluster.propose('a', 'y');
    cluster.settle();
    expect(isQuiet(cluster)).toBe(0);
    cluster.tick(6 * limits.heartbeatTicks);
    expect(cluster.member('c').applied).toEqual(['x', 'y']);
    expect(isQuiet(cluster)).toBe(3);
  });

  test('becomes active with a read, which is answered immediately', () => {
    const cluster = quietCluster();
    cluster.on('a', (raft) => raft.readIndex());
    cluster.settle();
    expect(cluster.member('a').reads).toHaveLength(1);
    cluster.tick(6 * limits.heartbeatTicks);
    expect(isQuiet(cluster)).toBe(3);
  });

  test('keeps the lease of its leader', () => {
    const cluster = quietCluster();
    cluster.tick(1000);
    cluster.inject('c', 'b', requestVote(9, { index: 9, term: 9 }));
    expect(cluster.view('b')).toMatchObject({ term: 1, leader: 'a' });
  });

  test('with an active follower elects no new leader: its PreVote makes the leader active', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.filter = ({ to, message }) =>
      !(to === 'c' && message.kind === 'heartbeat' && message.quiesce);
    cluster.propose('a', 'x');
    cluster.tickUntil(() => isQuiet(cluster) === 2);
    cluster.filter = () => true;
    cluster.tick(limits.electionTicksMax + 6 * limits.heartbeatTicks);
    expect(cluster.view('a')).toMatchObject({ role: 'leader', term: 1 });
    expect(isQuiet(cluster)).toBe(3);
  });

  test('is corrected by the next heartbeat after an outdated quiescence message', () => {
    const cluster = quietCluster();
    cluster.isolate('b');
    cluster.propose('a', 'y');
    cluster.tick(20);
    cluster.heal();
    cluster.inject('a', 'b', heartbeat(1, { commit: 2, quiesce: true }));
    expect(cluster.raft('b').isQuiet).toBe(true);
    cluster.tick(6 * limits.heartbeatTicks);
    expect(cluster.member('b').applied).toEqual(['x', 'y']);
  });

  test('elects a new leader soon after the connection to the leader is lost', () => {
    const cluster = quietCluster();
    cluster.crash('a');
    for (const other of ['b', 'c']) cluster.on(other, (raft) => raft.onPeerDown(nodeId('a')));
    cluster.tick(2 * limits.fastCampaignTicksMax);
    expect(cluster.leaders()).toHaveLength(1);
  });

  test('ignores a quiescence message that arrives after the connection was lost', () => {
    const cluster = quietCluster();
    cluster.propose('a', 'y');
    cluster.tick(limits.heartbeatTicks);
    cluster.crash('a');
    const term = cluster.view('b').term;
    const commit = cluster.view('b').lastIndex;
    for (const other of ['b', 'c']) {
      cluster.on(other, (raft) => raft.onPeerDown(nodeId('a')));
      cluster.inject('a', other, heartbeat(term, { commit, quiesce: true }));
    }
    cluster.tick(3 * limits.electionTicksMax);
    expect(cluster.leaders()).toHaveLength(1);
  });

  test('replaces a silent leader with open connections when the host makes its followers active', () => {
    const cluster = quietCluster();
    cluster.isolate('a');
    cluster.tick(500);
    expect(cluster.leaders()).toEqual(['a']);
    for (const other of ['b', 'c']) cluster.on(other, (raft) => raft.wake());
    cluster.tick(3 * limits.electionTicksMax);
    expect(cluster.leaders()).toHaveLength(2);
    cluster.heal();
    cluster.tick(3 * limits.electionTicksMax);
    expect(cluster.leaders()).toHaveLength(1);
    expect(cluster.leaders()).not.toEqual(['a']);
    expect(cluster.view('a').term).toBeGreaterThan(1);
    expect(isQuiet(cluster)).toBe(3);
  });

  test('has a leader that steps down when its connections are lost', () => {
    const cluster = quietCluster();
    cluster.isolate('a');
    for (const peer of ['b', 'c']) cluster.on('a', (raft) => raft.onPeerDown(nodeId(peer)));
    cluster.tick(2 * limits.electionTicksMax);
    expect(cluster.view('a').role).not.toBe('leader');
  });

  test('tells a restarted follower the leader as soon as it connects', () => {
    const cluster = quietCluster();
    cluster.crash('b');
    cluster.restart('b');
    cluster.on('a', (raft) => raft.onPeerUp(nodeId('b')));
    cluster.settle();
    expect(cluster.raft('b').leader).toBe('a');
  });

  test('becomes active when a response shows that a follower has a shorter log', () => {
    const cluster = quietCluster();
    cluster.inject('b', 'a', heartbeatAck(1, { last: 1, applied: 1 }));
    expect(cluster.raft('a').isQuiet).toBe(false);
  });
});
