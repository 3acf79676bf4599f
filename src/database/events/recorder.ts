// Records what a node does, by looking at its inputs and outputs. Real and simulated nodes use the same
// recorder. It keeps the latest events in memory; nothing is written or sent until somebody asks for them.

import type { Input, Ready } from '../../core/contract.ts';
import type { MembershipMessage } from '../../core/membership/contract.ts';
import type { GroupMessage, PeerMessage } from '../../core/messages.ts';
import type { Command } from '../../core/model/command.ts';
import type { Entry } from '../../core/model/configuration.ts';
import { isHealthCheck } from '../../core/model/health-check.ts';
import {
  type GroupId,
  groupId,
  type LogIndex,
  type NodeId,
  type Term,
} from '../../core/model/ids.ts';
import { type Records, type Request, uncountedIdMin } from '../../core/model/operation.ts';
import type { NodeEvent } from '../../core/model/records.ts';
import { transactionName } from '../../core/model/transaction.ts';
import type { PbftMessage } from '../../core/pbft/contract.ts';
import type { Role } from '../../core/raft/contract.ts';
import type { DrivenNode } from '../host/host.ts';
import type {
  BeliefEvent,
  EntryEvent,
  MessageEvent,
  NodeRecord,
  RoleEvent,
} from './node-events.ts';
import { keysMax, keysOf, keysOfOperation, Operations, Quota } from './operations.ts';

/** What the recorder reads of a node between two steps. */
interface RecordedNode {
  replica(group: GroupId): RecordedReplica | undefined;
}

interface RecordedReplica {
  readonly appliedIndex: LogIndex;
  /** Only in a PBFT cluster: the last batch of requests that was executed. */
  readonly executedBatch?: LogIndex;
  readonly raft: {
    readonly role: Role;
    readonly term: Term;
    readonly leader: NodeId | null;
  };
  readonly machine:
    | { readonly kind: 'control' }
    | { readonly kind: 'data'; readonly partition: { readonly conflicts: number } };
}

interface RecorderOptions {
  readonly node: NodeId;
  /** Milliseconds. All nodes must use the same clock. */
  readonly now: () => number;
  readonly emit: (event: NodeRecord) => void;
}

/** The state of a group as it was last recorded. */
interface Known {
  readonly role: RoleEvent['role'];
  readonly term: number;
  readonly leader: string | null;
  readonly applied: number;
  readonly conflicts: number;
}

const unknown: Known = { role: 'none', term: 0, leader: null, applied: 0, conflicts: 0 };

export class Recorder {
  readonly #options: RecorderOptions;
  readonly #quota = new Quota();
  readonly activity: Operations;
  /** Counts the leader changes that the replicas of this node have seen. */
  leaderChanges = 0;
  readonly #known = new Map<GroupId, Known>();
  /** Groups that may have changed in this turn. */
  readonly #touched = new Set<GroupId>();
  /** The latest term in each log. The first entry of a new term shows which older entries were replaced. */
  readonly #terms = new Map<GroupId, number>();
  /** The last batch of a PBFT cluster whose requests were recorded. */
  #batch = '';
  /** The groups and indexes of the latest health checks, which would otherwise fill the records. */
  #checks: readonly string[] = [];
  #skippedAt = 0;

  constructor(options: RecorderOptions) {
    this.#options = options;
    this.activity = new Operations({ ...options, quota: this.#quota });
  }

  /** Wraps a node so that its inputs and outputs are recorded. */
  around(node: DrivenNode & RecordedNode): DrivenNode {
    return {
      step: (input) => {
        this.onInput(input);
        node.step(input);
      },
      takeReady: () => {
        const ready = node.takeReady();
        this.onReady(node, ready);
        return ready;
      },
      takeReleasable: () => node.takeReleasable(),
      get hasOutput() {
        return node.hasOutput;
      },
      get wantsMembers() {
        return node.wantsMembers;
      },
      get removed() {
        return node.removed;
      },
    };
  }

  /** Called before the node processes an input. */
  onInput(input: Input): void {
    const { node, now, emit } = this.#options;
    switch (input.kind) {
      case 'request':
        this.activity.onRequest(input.connection, input.request);
        return;
      case 'message':
        this.#onMessage(input.from, input.message);
        return;
      case 'peer-up':
      case 'peer-down': {
        const isConnected = input.kind === 'peer-up';
        emit({ t: now(), kind: 'link', node, peer: input.peer, isConnected });
        return;
      }
      default:
    }
  }

  /** Called after `takeReady`, before its messages are sent. */
  onReady(machine: RecordedNode, ready: Ready): void {
    const { node, now, emit } = this.#options;
    const t = now();
    for (const decision of ready.decisions) emit({ t, kind: 'election', node, decision });
    // When a busy period ends, check all groups for the changes that were skipped.
    if (this.#quota.onTurn(t)) for (const group of this.#known.keys()) this.#touched.add(group);
    for (const record of ready.persist?.records ?? []) {
      if (record.kind !== 'entries') continue;
      if (!this.#quota.isBusy) this.#touched.add(record.group);
      this.#onEntries(t, record.group, record.entries);
    }
    // To save time, a busy node skips the sent messages, and looks only at groups that have elected a
    // leader.
    if (!this.#quota.isBusy) for (const { message } of ready.messages) this.#onSend(t, message);
    for (const event of ready.events) this.#onNodeEvent(t, event);
    for (const group of this.#touched) this.#compare(t, group, machine.replica(group));
    this.#touched.clear();
    for (const { connection, reply } of ready.replies) {
      this.activity.onReply(t, connection, reply);
    }
    this.activity.onTurn(t);
    this.#reportSkipped(t);
  }

  #onMessage(from: NodeId, message: PeerMessage): void {
    if (!this.#quota.isBusy) this.#touch(message);
    if (isRoutine(message)) return;
    const { node, now, emit } = this.#options;
    if (message.kind === 'pbft') this.#onBatch(now(), message.message);
    if (!this.#quota.admits('group' in message ? message.group : from)) return;
    const facts = factsOfMessage(message);
    if (!this.#isCheck(facts)) emit({ t: now(), kind: 'message', node, from, ...facts });
  }

  #noteCheck(group: GroupId, index: number): void {
    this.#checks = [...this.#checks.slice(1 - checksMax), `${group} ${index}`];
  }

  #isCheck({ group, index }: Pick<MessageFacts, 'group' | 'index'>): boolean {
    return this.#checks.includes(`${group} ${index}`);
  }

  #onSend(t: number, message: PeerMessage): void {
    this.#touch(message);
    if (message.kind === 'pbft') this.#onBatch(t, message.message);
  }

  /** Records the requests of a PBFT batch once, although the primary sends the batch to every backup. */
  #onBatch(t: number, message: PbftMessage): void {
    if (message.kind !== 'pre-prepare') return;
    const { view: term, sequence: index } = message.signed.statement;
    const name = `${term} ${index}`;
    if (name === this.#batch) return;
    this.#batch = name;
    const { batch } = message;
    if (batch.length > 0 && batch.every(({ operation }) => isHealthCheck(operation)))
      this.#noteCheck(pbftOrder, index);
    const { node, emit } = this.#options;
    const place = { t, kind: 'entry', node, group: pbftOrder, index, term } as const;
    for (const request of batch) {
      if (request.id < uncountedIdMin && this.#quota.admits(request.session?.clientId ?? name))
        emit({ ...place, ...factsOfRequest(request) });
    }
  }

  #touch(message: PeerMessage): void {
    if (message.kind === 'group') this.#touched.add(message.group);
    else if (message.kind === 'pbft') for (const group of pbftGroups) this.#touched.add(group);
  }

  #onEntries(
    t: number,
    group: GroupId,
    entries: readonly Parameters<typeof factsOfEntry>[0][],
  ): void {
    const { node, emit } = this.#options;
    for (const entry of entries) {
      const { index, term } = entry;
      const isFirst = term > (this.#terms.get(group) ?? 0);
      if (isFirst) this.#terms.set(group, term);
      if (isCheckEntry(entry)) this.#noteCheck(group, index);
      else if (this.#quota.admits(group) || isFirst)
        emit({ t, kind: 'entry', node, group, index, term, ...factsOfEntry(entry) });
    }
  }

  /** Reports what has changed in the replica since the last call. */
  #compare(t: number, group: GroupId, replica: RecordedReplica | undefined): void {
    const { node, emit } = this.#options;
    const before = this.#known.get(group) ?? unknown;
    if (replica !== undefined && isSame(before, replica)) return;
    const now = replica === undefined ? unknown : knownOf(replica);
    this.#known.set(group, now);
    const { role, term, leader, applied, conflicts } = now;
    if (leader !== null && leader !== before.leader) this.leaderChanges += 1;
    if (role !== before.role || leader !== before.leader || term !== before.term)
      emit({ t, kind: 'role', node, group, role, term, leader });
    const isCheck = applied === before.applied + 1 && this.#isCheck({ group, index: applied });
    if (applied > before.applied && !isCheck && this.#quota.admits(group))
      emit({ t, kind: 'applied', node, group, index: applied });
    if (conflicts > before.conflicts && before !== unknown)
      emit({ t, kind: 'conflict', node, group, index: applied });
  }

  #onNodeEvent(t: number, { kind, group, detail }: NodeEvent): void {
    if (group !== null) this.#touched.add(group);
    const { node, emit } = this.#options;
    const belief = beliefs[kind];
    if (belief !== undefined)
      emit({ t, kind: 'belief', node, peer: String(detail.member), belief });
  }

  #reportSkipped(t: number): void {
    if (t < this.#skippedAt + skippedPeriodMs) return;
    this.#skippedAt = t;
    const events = this.#quota.takeSkipped();
    if (events > 0) this.#options.emit({ t, kind: 'skipped', node: this.#options.node, events });
  }
}

const skippedPeriodMs = 1000;
const checksMax = 16;
/**
 * A PBFT cluster has a single log, which is shown as partition 1. Its primary is also shown as the control
 * group's leader.
 */
const pbftOrder = groupId(1);
const pbftGroups = [groupId(0), pbftOrder];

/**
 * True if the replica's role, term, leader and applied index are as last recorded, which is the usual case.
 * Its conflicts need no check, because they change only when entries are applied.
 */
function isSame(
  { applied, role, term, leader }: Known,
  { raft, appliedIndex, executedBatch = appliedIndex }: RecordedReplica,
): boolean {
  const isSameLeader = term === raft.term && leader === raft.leader;
  return applied === executedBatch && isSameLeader && role === raft.role;
}

function knownOf(replica: RecordedReplica): Known {
  const { raft, appliedIndex, executedBatch = appliedIndex, machine } = replica;
  return {
    role: raft.role,
    term: raft.term,
    leader: raft.leader,
    applied: executedBatch,
    conflicts: machine.kind === 'data' ? machine.partition.conflicts : 0,
  };
}

type MessageFacts = Pick<MessageEvent, 'what' | 'group' | 'index' | 'term' | 'transaction'>;
type EntryFacts = Pick<EntryEvent, 'what' | 'keys' | 'reads' | 'client' | 'transaction'>;

const nothing = { group: null, index: null, term: null, transaction: null };

/** True for messages that every node sends all the time. */
export function isRoutine(message: PeerMessage): boolean {
  switch (message.kind) {
    case 'alive':
    case 'address-book':
      return true;
    case 'membership':
      return isProbe(message.message);
    case 'group': {
      const { message: inner } = message;
      if (inner.kind === 'append') return inner.entries.every(isCheckEntry);
      return inner.kind === 'heartbeat' || inner.kind === 'heartbeat-ack';
    }
    case 'pbft':
      return message.message.kind === 'progress' || message.message.kind === 'checkpoint';
    default:
      return false;
  }
}

/** Extracts what is recorded of a message. Values are omitted, because they may be large or secret. */
function factsOfMessage(message: PeerMessage): MessageFacts {
  switch (message.kind) {
    case 'membership':
      return { ...nothing, what: message.message.kind };
    case 'group':
      return factsOfRaft(message);
    case 'pbft':
      return factsOfPbft(message.message);
    case 'transaction': {
      const { txn, kind: what } = message.message;
      return { ...nothing, what, group: message.group, transaction: transactionName(txn) };
    }
    default:
      return { ...nothing, what: message.kind, group: 'group' in message ? message.group : null };
  }
}

function factsOfPbft(message: PbftMessage): MessageFacts {
  const facts = { ...nothing, what: message.kind, group: 1 };
  if (!('signed' in message)) return facts;
  const { statement } = message.signed;
  return {
    ...facts,
    term: 'view' in statement ? statement.view : null,
    index: 'sequence' in statement ? statement.sequence : null,
  };
}

function isCheckEntry({ payload }: Entry): boolean {
  return payload.kind === 'command' && isHealthCheck(payload.command);
}

function isProbe({ kind }: MembershipMessage): boolean {
  return kind === 'ping' || kind === 'ack' || kind === 'sync';
}

function factsOfRaft({ group, message }: GroupMessage): MessageFacts {
  const { kind: what, term } = message;
  const facts = { ...nothing, what, group, term };
  switch (message.kind) {
    case 'append':
      return { ...facts, index: message.entries.at(-1)?.index ?? message.prevIndex };
    case 'appended':
      return { ...facts, what: message.success ? what : 'append-refused', index: message.index };
    case 'request-vote':
      return { ...facts, what: message.pre ? 'request-prevote' : what };
    case 'vote':
      return { ...facts, what: `${message.pre ? 'prevote' : 'vote'}-${grant(message.granted)}` };
    case 'install-snapshot':
    case 'snapshot-ack':
      return { ...facts, index: message.index };
    default:
      return facts;
  }
}

function grant(granted: boolean): string {
  return granted ? 'granted' : 'refused';
}

function factsOfEntry({ payload }: Entry): EntryFacts {
  if (payload.kind === 'command') return factsOfCommand(payload.command);
  return { what: payload.kind, keys: [], client: null, transaction: null };
}

function factsOfCommand(command: Command): EntryFacts {
  const facts = { what: command.kind as string, keys: [], client: null, transaction: null };
  switch (command.kind) {
    case 'write': {
      const { operation, session } = command;
      return {
        ...facts,
        what: operation.kind,
        keys: keysOfOperation(operation),
        client: session.clientId,
      };
    }
    case 'merge':
      return { ...facts, keys: [command.write.key] };
    case 'expire':
      return { ...facts, keys: [command.key] };
    case 'prepare':
    case 'commit': {
      const { txn, part } = command;
      const keys = part.writes.map(({ key }) => key).slice(0, keysMax);
      const reads = keysOf(part).filter((key) => !keys.includes(key));
      return { ...facts, keys, reads, client: txn.clientId, transaction: nameOf(command) };
    }
    case 'resolve':
      return { ...facts, what: `resolve-${command.outcome}`, transaction: nameOf(command) };
    case 'abort':
      return { ...facts, transaction: nameOf(command) };
    default:
      return facts;
  }
}

/** Describes a request in a PBFT batch like a log entry. Only writes have a session. */
function factsOfRequest({ operation, session }: Request): EntryFacts {
  const keys = keysOfOperation(operation);
  const used = session === null ? { keys: [], reads: keys } : { keys };
  return { what: operation.kind, ...used, client: session?.clientId ?? null, transaction: null };
}

function nameOf({ txn }: { readonly txn: Parameters<typeof transactionName>[0] }): string {
  return transactionName(txn);
}

/** Maps the membership events of a node to what it believes about the peer. */
export const beliefs: Readonly<Record<string, BeliefEvent['belief']>> = {
  'member-alive': 'alive',
  'member-suspected': 'suspect',
  'member-dead': 'dead',
  'member-left': 'left',
};

const frequentMax = 8192;
const rareMax = 2048;
const decisionsMax = 256;
/** The maximum number of events in one response. The oldest ones are omitted. */
const responseEventsMax = 4000;

const frequentKinds: readonly NodeRecord['kind'][] = [
  ...(['message', 'entry', 'applied', 'operation', 'rate', 'skipped'] as const),
];

/**
 * The latest events of a node, in a limited amount of memory. Frequent events must not push out the rare
 * ones, which explain them, so the two are kept apart.
 */
export class RecentEvents {
  readonly #frequent = new Latest(frequentMax);
  readonly #rare = new Latest(rareMax);
  /** Election decisions are kept separately, because a node that is cut off asks for votes twice a second. */
  readonly #decisions = new Latest(decisionsMax);

  /** `t` never decreases. */
  add(event: NodeRecord): void {
    if (frequentKinds.includes(event.kind)) this.#frequent.add(event);
    else if (event.kind === 'election') this.#decisions.add(event);
    else this.#rare.add(event);
  }

  read(since: number, until: number): Records {
    const rare = [...this.#decisions.between(since, until), ...this.#rare.between(since, until)];
    const frequent = this.#frequent.between(since, until);
    const kept = frequent.slice(-Math.max(1, responseEventsMax - rare.length));
    const all = [...rare, ...kept].sort((a, b) => a.t - b.t);
    return { until, text: all.map((event) => `${JSON.stringify(event)}\n`).join('') };
  }
}

/** An event keeps its keys in memory, so it counts once more for each such part of a long key. */
const keyLengthPerEvent = 128;

function weightOf(event: NodeRecord): number {
  const keys = 'keys' in event ? event.keys : [];
  return keys.reduce((sum, key) => sum + Math.floor(key.length / keyLengthPerEvent), 1);
}

/** A buffer that keeps the latest events, with a weight between `max` and twice as much. */
class Latest {
  readonly #max: number;
  #events: NodeRecord[] = [];
  #weight = 0;

  constructor(max: number) {
    this.#max = max;
  }

  add(event: NodeRecord): void {
    this.#events.push(event);
    this.#weight += weightOf(event);
    if (this.#weight < 2 * this.#max) return;
    this.#weight = 0;
    const first = this.#events.findLastIndex((each) => {
      this.#weight += weightOf(each);
      return this.#weight >= this.#max;
    });
    this.#events = this.#events.slice(first);
  }

  between(since: number, until: number): readonly NodeRecord[] {
    const from = this.#events.findLastIndex(({ t }) => t < since) + 1;
    return this.#events.slice(from).filter(({ t }) => t < until);
  }
}
