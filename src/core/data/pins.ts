// A pin keeps the keys of a partition readable as they were at one log index, while writes go on. It saves
// the old value of a key at its first change (copy on write), so it never grows beyond the partition's size.
// Pins are only in the memory of one replica. A snapshot that loses one starts again.

import type { LogIndex } from '../model/ids.ts';
import { allKeys, type Interval, sliceIn } from '../model/key-intervals.ts';
import { limits } from '../model/limits.ts';
import type { PinOperation, Stored } from '../model/operation.ts';
import type { PinRef } from '../model/scan-operation.ts';

/** What a scan reads. */
export interface KeyView {
  /** A new list of the first `count` keys of the interval that have a value, or of the last in reverse. */
  keysIn(interval: Interval, count: number, isReversed?: boolean): readonly string[];
  read(key: string): Stored | null;
  /** The same as a packed row (packed-row.ts), or null if the key must be read with `read`. */
  readPacked(key: string): Uint8Array | null;
}

interface Pin {
  readonly index: LogIndex;
  readonly keys: readonly string[];
  /** What the keys that have changed since `index` held before. */
  readonly saved: Map<string, Stored>;
  isOutdated: boolean;
  idleTicks: number;
}

export class Pins {
  readonly #live: KeyView;
  readonly #pins = new Map<string, Pin>();

  constructor(live: KeyView) {
    this.#live = live;
  }

  get count(): number {
    return this.#pins.size;
  }

  /**
   * Pins the state at the applied index, and returns the pin's index. An existing pin moves only if the
   * request names its index, so that a late copy of an earlier request cannot take it from its reader.
   */
  pin({ name, previous }: Pick<PinOperation, 'name' | 'previous'>, index: LogIndex): LogIndex {
    const known = this.#pins.get(name);
    const mustMove = known?.index === previous && known.isOutdated;
    if (known !== undefined && !mustMove) return known.index;
    const keys = this.#live.keysIn(allKeys, Number.POSITIVE_INFINITY);
    this.#pins.set(name, { index, keys, saved: new Map(), isOutdated: false, idleTicks: 0 });
    for (const oldest of this.#pins.keys()) if (this.count > limits.pinsMax) this.drop(oldest);
    return index;
  }

  /** Returns null if this replica does not have the pin. */
  view({ name, index }: PinRef): KeyView | null {
    const pin = this.#pins.get(name);
    if (pin?.index !== index) return null;
    pin.idleTicks = 0;
    return {
      keysIn: (...selection) => sliceIn(pin.keys, ...selection),
      read: (key) => pin.saved.get(key) ?? this.#live.read(key),
      readPacked: (key) => (pin.saved.has(key) ? null : this.#live.readPacked(key)),
    };
  }

  /** Must be called before a key, its siblings or its expiry change. */
  beforeChange(key: string): void {
    if (this.count === 0) return;
    const old = this.#live.read(key);
    for (const pin of this.#pins.values()) {
      pin.isOutdated = true;
      if (old !== null && old.version.index <= pin.index && !pin.saved.has(key))
        pin.saved.set(key, old);
    }
  }

  tick(ticks: number): void {
    for (const [name, pin] of this.#pins) {
      pin.idleTicks += ticks;
      if (pin.idleTicks > limits.pinIdleTicks) this.drop(name);
    }
  }

  drop(name: string): void {
    this.#pins.delete(name);
  }

  clear(): void {
    this.#pins.clear();
  }
}
