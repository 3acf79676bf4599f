// Invariants of elections: who may become leader, and when a leader must step down.

import type { Input, Ready } from '../../../core/contract.ts';
import { type Configuration, majority } from '../../../core/model/configuration.ts';
import type { GroupId, NodeId, StorageId, Term } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import type { Recovered } from '../../../core/model/records.ts';
import type { RequestVote } from '../../../core/raft/contract.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import { type ConfigurationRules, type VoterDisks, votingSets } from './configurations.ts';
import type { Removals } from './member-rules.ts';
import type { Invariant, ReplicaChange, ReplicaView } from './observations.ts';

/** Two machines may have the same name, so the disk identifies a leader. */
type Leader = Pick<MachineView, 'name' | 'storageId'>;

/**
 * Election Safety (Raft paper, figure 3 and section 5.2): there is at most one leader in a term. A
 * node is a leader if it says so, or if it sends what only a leader sends.
 */
export class ElectionSafety implements Invariant {
  readonly #leaders = new DefaultMap<GroupId, Map<Term, Leader>>(() => new Map());

  onView(machine: MachineView, { group }: ReplicaView, { now }: ReplicaChange): void {
    if (now.role === 'leader') this.#onLeader(group, now.term, machine);
  }

  onReady(machine: MachineView, { messages }: Ready): void {
    for (const { message } of messages) {
      if (message.kind !== 'group') continue;
      const { kind, term } = message.message;
      const isFromLeader = kind === 'append' || kind === 'heartbeat' || kind === 'install-snapshot';
      if (isFromLeader) this.#onLeader(message.group, term, machine);
    }
  }

  #onLeader(group: GroupId, term: Term, { name, storageId }: Leader): void {
    const leaders = this.#leaders.get(group);
    const known = leaders.get(term);
    if (known === undefined) leaders.set(term, { name, storageId });
    else if (known.storageId !== storageId) {
      const facts = `group ${group}: both ${known.name} and ${name} led term ${term}`;
      throw new Violation('election-safety', facts, { group });
    }
  }
}

/**
 * A node votes for at most one candidate in a term (Raft paper, section 5.2), even across restarts.
 * This is checked for the votes that it sends, for the vote that it finds on its disk, and for the
 * vote that it holds while it runs. A candidate votes for itself.
 */
export class OneVotePerTerm implements Invariant {
  /** By `disk group term`. A node that drops its replica of a group must keep its vote. */
  readonly #votes = new Map<string, NodeId>();

  onStart(machine: MachineView, { groups }: Recovered): void {
    for (const { group, hardState } of groups) {
      this.#vote(machine, group, { term: hardState.term, candidate: hardState.votedFor });
    }
  }

  onView({ name }: MachineView, { group }: ReplicaView, { before, now }: ReplicaChange): void {
    if (before === null || before.term !== now.term || before.votedFor === null) return;
    if (now.votedFor === before.votedFor) return;
    const facts =
      `group ${group}: ${name} changed its vote in term ${now.term} from ${before.votedFor} ` +
      `to ${now.votedFor ?? 'none'}`;
    throw new Violation('one-vote-per-term', facts, { group });
  }

  onReady(machine: MachineView, { messages }: Ready): void {
    for (const { to, message } of messages) {
      if (message.kind !== 'group') continue;
      const { kind, term } = message.message;
      if (kind === 'vote' && message.message.granted && !message.message.pre) {
        this.#vote(machine, message.group, { term, candidate: to });
      } else if (kind === 'request-vote' && !message.message.pre) {
        this.#vote(machine, message.group, { term, candidate: machine.name });
      }
    }
  }

  #vote(
    { name: voter, storageId }: MachineView,
    group: GroupId,
    { term, candidate }: { term: Term; candidate: NodeId | null },
  ): void {
    if (candidate === null) return;
    const key = `${storageId} ${group} ${term}`;
    const known = this.#votes.get(key);
    if (known === undefined) this.#votes.set(key, candidate);
    else if (known !== candidate) {
      const facts = `group ${group}: ${voter} voted for both ${known} and ${candidate} in term ${term}`;
      throw new Violation('one-vote-per-term', facts, { group });
    }
  }
}

/**
 * A leader has the votes of a majority of the configuration in its log (Ongaro's thesis, section
 * 4.1), and each vote comes from the disk that became this voter.
 */
export class ElectedByVoters implements Invariant {
  readonly #configurations: ConfigurationRules;
  readonly #voterDisks: VoterDisks;
  readonly #removals: Removals;
  /** By `group term candidate`: the voters and their disks. */
  readonly #votes = new DefaultMap<string, Map<NodeId, StorageId>>(() => new Map());

  constructor(by: {
    readonly configurations: ConfigurationRules;
    readonly voterDisks: VoterDisks;
    readonly removals: Removals;
  }) {
    this.#configurations = by.configurations;
    this.#voterDisks = by.voterDisks;
    this.#removals = by.removals;
  }

  onReady({ name, storageId }: MachineView, { messages }: Ready): void {
    for (const { to, message } of messages) {
      if (message.kind !== 'group') continue;
      const { kind, term } = message.message;
      if (kind !== 'vote' || message.message.pre || !message.message.granted) continue;
      this.#votes.get(`${message.group} ${term} ${to}`).set(name, storageId);
    }
  }

  onView(machine: MachineView, { group, raft }: ReplicaView, { before, now }: ReplicaChange): void {
    if (now.role !== 'leader') return;
    if (before?.role === 'leader' && before.term === now.term) return;
    const { name, storageId } = machine;
    const votes = new Map(this.#votes.get(`${group} ${now.term} ${name}`)).set(name, storageId);
    const current = this.#configurations.current(group, raft);
    if (current === null) return;
    // Accept a majority of the previous configuration too, because a new leader may leave a joint
    // configuration in the same step in which it is elected.
    const isItsOwn = raft.termAt(current.index) === now.term;
    const last = isItsOwn ? this.#configurations.before(group, raft, current.index) : null;
    const why = [current, ...(last === null ? [] : [last])].map(({ configuration }) =>
      this.#missingVotes(group, configuration, votes),
    );
    if (why.includes(null)) return;
    const facts = `group ${group}: ${name} leads term ${now.term}, but ${why[0]}`;
    throw new Violation('elected-by-voters', facts, { group });
  }

  #missingVotes(
    group: GroupId,
    configuration: Configuration,
    votes: ReadonlyMap<NodeId, StorageId>,
  ): string | null {
    for (const set of votingSets(configuration)) {
      const yes = set.filter((node) => {
        const storageId = votes.get(node);
        if (storageId === undefined || this.#removals.isRemoved(storageId)) return false;
        return this.#voterDisks.has(group, node, storageId);
      });
      if (yes.length >= majority(set.length)) continue;
      return `only ${yes.join(', ') || 'none'} of ${set.join(', ')} voted for it`;
    }
    return configuration.voters.length > 0 ? null : 'its configuration has no voters';
  }
}

interface Heard {
  readonly leader: NodeId;
  /** When the node last heard from the leader, in its own ticks. */
  readonly at: number;
}

interface Listener {
  /** Peers to which the connection is broken. */
  readonly lost: Set<NodeId>;
  ticks: number;
  readonly heard: Map<GroupId, Heard>;
  /**
   * By `group candidate term`: the live leader that obliges the node to refuse this pre-vote. Null if the
   * node may grant it, because a copy of the request arrived while there was no live leader.
   */
  readonly refused: Map<string, NodeId | null>;
}

/**
 * A live leader is not disrupted (Ongaro's thesis, sections 4.2.3 and 9.6): a node grants no
 * pre-vote while it leads, or has heard from its leader within the minimum election timeout.
 * Otherwise a node with a bad connection could depose a leader that all the others can reach.
 */
export class UndisruptedLeader implements Invariant {
  readonly #listeners = new Map<NodeId, Listener>();

  onStart({ name }: MachineView): void {
    this.#listeners.set(name, { ticks: 0, heard: new Map(), refused: new Map(), lost: new Set() });
  }

  onInput(machine: MachineView, input: Input): void {
    const listener = this.#listeners.get(machine.name);
    if (listener === undefined) return;
    if (input.kind === 'tick') listener.ticks += input.ticks;
    // Track broken connections. A leader whose connection broke may be dead, so an election may start at
    // once, even if messages from that leader still arrive.
    if (input.kind === 'peer-up') listener.lost.delete(input.peer);
    if (input.kind === 'peer-down') listener.lost.add(input.peer);
    if (input.kind === 'peer-up' || input.kind === 'peer-down') forget(listener, input.peer);
    if (input.kind !== 'message' || input.message.kind !== 'group') return;
    const { group, message } = input.message;
    const { from } = input;
    if (message.kind !== 'request-vote' && listener.lost.has(from)) return;
    switch (message.kind) {
      case 'append':
      case 'heartbeat':
      case 'install-snapshot':
        // A late copy from an earlier term of the same leader is rejected (Raft paper, section 5.1).
        if (message.term < (machine.node?.replica(group)?.raft.term ?? 0)) return;
        listener.heard.set(group, { leader: from, at: listener.ticks });
        return;
      case 'request-vote':
        this.#onRequest(machine, listener, { group, from, message });
        return;
      default:
    }
  }

  onReady({ name }: MachineView, { messages, addressBook }: Ready): void {
    const listener = this.#listeners.get(name);
    if (listener === undefined) return;
    const { refused } = listener;
    // A new address book means that the members have changed, which resets the node's connections. So forget
    // when the node last heard from its leaders.
    if (addressBook !== null) listener.heard.clear();
    for (const { to, message } of addressBook === null && refused.size > 0 ? messages : []) {
      if (message.kind !== 'group' || message.message.kind !== 'vote') continue;
      const { granted, pre, term } = message.message;
      const leader = refused.get(nameOf(message.group, to, term));
      if (!granted || !pre || !leader) continue;
      throw new Violation(
        'undisturbed-leader',
        `group ${message.group}: ${name} would vote for ${to} in term ${term}, although it has ` +
          `just heard from its leader ${leader}`,
        { group: message.group },
      );
    }
    if (refused.size > 0) refused.clear();
  }

  /**
   * Records whether a pre-vote must be refused. This runs before the node handles the request, so it sees the
   * same leader as the node does when it decides.
   */
  #onRequest(
    { name, node }: MachineView,
    listener: Listener,
    { group, from, message }: { group: GroupId; from: NodeId; message: RequestVote },
  ): void {
    if (!message.pre) return;
    const leader = node?.replica(group)?.raft.leader ?? null;
    const heard = listener.heard.get(group);
    const isRecent =
      heard?.leader === leader && listener.ticks - heard.at < limits.electionTicksMin;
    const forbids = leader === name || isRecent ? leader : null;
    const poll = nameOf(group, from, message.term);
    const { refused } = listener;
    refused.set(poll, refused.get(poll) === null ? null : forbids);
  }
}

function forget({ heard, refused }: Listener, leader: NodeId): void {
  for (const [group, each] of heard) if (each.leader === leader) heard.delete(group);
  for (const [poll, disturbed] of refused) if (disturbed === leader) refused.delete(poll);
}

function nameOf(group: GroupId, candidate: NodeId, term: number): string {
  return `${group} ${candidate} ${term}`;
}

/**
 * How long a leader may go without hearing from a majority, in its own ticks. It checks at every heartbeat.
 */
const silenceTicksMax = 2 * limits.electionTicksMax;

interface Leadership {
  readonly term: Term;
  /** The voters of the current configuration: a majority of each set must respond. */
  sets: readonly NodeId[][];
  ticks: number;
  /** When each voter was last heard, in ticks of this leadership. */
  readonly heardAt: Map<NodeId, number>;
}

/**
 * A leader steps down when no majority has answered it for an election timeout (CheckQuorum;
 * thesis, section 6.2). Otherwise a leader that can send but not receive would prevent the election
 * of another one.
 */
export class CheckQuorum implements Invariant {
  readonly #leaderships = new DefaultMap<NodeId, Map<GroupId, Leadership>>(() => new Map());

  onView({ name }: MachineView, { group }: ReplicaView, { before, now }: ReplicaChange): void {
    const leaderships = this.#leaderships.get(name);
    if (now.role !== 'leader') {
      leaderships.delete(group);
      return;
    }
    const { term, configuration } = now;
    const known = leaderships.get(group);
    if (known?.term === term && before?.configuration === configuration) return;
    const sets = votingSets(configuration);
    if (known?.term === term) onConfiguration(known, sets);
    else leaderships.set(group, { term, sets, ticks: 0, heardAt: new Map() });
  }

  onInput(machine: MachineView, input: Input): void {
    const leaderships = this.#leaderships.get(machine.name);
    if (input.kind === 'message' && input.message.kind === 'group') {
      const leadership = leaderships.get(input.message.group);
      leadership?.heardAt.set(input.from, leadership.ticks);
    } else if (input.kind === 'tick') {
      for (const [group, leadership] of leaderships) this.#onTick(machine, group, leadership);
    }
  }

  /** A leader can go quiet and wake up between two ticks. Only its heartbeats show that. */
  onReady({ name }: MachineView, { messages }: Ready): void {
    for (const { message } of messages) {
      if (message.kind !== 'group' || message.message.kind !== 'heartbeat') continue;
      const leadership = this.#leaderships.get(name).get(message.group);
      if (leadership !== undefined && message.message.quiesce) restartTimer(leadership);
    }
  }

  onReplicaDropped({ name }: MachineView, group: GroupId): void {
    this.#leaderships.get(name).delete(group);
  }

  onEnd({ name }: MachineView): void {
    this.#leaderships.delete(name);
  }

  /**
   * Advances the leader's timer by one tick, and checks that it has heard from a majority recently. An input
   * that reports several ticks at once still counts as one.
   */
  #onTick({ name, node }: MachineView, group: GroupId, leadership: Leadership): void {
    const raft = node?.replica(group)?.raft;
    if (!raft?.isLeader || raft.isQuiet) {
      restartTimer(leadership);
      return;
    }
    leadership.ticks += 1;
    const oldest = leadership.ticks - silenceTicksMax;
    if (oldest <= 0) return;
    for (const set of leadership.sets) {
      const heard = set.filter(
        (voter) => voter === name || (leadership.heardAt.get(voter) ?? 0) > oldest,
      );
      if (heard.length >= majority(set.length)) continue;
      throw new Violation(
        'check-quorum',
        `group ${group}: ${name} still leads term ${leadership.term}, although only ` +
          `${heard.join(', ')} of ${set.join(', ')} sent anything to it for ${silenceTicksMax} ticks`,
        { group },
      );
    }
  }
}

/**
 * Restarts the leader's timeout if the voters have changed. The new majority may need a voter that has been
 * silent for a long time, and the leader gets a full timeout to hear from it.
 */
function onConfiguration(leadership: Leadership, sets: readonly NodeId[][]): void {
  if (JSON.stringify(sets) === JSON.stringify(leadership.sets)) return;
  for (const node of sets.flat()) leadership.heardAt.set(node, leadership.ticks);
  leadership.sets = sets;
}

function restartTimer(leadership: Leadership): void {
  leadership.ticks = 0;
  leadership.heardAt.clear();
}
