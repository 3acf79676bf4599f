// Which node leads which group. A new cluster gets its leaders at once, because their nodes start
// campaigns without waiting for a timeout. Later a leadership is transferred to the preferred leader once
// that node has been stable for a while, and all of them are transferred before a planned stop, or when
// the disk has stalled.
//
//   together   the leader of the control group leads every partition that it holds, and as few other nodes
//              as possible lead the rest (placement/planner.ts)
//   spread     the desired placement names the leaders, evenly

import { compareIds, controlGroup, type NodeId, type Term } from '../model/ids.ts';
import { leadingOrder } from '../placement/planner.ts';
import type { PlacementTable } from '../placement/ring.ts';
import type { MemberProgress, Role } from '../raft/contract.ts';
import type { Outbox } from './durability.ts';
import { hasQuorum, type Liveness } from './liveness.ts';
import type { Replica, Replicas } from './replica.ts';

/** How long a node must have been stable before leaderships are transferred to it. */
const stableTicks = 300;
/** How often leaderships are checked for a transfer, and how many are transferred at a time. */
const transferTicks = 50;
const transfersMax = 8;
/** A transfer that fails interrupts the writes, so the wait for the next one grows, up to a minute. */
const backoffFactor = 4;
const backoffTicksMax = 6000;

/** The last attempt to return a group to its preferred leader. */
interface Attempt {
  readonly to: NodeId;
  readonly at: number;
  readonly backoffTicks: number;
}

interface Observed {
  readonly role: Role;
  readonly leader: NodeId | null;
  /** The last known leader. Unlike `leader`, it is kept while there is none. */
  readonly lastLeader: NodeId | null;
  readonly term: Term;
}

export interface LeadershipOptions {
  readonly self: NodeId;
  readonly replicas: Replicas;
  readonly liveness: Liveness;
  readonly outbox: Outbox;
}

export class PreferredLeaders {
  readonly #options: LeadershipOptions;
  readonly #observed = new WeakMap<Replica, Observed>();
  /** Replicas that this node should lead and has not campaigned for since it started. */
  readonly #toCampaign: Set<Replica>;
  /** When this node last took over a leadership from each peer. Such a peer may be shutting down. */
  readonly #tookOverAt = new Map<NodeId, number>();
  readonly #attempts = new WeakMap<Replica, Attempt>();
  /** True if a replica has given up its leadership because of the disk since the last tick. */
  #isDiskStalled = false;
  /** In ticks. */
  #now = 0;
  #sinceTransfers = 0;
  #draining = false;
  /** The cached result of `leadingOrder`, with the arguments that it was computed for. */
  #order: { table: PlacementTable; first: NodeId | null; nodes: readonly NodeId[] } = {
    table: [],
    first: null,
    nodes: [],
  };

  constructor(options: LeadershipOptions) {
    this.#options = options;
    const { replicas, self } = options;
    this.#toCampaign = new Set(
      replicas.all.filter((replica) => this.#preferredLeaderOf(replica) === self),
    );
  }

  /** True when this node leads no group that another voter could take over. */
  get drained(): boolean {
    return this.#options.replicas.all.every((replica) => this.#successorOf(replica) === null);
  }

  /** Campaigns, once after the start, for the groups that should be led here and have no leader. */
  campaign(): void {
    for (const replica of this.#toCampaign) {
      if (!hasQuorum(replica, this.#options.liveness)) continue;
      this.#toCampaign.delete(replica);
      if (replica.raft.leader !== null) continue;
      replica.raft.campaignFirst();
      replica.touch();
    }
  }

  /** True when this node should take over the group if its leader is gone. */
  isNext(replica: Replica): boolean {
    if (!this.#isTogether) return true;
    const { liveness, self } = this.#options;
    const others = replica.voters.filter((node) => liveness.reachable(node));
    return this.#firstOf(others) === self;
  }

  /** Called after the output of a replica was carried out: reports changes of the leader. */
  observe(replica: Replica): void {
    const { role, leader, term } = replica.raft;
    const before = this.#observed.get(replica);
    if (before && before.role === role && before.leader === leader && before.term === term) return;
    const lastLeader = before?.lastLeader ?? null;
    this.#observed.set(replica, { role, leader, lastLeader: leader ?? lastLeader, term });
    const { outbox, self } = this.#options;
    if (role === 'leader' && before?.role !== 'leader') {
      outbox.event('leader-elected', replica.group, { leader: self, term });
      if (lastLeader !== null) this.#tookOverAt.set(lastLeader, this.#now);
    } else if (before?.role === 'leader' && role !== 'leader') {
      outbox.event('leader-stepped-down', replica.group, { node: self, term, leader });
      this.#isDiskStalled ||= replica.raft.isDiskStalled;
    }
  }

  startDraining(): void {
    this.#draining = true;
    this.transferAll();
  }

  tick(ticks: number): void {
    this.#now += ticks;
    if (this.#toCampaign.size > 0) this.campaign();
    this.#sinceTransfers += ticks;
    // All groups share the disk. Otherwise the first write to each of them would have to find that out.
    if (this.#draining || this.#isDiskStalled) this.transferAll();
    else if (this.#sinceTransfers >= transferTicks) this.#transferToPreferred();
    this.#isDiskStalled = false;
  }

  get #isTogether(): boolean {
    return this.#options.replicas.controlRow?.settings.leaders !== 'spread';
  }

  /** The node that should lead the group, or null if that is unknown or any leader will do. */
  #preferredLeaderOf({ group }: Replica): NodeId | null {
    const { controlRow, control } = this.#options.replicas;
    const nodes = controlRow?.placement[group] ?? [];
    if (!this.#isTogether) return nodes[0] ?? null;
    return group === controlGroup
      ? (control?.raft.leader ?? this.#firstOf(nodes))
      : this.#firstOf(nodes);
  }

  /** The node among `nodes` that is most preferred as a leader. */
  #firstOf(nodes: readonly NodeId[]): NodeId | null {
    const { control, controlRow } = this.#options.replicas;
    const first = control?.raft.leader ?? null;
    const table = controlRow?.placement ?? [];
    if (table !== this.#order.table || first !== this.#order.first)
      this.#order = { table, first, nodes: leadingOrder(table, first) };
    const preferred = this.#order.nodes.find((node) => nodes.includes(node));
    return preferred ?? [...nodes].sort(compareIds)[0] ?? null;
  }

  #transferToPreferred(): void {
    this.#sinceTransfers = 0;
    // Wait until the control group's leader is known. Without it, this node may prefer other leaders than
    // the rest of the cluster.
    if (this.#isTogether && !this.#options.replicas.control?.raft.leader) return;
    let transfers = 0;
    for (const replica of this.#options.replicas.all) {
      const preferred = this.#betterLeaderOf(replica);
      if (preferred === null || !this.#beginAttempt(replica, preferred.node)) continue;
      // A node whose disk or network is slow catches up too, so it first has to be quick with a new entry.
      if (preferred.prompt) replica.raft.transferLeadership(preferred.node);
      else replica.raft.probeMembers();
      replica.touch();
      transfers += 1;
      if (transfers === transfersMax) return;
    }
  }

  /** Returns false if the last attempt was too recent, unless the node has reconnected since. */
  #beginAttempt(replica: Replica, to: NodeId): boolean {
    const last = this.#attempts.get(replica);
    const age = this.#now - (last?.at ?? 0);
    const isRepeated =
      last?.to === to && age < Math.min(this.#options.liveness.wellTicks(to), 2 * backoffTicksMax);
    if (isRepeated && age < last.backoffTicks) return false;
    const backoffTicks = isRepeated
      ? Math.min(backoffTicksMax, backoffFactor * last.backoffTicks)
      : transferTicks;
    this.#attempts.set(replica, { to, at: this.#now, backoffTicks });
    return true;
  }

  /** The preferred leader of a group that is led here, if it has caught up. */
  #betterLeaderOf(replica: Replica): MemberProgress | null {
    if (!replica.raft.isLeader) return null;
    const preferred = this.#preferredLeaderOf(replica);
    if (preferred === null || preferred === this.#options.self) return null;
    if (!replica.raft.configuration.voters.includes(preferred)) return null;
    if (!this.#isStable(preferred)) return null;
    const members = replica.raft.progressOf();
    // While a voter receives a snapshot, commits may wait for the preferred node, so that even a stalled disk
    // looks prompt. A new leader would also start the snapshot again.
    const isReceiving = ({ node, mode, learner }: MemberProgress) =>
      mode === 'snapshot' && !learner && this.#options.liveness.reachable(node);
    if (members.some(isReceiving)) return null;
    const progress = members.find(({ node }) => node === preferred);
    return progress?.caughtUp ? progress : null;
  }

  #isStable(node: NodeId): boolean {
    const tookOverAt = this.#tookOverAt.get(node) ?? Number.NEGATIVE_INFINITY;
    const ticks = Math.min(this.#options.liveness.wellTicks(node), this.#now - tookOverAt);
    return ticks >= stableTicks;
  }

  transferAll(): void {
    for (const replica of this.#options.replicas.all) {
      const successor = this.#successorOf(replica);
      if (successor === null) continue;
      replica.raft.transferLeadership(successor);
      replica.touch();
    }
  }

  /**
   * The reachable voter that should take over from this node; null when this node does not lead the
   * group or is its only voter. Voters that can take over at once come first.
   */
  #successorOf(replica: Replica): NodeId | null {
    if (!replica.raft.isLeader) return null;
    const { self, liveness } = this.#options;
    const { voters } = replica.raft.configuration;
    const others = replica.raft
      .progressOf()
      .filter(({ node }) => node !== self && voters.includes(node) && liveness.reachable(node))
      .sort((a, b) => b.matchIndex - a.matchIndex);
    const { commitIndex } = replica.raft.view();
    const upToDate = others.filter(({ matchIndex }) => matchIndex >= commitIndex);
    const prompt = upToDate.filter((member) => member.prompt);
    const best = (prompt.length > 0 ? prompt : upToDate).map(({ node }) => node);
    return (this.#isTogether ? this.#firstOf(best) : best[0]) ?? others[0]?.node ?? null;
  }
}
