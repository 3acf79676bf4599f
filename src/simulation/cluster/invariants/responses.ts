// Invariants on the responses that nodes send to clients.

import { covers } from '../../../core/clocks/vector.ts';
import type { Input, Ready } from '../../../core/contract.ts';
import type { Command } from '../../../core/model/command.ts';
import type { Configuration } from '../../../core/model/configuration.ts';
import {
  compareTimestamps,
  controlGroup,
  type Dot,
  type GroupId,
  type NodeId,
  type Timestamp,
} from '../../../core/model/ids.ts';
import { type Bounds, limits as defaults } from '../../../core/model/limits.ts';
import {
  type AdminOperation,
  isOf,
  type Request,
  type Result,
} from '../../../core/model/operation.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import { type Commits, dotName, sessionName } from './commits.ts';
import { votingSets } from './configurations.ts';
import type { Disks } from './disks.ts';
import type { Invariant, ObservedRequest, ReplicaChange, ReplicaView } from './observations.ts';
import { type ApplyObserver, appliesNothing, RepeatedWrites } from './reference.ts';

interface WriteResponse {
  readonly index: number;
  readonly number: number | null;
  readonly via: NodeId;
}

/**
 * A write is executed at most once, however often it arrives (Ongaro's thesis, section 6.3). An entry that
 * repeats an executed write changes nothing, and all responses to the write are the same. A write at `one`
 * has no such protection, so a client must not send it again.
 */
export class ExactlyOnce implements Invariant {
  readonly #repeats: RepeatedWrites;
  readonly #answers = new Map<string, WriteResponse>();
  /** Writes that are in the log, but were refused by their condition or value. */
  readonly #refused = new Set<string>();
  /** For each write, how many responses said that its session had expired. */
  readonly #expired = new Map<string, number>();
  /** Writes at `one` that reached a node, unless it refused them. They must not be sent again. */
  readonly #sentAtOne = new Set<string>();
  /** The timestamps of the writes at `one` that were acknowledged. */
  readonly #writtenAtOne = new Map<string, Timestamp>();
  readonly #commits: Commits;

  constructor(commits: Commits, references: ApplyObserver = appliesNothing) {
    this.#commits = commits;
    const nameOf = (command: Command) =>
      command.kind === 'write' ? sessionName(command.session) : null;
    this.#repeats = new RepeatedWrites(commits, references, nameOf, 'exactly-once');
  }

  /** Index of the write in the log; undefined if it was never committed. */
  indexOf(group: GroupId, session: string): number | undefined {
    return this.#repeats.firstOf(group, session);
  }

  /** Was the write refused by its condition, or because the value is no number? */
  wasRefused(session: string): boolean {
    return this.#refused.has(session);
  }

  /** Were all entries of the write refused because its session had expired? */
  wasExpired(group: GroupId, session: string): boolean {
    return (this.#expired.get(session) ?? 0) > this.#repeats.repeatsOf(group, session);
  }

  get repeated(): number {
    return this.#repeats.count;
  }

  onInput({ name: node }: MachineView, input: Input): void {
    if (input.kind !== 'request') return;
    const { session, consistency } = input.request;
    if (session === null || consistency !== 'one') return;
    const name = sessionName(session);
    if (this.#sentAtOne.has(name))
      throw new Violation('exactly-once', `${name} at \`one\` was sent again, to ${node}`);
    this.#sentAtOne.add(name);
  }

  onResponse(machine: MachineView, { request, group }: ObservedRequest, result: Result): void {
    const { session, consistency } = request;
    if (result.kind === 'refused' && result.refusal.effect === 'none' && session !== null)
      this.#sentAtOne.delete(sessionName(session));
    if (session !== null && isRefusedByLog(result)) this.#refused.add(sessionName(session));
    if (session !== null && isExpired(result)) {
      const name = sessionName(session);
      this.#expired.set(name, (this.#expired.get(name) ?? 0) + 1);
    }
    if (result.kind !== 'written' || session === null || group === null) return;
    const name = sessionName(session);
    if (consistency === 'one') {
      this.#checkAcceptedOnce(machine, name, result.version.hlc);
      return;
    }
    const { index } = result.version;
    const answer: WriteResponse = { index, number: result.number, via: machine.name };
    const known = this.#answers.get(name);
    if (known === undefined) {
      this.#checkCommitted(group, name, answer);
      this.#answers.set(name, answer);
    } else if (known.index !== answer.index || known.number !== answer.number) {
      throw new Violation(
        'exactly-once',
        `${known.via} answered ${name} with index ${known.index} (${known.number ?? 'no number'}), ` +
          `${answer.via} with index ${index} (${answer.number ?? 'no number'})`,
      );
    }
  }

  /** A node that passes on a response repeats its timestamp, but a second execution gets a new one. */
  #checkAcceptedOnce({ name: node }: MachineView, name: string, hlc: Timestamp): void {
    if (compareTimestamps(this.#writtenAtOne.get(name) ?? hlc, hlc) !== 0)
      throw new Violation('exactly-once', `${name} at \`one\` was executed again by ${node}`);
    this.#writtenAtOne.set(name, hlc);
  }

  /** The log must have this write at the index of the response. */
  #checkCommitted(group: GroupId, name: string, { index, via }: WriteResponse): void {
    const committed = this.#commits.of(group).at(index);
    const payload = committed?.entry.payload;
    const isIt =
      payload?.kind === 'command' &&
      payload.command.kind === 'write' &&
      sessionName(payload.command.session) === name;
    if (isIt) return;
    const found = committed === undefined ? 'nothing committed' : 'another entry';
    const facts = `${via} acknowledged ${name} at index ${index} of group ${group}, but found ${found}`;
    throw new Violation('durability', facts, { group });
  }
}

function isExpired(result: Result): boolean {
  return result.kind === 'refused' && result.refusal.reason === 'session-expired';
}

function isRefusedByLog(result: Result): boolean {
  if (result.kind !== 'refused') return false;
  const { reason } = result.refusal;
  return reason === 'condition-failed' || reason === 'not-a-number';
}

/** Returns the applied index of the replica that handles the request. */
type AppliedAt = (machine: MachineView, asked: ObservedRequest) => number | undefined;

/**
 * A read at `quorum` or `all` is not stale (ReadIndex; Raft paper, section 8; thesis, section 6.4):
 * the state that it is answered from includes everything that was committed when the leader
 * received the request.
 */
export class FreshReads implements Invariant {
  readonly #appliedAt: AppliedAt;

  constructor(appliedAt: AppliedAt = appliedIndexOf) {
    this.#appliedAt = appliedAt;
  }

  onResponse(machine: MachineView, asked: ObservedRequest, result: Result): void {
    const { request, group, asLeader, committed } = asked;
    const isRenewal = request.operation.kind === 'lease-renew' && result.kind === 'lease';
    if (!['read', 'scanned', 'pinned'].includes(result.kind) && !isRenewal) return;
    // Skip forwarded reads, which are served from the state of another node.
    if (!asLeader || request.consistency === 'one') return;
    const applied = this.#appliedAt(machine, asked);
    if (applied === undefined || applied >= committed) return;
    throw new Violation(
      'stale-read',
      `group ${group}: ${machine.name} answered a read from its state at ${applied}, although ` +
        `${committed} was committed when it received the request`,
      { group },
    );
  }
}

function appliedIndexOf({ node }: MachineView, { group }: ObservedRequest): number | undefined {
  return group === null ? undefined : node?.replica(group)?.appliedIndex;
}

/** Has the replica merged the write? Then it may be missing from the journal. */
type HasMerged = (machine: MachineView, asked: ObservedRequest, dot: Dot) => boolean;

/**
 * A read at `one` includes the writes that the same node has accepted (read your writes; Bayou,
 * Terry et al. 1994 and 1995): a write that waits in the journal is in the version of the response,
 * as its value or as the loser of a conflict.
 */
export class ReadYourWrites implements Invariant {
  readonly #disks: Disks;
  readonly #hasMerged: HasMerged;

  constructor(disks: Disks, hasMerged: HasMerged = hasReplicaMerged) {
    this.#disks = disks;
    this.#hasMerged = hasMerged;
  }

  onResponse(machine: MachineView, asked: ObservedRequest, result: Result): void {
    const { request, group } = asked;
    if (result.kind !== 'read' || request.consistency !== 'one' || group === null) return;
    if (!asked.asCopy) return;
    const { operation } = request;
    if (operation.kind !== 'get') return;
    for (const { dot, key } of this.#disks.replica(machine.name, group).tentative.values()) {
      if (key !== operation.key || this.#hasMerged(machine, asked, dot)) continue;
      if (result.version !== null && covers(result.version.vector, dot)) continue;
      throw new Violation(
        'read-your-writes',
        `group ${group}: ${machine.name} answered a read of ${key} at \`one\` without the write ` +
          `${dotName(dot)}, which it had accepted`,
        { group },
      );
    }
  }
}

function hasReplicaMerged({ node }: MachineView, { group }: ObservedRequest, dot: Dot): boolean {
  const machine = group === null ? undefined : node?.replica(group)?.machine;
  return machine?.kind === 'data' && machine.partition.hasMerged(dot);
}

/**
 * When the leader answers a request at `all`, every voter has applied what the response is based on.
 * Learners do not count as copies yet. If a committed write fails instead, at least the leader has it.
 */
export class AppliedEverywhere implements Invariant {
  /**
   * The highest index that each replica has ever applied. A restarted node applies entries again.
   */
  readonly #applied = new DefaultMap<GroupId, Map<NodeId, number>>(() => new Map());
  /**
   * By `node group`: the configurations before and after the last step, in which the response was
   * made.
   */
  readonly #configurations = new Map<string, readonly Configuration[]>();

  onView({ name }: MachineView, { group }: ReplicaView, { before, now }: ReplicaChange): void {
    const applied = this.#applied.get(group);
    applied.set(name, Math.max(now.appliedIndex, applied.get(name) ?? 0));
    const last = before?.configuration ?? now.configuration;
    this.#configurations.set(`${name} ${group}`, [last, now.configuration]);
  }

  onResponse(machine: MachineView, asked: ObservedRequest, result: Result): void {
    const { request, group, asLeader, committed } = asked;
    // Check only the leader's response. By the time a forwarded one is sent, the voters may have changed.
    if (request.consistency !== 'all' || group === null || !asLeader) return;
    if (result.kind === 'written' || result.kind === 'deleted')
      this.#demand(machine, group, result.version.index);
    else if (result.kind === 'read' || result.kind === 'scanned') {
      this.#demand(machine, group, committed);
    } else if (result.kind === 'refused' && result.refusal.reason === 'not-at-all') {
      const { replicas, missing } = result.refusal;
      // A leader that is leaving the group has the write, but no longer counts as a replica.
      const isLeaving = !replicas.includes(machine.name);
      if (isLeaving || replicas.some((node) => !missing.includes(node))) return;
      const facts = `group ${group}: ${machine.name} reported that no replica has a committed write`;
      throw new Violation('acknowledged-at-all', facts, { group });
    }
  }

  #demand({ name }: MachineView, group: GroupId, index: number): void {
    const applied = this.#applied.get(group);
    const behind = (this.#configurations.get(`${name} ${group}`) ?? []).map((configuration) =>
      [...configuration.voters, ...configuration.votersOutgoing].find(
        (node) => (applied.get(node) ?? 0) < index,
      ),
    );
    for (const node of behind.includes(undefined) ? [] : behind.slice(-1)) {
      if (node === undefined) continue;
      const found = applied.get(node) ?? 0;
      throw new Violation(
        'acknowledged-at-all',
        `group ${group}: ${name} answered at \`all\` for index ${index}, but ${node} has applied only ` +
          `${found}`,
        { group },
      );
    }
  }
}

/**
 * Every replica that an acknowledgment names has the write on its disk, and at `all` it names all
 * replicas. At `quorum` it may name fewer than a majority, because a leader that loses its
 * leadership before it answers knows only of its own copy.
 */
export class AcknowledgedReplicas implements Invariant {
  readonly #disks: Disks;
  /** By `node group`: the smaller number of voters before and after the last step. */
  readonly #voters = new Map<string, number>();
  /** By `node group`. A disk may be emptied before the leader answers, which the leader cannot know. */
  readonly #highestEver = new Map<string, number>();

  constructor(disks: Disks) {
    this.#disks = disks;
    disks.onDurable((node, record) => {
      if (!('group' in record)) return;
      const replica = `${node} ${record.group}`;
      const { last } = disks.replica(node, record.group);
      this.#highestEver.set(replica, Math.max(last, this.#highestEver.get(replica) ?? 0));
    });
  }

  onView({ name }: MachineView, { group }: ReplicaView, { before, now }: ReplicaChange): void {
    const count = ({ voters, votersOutgoing }: Configuration): number =>
      new Set([...voters, ...votersOutgoing]).size;
    const last = before === null ? Number.POSITIVE_INFINITY : count(before.configuration);
    this.#voters.set(`${name} ${group}`, Math.min(last, count(now.configuration)));
  }

  onResponse({ name }: MachineView, asked: ObservedRequest, result: Result): void {
    const { request, group, asLeader } = asked;
    if (result.kind !== 'written' || request.consistency === 'one' || group === null) return;
    // Check only the leader's response. By the time a forwarded one is sent, a replica may be gone.
    if (!asLeader) return;
    const { acks, version } = result;
    const what = `group ${group}: ${name} answered that index ${version.index} is on ${acks.join(', ')}`;
    const voters = this.#voters.get(`${name} ${group}`) ?? 0;
    if (request.consistency === 'all' && acks.length < voters) {
      const facts = `${what}, but there are ${voters} voters`;
      throw new Violation('acknowledged-replicas', facts, { group });
    }
    for (const node of acks) {
      const { start, last } = this.#disks.replica(node, group);
      const highestEver = this.#highestEver.get(`${node} ${group}`) ?? 0;
      if (Math.max(start.index, last, highestEver) >= version.index) continue;
      throw new Violation(
        'acknowledged-replicas',
        `${what}, but the disk of ${node} ends at ${last}`,
        { group },
      );
    }
  }
}

const commandOf: Readonly<Record<AdminOperation['kind'], Command['kind']>> = {
  join: 'member-joined',
  leave: 'member-departing',
  configure: 'settings-changed',
};

/**
 * An acknowledged change of the cluster is committed in the log of the control group, at the index
 * that the response names. The operator starts machines because of such responses.
 */
export class AcknowledgedChanges implements Invariant {
  readonly #commits: Commits;

  constructor(commits: Commits) {
    this.#commits = commits;
  }

  onResponse({ name }: MachineView, { request }: ObservedRequest, result: Result): void {
    const { operation } = request;
    if (result.kind !== 'administered' || !isOf(operation, 'administration')) return;
    const payload = this.#commits.of(controlGroup).at(result.index)?.entry.payload;
    const found = payload?.kind === 'command' ? payload.command.kind : payload?.kind;
    if (found === commandOf[operation.kind]) return;
    throw new Violation(
      'durability',
      `${name} acknowledged ${operation.kind} at index ${result.index} of the control group, but ` +
        `${found ?? 'nothing'} is committed there`,
    );
  }
}

/** A node never holds more requests than its limits allow. */
export class RequestLimit implements Invariant {
  readonly #requestsMax: number;

  constructor(limits: Partial<Bounds>) {
    // The limit is doubled, because requests that wait for other clients have a separate limit of the same
    // size. One more is allowed, because a node briefly holds the request that it is about to refuse.
    this.#requestsMax = 2 * (limits.pendingRequestsMax ?? defaults.pendingRequestsMax) + 1;
  }

  onReady({ name, node }: MachineView, _ready: Ready): void {
    const open = node?.openCalls ?? 0;
    if (open <= this.#requestsMax) return;
    const facts = `${name} holds ${open} requests; ${this.#requestsMax} are allowed`;
    throw new Violation('request-limit', facts);
  }
}

/** Every response and message fits into a frame. Otherwise no retry could ever deliver it. */
export class FrameSize implements Invariant {
  onDrop({ name }: MachineView, reason: string): void {
    if (reason !== 'frame-too-big') return;
    throw new Violation('frame-size', `${name} made a frame that is too large to be sent`);
  }
}

/** What a node has heard as a member of one group. The times here are event numbers, not ticks. */
interface Heard {
  /** When each peer last answered a heartbeat or a `confirm`. */
  readonly answeredAt: Map<NodeId, number>;
  readonly configurations: { readonly at: number; readonly configuration: Configuration }[];
}

/**
 * A leader answers a read above `one` only when a majority of every voting set has answered it since the read
 * arrived (Ongaro's thesis, section 6.4, with the joint majorities of section 4.3).
 */
export class ConfirmedReads implements Invariant {
  readonly #heard = new DefaultMap<MachineView, DefaultMap<GroupId, Heard>>(
    () => new DefaultMap(() => ({ answeredAt: new Map(), configurations: [] })),
  );
  readonly #askedAt = new WeakMap<Request, number>();
  #events = 0;

  onStart(machine: MachineView): void {
    this.#heard.delete(machine);
  }

  onInput(machine: MachineView, input: Input): void {
    this.#events += 1;
    if (input.kind === 'request') this.#askedAt.set(input.request, this.#events);
    if (input.kind !== 'message') return;
    const { message } = input;
    if (message.kind === 'forward') this.#askedAt.set(message.request, this.#events);
    const isAck = message.kind === 'group' && message.message.kind === 'heartbeat-ack';
    const groups = message.kind === 'confirmed' ? message.groups : isAck ? [message.group] : [];
    for (const group of groups)
      this.#heard.get(machine).get(group).answeredAt.set(input.from, this.#events);
  }

  onView(machine: MachineView, { group }: ReplicaView, { before, now }: ReplicaChange): void {
    const { configuration } = now;
    if (before?.configuration === configuration) return;
    const { configurations } = this.#heard.get(machine).get(group);
    configurations.push({ at: this.#events, configuration });
  }

  onResponse(
    machine: MachineView,
    { request, group, asLeader }: ObservedRequest,
    result: Result,
  ): void {
    const isRead = ['read', 'scanned', 'pinned'].includes(result.kind);
    if (!isRead || !asLeader || group === null || request.consistency === 'one') return;
    const askedAt = this.#askedAt.get(request) ?? 0;
    const { answeredAt, configurations } = this.#heard.get(machine).get(group);
    const hasConfirmed = (node: NodeId) =>
      node === machine.name || (answeredAt.get(node) ?? 0) > askedAt;
    // Accept a majority of any configuration that was in force since the read arrived, because the
    // configuration may have changed between the confirmation and the response.
    const inForce = configurations.filter(
      (_, i) => (configurations[i + 1]?.at ?? this.#events) >= askedAt,
    );
    const isConfirmed = inForce.some(({ configuration }) =>
      votingSets(configuration).every((set) => 2 * set.filter(hasConfirmed).length > set.length),
    );
    if (isConfirmed) return;
    const facts = `group ${group}: ${machine.name} answered a ${request.operation.kind}`;
    throw new Violation('confirmed-reads', `${facts} without a majority of every voting set`, {
      group,
    });
  }
}
