// The cursors of SCAN and its relatives.

import { timeOfDay } from './keyspace.ts';

const cursorsMax = 10_000;

/**
 * Remembers where recent scans continue. Redis clients need a numeric cursor, so it cannot contain the key
 * itself.
 */
export class Cursors {
  /**
   * Maps cursors to keys, and `#cursors` maps them back. The second map gives a command the same cursor if
   * its transaction runs it again.
   */
  readonly #keys = new Map<string, string>();
  readonly #cursors = new Map<string, string>();
  /** Starts from the current time, so that the cursors of an earlier gateway process are not reused. */
  #next = timeOfDay() * 1000;

  /** Returns a cursor that continues after `key`. */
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

  /** The key after which a scan continues, or undefined if the cursor is 0 or was forgotten. */
  keyOf(cursor: string): string | undefined {
    return this.#keys.get(cursor);
  }
}
