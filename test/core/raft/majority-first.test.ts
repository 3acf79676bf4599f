// With `lateMembers`, new entries go at once only to the members that are needed for a majority.

import { expect, test } from 'vitest';
import { logIndex, nodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { Cluster, type ClusterOptions, command } from './cluster.ts';

/** `a` leads, and all others have its log. */
function steadyCluster(options: ClusterOptions = {}): Cluster {
  const cluster = new Cluster({ isMajorityFirst: true, ...options });
  cluster.elect('a');
  cluster.tick(2 * limits.heartbeatTicks);
  return cluster;
}

/** The last index in the log of each of the others. */
function lengths(cluster: Cluster): number[] {
  return [...cluster.members.keys()]
    .filter((name) => name !== 'a')
    .map((name) => cluster.view(name).lastIndex);
}

test('the others get new entries with the next heartbeat, in one message', () => {
  const cluster = steadyCluster();
  const before = cluster.view('a').lastIndex;
  cluster.propose('a', 'x', 'y');
  cluster.settle();
  expect(cluster.view('a').commitIndex).toBe(before + 2);
  expect(lengths(cluster)).toEqual([before + 2, before]);
  cluster.sent.length = 0;
  cluster.tick(limits.heartbeatTicks);
  expect(lengths(cluster)).toEqual([before + 2, before + 2]);
  const toC = cluster.sent.filter(({ to, message }) => to === 'c' && message.kind === 'append');
  expect(toC).toHaveLength(1);
});

test('the nearest member comes first', () => {
  const cluster = steadyCluster({ latencyMsTo: (node) => (node === 'c' ? 40 : 90) });
  const before = cluster.view('a').lastIndex;
  cluster.propose('a', 'x');
  cluster.settle();
  expect(lengths(cluster)).toEqual([before, before + 1]);
});

test('in a group of five, two others are needed', () => {
  const cluster = steadyCluster({ names: ['a', 'b', 'c', 'd', 'e'] });
  const before = cluster.view('a').lastIndex;
  cluster.propose('a', 'x');
  cluster.settle();
  expect(lengths(cluster)).toEqual([before + 1, before + 1, before, before]);
});

test('a member whose connection is lost is replaced at once', () => {
  const cluster = steadyCluster();
  cluster.crash('b');
  cluster.on('a', (raft) => raft.onPeerDown(nodeId('b')));
  cluster.propose('a', 'x');
  cluster.settle();
  expect(cluster.view('a').commitIndex).toBe(cluster.view('a').lastIndex);
});

test('a member that answers after others that were asked later is avoided', () => {
  const cluster = steadyCluster();
  cluster.cuts.add('a>b');
  cluster.propose('a', 'x');
  cluster.settle();
  expect(cluster.view('a').commitIndex).toBe(cluster.view('a').lastIndex - 1);
  cluster.tick(limits.heartbeatTicks);
  expect(cluster.view('a').commitIndex).toBe(cluster.view('a').lastIndex);
  cluster.propose('a', 'y');
  cluster.settle();
  expect(cluster.view('a').commitIndex).toBe(cluster.view('a').lastIndex);
});

test('a late member is preferred again after 30 seconds', () => {
  const cluster = steadyCluster();
  cluster.cuts.add('a>b');
  cluster.propose('a', 'x');
  cluster.tick(limits.heartbeatTicks);
  cluster.cuts.clear();
  for (const isForgiven of [false, true]) {
    cluster.tick(isForgiven ? 3000 : 50);
    const before = cluster.view('a').lastIndex;
    cluster.propose('a', 'y');
    cluster.settle();
    expect(lengths(cluster)).toEqual(isForgiven ? [before + 1, before] : [before, before + 1]);
  }
});

test('if the connection to a member is lost, others get what it should have had', () => {
  const cluster = steadyCluster();
  cluster.cuts.add('a>b');
  cluster.propose('a', 'x');
  cluster.on('a', (raft) => raft.onPeerDown(nodeId('b')));
  cluster.settle();
  expect(cluster.view('a').commitIndex).toBe(cluster.view('a').lastIndex);
});

test('all members get the log at once if a write waits for them, or before a transfer', () => {
  const cluster = steadyCluster();
  const before = cluster.view('a').lastIndex;
  cluster.on('a', (raft) => {
    raft.propose(command('w'), 1);
    raft.includeAll();
  });
  cluster.settle();
  expect(lengths(cluster)).toEqual([before + 1, before + 1]);
  cluster.propose('a', 'x');
  cluster.on('a', (raft) => raft.transferLeadership(nodeId('c')));
  cluster.settle();
  expect(cluster.leaders()).toEqual(['c']);
  expect(cluster.view('c').commitIndex).toBeGreaterThan(logIndex(before + 2));
});

test('if a member without the newest entries campaigns first, one that has them follows soon', () => {
  const cluster = steadyCluster();
  cluster.propose('a', 'x');
  cluster.settle();
  cluster.crash('a');
  cluster.on('c', (raft) => raft.onPeerDown(nodeId('a'), true));
  // Alone, it would wait for more than ten ticks.
  cluster.on('b', (raft) => raft.onPeerDown(nodeId('a'), false));
  cluster.tick(10);
  expect(cluster.leaders()).toEqual(['b']);
});
