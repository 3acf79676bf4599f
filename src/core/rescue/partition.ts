// One partition of a rescue: the stored state of a replica, with the rest of its log applied. Only the keys
// that the log uses are loaded, so memory does not grow with the number of stored values.

import { applyToPartition } from '../calls/applier.ts';
import type { Resolver } from '../data/merges.ts';
import { type ApplyResult, Partition } from '../data/partition.ts';
import type { ItemRow } from '../model/applied-state.ts';
import type { DataCommand } from '../model/command.ts';
import { type Configuration, type LogStart, membersOf, votersOf } from '../model/configuration.ts';
import { logIndex, type NodeId } from '../model/ids.ts';
import { type Interval, sliceIn } from '../model/key-intervals.ts';
import type { KeyRange } from '../model/key-range.ts';
import type { ScanEntry } from '../model/operation.ts';
import type { RecoveredGroup } from '../model/records.ts';

/** A replica on a disk. */
export interface SurvivingReplica
  extends Pick<RecoveredGroup, 'group' | 'point' | 'rows' | 'start' | 'entries' | 'tentative'> {
  readonly node: NodeId;
  readonly tombstones: readonly ItemRow[];
  /** The stored keys in the ranges of `listDeletedRanges`, sorted. */
  readonly rangeKeys: readonly string[];
  /** Reads the stored row of a key. Null if the key has no value there. */
  find(key: string): ItemRow | null;
}

export function endOfLog({ entries, start }: SurvivingReplica): LogStart {
  return entries.at(-1) ?? start;
}

/** The ranges that the entries after the stored state delete from. Such an entry does not name its keys. */
export function listDeletedRanges({
  entries,
  point,
}: Pick<SurvivingReplica, 'entries' | 'point'>): KeyRange[] {
  return entries.flatMap(({ index, payload }) => {
    if (index <= (point?.index ?? 0) || payload.kind !== 'command') return [];
    const { command } = payload;
    return command.kind === 'write' && command.operation.kind === 'delete-range'
      ? [command.operation]
      : [];
  });
}

/** The time of the newest write on this replica, by the clock of the cluster; 0 if it has none. */
export function lastWriteMs({ rows, entries, tentative }: SurvivingReplica): number {
  const commands = entries.flatMap(({ payload }) =>
    payload.kind === 'command' ? [payload.command] : [],
  );
  const writes = commands.map((command) => (command.kind === 'merge' ? command.write : command));
  let last = 0;
  for (const each of [...rows, ...writes, ...tentative])
    if ('hlc' in each) last = Math.max(last, each.hlc.wallMs);
  return last;
}

export class RescuedPartition {
  readonly replica: SurvivingReplica;
  readonly state: Partition;
  /** The keys that `state` has asked for. Their rows on the disk may be out of date. */
  readonly #loaded = new Set<string>();
  /** Emptied once the log is applied, so that `loadedEntries` loads none of them. */
  #rangeKeys: readonly string[];
  #voters: readonly NodeId[] = [];
  #end: LogStart;

  constructor(replica: SurvivingReplica, resolver: Resolver, initialVoters: readonly NodeId[]) {
    const { group, rows, point, tombstones } = replica;
    this.replica = replica;
    this.#rangeKeys = replica.rangeKeys;
    this.#end = endOfLog(replica);
    this.state = new Partition({ group, resolver });
    const take = (key: string) => this.#load(key);
    const stored = {
      live: 0,
      take,
      peek: () => null,
      takeTombstones: () => tombstones,
      keyBytes: 0,
      takeRest: () => [],
      keysIn: (interval: Interval, count: number) =>
        sliceIn(
          this.#rangeKeys.filter((key) => !this.#loaded.has(key)),
          interval,
          count,
        ),
    };
    this.state.restore(rows, { changed: false, stored });
    // A stored row lacks its siblings, so such keys must be read through the state machine.
    for (const row of rows) if (row.kind === 'siblings') this.state.read(row.key);
    this.#configure(
      point?.configuration ?? { voters: initialVoters, votersOutgoing: [], learners: [] },
    );
  }

  /** False if the end of the log shows that the replica's node had not yet joined the group, or had left. */
  get wasVoter(): boolean {
    return this.#voters.includes(this.replica.node);
  }

  /** Applies the entries after the stored state. */
  applyLog(onApplied: (result: ApplyResult) => void): void {
    const { entries, point } = this.replica;
    for (const entry of entries) {
      if (entry.index <= (point?.index ?? 0)) continue;
      if (entry.payload.kind === 'configuration') this.#configure(entry.payload.configuration);
      const result = applyToPartition(this.state, entry);
      if (result !== null) onApplied(result);
    }
    this.#rangeKeys = [];
  }

  /** Applies a command after the end of the log, as a new leader would. */
  append(command: DataCommand): void {
    this.#end = { index: logIndex(this.#end.index + 1), term: this.#end.term };
    this.state.apply(this.#end, command);
  }

  read(key: string): Uint8Array | null {
    const stored = this.#loaded.has(key) ? null : this.replica.find(key);
    return (stored ?? this.state.read(key))?.value ?? null;
  }

  /** The keys in memory. Together with `unchangedEntry` of every stored row, they are the whole partition. */
  *loadedEntries(): Generator<ScanEntry> {
    let after: string | null = null;
    do {
      const page = this.state.scan({ prefix: '', after, limit: Number.POSITIVE_INFINITY });
      yield* page.entries;
      after = page.next;
    } while (after !== null);
  }

  /** The entry for a stored row, or null if the state in memory has replaced that row. */
  unchangedEntry(row: ItemRow): ScanEntry | null {
    const { key, value } = row;
    if (value === null || this.#loaded.has(key)) return null;
    return { ...this.state.stored(row), key, value };
  }

  #load(key: string): ItemRow | null {
    if (this.#loaded.has(key)) return null;
    this.#loaded.add(key);
    return this.replica.find(key);
  }

  #configure(configuration: Configuration): void {
    this.#voters = votersOf(configuration);
    this.state.setReplicas(membersOf(configuration));
  }
}
