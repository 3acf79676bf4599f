// A node that wins elections but cannot do a leader's work must let another one lead.

import { expect, test } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import { limits } from '../../../src/core/model/limits.ts';
import { Cluster } from './cluster.ts';

/** Returns a cluster that `a` leads. Only `a` can win an election, and the given messages get lost. */
function ledByFaulty(lost: readonly string[]): Cluster {
  const cluster = new Cluster();
  cluster.elect('a');
  cluster.filter = ({ from, message: { kind } }) =>
    !lost.includes(kind) && (kind !== 'request-vote' || from === 'a');
  cluster.propose('a', 'x');
  return cluster;
}

function ticksOutOfOffice(cluster: Cluster): number {
  cluster.tickUntil(() => !cluster.raft('a').isLeader);
  let ticks = 0;
  for (; ticks < 1000 && !cluster.raft('a').isLeader; ticks++) cluster.tick();
  expect(cluster.raft('a').isLeader).toBe(true);
  return ticks;
}

/** The disk of `a` confirms nothing, and those of the others everything. */
function stallDisk(cluster: Cluster): void {
  cluster.instantDisk = false;
  cluster.propose('a', 'x');
  cluster.settle();
  for (const follower of ['b', 'c']) cluster.confirmWrites(follower);
}

function lose(cluster: Cluster, ...kinds: readonly string[]): void {
  cluster.filter = ({ message }) => !kinds.includes(message.kind);
}

const troubles: Record<string, (cluster: Cluster) => void> = {
  'no-quorum': (cluster) => {
    cluster.isolate('a');
    cluster.propose('a', 'x');
  },
  'disk-behind-commit': stallDisk,
  'disk-behind-voter': (cluster) => {
    cluster.cut('a', 'c');
    stallDisk(cluster);
  },
  'no-commit': (cluster) => {
    lose(cluster, 'append');
    cluster.propose('a', 'x');
  },
  'no-read': (cluster) => {
    lose(cluster, 'heartbeat');
    cluster.on('a', (raft) => raft.readIndex());
    // Appends keep the leader in contact with its followers.
    for (let tick = 0; tick < 1000 && cluster.raft('a').isLeader; tick++) {
      cluster.propose('a', 'x');
      cluster.tick();
    }
  },
};

test.each(Object.entries(troubles))('a leader steps down for the reason %s', (reason, cause) => {
  const cluster = new Cluster();
  cluster.elect('a');
  cause(cluster);
  cluster.tickUntil(() => !cluster.raft('a').isLeader);
  expect(cluster.member('a').decisions.filter(({ kind }) => kind === 'resignation')).toEqual([
    { kind: 'resignation', term: 1, reason },
  ]);
});

test('a leader stays if all disks have stalled', () => {
  const cluster = new Cluster();
  cluster.elect('a');
  cluster.instantDisk = false;
  cluster.propose('a', 'x');
  cluster.tick(1000);
  expect(cluster.view('a')).toMatchObject({ role: 'leader', term: 1 });
});

const electionsTicks = 4 * limits.electionTicksMax;

test('a leader that could not commit stays out of the next elections', () => {
  expect(ticksOutOfOffice(ledByFaulty(['append', 'timeout-now']))).toBeGreaterThanOrEqual(
    electionsTicks,
  );
});

test('a leader that hears no majority stays out of them only the second time', () => {
  const cluster = ledByFaulty(['appended', 'heartbeat-ack']);
  expect(ticksOutOfOffice(cluster)).toBeLessThan(electionsTicks);
  expect(ticksOutOfOffice(cluster)).toBeGreaterThanOrEqual(electionsTicks);
});

test('the last message of a dead member does not make it ready for a promotion', () => {
  const cluster = new Cluster();
  cluster.elect('a');
  cluster.tick(limits.electionTicksMin);
  const last = cluster.sent.findLast(({ from }) => from === 'c');
  if (last === undefined) throw new Error('c has sent nothing');
  cluster.on('a', (raft) => raft.onPeerDown(nodeId('c'), false));
  cluster.inject('c', 'a', last.message);
  const ready = cluster
    .raft('a')
    .progressOf()
    .filter(({ caughtUp }) => caughtUp);
  expect(ready.map(({ node }) => node).sort()).toEqual(['a', 'b']);
});
