// What a leader may send to the members of its group, and what they may acknowledge. DurableBeforeSent
// checks that the acknowledged data is on disk.

import type { Input, Ready } from '../../../core/contract.ts';
import type { GroupMessage, NotAMember } from '../../../core/messages.ts';
import { assertNever } from '../../../core/model/assert.ts';
import { isSame } from '../../../core/model/configuration.ts';
import type { GroupId, LogIndex, NodeId, Term } from '../../../core/model/ids.ts';
import type { Append, InstallSnapshot, RaftMessage } from '../../../core/raft/contract.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { type InvariantName, Violation } from '../outcome.ts';
import type { Commits } from './commits.ts';
import { type ConfigurationRules, membersOf } from './configurations.ts';
import type { Invariant, ReplicaChange, ReplicaView } from './observations.ts';

type Raft = ReplicaView['raft'];

const leaderKinds = ['append', 'heartbeat', 'install-snapshot', 'timeout-now'] as const;
type LeaderMessage = Extract<RaftMessage, { readonly kind: (typeof leaderKinds)[number] }>;

function isFromLeader(message: RaftMessage): message is LeaderMessage {
  return (leaderKinds as readonly string[]).includes(message.kind);
}

function forbidden(
  invariant: InvariantName,
  { name }: MachineView,
  { to, group, message: { kind, term } }: GroupMessage & { readonly to: NodeId },
  objection: string,
): Violation {
  const facts = `group ${group}: ${name} sent ${kind} of term ${term} to ${to}, although ${objection}`;
  return new Violation(invariant, facts, { group });
}

interface Leadership {
  readonly group: GroupId;
  readonly term: Term;
  readonly raft: Raft;
  /** The highest index that each member has acknowledged in this term. */
  readonly acknowledged: Map<NodeId, number>;
}

/**
 * Only the leader of a term sends entries, heartbeats and snapshots, or hands over its leadership,
 * and it stops when it steps down (Raft paper, figure 2). It sends only entries of its log and
 * committed snapshots, and no commit index above its own. A heartbeat carries no check of the log, so
 * its commit index is also limited to what the receiver has acknowledged.
 */
export class LeaderMessages implements Invariant {
  readonly #commits: Commits;
  readonly #configurations: ConfigurationRules;
  /**
   * The leaderships that each node has held since its last Ready. A leader's messages are never held back
   * for a later Ready.
   */
  readonly #leaderships = new DefaultMap<MachineView, Leadership[]>(() => []);
  /** The groups in which the next input may make a node the leader. */
  readonly #campaigns = new DefaultMap<MachineView, Set<GroupId>>(() => new Set());

  constructor(commits: Commits, configurations: ConfigurationRules) {
    this.#commits = commits;
    this.#configurations = configurations;
  }

  onStart(machine: MachineView): void {
    this.#leaderships.delete(machine);
    this.#campaigns.delete(machine);
  }

  /**
   * Looks for a new leadership after every step. A node can win an election and step down again before its
   * next Ready, and that leadership would otherwise go unnoticed.
   */
  onStepped(machine: MachineView): void {
    for (const group of this.#campaigns.get(machine)) this.#observe(machine, group);
  }

  onInput(machine: MachineView, input: Input): void {
    if (input.kind !== 'message' || input.message.kind !== 'group') return;
    const { group, message } = input.message;
    if (message.kind === 'vote') this.#campaigns.get(machine).add(group);
    const isAck =
      message.kind === 'snapshot-ack' || (message.kind === 'appended' && message.success);
    if (!isAck) return;
    const acknowledged = this.#leadership(machine, group, message.term)?.acknowledged;
    acknowledged?.set(input.from, Math.max(message.index, acknowledged.get(input.from) ?? 0));
  }

  onView(machine: MachineView, { group }: ReplicaView, { before, now }: ReplicaChange): void {
    if (before?.role !== now.role || before.term !== now.term) this.#observe(machine, group);
  }

  onReady(machine: MachineView, { messages }: Ready): void {
    for (const { to, message } of messages) {
      if (message.kind === 'not-a-member') this.#checkRemoval(machine, to, message);
      if (message.kind !== 'group' || !isFromLeader(message.message)) continue;
      const leadership = this.#leadership(machine, message.group, message.message.term);
      const objection =
        leadership === undefined
          ? 'it does not lead that term'
          : this.#objection(leadership, to, message.message);
      if (objection === null) continue;
      throw forbidden('leader-message', machine, { to, ...message }, objection);
    }
    const leaderships = this.#leaderships.get(machine);
    if (!leaderships.every(isLeading))
      this.#leaderships.set(machine, leaderships.filter(isLeading));
  }

  #observe(machine: MachineView, group: GroupId): void {
    const raft = machine.node?.replica(group)?.raft;
    if (raft?.role === 'candidate') this.#campaigns.get(machine).add(group);
    else this.#campaigns.get(machine).delete(group);
    if (raft?.role !== 'leader' || this.#leadership(machine, group, raft.term)) return;
    this.#leaderships.get(machine).push({ group, term: raft.term, raft, acknowledged: new Map() });
  }

  #leadership(machine: MachineView, group: GroupId, term: Term): Leadership | undefined {
    return this.#leaderships
      .get(machine)
      .find((each) => each.group === group && each.term === term);
  }

  #objection(leadership: Leadership, to: NodeId, message: LeaderMessage): string | null {
    const { group, raft, acknowledged } = leadership;
    const { commitIndex } = raft.view();
    const claimed = committedBy(message);
    if (claimed > commitIndex) return `its commit index is ${commitIndex}, not ${claimed}`;
    const held = acknowledged.get(to) ?? 0;
    switch (message.kind) {
      case 'append':
        // Compare the sent entries with the sender's log only if the sender is still in the message's term.
        // In a later term, a new leader may have overwritten that log.
        return raft.term === message.term ? foreignEntry(raft, message) : null;
      case 'heartbeat':
        return claimed > held ? `${to} has acknowledged index ${held}, not ${claimed}` : null;
      case 'install-snapshot':
        return this.#wrongSnapshot(group, message);
      case 'timeout-now':
        // A leader may hand over only to a node that has acknowledged all committed entries. The exception is
        // a leader that has already stepped down: one that was removed from the group does not wait.
        if (!isLeading(leadership) || held >= commitIndex) return null;
        return `${to} has acknowledged only index ${held} of ${commitIndex}`;
      default:
        return assertNever(message);
    }
  }

  #wrongSnapshot(group: GroupId, snapshot: InstallSnapshot): string | null {
    const { index, snapshotTerm, configuration } = snapshot;
    const term = this.#commits.of(group).at(index)?.entry.term ?? snapshotTerm;
    if (term !== snapshotTerm) return `index ${index} is of term ${term}, not ${snapshotTerm}`;
    const committed = this.#configurations.committedAt(group, index) ?? configuration;
    return isSame(committed, configuration) ? null : `index ${index} has another configuration`;
  }

  /**
   * Checks that the removal is committed, because the receiver drops its replica
   * (docs/internals/decisions/008, rule 5).
   */
  #checkRemoval({ name }: MachineView, to: NodeId, { group, index }: NotAMember): void {
    const isCommitted = index <= this.#commits.of(group).last;
    const members = membersOf(this.#configurations.committedAt(group, index));
    if (isCommitted && !members.includes(to)) return;
    throw new Violation(
      'leader-message',
      `group ${group}: ${name} sent not-a-member to ${to}, although no configuration without it ` +
        `is committed at index ${index}`,
      { group },
    );
  }
}

function isLeading({ raft, term }: Leadership): boolean {
  return raft.role === 'leader' && raft.term === term;
}

/** The index up to which the receiver may regard the log as committed. */
function committedBy(message: LeaderMessage): number {
  if (message.kind === 'timeout-now') return 0;
  return message.kind === 'install-snapshot' ? message.index : message.commitIndex;
}

function foreignEntry(raft: Raft, { prevIndex, prevTerm, entries }: Append): string | null {
  if (entries.some(({ index }, at) => index !== prevIndex + 1 + at)) {
    return `the entries do not follow index ${prevIndex}`;
  }
  const missing = [{ index: prevIndex, term: prevTerm }, ...entries].find(
    (each) => !has(raft, each),
  );
  return missing ? `its log has no entry of term ${missing.term} at index ${missing.index}` : null;
}

/**
 * Does the log contain this entry? Compacted entries count: they are committed, and Commits has compared
 * them.
 */
function has(raft: Raft, { index, term }: { index: LogIndex; term: Term }): boolean {
  const found = raft.termAt(index);
  return found === undefined ? index < raft.view().start.index : found === term;
}

/** What a replica has received from the leader of one term. */
interface Received {
  readonly term: Term;
  /** The leader's term at each index where an append or a snapshot ended. */
  readonly ends: Map<LogIndex, Term>;
  /** The number of chunks of each snapshot, by its index. */
  readonly chunks: Map<LogIndex, number>;
  readRound: number;
}

/**
 * A member acknowledges an index only if its log matches the leader's there (Raft paper, section
 * 5.3), so it must have checked, truncated and appended, or installed the snapshot. It confirms only
 * reads that the leader of its term has asked about, and reports as applied only what it has applied.
 */
export class Acknowledgments implements Invariant {
  readonly #received = new DefaultMap<MachineView, Map<GroupId, Received>>(() => new Map());

  onStart(machine: MachineView): void {
    this.#received.delete(machine);
  }

  onInput(machine: MachineView, input: Input): void {
    if (input.kind !== 'message' || input.message.kind !== 'group') return;
    const { group, message } = input.message;
    // Skip messages from a term before the replica's own. The highest term received so far would be the wrong
    // limit: a node without a replica may ignore a leader, and later follow one of a lower term.
    const ownTerm = machine.node?.replica(group)?.raft.term ?? 0;
    if (!isFromLeader(message) || message.term < ownTerm) return;
    const groups = this.#received.get(machine);
    let received = groups.get(group);
    if (received?.term !== message.term) {
      received = { term: message.term, ends: new Map(), chunks: new Map(), readRound: 0 };
      groups.set(group, received);
    }
    receive(received, message);
  }

  onReady(machine: MachineView, { messages }: Ready): void {
    for (const { to, message: envelope } of messages) {
      if (envelope.kind !== 'group' || isFromLeader(envelope.message)) continue;
      const { group, message } = envelope;
      const replica = machine.node?.replica(group);
      // Skip the message if the replica has moved to another term while the message waited for a disk write.
      // The log may have changed since then, so the message cannot be checked against it.
      if (replica?.raft.term !== message.term) continue;
      const received = this.#received.get(machine).get(group);
      const objection = falseClaim(
        replica,
        message,
        received?.term === message.term ? received : null,
      );
      if (objection === null) continue;
      throw forbidden('acknowledgement', machine, { to, ...envelope }, objection);
    }
  }
}

function receive(received: Received, message: LeaderMessage): void {
  if (message.kind === 'append') {
    const last = message.entries.at(-1);
    received.ends.set(last?.index ?? message.prevIndex, last?.term ?? message.prevTerm);
  } else if (message.kind === 'install-snapshot') {
    received.ends.set(message.index, message.snapshotTerm);
    received.chunks.set(message.index, message.chunks);
  } else if (message.kind === 'heartbeat') {
    received.readRound = Math.max(received.readRound, message.readRound);
  }
}

function falseClaim(
  { raft, appliedIndex }: ReplicaView,
  message: RaftMessage,
  received: Received | null,
): string | null {
  if ('appliedIndex' in message && message.appliedIndex > appliedIndex) {
    return `it has applied index ${appliedIndex}, not ${message.appliedIndex}`;
  }
  switch (message.kind) {
    case 'appended':
      return message.success ? mismatch(raft, message.index, received) : null;
    case 'snapshot-ack': {
      const isComplete = message.nextChunk >= (received?.chunks.get(message.index) ?? 0);
      return isComplete ? mismatch(raft, message.index, received) : null;
    }
    case 'heartbeat-ack':
      if (message.readRound <= (received?.readRound ?? 0)) return null;
      return `the leader of that term has not begun read round ${message.readRound}`;
    default:
      return null;
  }
}

function mismatch(raft: Raft, index: LogIndex, received: Received | null): string | null {
  const own = raft.termAt(index);
  const leaders = received?.ends.get(index);
  if (own !== undefined && own === leaders) return null;
  // Accept an index that the replica has compacted. Compacted entries are committed, so they match the log of
  // every later leader.
  if (received !== null && index <= raft.view().start.index) return null;
  if (leaders === undefined) return `nothing that it received in that term ends at index ${index}`;
  const found = own === undefined ? 'nothing' : `an entry of term ${own}`;
  return `it has ${found} at index ${index}, where the leader has an entry of term ${leaders}`;
}
