// Rules of transactions, locks and watches (docs/internals/transactions.md).

import { sameBytes } from '../../../core/data/hash.ts';
import type { DataCommand, LockCommand } from '../../../core/model/command.ts';
import {
  compareTimestamps,
  type GroupId,
  type LogIndex,
  logIndex,
  type Timestamp,
} from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import type { Result } from '../../../core/model/operation.ts';
import {
  type Fence,
  type TransactionOutcome,
  transactionName,
} from '../../../core/model/transaction.ts';
import { leaseValue } from '../clients/keyspace-runs.ts';
import type { MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import { textOf } from '../plans/generate-operations.ts';
import type { Invariant, ObservedRequest, ReplicaChange, ReplicaView } from './observations.ts';
import type { Applied, References } from './reference.ts';

/**
 * The outcome of a transaction never changes. A partition applies its writes at most once, and only if the
 * anchor has committed it. Clients see the same outcome, and the anchor remembers it for as long as anyone
 * waits for it.
 */
export class TransactionOutcomes implements Invariant {
  readonly #references: References;
  readonly #outcomes = new Map<string, TransactionOutcome>();
  /** For each transaction, a partition that has discarded its writes. */
  readonly #dropped = new Map<string, GroupId>();
  /** By partition and transaction: the index at which it was written. */
  readonly #written = new Map<string, LogIndex>();

  constructor(references: References) {
    this.#references = references;
    references.onApplied((applied) => {
      this.#checkOutcome(applied);
      this.#checkWrites(applied);
      this.#checkForgotten(applied);
    });
  }

  /** The number of transactions that were committed. */
  get committed(): number {
    return [...this.#outcomes.values()].filter((outcome) => outcome === 'committed').length;
  }

  onResponse({ name }: MachineView, { request }: ObservedRequest, result: Result): void {
    if (result.kind !== 'transacted' || request.session === null) return;
    const txn = transactionName(request.session);
    const known = this.#outcomes.get(txn);
    if (known === result.outcome) return;
    const facts = `${name} answered that ${txn} was ${result.outcome}, but it is ${known ?? 'open'}`;
    throw new Violation('transaction-outcome', facts);
  }

  #checkOutcome({ group, index, command, result, lockedBy }: Applied): void {
    if (command.kind === 'resolve' && command.outcome === 'aborted') {
      const txn = transactionName(command.txn);
      const wasPrepared = [...lockedBy.values()].some((names) => names.has(txn));
      if (wasPrepared) this.#dropped.set(txn, group);
      this.#checkDropped(txn);
    }
    if (result.kind !== 'decided' || result.outcome === 'gone') return;
    const txn = transactionName(result.txn);
    const known = this.#outcomes.get(txn);
    this.#outcomes.set(txn, result.outcome);
    this.#checkDropped(txn);
    if (known === undefined || known === result.outcome) return;
    const facts = `group ${group}: ${txn} was ${known}, and is ${result.outcome} at index ${index}`;
    throw new Violation('transaction-outcome', facts, { group });
  }

  #checkDropped(txn: string): void {
    const group = this.#dropped.get(txn);
    if (group === undefined || this.#outcomes.get(txn) !== 'committed') return;
    throw new Violation(
      'transaction-outcome',
      `${txn} is committed, but group ${group} dropped it`,
      { group },
    );
  }

  #checkWrites({ group, index, changes }: Applied): void {
    for (const { txn, key } of changes) {
      if (txn === null) continue;
      const where = `group ${group}: ${txn} wrote ${key} at index ${index}`;
      const first = this.#written.get(`${group} ${txn}`) ?? index;
      this.#written.set(`${group} ${txn}`, first);
      if (first !== index) {
        const facts = `${where}, although it was already written at index ${first}`;
        throw new Violation('transaction-outcome', facts, { group });
      }
      if (this.#outcomes.get(txn) === 'committed') continue;
      throw new Violation('transaction-outcome', `${where}, but it is not committed`, { group });
    }
  }

  #checkForgotten({ group, index, command }: Applied): void {
    if (command.kind !== 'forget') return;
    for (const txn of command.txns.map(transactionName)) {
      const waiting = this.#references.isPrepared(txn);
      if (waiting === null) continue;
      const facts = `group ${group} forgot ${txn} at index ${index}, but group ${waiting} still waits`;
      throw new Violation('transaction-outcome', facts, { group });
    }
  }
}

/** Checks that only the transaction that has locked a key changes it. */
export function checkLockedKeys(references: References): void {
  references.onApplied(({ group, index, command, changes, lockedBy }) => {
    for (const { key, txn } of changes) {
      const other = [...(lockedBy.get(key) ?? [])].find((name) => name !== txn);
      if (other === undefined) continue;
      const what = `${command.kind} at index ${index} changed ${key}`;
      const facts = `group ${group}: ${what}, which ${other} had locked`;
      throw new Violation('transaction-locks', facts, { group });
    }
  });
}

/**
 * Checks that the highest fencing token that a partition has seen for a lock never decreases, so an earlier
 * holder is always refused.
 */
export function checkMarks(references: References): void {
  const marks = new Map<string, LogIndex>();
  references.onApplied(({ group, index, command, partition }) => {
    for (const { name } of fencesOf(command)) {
      const where = `${group} ${name}`;
      const before = marks.get(where) ?? 0;
      const now = partition.transactions.fences.markOf(name);
      marks.set(where, now);
      if (now >= before) continue;
      const facts = `group ${group}: the mark of ${name} fell from ${before} to ${now} at ${index}`;
      throw new Violation('fencing', facts, { group });
    }
  });
}

/** Checks that an expiry deletes only the version that had the TTL, not a newer value. */
export function checkExpirations(references: References): void {
  references.onApplied(({ group, index, command, before, changes }) => {
    if (command.kind !== 'expire' || changes.length === 0) return;
    if (before?.value && before.version.index === command.version) return;
    const facts = `group ${group}: ${command.key} expired at index ${index}, but had another value`;
    throw new Violation('expiry', facts, { group });
  });
}

/** Checks that a value ends with its own lease only, and not before. `overdueAt` checks that it does end. */
export function checkLeasedKeys(references: References): void {
  references.onApplied(({ group, index, command, changes, partition }) => {
    const isRelease =
      command.kind === 'write' &&
      command.operation.kind === 'delete-range' &&
      'lease' in command.operation;
    for (const { key, value, before } of changes) {
      const [, id] = leaseValue.exec(textOf(value ?? before?.value ?? null) ?? '') ?? [];
      if (id === undefined) continue;
      const isEarly =
        value === null &&
        (command.kind === 'expire' || isRelease) &&
        (id === '0' || references.locks.leases.get(id) !== undefined);
      const isUnbound =
        value !== null && id !== '0' && partition.expiryOf(key)?.lease !== Number(id);
      if (!isEarly && !isUnbound) continue;
      const what = isEarly
        ? 'was deleted, although its lease has not ended'
        : 'was written without its lease';
      throw new Violation('leases', `group ${group}: ${key} ${what}, at index ${index}`, { group });
    }
  });
}

/** Checks that the clock of a partition never goes backwards, so timestamps follow the order of the log. */
export function checkLogTime(references: References): void {
  const times = new Map<GroupId, Timestamp>();
  references.onApplied(({ group, index, partition: { hlc } }) => {
    const before = times.get(group) ?? hlc;
    times.set(group, hlc);
    if (compareTimestamps(hlc, before) >= 0) return;
    const facts = `${before.wallMs}.${before.logical} to ${hlc.wallMs}.${hlc.logical}`;
    throw new Violation('log-time', `group ${group}: the log time fell from ${facts} at ${index}`, {
      group,
    });
  });
}

function fencesOf(command: DataCommand): readonly Fence[] {
  switch (command.kind) {
    case 'prepare':
    case 'commit':
      return command.part.fences;
    case 'raise':
      return [command.fence];
    case 'write':
      return command.options?.fence ? [command.options.fence] : [];
    default:
      return [];
  }
}

/**
 * Slightly less than the time for which a lock must stay unavailable after its holder's lease has expired.
 */
const coolingTicksMin = 0.9 * limits.coolingTicks;

/** The tokens of a lock increase, its holder has a lease, and the next holder does not get it too early. */
export class LockHolders implements Invariant {
  /** When each lease expired, in ticks. */
  readonly expired = new Map<LogIndex, number>();
  readonly #references: References;
  readonly #tokens = new Map<string, LogIndex>();
  /** When the lease of each lock's holder expired, by its token. */
  readonly #coolingSince = new Map<LogIndex, number>();
  #now = 0;

  constructor(references: References) {
    this.#references = references;
    references.onLock((command, index) => this.#check(command, index));
  }

  onTick(tick: number): void {
    this.#now = tick + 1;
  }

  #check(command: LockCommand, index: LogIndex): void {
    if (command.kind === 'lease-end' && command.why === 'expired') {
      this.expired.set(command.lease, this.#now);
    }
    if (command.kind === 'lock-open') this.#checkCooling(command);
    const { leases, locks } = this.#references.locks;
    for (const { name, holder, cooling } of locks.rows()) {
      if (cooling !== null && !this.#coolingSince.has(cooling))
        this.#coolingSince.set(cooling, this.#now);
      if (holder === null) continue;
      const before = this.#tokens.get(name) ?? 0;
      this.#tokens.set(name, holder.token);
      if (holder.token < before) {
        throw new Violation(
          'leases',
          `the token of ${name} fell from ${before} to ${holder.token}`,
        );
      }
      if (leases.get(String(holder.lease)) !== undefined) continue;
      const facts = `${name} is held by the lease ${holder.lease}, which has ended, at index ${index}`;
      throw new Violation('leases', facts);
    }
  }

  /**
   * Checks that the lock was not freed too soon: its last holder may rely on it for a while after the lease
   * has expired.
   */
  #checkCooling({ name, token }: Extract<LockCommand, { readonly kind: 'lock-open' }>): void {
    const since = this.#coolingSince.get(token);
    if (since === undefined || this.#now - since >= coolingTicksMin) return;
    const facts = `${this.#now - since} ticks after the lease of its holder had expired`;
    throw new Violation('leases', `${name} was opened ${facts}`);
  }
}

/** Every replica remembers the same changes for watchers. */
export class EqualChanges implements Invariant {
  readonly #references: References;

  constructor(references: References) {
    this.#references = references;
  }

  onView(
    { name }: MachineView,
    { group, machine }: ReplicaView,
    { before, now }: ReplicaChange,
  ): void {
    if (machine.kind !== 'data' || before?.appliedIndex === now.appliedIndex) return;
    const { floor } = machine.partition.changes;
    const after = logIndex(Math.max(floor, now.appliedIndex - checkedEntries));
    const expected = this.#references.changesBetween(group, after, now.appliedIndex);
    if (expected === null) return;
    const changes = machine.partition.changes.after(after);
    const isSame = changes.every(({ key, value, version }, at) => {
      const other = expected[at];
      return (
        other?.key === key && other.version.index === version.index && sameBytes(other.value, value)
      );
    });
    if (isSame && changes.length === expected.length) return;
    const found = `${changes.length} changes after ${after} instead of ${expected.length}`;
    throw new Violation('watch', `group ${group}: ${name} has ${found}, or others`, { group });
  }
}

/** How many recent entries are compared. Older ones were compared earlier in the run. */
const checkedEntries = 20;
