// Tests batching, pipelining, windows and limits of replication, and how `all` learns which entries
// were applied.

import { describe, expect, test } from 'vitest';
import { logIndex, nodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { Cluster, command, entry, voters } from './cluster.ts';
import {
  append,
  appended,
  clearSent,
  heartbeatAck,
  lastSent,
  sentOf,
  singleLeader,
  singleMember,
} from './single-member.ts';

/** All followers are up to date, so appends are pipelined. */
function steadyLeader(): Cluster {
  const cluster = singleLeader();
  for (const other of ['b', 'c']) cluster.inject(other, 'a', appended(1, 1, 1));
  clearSent(cluster);
  return cluster;
}

describe('append messages', () => {
  test('combine several proposals into one message per follower', () => {
    const cluster = steadyLeader();
    cluster.propose('a', 'x', 'y', 'z');
    for (const other of ['b', 'c']) {
      expect(sentOf(cluster, 'append', other)).toHaveLength(1);
      expect(lastSent(cluster, 'append', other).entries).toHaveLength(3);
    }
  });

  test('are pipelined: the next one is sent before the previous one is acknowledged', () => {
    const cluster = steadyLeader();
    cluster.propose('a', 'x');
    cluster.propose('a', 'y');
    expect(sentOf(cluster, 'append', 'b').map(({ prevIndex }) => prevIndex)).toEqual([1, 2]);
  });

  test('are sent one at a time while the matching index is unknown', () => {
    const cluster = singleLeader();
    clearSent(cluster);
    cluster.propose('a', 'x');
    cluster.propose('a', 'y');
    expect(sentOf(cluster, 'append', 'b')).toEqual([]);
    cluster.inject('b', 'a', appended(1, 1));
    expect(lastSent(cluster, 'append', 'b').entries).toHaveLength(2);
  });

  test('contain at most the maximum number of bytes, but at least one entry', () => {
    const cluster = steadyLeader();
    const third = Math.floor(limits.appendBytesMax / 3);
    cluster.on('a', (raft) => {
      for (let i = 0; i < 4; i++) raft.propose(command(`${i}`), third);
      raft.propose(command('big'), 2 * limits.appendBytesMax);
      raft.propose(command('last'), 1);
    });
    const batches = sentOf(cluster, 'append', 'b').map(({ entries }) => entries.length);
    expect(batches).toEqual([3, 1, 1, 1]);
  });

  test('stop when the window is full and continue with each acknowledgment', () => {
    const cluster = steadyLeader();
    const names = Array.from({ length: limits.appendsInFlightMax + 10 }, (_, i) => `p${i}`);
    for (const name of names) cluster.propose('a', name);
    expect(sentOf(cluster, 'append', 'b')).toHaveLength(limits.appendsInFlightMax);
    clearSent(cluster);
    cluster.inject('b', 'a', appended(1, 2));
    expect(lastSent(cluster, 'append', 'b').entries).toHaveLength(10);
  });

  test('continue after a full window whose acknowledgments were lost', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.filter = ({ from, message }) => !(from === 'b' && message.kind === 'appended');
    for (let i = 0; i < limits.appendsInFlightMax + 10; i++) cluster.propose('a', `p${i}`);
    cluster.settle();
    expect(cluster.view('b').lastIndex).toBe(1 + limits.appendsInFlightMax);
    cluster.filter = () => true;
    cluster.tick(2 * limits.heartbeatTicks);
    expect(cluster.view('b').lastIndex).toBe(1 + limits.appendsInFlightMax + 10);
  });

  test('ignore an outdated rejection', () => {
    const cluster = steadyLeader();
    cluster.propose('a', 'x');
    cluster.inject('b', 'a', appended(1, 2));
    clearSent(cluster);
    const refusal = { ...appended(1, 1), success: false };
    cluster.inject('b', 'a', refusal);
    for (const text of ['y', 'z']) cluster.propose('a', text);
    expect(sentOf(cluster, 'append', 'b').map(({ prevIndex }) => prevIndex)).toEqual([2, 3]);
  });

  test('ignore an outdated acknowledgment', () => {
    const cluster = steadyLeader();
    cluster.propose('a', 'x', 'y');
    cluster.inject('b', 'a', appended(1, 3));
    cluster.inject('b', 'a', appended(1, 2));
    const [, b] = cluster.raft('a').progressOf();
    expect(b).toMatchObject({ node: 'b', matchIndex: 3 });
  });

  test('tell the leader which members have an entry, including itself, in the order of names', () => {
    const names = ['a', 'b', 'c'];
    const cluster = new Cluster({ names, configuration: voters(...names) });
    cluster.elect('b');
    cluster.filter = ({ from, message }) => from !== 'c' || message.kind !== 'appended';
    cluster.propose('b', 'x');
    cluster.tick(12);
    const { lastIndex } = cluster.view('b');
    const holders = (name: string, index: number) =>
      cluster.member(name).raft.holdersOf(logIndex(index));
    expect(holders('b', lastIndex)).toEqual(['a', 'b']);
    expect(holders('b', lastIndex - 1)).toEqual(['a', 'b', 'c']);
    expect(holders('a', lastIndex)).toEqual(['a']);
  });

  test('ignore an acknowledgment beyond the end of the leader’s log', () => {
    const cluster = steadyLeader();
    cluster.inject('b', 'a', appended(1, 99));
    // If the leader believed it, this entry would count as replicated, and commit at once.
    cluster.propose('a', 'x');
    expect(cluster.view('a')).toMatchObject({ lastIndex: 2, commitIndex: 1 });
    const [, b] = cluster.raft('a').progressOf();
    expect(b).toMatchObject({ node: 'b', matchIndex: 1 });
  });

  test('are dropped if their entries are not consecutive', () => {
    const cluster = singleMember();
    const entries = [entry(1, 1), entry(3, 1)];
    cluster.inject('b', 'a', append(1, { index: 0, term: 0 }, { entries }));
    expect(cluster.view('a').lastIndex).toBe(0);
    expect(sentOf(cluster, 'appended')).toEqual([]);
  });

  test('are replaced by heartbeats while the connection to a member is closed', () => {
    const cluster = steadyLeader();
    cluster.on('a', (raft) => raft.onPeerDown(nodeId('b')));
    cluster.propose('a', 'x');
    expect(sentOf(cluster, 'append', 'b')).toEqual([]);
    expect(sentOf(cluster, 'append', 'c')).toHaveLength(1);
    cluster.on('a', (raft) => raft.onPeerUp(nodeId('b')));
    expect(lastSent(cluster, 'append', 'b')).toMatchObject({ prevIndex: 1 });
  });

  test('to a follower that reconnects to a new leader continue probing without an unnecessary snapshot', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.propose('a', 'x', 'y');
    cluster.tick(10);
    for (const name of ['a', 'b', 'c']) cluster.compact(name, 3);
    cluster.cut('b', 'c');
    cluster.on('b', (raft) => raft.onPeerDown(nodeId('a')));
    cluster.on('c', (raft) => raft.onPeerDown(nodeId('a')));
    cluster.heal();
    cluster.crash('a');
    cluster.on('b', (raft) => raft.campaign());
    cluster.settle();
    cluster.on('b', (raft) => raft.onPeerUp(nodeId('a')));
    cluster.restart('a');
    cluster.tick(20);
    expect(cluster.leaders()).toEqual(['b']);
    expect(cluster.count('install-snapshot')).toBe(0);
    expect(cluster.view('a').lastIndex).toBe(cluster.view('b').lastIndex);
  });
});

describe('limits', () => {
  test('refuse proposals as overloaded when too many bytes are uncommitted, until entries are committed', () => {
    const cluster = steadyLeader();
    const propose = (bytes: number) => cluster.on('a', (raft) => raft.propose(command('x'), bytes));
    expect(propose(limits.uncommittedBytesMax).kind).toBe('proposed');
    expect(propose(1)).toEqual({
      kind: 'overloaded',
      uncommittedBytes: limits.uncommittedBytesMax,
    });
    cluster.inject('b', 'a', appended(1, 2));
    expect(propose(1).kind).toBe('proposed');
  });

  test('accept a single entry that is too large, even while small ones are waiting', () => {
    const cluster = steadyLeader();
    cluster.propose('a', 'small');
    const result = cluster.on('a', (raft) => {
      return raft.propose(command('x'), limits.uncommittedBytesMax + 1);
    });
    expect(result.kind).toBe('proposed');
  });

  test('prevent compaction beyond the applied index', () => {
    const cluster = steadyLeader();
    cluster.propose('a', 'x', 'y');
    cluster.raft('a').compact(logIndex(3));
    expect(cluster.view('a').start.index).toBe(1);
    expect(cluster.view('a').logBytes).toBe(20);
  });
});

describe('the commit index', () => {
  test('is sent immediately by broadcastCommit, so that every member applies and reports', () => {
    const cluster = new Cluster();
    cluster.elect('a');
    cluster.propose('a', 'x');
    cluster.settle();
    expect(cluster.member('a').applied).toEqual(['x']);
    expect(cluster.member('b').applied).toEqual([]);
    cluster.on('a', (raft) => raft.broadcastCommit());
    cluster.settle();
    const applied = cluster
      .raft('a')
      .progressOf()
      .map(({ appliedIndex }) => appliedIndex);
    expect(applied).toEqual([2, 2, 2]);
  });

  test('is reported by a member only after its writes are durable and applied', () => {
    const cluster = singleMember();
    cluster.instantDisk = false;
    const entries = [entry(1, 1), entry(2, 1)];
    cluster.inject('b', 'a', append(1, { index: 0, term: 0 }, { entries }));
    cluster.inject('b', 'a', append(1, { index: 2, term: 1 }, { commit: 2 }));
    expect(cluster.sent).toEqual([]);
    cluster.confirmWrites('a');
    expect(lastSent(cluster, 'heartbeat-ack', 'b')).toMatchObject({ appliedIndex: 2 });
  });

  test('is part of the progress of every member, including the leader', () => {
    const cluster = steadyLeader();
    cluster.propose('a', 'x');
    cluster.inject('b', 'a', appended(1, 2, 1));
    cluster.inject('b', 'a', heartbeatAck(1, { applied: 2, last: 2 }));
    cluster.on('a', (raft) => raft.onPeerDown(nodeId('c')));
    expect(cluster.raft('a').progressOf()).toMatchObject([
      { node: 'a', matchIndex: 2, appliedIndex: 2, active: true, learner: false },
      { node: 'b', matchIndex: 2, appliedIndex: 2, active: true, learner: false },
      { node: 'c', matchIndex: 1, appliedIndex: 1, active: false, learner: false },
    ]);
    expect(singleMember().raft('a').progressOf()).toEqual([]);
  });

  test('causes no output if nothing changed', () => {
    const cluster = steadyLeader();
    expect(cluster.raft('a').takeOutput()).toBeNull();
    cluster.raft('a').tick();
    expect(cluster.raft('a').takeOutput()).toBeNull();
  });
});

describe('an append as a heartbeat (Raft paper, section 5.2)', () => {
  /** Proposes an entry in every tick. `b` acknowledges each append, `c` never responds. */
  function busyLeader(ticks: number): Cluster {
    const cluster = steadyLeader();
    for (let index = 2; index < 2 + ticks; index++) {
      cluster.propose('a', `${index}`);
      cluster.inject('b', 'a', appended(1, index));
      cluster.tick(1, false);
    }
    return cluster;
  }

  test('replaces the timer’s heartbeat for members that respond to appends, but not for others', () => {
    const cluster = busyLeader(4 * limits.heartbeatTicks);
    expect(sentOf(cluster, 'heartbeat', 'b')).toEqual([]);
    expect(sentOf(cluster, 'heartbeat', 'c').length).toBeGreaterThan(1);
  });

  test('is followed by timed heartbeats when no append was sent for an interval', () => {
    const cluster = busyLeader(2 * limits.heartbeatTicks);
    clearSent(cluster);
    cluster.tick(2 * limits.heartbeatTicks, false);
    expect(sentOf(cluster, 'heartbeat', 'b').length).toBeGreaterThan(0);
  });

  test('does not replace the heartbeat to all members for a pending read', () => {
    const cluster = busyLeader(limits.heartbeatTicks);
    cluster.raft('a').readIndex();
    let index = 2 + limits.heartbeatTicks;
    cluster.propose('a', `${index}`);
    clearSent(cluster);
    for (let tick = 0; tick < limits.heartbeatTicks; tick++) {
      cluster.inject('b', 'a', appended(1, index));
      cluster.tick(1, false);
      index += 1;
      cluster.propose('a', `${index}`);
    }
    expect(lastSent(cluster, 'heartbeat', 'b').readRound).toBeGreaterThan(0);
  });
});
