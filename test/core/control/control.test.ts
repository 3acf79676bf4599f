// Tests the state machine of the control group as a whole: it can be saved and restored, predicts
// the result of a command correctly, and keeps its invariants for any sequence of commands.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Control } from '../../../src/core/control/control.ts';
import type { MembershipCommand } from '../../../src/core/model/command.ts';
import type { ControlRow } from '../../../src/core/model/control-row.ts';
import type { NodeId } from '../../../src/core/model/ids.ts';
import {
  changed,
  createControl,
  departing,
  joined,
  levelRaised,
  namesOf,
  released,
  removed,
  started,
} from './cluster.ts';

describe('the control state', () => {
  it('starts with sorted members and no removals', () => {
    const { row } = createControl({ names: ['n3', 'n1', 'n2'] });
    expect(namesOf(row)).toEqual(['n1', 'n2', 'n3']);
    expect([row.incarnations, row.departures, row.removed]).toEqual([[], [], []]);
  });

  it('equals the state from whose rows it was restored', () => {
    const control = createControl();
    control.apply(started('n2', 2));
    control.apply(departing('n1'));
    const copy = createControl();
    copy.restore(control.snapshotChunks().flat());
    expect(copy.row).toEqual(control.row);
    expect(copy.takeChanges().rows).toEqual([]);
  });

  it('returns its changed row once after each change', () => {
    const control = createControl();
    expect(control.takeChanges().rows).toHaveLength(1);
    expect(control.takeChanges().rows).toHaveLength(0);
    control.apply(started('n1', 1));
    expect(control.changedRows).toBe(1);
    expect(control.takeChanges().rows).toEqual([control.row]);
    control.apply(started('n1', 1));
    expect(control.changedRows).toBe(0);
  });
});

const name = fc.constantFrom('n1', 'n2', 'n3', 'n4');
const disk = fc.constantFrom('first', 'second', 'third');
const command: fc.Arbitrary<MembershipCommand> = fc.oneof(
  fc
    .tuple(name, fc.integer({ min: 1, max: 9 }), disk)
    .map(([n, inc, d]) => started(n, inc, { disk: d })),
  { weight: 3, arbitrary: fc.tuple(name, disk).map(([n, d]) => joined(n, d)) },
  {
    weight: 3,
    arbitrary: fc
      .tuple(name, fc.constantFrom('leaving' as const, 'lost' as const), fc.boolean())
      .map(([n, how, force]) => departing(n, how, force)),
  },
  {
    weight: 1,
    arbitrary: fc.tuple(name, fc.subarray([0, 1, 2, 3, 4])).map(([n, g]) => released(n, g)),
  },
  { weight: 4, arbitrary: name.map((n) => released(n)) },
  { weight: 4, arbitrary: name.map(removed) },
  fc.integer({ min: 0, max: 4 }).map((replicationFactor) => changed({ replicationFactor })),
  fc.integer({ min: 1, max: 3 }).map(levelRaised),
);

/** Checks the invariants on which all readers of the row depend. */
function expectSound(before: ControlRow, after: ControlRow): void {
  const sorted = [...namesOf(after)].sort();
  expect(namesOf(after)).toEqual(sorted);
  const disks = [...after.members, ...after.removed].map(({ storageId }) => storageId);
  expect(new Set(disks).size).toBe(disks.length);
  const leaving = after.departures.map(({ node }) => node);
  const staying = after.members.map(({ node }) => node).filter((node) => !leaving.includes(node));
  expect(staying.length).toBeGreaterThan(0);
  expect(after.members.map(({ node }) => node)).toEqual(expect.arrayContaining(leaving));
  const copies = Math.min(after.settings.replicationFactor, staying.length);
  for (const row of after.placement.slice(1)) expect(row).toHaveLength(copies);
  expect(staying).toEqual(expect.arrayContaining([...new Set(after.placement.flat())]));
  expect(after.featureLevel).toBeGreaterThanOrEqual(before.featureLevel);
  const isPlanned = after.placement !== before.placement;
  expect(after.epoch).toBe(before.epoch + (isPlanned ? 1 : 0));
}

/** A removed disk never becomes a member again, and the incarnation of a disk never decreases. */
function expectNothingComesBack(before: ControlRow, after: ControlRow): void {
  const gone = before.removed.map(({ storageId }) => storageId);
  expect(after.members.filter(({ storageId }) => gone.includes(storageId))).toEqual([]);
  const staying = before.incarnations.filter(
    ({ node }) => diskOf(before, node) === diskOf(after, node),
  );
  for (const { node, incarnation } of staying) {
    const now = after.incarnations.find((each) => each.node === node)?.incarnation ?? 0;
    expect(now).toBeGreaterThanOrEqual(incarnation);
  }
}

function diskOf({ members }: ControlRow, name: NodeId): string | undefined {
  return members.find(({ node }) => node === name)?.storageId;
}

function applyAll(
  commands: readonly MembershipCommand[],
  check: (before: ControlRow, control: Control) => void,
) {
  const control = createControl();
  for (const each of commands) {
    const { row } = control;
    const foreseen = control.validate(each);
    expect(control.row).toBe(row);
    const result = control.apply(each);
    expect(foreseen).toEqual(result);
    if (result.kind === 'refused') expect(control.row).toBe(row);
    check(row, control);
  }
  return control;
}

describe('any sequence of commands', () => {
  const sequence = fc.array(command, { minLength: 1, maxLength: 60, size: 'max' });

  it('leaves a valid row, has the predicted results, and changes nothing if refused', async () => {
    let removals = 0;
    await fc.assert(
      fc.property(sequence, (commands) => {
        const { row } = applyAll(commands, (before, control) => {
          expectSound(before, control.row);
          expectNothingComesBack(before, control.row);
        });
        removals += row.removed.length;
      }),
      { numRuns: 100 },
    );
    expect(removals).toBeGreaterThan(20);
  });

  it('continues correctly after a restart', async () => {
    await fc.assert(
      fc.property(sequence, fc.nat({ max: 60 }), (commands, at) => {
        const steady = applyAll(commands, () => {});
        const first = applyAll(commands.slice(0, at), () => {});
        const second = createControl();
        second.restore(first.snapshotChunks().flat());
        for (const each of commands.slice(at)) second.apply(each);
        expect(second.row).toEqual(steady.row);
      }),
      { numRuns: 20 },
    );
  });

  it('has the same effect if each command is applied twice', async () => {
    await fc.assert(
      fc.property(sequence, (commands) => {
        const once = applyAll(commands, () => {});
        const twice = applyAll(
          commands.flatMap((each) => [each, each]),
          () => {},
        );
        expect(twice.row).toEqual(once.row);
      }),
      { numRuns: 20 },
    );
  });
});
