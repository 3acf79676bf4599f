// Which node leads which group. A new cluster gets its leaders at once, because their nodes start
// campaigns without waiting for a timeout. Later a leadership is transferred to the preferred leader once
// that node has been stable for a while, and all of them are transferred before a planned stop, or when
// the disk has stalled. placement/leaders.ts says which node is preferred.

import type { NodeId, Term } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import { LeaderPreference } from '../placement/leaders.ts';
import type { MemberProgress, Role } from '../raft/contract.ts';
import type { Outbox } from './durability.ts';
import { hasQuorum, type Liveness } from './liveness.ts';
import type { Replica, Replicas } from './replica.ts';

/** How long a node that was lost must have been back before leaderships are transferred to it. */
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
  #knownPreference = new LeaderPreference(null, null);

  constructor(options: LeadershipOptions) {
    this.#options = options;
    const { replicas, self } = options;
    this.#toCampaign = new Set(
      replicas.all.filter((replica) => this.#preference.leaderOf(replica.group) === self),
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
    if (!this.#preference.isTogether) return true;
    const { liveness, self } = this.#options;
    const others = replica.voters.filter((node) => liveness.reachable(node));
    return this.#preference.firstOf(others) === self;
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

  /** During a change (`isBusy`), it checks more often, because a command waits for the leaders. */
  tick(ticks: number, isBusy = false): void {
    this.#now += ticks;
    if (this.#toCampaign.size > 0) this.campaign();
    this.#sinceTransfers += ticks;
    const checkTicks = isBusy ? limits.heartbeatTicks : transferTicks;
    // All groups share the disk. Otherwise the first write to each of them would have to find that out.
    if (this.#draining || this.#isDiskStalled) this.transferAll();
    else if (this.#sinceTransfers >= checkTicks) this.#transferToPreferred();
    this.#isDiskStalled = false;
  }

  get #preference(): LeaderPreference {
    const { control, controlRow } = this.#options.replicas;
    const leader = control?.raft.leader ?? null;
    const known = this.#knownPreference;
    if (known.row !== controlRow || known.controlLeader !== leader)
      this.#knownPreference = new LeaderPreference(controlRow, leader);
    return this.#knownPreference;
  }

  #transferToPreferred(): void {
    this.#sinceTransfers = 0;
    // Wait until the control group's leader is known. Without it, this node may prefer other leaders than
    // the rest of the cluster.
    if (this.#preference.isTogether && !this.#options.replicas.control?.raft.leader) return;
    let transfers = 0;
    for (const replica of this.#options.replicas.all) {
      const preferred = this.#betterLeaderOf(replica);
      if (preferred === null || !this.#beginAttempt(replica, preferred.node)) continue;
      // A node whose disk or network is slow catches up too, so it first has to be quick with a new entry.
      if (preferred.prompt) replica.raft.transferLeadership(preferred.node);
      else replica.raft.probeMembers();
      replica.touch();
      transfers += 1;
      if (transfers < transfersMax) continue;
      // There may be more, and a command may be waiting for them.
      this.#sinceTransfers = transferTicks - limits.heartbeatTicks;
      return;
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
    const preferred = this.#preference.leaderOf(replica.group);
    if (preferred === null || preferred === this.#options.self) return null;
    if (!replica.raft.configuration.voters.includes(preferred)) return null;
    if (!this.#isStable(preferred) || this.#canMove(replica)) return null;
    const members = replica.raft.progressOf();
    // While a voter receives a snapshot, commits may wait for the preferred node, so that even a stalled disk
    // looks prompt. A new leader would also start the snapshot again.
    const isReceiving = ({ node, mode, learner }: MemberProgress) =>
      mode === 'snapshot' && !learner && this.#options.liveness.reachable(node);
    if (members.some(isReceiving)) return null;
    const progress = members.find(({ node }) => node === preferred);
    return progress?.caughtUp ? progress : null;
  }

  /** The preferred leader may not reach a new replica that this node reaches, so the move comes first. */
  #canMove({ group, voters }: Replica): boolean {
    const { replicas, liveness } = this.#options;
    const wanted = replicas.controlRow?.placement[group] ?? [];
    return wanted.some((node) => !voters.includes(node) && liveness.reachable(node));
  }

  #isStable(node: NodeId): boolean {
    const tookOverAt = this.#tookOverAt.get(node) ?? Number.NEGATIVE_INFINITY;
    return (
      this.#options.liveness.isSteady(node, stableTicks) && this.#now - tookOverAt >= stableTicks
    );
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
    return (
      (this.#preference.isTogether ? this.#preference.firstOf(best) : best[0]) ??
      others[0]?.node ??
      null
    );
  }
}
