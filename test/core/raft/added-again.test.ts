// Tests the log of a name that is removed and added again, with or without its old disk. If it kept
// part of the old log, it would use an old configuration to vote, although it has forgotten what it
// acknowledged in it.

import { describe, expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../../src/core/model/ids.ts';
import { Cluster, command, voters } from './cluster.ts';
import { emptyDisk } from './disk.ts';
import { appended } from './single-member.ts';

const noMembers = { voters: [], votersOutgoing: [], learners: [] };
const learner = (node: string) => ({ node: nodeId(node), to: 'learner' }) as const;

function change(
  cluster: Cluster,
  changes: readonly { readonly node: NodeId; readonly to: 'learner' | 'voter' | 'removed' }[],
): void {
  cluster.on('a', (raft) => {
    expect(raft.proposeConfiguration(changes).kind).toBe('proposed');
  });
  cluster.settle();
}

/**
 * The voters are a, x and z, and z is cut off. a and x commit an entry. Then w replaces x, whose
 * log is deleted, and x is added again. Appends beyond the log of z do not reach x.
 */
function groupWithAddedAgain(wiped: boolean): Cluster {
  const cluster = new Cluster({
    names: ['a', 'x', 'z', 'w'],
    configuration: voters('a', 'x', 'z'),
    disks: { w: emptyDisk(noMembers) },
  });
  cluster.elect('a');
  change(cluster, [learner('w')]);
  cluster.tick(30);
  const known = cluster.view('z').lastIndex;
  for (const other of ['a', 'x', 'w']) cluster.cut('z', other);
  cluster.on('a', (raft) => raft.propose(command('acknowledged'), 300_000));
  cluster.settle();
  expect(cluster.view('a').commitIndex).toBe(known + 1);
  cluster.tick(10);
  change(cluster, [
    { node: nodeId('w'), to: 'voter' },
    { node: nodeId('x'), to: 'removed' },
  ]);
  cluster.tick(20);
  expect(cluster.view('a').configuration.voters).toEqual(['a', 'w', 'z']);
  const disk = emptyDisk(noMembers);
  if (!wiped) disk.hardState = { term: cluster.view('a').term, votedFor: null };
  cluster.crash('x');
  cluster.member('x').disk = disk;
  cluster.restart('x');
  cluster.filter = ({ to, message }) => {
    const isLater = message.kind === 'append' && (message.entries.at(-1)?.index ?? 0) > known;
    return !(to === 'x' && isLater && cluster.view('x').lastIndex >= known);
  };
  change(cluster, [learner('x')]);
  cluster.tick(20);
  return cluster;
}

describe.each([true, false])('a name that is added again (with an empty disk: %s)', (wiped) => {
  test('starts with a snapshot that contains its current role', () => {
    const cluster = groupWithAddedAgain(wiped);
    const { start, standing } = cluster.view('x');
    expect(start.index).toBeGreaterThanOrEqual(cluster.view('a').configurationIndex);
    expect(standing).toBe('learner');
  });

  test('does not vote for a candidate that uses an old configuration', () => {
    const cluster = groupWithAddedAgain(wiped);
    cluster.crash('a');
    cluster.cuts.clear();
    for (const other of ['z', 'x']) cluster.cut('w', other);
    for (const name of ['z', 'x', 'w']) cluster.on(name, (raft) => raft.onPeerDown(nodeId('a')));
    cluster.tick(150);
    expect(cluster.leaders()).toEqual([]);
  });
});

test('an initial member with an empty log receives entries, not a snapshot', () => {
  const cluster = new Cluster({ names: ['a', 'b', 'c'], configuration: voters('a', 'b', 'c') });
  cluster.crash('c');
  cluster.elect('a');
  for (const text of ['one', 'two']) cluster.on('a', (raft) => raft.propose(command(text), 10));
  cluster.settle();
  cluster.restart('c');
  cluster.tick(30);
  expect(cluster.view('c').lastIndex).toBe(cluster.view('a').lastIndex);
  expect(cluster.snapshotsInstalled).toBe(0);
});

describe('a new member', () => {
  /** `a` leads {a,b,c}. No more ticks pass, so nothing is sent because of a timer. */
  function joined(): Cluster {
    const cluster = new Cluster({
      names: ['a', 'b', 'c', 'v', 'x'],
      configuration: voters('a', 'b', 'c'),
      disks: { v: emptyDisk(noMembers), x: emptyDisk(noMembers) },
    });
    cluster.elect('a');
    return cluster;
  }

  test('that responds before its own entry is applied waits for that, not for a heartbeat', () => {
    const cluster = joined();
    cluster.filter = ({ from, message }) => message.kind !== 'appended' || from === 'x';
    change(cluster, [learner('x')]);
    const { configurationIndex, appliedIndex, lastIndex } = cluster.view('a');
    expect(appliedIndex).toBeLessThan(configurationIndex);
    expect(cluster.view('x').start.index).toBe(0);
    cluster.filter = () => true;
    cluster.inject('b', 'a', appended(1, lastIndex));
    cluster.settle();
    expect(cluster.view('x').start.index).toBeGreaterThanOrEqual(configurationIndex);
  });

  test('catches up despite a late acknowledgment from its earlier replica', () => {
    const cluster = joined();
    cluster.filter = ({ to }) => to !== 'x';
    change(cluster, [learner('x')]);
    const { configurationIndex } = cluster.view('a');
    cluster.inject('x', 'a', appended(1, configurationIndex - 1));
    cluster.filter = () => true;
    cluster.tick(30);
    expect(cluster.view('x').lastIndex).toBe(configurationIndex);
  });

  test('does not receive a snapshot from before it was a member, even if one is being sent', () => {
    const cluster = joined();
    cluster.filter = ({ from, message }) => !(from === 'v' && message.kind === 'snapshot-ack');
    change(cluster, [learner('v')]);
    change(cluster, [learner('x')]);
    cluster.settle();
    const { configurationIndex } = cluster.view('a');
    expect(cluster.view('x').start.index).toBeGreaterThanOrEqual(configurationIndex);
  });
});
