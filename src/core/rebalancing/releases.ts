// How a node gives up a replica after it was removed from the group, without losing writes with
// consistency `one` that only its journal has:
//
//   1. The journal is offered to the leader, which reports the writes that it has merged.
//   2. When the journal is empty, the replica is dropped: it can accept nothing any more.
//   3. Then the node asks to be released, so that the group keeps no tombstones for it.
//
// A learner may be removed before it knows that it was one. It has nothing to drop and would never ask,
// so the leader also reminds the nodes that the group is waiting for.

import type { AskRelease, AskStanding, NotAMember, Released } from '../messages.ts';
import { membersOf } from '../model/configuration.ts';
import type { ControlRow } from '../model/control-row.ts';
import { compareIds, controlGroup, type GroupId, type NodeId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import { desiredRow } from '../placement/partition-table.ts';
import type { RaftOutput } from '../raft/contract.ts';
import type { Durability, Outbox } from '../replicas/durability.ts';
import type { Liveness } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';

const askTicks = 20;
/** The maximum number of dots in one message. */
const dotsMax = 1024;

interface ReleasesOptions {
  readonly self: NodeId;
  readonly replicas: Replicas;
  readonly liveness: Liveness;
  readonly outbox: Outbox;
  readonly durability: Pick<Durability, 'isDropping'>;
  /** Groups that were dropped before this process started. */
  readonly dropped: readonly GroupId[];
  /** Called when the leader has merged writes from the journal. */
  readonly onMerged: (replica: Replica, answer: Released) => void;
  /** Called when the journal of a retired replica is empty. */
  readonly onDrained: (replica: Replica) => void;
}

export class Releases {
  readonly #options: ReleasesOptions;
  /** Dropped groups that have not released this node yet, and how often they were asked. */
  readonly #unreleased = new Map<GroupId, number>();
  /** The leader of each group that has last answered or reminded this node. */
  readonly #remindedBy = new Map<GroupId, NodeId>();
  #sinceAsked = 0;

  constructor(options: ReleasesOptions) {
    this.#options = options;
    for (const group of options.dropped) this.#unreleased.set(group, 0);
  }

  tick(ticks: number): void {
    this.#sinceAsked += ticks;
    if (this.#sinceAsked < askTicks) return;
    this.#sinceAsked = 0;
    for (const replica of this.#options.replicas.all) {
      this.ask(replica);
      this.#remindDeparted(replica);
    }
    for (const [group, asked] of this.#unreleased) this.#askForRelease(group, asked);
  }

  /** Offers the journal of a retired replica, or drops the replica when the journal is empty. */
  ask(replica: Replica): void {
    const { retiredTo, machine, group } = replica;
    if (retiredTo === null || machine.kind !== 'data') return;
    const pending = machine.journal.pending(dotsMax).map(({ dot }) => dot);
    if (pending.length === 0) this.#options.onDrained(replica);
    else this.#options.outbox.send(retiredTo, { kind: 'ask-release', group, pending });
  }

  /**
   * Called when a drop is durable, to start asking for the release, unless this node holds the group again
   * by now.
   */
  onDropped(group: GroupId, leader: NodeId | null = null): void {
    if (this.#options.replicas.get(group) !== undefined) return;
    if (leader !== null)
      this.#options.outbox.send(leader, { kind: 'ask-release', group, pending: [] });
    this.#unreleased.set(group, this.#unreleased.get(group) ?? 0);
  }

  onCreated(group: GroupId): void {
    this.#unreleased.delete(group);
  }

  /** Answers a former replica that asks to be released, if this node leads the group. */
  onAsk(from: NodeId, { group, pending }: AskRelease): void {
    const { replicas, outbox } = this.#options;
    const replica = replicas.get(group);
    if (replica?.machine.kind !== 'data' || !isSettled(replica)) return;
    if (membersOf(replica.raft.configuration).includes(from)) return;
    const { partition } = replica.machine;
    const merged = pending.filter((dot) => partition.hasMerged(dot));
    const released = pending.length === 0 && !partition.departed.includes(from);
    if (pending.length === 0 && !released)
      replica.proposeOnce({ kind: 'owner-released', node: from });
    outbox.send(from, { kind: 'released', group, merged, released });
  }

  onAnswer(from: NodeId, answer: Released): void {
    this.#remindedBy.set(answer.group, from);
    const replica = this.#options.replicas.get(answer.group);
    if (replica !== undefined) {
      if (replica.retiredTo === null) return;
      this.#options.onMerged(replica, answer);
      // Ask again at once only after progress, or the two nodes would exchange messages endlessly.
      if (answer.merged.length > 0) this.ask(replica);
    } else if (answer.released) this.#unreleased.delete(answer.group);
    // Wait until the drop is durable, because a crash would otherwise bring the replica back.
    else if (!this.#options.durability.isDropping(answer.group)) this.onDropped(answer.group);
  }

  /**
   * Reminds each former replica that the group still keeps tombstones for it. A node that never learned that
   * it was a member would otherwise not ask to be released.
   */
  #remindDeparted({ group, machine, raft }: Replica): void {
    if (machine.kind !== 'data' || !raft.isLeader) return;
    const { liveness, outbox } = this.#options;
    for (const node of machine.partition.departed) {
      if (node === this.#options.self || !liveness.reachable(node)) continue;
      outbox.send(node, { kind: 'released', group, merged: [], released: false });
    }
  }

  /**
   * The desired voters, and the leader that has last answered. That one is not desired if it waits for its
   * own successor, which may be down.
   */
  likelyLeaders(group: GroupId): readonly NodeId[] {
    const row = this.#options.replicas.controlRow;
    const voters = row === null ? [] : desiredRow(row, group).voters;
    const last = this.#remindedBy.get(group);
    return last === undefined || voters.includes(last) ? voters : [...voters, last];
  }

  /** Asks the members of the group one after the other; the leader answers. */
  #askForRelease(group: GroupId, asked: number): void {
    const { self, liveness, outbox } = this.#options;
    const others = this.likelyLeaders(group).filter(
      (node) => node !== self && liveness.reachable(node),
    );
    const to = others[asked % Math.max(1, others.length)];
    this.#unreleased.set(group, asked + 1);
    if (to !== undefined) outbox.send(to, { kind: 'ask-release', group, pending: [] });
  }
}

/** How often a replica that may have been removed asks whether it is still a member. */
const standingTicks = 20;
/**
 * A replica without a leader asks whether it is still a member after this long, which allows several
 * elections.
 */
const leaderlessTicksMax = 4 * limits.electionTicksMax;

interface Doubt {
  leaderlessTicks: number;
  /** The number of the open question, or null if a leader has been heard since. */
  question: number | null;
}

/** A question that waits for the proof that this node still leads. */
interface MembershipQuestion {
  readonly from: NodeId;
  readonly question: number;
}

export interface RemovalCheckOptions {
  readonly self: NodeId;
  readonly replicas: Replicas;
  readonly liveness: Liveness;
  readonly outbox: Outbox;
  readonly likelyLeaders: Releases['likelyLeaders'];
  /** Called when `leader` has said that the replica is no longer part of its group. */
  readonly onRetired: (replica: Replica, leader: NodeId, answer: NotAMember) => void;
  /** This node was removed from the cluster. */
  readonly onRemoved: () => void;
}

/**
 * Finds out whether this node was removed from a group. A replica that the desired placement does not name,
 * or that hears no leader, asks the nodes that may lead the group. Only a leader with a committed
 * configuration may answer: the entry that removed this node is then in the log of every later leader.
 *
 *   in doubt ─► ask-standing ─► not-a-member ─► retired: accepts no writes, offers its journal
 *                                                  └─► dropped: data removed, term and vote kept
 *
 * A response counts only if no leader has been heard since its question was first asked. So no entry
 * that adds this node again can have been acknowledged here in between.
 */
export class RemovalCheck {
  readonly #options: RemovalCheckOptions;
  readonly #doubts = new Map<Replica, Doubt>();
  /** The membership questions that wait until this node has confirmed its leadership, by read ticket. */
  readonly #asked = new Map<Replica, Map<number, MembershipQuestion>>();
  #nextQuestion = 1;
  #sinceAsked = 0;

  constructor(options: RemovalCheckOptions) {
    this.#options = options;
  }

  /** While a change is in progress (`isBusy`), a replica asks as soon as its own log has removed it. */
  tick(ticks: number, isBusy: boolean): void {
    this.#sinceAsked += ticks;
    const isDue = this.#sinceAsked >= standingTicks;
    for (const replica of this.#options.replicas.all) {
      if (isDue) this.#check(replica, this.#sinceAsked);
      else if (isBusy && this.#hasJustLeft(replica)) this.#check(replica, 0);
    }
    if (isDue) this.#sinceAsked = 0;
  }

  /**
   * Called when a leader sends the replica a message. It may be a member again, so pending responses no
   * longer count.
   */
  onLeaderHeard(replica: Replica): void {
    const doubt = this.#doubts.get(replica);
    if (doubt !== undefined) doubt.question = null;
    replica.retiredTo = null;
  }

  /**
   * Only a leader answers. It first confirms its leadership, as for a read: a deposed leader may not know
   * that the asking node was added again.
   */
  onAsk(from: NodeId, ask: AskStanding): void {
    const replica = this.#options.replicas.get(ask.group);
    if (replica === undefined || !this.#wasRemoved(replica, from)) return;
    const read = replica.raft.readIndex();
    if (read.kind !== 'waiting') return;
    const asked = this.#asked.get(replica) ?? new Map<number, MembershipQuestion>();
    this.#asked.set(replica, asked.set(read.ticket, { from, question: ask.question }));
    replica.touch();
  }

  onOutput(replica: Replica, { reads, lostReads }: RaftOutput): void {
    const asked = this.#asked.get(replica);
    if (asked === undefined) return;
    for (const ticket of lostReads) asked.delete(ticket);
    for (const { ticket } of reads) {
      const ask = asked.get(ticket);
      asked.delete(ticket);
      if (ask !== undefined) this.#answer(replica, ask);
    }
    if (asked.size === 0) this.#asked.delete(replica);
  }

  #answer(replica: Replica, { from, question }: MembershipQuestion): void {
    if (!this.#wasRemoved(replica, from)) return;
    const { group } = replica;
    const { term, configurationIndex: index } = replica.raft.view();
    this.#options.outbox.send(from, { kind: 'not-a-member', group, question, index, term });
  }

  /**
   * True if `node` may be told that it was removed from the group. For the control group, the node must have
   * left the cluster entirely: this message makes it exit, and other groups may still need its vote before
   * that.
   */
  #wasRemoved(replica: Replica, node: NodeId): boolean {
    if (!isSettled(replica) || membersOf(replica.raft.configuration).includes(node)) return false;
    const { machine } = replica;
    return machine.kind === 'data' || !isNamed(machine.control.row, node);
  }

  onNotAMember(from: NodeId, answer: NotAMember): void {
    const replica = this.#options.replicas.get(answer.group);
    if (replica === undefined || !this.#isCurrent(replica, answer)) return;
    if (replica.group === controlGroup) this.#options.onRemoved();
    else this.#options.onRetired(replica, from, answer);
  }

  forget(replica: Replica): void {
    this.#doubts.delete(replica);
    this.#asked.delete(replica);
  }

  #isCurrent(replica: Replica, { question, index }: NotAMember): boolean {
    if (replica.raft.isLeader || this.#doubts.get(replica)?.question !== question) return false;
    const { configurationIndex, configuration } = replica.raft.view();
    const { self } = this.#options;
    // The response still holds unless a newer configuration has added this node again. After a snapshot,
    // `configurationIndex` can be too high, so a configuration counts only if it really lists this node.
    return configurationIndex < index || !membersOf(configuration).includes(self);
  }

  #check(replica: Replica, ticks: number): void {
    const doubt = this.#doubts.get(replica) ?? { leaderlessTicks: 0, question: null };
    this.#doubts.set(replica, doubt);
    const { isLeader, leader } = replica.raft;
    doubt.leaderlessTicks = leader === null ? doubt.leaderlessTicks + ticks : 0;
    if (isLeader || (this.#isDesired(replica) && doubt.leaderlessTicks < leaderlessTicksMax))
      return;
    // A repetition keeps its number, or no response would count on a slow network.
    doubt.question ??= this.#nextQuestion++;
    const { group } = replica;
    const message = { kind: 'ask-standing', group, question: doubt.question } as const;
    for (const node of this.#whoMayLead(replica)) this.#options.outbox.send(node, message);
  }

  #hasJustLeft(replica: Replica): boolean {
    return !replica.raft.isMember && (this.#doubts.get(replica)?.question ?? null) === null;
  }

  #isDesired({ group }: Replica): boolean {
    const row = this.#options.replicas.controlRow;
    if (row === null) return true;
    const { voters, learners } = desiredRow(row, group);
    const { self } = this.#options;
    return voters.includes(self) || learners.includes(self);
  }

  #whoMayLead(replica: Replica): readonly NodeId[] {
    const { likelyLeaders, liveness, self } = this.#options;
    const nodes = new Set([
      ...membersOf(replica.raft.configuration),
      ...likelyLeaders(replica.group),
    ]);
    return [...nodes].filter((node) => node !== self && liveness.reachable(node)).sort(compareIds);
  }
}

function isNamed({ members }: ControlRow, node: NodeId): boolean {
  return members.some((member) => member.node === node);
}

/**
 * True for a leader that has applied its latest configuration, which must not be a joint one. Only then is
 * its list of members final, and its list of departed nodes complete. A committed configuration is not
 * enough, because a leader can commit an entry before it has stored and applied it.
 */
export function isSettled({ raft, appliedIndex }: Replica): boolean {
  if (!raft.isLeader) return false;
  const { configuration, configurationIndex } = raft.view();
  return configuration.votersOutgoing.length === 0 && configurationIndex <= appliedIndex;
}
