// What a node tells the others until it sees it in the log, and the members that it talks to.

import type { MemberLists as Listed, NodeOptions } from '../contract.ts';
import type {
  AddressBook as AddressBookNews,
  AnnounceStart,
  ProposeWatermark,
} from '../messages.ts';
import { type ControlRow, featureLevelOfThisBuild, type Member } from '../model/control-row.ts';
import { compareIds, type LogIndex, logIndex, type NodeId } from '../model/ids.ts';
import type { Outbox, StateSaver } from './durability.ts';
import type { Replica, Replicas } from './replica.ts';

/** How often an announcement is repeated. */
const announceTicks = 50;
const watermarkTicks = 100;

interface AnnouncementsOptions {
  readonly node: NodeOptions;
  readonly replicas: Replicas;
  readonly outbox: Outbox;
  readonly saver: StateSaver;
}

/**
 * Two things that a node announces until it sees them in the log: its start, to the leader of the control
 * group, and for each partition the index up to which it needs no tombstones, to the partition's leader.
 */
export class Announcements {
  readonly #node: NodeOptions;
  readonly #replicas: Replicas;
  readonly #outbox: Outbox;
  readonly #saver: StateSaver;
  #registered = false;
  #announceIn = announceTicks;
  #watermarkIn = watermarkTicks;

  constructor(options: AnnouncementsOptions) {
    this.#node = options.node;
    this.#replicas = options.replicas;
    this.#outbox = options.outbox;
    this.#saver = options.saver;
  }

  tick(ticks: number): void {
    this.#announceIn -= ticks;
    if (!this.#registered && this.#announceIn <= 0) {
      this.#announceIn = announceTicks;
      const { control } = this.#replicas;
      if (control) this.#announceStart(control);
    }
    this.#watermarkIn -= ticks;
    if (this.#watermarkIn <= 0) {
      this.#watermarkIn = watermarkTicks;
      for (const replica of this.#replicas.all) this.#announceWatermark(replica);
    }
  }

  /** An announcement of a peer, which this node proposes if it leads the group. */
  onMessage(from: NodeId, message: ProposeWatermark | AnnounceStart): void {
    const { control } = this.#replicas;
    if (message.kind === 'announce-start') {
      if (control) proposeStart(control, from, message);
    } else {
      const { incarnation, index } = message;
      const command = { kind: 'watermark', node: from, incarnation, index } as const;
      this.#replicas.get(message.group)?.propose(command);
    }
  }

  #announceStart(control: Replica): void {
    const { self, incarnation, storageId, featureLevel = featureLevelOfThisBuild } = this.#node;
    if (control.machine.kind !== 'control') return;
    this.#registered = control.machine.control.incarnationOf(self) >= incarnation;
    const { leader } = control.raft;
    if (this.#registered || leader === null) return;
    const start = { kind: 'announce-start', incarnation, storageId, featureLevel } as const;
    if (leader === self) proposeStart(control, self, start);
    else this.#outbox.send(leader, start);
  }

  #announceWatermark(replica: Replica): void {
    const { machine, group } = replica;
    if (machine.kind !== 'data') return;
    const { self, incarnation } = this.#node;
    const { partition, journal } = machine;
    const { leader } = replica.raft;
    const oldest = partition.oldestTombstoneNotPassedBy(self);
    if (leader === null || oldest === null) return;
    // The watermark must still hold after a crash, so only synced state counts.
    const index = journal.watermark(replica.syncedIndex);
    if (index < oldest) {
      if (replica.syncedIndex < oldest) this.#saver.requestSync();
      return;
    }
    if (leader === self) replica.propose({ kind: 'watermark', node: self, incarnation, index });
    else this.#outbox.send(leader, { kind: 'propose-watermark', group, incarnation, index });
  }
}

/** The control group checks whether the data directory is the one that it knows. */
function proposeStart(control: Replica, node: NodeId, start: AnnounceStart): void {
  const { storageId, incarnation, featureLevel } = start;
  control.propose({ kind: 'member-started', node, storageId, incarnation, featureLevel });
}

interface AddressBookOptions {
  readonly self: NodeId;
  /** The members that the host knew when the node started, including this node. */
  readonly members: readonly Member[];
}

/**
 * The members that this node talks to, as of the highest index of the control group that it has heard of.
 * Nodes compare their address books when they connect, so a node that was disconnected while members
 * joined and left knows whom to listen to before its own replica has caught up. The address book does
 * not decide who may vote.
 */
export class KnownMembers {
  readonly #self: NodeId;
  readonly #known: readonly Member[];
  #index = logIndex(0);
  /** The index at which the lists last changed. */
  #changedAt = logIndex(0);
  /** The index of the last address book that each peer has sent. */
  readonly #indexesOfPeers = new Map<NodeId, LogIndex>();
  #members: readonly Member[];
  #removed: readonly Member[] = [];
  #isNew = false;

  constructor({ self, members }: AddressBookOptions) {
    this.#self = self;
    this.#known = members;
    this.#members = members;
  }

  /** All other members, sorted. */
  get peers(): readonly NodeId[] {
    return this.#members.map(({ node }) => node).filter((node) => node !== this.#self);
  }

  /** True when `take` will return a change. */
  get isNew(): boolean {
    return this.#isNew;
  }

  get news(): AddressBookNews {
    return {
      kind: 'address-book',
      index: this.#index,
      members: this.#members,
      removed: this.#removed,
    };
  }

  /** For the host: null when nothing changed since the last call. */
  take(): Listed | null {
    if (!this.#isNew) return null;
    this.#isNew = false;
    return { members: this.#members, removed: this.#removed };
  }

  /** As onNews, from this node's own replica. */
  onRow({ members, removed }: ControlRow, index: LogIndex): readonly NodeId[] {
    return this.#learn({ index, members, removed });
  }

  /** Returns the names that have a data directory which was not known before. */
  onNews(from: NodeId, news: AddressBookNews): readonly NodeId[] {
    this.#indexesOfPeers.set(from, news.index);
    return this.#learn(news);
  }

  /** True if the lists have changed since the peer last sent its own. */
  mayBeAheadOf(peer: NodeId): boolean {
    return (this.#indexesOfPeers.get(peer) ?? 0) < this.#changedAt;
  }

  #learn(news: Omit<AddressBookNews, 'kind'>): readonly NodeId[] {
    if (news.index <= this.#index) return [];
    this.#index = news.index;
    const members = this.#withKnown(news);
    const { removed } = news;
    if (isSame(members, this.#members) && isSame(removed, this.#removed)) return [];
    const disks = newDisks(this.#members, members);
    this.#members = members;
    this.#removed = removed;
    this.#changedAt = news.index;
    this.#isNew = true;
    return disks;
  }

  /** The host may know of members that a replica which is behind does not. */
  #withKnown({ members, removed }: Omit<AddressBookNews, 'kind'>): readonly Member[] {
    const names = new Set(members.map(({ node }) => node));
    const gone = new Set(removed.map(({ storageId }) => storageId));
    const extra = this.#known.filter(
      ({ node, storageId }) => !names.has(node) && !gone.has(storageId),
    );
    return [...withKnownAddresses(members, this.#known), ...extra].sort((a, b) =>
      compareIds(a.node, b.node),
    );
  }
}

/**
 * Replaces addresses by those that the host knew when the node started: `dsys up` may have moved the
 * stopped cluster to other ports, and the control group still has the old ones.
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
