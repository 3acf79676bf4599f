// Remembers which configurations the search has visited. A configuration is the set of linearized
// operations and the state. Configurations are found by a hash and then compared in full, so a hash
// collision cannot cause a wrong verdict. To save memory, a bit set is stored without its leading
// full words and trailing empty words. Only the words of operations that never returned are always
// stored, because some of these bits stay empty to the end.

const headWords = 4;

export class Memo {
  #slots = new Int32Array(1 << 10);
  #arena = new Int32Array(1 << 12);
  #used = 1;
  #count = 0;
  readonly #openWords: number;

  /** The first `openWords` words of a bit set belong to operations that never returned. */
  constructor(openWords: number) {
    this.#openWords = openWords;
  }

  get bytes(): number {
    return (this.#slots.length + this.#arena.length) * 4;
  }

  /**
   * Adds the configuration. Returns false if it was already there. `hash` must depend only on
   * `bits` and `state`.
   */
  add(bits: Int32Array, state: number, hash: number): boolean {
    const { from, to } = windowOf(bits, this.#openWords);
    const mask = this.#slots.length - 1;
    let slot = hash & mask;
    for (let at = this.#slots[slot] ?? 0; at !== 0; at = this.#slots[slot] ?? 0) {
      if (this.#isSame(at, { bits, state, hash, from, to })) return false;
      slot = (slot + 1) & mask;
    }
    this.#slots[slot] = this.#write({ bits, state, hash, from, to });
    this.#count++;
    if (this.#count * 2 > this.#slots.length) this.#rehash();
    return true;
  }

  #isSame(at: number, { bits, state, hash, from, to }: Configuration): boolean {
    const arena = this.#arena;
    if (arena[at] !== hash || arena[at + 1] !== state) return false;
    if (arena[at + 2] !== from || arena[at + 3] !== to) return false;
    const open = this.#openWords;
    for (let word = 0; word < open; word++)
      if (arena[at + headWords + word] !== bits[word]) return false;
    for (let word = from; word < to; word++)
      if (arena[at + headWords + open + word - from] !== bits[word]) return false;
    return true;
  }

  #write({ bits, state, hash, from, to }: Configuration): number {
    const at = this.#used;
    const open = this.#openWords;
    const size = headWords + open + to - from;
    if (at + size > this.#arena.length) this.#grow(at + size);
    const arena = this.#arena;
    arena[at] = hash;
    arena[at + 1] = state;
    arena[at + 2] = from;
    arena[at + 3] = to;
    let next = at + headWords;
    for (let word = 0; word < open; word++) arena[next++] = bits[word] ?? 0;
    for (let word = from; word < to; word++) arena[next++] = bits[word] ?? 0;
    this.#used += size;
    return at;
  }

  #grow(atLeast: number): void {
    const larger = new Int32Array(Math.max(this.#arena.length * 2, atLeast));
    larger.set(this.#arena);
    this.#arena = larger;
  }

  #rehash(): void {
    const old = this.#slots;
    this.#slots = new Int32Array(old.length * 2);
    const mask = this.#slots.length - 1;
    for (const at of old) {
      if (at === 0) continue;
      let slot = (this.#arena[at] ?? 0) & mask;
      while (this.#slots[slot] !== 0) slot = (slot + 1) & mask;
      this.#slots[slot] = at;
    }
  }
}

interface Configuration {
  readonly bits: Int32Array;
  readonly state: number;
  readonly hash: number;
  readonly from: number;
  readonly to: number;
}

/**
 * Finds the range of mixed words after `start`: those before `from` have all bits set, and those from `to`
 * on have none.
 */
function windowOf(bits: Int32Array, start: number): Pick<Configuration, 'from' | 'to'> {
  let from = start;
  while (from < bits.length && bits[from] === -1) from++;
  let to = bits.length;
  while (to > from && bits[to - 1] === 0) to--;
  return { from, to };
}
