// The state of a cluster at one moment, built by applying all events until then. The web UI, `dsys top` and
// `dsys explain` use it to step through a timeline.

import type { ConsensusName } from '../core/model/configuration.ts';
import { byNumber } from '../core/model/ids.ts';
import type { BeliefEvent, Role, RoleEvent } from '../database/events/node-events.ts';
import type {
  ConditionEvent,
  FaultEvent,
  GatewayEvent,
  NodeCondition,
  TimelineEvent,
  TimelineHeader,
} from './event.ts';
import { fieldOf, type PublishedState, type StateEvent, type Topology } from './program-events.ts';
import type { HealthEvent, LoadEvent, MemberEvent, PartitionEvent } from './status-events.ts';

type Replica = Pick<RoleEvent, 'role' | 'term' | 'leader'>;

export interface ObservedNode {
  readonly name: string;
  condition: NodeCondition;
  /** By group; 0 is the control group. */
  readonly replicas: Map<number, Replica>;
  /** What the node believes about each of its peers. */
  readonly beliefs: Map<string, BeliefEvent['belief']>;
  /** The peers to which the node has lost its connection. */
  readonly lost: Set<string>;
  /** What a node of `dsys test` has published about itself. */
  published: PublishedState | null;
}

/** Conditions in which a node has forgotten its roles, beliefs and connections. */
const ended: readonly NodeCondition[] = ['stopped', 'killed', 'crashed', 'removed'];

const publishedRoles: readonly Role[] = ['leader', 'follower', 'candidate', 'learner'];

export class ClusterState {
  opening: TimelineHeader | null = null;
  t = 0;
  readonly nodes = new Map<string, ObservedNode>();
  readonly faults = new Map<string, FaultEvent>();
  /** The Redis gateway, or null if there is none or it was stopped. */
  gateway: Pick<GatewayEvent, 'address' | 'condition'> | null = null;
  /** Null if it was not determined since the last change of a node's condition or of the faults. */
  health: HealthEvent | null = null;
  readonly members = new Map<string, MemberEvent>();
  /** By id, in ascending order. Empty if the cluster has no hash ring, or if nobody watched it. */
  readonly partitions = new Map<number, PartitionEvent>();
  /** Null if the cluster has no hash ring, or if nobody watched it. */
  load: LoadEvent | null = null;
  /** null: all nodes talk to each other. */
  topology: Topology | null = null;
  /** The most recently elected leader of each group, even if it no longer leads. */
  readonly elected = new Map<number, { readonly node: string; readonly term: number }>();

  get isPbft(): boolean {
    return this.opening?.consensus === 'pbft';
  }

  get isEtcd(): boolean {
    return this.opening?.etcd !== undefined;
  }

  /** True if the nodes are a user's program, of which dsys knows only what they or their adapter report. */
  get isForeign(): boolean {
    return this.opening?.partitions === 0;
  }

  /** The nodes that say that they lead the control group. */
  get leaders(): readonly string[] {
    const leading = this.sortedNodes.filter(({ replicas }) => replicas.get(0)?.role === 'leader');
    return leading.map(({ name }) => name);
  }

  isCorrupt(node: string): boolean {
    return [...this.faults.values()].some(
      ({ effect }) => effect?.kind === 'corrupt' && effect.node === node,
    );
  }

  get words(): Vocabulary {
    return vocabularyOf(this.opening?.consensus);
  }

  /** True if the state already shows what the event says. */
  shows(event: TimelineEvent): boolean {
    if (event.kind === 'gateway') return this.#showsGateway(event);
    if (event.kind === 'health') return saysTheSame(this.health, event);
    if (event.kind === 'load') return saysTheSame(this.load, event);
    if (event.kind === 'member') return saysTheSame(this.members.get(event.name), event);
    if (event.kind === 'partition') return saysTheSame(this.partitions.get(event.id), event);
    if (!('node' in event) || event.node === null) return false;
    const node = this.nodes.get(event.node);
    switch (event.kind) {
      case 'condition':
        return node?.condition === event.condition;
      case 'role': {
        const { role, term, leader } = node?.replicas.get(event.group) ?? {};
        return role === event.role && term === event.term && leader === event.leader;
      }
      case 'belief':
        return node?.beliefs.get(event.peer) === event.belief;
      case 'link':
        return node !== undefined && node.lost.has(event.peer) !== event.isConnected;
      default:
        return false;
    }
  }

  #showsGateway({ address, condition }: GatewayEvent): boolean {
    if (this.gateway === null) return condition === 'stopped';
    return this.gateway.address === address && this.gateway.condition === condition;
  }

  apply(event: TimelineEvent): void {
    this.t = event.t;
    if (outdatesHealth(event)) this.health = null;
    switch (event.kind) {
      case 'health':
        this.health = event;
        return;
      case 'load':
        this.load = event;
        return;
      case 'member':
        this.members.set(event.name, event);
        return;
      case 'partition':
        this.partitions.set(event.id, event);
        return;
      case 'opening':
        this.opening = event;
        return;
      case 'condition':
        this.#onCondition(event);
        return;
      case 'gateway': {
        const { address, condition } = event;
        this.gateway = condition === 'stopped' ? null : { address, condition };
        return;
      }
      case 'role': {
        const { group, role, term, leader } = event;
        const { replicas } = this.#nodeOf(event.node);
        if (role === 'none') replicas.delete(group);
        else replicas.set(group, { role, term, leader });
        // In a PBFT cluster, the view determines the primary, so the event of any node names it.
        const elected = this.isPbft ? leader : role === 'leader' ? event.node : null;
        if (elected !== null && term > (this.elected.get(group)?.term ?? -1))
          this.elected.set(group, { node: elected, term });
        return;
      }
      case 'link': {
        const { lost } = this.#nodeOf(event.node);
        if (event.isConnected) lost.delete(event.peer);
        else lost.add(event.peer);
        return;
      }
      case 'belief':
        this.#nodeOf(event.node).beliefs.set(event.peer, event.belief);
        return;
      case 'state':
        this.#onState(event);
        return;
      case 'topology':
        this.topology = event;
        return;
      case 'fault':
        if (event.phase === 'start') this.faults.set(event.id, event);
        else this.faults.delete(event.id);
        return;
      default:
    }
  }

  /** Returns an independent copy. */
  clone(): ClusterState {
    const copy = new ClusterState();
    copy.opening = this.opening;
    copy.t = this.t;
    copy.gateway = this.gateway;
    copy.health = this.health;
    copy.load = this.load;
    copy.topology = this.topology;
    for (const [name, member] of this.members) copy.members.set(name, member);
    for (const [id, partition] of this.partitions) copy.partitions.set(id, partition);
    for (const [id, fault] of this.faults) copy.faults.set(id, fault);
    for (const [group, leader] of this.elected) copy.elected.set(group, leader);
    for (const [name, node] of this.nodes) {
      copy.nodes.set(name, {
        ...node,
        replicas: new Map(node.replicas),
        beliefs: new Map(node.beliefs),
        lost: new Set(node.lost),
      });
    }
    return copy;
  }

  /** The leader with the highest term; null: no running node leads the group. */
  leaderOf(group: number): { readonly node: string; readonly term: number } | null {
    let newest: { node: string; term: number } | null = null;
    for (const { name, replicas } of this.nodes.values()) {
      const replica = replicas.get(group);
      if (replica?.role !== 'leader' || replica.term <= (newest?.term ?? -1)) continue;
      newest = { node: name, term: replica.term };
    }
    return newest;
  }

  /**
   * The leader with the highest term that any node reports. Unlike with `leaderOf`, it may have died since.
   */
  followedLeaderOf(group: number): { readonly node: string; readonly term: number } | null {
    let newest = this.leaderOf(group);
    for (const { replicas } of this.nodes.values()) {
      const { leader = null, term = 0 } = replicas.get(group) ?? {};
      if (leader !== null && term > (newest?.term ?? -1)) newest = { node: leader, term };
    }
    return newest;
  }

  /** Sorted by name, node2 before node10. */
  get sortedNodes(): readonly ObservedNode[] {
    return [...this.nodes.values()].sort((a, b) => byNumber(a.name, b.name));
  }

  /** The nodes of each zone together. The zones are in the order of their first nodes. */
  get nodesByZone(): readonly ObservedNode[] {
    return [...Map.groupBy(this.sortedNodes, ({ name }) => this.zoneOf(name)).values()].flat();
  }

  /** Empty if the node has no zone, or if it is not known. */
  zoneOf(node: string): string {
    return this.members.get(node)?.labels.zone ?? '';
  }

  #onCondition({ node: name, condition }: ConditionEvent): void {
    const node = this.#nodeOf(name);
    // The last reports of a node can be later than its end, and must not outlast its restart.
    if (ended.includes(node.condition)) node.beliefs.clear();
    node.condition = condition;
    if (condition === 'removed') {
      this.nodes.delete(name);
      this.members.delete(name);
    }
    if (!ended.includes(condition)) return;
    node.replicas.clear();
    node.beliefs.clear();
    node.lost.clear();
    node.published = null;
  }

  #onState({ t, node, fields }: StateEvent): void {
    this.#nodeOf(node).published = fields;
    const named = fieldOf(fields, 'role')?.toLowerCase();
    const role = publishedRoles.find((each) => each === named) ?? 'none';
    const term = Number(fieldOf(fields, 'term')) || 0;
    this.apply({ t, kind: 'role', node, group: 0, role, term, leader: null });
  }

  #nodeOf(name: string): ObservedNode {
    const known = this.nodes.get(name);
    if (known !== undefined) return known;
    const node: ObservedNode = {
      name,
      condition: 'up',
      replicas: new Map(),
      beliefs: new Map(),
      lost: new Set(),
      published: null,
    };
    this.nodes.set(name, node);
    return node;
  }
}

export function outdatesHealth({ kind }: TimelineEvent): boolean {
  return kind === 'condition' || kind === 'fault';
}

function saysTheSame(known: TimelineEvent | null | undefined, event: TimelineEvent): boolean {
  return JSON.stringify({ ...known, t: 0 }) === JSON.stringify({ ...event, t: 0 });
}

/** The state after all events up to `t`. The events must be sorted by time. */
export function clusterStateAt(events: readonly TimelineEvent[], t: number): ClusterState {
  const clusterState = new ClusterState();
  for (const event of events) {
    if (event.t > t) break;
    clusterState.apply(event);
  }
  return clusterState;
}

/**
 * The fewest events that rebuild this state. When old events of a timeline are dropped, these replace them.
 */
export function eventsOfState({
  opening,
  t,
  nodes,
  faults,
  gateway,
  health,
  load,
  members,
  partitions,
  topology,
}: ClusterState): readonly TimelineEvent[] {
  if (opening === null) return [];
  return [
    { ...opening, t },
    ...[...nodes.values()].flatMap((node) => eventsOfNode(node, t)),
    ...[...faults.values(), ...members.values(), ...partitions.values()].map((event) => ({
      ...event,
      t,
    })),
    ...(gateway === null ? [] : [{ t, kind: 'gateway', ...gateway } as const]),
    ...(health === null ? [] : [{ ...health, t }]),
    ...(load === null ? [] : [{ ...load, t }]),
    ...(topology === null ? [] : [{ ...topology, t, kind: 'topology' } as const]),
  ];
}

function eventsOfNode(node: ObservedNode, t: number): readonly TimelineEvent[] {
  const { name, condition, replicas, beliefs, lost, published } = node;
  const at = { t, node: name };
  return [
    { ...at, kind: 'condition', condition },
    ...[...replicas].map(
      ([group, replica]) => ({ ...at, kind: 'role', group, ...replica }) as const,
    ),
    ...[...beliefs].map(([peer, belief]) => ({ ...at, kind: 'belief', peer, belief }) as const),
    ...[...lost].map((peer) => ({ ...at, kind: 'link', peer, isConnected: false }) as const),
    ...(published === null ? [] : [{ ...at, kind: 'state', fields: published } as const]),
  ];
}

interface Vocabulary extends Readonly<Record<Role, string>> {
  readonly term: string;
  /** For example `node1 leads in term 3`. */
  readonly leads: string;
  /** The word for the number of nodes that must agree. */
  readonly enough: string;
}

const raft: Vocabulary = {
  leader: 'leader',
  follower: 'follower',
  'pre-candidate': 'pre-candidate',
  candidate: 'candidate',
  learner: 'learner',
  none: 'none',
  term: 'term',
  leads: 'leads',
  enough: 'majority',
};

const pbft: Vocabulary = {
  ...raft,
  leader: 'primary',
  follower: 'backup',
  candidate: 'changing',
  term: 'view',
  leads: 'is the primary',
  enough: 'quorum',
};

/** Raft and PBFT use different words for the same things, so texts use those of the cluster's protocol. */
export function vocabularyOf(consensus: ConsensusName = 'raft'): Vocabulary {
  return consensus === 'pbft' ? pbft : raft;
}
