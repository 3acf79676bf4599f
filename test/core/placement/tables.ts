// Calculations on placements that the tests of the planner use. They are as simple as possible.

import { featureLevelOfThisBuild } from '../../../src/core/model/control-row.ts';
import { type NodeId, nodeId } from '../../../src/core/model/ids.ts';
import { planPlacement } from '../../../src/core/placement/planner.ts';
import type { PlacementTable, RingMember } from '../../../src/core/placement/ring.ts';
import { hashText } from '../../../src/foundation/wire/key-hash.ts';

export interface Setting {
  readonly members: readonly RingMember[];
  readonly partitions: number;
  readonly replicationFactor: number;
}

export const plan = (current: PlacementTable, setting: Setting): PlacementTable =>
  planPlacement({ current, featureLevel: featureLevelOfThisBuild, ...setting, hash: hashText });

/** node1, node2 and so on, which use the given zones in turn. Without zones by default. */
export const membersOf = (count: number, zones: readonly string[] = ['']): readonly RingMember[] =>
  Array.from({ length: count }, (_, i) => ({
    node: nodeId(`node${i + 1}`),
    zone: zones[i % zones.length] ?? '',
  }));

/** Number of partition replicas on each member. */
export const loadsIn = (table: PlacementTable, { members }: Setting): number[] =>
  members.map(({ node }) => table.slice(1).filter((row) => row.includes(node)).length);

export const leadsIn = (table: PlacementTable, { members }: Setting): number[] =>
  members.map(({ node }) => table.slice(1).filter(([leader]) => leader === node).length);

export const maxOverMean = (counts: readonly number[]): number =>
  (Math.max(...counts) * counts.length) / counts.reduce((a, b) => a + b, 0);

export const replicasIn = ({ members, replicationFactor }: Setting): number =>
  Math.min(members.length, replicationFactor);

export const meanLoad = (setting: Setting): number =>
  (setting.partitions * replicasIn(setting)) / setting.members.length;

/** Replicas on members that did not have them before. */
export const additionsOf = (before: PlacementTable, after: PlacementTable) =>
  after
    .flatMap((nodes, group) => nodes.map((node) => ({ group, node })))
    .filter(({ group, node }) => group > 0 && !before[group]?.includes(node));

export const holdersIn = (table: PlacementTable): ReadonlySet<NodeId> =>
  new Set(table.slice(1).flat());

/** Members without replicas. */
export const newcomersOf = (before: PlacementTable, { members }: Setting): readonly NodeId[] => {
  const holders = holdersIn(before);
  return members.map(({ node }) => node).filter((node) => !holders.has(node));
};

/** Number of missing replicas of each partition, starting with partition 1. */
export const missingIn = (before: PlacementTable, setting: Setting): number[] => {
  const nodes = new Set(setting.members.map(({ node }) => node));
  return Array.from({ length: setting.partitions }, (_, i) => {
    const kept = (before[i + 1] ?? []).filter((node) => nodes.has(node)).length;
    return Math.max(0, replicasIn(setting) - kept);
  });
};

/**
 * The theoretical minimum of moves: missing replicas must be copied, and a new member can only be
 * filled with copies.
 */
export const fewestMoves = (before: PlacementTable, setting: Setting): number => {
  const missing = missingIn(before, setting).reduce((a, b) => a + b, 0);
  const newcomers = newcomersOf(before, setting).length;
  return Math.max(missing, newcomers * Math.floor(meanLoad(setting)));
};

/** Number of different zones of these nodes. A node without a zone counts as its own. */
export const zonesOf = (nodes: readonly NodeId[], members: readonly RingMember[]): number =>
  new Set(nodes.map((node) => members.find((each) => each.node === node)?.zone || `of ${node}`))
    .size;
