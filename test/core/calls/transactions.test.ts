// Tests that a partition puts every step of a transaction into its log once, however often it is asked,
// and that an exact expiry time needs its feature level.

import { expect, it } from 'vitest';
import { features } from '../../../src/core/model/control-row.ts';
import { clientId, groupId, type NodeId, nodeId } from '../../../src/core/model/ids.ts';
import type { TransactionMessage } from '../../../src/core/transactions/coordinator.ts';
import { World } from '../node/world.ts';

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
  ['largeTransactions', false],
  ['mergedExpiry', true],
] as const)('at the feature level %s, an exact expiry time is kept: %s', (level, isKept) => {
  // A member that never announces its version keeps the level from rising.
  const absent = [nodeId('node3')];
  const world = new World({ featureLevel: features[level], partitions: 1, absent });
  world.runUntilLed();
  world.run(100);
  const expiresAt = 2 ** 45;
  const writes = [{ key: 'k', value: Uint8Array.of(1), ttlMs: 60_000, expiresAt }];
  const led = world.leaderOf(anchor) as NodeId;
  world.call(led, { kind: 'transact', parts: [{ group: anchor, part: { ...part, writes } }] });
  expect(world.call(led, { kind: 'get', key: 'k' })).toMatchObject({
    expiresAt: expect.toSatisfy((stored) => stored > 0 && (stored === expiresAt) === isKept),
  });
});
