// Brings the changes of several partitions into the order of cause and effect. A write has a later timestamp
// than all that its client had seen, and the parts of a transaction have the same. So sorting is enough, once
// all causes of a change have arrived. They have when a round has begun after the change arrived, and has
// ended. The rules are in docs/internals/transactions.md, "Watches".

import {
  compareTimestamps,
  type GroupId,
  laterOf,
  type Timestamp,
  zeroTimestamp,
} from '../../../core/model/ids.ts';
import type { Change } from '../../../core/model/operation.ts';
import { nameOfKey } from './watch-cursor.ts';

export interface Reported {
  readonly group: GroupId;
  readonly change: Change;
  /** True for the last change of its log entry. */
  readonly isLast: boolean;
}

/** A write, or all parts of a transaction. */
interface Unit {
  readonly time: Timestamp;
  /** Counts the units in the order of their arrival. */
  readonly number: number;
  /** Null unless it is a transaction. */
  readonly name: string | null;
  readonly changes: Reported[];
}

export class WatchOrder {
  /** The hash of the transaction in the middle of which the watch was resumed. */
  resumed: string | undefined;
  readonly #units: Unit[] = [];
  readonly #transactions = new Map<string, Unit>();
  /** The latest timestamp of each partition. */
  readonly #times = new Map<GroupId, Timestamp>();
  #arrived = 0;

  get isEmpty(): boolean {
    return this.#units.length === 0;
  }

  /** The changes of a partition must be added in the order of its log. */
  add(reported: Reported): void {
    const { group, change } = reported;
    const {
      txn,
      version: { hlc },
    } = change;
    const latest = laterOf(this.#times.get(group) ?? hlc, hlc);
    this.#times.set(group, latest);
    // A merged write at `one` may be older than the value that it replaces, so it keeps its place in the log.
    if (txn === null) {
      this.#begin(latest, null, reported);
      return;
    }
    // With older nodes, each part has a timestamp of its own, and must not overtake other writes of its keys.
    const name = `${txn} ${hlc.wallMs} ${hlc.logical}`;
    const known = this.#transactions.get(name);
    if (known !== undefined) known.changes.push(reported);
    else this.#begin(this.resumed === nameOfKey(txn) ? zeroTimestamp : hlc, name, reported);
  }

  /**
   * Runs a round, which must add all changes that were committed before it. Returns the next ones in order.
   */
  async settle(round: () => Promise<void>): Promise<Reported[]> {
    const settled = this.#arrived;
    await round();
    const units = this.#units.sort(
      (a, b) => compareTimestamps(a.time, b.time) || a.number - b.number,
    );
    const end = units.findIndex(({ number }) => number >= settled);
    const ready = units.splice(0, end < 0 ? units.length : end);
    for (const { name } of ready) if (name !== null) this.#transactions.delete(name);
    return ready.flatMap(({ changes }) => changes);
  }

  #begin(time: Timestamp, name: string | null, first: Reported): void {
    const unit = { time, number: this.#arrived++, name, changes: [first] };
    this.#units.push(unit);
    if (name !== null) this.#transactions.set(name, unit);
  }
}
