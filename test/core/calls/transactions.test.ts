// Tests that a partition puts every step of a transaction into its log once, however often it is asked,
// and that large transactions need their feature level.

import { expect, it } from 'vitest';
import { features } from '../../../src/core/model/control-row.ts';
import { clientId, groupId, type NodeId, nodeId } from '../../../src/core/model/ids.ts';
import type { TransactionMessage } from '../../../src/core/transactions/coordinator.ts';
import { memberOf, World } from '../node/world.ts';

const anchor = groupId(1);
const group = groupId(2);
const issuedAt = { wallMs: 1, logical: 0 };
const txn = { clientId: clientId('client'), seq: 1, firstUnanswered: 1, issuedAt };
const part = { reads: [], writes: [{ key: 'k', value: null, ttlMs: null }], fences: [] };

// Found by the simulator (seed 100276): a slow partition received more repeated messages than it could
// write, and never caught up.
const messages: readonly TransactionMessage[] = [
  { kind: 'prepare', txn, anchor, part },
  { kind: 'resolve', txn, anchor, outcome: 'committed' },
];

it.each(messages)('a repeated $kind is written once', (message) => {
  const world = new World();
  world.runUntilLed();
  world.run(100);
  const led = world.leaderOf(group) as NodeId;
  const lastIndex = () => world.node(led).replica(group)?.raft.view().lastIndex ?? 0;
  const before = lastIndex();
  for (let i = 0; i < 20; i++) {
    const mail = { kind: 'transaction', group, message, isRelayed: false } as const;
    world.node(led).step({ kind: 'message', from: led, message: mail });
  }
  expect(lastIndex()).toBe(before + 1);
});

it.each([
  [features.sets, 128, { kind: 'transacted', why: null }],
  [features.sets, 129, { kind: 'refused', refusal: { reason: 'feature-missing' } }],
  [features.largeTransactions, 129, { kind: 'transacted', why: null }],
])('at feature level %i, a transaction of %i keys gets %j', (featureLevel, count, expected) => {
  // A member that never announces its version keeps the level from rising.
  const world = new World({ featureLevel, partitions: 1, absent: [nodeId('node3')] });
  world.runUntilLed();
  world.run(100);
  const writes = Array.from({ length: count }, (_, at) => ({
    key: `k${at}`,
    value: null,
    ttlMs: 0,
  }));
  const parts = [{ group: anchor, part: { ...part, writes } }];
  const led = world.leaderOf(anchor) as NodeId;
  expect(world.call(led, { kind: 'transact', parts })).toMatchObject(expected);
});

it('a joining node does not take its missing state for an old feature level', () => {
  const world = new World({ partitions: 1 });
  for (const name of world.names) world.kill(name);
  const node4 = nodeId('node4');
  world.start(memberOf(node4, 'storage-node4'));
  const answer = world.call(node4, { kind: 'transact', parts: [{ group: anchor, part }] });
  expect(answer).toMatchObject({ kind: 'refused', refusal: { reason: 'not-leader' } });
});
