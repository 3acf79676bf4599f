// An array that grows and shrinks at both ends in constant time. In the middle it moves the later items.

import type { Indexed } from './collection.ts';

const slackMin = 16;

export class Deque<Item> implements Indexed<Item> {
  #items: (Item | undefined)[] = [];
  /** The position of the first item. The slots before it are free. */
  #start = 0;

  get length(): number {
    return this.#items.length - this.#start;
  }

  /** A negative index counts from the end. */
  at(index: number): Item | undefined {
    const position = index < 0 ? index + this.length : index;
    return position < 0 ? undefined : this.#items[this.#start + position];
  }

  slice(from = 0, to = this.length): Item[] {
    return this.#items.slice(this.#start + from, this.#start + to) as Item[];
  }

  set(index: number, item: Item): void {
    this.#items[this.#start + index] = item;
  }

  insert(index: number, item: Item): void {
    if (index === this.length) this.#items.push(item);
    else if (index > 0) this.#items.splice(this.#start + index, 0, item);
    else {
      if (this.#start === 0) this.#reallocate(this.length + slackMin);
      this.#items[--this.#start] = item;
    }
  }

  remove(index: number, count: number): Item[] {
    if (index > 0) return this.#items.splice(this.#start + index, count) as Item[];
    const removed = this.slice(0, count);
    this.#items.fill(undefined, this.#start, this.#start + removed.length);
    this.#start += removed.length;
    if (this.#start > 2 * (this.length + slackMin)) this.#reallocate(0);
    return removed;
  }

  /** Undoes `remove`. */
  restore(index: number, items: readonly Item[]): void {
    if (index === 0) for (const item of items.toReversed()) this.insert(0, item);
    else if (items.length === 1) this.insert(index, items[0] as Item);
    else for (const item of [...items, ...this.remove(index, this.length)]) this.#items.push(item);
  }

  #reallocate(free: number): void {
    this.#items = Array<Item | undefined>(free).fill(undefined).concat(this.slice());
    this.#start = free;
  }
}
