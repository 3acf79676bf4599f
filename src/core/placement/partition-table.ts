// The partition table of a new cluster: which nodes hold each group, and which should lead it. Later
// changes are planned (planner.ts).
//
// The nodes form few sets (copysets: Cidon et al. 2013). Each partition belongs to a set of the node that
// the ring prefers for it. So a node sends everything to the same few others, in few large frames, and few
// combinations of failures affect any data. A limit keeps the load even (bounded loads: Mirrokni, Thorup,
// Zadimoghaddam 2018).
//
//     123 456 789     the sets of nine nodes     123 451 234 512 345     of five

import { type ControlRow, hasFeature, stayingMembers } from '../model/control-row.ts';
import { compareIds, controlGroup, type GroupId, type NodeId } from '../model/ids.ts';
import { planPlacement } from './planner.ts';
import { type Hash, type PlacementTable, partitionName, Ring, type RingMember } from './ring.ts';
import { controlVotersMax, electorate } from './voters.ts';

const loadOverMeanMax = 1.25;

interface PlacementOptions {
  readonly members: readonly RingMember[];
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly hash: Hash;
  /** The feature level with which the cluster was created. */
  readonly featureLevel: number;
}

/** Equal options give equal tables. */
export function placeAll(options: PlacementOptions): PlacementTable {
  const nodes = options.members.map((member) => member.node).sort(compareIds);
  const ring = Ring.of(options.members, options.hash);
  const replicas = Math.min(options.replicationFactor, nodes.length);
  const choose = hasSets(options)
    ? chooserOfSets(options, setsOf(nodes, replicas))
    : chooserOfNodes(options, replicas);
  const leads = new Load<NodeId>(options.partitions / nodes.length, 1);
  const table: NodeId[][] = [votersAtBirth(options, nodes)];
  for (let partition = 1; partition <= options.partitions; partition++) {
    const chosen = choose(ring.preferenceList(partitionName(partition)));
    const [leader] = leads.choose(chosen, 1);
    table.push(chosen.filter((node) => node !== leader));
    if (leader !== undefined) table[partition]?.unshift(leader);
  }
  const isZoned = options.members.some(({ zone }) => zone !== '');
  // A set may have two nodes of one zone, for example with four nodes in three zones.
  return isZoned && hasFeature(options.featureLevel, 'zones')
    ? planPlacement({ ...options, current: table })
    : table;
}

/**
 * True if partitions are placed on copysets. The initial state must never change, so clusters from older
 * versions choose replicas one by one, as their version did.
 */
function hasSets({ members, featureLevel }: PlacementOptions): boolean {
  if (hasFeature(featureLevel, 'zones')) return true;
  return hasFeature(featureLevel, 'sets') && members.every(({ zone }) => zone === '');
}

/** Returns the replicas of the next partition, given the nodes in the order in which it prefers them. */
type Chooser = (order: readonly NodeId[]) => readonly NodeId[];

function chooserOfNodes({ partitions, members }: PlacementOptions, replicas: number): Chooser {
  const load = new Load<NodeId>((partitions * replicas) / members.length);
  return (order) => load.choose(order, replicas);
}

function chooserOfSets({ partitions }: PlacementOptions, sets: readonly NodeId[][]): Chooser {
  const load = new Load<NodeId[]>(partitions / sets.length, 1);
  return (order) => {
    const preferred = order.flatMap((node) => sets.filter((set) => set.includes(node)));
    return load.choose([...new Set(preferred)], 1).flat();
  };
}

/** The fewest sets in which every node occurs equally often. */
function setsOf(nodes: readonly NodeId[], size: number): readonly NodeId[][] {
  const sets: NodeId[][] = [];
  let rest: NodeId[] = [];
  do {
    while (rest.length < size) rest = [...rest, ...nodes];
    sets.push(rest.slice(0, size));
    rest = rest.slice(size);
  } while (rest.length > 0);
  return sets;
}

/**
 * The initial voters of the control group. The initial state must never change, so clusters from older
 * versions keep the old rule: the first five members vote, regardless of zones or an even count.
 */
function votersAtBirth({ members, featureLevel }: PlacementOptions, nodes: NodeId[]): NodeId[] {
  if (!hasFeature(featureLevel, 'elasticity')) return nodes.slice(0, controlVotersMax);
  return [...electorate({ current: [], members, featureLevel })];
}

/**
 * Counts how often each node was chosen. `choose` avoids nodes that have reached the limit, unless there are
 * too few others.
 */
class Load<T> {
  readonly #count = new Map<T, number>();
  readonly #cap: number;

  constructor(mean: number, overMean = loadOverMeanMax) {
    this.#cap = Math.max(Math.ceil(mean), Math.floor(mean * overMean));
  }

  choose(preferred: readonly T[], count: number): T[] {
    const free = preferred.filter((node) => this.#of(node) < this.#cap);
    const full = preferred.filter((node) => this.#of(node) >= this.#cap);
    const chosen = [...free, ...full].slice(0, count);
    for (const node of chosen) this.#count.set(node, this.#of(node) + 1);
    return chosen;
  }

  #of(node: T): number {
    return this.#count.get(node) ?? 0;
  }
}

export interface DesiredRow {
  /** The preferred leader first, if leaders are spread. */
  readonly voters: readonly NodeId[];
  /** Sorted. */
  readonly learners: readonly NodeId[];
}

/** The fields of the control row that matter here. */
type Desire = Pick<ControlRow, 'members' | 'departures' | 'placement'>;

/**
 * The configuration that each group should have. The leader of the group moves it there step by
 * step (rebalancing/moves.ts).
 *
 * A partition has the nodes of its row as voters, except one that is being replaced. The control group has
 * the voters of row 0, and all other members as learners, so that every node knows the desired placement from
 * its own replica.
 *
 * A departing member remains a learner until all other groups have released it, because it must
 * know the placement to hand over its data. This includes lost members: if one is alive after all,
 * it may lead a group that it has to move.
 */
export function desiredRow(desire: Desire, group: GroupId): DesiredRow {
  const staying = stayingMembers(desire).map(({ node }) => node);
  const voters = desire.placement[group]?.filter((node) => staying.includes(node)) ?? [];
  if (group !== controlGroup) return { voters, learners: [] };
  const learners = [...desiredControlLearners(desire), ...stillHandingOver(desire)];
  return { voters, learners: learners.sort(compareIds) };
}

/** All remaining members that do not vote in the control group, sorted. */
export function desiredControlLearners({
  members,
  departures,
  placement,
}: Desire): readonly NodeId[] {
  const others = new Set([
    ...(placement[controlGroup] ?? []),
    ...departures.map(({ node }) => node),
  ]);
  return members.map(({ node }) => node).filter((node) => !others.has(node));
}

function stillHandingOver({ departures }: Desire): readonly NodeId[] {
  return departures
    .filter(({ groups }) => groups.some((each) => each !== controlGroup))
    .map(({ node }) => node);
}
