// What a node and its storage exchange: records of the write-ahead log, batches of applied state,
// and recovered data. Also the events that a node reports.

import type {
  AppliedPoint,
  GroupChanges,
  Snapshot,
  StateRow,
  StoredItems,
} from './applied-state.ts';
import type { Entry, HardState, LogStart } from './configuration.ts';
import { type Dot, type GroupId, type LogIndex, logIndex, term } from './ids.ts';
import type { TentativeWrite } from './operation.ts';

/** A record of the write-ahead log. */
export type LogRecord =
  | { readonly kind: 'entries'; readonly group: GroupId; readonly entries: readonly Entry[] }
  | { readonly kind: 'hard-state'; readonly group: GroupId; readonly hardState: HardState }
  /** A snapshot was installed: the log now begins after this point. */
  | { readonly kind: 'log-start'; readonly group: GroupId; readonly start: LogStart }
  | { readonly kind: 'tentative'; readonly group: GroupId; readonly write: TentativeWrite }
  /** The write was merged and applied, so the journal no longer needs it. */
  | { readonly kind: 'tentative-done'; readonly group: GroupId; readonly dot: Dot }
  /** All data of the group was removed. Later records belong to a new replica. */
  | ({ readonly kind: 'group-dropped' } & GroupDrop);

/**
 * Records that this node has deleted its replica of a group. `life` counts these deletions. A later replica
 * of the group must start with the term and vote in `hardState`.
 */
export interface GroupDrop {
  readonly group: GroupId;
  readonly life: number;
  readonly hardState: HardState;
}

/**
 * A batch of writes that the storage must make durable. Drops and snapshots are written before the records.
 */
export interface PersistBatch {
  readonly number: number;
  /** Installed atomically and synced before the records are written. */
  readonly snapshots: readonly { readonly group: GroupId; readonly snapshot: Snapshot }[];
  /**
   * The groups whose replicas are deleted. Each drop is synced before its `group-dropped` record is written.
   * A group never appears both here and in `snapshots`.
   */
  readonly drops: readonly GroupDrop[];
  readonly records: readonly LogRecord[];
}

/** Applied state for the storage engine, written atomically. */
export interface StateBatch {
  readonly number: number;
  /** True: must survive a power failure, so that the log can be shortened afterwards. */
  readonly sync: boolean;
  readonly changes: readonly GroupChanges[];
}

/** What a storage found for a group after a restart. */
export interface RecoveredGroup {
  readonly group: GroupId;
  /** How often the group was dropped on this node. */
  readonly life: number;
  /** null when the storage engine has no state of the group. */
  readonly point: AppliedPoint | null;
  /** All rows except the items. */
  readonly rows: readonly StateRow[];
  readonly items: StoredItems;
  /** The term and vote, which are at least as new as those of the last drop. */
  readonly hardState: HardState;
  /** The entries are contiguous and follow `start`, which is not after the applied point. */
  readonly start: LogStart;
  readonly entries: readonly Entry[];
  /** Tentative writes that are not known to be merged. */
  readonly tentative: readonly TentativeWrite[];
}

export interface Recovered {
  readonly groups: readonly RecoveredGroup[];
}

export interface NodeEvent {
  readonly kind: string;
  readonly group: GroupId | null;
  readonly detail: Readonly<Record<string, string | number | boolean | null>>;
}

/**
 * Counts how often each group was dropped from this node, while a log is read. The log contains
 * `group-dropped` for every drop, and repeats the last one at the start of each segment.
 */
export class GroupLives {
  readonly #drops = new Map<GroupId, GroupDrop>();

  /** Returns true when this is a new drop, so that everything read before it is obsolete. */
  begin(drop: GroupDrop): boolean {
    if (drop.life <= this.of(drop.group)) return false;
    this.#drops.set(drop.group, drop);
    return true;
  }

  /** How often the group was dropped. */
  of(group: GroupId): number {
    return this.#drops.get(group)?.life ?? 0;
  }

  /** The last drop of each group that was dropped. */
  get drops(): readonly GroupDrop[] {
    return [...this.#drops.values()];
  }
}

export type JoinedLog =
  | {
      readonly kind: 'joined';
      readonly life: number;
      readonly start: LogStart;
      readonly entries: readonly Entry[];
      readonly hardState: HardState;
      readonly tentative: readonly TentativeWrite[];
    }
  /** Entries are missing from both the log and the state. `why` contains their indexes. */
  | { readonly kind: 'hole'; readonly why: string };

const noHardState: HardState = { term: term(0), votedFor: null };

/** A key for maps. */
export const dotKey = ({ origin, counter }: Dot): string => `${origin}/${counter}`;

/**
 * Rebuilds the Raft log, hard state and journal of every group from the records of a write-ahead log. All
 * storages use this class at recovery. Records must be added in the order in which they were written. If
 * entries are missing, it reports the gap instead of returning an incomplete log.
 */
export class LogReplay {
  readonly #groups = new Map<GroupId, GroupReplay>();
  readonly #lives = new GroupLives();

  apply(record: LogRecord): void {
    if (record.kind === 'group-dropped') {
      if (this.#lives.begin(record)) this.#groups.set(record.group, new GroupReplay(record));
      return;
    }
    let group = this.#groups.get(record.group);
    if (group === undefined) {
      group = new GroupReplay();
      this.#groups.set(record.group, group);
    }
    group.apply(record);
  }

  /** Returns an empty log for a group without records. */
  group(group: GroupId): GroupReplay {
    return this.#groups.get(group) ?? new GroupReplay();
  }

  get lives(): Pick<GroupLives, 'of' | 'drops'> {
    return this.#lives;
  }

  /** Sorted. */
  get groups(): readonly GroupId[] {
    return [...this.#groups.keys()].sort((a, b) => a - b);
  }
}

/**
 * Replays the records of one group since its last drop. Invariant: the entries are contiguous and follow
 * `#start`, if that is known.
 */
export class GroupReplay {
  readonly #life: number;
  /** null when older segments of the log were deleted. */
  #start: LogStart | null = { index: logIndex(0), term: term(0) };
  #entries: Entry[] = [];
  #hardState: HardState;
  readonly #tentative = new Map<string, TentativeWrite>();

  /** `drop`: the last drop of the group; null when there was none. */
  constructor(drop: GroupDrop | null = null) {
    this.#life = drop?.life ?? 0;
    this.#hardState = drop?.hardState ?? noHardState;
  }

  apply(record: Exclude<LogRecord, { readonly kind: 'group-dropped' }>): void {
    switch (record.kind) {
      case 'entries':
        for (const entry of record.entries) this.#append(entry);
        return;
      case 'hard-state':
        this.#hardState = record.hardState;
        return;
      case 'log-start':
        this.#restart(record.start);
        return;
      case 'tentative':
        this.#tentative.set(dotKey(record.write.dot), record.write);
        return;
      case 'tentative-done':
        this.#tentative.delete(dotKey(record.dot));
        return;
    }
  }

  /**
   * Combines the replayed log with what the storage engine has: the state at `point`, and the group's last
   * `drop`. If the engine has a drop that the log lacks, the node crashed in between, and the log is
   * discarded.
   */
  join(point: AppliedPoint | null, drop: GroupDrop | null = null): JoinedLog {
    const life = drop?.life ?? 0;
    if (life > this.#life) return new GroupReplay(drop).join(point, drop);
    const isOlder = life < this.#life && (drop !== null || point !== null);
    if (isOlder) return hole(`the state is of life ${life}, the log of life ${this.#life}`);
    return this.#joinState(point);
  }

  #joinState(point: AppliedPoint | null): JoinedLog {
    const first = this.#firstIndex;
    if (point === null) {
      if (this.#start?.index === 0) return this.#joined(this.#start, this.#entries, null);
      return hole(`the log begins at ${first}, and there is no state before it`);
    }
    if (point.index + 1 < first) {
      return hole(`the state ends at ${point.index}, the log begins at ${first}`);
    }
    const { index, term: pointTerm } = point;
    const known = this.#termAt(index);
    if (index > this.#lastIndex || (known !== null && known !== pointTerm)) {
      return this.#joined({ index, term: pointTerm }, [], point);
    }
    if (this.#start !== null) return this.#joined(this.#start, this.#entries, point);
    return this.#joinTail(point);
  }

  /**
   * Decides where a log starts when its older segments were deleted. If all its entries come after the
   * applied point, it starts at that point. Otherwise its first entry becomes the start.
   */
  #joinTail(point: AppliedPoint): JoinedLog {
    const [first, ...rest] = this.#entries;
    if (first === undefined || first.index > point.index) {
      return this.#joined({ index: point.index, term: point.term }, this.#entries, point);
    }
    return this.#joined({ index: first.index, term: first.term }, rest, point);
  }

  /** Builds the result, raising the term if necessary to that of the newest stored entry. */
  #joined(start: LogStart, entries: readonly Entry[], point: AppliedPoint | null): JoinedLog {
    const seen = Math.max(start.term, entries.at(-1)?.term ?? 0, point?.term ?? 0);
    const hardState =
      seen > this.#hardState.term ? { term: term(seen), votedFor: null } : this.#hardState;
    const tentative = [...this.#tentative.values()];
    return { kind: 'joined', life: this.#life, start, entries, hardState, tentative };
  }

  /**
   * An entry replaces all entries with the same or a higher index. After a gap the log starts again.
   */
  #append(entry: Entry): void {
    const first = this.#firstIndex;
    const beyond = entry.index > this.#lastIndex + 1;
    if (beyond || entry.index < first) {
      this.#start = null;
      this.#entries = [entry];
      return;
    }
    this.#entries.length = entry.index - first;
    this.#entries.push(entry);
  }

  /**
   * Applies a `log-start` record. Every new segment repeats the last such record, so one that lies before the
   * current start is only a copy and is ignored.
   */
  #restart(start: LogStart): void {
    if (start.index + 1 < this.#firstIndex) return;
    const known = this.#termAt(start.index);
    const unknown = known === null && start.index <= this.#lastIndex;
    const keeps = known === start.term || unknown;
    this.#entries = keeps ? this.#entries.filter(({ index }) => index > start.index) : [];
    this.#start = start;
  }

  get #firstIndex(): LogIndex {
    return this.#entries[0]?.index ?? logIndex((this.#start?.index ?? 0) + 1);
  }

  get #lastIndex(): LogIndex {
    return this.#entries.at(-1)?.index ?? this.#start?.index ?? logIndex(0);
  }

  /** null when unknown. */
  #termAt(index: LogIndex): number | null {
    if (this.#start?.index === index) return this.#start.term;
    return this.#entries[index - this.#firstIndex]?.term ?? null;
  }
}

function hole(why: string): JoinedLog {
  return { kind: 'hole', why };
}
