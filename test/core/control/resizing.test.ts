// Tests changes of several members at once, and the place that is kept for a replacement.

import { describe, expect, it } from 'vitest';
import { features, vacancies } from '../../../src/core/model/control-row.ts';
import { groupId, nodeId } from '../../../src/core/model/ids.ts';
import { desiredRow } from '../../../src/core/placement/partition-table.ts';
import {
  answerOf,
  changed,
  createControl,
  departing,
  expectNoEffect,
  joined,
  member,
  namesOf,
  released,
  removed,
} from './cluster.ts';

const create = (settings = {}) =>
  createControl({ names: ['n1', 'n2', 'n3', 'n4'], featureLevel: features.resizing, settings });
const leaver = (name: string) =>
  ({ node: nodeId(name), how: 'leaving', storageId: member(name).storageId }) as const;
const replacing = (name: string) => ({ ...departing(name, 'lost', true), keepsPlace: true });

describe('several members', () => {
  it('join with one new placement, and a repetition changes nothing', () => {
    const control = create();
    const command = { ...joined('n5'), others: [member('n6')] };
    control.apply(command);
    expect([namesOf(control.row).length, control.row.epoch]).toEqual([6, 2]);
    expect(answerOf(expectNoEffect(control, command))).toBe('done');
  });

  it('do not join if one of them cannot', () => {
    const command = { ...joined('n5'), others: [member('n1', 'second')] };
    expect(answerOf(expectNoEffect(create(), command))).toBe('member-exists');
  });

  it('leave with one new placement, and a repetition is accepted after the first has gone', () => {
    const control = create();
    const command = { ...departing('n1'), ...leaver('n1'), others: [leaver('n2')] };
    control.apply(command);
    expect(control.row.departures.map(({ epoch }) => epoch)).toEqual([2, 2]);
    expect(new Set(control.row.placement.flat())).toEqual(new Set(['n3', 'n4']));
    control.apply(released('n1'));
    control.apply(removed('n1'));
    expect(answerOf(expectNoEffect(control, command))).toBe('done');
  });

  it('do not leave if too few would remain', () => {
    const command = { ...departing('n1'), others: [leaver('n2'), leaver('n3')] };
    expect(answerOf(expectNoEffect(create(), command))).toBe('member-needed');
  });
});

it.each([
  { ...joined('n5'), others: [member('n6')] },
  replacing('n1'),
  { ...changed({}), leaders: 'spread' as const },
])('$kind is refused while an older node would ignore a part of it', (command) => {
  const control = createControl({ featureLevel: features.resizing - 1 });
  expect(answerOf(expectNoEffect(control, command))).toBe('feature-missing');
});

describe('the place of a node that is replaced', () => {
  function withoutNode() {
    const control = create();
    const before = control.row.placement.slice(1);
    for (const command of [replacing('n2'), released('n2'), removed('n2')]) control.apply(command);
    return { control, before };
  }

  it('is given to nobody else, and then to the new disk', () => {
    const { control, before } = withoutNode();
    const wanted = () => before.map((_, at) => desiredRow(control.row, groupId(at + 1)).voters);
    expect(wanted()).toEqual(before.map((row) => row.filter((node) => node !== 'n2')));
    control.apply(joined('n2', 'second'));
    expect(wanted()).toEqual(before);
  });

  it('goes to the others if the node leaves instead', () => {
    const { control } = withoutNode();
    expect(vacancies(control.row)).toEqual(['n2']);
    expect(answerOf(control.apply(departing('n2', 'lost')))).toBe('done');
    expect(vacancies(control.row)).toEqual([]);
    expect(control.row.placement.slice(1).map(({ length }) => length)).toEqual([2, 2, 2, 2]);
  });

  it('is not kept if the node has the only replica of a partition', () => {
    const control = create({ replicationFactor: 1 });
    control.apply(replacing('n2'));
    expect(vacancies(control.row)).toEqual([]);
  });
});
