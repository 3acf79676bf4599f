// Tests when a replica believes that it was removed.

import { expect, it } from 'vitest';
import { groupId, logIndex, type NodeId, term } from '../../../src/core/model/ids.ts';
import {
  Releases,
  RemovalCheck,
  type RemovalCheckOptions,
} from '../../../src/core/rebalancing/releases.ts';
import type { Replica } from '../../../src/core/replicas/replica.ts';
import { node1, node2, node3 } from './world.ts';

const group = groupId(1);

/** Whether a replica retires that has these voters at index 291, when the leader's entry is at 289. */
function retires(voters: readonly NodeId[]): boolean {
  const configuration = { voters, votersOutgoing: [], learners: [], epoch: 1 };
  const view = () => ({ configuration, configurationIndex: logIndex(291) });
  const raft = { isLeader: false, leader: null, configuration, view };
  const replica = { group, raft, retiredTo: null } as unknown as Replica;
  let isRetired = false;
  const options = {
    self: node3,
    replicas: { all: [replica], get: () => replica, controlRow: null },
    liveness: { reachable: () => true },
    outbox: { send: () => undefined },
    likelyLeaders: () => [],
    onRetired: () => {
      isRetired = true;
    },
    onRemoved: () => undefined,
  };
  const check = new RemovalCheck(options as unknown as RemovalCheckOptions);
  check.tick(10_000, false);
  const answer = { question: 1, index: logIndex(289), term: term(1) };
  check.onNotAMember(node1, { kind: 'not-a-member', group, ...answer });
  return isRetired;
}

// Found by the simulator: after a snapshot, the index of the configuration is that of the snapshot.
it('a replica whose configuration does not contain it believes a response with an earlier index', () => {
  expect(retires([node1, node2])).toBe(true);
});

it('a replica that was added again later does not believe it', () => {
  expect(retires([node1, node2, node3])).toBe(false);
});

it('a replica asks a leader that has reminded it, even if it knows only other members', () => {
  const configuration = { voters: [node1, node3], votersOutgoing: [], learners: [], epoch: 1 };
  const replica = { group, raft: { leader: null, configuration }, retiredTo: null };
  const asked: NodeId[] = [];
  const options = {
    self: node3,
    dropped: [],
    replicas: { all: [replica], get: () => replica, controlRow: null },
    liveness: { reachable: () => true },
    outbox: { send: (to: NodeId) => asked.push(to) },
    likelyLeaders: () => releases.likelyLeaders(group),
  };
  const releases: Releases = new Releases(options as never);
  releases.onAnswer(node2, { kind: 'released', group, merged: [], released: false });
  new RemovalCheck(options as never).tick(10_000, false);
  expect(asked).toEqual([node1, node2]);
});
