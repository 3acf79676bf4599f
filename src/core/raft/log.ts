// The log of a Raft group: its entries, the configurations among them, and how much of it is durable.

import type { Snapshot } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import { firstWhere } from '../model/binary-search.ts';
import {
  type Configuration,
  type Entry,
  type HardState,
  type LogStart,
  membersOf,
  votingSetsOf,
} from '../model/configuration.ts';
import {
  compareIds,
  type Lane,
  type LogIndex,
  logIndex,
  type NodeId,
  type Term,
} from '../model/ids.ts';
import type {
  ElectionDecision,
  Envelope,
  RaftMessage,
  RaftOutput,
  RaftPersist,
  Standing,
} from './contract.ts';

/**
 * The part of a group's log that is in memory: contiguous entries after `start`, with terms that
 * never decrease. Everything up to `start` exists only as applied state.
 */
export class Log {
  #start: LogStart;
  #entries: Entry[] = [];
  #bytes = 0;

  constructor(start: LogStart, entries: readonly Entry[]) {
    this.#start = start;
    this.append(entries);
  }

  get start(): LogStart {
    return this.#start;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get lastIndex(): LogIndex {
    return logIndex(this.#start.index + this.#entries.length);
  }

  get lastTerm(): Term {
    return this.#entries.at(-1)?.term ?? this.#start.term;
  }

  /** Undefined for compacted entries and after the end of the log. */
  termAt(index: number): Term | undefined {
    if (index === this.#start.index) return this.#start.term;
    return this.#entries[index - this.#start.index - 1]?.term;
  }

  entryAt(index: number): Entry | undefined {
    return this.#entries[index - this.#start.index - 1];
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.lastIndex + 1, () => `gap: ${entry.index} on ${this.lastIndex}`);
      assert(entry.term >= this.lastTerm, () => `term falls at ${entry.index}`);
      this.#entries.push(entry);
      this.#bytes += entry.size;
    }
  }

  /** Removes `index` and everything after it. */
  truncateFrom(index: number): void {
    assert(index > this.#start.index, 'truncation reaches into the compacted part');
    for (const entry of this.#entries.splice(index - this.#start.index - 1)) {
      this.#bytes -= entry.size;
    }
  }

  /** Removes everything up to and including `index`, which becomes the start. */
  compactTo(index: LogIndex): void {
    const term = this.termAt(index);
    assert(term !== undefined, () => `compaction to ${index}, which is not in the log`);
    for (const entry of this.#entries.splice(0, index - this.#start.index)) {
      this.#bytes -= entry.size;
    }
    this.#start = { index, term };
  }

  /** Removes all entries. The log then continues after a snapshot. */
  restartAt(start: LogStart): void {
    this.#start = start;
    this.#entries = [];
    this.#bytes = 0;
  }

  /** Entries from `from` to `to`, both included. */
  slice(from: number, to: number): Entry[] {
    const before = this.#start.index + 1;
    return this.#entries.slice(from - before, to - before + 1);
  }

  /** Entries from `from` on, with at most `bytesMax` in total, but at least one if there is one. */
  sliceBytes(from: number, bytesMax: number): Entry[] {
    let to = from;
    let bytes = this.entryAt(from)?.size ?? 0;
    for (; to < this.lastIndex; to++) {
      bytes += this.entryAt(to + 1)?.size ?? 0;
      if (bytes > bytesMax) break;
    }
    return this.slice(from, to);
  }

  /**
   * Finds the highest index up to `upTo` whose entry has a term of at most `term`. Leaders and followers use
   * it to guess where their logs agree. Returns `start.index - 1` if that entry is compacted. Binary search
   * works because terms never decrease.
   */
  lastIndexOfTermAtMost(term: Term, upTo: LogIndex): LogIndex {
    const first = this.#start.index;
    const last = Math.min(upTo, this.lastIndex);
    if (last < first) return logIndex(last);
    const terms = { length: last - first + 1, at: (at: number) => this.termAt(first + at) ?? 0 };
    return logIndex(first - 1 + firstWhere(terms, (each) => each > term));
  }
}

interface Point {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

const nobody: Configuration = { voters: [], votersOutgoing: [], learners: [] };

/**
 * The configurations in the log. The latest one is in force, whether it is committed or not
 * (thesis, section 4.1). Truncating the log restores the one before.
 */
export class Configurations {
  /**
   * Invariant: never empty, with rising indexes. The first one is in force at the start of the log.
   */
  #points: Point[];
  #votingSets: readonly (readonly NodeId[])[] = [];

  constructor(first: Point) {
    this.#points = [first];
    this.#refresh();
  }

  get current(): Configuration {
    const last = this.#points.at(-1) ?? this.#points[0];
    return last?.configuration ?? nobody;
  }

  /** The index of the entry that contains `current`, or the start of the log if that is later. */
  get currentIndex(): LogIndex {
    return this.#points.at(-1)?.index ?? logIndex(0);
  }

  /** The configuration before `current`; null when it is compacted. */
  get #previous(): Configuration | null {
    return this.#points.at(-2)?.configuration ?? null;
  }

  /** A decision needs a majority of each of these sets. */
  get votingSets(): readonly (readonly NodeId[])[] {
    return this.#votingSets;
  }

  isVoter(node: NodeId): boolean {
    return this.#votingSets.some((voters) => voters.includes(node));
  }

  /** A voter or a learner. */
  isMember(node: NodeId): boolean {
    return this.isVoter(node) || this.current.learners.includes(node);
  }

  /** True when the node was a voter in the previous configuration. */
  wasVoter(node: NodeId): boolean {
    const { voters, votersOutgoing } = this.#previous ?? nobody;
    return voters.includes(node) || votersOutgoing.includes(node);
  }

  /** True when the node was a member in the previous configuration. */
  wasMember(node: NodeId): boolean {
    return membersOf(this.#previous ?? nobody).includes(node);
  }

  standingOf(node: NodeId): Standing {
    const { voters, votersOutgoing, learners } = this.current;
    if (votersOutgoing.length > 0) {
      if (!voters.includes(node)) return votersOutgoing.includes(node) ? 'outgoing' : other();
      return votersOutgoing.includes(node) ? 'voter' : 'incoming';
    }
    return voters.includes(node) ? 'voter' : other();

    function other(): Standing {
      return learners.includes(node) ? 'learner' : 'removed';
    }
  }

  /** The voters of all sets, sorted and without duplicates. */
  voters(): readonly NodeId[] {
    return sortedUnion(this.#votingSets);
  }

  /**
   * The nodes that receive the log, sorted: the members, and until the current configuration is
   * committed also the members of the previous one, so that removed nodes learn of their removal.
   */
  receivers(commitIndex: LogIndex): readonly NodeId[] {
    const leaving = this.currentIndex > commitIndex ? this.#previous : null;
    return sortedUnion([membersOf(this.current), membersOf(leaving ?? nobody)]);
  }

  /**
   * The index of the entry that made the node a member; 0 when it already was one at the start of
   * the log.
   */
  memberSince(node: NodeId): LogIndex {
    const away = this.#points.findLastIndex(({ configuration }) => {
      return !membersOf(configuration).includes(node);
    });
    return away < 0 ? logIndex(0) : (this.#points[away + 1]?.index ?? logIndex(0));
  }

  /** Returns true when the configuration in force changed. */
  append(entries: readonly Entry[]): boolean {
    let changed = false;
    for (const { index, payload } of entries) {
      if (payload.kind !== 'configuration') continue;
      this.#points.push({ index, configuration: payload.configuration });
      changed = true;
    }
    if (changed) this.#refresh();
    return changed;
  }

  /** Returns true when the configuration in force changed. */
  truncateFrom(index: number): boolean {
    const before = this.#points.length;
    while (this.#points.length > 1 && (this.#points.at(-1)?.index ?? 0) >= index) {
      this.#points.pop();
    }
    if (this.#points.length === before) return false;
    this.#refresh();
    return true;
  }

  compactTo(index: LogIndex): void {
    while (this.#points.length > 1 && (this.#points[1]?.index ?? 0) <= index) this.#points.shift();
  }

  restartAt(point: Point): void {
    this.#points = [point];
    this.#refresh();
  }

  #refresh(): void {
    this.#votingSets = votingSetsOf(this.current);
  }
}

function sortedUnion(sets: readonly (readonly NodeId[])[]): readonly NodeId[] {
  return [...new Set(sets.flat())].sort(compareIds);
}

/** A write that is not confirmed yet. `lastIndex` excludes entries that were truncated since. */
interface InFlight {
  readonly number: number;
  lastIndex: number;
}

/**
 * Tracks what is durable, what is being written, and what still has to be written. Every write has
 * a number, and messages wait for the number of the data that they depend on. So a message is sent
 * only when everything that it promises would survive a crash.
 */
export class Persistence {
  readonly #log: Log;
  #persistedIndex: number;
  #unstableFrom: number;
  #issued = 0;
  #confirmed = 0;
  #hardStateDirty = false;
  #hardStateNumber = 0;
  #snapshot: Snapshot | null = null;
  readonly #inFlight: InFlight[] = [];

  /** Everything that `log` contains now is durable. */
  constructor(log: Log) {
    this.#log = log;
    this.#persistedIndex = log.lastIndex;
    this.#unstableFrom = log.lastIndex + 1;
  }

  /** The log is durable up to this index, and no write in progress will replace any of it. */
  get persistedIndex(): LogIndex {
    return logIndex(this.#persistedIndex);
  }

  /** Writes up to this number are durable. */
  get confirmed(): number {
    return this.#confirmed;
  }

  get isDirty(): boolean {
    return (
      this.#hardStateDirty || this.#snapshot !== null || this.#unstableFrom <= this.#log.lastIndex
    );
  }

  /** The number of the write that makes the current term and vote durable. */
  get termNumber(): number {
    return this.#hardStateDirty ? this.#issued + 1 : this.#hardStateNumber;
  }

  get isTermDurable(): boolean {
    return this.termNumber <= this.#confirmed;
  }

  /** The number of the write that makes the log up to `index`, and the term, durable. */
  logNumber(index: LogIndex): number {
    if (index <= this.#persistedIndex) return this.termNumber;
    return this.isDirty ? this.#issued + 1 : this.#issued;
  }

  hardStateChanged(): void {
    this.#hardStateDirty = true;
  }

  /**
   * Called when the entries from `index` on were removed. Disk writes that are in progress contain the old
   * entries, so their completion must not mark anything from `index` on as durable.
   */
  truncatedFrom(index: number): void {
    this.#unstableFrom = Math.min(this.#unstableFrom, index);
    this.#persistedIndex = Math.min(this.#persistedIndex, index - 1);
    for (const write of this.#inFlight) write.lastIndex = Math.min(write.lastIndex, index - 1);
  }

  /** Called when a snapshot replaces the whole log. The old log agreed with it up to `agreed`. */
  snapshotInstalled(snapshot: Snapshot, agreed: LogIndex): void {
    this.truncatedFrom(agreed + 1);
    this.#snapshot = snapshot;
    this.#unstableFrom = snapshot.point.index + 1;
  }

  take(hardState: HardState): RaftPersist | null {
    if (!this.isDirty) return null;
    this.#issued++;
    const persist: RaftPersist = {
      number: this.#issued,
      snapshot: this.#snapshot,
      hardState: this.#hardStateDirty ? copy(hardState) : null,
      entries: this.#log.slice(this.#unstableFrom, this.#log.lastIndex),
    };
    if (this.#hardStateDirty) this.#hardStateNumber = this.#issued;
    this.#hardStateDirty = false;
    this.#snapshot = null;
    this.#unstableFrom = this.#log.lastIndex + 1;
    this.#inFlight.push({ number: this.#issued, lastIndex: this.#log.lastIndex });
    return persist;
  }

  onPersisted(number: number): void {
    assert(number <= this.#issued, () => `persist ${number} was never handed out`);
    let first = this.#inFlight[0];
    while (first !== undefined && first.number <= number) {
      this.#persistedIndex = Math.max(this.#persistedIndex, first.lastIndex);
      this.#inFlight.shift();
      first = this.#inFlight[0];
    }
    this.#confirmed = Math.max(this.#confirmed, number);
  }
}

/** Copies the term and vote, because the caller may pass its own mutable state. */
function copy({ term, votedFor }: HardState): HardState {
  return { term, votedFor };
}

interface Held {
  readonly number: number;
  readonly envelope: Envelope;
}

interface ReadAnswer {
  readonly ticket: number;
  readonly index: LogIndex;
}

/**
 * Messages that may be sent at once, messages that wait until data is durable, and confirmed or
 * lost reads. Acknowledgments that wait for the same data are combined.
 */
export class RaftOutbox {
  readonly #messages: Envelope[] = [];
  readonly #held: Held[] = [];
  readonly #reads: ReadAnswer[] = [];
  readonly #lostReads: number[] = [];
  readonly #decisions: ElectionDecision[] = [];

  get isEmpty(): boolean {
    const reads = this.#reads.length + this.#lostReads.length;
    return this.#messages.length + reads + this.#decisions.length === 0;
  }

  send(to: NodeId, message: RaftMessage, lane: Lane = 'raft'): void {
    this.#messages.push({ to, message, lane });
  }

  /** Holds the message back until `release` is called with at least `number`. */
  hold(number: number, envelope: Envelope): void {
    const last = this.#held.at(-1);
    if (last?.number === number && supersedes(envelope, last.envelope)) this.#held.pop();
    this.#held.push({ number, envelope });
  }

  /** Releases the messages that waited for persists up to `confirmed`. */
  release(confirmed: number): void {
    if (this.#held.length === 0) return;
    for (const held of takeAll(this.#held)) {
      if (held.number <= confirmed) this.#messages.push(held.envelope);
      else this.#held.push(held);
    }
  }

  confirmRead(answer: ReadAnswer): void {
    this.#reads.push(answer);
  }

  loseRead(ticket: number): void {
    this.#lostReads.push(ticket);
  }

  report(decision: ElectionDecision): void {
    this.#decisions.push(decision);
  }

  take(): Omit<RaftOutput, 'persist' | 'committed'> {
    return {
      messages: takeAll(this.#messages),
      reads: takeAll(this.#reads),
      lostReads: takeAll(this.#lostReads),
      decisions: takeAll(this.#decisions),
    };
  }
}

const none: readonly never[] = [];

/**
 * Empties a list and returns its items. Every group does this several times for each write, mostly with no
 * item or one. `pop` keeps the list's memory for the next time, which `splice` or a new list would not.
 */
function takeAll<Item>(items: Item[]): readonly Item[] {
  if (items.length === 0) return none;
  const taken = items.slice();
  while (items.length > 0) items.pop();
  return taken;
}

/** True when a later acknowledgment to the same leader in the same term covers the earlier one. */
function supersedes(later: Envelope, earlier: Envelope): boolean {
  const a = later.message;
  const b = earlier.message;
  if (a.kind !== 'appended' || b.kind !== 'appended' || later.to !== earlier.to) return false;
  return a.success && b.success && a.term === b.term && a.index >= b.index;
}
