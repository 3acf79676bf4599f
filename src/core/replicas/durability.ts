// What a node has to store and to send, and what waits until it is stored.

import type { Ready } from '../contract.ts';
import type { PeerEnvelope, PeerMessage } from '../messages.ts';
import type { GroupChanges } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import {
  type ConnectionId,
  type GroupId,
  type Lane,
  type LogIndex,
  logIndex,
  type NodeId,
} from '../model/ids.ts';
import { type Bounds, limits } from '../model/limits.ts';
import type { Reply } from '../model/operation.ts';
import type {
  GroupDrop,
  LogRecord,
  NodeEvent,
  PersistBatch,
  StateBatch,
} from '../model/records.ts';
import type { ElectionDecision, RaftPersist } from '../raft/contract.ts';
import type { Replica, Replicas } from './replica.ts';

interface Waiting {
  readonly number: number;
  readonly rafts: { readonly replica: Replica; readonly number: number }[];
  readonly whenDurable: (() => void)[];
}

/**
 * Numbers the batches that must become durable, and remembers what waits for each of them: Raft groups
 * that may then send their acknowledgments, and writes with consistency `one`.
 */
export class Durability {
  #open = newBatch(1);
  #waiting: Waiting = { number: 1, rafts: [], whenDurable: [] };
  readonly #inFlight: (Waiting & { readonly sealedAt: number })[] = [];
  readonly #dropping = new Set<GroupId>();
  #bytesSinceSync = 0;
  #now = 0;
  #lastWriteTicks = 0;

  tick(ticks: number): void {
    this.#now += ticks;
  }

  /** True if the last write took longer than an election timeout, or the current one has. */
  get isSlow(): boolean {
    const currentTicks = this.#now - (this.#inFlight[0]?.sealedAt ?? this.#now);
    return Math.max(this.#lastWriteTicks, currentTicks) > limits.electionTicksMax;
  }

  /** Number of the batch that is being filled. */
  get openNumber(): number {
    return this.#open.number;
  }

  /** Bytes of log entries since `restartByteCount`: roughly what a restart must replay. */
  get bytesSinceSync(): number {
    return this.#bytesSinceSync;
  }

  restartByteCount(): void {
    this.#bytesSinceSync = 0;
  }

  /** Adds a record; `then` runs when it is durable. */
  add(record: LogRecord, then?: () => void): void {
    this.#open.records.push(record);
    if (then) this.#waiting.whenDurable.push(then);
  }

  /** Adds what a Raft group must persist before it may acknowledge it. */
  addRaft(replica: Replica, persist: RaftPersist): void {
    const { group } = replica;
    const { snapshot, hardState, entries } = persist;
    if (snapshot) {
      this.#open.snapshots.push({ group, snapshot });
      const { index, term } = snapshot.point;
      this.#open.records.push({ kind: 'log-start', group, start: { index, term } });
    }
    if (hardState) this.#open.records.push({ kind: 'hard-state', group, hardState });
    if (entries.length > 0) this.#open.records.push({ kind: 'entries', group, entries });
    for (const entry of entries) this.#bytesSinceSync += entry.size;
    this.#waiting.rafts.push({ replica, number: persist.number });
  }

  /** Removes all data of the group, including that in this batch. `then` runs when that is durable. */
  addDrop(drop: GroupDrop, then: () => void): void {
    const { group } = drop;
    this.#open.snapshots = this.#open.snapshots.filter((one) => one.group !== group);
    this.#open.drops.push(drop);
    this.#open.records.push({ kind: 'group-dropped', ...drop });
    this.#dropping.add(group);
    this.#waiting.whenDurable.push(() => {
      this.#dropping.delete(group);
      then();
    });
  }

  /**
   * True while the deletion of this group's replica is not durable yet. No new replica may be created until
   * then, because it must start from the term that is stored with the deletion.
   */
  isDropping(group: GroupId): boolean {
    return this.#dropping.has(group);
  }

  get isEmpty(): boolean {
    const { records, snapshots } = this.#open;
    return records.length + snapshots.length + this.#waiting.rafts.length === 0;
  }

  /** Closes the open batch; null when it is empty. */
  seal(): PersistBatch | null {
    if (this.isEmpty) return null;
    const sealed = this.#open;
    const { number, rafts, whenDurable } = this.#waiting;
    this.#inFlight.push({ number, rafts, whenDurable, sealedAt: this.#now });
    this.#open = newBatch(sealed.number + 1);
    this.#waiting = { number: sealed.number + 1, rafts: [], whenDurable: [] };
    return sealed;
  }

  /** The batches up to `number` are durable. Returns the replicas that may continue. */
  onPersisted(number: number): readonly Replica[] {
    const replicas: Replica[] = [];
    while (this.#inFlight[0] && this.#inFlight[0].number <= number) {
      const done = this.#inFlight.shift();
      assert(done !== undefined, 'a batch is in flight');
      this.#lastWriteTicks = this.#now - done.sealedAt;
      for (const { replica, number: raftNumber } of done.rafts) {
        if (replica.dropped) continue;
        if (replica.installing === done.number) replica.onInstalled();
        replica.raft.onPersisted(raftNumber);
        replicas.push(replica);
      }
      for (const then of done.whenDurable) then();
    }
    return replicas;
  }
}

type OpenBatch = {
  number: number;
  snapshots: MutableSnapshots;
  drops: GroupDrop[];
  records: LogRecord[];
};
type MutableSnapshots = PersistBatch['snapshots'][number][];

function newBatch(number: number): OpenBatch {
  return { number, snapshots: [], drops: [], records: [] };
}

/** Sync after this many bytes of log, which limits what a restart must replay. */
const syncEveryBytes = 2 << 20;
/**
 * After this long without new entries, the applied state is synced, so that a restart has no log to replay.
 */
const restTicks = 100;
/**
 * A busy node skips up to this many saves in a row, so it saves every 600 ms. The interval must be short,
 * because after a crash the keys of unsaved writes cannot be read without a leader (undecided-entries.ts).
 */
const skipsMax = 2;
/**
 * With this many entries per tick, saving so often would cost about 7% of the throughput. The node then waits
 * for `stateRowsMax` entries, which arrive within about three seconds.
 */
const heavyLoadEntries = 25;
/** The logs may grow to this multiple of their limit, so that a lagging member needs no snapshot. */
const waitForMembersFactor = 4;

type SaverBounds = Pick<
  Bounds,
  | 'stateRowsMax'
  | 'stateSaveTicks'
  | 'nodeLogBytesMax'
  | 'logBytesMax'
  | 'logEntriesMax'
  | 'logEntriesTrailing'
>;

interface InFlight {
  readonly number: number;
  readonly sync: boolean;
  readonly points: ReadonlyMap<Replica, LogIndex>;
}

/**
 * Decides when applied state is saved to the storage engine, and how much of the log may then be removed.
 * Saving is lazy, because the log can replay what the engine does not have; but entries may only be
 * removed once their effect is in a synced batch.
 */
export class StateSaver {
  readonly #replicas: Replicas;
  readonly #durability: Durability;
  readonly #bounds: SaverBounds;
  #number = 0;
  #ticksSinceSave = 0;
  #skips = 0;
  #inFlight: InFlight | null = null;
  #syncRequested = false;
  #isSynced = true;
  #ticksSinceApplied = 0;
  /** Entries applied since the last batch was taken. */
  #unsavedEntries = 0;
  /** False if the last check found no log to compact and nothing has been applied since. */
  #mayWantCompaction = true;

  constructor(options: {
    replicas: Replicas;
    durability: Durability;
    bounds: SaverBounds;
  }) {
    this.#bounds = options.bounds;
    this.#replicas = options.replicas;
    this.#durability = options.durability;
  }

  /** True while there is unsaved state, so that the node does not go to sleep. */
  get pending(): boolean {
    return this.#inFlight !== null || this.#unsavedEntries > 0;
  }

  onApplied(entries: number): void {
    this.#unsavedEntries += entries;
    this.#isSynced = false;
    this.#ticksSinceApplied = 0;
    this.#mayWantCompaction = true;
  }

  /** Makes the next batch a synced one. */
  requestSync(): void {
    this.#syncRequested = true;
  }

  tick(ticks: number): void {
    this.#ticksSinceSave += ticks;
    this.#ticksSinceApplied += ticks;
  }

  /** The next batch, if one is due and none is in flight. */
  take(): StateBatch | null {
    if (this.#inFlight !== null || !this.#isDue()) return null;
    this.#ticksSinceSave = 0;
    const sync = this.#wantsSync();
    this.#skips = sync || !this.#maySkip() ? 0 : this.#skips + 1;
    if (this.#skips > 0) return null;
    this.#syncRequested = false;
    this.#unsavedEntries = 0;
    const changes: GroupChanges[] = [];
    for (const replica of this.#replicas.all) {
      const change = replica.takeChanges();
      if (change) changes.push(change);
    }
    if (changes.length === 0 && !sync) return null;
    if (sync) this.#durability.restartByteCount();
    this.#isSynced = sync;
    this.#number += 1;
    const points = new Map(this.#replicas.all.map((replica) => [replica, replica.savedIndex]));
    this.#inFlight = { number: this.#number, sync, points };
    return { number: this.#number, sync, changes };
  }

  /** Returns what may be removed from the log; null when the batch was not synced. */
  onSaved(number: number, synced: boolean): ReadonlyMap<GroupId, LogIndex> | null {
    const batch = this.#inFlight;
    if (batch === null || batch.number > number) return null;
    this.#inFlight = null;
    if (!synced) return null;
    const releasable = new Map<GroupId, LogIndex>();
    for (const [replica, index] of batch.points) {
      // Skip a replica that was dropped or is installing a snapshot. This batch describes its old state, and
      // the snapshot is synced separately.
      if (replica.installing !== null || replica.dropped) continue;
      replica.syncedIndex = index;
      releasable.set(replica.group, index);
    }
    this.#compactLogs();
    return releasable;
  }

  #wantsSync(): boolean {
    const costly = this.#durability.bytesSinceSync >= syncEveryBytes;
    const isAtRest = !this.#isSynced && this.#ticksSinceApplied >= restTicks;
    return costly || isAtRest || this.#syncRequested || this.#findsLongLog();
  }

  /**
   * True if some log needs compaction. A negative result is cached, because an idle node checks on every
   * tick.
   */
  #findsLongLog(): boolean {
    this.#mayWantCompaction &&= this.#replicas.all.some((one) => this.#wantsCompaction(one));
    return this.#mayWantCompaction;
  }

  #isDue(): boolean {
    if (this.#unsavedEntries >= this.#bounds.stateRowsMax) return true;
    return this.#ticksSinceSave >= this.#bounds.stateSaveTicks;
  }

  /**
   * True while entries keep arriving, on average at least one per tick. Every batch rewrites the applied
   * point, the clock and the sessions of each changed group, so a few large batches cost less than many small
   * ones.
   */
  #maySkip(): boolean {
    const { stateSaveTicks, stateRowsMax } = this.#bounds;
    const ticksUnsaved = (this.#skips + 1) * stateSaveTicks;
    const isBusy = this.#ticksSinceApplied < stateSaveTicks && this.#unsavedEntries >= ticksUnsaved;
    const mayWait =
      this.#skips < skipsMax || this.#unsavedEntries >= heavyLoadEntries * ticksUnsaved;
    return isBusy && this.#unsavedEntries < stateRowsMax && mayWait;
  }

  /**
   * Compacts the logs in memory that exceed a limit. If all logs together exceed the node's limit, each
   * gets an equal share of it.
   */
  #compactLogs(): void {
    const views = this.#replicas.all.map((replica) => ({ replica, view: replica.raft.view() }));
    const bytes = views.reduce((sum, { view }) => sum + view.logBytes, 0);
    const { nodeLogBytesMax, logBytesMax, logEntriesTrailing } = this.#bounds;
    const share = bytes > nodeLogBytesMax ? nodeLogBytesMax / views.length : logBytesMax;
    // Keep what active members still need, unless the logs take far too much memory.
    const mayWait = bytes < nodeLogBytesMax * waitForMembersFactor;
    for (const { replica, view } of views) {
      if (!this.#isLong(replica) && view.logBytes <= share) continue;
      const length = view.lastIndex - view.start.index;
      const withinShare = Math.floor((length * share) / (2 * Math.max(1, view.logBytes)));
      const keep = Math.min(logEntriesTrailing, withinShare);
      const needed = mayWait ? lowestMatch(replica) : view.lastIndex;
      const upTo = Math.min(replica.syncedIndex, view.lastIndex - keep, needed);
      if (upTo > view.start.index) replica.raft.compact(logIndex(upTo));
    }
  }

  /** True when a sync would allow a long log to be shortened. */
  #wantsCompaction(replica: Replica): boolean {
    return replica.syncedIndex < replica.appliedIndex && this.#isLong(replica);
  }

  #isLong(replica: Replica): boolean {
    const { logBytes, lastIndex, start } = replica.raft.view();
    const { logBytesMax, logEntriesMax } = this.#bounds;
    return logBytes > logBytesMax || lastIndex - start.index > logEntriesMax;
  }
}

/** The last index that every active member has; Infinity on a follower, which sends no entries. */
function lowestMatch({ raft }: Replica): number {
  const active = raft.progressOf().filter((member) => member.active);
  return Math.min(...active.map(({ matchIndex }) => matchIndex), Number.POSITIVE_INFINITY);
}

interface Dependent {
  readonly messages: readonly PeerEnvelope[];
  readonly replies: readonly ClientReply[];
}

/**
 * What a node of a PBFT cluster must store: gathers rows while a batch is being written, and holds back the
 * messages and answers that depend on them.
 */
export class Unsaved {
  #number = 0;
  #saved = 0;
  #isWriting = false;
  #changes: GroupChanges[] = [];
  /** The held messages and replies. `after` is the batch that must be durable before they are sent. */
  #held: (Dependent & { readonly after: number })[] = [];

  /** Later changes replace earlier ones. */
  add(changes: GroupChanges): void {
    this.#changes.push(changes);
  }

  /** Holds messages and replies until everything that was added before is durable. */
  hold({ messages, replies }: Dependent): void {
    const after = this.#number + (this.#changes.length === 0 ? 0 : 1);
    if (messages.length + replies.length > 0) this.#held.push({ after, messages, replies });
  }

  onSaved(number: number): void {
    this.#saved = number;
    this.#isWriting = false;
  }

  get hasOutput(): boolean {
    return (this.#changes.length > 0 && !this.#isWriting) || this.#isNextReleased;
  }

  take(): Dependent & { readonly state: StateBatch | null } {
    const released: Dependent[] = [];
    while (this.#isNextReleased) released.push(this.#held.shift() as Dependent);
    const messages = released.flatMap((each) => each.messages);
    const replies = released.flatMap((each) => each.replies);
    if (this.#changes.length === 0 || this.#isWriting) return { state: null, messages, replies };
    this.#number += 1;
    const state = { number: this.#number, sync: true, changes: this.#changes };
    this.#changes = [];
    this.#isWriting = true;
    return { state, messages, replies };
  }

  get #isNextReleased(): boolean {
    const [next] = this.#held;
    return next !== undefined && next.after <= this.#saved;
  }
}

export interface ClientReply {
  readonly connection: ConnectionId;
  readonly reply: Reply;
}

/**
 * Messages, replies and events that are collected during a step and handed to the host by takeReady.
 */
export class Outbox {
  #messages: PeerEnvelope[] = [];
  #replies: ClientReply[] = [];
  #events: NodeEvent[] = [];
  #decisions: ElectionDecision[] = [];

  get isEmpty(): boolean {
    const reports = this.#events.length + this.#decisions.length;
    return this.#messages.length + this.#replies.length + reports === 0;
  }

  send(to: NodeId, message: PeerMessage, lane: Lane = 'raft'): void {
    this.#messages.push({ to, lane, message });
  }

  reply(connection: ConnectionId, reply: Reply): void {
    this.#replies.push({ connection, reply });
  }

  event(kind: string, group: GroupId | null, detail: NodeEvent['detail']): void {
    this.#events.push({ kind, group, detail });
  }

  report(decisions: readonly ElectionDecision[]): void {
    this.#decisions.push(...decisions);
  }

  take(): Pick<Ready, 'messages' | 'replies' | 'events' | 'decisions'> {
    const taken = {
      messages: this.#messages,
      replies: this.#replies,
      events: this.#events,
      decisions: this.#decisions,
    };
    this.#messages = [];
    this.#replies = [];
    this.#events = [];
    this.#decisions = [];
    return taken;
  }
}
