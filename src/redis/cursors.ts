// The cursors of SCAN and its relatives.

import { timeOfDay } from './keyspace.ts';

const cursorsMax = 10_000;

/** Where the latest incomplete scans continue. Redis clients can only store a number. */
export class Cursors {
  /** In both directions, because a command that runs again must get the same cursor. */
  readonly #keys = new Map<string, string>();
  readonly #cursors = new Map<string, string>();
  /** No cursor of an earlier gateway is among them. */
  #next = timeOfDay() * 1000;

  /** `key`: the last one that was read. */
  open(key: string): string {
    const cursor = this.#cursors.get(key) ?? String(this.#next++);
    this.#keys.set(cursor, key);
    this.#cursors.set(key, cursor);
    const [oldest] = this.#keys;
    if (this.#keys.size > cursorsMax && oldest !== undefined) {
      this.#keys.delete(oldest[0]);
      this.#cursors.delete(oldest[1]);
    }
    return cursor;
  }

  /** undefined: it is 0, or was forgotten. */
  keyOf(cursor: string): string | undefined {
    return this.#keys.get(cursor);
  }
}
