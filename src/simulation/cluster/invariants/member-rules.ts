// Members that leave or are replaced, and frames that do not come from members.

import type { Input, MemberLists, Ready } from '../../../core/contract.ts';
import type { ReportReleased } from '../../../core/messages.ts';
import { epochOf } from '../../../core/model/configuration.ts';
import type { ControlRow } from '../../../core/model/control-row.ts';
import {
  controlGroup,
  type GroupId,
  groupId,
  type Incarnation,
  type NodeId,
  type StorageId,
} from '../../../core/model/ids.ts';
import type { Recovered } from '../../../core/model/records.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import { type ConfigurationRules, membersOf, votingSets } from './configurations.ts';
import type { Invariant, ReplicaChange, ReplicaView } from './observations.ts';

/**
 * Which disks were declared lost and which were removed, according to the control group. A member
 * may be released by a group only after the group has committed a configuration without it.
 */
export class Removals implements Invariant {
  readonly #configurations: ConfigurationRules;
  readonly #lost = new Set<StorageId>();
  readonly #removed = new Set<StorageId>();
  /** The groups that have released each departing disk. */
  readonly #released = new DefaultMap<StorageId, Set<GroupId>>(() => new Set());
  readonly #partitions: number;
  #seenUpTo = 0;

  constructor(configurations: ConfigurationRules, partitions: number) {
    this.#configurations = configurations;
    this.#partitions = partitions;
  }

  /** Was this disk declared lost? Writes that only it had stored may then be missing. */
  wasDeclaredLost(storageId: StorageId): boolean {
    return this.#lost.has(storageId);
  }

  isRemoved(storageId: StorageId): boolean {
    return this.#removed.has(storageId);
  }

  onView(
    machine: MachineView,
    { machine: state, appliedIndex }: ReplicaView,
    _: ReplicaChange,
  ): void {
    if (state.kind !== 'control' || appliedIndex <= this.#seenUpTo) return;
    this.#seenUpTo = appliedIndex;
    this.#look(machine.name, state.control.row);
  }

  #look(name: NodeId, { members, departures, removed }: ControlRow): void {
    for (const { node, how, groups } of departures) {
      const storageId = members.find((member) => member.node === node)?.storageId;
      if (storageId === undefined) continue;
      if (how === 'lost') this.#lost.add(storageId);
      const open = new Set<number>(groups);
      for (let group = 0; group <= this.#partitions; group++) {
        if (!open.has(group)) this.#release(name, { node, storageId, group: group as GroupId });
      }
    }
    for (const { node, storageId } of removed) {
      if (this.#removed.has(storageId)) continue;
      this.#removed.add(storageId);
      for (let group = 0; group <= this.#partitions; group++) {
        this.#release(name, { node, storageId, group: group as GroupId });
      }
    }
  }

  #release(
    name: NodeId,
    gone: { readonly node: NodeId; readonly storageId: StorageId; readonly group: GroupId },
  ): void {
    const { node, storageId, group } = gone;
    const released = this.#released.get(storageId);
    if (released.has(group)) return;
    released.add(group);
    const configuration = this.#configurations.committedAt(group, Number.POSITIVE_INFINITY);
    if (!membersOf(configuration).includes(node)) return;
    throw new Violation(
      'early-release',
      `group ${group}: according to ${name}, ${node} is released, but it is in the last committed ` +
        `configuration: ${membersOf(configuration).join(' ')}`,
      { group },
    );
  }
}

/**
 * Checks that a node reports a departing member as released by a group only after the group has committed a
 * configuration without that member (Ongaro's thesis, section 4.1; docs/internals/decisions/008, rule 2). An
 * uncommitted configuration may be overwritten, and the next leader would still have the member. The check
 * runs when the report is sent. Later, the configuration is nearly always committed, which would hide the
 * bug.
 */
export class ReleaseReports implements Invariant {
  readonly #configurations: ConfigurationRules;

  constructor(configurations: ConfigurationRules) {
    this.#configurations = configurations;
  }

  onReady(machine: MachineView, { messages, persist }: Ready): void {
    for (const { message } of messages) {
      if (message.kind === 'report-released') this.#look(machine, message);
    }
    if (persist === null) return;
    const control = machine.node?.replica(controlGroup)?.raft.view();
    if (control?.role !== 'leader') return;
    for (const record of persist.records) {
      if (record.kind !== 'entries' || record.group !== controlGroup) continue;
      for (const { term, payload } of record.entries) {
        // Entries of other terms were checked when they were written.
        if (term !== control.term || payload.kind !== 'command') continue;
        if (payload.command.kind === 'groups-released') this.#look(machine, payload.command);
      }
    }
  }

  #look(
    machine: MachineView,
    { node, groups, epoch }: Pick<ReportReleased, 'node' | 'groups'> & { readonly epoch?: number },
  ): void {
    const state = machine.node?.replica(controlGroup)?.machine;
    if (state?.kind !== 'control') return;
    const departure = state.control.row.departures.find((each) => each.node === node);
    if (departure === undefined) return;
    // A node may pass on a delayed report about an earlier disk with this name. If the leader believed it,
    // its entry would fail this check.
    if (epoch !== undefined && epoch < departure.epoch) return;
    for (const group of groups) {
      if (this.#hasReleased(group, node, departure.epoch)) continue;
      throw new Violation(
        'early-release',
        `group ${group}: ${machine.name} reports that ${node} is released, but no configuration ` +
          `without it was committed since it began to leave (epoch ${departure.epoch})`,
        { group },
      );
    }
  }

  #hasReleased(group: GroupId, node: NodeId, epoch: number): boolean {
    const isWithout = (configuration: Parameters<typeof membersOf>[0]) =>
      !membersOf(configuration).includes(node);
    const committed = this.#configurations.committed(group);
    if (
      committed.some(
        (each) => epochOf(each.configuration) >= epoch && isWithout(each.configuration),
      )
    )
      return true;
    // A node that never joined the control group leaves it without any change of configuration. So for that
    // group, it is enough that the latest committed configuration lacks the node.
    const last = this.#configurations.committedAt(group, Number.POSITIVE_INFINITY);
    return group === controlGroup && isWithout(last);
  }
}

/**
 * A node drops a replica only after the group has committed a configuration without the node; a
 * node that drops a replica which still votes is like a node with a wiped disk. A dropped replica
 * must not start again with the initial configuration, because only the log says who is in the
 * group.
 */
export class ReplicaDrops implements Invariant {
  readonly #configurations: ConfigurationRules;
  /**
   * By `storage group`: the index of the last configuration that contains the node. Configurations without
   * the node are not tracked, because after a snapshot their index is the start of the log, which may be too
   * high.
   */
  readonly #lastMemberAt = new Map<string, number>();

  constructor(configurations: ConfigurationRules) {
    this.#configurations = configurations;
  }

  onStart({ name, node }: MachineView, { groups }: Recovered): void {
    for (const { group, life, point, entries, start } of groups) {
      if (life === 0 || point !== null || entries.length > 0 || start.index > 0) continue;
      const view = node?.replica(group)?.raft.view();
      if (view === undefined || view.lastIndex > 0 || view.configuration.voters.length === 0)
        continue;
      const facts = `group ${group}: ${name} dropped its replica, and starts a new one with voters`;
      throw new Violation('early-release', facts, { group });
    }
  }

  onView(
    { name, storageId }: MachineView,
    { group }: ReplicaView,
    { before, now }: ReplicaChange,
  ): void {
    if (
      before?.configuration === now.configuration &&
      before.configurationIndex === now.configurationIndex
    )
      return;
    if (!membersOf(now.configuration).includes(name)) return;
    this.#lastMemberAt.set(`${storageId} ${group}`, now.configurationIndex);
  }

  onReady(machine: MachineView, { persist }: Ready): void {
    for (const { group } of persist?.drops ?? []) this.#look(machine, group);
  }

  #look({ name, storageId }: MachineView, group: GroupId): void {
    const from = this.#lastMemberAt.get(`${storageId} ${group}`) ?? 0;
    const later = this.#configurations.history(group).filter(({ index }) => index >= from);
    if (later.some(({ configuration }) => !membersOf(configuration).includes(name))) return;
    throw new Violation(
      'early-release',
      `group ${group}: ${name} drops its replica, although no configuration without it was ` +
        `committed at ${from} or after`,
      { group },
    );
  }
}

type Members = MemberLists['members'];

/**
 * A leader steps down when it learns that a voter has a new disk (docs/internals/decisions/008, rule 3). The
 * new disk does not hold what the old one acknowledged, so the leader must not count it in the same
 * term.
 */
export class ReplacedDisks implements Invariant {
  readonly #partitions: number;
  /** By machine: the disk of each name, as its node last learned it. */
  readonly #known = new Map<StorageId, Map<NodeId, StorageId>>();

  constructor(partitions: number) {
    this.#partitions = partitions;
  }

  onStart({ storageId, membersAtStart }: MachineView): void {
    this.#known.set(storageId, new Map());
    this.#learn(storageId, membersAtStart);
  }

  onReady(machine: MachineView, { addressBook }: Ready): void {
    if (addressBook === null) return;
    const replaced = this.#learn(machine.storageId, addressBook.members);
    for (let group = 0; replaced.length > 0 && group <= this.#partitions; group++) {
      checkLeader(machine, groupId(group), replaced);
    }
  }

  /** Returns the nodes that have a new disk. */
  #learn(storageId: StorageId, members: Members): readonly NodeId[] {
    const known = this.#known.get(storageId);
    const replaced = members.filter((member) => {
      const before = known?.get(member.node);
      return before !== undefined && before !== member.storageId;
    });
    for (const member of members) known?.set(member.node, member.storageId);
    return replaced.map(({ node }) => node);
  }
}

function checkLeader(
  { name, node }: MachineView,
  group: GroupId,
  replaced: readonly NodeId[],
): void {
  const raft = node?.replica(group)?.raft;
  if (!raft?.isLeader) return;
  const counted = votingSets(raft.configuration).flat();
  const other = replaced.find((voter) => counted.includes(voter));
  if (other === undefined) return;
  throw new Violation(
    'elected-by-voters',
    `group ${group}: ${name} still leads term ${raft.term}, although it knows that its voter ${other} ` +
      'has another disk now',
    { group },
  );
}

/**
 * The members that each node knows. Nothing is guaranteed while the members change, but at the end
 * every node must know every member.
 */
export class AddressBooks implements Invariant {
  /** By disk: the disks of the members in the node's last address book. */
  readonly #books = new Map<StorageId, readonly StorageId[]>();

  onStart({ storageId }: MachineView): void {
    this.#books.delete(storageId);
  }

  onReady({ storageId }: MachineView, { addressBook }: Ready): void {
    if (addressBook === null) return;
    const members = addressBook.members.map((member) => member.storageId);
    this.#books.set(storageId, members);
  }

  /** Returns the disks in the node's address book, or null if it has seen no change since it started. */
  of({ storageId }: MachineView): readonly StorageId[] | null {
    return this.#books.get(storageId) ?? null;
  }
}

/**
 * A removed member never returns (docs/internals/decisions/008). A process does not connect to a disk again
 * after it has learned of its removal. It also sends its peers only the members that the control group had at
 * the stated index, so that an outdated cluster file cannot spread.
 */
export class RemovalsAreFinal implements Invariant {
  /** The removals that the current process of each machine has learned of. */
  readonly #removed = new DefaultMap<StorageId, Set<StorageId>>(() => new Set());
  /** The disks of the members, by index of the control group. */
  readonly #disksAt = new Map<number, string>();

  onStart({ storageId }: MachineView): void {
    this.#removed.delete(storageId);
  }

  onView({ name }: MachineView, { machine: state, appliedIndex }: ReplicaView): void {
    if (state.kind === 'control') this.#compare(name, appliedIndex, state.control.row.members);
  }

  onReady({ name, storageId }: MachineView, { addressBook, messages }: Ready): void {
    for (const { message } of messages) {
      if (message.kind === 'address-book') this.#compare(name, message.index, message.members);
    }
    if (addressBook === null) return;
    const removed = this.#removed.get(storageId);
    for (const member of addressBook.removed) removed.add(member.storageId);
    const returned = addressBook.members.find((member) => removed.has(member.storageId));
    if (returned === undefined) return;
    const facts = `${name} treats ${returned.node} as a member again, after it learned of its removal`;
    throw new Violation('known-members', facts);
  }

  #compare(name: NodeId, index: number, members: Members): void {
    // Nothing is committed at index 0, and receivers ignore such an address book.
    if (index === 0) return;
    const disks = members.map(({ node, storageId }) => `${node} (${storageId})`).join(', ');
    const expected = this.#disksAt.get(index) ?? disks;
    this.#disksAt.set(index, expected);
    if (disks === expected) return;
    const facts = `according to ${name}, the members at index ${index} are ${disks}, not ${expected}`;
    throw new Violation('known-members', facts);
  }
}

/** Forged frames use terms from here on, which no real run reaches. */
export const foreignTermMin = 1_000_000;

/**
 * Checks that nodes drop frames from other clusters and from unknown disks. The simulator forges those frames
 * with a term that no real run reaches. If a node ever has such a term, it has accepted one.
 */
export class ForeignFrames implements Invariant {
  /** The latest incarnation of each peer that a node has heard from. */
  readonly #heard = new DefaultMap<MachineView, Map<NodeId, Incarnation>>(() => new Map());
  readonly #disks = new DefaultMap<NodeId, Set<StorageId>>(() => new Set());

  onStart(machine: MachineView): void {
    this.#heard.delete(machine);
    this.#disks.get(machine.name).add(machine.storageId);
  }

  onInput(machine: MachineView, input: Input): void {
    const { name } = machine;
    if (input.kind === 'peer-up') this.#checkAge(machine, input);
    if (input.kind !== 'message' || input.message.kind !== 'group') return;
    const { message, group } = input.message;
    if (message.term < foreignTermMin) return;
    const facts = `group ${group}: ${name} accepted ${message.kind} of another cluster from ${input.from}`;
    throw new Violation('foreign-frame', facts, { group });
  }

  /** Checks that a node never hears from an older incarnation of a peer after a newer one. */
  #checkAge(
    machine: MachineView,
    { peer, incarnation }: Extract<Input, { readonly kind: 'peer-up' }>,
  ): void {
    const heard = this.#heard.get(machine);
    const last = heard.get(peer) ?? 0;
    heard.set(peer, incarnation);
    // A peer with a new disk restarts its incarnation numbers.
    if (incarnation >= last || this.#disks.get(peer).size > 1) return;
    const facts = `${machine.name} heard process ${incarnation} of ${peer} after process ${last}`;
    throw new Violation('foreign-frame', facts);
  }

  onView({ name }: MachineView, { group }: ReplicaView, { now }: ReplicaChange): void {
    if (now.term < foreignTermMin) return;
    const facts = `group ${group}: ${name} is in term ${now.term}, which must be from another cluster`;
    throw new Violation('foreign-frame', facts, { group });
  }
}
