// The values that each key may have, according to the commands that were run and their exit codes.

import { exitCodes } from '../../../src/foundation/errors.ts';

/** null: the key does not exist. */
export type Value = string | null;

export class KeyModel {
  readonly #acknowledged = new Map<string, Value>();
  /** A write with an unknown outcome may take effect at any time, also after later writes. */
  readonly #possible = new Map<string, Set<Value>>();

  get keys(): readonly string[] {
    return [...new Set([...this.#acknowledged.keys(), ...this.#possible.keys()])];
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.size;
  }

  valuesOf(key: string): readonly Value[] {
    return [this.#acknowledged.get(key) ?? null, ...(this.#possible.get(key) ?? [])];
  }

  /** `words` are the arguments of a command that has ended. */
  record(words: readonly string[], exitCode: number): void {
    // A write at `all` that only a quorum has is committed, although the command fails.
    const mayBeCommitted = exitCode === exitCodes.unavailable && words.includes('all');
    for (const [key, value] of writesOf(words)) {
      if (exitCode === exitCodes.done) this.#acknowledged.set(key, value);
      else if (exitCode === exitCodes.unknown || mayBeCommitted) this.#allow(key, value);
    }
    // `--force` accepts the loss of writes that only this node has.
    if (words[0] === 'leave' && words.includes('--force')) this.onDiskLost();
  }

  onDiskLost(): void {
    for (const key of this.keys) if (key.startsWith('one-')) this.#allow(key, null);
  }

  /** Continues with the keys of a new cluster. */
  reset(values: ReadonlyMap<string, string>): void {
    this.#acknowledged.clear();
    this.#possible.clear();
    for (const [key, value] of values) this.#acknowledged.set(key, value);
  }

  #allow(key: string, value: Value): void {
    this.#possible.set(key, (this.#possible.get(key) ?? new Set<Value>()).add(value));
  }
}

export function writesOf(words: readonly string[]): (readonly [key: string, value: Value])[] {
  const [command, key = '', value = ''] = words;
  if (command === 'put') return [[key, value]];
  if (command === 'del') return [[key, null]];
  if (command !== 'txn') return [];
  return words
    .filter((_, at) => words[at - 1] === '--put')
    .map((pair) => [pair.slice(0, pair.indexOf('=')), pair.slice(pair.indexOf('=') + 1)]);
}
