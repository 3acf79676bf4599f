// Tests placement in zones, and changes of several members at once.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { featureLevelOfThisBuild as featureLevel } from '../../../src/core/model/control-row.ts';
import { nodeId } from '../../../src/core/model/ids.ts';
import { leadingOrder } from '../../../src/core/placement/leaders.ts';
import { placeAll } from '../../../src/core/placement/partition-table.ts';
import type { PlacementTable, RingMember } from '../../../src/core/placement/ring.ts';
import { hashText as hash } from '../../../src/foundation/wire/key-hash.ts';
import { additionsOf, loadsIn, membersOf, plan } from './tables.ts';

const zones = ['us', 'eu', 'ap'];
const settingOf = (members: readonly RingMember[]) => ({
  members,
  partitions: 64,
  replicationFactor: 3,
});
const create = (members: readonly RingMember[]) =>
  placeAll({ ...settingOf(members), hash, featureLevel });

/** The groups, including the control group, that have no majority without one of the zones. */
function fragileGroups(table: PlacementTable, members: readonly RingMember[]): number[] {
  const inZone = (row: readonly string[], zone: string) =>
    members.filter((member) => member.zone === zone && row.includes(member.node)).length;
  return table.flatMap((row, group) =>
    zones.some((zone) => 2 * inZone(row, zone) >= row.length) ? group : [],
  );
}

describe('every group survives the loss of one of three zones', () => {
  it.each([3, 4, 5, 6, 7, 8, 9, 10, 12, 30])('in a new cluster of %i nodes', (nodes) => {
    const members = membersOf(nodes, zones);
    expect(fragileGroups(create(members), members)).toEqual([]);
  });

  it('after any changes that leave a node in each zone', async () => {
    const pool = membersOf(15, zones);
    const someMembers = fc
      .subarray([...pool])
      .filter((members) => zones.every((zone) => members.some((each) => each.zone === zone)));
    const property = fc.property(fc.array(someMembers, { minLength: 1, maxLength: 4 }), (steps) => {
      let table = create(membersOf(3, zones));
      for (const members of steps) {
        table = plan(table, settingOf(members));
        expect(fragileGroups(table, members)).toEqual([]);
        expect(plan(table, settingOf(members))).toEqual(table);
      }
    });
    await fc.assert(property, { seed: 1, numRuns: 40 });
  });
});

describe.each([
  ['without zones', ['']],
  ['in three zones', zones],
])('six nodes that join three %s', (_, names) => {
  const before = create(membersOf(3, names));
  const setting = settingOf(membersOf(9, names));
  const after = plan(before, setting);

  it('get their share with the fewest moves', () => {
    expect(additionsOf(before, after)).toHaveLength(126);
    expect(loadsIn(after, setting)).toEqual([22, 22, 22, 21, 21, 21, 21, 21, 21]);
  });

  it('leave three nodes enough to lead everything, whichever leads the control group', () => {
    for (const { node } of setting.members) {
      const order = leadingOrder(after, node);
      const leaders = after.slice(1).map((row) => order.find((each) => row.includes(each)));
      expect(new Set(leaders).size).toBe(3);
    }
  });
});

it('the initial placement never changes, because each node of a stored cluster computes it', () => {
  const tables = [4, 5, 9].map((nodes) => create(membersOf(nodes, zones)));
  expect(hash(JSON.stringify(tables))).toMatchInlineSnapshot(`62076779`);
});

it('leaders that are together stay in the zone of the first', () => {
  const table = create(membersOf(9, zones));
  const europe = ['node2', 'node5', 'node8'].map(nodeId);
  expect(leadingOrder(table, nodeId('node5'), europe).slice(0, 3).sort()).toEqual(europe);
});
