// Tests removals: no replicas are placed on the node any more, every group removes it, and only
// then it is removed from the cluster.

import { describe, expect, it } from 'vitest';
import { limits } from '../../../src/core/model/limits.ts';
import {
  answerOf,
  createControl,
  departing,
  expectNoEffect,
  groups,
  joined,
  levelRaised,
  member,
  namesOf,
  released,
  remove,
  removed,
  started,
  textOf,
} from './cluster.ts';

const departureOf = (control: ReturnType<typeof createControl>, name: string) =>
  control.row.departures.find(({ node }) => node === name);

describe('the removal of a member', () => {
  it('removes it from the placement with a new epoch and waits for every group', () => {
    const control = createControl();
    expect(control.apply(departing('n2'))).toEqual({ kind: 'done' });
    expect(namesOf(control.row)).toEqual(['n1', 'n2', 'n3']);
    expect(control.row.placement.flat()).not.toContain('n2');
    expect(control.row.epoch).toBe(2);
    expect(departureOf(control, 'n2')).toEqual({ node: 'n2', how: 'leaving', epoch: 2, groups });
  });

  it('has no effect the second time; `lost` replaces `leaving`, but not the reverse', () => {
    const control = createControl();
    control.apply(departing('n2'));
    expect(answerOf(expectNoEffect(control, departing('n2')))).toBe('done');
    control.apply(released('n2', [1]));
    expect(answerOf(control.apply(departing('n2', 'lost')))).toBe('done');
    expect(departureOf(control, 'n2')).toMatchObject({
      how: 'lost',
      epoch: 2,
      groups: [0, 2, 3, 4],
    });
    expect(answerOf(expectNoEffect(control, departing('n2', 'leaving')))).toBe('done');
    expect(answerOf(expectNoEffect(control, departing('n2', 'lost')))).toBe('done');
  });

  it('is refused if the name now belongs to another data directory', () => {
    const control = createControl();
    const meant = (disk: string) => ({
      ...departing('n2', 'lost', true),
      storageId: disk as never,
    });
    const { storageId: old } = joined('n2').member;
    remove(control, 'n2');
    control.apply(joined('n2', 'another'));
    const late = expectNoEffect(control, meant(old));
    expect(answerOf(late)).toBe('member-unknown');
    expect(textOf(late)).toContain(`n2 with the data directory ${old} is no longer a member`);
    expect(answerOf(control.apply(meant(joined('n2', 'another').member.storageId)))).toBe('done');
    expect(departureOf(control, 'n2')).toMatchObject({ how: 'lost' });
  });

  it('is refused for an unknown node, with a list of the members', () => {
    const control = createControl();
    const result = expectNoEffect(control, departing('n9'));
    expect(answerOf(result)).toBe('member-unknown');
    expect(textOf(result)).toContain('n1, n2, n3');
    remove(control, 'n3');
    expect(textOf(expectNoEffect(control, departing('n3')))).toContain('already removed');
  });

  it('is refused if fewer members than replicas would remain, unless it is forced', () => {
    const control = createControl({ names: ['n1', 'n2'] });
    const result = expectNoEffect(control, departing('n2'));
    expect(answerOf(result)).toBe('member-needed');
    expect(textOf(result)).toContain('replication factor is 2');
    expect(answerOf(control.apply(departing('n2', 'leaving', true)))).toBe('done');
    expect(control.row.placement.slice(1)).toEqual(Array(4).fill(['n1']));
  });

  it('counts only the members that remain', () => {
    const control = createControl();
    control.apply(departing('n1'));
    expect(answerOf(expectNoEffect(control, departing('n2')))).toBe('member-needed');
    control.apply(joined('n4'));
    expect(answerOf(control.apply(departing('n2')))).toBe('done');
  });

  it('is not refused for a lost member because of its replicas (3 of 3 nodes, then replace)', () => {
    const control = createControl({ settings: { replicationFactor: 3 } });
    expect(answerOf(expectNoEffect(control, departing('n3')))).toBe('member-needed');
    expect(answerOf(control.apply(departing('n3', 'lost')))).toBe('done');
    control.apply(released('n3'));
    control.apply(removed('n3'));
    control.apply(joined('n3', 'second'));
    for (const row of control.row.placement) expect([...row].sort()).toEqual(['n1', 'n2', 'n3']);
  });

  it('is always refused for the last remaining member', () => {
    const control = createControl({ names: ['n1', 'n2'] });
    control.apply(departing('n1', 'lost'));
    for (const how of ['leaving', 'lost'] as const) {
      expect(answerOf(expectNoEffect(control, departing('n2', how, true)))).toBe('member-needed');
    }
  });

  it('requires that all members understand it', () => {
    const control = createControl({ featureLevel: 1 });
    expect(answerOf(expectNoEffect(control, departing('n1')))).toBe('feature-missing');
    expect(answerOf(expectNoEffect(control, departing('n1', 'lost')))).toBe('feature-missing');
  });

  it('of a lost member is possible at an old feature level, and lets the level rise', () => {
    const control = createControl({ featureLevel: 1 });
    control.apply(started('n3', 1, { level: 1 }));
    for (const name of ['n1', 'n2']) control.apply(started(name, 2));
    expect(answerOf(expectNoEffect(control, departing('n3')))).toBe('feature-missing');
    expect(answerOf(expectNoEffect(control, departing('n2', 'lost')))).toBe('feature-missing');
    expectNoEffect(control, levelRaised(2));
    expect(answerOf(control.apply(departing('n3', 'lost')))).toBe('done');
    control.apply(levelRaised(2));
    expect(control.row.featureLevel).toBe(2);
  });

  it('of a lost member does not wait for another one that never started', () => {
    const control = createControl({ featureLevel: 1 });
    control.apply(started('n1', 1));
    for (const name of ['n2', 'n3'])
      expect(answerOf(control.apply(departing(name, 'lost')))).toBe('done');
  });
});

describe('releasing a member', () => {
  it('removes the groups from the list, once each and in any order', () => {
    const control = createControl();
    control.apply(departing('n2'));
    control.apply(released('n2', [3, 1]));
    expect(departureOf(control, 'n2')?.groups).toEqual([0, 2, 4]);
    expect(answerOf(expectNoEffect(control, released('n2', [1, 3, 99])))).toBe('done');
    control.apply(released('n2'));
    expect(departureOf(control, 'n2')?.groups).toEqual([]);
  });

  it('has no effect for a member that stays or an unknown node', () => {
    const control = createControl();
    expect(answerOf(expectNoEffect(control, released('n2')))).toBe('done');
    expect(answerOf(expectNoEffect(control, released('n9')))).toBe('done');
  });

  it('does not change the placement or the epoch', () => {
    const control = createControl();
    control.apply(departing('n2'));
    const { epoch, placement } = control.row;
    control.apply(released('n2'));
    expect([control.row.epoch, control.row.placement]).toEqual([epoch, placement]);
  });
});

describe('the final removal', () => {
  it('follows the last release and adds the node to the removed members', () => {
    const control = createControl();
    control.apply(started('n2', 1));
    control.apply(departing('n2'));
    control.apply(released('n2', [0, 1, 2, 3]));
    const early = expectNoEffect(control, removed('n2'));
    expect(answerOf(early)).toBe('member-needed');
    expect(textOf(early)).toContain('still needed by 1 groups');
    control.apply(released('n2', [4]));
    expect(answerOf(control.apply(removed('n2')))).toBe('done');
    expect(namesOf(control.row)).toEqual(['n1', 'n3']);
    expect(control.row.removed).toEqual([member('n2')]);
    expect(control.row.departures).toEqual([]);
  });

  it('is refused for a member that stays and has no effect for an unknown node', () => {
    const control = createControl();
    expect(answerOf(expectNoEffect(control, removed('n2')))).toBe('member-needed');
    expect(answerOf(expectNoEffect(control, removed('n9')))).toBe('done');
  });

  it('is remembered for a limited number of nodes, and the oldest are forgotten first', () => {
    const control = createControl();
    const disks = Array.from({ length: limits.removedMembersMax + 5 }, (_, i) => `disk ${i}`);
    for (const disk of disks) {
      control.apply(joined('n4', disk));
      remove(control, 'n4');
    }
    expect(control.row.removed.map(({ storageId }) => storageId)).toEqual(
      disks.slice(5).map((disk) => `${disk} of n4`),
    );
    expect(control.row.incarnations).toEqual([]);
  });
});
