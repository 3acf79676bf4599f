// A snapshot is a state that the cluster had at one instant while it was taken, and has only whole
// transactions (docs/internals/transactions.md, "Snapshots"). This check knows nothing of pins. It compares
// the snapshot with the reference history after each committed entry.

import type { Partition } from '../../../core/data/partition.ts';
import type { GroupId } from '../../../core/model/ids.ts';
import type { Entry } from '../../../database/client/api.ts';
import { optionalReadFields } from '../../../database/client/operations/ranges.ts';
import { leaseValue } from '../clients/keyspace-runs.ts';
import { Violation } from '../outcome.ts';
import { textOf } from '../plans/generate-operations.ts';
import type { Applied, ApplyObserver } from './reference.ts';

/** What one entry did. */
interface Step {
  /** The new content of each key; undefined if it was deleted. */
  readonly writes: readonly (readonly [key: string, content: string | undefined])[];
  /** False if a committed transaction has yet to write in some partition. */
  readonly isWhole: boolean;
}

export class SnapshotInstants {
  readonly #steps: Step[] = [{ writes: [], isWhole: true }];
  readonly #partitions = new Map<GroupId, Partition>();
  checked = 0;

  constructor(references: ApplyObserver) {
    references.onApplied((applied) => this.#onApplied(applied));
  }

  /** Called when a snapshot begins. Returns the check of its entries, which throws a Violation. */
  begin(): (entries: readonly Entry[]) => void {
    const first = this.#steps.length - 1;
    return (entries) => {
      this.checked += 1;
      const found = new Map(entries.map((entry) => [entry.key, describe(entry)]));
      const different = new Set(found.keys());
      for (const [at, { writes, isWhole }] of this.#steps.entries()) {
        for (const [key, content] of writes) {
          if (found.get(key) === content) different.delete(key);
          else different.add(key);
        }
        if (at >= first && isWhole && different.size === 0) return;
      }
      const facts = `a snapshot of ${found.size} keys equals no state with whole transactions`;
      throw new Violation('snapshot', `${facts} that the cluster had while it was taken`);
    };
  }

  #onApplied({ group, partition, command, changes }: Applied): void {
    this.#partitions.set(group, partition);
    // A merge that loses its conflict changes the version of its key, but is not among the changes.
    const writes = (command.kind === 'merge' ? [command.write] : changes).map(({ key }) => {
      const row = partition.read(key);
      if (!row?.value) return [key, undefined] as const;
      const { value, version } = row;
      return [
        key,
        describe({ value, version, ...optionalReadFields(key, partition.stored(row)) }),
      ] as const;
    });
    const prepared = [...this.#partitions.values()].flatMap(({ transactions }) => [
      ...transactions.locks.table.rows(),
    ]);
    const isWhole = prepared.every(({ txn, anchor, part }) => {
      const decision = this.#partitions.get(anchor)?.transactions.decisionOn(txn);
      return part.writes.length === 0 || decision?.outcome !== 'committed';
    });
    this.#steps.push({ writes, isWhole });
  }
}

function describe({
  value,
  version,
  siblings,
  expiresAt,
}: Omit<Entry, 'key' | 'text' | 'json'>): string {
  const vector = Object.entries(version.vector).sort();
  // The end of a lease depends on when it is read.
  const end = leaseValue.test(textOf(value) ?? '') ? expiresAt !== undefined : expiresAt;
  return JSON.stringify([textOf(value), vector, siblings?.map(({ text }) => text), end]);
}
