// Tests PreVote, the lease of the leader, CheckQuorum, and fast failover after a lost connection
// (Ongaro's thesis, sections 4.2.3, 6.2 and 9.6).

import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { Cluster } from './cluster.ts';
import {
  append,
  clearSent,
  diskWithTerms,
  heartbeat,
  lastSent,
  logStart,
  requestVote,
  sentOf,
  singleLeader,
  singleMember,
  vote,
} from './single-member.ts';

describe('PreVote', () => {
  test('does not change any term or vote and writes nothing', () => {
    const cluster = singleMember();
    cluster.instantDisk = false;
    cluster.inject('b', 'a', requestVote(9, logStart, { pre: true }));
    expect(lastSent(cluster, 'vote', 'b')).toMatchObject({ granted: true, pre: true, term: 9 });
    expect(cluster.view('a')).toMatchObject({ term: 0, votedFor: null, role: 'follower' });
    expect(cluster.member('a').writes).toEqual([]);
  });

  test('keeps the term of a pre-candidate without a majority, however often it tries', () => {
    const cluster = singleMember();
    cluster.tick(20 * limits.electionTicksMax);
    expect(cluster.view('a')).toMatchObject({ role: 'pre-candidate', term: 0 });
    expect(cluster.count('request-vote')).toBeGreaterThan(20);
  });

  test('allows a node that was cut off to return without disturbing the leader', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.isolate('c');
    cluster.tick(500);
    cluster.heal();
    cluster.propose('a', 'x');
    cluster.tick(200);
    expect(cluster.view('a')).toMatchObject({ role: 'leader', term: 1 });
    expect(cluster.member('c').applied).toEqual(['x']);
  });

  test('does not count responses to real votes, and the reverse', () => {
    const cluster = singleMember();
    cluster.on('a', (raft) => raft.campaign());
    cluster.inject('b', 'a', vote(0, true, false));
    expect(cluster.view('a').role).toBe('pre-candidate');
    cluster.inject('b', 'a', vote(1, true, true));
    expect(cluster.view('a').role).toBe('candidate');
    cluster.inject('c', 'a', vote(2, true, true));
    expect(cluster.view('a').role).toBe('candidate');
  });

  test('teaches a newer term with a refusal', () => {
    const cluster = singleMember();
    cluster.on('a', (raft) => raft.campaign());
    cluster.inject('b', 'a', vote(6, false, true));
    expect(cluster.view('a')).toMatchObject({ role: 'follower', term: 6 });
  });

  test('is skipped in the first election of a group, but not later', () => {
    const cluster = singleMember();
    cluster.on('a', (raft) => raft.campaignFirst());
    expect(cluster.view('a')).toMatchObject({ role: 'candidate', term: 1 });
    expect(sentOf(cluster, 'request-vote')).toMatchObject([
      { pre: false, transfer: false, term: 1 },
      { pre: false, transfer: false, term: 1 },
    ]);
    const later = singleMember({ disk: diskWithTerms([1]) });
    later.on('a', (raft) => raft.campaignFirst());
    expect(later.view('a')).toMatchObject({ role: 'pre-candidate', term: 1 });
  });

  test('is not started by a learner, which skips the first election, too', () => {
    const voters = ['a', 'b'].map(nodeId);
    const learners = [nodeId('d')];
    const cluster = new Cluster({
      names: ['a', 'b', 'd'],
      configuration: { voters, votersOutgoing: [], learners },
    });
    cluster.on('d', (raft) => raft.campaignFirst());
    expect(cluster.view('d')).toMatchObject({ role: 'learner', term: 0, votedFor: null });
    expect(sentOf(cluster, 'request-vote')).toEqual([]);
  });

  test('keeps a voter that was late from disturbing the leader with its first election', () => {
    const cluster = new Cluster();
    cluster.isolate('c');
    cluster.elect('a');
    cluster.heal();
    cluster.on('c', (raft) => raft.campaignFirst());
    cluster.settle();
    cluster.propose('a', 'x');
    cluster.tick(200);
    expect(cluster.view('a')).toMatchObject({ role: 'leader', term: 1 });
    expect(cluster.member('c').applied).toEqual(['x']);
  });

  test('prevents a split vote when two equal pre-candidates ask each other: the smaller name goes first', () => {
    const cluster = new Cluster();
    cluster.crash('c');
    cluster.on('b', (raft) => raft.campaign());
    cluster.on('a', (raft) => raft.campaign());
    cluster.settle();
    expect(cluster.leaders()).toEqual(['a']);
    expect(cluster.view('a').term).toBe(1);
  });

  test('makes a node without a leader start an election soon if it refuses a candidate with a shorter log', () => {
    const cluster = singleMember({ disk: diskWithTerms([1, 2]) });
    cluster.inject('b', 'a', requestVote(3, { index: 1, term: 1 }, { pre: true }));
    expect(lastSent(cluster, 'vote', 'b').granted).toBe(false);
    cluster.tick(limits.fastCampaignTicksMax);
    expect(cluster.view('a').role).toBe('pre-candidate');
  });

  test('lets the better log win a failover, whichever node is first', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.isolate('c');
    cluster.propose('a', 'x');
    cluster.tick(10);
    cluster.heal();
    cluster.crash('a');
    for (const other of ['b', 'c']) cluster.on(other, (raft) => raft.onPeerDown(nodeId('a')));
    cluster.on('c', (raft) => raft.campaign());
    cluster.tick(limits.fastCampaignTicksMax + 1);
    expect(cluster.leaders()).toEqual(['b']);
  });
});

describe('the lease of the leader', () => {
  test('makes voters ignore vote requests within the minimum election timeout', () => {
    const cluster = singleMember();
    cluster.inject('b', 'a', heartbeat(3));
    cluster.tick(limits.electionTicksMin - 1);
    clearSent(cluster);
    cluster.inject('c', 'a', requestVote(9, { index: 9, term: 9 }));
    expect(cluster.view('a')).toMatchObject({ term: 3, votedFor: null, leader: 'b' });
    expect(cluster.sent).toEqual([]);
    cluster.inject('c', 'a', requestVote(9, { index: 9, term: 9 }, { pre: true }));
    expect(lastSent(cluster, 'vote', 'c')).toMatchObject({ granted: false, term: 3 });
  });

  test('ends when a voter has heard no leader for the minimum election timeout', () => {
    const cluster = singleMember();
    cluster.inject('b', 'a', heartbeat(3));
    cluster.tick(limits.electionTicksMin);
    cluster.inject('c', 'a', requestVote(9, logStart, { pre: true }));
    expect(lastSent(cluster, 'vote', 'c').granted).toBe(true);
  });

  test('makes the leader ignore vote requests, but answer a PreVote with a heartbeat', () => {
    const cluster = singleLeader();
    cluster.inject('c', 'a', requestVote(9, { index: 9, term: 9 }));
    expect(cluster.view('a')).toMatchObject({ role: 'leader', term: 1 });
    cluster.inject('c', 'a', requestVote(2, { index: 9, term: 9 }, { pre: true }));
    expect(cluster.view('a')).toMatchObject({ role: 'leader', term: 1 });
    expect(lastSent(cluster, 'vote', 'c').granted).toBe(false);
  });

  test('is ignored during a leadership transfer', () => {
    const cluster = singleMember();
    cluster.inject('b', 'a', heartbeat(3));
    cluster.inject('c', 'a', requestVote(4, logStart, { transfer: true }));
    expect(lastSent(cluster, 'vote', 'c').granted).toBe(true);
  });

  test('ends when the connection to the leader is lost, but not with other connections', () => {
    const cluster = singleMember();
    cluster.inject('b', 'a', heartbeat(3));
    cluster.on('a', (raft) => raft.onPeerDown(nodeId('c')));
    cluster.inject('c', 'a', requestVote(4, logStart, { pre: true }));
    expect(lastSent(cluster, 'vote', 'c').granted).toBe(false);
    cluster.on('a', (raft) => raft.onPeerDown(nodeId('b')));
    cluster.inject('c', 'a', requestVote(4, logStart, { pre: true }));
    expect(lastSent(cluster, 'vote', 'c').granted).toBe(true);
  });

  test('is restored by a message from the leader', () => {
    const cluster = singleMember();
    cluster.inject('b', 'a', heartbeat(3));
    cluster.on('a', (raft) => raft.onPeerDown(nodeId('b')));
    cluster.inject('b', 'a', heartbeat(3));
    cluster.inject('c', 'a', requestVote(4, logStart, { pre: true }));
    expect(lastSent(cluster, 'vote', 'c').granted).toBe(false);
    cluster.tick(limits.electionTicksMin - 1);
    expect(cluster.view('a').role).toBe('follower');
  });

  test('ends for a candidate with a higher term: the leader learns the term and steps down', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    // c wins the PreVote, becomes a candidate, and is cut off before its vote requests arrive.
    cluster.filter = ({ message }) => message.kind !== 'request-vote' || message.pre;
    for (const other of ['b', 'c']) cluster.on(other, (raft) => raft.onPeerDown(nodeId('a')));
    cluster.on('c', (raft) => raft.campaign());
    cluster.cut('a', 'c');
    cluster.settle();
    expect(cluster.view('c')).toMatchObject({ role: 'candidate', term: 2 });
    for (const other of ['b', 'c']) cluster.on(other, (raft) => raft.onPeerUp(nodeId('a')));
    cluster.filter = () => true;
    cluster.heal();
    cluster.tickUntil(() => cluster.leaders().length === 1 && cluster.view('c').term >= 2, 200);
    cluster.tick(100);
    const [leader = ''] = cluster.leaders();
    for (const name of ['a', 'b', 'c']) expect(cluster.view(name).leader).toBe(leader);
  });
});

describe('CheckQuorum', () => {
  test('makes a leader step down that a majority has not answered for an election timeout', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.propose('a', 'x');
    cluster.isolate('a');
    cluster.tick(limits.electionTicksMax - limits.heartbeatTicks);
    expect(cluster.view('a').role).toBe('leader');
    cluster.tick(3 * limits.heartbeatTicks);
    expect(cluster.view('a').role).not.toBe('leader');
  });

  test('lets a leader continue that one of two followers answers', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.propose('a', 'x');
    cluster.cut('a', 'b');
    cluster.cut('c', 'b');
    cluster.tick(300);
    expect(cluster.view('a')).toMatchObject({ role: 'leader', term: 1 });
  });

  test('does not count learners', () => {
    const configuration = {
      voters: ['a', 'b', 'c'].map(nodeId),
      votersOutgoing: [],
      learners: ['d', 'e'].map(nodeId),
    };
    const cluster = new Cluster({ names: ['a', 'b', 'c', 'd', 'e'], configuration });
    cluster.elect('a');
    cluster.propose('a', 'x');
    cluster.cut('a', 'b');
    cluster.cut('a', 'c');
    cluster.tick(2 * limits.electionTicksMax);
    expect(cluster.view('a').role).not.toBe('leader');
  });
});

describe('fast failover', () => {
  test('elects another leader within a few ticks after the leader’s connection is lost', () => {
    const ticks: number[] = [];
    for (let seed = 0; seed < 100; seed++) {
      const cluster = new Cluster({ seed: `fast ${seed}` });
      cluster.elect('a');
      cluster.tick(50);
      cluster.crash('a');
      for (const other of ['b', 'c']) cluster.on(other, (raft) => raft.onPeerDown(nodeId('a')));
      let needed = 0;
      for (; cluster.leaders().length === 0; needed++) cluster.tick();
      ticks.push(needed);
    }
    expect(Math.max(...ticks)).toBeLessThanOrEqual(2 * limits.fastCampaignTicksMax);
  });

  test('is still fast when both followers start an election in the same tick', () => {
    for (let seed = 0; seed < 100; seed++) {
      const cluster = new Cluster({ seed: `cross ${seed}` });
      cluster.elect('a');
      cluster.crash('a');
      for (const other of ['b', 'c']) cluster.on(other, (raft) => raft.onPeerDown(nodeId('a')));
      let ticks = 0;
      for (; cluster.leaders().length === 0; ticks++) {
        for (const other of ['b', 'c']) cluster.on(other, (raft) => raft.tick());
        cluster.settle();
      }
      expect(ticks).toBeLessThanOrEqual(3 * limits.fastCampaignTicksMax);
    }
  });

  test('is hardly slower if one follower has not noticed the lost connection yet', () => {
    for (let seed = 0; seed < 50; seed++) {
      const cluster = new Cluster({ seed: `late ${seed}` });
      cluster.elect('a');
      cluster.tick(100);
      cluster.crash('a');
      cluster.on('b', (raft) => raft.onPeerDown(nodeId('a')));
      cluster.tick(limits.fastCampaignTicksMax);
      expect(cluster.leaders()).toEqual([]);
      cluster.on('c', (raft) => raft.onPeerDown(nodeId('a')));
      cluster.tick(2 * limits.fastCampaignTicksMax);
      expect(cluster.leaders()).toHaveLength(1);
    }
  });

  test('does not start if only one follower lost its connection', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.on('b', (raft) => raft.onPeerDown(nodeId('a')));
    cluster.tick(limits.fastCampaignTicksMax);
    cluster.on('b', (raft) => raft.onPeerUp(nodeId('a')));
    cluster.tick(200);
    expect(cluster.view('a')).toMatchObject({ role: 'leader', term: 1 });
    expect(cluster.view('b')).toMatchObject({ role: 'follower', leader: 'a' });
  });

  test('soon repeats a split vote if the missing voters are down', () => {
    for (let seed = 0; seed < 20; seed++) {
      const cluster = singleMember({ seed: `${seed}` });
      cluster.inject('c', 'a', heartbeat(1));
      cluster.on('a', (raft) => raft.onPeerDown(nodeId('c')));
      cluster.on('a', (raft) => raft.campaign());
      cluster.inject('b', 'a', vote(2, true, true));
      expect(cluster.view('a').role).toBe('candidate');
      cluster.inject('b', 'a', vote(2, false));
      expect(cluster.view('a')).toMatchObject({ role: 'follower', term: 2 });
      cluster.tick(2 * limits.fastCampaignTicksMax);
      expect(cluster.view('a').role).toBe('pre-candidate');
    }
  });

  test('is not disturbed by a node that has granted a PreVote', () => {
    for (let seed = 0; seed < 20; seed++) {
      const cluster = singleMember({ seed: `${seed}` });
      cluster.inject('b', 'a', heartbeat(1));
      cluster.on('a', (raft) => raft.onPeerDown(nodeId('b')));
      cluster.inject('c', 'a', requestVote(2, logStart, { pre: true }));
      cluster.tick(limits.fastCampaignTicksMax - 1);
      expect(cluster.view('a').role).toBe('follower');
      cluster.tick(limits.fastCampaignTicksMax + 1);
      expect(cluster.view('a').role).toBe('pre-candidate');
    }
  });

  test('repeats the PreVote for a peer that connects later', () => {
    const cluster = singleMember();
    cluster.on('a', (raft) => raft.campaign());
    clearSent(cluster);
    cluster.on('a', (raft) => raft.onPeerUp(nodeId('b')));
    expect(sentOf(cluster, 'request-vote', 'b')).toHaveLength(1);
    cluster.inject('b', 'a', append(1, logStart));
    clearSent(cluster);
    cluster.on('a', (raft) => raft.onPeerUp(nodeId('b')));
    expect(cluster.sent).toEqual([]);
  });
});
