// The keys and values of the bulk benchmark, and the check that a result has exactly these.

import { crc32 } from 'node:zlib';

export const prefix = 'user:';

const shapes = {
  plain: { keyPadding: 0, valueLengths: [100] },
  'long-keys': { keyPadding: 200, valueLengths: [100] },
  'mixed-values': { keyPadding: 0, valueLengths: [1, 10, 10, 30, 30, 100, 100, 300, 2000] },
};

export type Pair = readonly [key: string, value: string];

/** A count and a checksum, which do not depend on the order. */
export class Tally {
  count = 0;
  #sum = 0;

  add(key: string | Uint8Array, value: string | Uint8Array): void {
    this.count += 1;
    this.#sum = (this.#sum + crc32(value, crc32(key))) >>> 0;
  }

  toString(): string {
    return `${this.count} keys, checksum ${this.#sum}`;
  }
}

export class Data {
  readonly keys: number;
  readonly #shape: (typeof shapes)['plain'];

  constructor(keys: number, shape: string) {
    const found = Object.entries(shapes).find(([name]) => name === shape)?.[1];
    if (found === undefined) throw new Error(`--shape must be ${Object.keys(shapes).join(', ')}`);
    this.keys = keys;
    this.#shape = found;
  }

  /** In an order that jumps. The step is a prime, so that every number occurs once. */
  *pairs(): Generator<Pair> {
    const { keyPadding, valueLengths } = this.#shape;
    for (let at = 0; at < this.keys; at++) {
      const number = (at * 104_395_301) % this.keys;
      const key = `${prefix}${String(number).padStart(8, '0')}${'k'.repeat(keyPadding)}`;
      yield [key, `v${number}`.padEnd(valueLengths[number % valueLengths.length] ?? 0, 'x')];
    }
  }

  /** The prefix of the first `count` keys, which must be a power of ten. */
  prefixOf(count: number): string {
    return prefix + '0'.repeat(8 - Math.log10(count));
  }

  tally(start = prefix): Tally {
    const tally = new Tally();
    for (const [key, value] of this.pairs()) if (key.startsWith(start)) tally.add(key, value);
    return tally;
  }
}
