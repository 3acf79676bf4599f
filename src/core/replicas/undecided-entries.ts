// The undecided end of a recovered log: the entries after the saved state. The replica may have applied them
// before its restart, and a write among them may have been acknowledged at `all`. They may also never have
// been committed. Only a leader can tell, so until then a read at `one` can neither use nor ignore them.

import type { Journal } from '../data/journal.ts';
import type { Partition } from '../data/partition.ts';
import type { Command } from '../model/command.ts';
import type { Entry } from '../model/configuration.ts';
import { contains, intervalOf } from '../model/key-intervals.ts';
import type { KeyRange } from '../model/key-range.ts';
import { dotKey } from '../model/records.ts';
import type { ScanBounds } from '../model/scan-operation.ts';
import { transactionName } from '../model/transaction.ts';
import type { Raft } from '../raft/raft.ts';

interface PartitionState {
  readonly partition: Partition;
  readonly journal: Journal;
}

/** What a get or a scan reads. */
export type ReadKeys = { readonly key: string } | ScanBounds;
type WrittenKeys = { readonly key: string } | KeyRange;

/** An entry of the recovered log, and a key or range that it may change. */
type KeyChange = Pick<Entry, 'index' | 'term'> & { readonly written: WrittenKeys };

export class UndecidedEntries {
  readonly #log: Pick<Raft, 'termAt'>;
  /** In log order. */
  #changes: readonly KeyChange[];

  /** `entries` follow the recovered `state`. */
  constructor(log: Pick<Raft, 'termAt'>, entries: readonly Entry[], state: PartitionState) {
    this.#log = log;
    // A merge adds nothing that a read would miss while its write is still in this node's journal.
    const pending = new Set(state.journal.pending().map(({ dot }) => dotKey(dot)));
    this.#changes = entries.flatMap(({ index, term, payload }) => {
      if (payload.kind !== 'command') return [];
      const { command } = payload;
      if (command.kind === 'merge' && pending.has(dotKey(command.write.dot))) return [];
      return listWrites(command, state.partition).map((written) => ({ index, term, written }));
    });
  }

  /**
   * True if an undecided entry may change what is read. An entry is decided once it is applied, or
   * once a leader has removed it from the log.
   */
  affect(read: ReadKeys, appliedIndex: number): boolean {
    const last = this.#changes.at(-1);
    if (last === undefined) return false;
    if (last.index <= appliedIndex) this.#changes = [];
    return this.#changes.some(
      ({ index, term, written }) =>
        index > appliedIndex && mayOverlap(read, written) && this.#log.termAt(index) === term,
    );
  }
}

function mayOverlap(read: ReadKeys, written: WrittenKeys): boolean {
  if ('key' in written)
    return 'key' in read ? read.key === written.key : contains(intervalOf(read), written.key);
  if ('key' in read) return contains(intervalOf(written), read.key);
  return read.prefix.startsWith(written.prefix) || written.prefix.startsWith(read.prefix);
}

function listWrites(command: Command, partition: Partition): readonly WrittenKeys[] {
  switch (command.kind) {
    case 'write':
      return [command.operation];
    case 'merge':
      return [command.write];
    case 'expire':
      return [command];
    case 'prepare':
    case 'commit':
      return command.part.writes;
    case 'resolve':
      // If the transaction is not in the saved state, its undecided `prepare` names the keys.
      return (
        partition.transactions.locks.table.get(transactionName(command.txn))?.part.writes ?? []
      );
    default:
      return [];
  }
}
