// One group's replica on this node: its Raft machine, the state machine that applies what Raft commits,
// and, for a partition, the journal of the writes with consistency `one` that were accepted here.

import type { Control } from '../control/control.ts';
import { lastChangeIn } from '../data/changes.ts';
import type { Journal } from '../data/journal.ts';
import type { Partition } from '../data/partition.ts';
import type { AppliedPoint, GroupChanges, Snapshot } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import { type Command, commandSize } from '../model/command.ts';
import { type Entry, membersOf, votersOf } from '../model/configuration.ts';
import type { ControlRow } from '../model/control-row.ts';
import {
  controlGroup,
  type GroupId,
  type LogIndex,
  logIndex,
  type NodeId,
  type Term,
} from '../model/ids.ts';
import type { ProposeResult } from '../raft/contract.ts';
import type { Raft } from '../raft/raft.ts';
import { type ReadKeys, UndecidedEntries } from './undecided-entries.ts';

export type StateMachine =
  | { readonly kind: 'data'; readonly partition: Partition; readonly journal: Journal }
  | { readonly kind: 'control'; readonly control: Control };

export class Replica {
  readonly group: GroupId;
  readonly machine: StateMachine;
  readonly #onTouched: (replica: Replica) => void;
  #raft: Raft | null = null;
  #undecided: UndecidedEntries | null = null;
  /** The named proposals that are not applied yet, in log order. */
  readonly #proposed = new Map<string, { readonly index: LogIndex; readonly term: Term }>();
  #point: AppliedPoint;
  /** The number of the persist batch that installs a snapshot. No state is saved until it is durable. */
  installing: number | null = null;
  /** Applied index of the last state batch handed to the host. */
  savedIndex: LogIndex;
  /** Applied index of the last state batch known to be synced to disk. */
  syncedIndex: LogIndex;
  /**
   * Null while this node is a member of the group. After its removal: the leader that reported the removal.
   * A retired replica accepts no writes, and offers the writes in its journal to that leader.
   */
  retiredTo: NodeId | null = null;
  /**
   * The index that this replica must apply before it may accept writes with consistency `one`. null while it
   * waits for a leader to name one. Being listed as a member in its own log is not enough, because that entry
   * may refer to an earlier replica or disk of the same name.
   */
  provenAt: LogIndex | null = logIndex(0);
  /**
   * The term of that leader, of which the replica must apply an entry too. A leader that has just restarted
   * may name an index from before the earlier replica was removed.
   */
  provenInTerm = 0;
  /** True once the replica was removed from this node. Nothing may use it any more. */
  dropped = false;
  /** True from `touch` until the node takes the output. */
  isTouched = false;

  constructor(options: {
    group: GroupId;
    machine: StateMachine;
    point: AppliedPoint;
    /** The members at index 0; the same on every node. */
    initialMembers: readonly NodeId[];
    /** Called when the Raft machine may have output for the node to process. */
    onTouched: (replica: Replica) => void;
  }) {
    this.#onTouched = options.onTouched;
    this.group = options.group;
    this.machine = options.machine;
    this.#point = options.point;
    this.savedIndex = options.point.index;
    this.syncedIndex = options.point.index;
    const { index, configuration } = options.point;
    if (options.machine.kind === 'data') options.machine.partition.changes.restart(index);
    this.#setPartitionMembers(index === 0 ? options.initialMembers : membersOf(configuration));
  }

  /** Called once, right after construction: the raft machine takes snapshots of this replica. */
  attach(raft: Raft): void {
    this.#raft = raft;
    if (this.machine.kind !== 'data') return;
    const entries = raft.entriesBetween(logIndex(this.appliedIndex + 1), raft.view().lastIndex);
    if (entries.length > 0) this.#undecided = new UndecidedEntries(raft, entries, this.machine);
  }

  get raft(): Raft {
    assert(this.#raft !== null, 'attach() is called before the replica is used');
    return this.#raft;
  }

  /** Marks the replica, so that the node takes the output of its Raft machine. */
  touch(): void {
    if (this.isTouched) return;
    this.isTouched = true;
    this.#onTouched(this);
  }

  /**
   * Proposes a command. Pass a name for a command that may be requested repeatedly, so that callers can
   * check with `isProposed` whether it is already in the log.
   */
  propose(command: Command, ...names: readonly string[]): ProposeResult {
    this.touch();
    const result = this.raft.propose(command, commandSize(command));
    if (result.kind !== 'proposed') return result;
    for (const name of names) {
      this.#proposed.delete(name);
      this.#proposed.set(name, result);
    }
    return result;
  }

  /** For small commands that a timer repeats. On a slow network, their copies would delay everything else. */
  proposeOnce(command: Command): void {
    const name = JSON.stringify(command);
    if (!this.isProposed(name)) this.propose(command, name);
  }

  /**
   * True while the command with this name is in the log but not applied. Entries of earlier terms do not
   * count, because they may be lost.
   */
  isProposed(name: string): boolean {
    for (const [each, { index, term }] of this.#proposed) {
      if (term === this.raft.term && index > this.appliedIndex) break;
      this.#proposed.delete(each);
    }
    return this.#proposed.has(name);
  }

  get point(): AppliedPoint {
    return this.#point;
  }

  get appliedIndex(): LogIndex {
    return this.#point.index;
  }

  /** True when this replica counts as a copy of the data and may answer alone. */
  isCopy(self: NodeId): boolean {
    const isHere = this.retiredTo === null && this.#isProven();
    return isHere && votersOf(this.#point.configuration).includes(self);
  }

  /**
   * True when this replica may serve reads at `one`. A voter that has heard no leader since its start may do
   * so without proof, because such reads may be stale, and it may hold the last copy of the data.
   */
  isReadable(self: NodeId): boolean {
    if (this.isCopy(self)) return true;
    const isWaiting = this.retiredTo === null && this.provenAt === null;
    return isWaiting && votersOf(this.#point.configuration).includes(self);
  }

  /** True if the state may lack a write of these keys that this replica had applied before its restart. */
  isUndecided(read: ReadKeys): boolean {
    return this.#undecided?.affect(read, this.appliedIndex) ?? false;
  }

  /**
   * True once the replica has applied the log up to `provenAt`. A leader has no other leader to name that
   * index, so it qualifies as soon as it has applied an entry of its own term.
   */
  #isProven(): boolean {
    const { isLeader, term } = this.raft;
    if (isLeader && this.#point.term === term) this.provenAt ??= this.appliedIndex;
    if (this.#point.term < this.provenInTerm) return false;
    return this.provenAt !== null && this.appliedIndex >= this.provenAt;
  }

  /**
   * True if this node is no longer a member of the group. Either a leader has said so, or the node knows no
   * leader and its own log does not list it. It will receive no more entries, so no call may wait for one.
   */
  get hasLeftGroup(): boolean {
    return this.retiredTo !== null || (this.raft.leader === null && !this.raft.isMember);
  }

  get members(): readonly NodeId[] {
    return membersOf(this.raft.configuration);
  }

  /** The members that count as copies of the data. A learner is still catching up. */
  get voters(): readonly NodeId[] {
    return votersOf(this.raft.configuration);
  }

  /** Moves the applied point to `entry`. The caller has applied its command. */
  advance(entry: Entry): void {
    assert(
      entry.index === this.#point.index + 1,
      () => `group ${this.group} applies ${entry.index} after ${this.#point.index}`,
    );
    const { payload } = entry;
    const configuration =
      payload.kind === 'configuration' ? payload.configuration : this.#point.configuration;
    this.#point = { index: entry.index, term: entry.term, configuration };
    if (payload.kind === 'configuration') this.#setPartitionMembers(membersOf(configuration));
  }

  /** The whole state at the applied index, for a follower that needs compacted entries. */
  takeSnapshot(): Snapshot {
    const { machine } = this;
    const chunks =
      machine.kind === 'data'
        ? machine.partition.snapshotChunks()
        : machine.control.snapshotChunks();
    return { point: this.#point, chunks };
  }

  /** Replaces the state with the leader's snapshot, which `batch` makes durable. */
  install(snapshot: Snapshot, batch: number): void {
    const rows = snapshot.chunks.flat();
    if (this.machine.kind === 'data') {
      this.machine.partition.restore(rows);
      this.machine.partition.changes.restart(lastChangeIn(rows));
    } else this.machine.control.restore(rows);
    this.#point = snapshot.point;
    this.#setPartitionMembers(membersOf(snapshot.point.configuration));
    this.installing = batch;
    this.savedIndex = snapshot.point.index;
  }

  /** The installed snapshot is durable. */
  onInstalled(): void {
    this.installing = null;
    this.syncedIndex = this.savedIndex;
  }

  /** What changed since the last call, for the storage engine; null when there is nothing to save. */
  takeChanges(): GroupChanges | null {
    if (this.installing !== null || this.savedIndex === this.#point.index) return null;
    this.savedIndex = this.#point.index;
    const { rows, removed } =
      this.machine.kind === 'data'
        ? this.machine.partition.takeChanges()
        : this.machine.control.takeChanges();
    return { group: this.group, point: this.#point, clear: false, rows, removed };
  }

  #setPartitionMembers(nodes: readonly NodeId[]): void {
    if (this.machine.kind === 'data') this.machine.partition.setReplicas(nodes);
  }
}

/** The replicas on this node. Leaders add and remove them while the node runs. */
export class Replicas {
  readonly #byGroup = new Map<GroupId, Replica>();
  #sorted: readonly Replica[] = [];

  get(group: GroupId): Replica | undefined {
    return this.#byGroup.get(group);
  }

  /** Sorted by group. */
  get all(): readonly Replica[] {
    return this.#sorted;
  }

  get control(): Replica | undefined {
    return this.#byGroup.get(controlGroup);
  }

  /** The state of the control group, as far as this node has applied it. */
  get controlRow(): ControlRow | null {
    const machine = this.control?.machine;
    return machine?.kind === 'control' ? machine.control.row : null;
  }

  add(replica: Replica): void {
    this.#byGroup.set(replica.group, replica);
    this.#sort();
  }

  remove(replica: Replica): void {
    this.#byGroup.delete(replica.group);
    this.#sort();
  }

  #sort(): void {
    this.#sorted = [...this.#byGroup.values()].sort((a, b) => a.group - b.group);
  }
}
