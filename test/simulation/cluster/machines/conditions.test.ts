// The delivery of packets follows the conditions of the plan, and `recovery` ends all faults.

import { expect, test } from 'vitest';
import { nodeId } from '../../../../src/core/model/ids.ts';
import { seededRandom } from '../../../../src/core/model/random.ts';
import { LinkConditions } from '../../../../src/simulation/cluster/machines/network.ts';

const node1 = nodeId('node1');
const node2 = nodeId('node2');
const node3 = nodeId('node3');
const usual = { delayMin: 1, delayMax: 3, loss: 0.1, dup: 0.2, reorder: 0.3 };

function conditionsWith(changes: Partial<typeof usual> = {}): LinkConditions {
  return new LinkConditions({
    random: seededRandom('conditions'),
    conditions: { ...usual, ...changes },
  });
}

function fates(conditions: LinkConditions, [from, to] = [node1, node2], count = 2000) {
  const packet = { from, to, lane: 'raft', bytes: 10 } as const;
  return Array.from({ length: count }, () => conditions.delivery(packet));
}

const share = (hits: readonly unknown[], of: readonly unknown[]) => hits.length / of.length;

test('frames are lost, duplicated, reordered and delayed as planned', () => {
  const found = fates(conditionsWith());
  expect(
    share(
      found.filter(({ copies }) => copies === 0),
      found,
    ),
  ).toBeCloseTo(0.1, 1);
  expect(
    share(
      found.filter(({ copies }) => copies === 2),
      found,
    ),
  ).toBeCloseTo(0.18, 1);
  expect(
    share(
      found.filter(({ lateTicks }) => lateTicks > 0),
      found,
    ),
  ).toBeCloseTo(0.27, 1);
  expect(new Set(found.map(({ delayTicks }) => delayTicks))).toEqual(new Set([1, 2, 3]));
});

test('traffic on one link does not affect another', () => {
  const quiet = conditionsWith();
  const busy = conditionsWith();
  fates(busy, [node3, node1], 500);
  expect(fates(busy)).toEqual(fates(quiet));
});

test('in the recovery phase, only the delays remain', () => {
  const conditions = conditionsWith({ loss: 1 });
  expect(fates(conditions).every(({ copies }) => copies === 0)).toBe(true);
  conditions.recovery();
  const found = fates(conditions);
  expect(found.every(({ copies, lateTicks }) => copies === 1 && lateTicks === 0)).toBe(true);
  expect(new Set(found.map(({ delayTicks }) => delayTicks))).toEqual(new Set([1, 2, 3]));
});
