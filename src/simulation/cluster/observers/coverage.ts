// Counts what happened in a run, by name. A check proves little if the situation that it guards never
// occurs, so the counts must show that rare events did happen (FoundationDB's "sometimes" assertions;
// TigerBeetle's coverage marks).

import type { Input, Ready } from '../../../core/contract.ts';
import type { Command } from '../../../core/model/command.ts';
import { type Configuration, isJoint } from '../../../core/model/configuration.ts';
import type { GroupId } from '../../../core/model/ids.ts';
import type { Result } from '../../../core/model/operation.ts';
import type { LogRecord, Recovered } from '../../../core/model/records.ts';
import type { RaftMessage } from '../../../core/raft/contract.ts';
import { kindsIn } from '../../../foundation/faults/kinds.ts';
import { expectedUsage } from '../clients/clients.ts';
import { type ConfigurationRules, membersOf } from '../invariants/configurations.ts';
import type {
  Invariant,
  ObservedRequest,
  ReplicaChange,
  ReplicaView,
} from '../invariants/observations.ts';
import { storageOf } from '../machines/initial-cluster.ts';
import type { Coverage } from '../outcome.ts';
import type { ScheduledFault } from '../plans/plan.ts';
import { lastingKinds } from '../plans/plan.ts';
import { DefaultMap, type EndReason, type MachineView, type Observer } from './observers.ts';

/** Events that must happen at least once in a few hundred runs. */
export const expectedCoverage: readonly string[] = [
  ...expectedUsage,
  ...[...lastingKinds, 'join', 'leave', 'replace', 'completed'].map((kind) => `lasting ${kind}`),
  ...kindsIn('sim').map((kind) => `fault ${kind}`),
  ...[
    'alive',
    'forward',
    'forwarded',
    'propose-merge',
    'propose-watermark',
    'announce-start',
    'membership',
    'address-book',
    'ask-standing',
    'not-a-member',
    'ask-release',
    'released',
    'report-released',
    'confirm',
    'confirmed',
  ].map((kind) => `message ${kind}`),
  ...[
    'request-vote',
    'vote',
    'append',
    'appended',
    'heartbeat',
    'heartbeat-ack',
    'install-snapshot',
    'snapshot-ack',
    'timeout-now',
  ].map((kind) => `raft ${kind}`),
  'rare leader change',
  'rare leader stepped down',
  'rare candidate not elected',
  'rare pre-vote',
  'rare pre-vote refused',
  'rare vote refused',
  'rare log conflict repaired',
  'rare entries overwritten',
  'rare snapshot install',
  'rare snapshot in several chunks',
  'rare log compacted',
  'rare quiet leader',
  'rare recovery from disk',
  'rare recovery of state and log',
  'rare recovery of `one` writes',
  'rare start refused',
  'rare session retry',
  'rare session expired',
  'rare dot proposed twice',
  'rare merge conflict',
  'rare tombstone purged',
  'rare forwarded request',
  'rare leadership transfer',
  'rare leadership transfer failed',
  'rare snapshot meets a longer log',
  'rare leader with a stalled disk',
  'rare committed, but not on all replicas',
  'rare learner added',
  'rare learner promoted',
  'rare joint configuration',
  'rare joint configuration left',
  'rare voter removed',
  'rare leader removed',
  'rare replica created',
  'rare replica created from a snapshot',
  'rare replica dropped',
  'rare replica created again',
  'rare `one` write handed over by a former replica',
  'rare replica released',
  'rare member joined',
  'rare several members joined',
  'rare several members left',
  'rare place kept for a replacement',
  'rare rule for leaders changed',
  'rare member left',
  'rare member declared lost',
  'rare dead member removed',
  'rare member removed',
  'rare node notified of its removal',
  'rare name that joined again',
  'rare settings changed',
  'rare feature level raised',
  'rare removed node restarted',
  'rare vote requested by a stale member',
  'rare vote requested by a removed member',
  'rare vote requested from an empty replica',
  'rare vote requested by a stale member from an empty replaced node',
  'rare vote requested by a removed member from an empty replaced node',
  'answer put one',
  'answer put quorum',
  'answer put all',
  'answer increment quorum',
  'answer delete quorum',
  'answer delete-range quorum',
  'answer get one',
  'answer get quorum',
  'answer get all',
  'answer scan quorum',
  ...[
    'not-leader',
    'unavailable',
    'overloaded',
    'condition-failed',
    'session-expired',
    'timeout',
    'not-at-all',
    'clock-ahead',
    'stopping',
    'member-exists',
    'member-unknown',
    'member-needed',
    'feature-missing',
    'compacted',
  ].map((reason) => `refusal ${reason}`),
];

export class Counts {
  readonly #byName = new Map<string, number>();

  count(name: string, by = 1): void {
    this.#byName.set(name, (this.#byName.get(name) ?? 0) + by);
  }

  set(name: string, count: number): void {
    this.#byName.set(name, count);
  }

  /** Sorted by name. */
  toCoverage(): Coverage {
    const names = [...this.#byName.keys()].sort();
    return Object.fromEntries(names.map((name) => [name, this.#byName.get(name) ?? 0]));
  }
}

export class FaultCounter implements Observer {
  readonly counts = new Counts();

  onFault({ fault }: ScheduledFault, phase: 'start' | 'end'): void {
    if (phase === 'end') return;
    this.counts.count(`fault ${fault.kind}`);
    if (fault.kind === 'corrupt') this.counts.count(`lie ${fault.how}`);
  }
}

/** Caches the counter names. Every message is counted, and a new string would have to be hashed each time. */
const messageNames = new DefaultMap((kind: string) => `message ${kind}`);
const raftNames = new DefaultMap((kind: string) => `raft ${kind}`);

export class CoverageCounter extends FaultCounter implements Invariant {
  /** For each group, the last term whose leader has asked another node to take over. */
  readonly #transferredIn = new Map<GroupId, number>();

  onStartRefused({ refusal }: MachineView): void {
    this.counts.count('rare start refused');
    if (refusal !== null) this.counts.count(`start refused ${refusal}`);
  }

  onDrop(_machine: MachineView, reason: string): void {
    this.counts.count(`drop ${reason}`);
  }

  onStart({ incarnation }: MachineView, { groups }: Recovered): void {
    if (incarnation <= 1) return;
    this.counts.count('rare recovery from disk');
    if (groups.some(({ point, entries }) => point !== null && entries.length > 0)) {
      this.counts.count('rare recovery of state and log');
    }
    if (groups.some(({ tentative }) => tentative.length > 0)) {
      this.counts.count('rare recovery of `one` writes');
    }
  }

  onInput({ node }: MachineView, input: Input): void {
    if (input.kind !== 'message') return;
    const { message } = input;
    if (message.kind === 'group' && message.message.kind === 'install-snapshot') {
      const { commitIndex = 0, lastIndex = 0 } = node?.replica(message.group)?.raft.view() ?? {};
      const { index } = message.message;
      if (commitIndex < index && index < lastIndex)
        this.counts.count('rare snapshot meets a longer log');
    }
    if (message.kind === 'group') this.#countRaft(message.message);
    else this.counts.count(messageNames.get(message.kind));
    if (message.kind === 'forward') this.counts.count('rare forwarded request');
  }

  onReady(_machine: MachineView, { persist, state, events, messages }: Ready): void {
    for (const { message } of messages) {
      if (message.kind === 'group' && message.message.kind === 'timeout-now')
        this.#transferredIn.set(message.group, message.message.term);
    }
    if (persist !== null && persist.snapshots.length > 0) {
      this.counts.count('rare snapshot install', persist.snapshots.length);
    }
    for (const record of persist?.records ?? []) this.#countRecord(record);
    for (const { rows, removed } of state?.changes ?? []) {
      for (const row of rows) if (row.kind === 'conflict') this.counts.count('rare merge conflict');
      for (const row of removed)
        if (row.kind === 'item') this.counts.count('rare tombstone purged');
    }
    for (const { kind } of events) {
      if (kind === 'leader-stepped-down') this.counts.count('rare leader stepped down');
    }
  }

  onView({ node }: MachineView, { group }: ReplicaView, { before, now }: ReplicaChange): void {
    if (before === null) return;
    // A leader accepts new entries only once it has canceled its transfer.
    const hasProposed = now.role === 'leader' && now.lastIndex > before.lastIndex;
    if (hasProposed && this.#transferredIn.get(group) === now.term) {
      this.#transferredIn.delete(group);
      this.counts.count('rare leadership transfer failed');
    }
    if (before.role !== now.role) {
      if (before.role === 'leader' && node?.replica(group)?.raft.isDiskStalled)
        this.counts.count('rare leader with a stalled disk');
      if (now.role === 'leader') this.counts.count('rare leader change');
      if (before.role === 'candidate' && now.role !== 'leader') {
        this.counts.count('rare candidate not elected');
      }
    }
    if (now.start.index > before.start.index && now.start.index <= before.commitIndex) {
      this.counts.count('rare log compacted');
    }
    if (now.lastIndex < before.lastIndex) this.counts.count('rare entries overwritten');
    if (now.quiet && !before.quiet && now.role === 'leader') this.counts.count('rare quiet leader');
  }

  onResponse(_machine: MachineView, { request }: ObservedRequest, result: Result): void {
    const { operation, consistency } = request;
    if (result.kind !== 'refused') {
      this.counts.count(`answer ${operation.kind} ${consistency}`);
      return;
    }
    const { reason } = result.refusal;
    this.counts.count(`refusal ${reason}`);
    if (reason === 'session-expired') this.counts.count('rare session expired');
    if (reason === 'not-at-all') this.counts.count('rare committed, but not on all replicas');
  }

  #countRaft(message: RaftMessage): void {
    this.counts.count(raftNames.get(message.kind));
    switch (message.kind) {
      case 'request-vote':
        if (message.pre) this.counts.count('rare pre-vote');
        break;
      case 'vote':
        if (!message.granted) {
          this.counts.count(message.pre ? 'rare pre-vote refused' : 'rare vote refused');
        }
        break;
      case 'appended':
        if (!message.success) this.counts.count('rare log conflict repaired');
        break;
      case 'install-snapshot':
        if (message.chunks > 1) this.counts.count('rare snapshot in several chunks');
        break;
      case 'timeout-now':
        this.counts.count('rare leadership transfer');
        break;
      default:
    }
  }

  #countRecord(record: LogRecord): void {
    if (record.kind === 'tentative') this.counts.count('record tentative');
    if (record.kind === 'tentative-done') this.counts.count('record tentative-done');
  }
}

/** Counts changes of the cluster and moves of replicas. */
export class MemberCoverage implements Invariant {
  readonly #counts: Counts;
  /**
   * By `disk group`: replicas that were created while the node ran, and those that were dropped.
   */
  readonly #created = new Set<string>();
  readonly #dropped = new Set<string>();

  constructor(counts: Counts) {
    this.#counts = counts;
  }

  onStart({ isMember }: MachineView): void {
    if (!isMember) this.#counts.count('rare removed node restarted');
  }

  onEnd(_machine: MachineView, how: EndReason): void {
    if (how === 'removed') this.#counts.count('rare node notified of its removal');
  }

  onReplicaCreated({ storageId }: MachineView, { group }: ReplicaView): void {
    const name = `${storageId} ${group}`;
    this.#counts.count('rare replica created');
    if (this.#dropped.has(name)) this.#counts.count('rare replica created again');
    this.#created.add(name);
  }

  onReplicaDropped({ storageId }: MachineView, group: GroupId): void {
    this.#counts.count('rare replica dropped');
    this.#dropped.add(`${storageId} ${group}`);
  }

  onInput(_machine: MachineView, input: Input): void {
    if (input.kind !== 'message' || input.message.kind !== 'released') return;
    const { merged } = input.message;
    if (merged.length > 0) this.#counts.count('rare `one` write handed over by a former replica');
  }

  onReady({ storageId }: MachineView, { persist }: Ready): void {
    for (const { group } of persist?.snapshots ?? []) {
      const isFirst = this.#created.delete(`${storageId} ${group}`);
      if (isFirst) this.#counts.count('rare replica created from a snapshot');
    }
    for (const record of persist?.records ?? []) {
      if (record.kind !== 'entries') continue;
      for (const { payload } of record.entries) {
        if (payload.kind === 'command') this.#countCommand(payload.command);
      }
    }
  }

  onView(_machine: MachineView, _replica: ReplicaView, { before, now }: ReplicaChange): void {
    if (before === null || before.role !== 'leader') return;
    if (now.role === 'leader' && now.term === before.term) {
      this.#countChange(before.configuration, now.configuration);
    } else if (['outgoing', 'removed', 'learner'].includes(now.standing)) {
      this.#counts.count('rare leader removed');
    }
  }

  #countChange(before: Configuration, now: Configuration): void {
    const count = (name: string, is: boolean): void => {
      if (is) this.#counts.count(name);
    };
    const news = now.learners.filter((node) => !before.learners.includes(node));
    count(
      'rare learner added',
      news.some((node) => !before.voters.includes(node)),
    );
    count(
      'rare learner promoted',
      now.voters.some((node) => before.learners.includes(node)),
    );
    count('rare joint configuration', isJoint(now) && !isJoint(before));
    count('rare joint configuration left', isJoint(before) && !isJoint(now));
    count('rare voter removed', removes(before, now));
  }

  #countCommand(command: Command): void {
    switch (command.kind) {
      case 'owner-released':
        this.#counts.count('rare replica released');
        return;
      case 'member-joined': {
        const { node, storageId } = command.member;
        this.#counts.count('rare member joined');
        if (command.others) this.#counts.count('rare several members joined');
        if (storageId !== storageOf(node)) this.#counts.count('rare name that joined again');
        return;
      }
      case 'member-departing':
        if (command.others) this.#counts.count('rare several members left');
        if (command.keepsPlace) this.#counts.count('rare place kept for a replacement');
        if (command.how === 'leaving') this.#counts.count('rare member left');
        else if (command.force) this.#counts.count('rare member declared lost');
        // Without `force`, no operator asked for this: the cluster itself has declared a dead member lost.
        else this.#counts.count('rare dead member removed');
        return;
      case 'member-removed':
        this.#counts.count('rare member removed');
        return;
      case 'settings-changed':
        this.#counts.count('rare settings changed');
        if (command.leaders) this.#counts.count('rare rule for leaders changed');
        return;
      case 'feature-level-raised':
        this.#counts.count('rare feature level raised');
        return;
      default:
    }
  }
}

/** Counts the requests for votes and pre-votes between nodes that disagree about the members. */
export class ElectionCoverage implements Invariant {
  readonly #counts: Counts;
  readonly #configurations: ConfigurationRules;

  constructor(counts: Counts, configurations: ConfigurationRules) {
    this.#counts = counts;
    this.#configurations = configurations;
  }

  onInput({ name, storageId, node }: MachineView, input: Input): void {
    if (input.kind !== 'message' || input.message.kind !== 'group') return;
    const { group, message } = input.message;
    if (message.kind !== 'request-vote') return;
    const isEmpty = node?.replica(group)?.raft.configuration.voters.length === 0;
    if (isEmpty) this.#counts.count('rare vote requested from an empty replica');
    const missed = this.#configurations
      .committed(group)
      .filter(({ index }) => index > message.lastIndex);
    const last = missed.at(-1);
    if (last === undefined) return;
    const who = membersOf(last.configuration).includes(input.from) ? 'stale' : 'removed';
    this.#counts.count(`rare vote requested by a ${who} member`);
    // Count the case in which this node was removed and has rejoined with an empty disk, and the candidate
    // has missed that. The candidate then takes the empty node for the voter that it used to be.
    const wasRemoved = missed.some(({ configuration }) => !membersOf(configuration).includes(name));
    if (isEmpty && wasRemoved && storageId !== storageOf(name)) {
      this.#counts.count(`rare vote requested by a ${who} member from an empty replaced node`);
    }
  }
}

function removes(before: Configuration, now: Configuration): boolean {
  const voted = [...before.voters, ...before.votersOutgoing];
  const vote = [...now.voters, ...now.votersOutgoing];
  return voted.some((node) => !vote.includes(node));
}
