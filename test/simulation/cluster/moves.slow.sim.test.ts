// A join, a leave and a replacement, each with a crash or isolation at every step: of the machine
// that joins or leaves, of the leader of the group that moves, and of the leader of the control
// group.

import { describe, expect, test } from 'vitest';
import { features } from '../../../src/core/model/control-row.ts';
import { nodeId, tick } from '../../../src/core/model/ids.ts';
import type { Fault } from '../../../src/foundation/faults/fault.ts';
import type { Plan } from '../../../src/simulation/cluster/plans/plan.ts';
import { simulate } from '../../../src/simulation/cluster/simulator.ts';
import { planWith, writes } from './plans.ts';
import { type Step, stepsOf } from './steps.ts';

const node3 = nodeId('node3');
const node4 = nodeId('node4');
const at = tick(100);
const crashTicks = 90;

/** Small logs and chunks, so that new replicas get a snapshot in several chunks. */
const small = {
  logEntriesMax: 4,
  logEntriesTrailing: 2,
  stateSaveTicks: 5,
  snapshotChunkBytes: 200,
};

const changes: readonly { readonly fault: Fault; readonly plan: Partial<Plan> }[] = [
  { fault: { kind: 'join', node: node4, zone: '', at }, plan: { nodes: 3, partitions: 2 } },
  { fault: { kind: 'leave', node: node4, force: false, at }, plan: { nodes: 4 } },
  { fault: { kind: 'replace', node: node3, at }, plan: { nodes: 4 } },
];

/** The leaders are on different nodes, so that they have to send each other messages. */
function planOf({ fault, plan }: (typeof changes)[number], crash: readonly Fault[] = []): Plan {
  return planWith([fault, ...crash], {
    ticks: 500,
    partitions: 1,
    leaders: 'spread',
    // The ring alone chooses the replicas, so that partition 1 moves.
    featureLevel: features.policies,
    limits: small,
    operations: writes(500),
    ...plan,
  });
}

describe.each(changes)('$fault.kind', async (change) => {
  const { fault } = change;
  const mover = 'node' in fault ? fault.node : node4;
  const steps = await stepsOf(planOf(change), at);

  test('has the expected steps', () => {
    const names = steps.map(({ name }) => name);
    for (const name of expected[fault.kind] ?? []) expect(names).toContain(name);
  });

  describe.each(momentsOf(steps))('$name', (step) => {
    test.each(targetsAt(step, mover))('%s, %s', async (_who, kind, node) => {
      const lasts = { at: tick(step.at), for: crashTicks };
      const crash: Fault =
        kind === 'kill' ? { kind, node, ...lasts } : { kind, node, breaks: true, ...lasts };
      const { failure } = await simulate(planOf(change, [crash]));
      expect(failure).toBeNull();
    });
  });
});

/** Steps of the same tick are tested together. */
function momentsOf(steps: readonly Step[]): readonly Step[] {
  const ticks = [...new Set(steps.map((step) => step.at))];
  return ticks.flatMap((tick) => {
    const together = steps.filter((step) => step.at === tick);
    const name = together.map((step) => step.name).join('; ');
    return together.slice(0, 1).map((step) => ({ ...step, name }));
  });
}

/** Each node once, with the first of its roles. */
function targetsAt({ source, control }: Step, mover: typeof node4) {
  const parts = [
    ['the machine that moves', mover],
    ['the source', source],
    ['the leader of the control group', control],
  ] as const;
  return parts.flatMap(([who, node], part) => {
    const isFirst = parts.findIndex(([, other]) => other === node) === part;
    if (node === null || !isFirst) return [];
    return [[who, 'kill', node] as const, [who, 'isolate', node] as const];
  });
}

const expected: Readonly<Partial<Record<Fault['kind'], readonly string[]>>> = {
  join: [
    'member-joined committed',
    'learner added in group 0',
    'learner added in group 1',
    'replica created in group 0',
    'install-snapshot in group 0',
    'replica created in group 1',
    'joint configuration committed in group 1',
    'replica dropped in group 1',
    'owner-released committed in group 1',
  ],
  leave: [
    'member-departing committed',
    'joint configuration appended in group 1',
    'joint configuration committed in group 1',
    'simple configuration committed in group 1',
    'ask-standing',
    'not-a-member',
    'ask-release',
    'released',
    'replica dropped in group 1',
    'report-released',
    'groups-released committed',
    'member-removed committed',
    'told of its removal',
  ],
  replace: [
    'member-departing committed',
    'report-released',
    'groups-released committed',
    'member-removed committed',
    'member-joined committed',
    'learner added in group 0',
  ],
};
