// The members that a node talks to. It has two sources, and either of them may be out of date:
//
//   the control group    through this node's replica, or through the address book of a peer
//   the cluster file     read by the host at the start, and again while this node hears no leader
//
// Peers only help a node that can still connect to one of them. The file also helps a node that was cut off
// while all the members that it knew were exchanged. The list does not decide who may vote.

import type { ListedMembers, MemberLists } from '../contract.ts';
import type { AddressBook } from '../messages.ts';
import type { ControlRow, Member } from '../model/control-row.ts';
import { compareIds, type LogIndex, logIndex, type NodeId, type StorageId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';

interface KnownMembersOptions {
  readonly self: NodeId;
  /** The members in the cluster file when the node started, including this node. */
  readonly members: readonly Member[];
}

/**
 * The members that this node knows. Each method that takes new information returns the members whose data
 * directory is new.
 */
export class KnownMembers {
  readonly #self: NodeId;
  /** Invariant: includes this node, with its own data directory. */
  #listed: ListedMembers;
  /** The newest state of the control group that this node has heard of. */
  #committed: Omit<AddressBook, 'kind'> = { index: logIndex(0), members: [], removed: [] };
  /**
   * Removed disks that the cluster file may still list as members. The control group remembers only its
   * latest removals, and a member that it removes as lost stays in the file.
   */
  readonly #gone = new Set<StorageId>();
  #lists: MemberLists;
  #isNew = false;

  constructor({ self, members }: KnownMembersOptions) {
    this.#self = self;
    this.#listed = { members, removed: [] };
    this.#lists = { members, removed: [] };
  }

  /** All other members, sorted. */
  get peers(): readonly NodeId[] {
    return this.#lists.members.map(({ node }) => node).filter((node) => node !== this.#self);
  }

  /** True when `take` will return a change. */
  get isNew(): boolean {
    return this.#isNew;
  }

  /** True when the cluster file must be read again, to find out which removals can be forgotten. */
  get isFull(): boolean {
    return this.#gone.size > this.#listed.members.length + 2 * limits.removedMembersMax;
  }

  /** Leaves out members that only the file lists, because the receiver treats the list as committed. */
  get news(): AddressBook {
    const { index, removed } = this.#committed;
    const members = withKnownAddresses(this.#committed.members, this.#listed.members);
    return { kind: 'address-book', index, members, removed };
  }

  /** Returns the member lists for the host, or null if they have not changed since the last call. */
  take(): MemberLists | null {
    if (!this.#isNew) return null;
    this.#isNew = false;
    return this.#lists;
  }

  /** Like `onNews`, but with the members from this node's own replica of the control group. */
  onRow({ members, removed }: ControlRow, index: LogIndex): readonly NodeId[] {
    return this.onNews({ index, members, removed });
  }

  onNews(news: Omit<AddressBook, 'kind'>): readonly NodeId[] {
    if (news.index <= this.#committed.index) return [];
    // A full list may already lack members that were removed while this node was cut off.
    if (news.removed.length >= limits.removedMembersMax) {
      for (const { storageId } of this.#committed.members)
        if (!hasDisk(news.members, storageId)) this.#gone.add(storageId);
    }
    this.#committed = news;
    return this.#update();
  }

  /**
   * Updates the members from the cluster file. This node stays in the list even if the file omits it, because
   * only another member may tell it that it was removed.
   */
  onListed({ members, removed }: ListedMembers): readonly NodeId[] {
    const own = this.#listed.members.filter(({ node }) => node === this.#self);
    const others = members.filter(({ node }) => node !== this.#self);
    this.#listed = { members: [...own, ...others], removed };
    for (const disk of this.#gone)
      if (!hasDisk(this.#listed.members, disk)) this.#gone.delete(disk);
    return this.#update();
  }

  #update(): readonly NodeId[] {
    const before = this.#lists;
    const { removed } = this.#committed;
    for (const { storageId } of removed) this.#gone.add(storageId);
    const members = combine(this.#committed, this.#listed, this.#gone);
    if (isSame(members, before.members) && isSame(removed, before.removed)) return [];
    this.#lists = { members, removed };
    this.#isNew = true;
    return newDisks(before.members, members);
  }
}

/**
 * Combines the members from the control group with those from the cluster file. If they name different data
 * directories for a member, the file wins only if it lists the other directory as removed.
 */
function combine(
  committed: MemberLists,
  listed: ListedMembers,
  gone: ReadonlySet<StorageId>,
): readonly Member[] {
  const known = withKnownAddresses(committed.members, listed.members);
  const byName = new Map(known.map((member) => [member.node, member]));
  for (const member of listed.members) {
    if (gone.has(member.storageId)) continue;
    const other = byName.get(member.node);
    if (other === undefined || listed.removed.includes(other.storageId))
      byName.set(member.node, member);
  }
  return [...byName.values()].sort((a, b) => compareIds(a.node, b.node));
}

/**
 * Replaces addresses by those in the cluster file: `dsys up` may have moved the stopped cluster to other
 * ports, and the control group still has the old ones.
 */
export function withKnownAddresses(
  members: readonly Member[],
  known: readonly Member[],
): readonly Member[] {
  const addressesOf = new Map(known.map(({ storageId, addresses }) => [storageId, addresses]));
  return members.map((member) => {
    const addresses = addressesOf.get(member.storageId);
    return addresses === undefined ? member : { ...member, addresses };
  });
}

function hasDisk(members: readonly Member[], disk: StorageId): boolean {
  return members.some(({ storageId }) => storageId === disk);
}

function isSame(some: readonly Member[], others: readonly Member[]): boolean {
  return some.length === others.length && some.every((member, i) => isEqual(member, others[i]));
}

function isEqual(one: Member, other: Member | undefined): boolean {
  return one.node === other?.node && one.storageId === other.storageId;
}

function newDisks(before: readonly Member[], after: readonly Member[]): readonly NodeId[] {
  const storages = new Map(before.map(({ node, storageId }) => [node, storageId]));
  return after.flatMap(({ node, storageId }) => (storages.get(node) === storageId ? [] : [node]));
}
