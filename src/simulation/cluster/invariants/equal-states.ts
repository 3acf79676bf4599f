// The states of the replicas: equal after the same entries, and purged of tombstones only when no
// old write can return.

import type { Ready } from '../../../core/contract.ts';
import type { RemovedRow, StateRow, TombstonesRow } from '../../../core/model/applied-state.ts';
import {
  type GroupId,
  type LogIndex,
  logIndex,
  type NodeId,
  type StorageId,
  type Tick,
} from '../../../core/model/ids.ts';
import type { LogRecord, Recovered } from '../../../core/model/records.ts';
import { canonical, type Json } from '../../../verification/checkers/history/json.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import type { Commits } from './commits.ts';
import { type ConfigurationRules, membersOf } from './configurations.ts';
import {
  type Invariant,
  type ReplicaChange,
  type ReplicaView,
  replicasOf,
} from './observations.ts';
import type { References } from './reference.ts';

/** How often the states of all living machines are compared. */
const compareTicks = 40;
/** How long a node may load its state gradually after a start. */
const loadingTicks = 300;

interface Known {
  readonly hash: string;
  /** The name of a node, or `the reference` for the reference state. */
  readonly node: string;
}

/**
 * State Machine Safety (Raft paper, figure 3): replicas that have applied the same index have the same
 * state as the reference, whether they got it from the log, from a snapshot or from their disk.
 *
 * Hashing a state is slow, so it is done now and then. It also makes a node load everything that it would
 * otherwise read from disk when needed. So after every second start, the node is not hashed for a while.
 */
export class StateEquality implements Invariant {
  readonly #partitions: number;
  readonly #references: Pick<References, 'states'>;
  /** Replicas whose applied index has changed since they were last compared. */
  readonly #moved = new Map<ReplicaView, NodeId>();
  readonly #known = new DefaultMap<GroupId, Map<number, Known>>(() => new Map());
  /** Nodes that are still loading, and until when. */
  readonly #loading = new Map<NodeId, number>();
  #now = 0;

  constructor(partitions: number, references: Pick<References, 'states'> = { states: () => [] }) {
    this.#partitions = partitions;
    this.#references = references;
  }

  onStart(machine: MachineView): void {
    const { name, incarnation } = machine;
    if ((incarnation + name.charCodeAt(name.length - 1)) % 2 === 0)
      this.#loading.set(name, this.#now + loadingTicks);
    else {
      for (const replica of replicasOf(machine, this.#partitions)) this.#compare(name, replica);
    }
  }

  onEnd({ name }: MachineView): void {
    for (const [replica, node] of this.#moved) if (node === name) this.#moved.delete(replica);
  }

  onReplicaDropped({ name }: MachineView, group: GroupId): void {
    for (const [replica, node] of this.#moved) {
      if (node === name && replica.group === group) this.#moved.delete(replica);
    }
  }

  onView({ name }: MachineView, replica: ReplicaView, { before, now }: ReplicaChange): void {
    if (before?.appliedIndex !== now.appliedIndex) this.#moved.set(replica, name);
  }

  onTick(tick: Tick): void {
    this.#now = tick;
    if (tick % compareTicks !== 0) return;
    this.#compareReference();
    for (const [replica, node] of this.#moved) {
      if ((this.#loading.get(node) ?? 0) > tick) continue;
      this.#compare(node, replica);
      this.#moved.delete(replica);
    }
  }

  compareAll(): void {
    this.#compareReference();
    for (const [replica, node] of this.#moved) this.#compare(node, replica);
    this.#moved.clear();
  }

  #compare(node: NodeId, replica: ReplicaView): void {
    const { group, appliedIndex: index } = replica;
    // A new replica has no state until it gets a snapshot.
    if (index === 0) return;
    this.#expectSame(group, index, { hash: stateHashOf(replica), node });
  }

  #compareReference(): void {
    for (const { group, index, hash } of this.#references.states())
      this.#expectSame(group, index, { hash, node: 'the reference' });
  }

  #expectSame(group: GroupId, index: number, { hash, node }: Known): void {
    const known = this.#known.get(group);
    const other = known.get(index);
    if (other === undefined) known.set(index, { hash, node });
    else if (other.hash !== hash) {
      throw new Violation(
        'state-machine-safety',
        `group ${group}: ${other.node} and ${node} applied the log up to ${index}, but their ` +
          `states differ: ${other.hash} and ${hash}`,
        { group },
      );
    }
  }
}

/**
 * Equal states have equal hashes. A partition hashes its own rows; the control group has few.
 */
export function stateHashOf({ machine }: ReplicaView): string {
  if (machine.kind === 'data') return machine.partition.hash();
  const { row, locks } = machine.control;
  const state = [row, ...locks.leases.rows(), ...locks.locks.rows()];
  const text = canonical(state.map((each) => canonical(each as unknown as Json)).sort());
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  }
  return (hash >>> 0).toString(16).padStart(8, '0');
}

interface Departed {
  readonly index: LogIndex;
  readonly nodes: readonly NodeId[];
}

type Change = (nodes: readonly NodeId[]) => readonly NodeId[];

/**
 * A watermark: the entry at index `at` says that `node` has reached the index `passed`. If `passed` is null,
 * the node joined the group at `at`, which cancels its earlier watermarks.
 */
interface Mark {
  readonly at: LogIndex;
  readonly node: NodeId;
  readonly passed: LogIndex | null;
}

interface Range {
  readonly from: LogIndex;
  readonly to: LogIndex;
}

/**
 * Checks that a tombstone (the marker of a deleted key) is not purged too early. Every replica must first
 * report in the log that it has passed the tombstone, including former replicas that the group has not
 * released yet. Until then, a write at `one` from before the deletion may still arrive and would restore the
 * old value. The check runs when a node saves a state without a tombstone that its previous saved state had.
 */
export class TombstonePurges implements Invariant {
  /** The watermarks of each group, in log order. */
  readonly #marks = new DefaultMap<GroupId, Mark[]>(() => []);
  readonly #configurations: ConfigurationRules;
  /** By group: the former replicas that are not released, after each committed change. */
  readonly #departed = new DefaultMap<GroupId, Departed[]>(() => []);
  /** The applied index of the saved state, by disk and group. */
  readonly #storedAt = new Map<string, LogIndex>();
  /** By disk and group: the keys that are saved as tombstones, with their indexes. */
  readonly #stored = new DefaultMap<string, Map<string, LogIndex>>(() => new Map());

  constructor(commits: Commits, configurations: ConfigurationRules) {
    this.#configurations = configurations;
    commits.onCommitted(({ group, entry: { index, payload } }) => {
      if (payload.kind === 'configuration') this.#onConfiguration(group, index);
      if (payload.kind !== 'command') return;
      const { command } = payload;
      if (command.kind === 'watermark') {
        const { node, index: passed } = command;
        this.#marks.get(group).push({ at: index, node, passed });
      }
      if (command.kind === 'owner-released') {
        this.#change(group, index, (nodes) => nodes.filter((node) => node !== command.node));
      }
    });
  }

  onReady({ name, storageId }: MachineView, { persist, state }: Ready): void {
    for (const { group } of persist?.drops ?? []) {
      this.#stored.get(`${storageId} ${group}`).clear();
      this.#storedAt.delete(`${storageId} ${group}`);
    }
    for (const { group, snapshot } of persist?.snapshots ?? []) {
      this.#stored.get(`${storageId} ${group}`).clear();
      this.#storedAt.set(`${storageId} ${group}`, snapshot.point.index);
      this.#store(storageId, group, snapshot.chunks.flat());
    }
    for (const { group, clear, rows, removed, point } of state?.changes ?? []) {
      if (clear) this.#stored.get(`${storageId} ${group}`).clear();
      const from = this.#storedAt.get(`${storageId} ${group}`) ?? logIndex(0);
      // A key that was written and then deleted with a range has no item row, but still a tombstone.
      for (const key of rows.flatMap((row) => (row.kind === 'tombstones' ? row.keys : [])))
        this.#stored.get(`${storageId} ${group}`).delete(key);
      for (const row of removed) {
        this.#onRemoved({ name, storageId }, group, { row, from, to: point.index });
      }
      this.#storedAt.set(`${storageId} ${group}`, point.index);
      this.#store(storageId, group, rows);
    }
  }

  #onConfiguration(group: GroupId, index: LogIndex): void {
    const before = membersOf(this.#configurations.committedAt(group, index - 1));
    const now = membersOf(this.#configurations.committedAt(group, index));
    // When a node joins the group, cancel any watermarks from its earlier membership (`passed: null`). They
    // say nothing about the writes that it accepts from now on.
    for (const node of now) {
      if (!before.includes(node)) this.#marks.get(group).push({ at: index, node, passed: null });
    }
    this.#change(group, index, (nodes) => [
      ...nodes.filter((node) => !now.includes(node)),
      ...before.filter((node) => !now.includes(node)),
    ]);
  }

  #change(group: GroupId, index: LogIndex, change: Change): void {
    const departed = this.#departed.get(group);
    departed.push({ index, nodes: [...new Set(change(departed.at(-1)?.nodes ?? []))] });
  }

  /** Indexes at which a purge may become possible, in order. */
  #purgePoints(group: GroupId, { from, to }: Range): readonly LogIndex[] {
    const places = [
      ...this.#configurations.committed(group).map(({ index }) => index),
      ...this.#departed.get(group).map(({ index }) => index),
      ...this.#marks.get(group).map(({ at }) => at),
    ];
    return places.filter((index) => index > from && index <= to).sort((a, b) => a - b);
  }

  /** Returns the nodes whose watermark was still below the tombstone at the log index `at`. */
  #behind(group: GroupId, at: LogIndex, tombstone: LogIndex): readonly NodeId[] {
    return this.#owners(group, at).filter((owner) => this.#passedBy(group, owner, at) < tombstone);
  }

  #passedBy(group: GroupId, owner: NodeId, until: LogIndex): number {
    let reached = 0;
    for (const { at, node, passed } of this.#marks.get(group)) {
      if (node === owner && at <= until) reached = passed === null ? 0 : Math.max(reached, passed);
    }
    return reached;
  }

  /** Returns the nodes that a purge at `index` must wait for: members, and unreleased former members. */
  #owners(group: GroupId, index: LogIndex): readonly NodeId[] {
    const departed = this.#departed.get(group).findLast((each) => each.index <= index);
    const members = membersOf(this.#configurations.committedAt(group, index));
    return [...members, ...(departed?.nodes ?? [])];
  }

  #store(storageId: StorageId, group: GroupId, rows: readonly StateRow[]): void {
    const stored = this.#stored.get(`${storageId} ${group}`);
    for (const row of rows) {
      if (row.kind === 'tombstones') stored.set(describeKeys(row), row.version.index);
      if (row.kind !== 'item') continue;
      if (row.value === null) stored.set(row.key, row.version.index);
      else stored.delete(row.key);
    }
  }

  #onRemoved(
    { name, storageId }: Pick<MachineView, 'name' | 'storageId'>,
    group: GroupId,
    { row, from, to }: { row: RemovedRow; from: LogIndex; to: LogIndex },
  ): void {
    if (row.kind !== 'item' && row.kind !== 'tombstones') return;
    const stored = this.#stored.get(`${storageId} ${group}`);
    const key = row.kind === 'item' ? row.key : describeKeys(row);
    const index = stored.get(key);
    stored.delete(key);
    if (index === undefined) return;
    const points = this.#purgePoints(group, { from, to });
    if (points.some((point) => this.#behind(group, point, index).length === 0)) return;
    const behind = this.#behind(group, points.at(-1) ?? from, index);
    const why = behind.length > 0 ? `${behind.join(', ')} had not passed it` : 'nothing allowed it';
    throw new Violation(
      'tombstone-purge',
      `group ${group}: ${name} purged the tombstone of ${key} at index ${index}, although ${why}`,
      { group },
    );
  }
}

function describeKeys({ version }: Pick<TombstonesRow, 'version'>): string {
  return `the range of entry ${version.index}`;
}

/**
 * A node that has announced a watermark never starts with an older state, and never accepts a write
 * at `one` on one. The other replicas have purged tombstones up to the watermark, so such a write
 * could restore a deleted value.
 */
export class Watermarks implements Invariant {
  /** By `disk group`: the highest announced watermark. */
  readonly #announced = new Map<string, LogIndex>();

  onStart(machine: MachineView, { groups }: Recovered): void {
    for (const { group, point } of groups) {
      this.#compare(machine, group, { at: point?.index ?? 0, what: 'starts with a state' });
    }
  }

  onReady(machine: MachineView, { persist, messages }: Ready): void {
    for (const { group } of persist?.drops ?? []) this.#announced.delete(nameOf(machine, group));
    for (const record of persist?.records ?? []) this.#check(machine, record);
    for (const { message } of messages) {
      if (message.kind !== 'propose-watermark') continue;
      // Ignore the watermark if the same Ready also drops the node's replica of the group. The watermark
      // belongs to the dropped replica, and does not bind a replica that the node creates later.
      const isDropped = persist?.drops.some(({ group }) => group === message.group) === true;
      if (!isDropped) this.#announce(machine, message.group, message.index);
    }
  }

  #check(machine: MachineView, record: LogRecord): void {
    const { group } = record;
    if (record.kind === 'tentative') {
      const { appliedAt: at, key } = record.write;
      this.#compare(machine, group, {
        at,
        what: `accepts a write of ${key} at \`one\` on a state`,
      });
    }
    if (record.kind !== 'entries') return;
    const raft = machine.node?.replica(group)?.raft;
    for (const { term, payload } of record.entries) {
      if (payload.kind !== 'command' || payload.command.kind !== 'watermark') continue;
      // Count the entry only if this node is the leader and wrote it about itself in the current term. An
      // entry that it received from another leader may describe an earlier disk of this node.
      const isOwn = payload.command.node === machine.name && raft?.isLeader && raft.term === term;
      if (isOwn) this.#announce(machine, group, payload.command.index);
    }
  }

  #announce(machine: MachineView, group: GroupId, index: LogIndex): void {
    const name = nameOf(machine, group);
    const announced = this.#announced.get(name);
    if (announced === undefined || announced < index) this.#announced.set(name, index);
  }

  #compare(
    machine: MachineView,
    group: GroupId,
    { at, what }: { readonly at: number; readonly what: string },
  ): void {
    const announced = this.#announced.get(nameOf(machine, group)) ?? 0;
    if (at >= announced) return;
    throw new Violation(
      'tombstone-purge',
      `group ${group}: ${machine.name} announced the watermark ${announced}, and ${what} of index ${at}`,
      { group },
    );
  }
}

function nameOf({ storageId }: MachineView, group: GroupId): string {
  return `${storageId} ${group}`;
}
