// Which node to ask for what: the members, the replicas and leader of each partition, and the
// choice of a node for a call. Learned from cluster.json, from topology queries and from every
// refusal. Wrong information costs a redirect, never more.
//
//   consistency   asked first             then
//   quorum, all   the leader              the other replicas in turn; one of them knows the new leader
//   one           a connected replica     any that may be up; preferably the leader, which is freshest

import type { GroupId, LogIndex, NodeId } from '../../../core/model/ids.ts';
import { compareIds, groupId } from '../../../core/model/ids.ts';
import type { Topology } from '../../../core/model/operation.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';
import type { Call } from './call.ts';

/** `fresh`: not connected yet. `slow`: has pending requests but is silent. `down`: not reachable now. */
export type Reachability = 'up' | 'fresh' | 'slow' | 'down';

const rank: Readonly<Record<Reachability, number>> = { up: 0, fresh: 1, slow: 2, down: 3 };

/** More attempts than fit into a failover. After that, the known replicas may be out of date. */
const triesAtReplicasMax = 50;
/** More attempts than a leadership transfer usually takes. */
const triesAtHintsMax = 8;

type RouteRequest = Pick<Call, 'via' | 'group' | 'consistency' | 'tries' | 'refusedBy'> &
  Partial<Pick<Call, 'outdated' | 'lastRefusal'>>;

interface Route {
  replicas: readonly NodeId[];
  leader: NodeId | null;
}

export class RoutingTable {
  #partitions: number | null;
  #nodes: readonly NodeId[];
  #isLearned = false;
  /** The control group's applied index at which the members were read, or 0 if they came from elsewhere. */
  #membersIndex = 0;
  readonly #routes = new Map<GroupId, Route>();

  constructor(options: { nodes: readonly NodeId[]; partitions: number | null }) {
    this.#nodes = options.nodes;
    this.#partitions = options.partitions;
  }

  /** null until a topology is known, unless cluster.json has the number. */
  get partitions(): number | null {
    return this.#partitions;
  }

  /** Are replicas and leaders known, and not only the members? */
  get isLearned(): boolean {
    return this.#isLearned;
  }

  groupOf(key: string): GroupId | null {
    return this.#partitions === null ? null : groupOfKey(key, this.#partitions);
  }

  leaderOf(group: GroupId | null): NodeId | null {
    return group === null ? null : (this.#routes.get(group)?.leader ?? null);
  }

  /** Empty if unknown. */
  replicasOf(group: GroupId | null): readonly NodeId[] {
    return group === null ? [] : (this.#routes.get(group)?.replicas ?? []);
  }

  knowsAll(nodes: readonly NodeId[]): boolean {
    return nodes.every((node) => this.#nodes.includes(node));
  }

  learn(topology: Topology): void {
    this.#isLearned = true;
    this.#partitions = topology.partitions;
    if (!this.hasMembers) this.#nodes = topology.members.map(({ node }) => node).sort(compareIds);
    for (const [group, route] of topology.groups.entries())
      this.#routes.set(groupId(group), { ...route });
  }

  /** Stores the members that the control group reported. Returns false if a newer list is already known. */
  learnMembers(index: LogIndex, nodes: readonly NodeId[]): boolean {
    if (index < this.#membersIndex) return false;
    this.#membersIndex = index;
    this.#nodes = [...nodes].sort(compareIds);
    return true;
  }

  /** Are the members known from the control group? */
  get hasMembers(): boolean {
    return this.#membersIndex > 0;
  }

  /**
   * Adds nodes to try when none of the known ones responds, and forgets the outdated replicas and leaders.
   */
  addNodes(nodes: readonly NodeId[]): void {
    this.#nodes = [...new Set([...this.#nodes, ...nodes])].sort(compareIds);
    this.#isLearned = false;
    this.#routes.clear();
  }

  /** Updates a group's route from a `not-leader` refusal. Returns true if the refusal names a new leader. */
  learnLeader(refusal: {
    group: GroupId;
    from: NodeId;
    replicas: readonly NodeId[];
    leader: NodeId | null;
  }): boolean {
    const known = this.#routes.get(refusal.group) ?? { replicas: [], leader: null };
    const replicas = refusal.replicas.length > 0 ? refusal.replicas : known.replicas;
    const leader = refusal.leader ?? (known.leader === refusal.from ? null : known.leader);
    this.#routes.set(refusal.group, { replicas, leader });
    return leader !== null && leader !== known.leader;
  }

  /** A node that has served a request is the leader, unless another one has been named since. */
  assumeLeader(group: GroupId | null, node: NodeId): void {
    const route = group === null ? undefined : this.#routes.get(group);
    if (route !== undefined) route.leader ??= node;
  }

  /** The node died or is stopping, so it leads no group. */
  forgetLeader(node: NodeId): void {
    for (const route of this.#routes.values()) if (route.leader === node) route.leader = null;
  }

  /** The node to ask next. null: no node that could answer is reachable. */
  choose(call: RouteRequest, reachabilityOf: (node: NodeId) => Reachability): NodeId | null {
    const rankOf = (node: NodeId): number =>
      call.outdated?.includes(node) ? rank.down : rank[reachabilityOf(node)];
    const leader = this.leaderOf(call.group);
    const needsLeader = call.via === null && call.consistency !== 'one';
    if (needsLeader && leader !== null && rankOf(leader) <= rank.fresh && !isLooping(call, leader))
      return leader;
    const isReachable = (node: NodeId): boolean => rankOf(node) < rank.down;
    let candidates = this.candidates(call).filter(isReachable);
    // The partition may have moved. Every node knows where it is now.
    const mayHaveMoved =
      candidates.every((node) => rankOf(node) === rank.slow) || call.tries > triesAtReplicasMax;
    if (mayHaveMoved && call.via === null) candidates = this.#nodes.filter(isReachable);
    // Every node gets its turn. Otherwise the call could alternate between a node that is cut off and one
    // that points to it.
    const turnOf = (node: NodeId): number =>
      rankOf(node) === rank.slow ? call.refusedBy.length : call.refusedBy.indexOf(node);
    return candidates.sort((a, b) => turnOf(a) - turnOf(b) || rankOf(a) - rankOf(b))[0] ?? null;
  }

  /** Every node that may answer the call. Among equally reachable nodes the first is preferred. */
  candidates(call: RouteRequest): NodeId[] {
    if (call.via !== null) return [call.via];
    const route = call.group === null ? undefined : this.#routes.get(call.group);
    // A replica that has left the cluster may still be listed while its successor is unknown.
    const replicas = (route?.replicas ?? []).filter((node) => this.#nodes.includes(node));
    const nodes = replicas.length > 0 ? replicas : this.#nodes;
    const at = nodes.length === 0 ? 0 : call.tries % nodes.length;
    const inTurn = [...nodes.slice(at), ...nodes.slice(0, at)];
    const leader = route?.leader ?? null;
    if (leader === null || call.consistency !== 'one' || !nodes.includes(leader)) return inTurn;
    return [leader, ...inTurn.filter((node) => node !== leader)];
  }
}

/** Two nodes that are out of date may keep naming each other as the leader. */
function isLooping({ tries, refusedBy, lastRefusal }: RouteRequest, leader: NodeId): boolean {
  if (lastRefusal?.reason !== 'not-leader') return false;
  return tries > triesAtHintsMax && refusedBy.slice(-2).includes(leader);
}
