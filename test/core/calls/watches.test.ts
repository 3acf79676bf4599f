// Which replica answers a watch.

import { expect, it } from 'vitest';
import { groupId, logIndex } from '../../../src/core/model/ids.ts';
import { World } from '../node/world.ts';

it('every node refuses a position that does not exist yet', () => {
  const world = new World();
  world.runUntilLed();
  const group = groupId(1);
  const leader = world.leaderOf(group);
  const operation = {
    kind: 'watch',
    group,
    what: 'prefix',
    text: '',
    after: logIndex(999),
  } as const;
  for (const node of world.names) {
    const reason = node === leader ? 'invalid' : 'not-leader';
    const refused = world.call(node, operation, { consistency: 'one' });
    expect(refused).toMatchObject({ kind: 'refused', refusal: { reason, leader } });
  }
});

it('only a leader that has confirmed its leadership says where a new watch begins', () => {
  const world = new World();
  world.runUntilLed();
  const group = groupId(1);
  const leader = world.leaderOf(group);
  const operation = { kind: 'watch', group, what: 'prefix', text: '', after: null } as const;
  const answering = () =>
    world.names.filter(
      (node) => world.call(node, operation, { consistency: 'one' }).kind === 'changes',
    );
  expect(answering()).toEqual([leader]);
  for (const node of world.names) if (leader !== null && node !== leader) world.cut(leader, node);
  expect(answering()).not.toContain(leader);
});
