// The reference history, with which every replica is compared: a second copy of every state machine, which
// applies each entry as soon as any node commits it. It tells the invariants what an entry did: whether it
// was executed, which keys it changed, and who locked them.

import { isLockCommand, LockTable } from '../../../core/control/lock-table.ts';
import { ChangeMemory, type KeptChange } from '../../../core/data/changes.ts';
import { resolverWith } from '../../../core/data/merges.ts';
import { type ApplyResult, Partition } from '../../../core/data/partition.ts';
import type { KeyRow } from '../../../core/model/applied-state.ts';
import type { Command, DataCommand, LockCommand } from '../../../core/model/command.ts';
import type { Entry } from '../../../core/model/configuration.ts';
import type { ConflictRules } from '../../../core/model/control-row.ts';
import {
  controlGroup,
  type GroupId,
  type LogIndex,
  logIndex,
  type Term,
} from '../../../core/model/ids.ts';
import { type Bounds, limits } from '../../../core/model/limits.ts';
import { transactionName } from '../../../core/model/transaction.ts';
import { DefaultMap } from '../observers/observers.ts';
import { type InvariantName, Violation } from '../outcome.ts';
import { conflictRules } from '../plans/generate-operations.ts';
import type { Commits } from './commits.ts';
import { type ConfigurationRules, membersOf } from './configurations.ts';

/** What an entry did to its partition. */
export interface Applied {
  readonly group: GroupId;
  readonly index: LogIndex;
  readonly term: Term;
  readonly command: DataCommand;
  readonly result: ApplyResult;
  readonly partition: Partition;
  readonly changes: readonly KeptChange[];
  /** The key's row before a write, merge or expiry was applied. */
  readonly before: KeyRow | null;
  /** When the value of that row was to expire. */
  readonly expiresAt?: number | undefined;
  /** The transactions that locked each key before the entry. */
  readonly lockedBy: ReadonlyMap<string, ReadonlySet<string>>;
}

export type ApplyObserver = Pick<References, 'wasLocked' | 'onApplied'>;
/** A stand-in for tests and clusters that have no reference history. */
export const appliesNothing: ApplyObserver = { wasLocked: () => false, onApplied: () => undefined };

interface Reference {
  readonly partition: Partition;
  applied: number;
  /** Entries that changed nothing because of a lock. */
  readonly locked: Set<number>;
  /**
   * True if a committed entry was missed, so the reference state is unknown. Only a bug in a node can cause
   * this, because `Commits` reads every entry before a correct node may compact it.
   */
  isLost: boolean;
  /** By key: when its value should expire. */
  readonly expiresAt: Map<string, number>;
}

export class References {
  /** The locks of the control group. */
  readonly locks = new LockTable();
  readonly #configurations: ConfigurationRules;
  readonly #bounds: Bounds;
  readonly #rules: ConflictRules;
  readonly #byGroup = new Map<GroupId, Reference>();
  readonly #onApplied: ((applied: Applied) => void)[] = [];
  readonly #onLock: ((command: LockCommand, index: LogIndex) => void)[] = [];

  constructor(
    commits: Commits,
    configurations: ConfigurationRules,
    bounds: Partial<Bounds>,
    rules = conflictRules,
  ) {
    this.#rules = rules;
    this.#configurations = configurations;
    this.#bounds = { ...limits, ...bounds };
    commits.onCommitted(({ group, entry }) => {
      if (group === controlGroup) this.#applyToLocks(entry);
      else this.#apply(group, entry);
    });
  }

  onApplied(listener: (applied: Applied) => void): void {
    this.#onApplied.push(listener);
  }

  /** Called after the command was applied to `locks`. */
  onLock(listener: (command: LockCommand, index: LogIndex) => void): void {
    this.#onLock.push(listener);
  }

  /** The states of all partitions that are known. */
  *states(): Iterable<{ readonly group: GroupId; readonly index: number; readonly hash: string }> {
    for (const [group, { partition, applied, isLost }] of this.#byGroup)
      if (!isLost) yield { group, index: applied, hash: partition.hash() };
  }

  /** Did the entry change nothing, because a transaction used its key? */
  wasLocked(group: GroupId, index: number): boolean {
    return this.#byGroup.get(group)?.locked.has(index) === true;
  }

  isPrepared(name: string): GroupId | null {
    for (const [group, { partition }] of this.#byGroup) {
      if (partition.transactions.isPrepared(name)) return group;
    }
    return null;
  }

  /** All changes after `from` and up to `to`; null when they are not known. */
  changesBetween(group: GroupId, from: LogIndex, to: LogIndex): readonly KeptChange[] | null {
    const reference = this.#byGroup.get(group);
    if (reference === undefined) return [];
    if (reference.isLost && reference.applied < to) return null;
    return reference.partition.changes.after(from).filter(({ version }) => version.index <= to);
  }

  /** Describes a value that should have expired before `wallMs`. Null if there is none. */
  overdueAt(wallMs: number): string | null {
    for (const [group, { expiresAt, isLost }] of this.#byGroup) {
      const key = isLost
        ? undefined
        : [...expiresAt.keys()].find((each) => {
            return (expiresAt.get(each) ?? wallMs) < wallMs;
          });
      if (key !== undefined) return `group ${group}: ${key} has expired, but still exists`;
    }
    return null;
  }

  #apply(group: GroupId, { index, term, payload }: Entry): void {
    const reference = this.#byGroup.get(group) ?? this.#create(group);
    if (reference.isLost || index !== reference.applied + 1) {
      reference.isLost = true;
      return;
    }
    reference.applied = index;
    const { partition } = reference;
    if (payload.kind === 'configuration') {
      partition.setReplicas(membersOf(payload.configuration));
    }
    if (payload.kind !== 'command') return;
    const command = payload.command as Exclude<Command, LockCommand> as DataCommand;
    const lockedBy = locksIn(partition);
    const key = keyOf(command);
    const before = key === null ? null : partition.read(key);
    const expiresAt = before === null ? undefined : partition.stored(before).expiresAt;
    const result = partition.apply({ index, term }, command);
    if (result.kind === 'locked') reference.locked.add(index);
    const changes = this.changesBetween(group, logIndex(index - 1), index) ?? [];
    for (const { key } of changes) {
      const row = partition.read(key);
      const at = row === null ? undefined : partition.stored(row).expiresAt;
      if (at === undefined) reference.expiresAt.delete(key);
      else reference.expiresAt.set(key, at);
    }
    const applied: Applied = {
      group,
      index,
      term,
      command,
      result,
      partition,
      before,
      expiresAt,
      changes,
      lockedBy,
    };
    for (const listener of this.#onApplied) listener(applied);
  }

  #applyToLocks({ index, payload }: Entry): void {
    if (payload.kind !== 'command') return;
    const command = payload.command as Parameters<typeof isLockCommand>[0];
    if (!isLockCommand(command)) return;
    this.locks.apply(command, index);
    for (const listener of this.#onLock) listener(command, index);
  }

  #create(group: GroupId): Reference {
    const partition = new Partition({
      group,
      resolver: resolverWith(this.#rules, this.#bounds.siblingsMax),
      bounds: this.#bounds,
      changeMemory: new ChangeMemory({ changeBytesMax: Number.POSITIVE_INFINITY }),
    });
    partition.setReplicas(membersOf(this.#configurations.committedAt(group, 0)));
    const reference: Reference = {
      partition,
      applied: 0,
      locked: new Set(),
      isLost: false,
      expiresAt: new Map(),
    };
    this.#byGroup.set(group, reference);
    return reference;
  }
}

function locksIn({ transactions }: Partition): Map<string, Set<string>> {
  const lockedBy = new Map<string, Set<string>>();
  for (const { txn, part } of transactions.locks.table.rows()) {
    for (const { key } of [...part.reads, ...part.writes]) {
      const holders = lockedBy.get(key) ?? new Set();
      lockedBy.set(key, holders.add(transactionName(txn)));
    }
  }
  return lockedBy;
}

/** Returns the key of a single-key command, or null for other commands. */
function keyOf(command: DataCommand): string | null {
  if (command.kind === 'write') return 'key' in command.operation ? command.operation.key : null;
  if (command.kind === 'merge') return command.write.key;
  return command.kind === 'expire' ? command.key : null;
}

/**
 * Checks that an entry changes nothing if it repeats an earlier one: a write with the same session, or a
 * merge with the same dot.
 */
export class RepeatedWrites {
  readonly #firsts = new DefaultMap<GroupId, Map<string, number>>(() => new Map());
  /** The number of repeats, by `group name`. */
  readonly #counts = new Map<string, number>();

  /** `nameOf` returns the id by which repeats are recognized, or null for commands that are not checked. */
  constructor(
    commits: Commits,
    references: ApplyObserver,
    nameOf: (command: Command) => string | null,
    invariant: InvariantName,
  ) {
    references.onApplied(({ group, index, command, changes }) => {
      const name = nameOf(command);
      const first = name === null ? undefined : this.firstOf(group, name);
      const [change] = changes;
      if (first === undefined || first === index || change === undefined) return;
      const facts = `group ${group}: ${name} changed ${change.key} at index ${index}`;
      throw new Violation(
        invariant,
        `${facts}, although it was already executed at index ${first}`,
        { group },
      );
    });
    commits.onCommitted(({ group, entry: { index, payload } }) => {
      const name = payload.kind === 'command' ? nameOf(payload.command) : null;
      // An entry that was blocked by a lock was not executed, and is proposed again.
      if (name === null || references.wasLocked(group, index)) return;
      const firsts = this.#firsts.get(group);
      if (!firsts.has(name)) firsts.set(name, index);
      else this.#counts.set(`${group} ${name}`, this.repeatsOf(group, name) + 1);
    });
  }

  get count(): number {
    return [...this.#counts.values()].reduce((sum, count) => sum + count, 0);
  }

  firstOf(group: GroupId, name: string): number | undefined {
    return this.#firsts.get(group).get(name);
  }

  /** Returns how many entries have repeated the write whose id is `name`. */
  repeatsOf(group: GroupId, name: string): number {
    return this.#counts.get(`${group} ${name}`) ?? 0;
  }
}
