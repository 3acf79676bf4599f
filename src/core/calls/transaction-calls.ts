// Carries the transactions of clients through the partitions that this node leads: it answers calls, sends
// the messages of coordinators and participants to the leaders of other partitions, and proposes what they
// decide. A partition has a coordinator here only while this node leads it.

import type { ClusterTime, HybridClock } from '../clocks/hlc.ts';
import type { ApplyResult, Partition } from '../data/partition.ts';
import type { Decided } from '../data/transactions.ts';
import type { TransactionEnvelope } from '../messages.ts';
import { assertNever } from '../model/assert.ts';
import type { TransactionCommand } from '../model/command.ts';
import type { Supports } from '../model/control-row.ts';
import type { GroupId, LogIndex, NodeId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { SessionRef } from '../model/operation.ts';
import type { OpenTransaction } from '../model/status.ts';
import {
  because,
  type GroupPart,
  partBytes,
  type TransactionOutcome,
  transactionName,
} from '../model/transaction.ts';
import { desiredRow } from '../placement/partition-table.ts';
import type { Outbox } from '../replicas/durability.ts';
import { type Liveness, reachesMajority } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';
import { Coordinator, Participant, type TransactionMessage } from '../transactions/coordinator.ts';
import type { Call, Calls } from './calls.ts';
import type { Writes } from './writes.ts';

interface TransactionRequest {
  readonly call: Call;
  readonly replica: Replica;
  readonly parts: readonly GroupPart[];
  readonly session: SessionRef;
}

interface TransactionCallsOptions {
  readonly self: NodeId;
  readonly replicas: Replicas;
  readonly outbox: Outbox;
  readonly clock: HybridClock;
  readonly time: ClusterTime;
  readonly calls: Calls;
  readonly writes: Writes;
  readonly liveness: Liveness;
  readonly supports: Supports;
}

/** A partition that this node leads. */
interface Led {
  readonly replica: Replica;
  readonly partition: Partition;
  readonly coordinator: Coordinator;
  readonly participant: Participant;
}

/** Forgetting the counts only makes a message try its first route again. */
const sendCountsMax = 16_384;
/** How long the response to a committed transaction waits for the versions of its writes. */
const versionsTicksMax = 200;

export class TransactionCalls {
  readonly #options: TransactionCallsOptions;
  readonly #led = new Map<Replica, Led>();
  /** How often each recent message was sent, so that its repetitions can take different routes. */
  readonly #sendCounts = new Map<string, number>();

  constructor(options: TransactionCallsOptions) {
    this.#options = options;
  }

  /** True while some transaction has a running timer, so that the node needs every tick. */
  get isBusy(): boolean {
    for (const { coordinator, partition } of this.#led.values()) {
      if (!coordinator.isIdle || !partition.transactions.locks.isEmpty) return true;
    }
    return false;
  }

  /** The transactions that lock keys in the partitions led here. */
  get open(): readonly OpenTransaction[] {
    const { latestMs } = this.#options.time;
    return [...this.#led.values()].flatMap(({ replica: { group }, partition }) =>
      Array.from(partition.transactions.locks.table.rows(), ({ txn, part, wallMs: since }) => ({
        name: transactionName(txn),
        group,
        keys: new Set([...part.reads, ...part.writes].map(({ key }) => key)).size,
        ageMs: Math.max(0, latestMs - since),
      })),
    );
  }

  /** Starts a transaction. This node must lead its anchor, which is the partition of the first part. */
  start({ call, replica, parts, session }: TransactionRequest): void {
    const { calls, clock, writes } = this.#options;
    const led = this.#ledOf(replica);
    if (writes.refuseChange(call, replica, session)) return;
    if (led === null) {
      const message = 'this node does not lead the partition';
      calls.refuse(call, replica, { reason: 'not-leader', message });
      return;
    }
    clock.update(session.issuedAt);
    const known = led.partition.transactions.decisionOn(session);
    if (known !== null) {
      this.#answer(call, replica, { kind: 'decided', txn: session, values: [], ...known });
      return;
    }
    calls.wait(call, {
      for: 'decision',
      replica,
      id: transactionName(session),
      next: (decided) => this.#answer(call, replica, decided, parts),
    });
    led.coordinator.begin(session, parts);
  }

  /**
   * Handles a transaction message if this node leads the partition. Otherwise it relays the message toward
   * the leader, unless the message was already relayed once.
   */
  onMail({ group, message, isRelayed, time }: TransactionEnvelope): void {
    this.#options.clock.raise(time);
    const replica = this.#options.replicas.get(group);
    const led = replica === undefined ? null : this.#ledOf(replica);
    if (led !== null) this.#onMessage(led, message);
    else if (!isRelayed) this.#send(group, message, true);
  }

  /** The entry of a transaction was applied. */
  onApplied(replica: Replica, result: ApplyResult): void {
    switch (result.kind) {
      case 'voted': {
        const { txn, anchor, no, values } = result;
        if (replica.raft.isLeader)
          this.#send(anchor, { kind: 'voted', txn, group: replica.group, no, values });
        return;
      }
      case 'resolved': {
        const { txn, anchor, index } = result;
        const resolved = { kind: 'resolved', txn, group: replica.group } as const;
        if (replica.raft.isLeader)
          this.#send(anchor, index === null ? resolved : { ...resolved, index });
        return;
      }
      case 'decided': {
        const led = this.#led.get(replica) ?? this.#ledOf(replica);
        if (led !== null) this.#onDecided(led, result);
        return;
      }
    }
  }

  /** This node no longer leads the partition. What it has proposed may still be applied. */
  onFollowing(replica: Replica): void {
    this.#led.delete(replica);
  }

  tick(ticks: number): void {
    for (const replica of this.#options.replicas.all) {
      const { machine } = replica;
      if (machine.kind !== 'data' || !replica.raft.isLeader) continue;
      const { locks, decided } = machine.partition.transactions;
      if (!this.#led.has(replica) && locks.isEmpty && decided.count === 0) continue;
      const led = this.#ledOf(replica);
      if (led === null) continue;
      led.coordinator.tick(ticks);
      for (const { txn, anchor } of led.participant.tick(ticks, locks.table.rows())) {
        this.#send(anchor, { kind: 'ask', txn, group: replica.group });
      }
    }
  }

  #onDecided({ replica, partition, coordinator }: Led, decided: Decided): void {
    const { txn, outcome } = decided;
    const name = transactionName(txn);
    const others = partition.transactions.decided.get(name)?.others;
    const settled = outcome === 'committed' ? 'committed' : 'aborted';
    const values = [...coordinator.onDecided(txn, settled, others), ...decided.values];
    this.#options.calls.wake(replica, 'decision', { ...decided, values }, name);
  }

  /** `parts` are left out if the partitions may have reported their writes already. */
  #answer(call: Call, replica: Replica, decided: Decided, parts: readonly GroupPart[] = []): void {
    const { calls } = this.#options;
    const horizon = decided.outcome === 'gone' ? decided.horizon : decided.why?.issueAfter;
    if (decided.outcome === 'gone' || (horizon !== null && horizon !== undefined)) {
      const message =
        'the session of this transaction has expired: it may have been committed before';
      const issueAfter = horizon === null || horizon === undefined ? {} : { issueAfter: horizon };
      calls.refuse(call, replica, { reason: 'session-expired', message, ...issueAfter });
      return;
    }
    const { outcome, why, values } = decided;
    const txn = transactionName(decided.txn);
    const result = { kind: 'transacted', txn, outcome, why, values } as const;
    const { operation } = call.request;
    if (decided.outcome !== 'committed' || !('awaitsVersions' in operation)) {
      calls.answer(call, result);
      return;
    }
    const written = [{ group: replica.group, index: decided.index }];
    const answer = () => calls.answer(call, { ...result, written });
    const writers = parts.slice(1).filter(({ part }) => part.writes.length > 0);
    const left = new Set(writers.map(({ group }) => group));
    const next = (resolved?: { readonly group: GroupId; readonly index?: LogIndex }): void => {
      const { group, index } = resolved ?? {};
      if (group !== undefined && left.delete(group) && index !== undefined)
        written.push({ group, index });
      if (left.size === 0) answer();
      else calls.wait(call, { for: 'resolution', replica, id: txn, next, atDeadline: answer });
    };
    next();
    // The client must learn of the commit in time, even if a partition has lost its leader meanwhile.
    calls.shorten(call, Math.min(versionsTicksMax, Math.ceil((call.deadline - calls.now) / 2)));
  }

  #onMessage(led: Led, message: TransactionMessage): void {
    const { replica, partition, coordinator } = led;
    const { clock } = this.#options;
    const { txn } = message;
    switch (message.kind) {
      case 'prepare': {
        clock.update(txn.issuedAt);
        const vote = partition.transactions.voteWithoutLog(message);
        if (vote !== null) this.onApplied(replica, vote);
        else {
          const { anchor, part } = message;
          this.#proposeOnce(led, { kind: 'prepare', txn, anchor, part, ...this.#times() });
        }
        return;
      }
      case 'voted':
        coordinator.onVoted(message);
        return;
      case 'resolve': {
        const { outcome } = message;
        // Ignore the abort of a transaction that is not prepared here: there is nothing to undo, and no
        // response is expected.
        const isKnown = partition.transactions.isPrepared(transactionName(txn));
        if (outcome === 'aborted' && !isKnown) return;
        this.#proposeOnce(led, { ...message, hlc: clock.now() });
        return;
      }
      case 'resolved':
        coordinator.onResolved(txn, message.group);
        this.#options.calls.wake(replica, 'resolution', message, transactionName(txn));
        return;
      case 'ask': {
        const known = partition.transactions.decisionOn(txn);
        if (known !== null) {
          const outcome = known.outcome === 'committed' ? 'committed' : 'aborted';
          this.#sendOutcome(led, message.group, txn, outcome);
        } else if (!coordinator.isOpen(txn)) {
          const why = because('timeout');
          this.#proposeOnce(led, { kind: 'abort', txn, why, hlc: clock.now() });
        }
        return;
      }
      default:
        assertNever(message);
    }
  }

  #sendOutcome(from: Led, to: GroupId, txn: SessionRef, outcome: TransactionOutcome): void {
    const { committedAt } = from.partition.transactions.decided.get(transactionName(txn)) ?? {};
    const anchor = from.replica.group;
    this.#send(to, { kind: 'resolve', txn, anchor, outcome, ...(committedAt && { committedAt }) });
  }

  #times(): { readonly wallMs: number; readonly hlc: SessionRef['issuedAt'] } {
    const { clock, time } = this.#options;
    return { wallMs: time.latestMs, hlc: clock.now() };
  }

  /** Proposes the command unless it is already pending. Returns true if it is in the log now. */
  #proposeOnce(led: Led, command: Extract<TransactionCommand, { txn: SessionRef }>): boolean {
    const name = `${command.kind} ${transactionName(command.txn)}`;
    return led.replica.isProposed(name) || led.replica.propose(command, name).kind === 'proposed';
  }

  #propose(replica: Replica, command: TransactionCommand): boolean {
    return replica.propose(command).kind === 'proposed';
  }

  /** null: this node does not lead the partition. */
  #ledOf(replica: Replica): Led | null {
    const { machine, group: anchor } = replica;
    if (machine.kind !== 'data' || !replica.raft.isLeader) return null;
    const known = this.#led.get(replica);
    if (known !== undefined) return known;
    const { partition } = machine;
    const coordinator = new Coordinator({
      prepare: (group, txn, part) => this.#send(group, { kind: 'prepare', txn, anchor, part }),
      resolve: (group, txn, outcome) => this.#sendOutcome(led, group, txn, outcome),
      commit: (txn, part, others) =>
        this.#proposeOnce(led, {
          kind: 'commit',
          txn,
          part,
          others,
          ...this.#times(),
          ...(this.#options.supports('keyspace') && { sharesTime: true }),
        }),
      abort: (txn, why) =>
        this.#proposeOnce(led, { kind: 'abort', txn, why, hlc: this.#options.clock.now() }),
      forget: (txns) => this.#propose(replica, { kind: 'forget', txns }),
      isLocked: (part) => partition.transactions.obstacleTo(part)?.reason === 'locked',
      valuesOf: (part) => partition.transactions.valuesOf(part),
      isReachable: (group) => reachesMajority(this.#holdersOf(group), this.#options.liveness),
    });
    const led: Led = {
      replica,
      partition,
      coordinator,
      participant: new Participant(),
    };
    this.#led.set(replica, led);
    // Announce the committed outcomes again, because an earlier leader may not have told every partition.
    for (const { txn, others } of partition.transactions.decided.rows()) {
      coordinator.onDecided(txn, 'committed', others);
    }
    return led;
  }

  #send(group: GroupId, message: TransactionMessage, isRelayed = false): void {
    const { replicas, outbox, clock } = this.#options;
    const replica = replicas.get(group);
    const led = replica?.hasLeftGroup === false ? this.#ledOf(replica) : null;
    if (led !== null) {
      this.#onMessage(led, message);
      return;
    }
    const receivers = this.#receiversFor(group, isRelayed);
    const to = receivers[this.#countSend(group, message) % receivers.length];
    if (to === undefined) return;
    const isLarge = message.kind === 'prepare' && partBytes(message.part) > limits.bulkBytesMin;
    outbox.send(
      to,
      { kind: 'transaction', group, message, isRelayed, time: clock.last },
      isLarge ? 'bulk' : 'raft',
    );
  }

  /**
   * The nodes that get a message and its repetitions in turn: the leader, the other replicas, and the rest.
   * Two leaders can each reach a majority but not each other, so another node may have to relay the message.
   */
  #receiversFor(group: GroupId, isRelayed: boolean): readonly NodeId[] {
    const { replicas, liveness, self } = this.#options;
    const replica = replicas.get(group);
    const leader = replica?.hasLeftGroup === false ? replica.raft.leader : null;
    if (leader !== null && isRelayed) return [leader];
    const others = [...this.#holdersOf(group), ...(isRelayed ? [] : liveness.peers)];
    const nodes = new Set(leader === null ? others : [leader, ...others]);
    return [...nodes].filter((node) => node !== self && liveness.reachable(node));
  }

  /** Returns how often the message was sent before. */
  #countSend(group: GroupId, message: TransactionMessage): number {
    const from = 'group' in message ? message.group : message.anchor;
    const name = `${message.kind} ${transactionName(message.txn)} ${from} ${group}`;
    const count = this.#sendCounts.get(name) ?? 0;
    if (this.#sendCounts.size >= sendCountsMax) this.#sendCounts.clear();
    this.#sendCounts.set(name, count + 1);
    return count;
  }

  #holdersOf(group: GroupId): readonly NodeId[] {
    const row = this.#options.replicas.controlRow;
    return row === null ? [] : desiredRow(row, group).voters;
  }
}
