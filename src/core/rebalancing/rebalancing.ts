// How members, and with them replicas, come and go. This file connects the parts:
//
//   control group's row ─► AddressBook ─► which nodes to talk to     Moves: groups move to their place
//                      └─► ControlLeaderTasks: removals, lost nodes  Departures: members that may leave
//   replica in doubt ─► RemovalCheck ─► Releases ─► the replica is dropped
//
// Messages of this kind are only sent when every member understands them (model/control-row.ts).

import type { TentativeWrites } from '../calls/tentative-writes.ts';
import type { MemberLists as HostAddressBook, ListedMembers, NodeOptions } from '../contract.ts';
import type { NotAMember, PeerMessage } from '../messages.ts';
import { assertNever } from '../model/assert.ts';
import type { HardState } from '../model/configuration.ts';
import type { ControlRow } from '../model/control-row.ts';
import type { GroupId, LogIndex, NodeId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { RaftMessage, RaftOutput } from '../raft/contract.ts';
import type { Durability, Outbox } from '../replicas/durability.ts';
import type { ReplicaFactory } from '../replicas/factory.ts';
import { KnownMembers } from '../replicas/known-members.ts';
import type { Detector, Liveness } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';
import { ControlLeaderTasks, Departures, Moves } from './moves.ts';
import { Releases, RemovalCheck } from './releases.ts';
import { StalePlacement } from './stale-placement.ts';
export type RebalancingMessage = Extract<
  PeerMessage,
  {
    readonly kind:
      | 'address-book'
      | 'ask-standing'
      | 'not-a-member'
      | 'ask-release'
      | 'released'
      | 'report-released';
  }
>;

/**
 * After this long without a leader, a node rereads the cluster file. It is longer than several elections,
 * so a normal failover does not cause that.
 */
const leaderlessTicksMax = 4 * limits.electionTicksMax;

/** After a step of a change, the next one is expected within this time. */
const stepTicks = 50;

export interface RebalancerOptions {
  readonly node: NodeOptions;
  readonly factory: ReplicaFactory;
  readonly replicas: Replicas;
  readonly liveness: Liveness;
  readonly detector: Detector;
  readonly outbox: Outbox;
  readonly durability: Durability;
  readonly tentativeWrites: TentativeWrites;
  readonly onCreated: (replica: Replica) => void;
  readonly onDropped: (replica: Replica) => void;
  /**
   * Called when a node was removed or has a new disk, so that what is known about its messages is out of
   * date.
   */
  readonly onNodeChanged: (node: NodeId) => void;
  /** Called when this node cannot follow the placement, and so should lead no group. */
  readonly onStale: () => void;
}

export class Rebalancer {
  readonly #options: RebalancerOptions;
  readonly #addressBook: KnownMembers;
  readonly #removalCheck: RemovalCheck;
  readonly #releases: Releases;
  readonly #moves: Moves;
  readonly #stalePlacement: StalePlacement;
  readonly #departures: Departures;
  readonly #controlLeaderTasks: ControlLeaderTasks;
  /** For each retired replica, the term of the leader that retired it. */
  readonly #retiredIn = new Map<Replica, NotAMember['term']>();
  #isRemoved = false;
  #sinceStep = stepTicks;
  /** Ticks since this node last heard from a leader of the control group, or read the cluster file. */
  #leaderlessTicks = 0;

  constructor(options: RebalancerOptions) {
    this.#options = options;
    const { node, factory, tentativeWrites } = options;
    const { self, members, bounds = limits } = node;
    this.#addressBook = new KnownMembers({ self, members });
    this.#removalCheck = new RemovalCheck({
      ...options,
      self,
      likelyLeaders: (group) => this.#releases.likelyLeaders(group),
      onRetired: (replica, leader, answer) => this.#retire(replica, leader, answer),
      onRemoved: () => this.onRemoved(),
    });
    this.#releases = new Releases({
      ...options,
      self,
      dropped: factory.droppedGroups(),
      onMerged: (replica, { merged }) => tentativeWrites.settleDots(replica, merged),
      onDrained: (replica) => this.#drop(replica),
    });
    this.#moves = new Moves({ ...options, self, bounds });
    this.#stalePlacement = new StalePlacement({ ...options, addressBook: this.#addressBook });
    this.#departures = new Departures({ ...options, self });
    this.#controlLeaderTasks = new ControlLeaderTasks({ ...options, self });
  }

  /** True when this node is no longer a member of the cluster. Its process then ends. */
  get isRemoved(): boolean {
    return this.#isRemoved;
  }

  /** True while a change advances. The next steps are then taken with every heartbeat. */
  get isBusy(): boolean {
    return this.#sinceStep < stepTicks;
  }

  /** Called when something has happened that may allow the next step of a change. */
  onStep(): void {
    this.#sinceStep = 0;
  }

  /** True when takeAddressBook will return a change. */
  get hasNews(): boolean {
    return this.#addressBook.isNew;
  }

  /**
   * True if no leader has been heard for so long that the cluster file should be read again. The leader may
   * be a node that joined while this one was cut off, and this node refuses connections from unknown nodes.
   * The file is also needed to forget old removals.
   */
  get wantsMembers(): boolean {
    return this.#leaderlessTicks >= leaderlessTicksMax || this.#addressBook.isFull;
  }

  onListed(listed: ListedMembers): void {
    this.#leaderlessTicks = 0;
    this.#onMembers(this.#addressBook.onListed(listed));
  }

  takeAddressBook(): HostAddressBook | null {
    return this.#addressBook.take();
  }

  tick(ticks: number): void {
    const { replicas, liveness } = this.#options;
    const leader = replicas.control?.raft.leader ?? null;
    const hearsLeader = leader !== null && liveness.reachable(leader);
    this.#leaderlessTicks = hearsLeader ? 0 : this.#leaderlessTicks + ticks;
    const { isBusy } = this;
    // Most of a long sleep passed before the step.
    this.#sinceStep += Math.min(ticks, limits.heartbeatTicks);
    this.#controlLeaderTasks.tick(ticks);
    this.#removalCheck.tick(ticks, isBusy);
    this.#releases.tick(ticks);
    this.#moves.tick(ticks, isBusy);
    this.#departures.tick(ticks);
    this.#stalePlacement.tick(ticks);
  }

  onMessage(from: NodeId, message: RebalancingMessage): void {
    switch (message.kind) {
      case 'address-book':
        this.#onMembers(this.#addressBook.onNews(message));
        return;
      case 'ask-standing':
        this.#removalCheck.onAsk(from, message);
        return;
      case 'not-a-member':
        this.#removalCheck.onNotAMember(from, message);
        return;
      case 'ask-release':
        this.#releases.onAsk(from, message);
        return;
      case 'released':
        this.#releases.onAnswer(from, message);
        return;
      case 'report-released':
        this.#departures.onReport(message);
        return;
      default:
        assertNever(message);
    }
  }

  onPeerUp(peer: NodeId): void {
    this.onStep();
    this.#options.outbox.send(peer, this.#addressBook.news);
  }

  /** The control group's row changed. Its leader tells all nodes at once. */
  onRow(row: ControlRow, index: LogIndex): void {
    this.#onMembers(this.#addressBook.onRow(row, index));
    const { replicas, outbox, liveness } = this.#options;
    this.onStep();
    replicas.control?.raft.broadcastCommit();
    if (!this.hasNews || !replicas.control?.raft.isLeader) return;
    for (const peer of liveness.peers) outbox.send(peer, this.#addressBook.news);
  }

  onReads(replica: Replica, output: RaftOutput): void {
    this.#removalCheck.onOutput(replica, output);
  }

  /** The replica that a message is for. Creates it when a leader has added this node to the group. */
  replicaFor(group: GroupId, message: RaftMessage): Replica | null {
    const replica = this.#options.replicas.get(group) ?? this.#createFor(group, message);
    const committed = committedBy(message);
    if (replica !== null && committed !== null && message.term >= replica.raft.term) {
      this.#removalCheck.onLeaderHeard(replica);
      // Remember the leader's commit index: the replica is up to date once it has applied that far.
      // Heartbeats do not count, because their commit index is capped at what this node already has.
      if (message.kind !== 'heartbeat' && replica.provenAt === null) {
        replica.provenAt = committed;
        replica.provenInTerm = message.term;
      }
    }
    return replica;
  }

  #createFor(group: GroupId, message: RaftMessage): Replica | null {
    const { factory, durability, replicas, onCreated, outbox } = this.#options;
    // Any message of a leader creates the replica, even a heartbeat. The first append may be lost, and the
    // leader repeats it only after a heartbeat was answered.
    if (committedBy(message) === null) return null;
    const isStale = message.term < factory.promiseOf(group).term;
    if (this.#isRemoved || isStale || !factory.knows(group) || durability.isDropping(group)) {
      return null;
    }
    const replica = factory.createEmpty(group);
    replicas.add(replica);
    this.#releases.onCreated(group);
    outbox.event('replica-created', group, {});
    onCreated(replica);
    return replica;
  }

  /** Retires a replica: it accepts no more writes, and offers its journal to the leader. */
  #retire(replica: Replica, leader: NodeId, { term }: NotAMember): void {
    replica.retiredTo = leader;
    this.#retiredIn.set(replica, term);
    this.#options.tentativeWrites.offerAll(replica);
    replica.touch();
    this.#releases.ask(replica);
  }

  #drop(replica: Replica): void {
    const { factory, durability, replicas, outbox, onDropped } = this.#options;
    const { group } = replica;
    const drop = factory.drop(replica, promiseOf(replica, this.#retiredIn.get(replica)));
    // Ask for the release only once the drop is durable. Before that, a crash would bring back the replica,
    // which could accept a write.
    durability.addDrop(drop, () => this.#releases.onDropped(group, replica.retiredTo));
    replica.dropped = true;
    replicas.remove(replica);
    this.#retiredIn.delete(replica);
    this.#removalCheck.forget(replica);
    outbox.event('replica-dropped', group, { index: replica.appliedIndex });
    onDropped(replica);
  }

  /** This node was removed from the cluster. */
  onRemoved(): void {
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    const { outbox, node } = this.#options;
    outbox.event('removed-from-cluster', null, { node: node.self });
  }

  /**
   * Updates the node after the members may have changed. `newDisks` are members with a data directory that
   * was not known here. If this node leads a group that still lists one of them, it steps down, so that it
   * does not mistake the new disk's acknowledgments for those of the old one.
   */
  #onMembers(newDisks: readonly NodeId[]): void {
    if (!this.hasNews) return;
    const { liveness, detector, replicas, node, onNodeChanged } = this.#options;
    const { peers } = this.#addressBook;
    const known = new Set(liveness.peers);
    const removed = liveness.setNodes(peers);
    detector.setMembers([node.self, ...peers], newDisks);
    const added = peers.filter((peer) => !known.has(peer));
    for (const each of [...removed, ...newDisks]) onNodeChanged(each);
    for (const replica of replicas.all) {
      const { raft } = replica;
      for (const peer of [...removed, ...added]) raft.onPeerDown(peer);
      if (newDisks.some((each) => replica.members.includes(each))) raft.resign();
      replica.touch();
    }
  }
}

/** The commit index in a message of a leader; null for other messages. */
function committedBy(message: RaftMessage): LogIndex | null {
  switch (message.kind) {
    case 'append':
    case 'heartbeat':
      return message.commitIndex;
    case 'install-snapshot':
      return message.index;
    default:
      return null;
  }
}

/**
 * The term and vote to keep when a replica is dropped. A later replica of the group starts with them, so that
 * this node never votes twice in one term.
 */
function promiseOf({ raft }: Replica, retiredIn: NotAMember['term'] | undefined): HardState {
  const { term, votedFor } = raft.view();
  const isNewer = retiredIn !== undefined && retiredIn > term;
  return isNewer ? { term: retiredIn, votedFor: null } : { term, votedFor };
}
