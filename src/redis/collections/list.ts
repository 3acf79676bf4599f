// The content of a list. Effects: `i INDEX ELEMENT` inserts, `s INDEX ELEMENT` replaces,
// `r INDEX COUNT` removes.

import { type ChangeListener, type Collection, type Effect, elementBytes } from './collection.ts';
import { Deque } from './deque.ts';

export class List implements Collection {
  onChange: ChangeListener | null = null;
  bytes = 0;
  readonly #elements = new Deque<string>();

  constructor(elements: Iterable<string> = []) {
    for (const element of elements) this.insert(this.length, element);
  }

  get length(): number {
    return this.#elements.length;
  }

  get count(): number {
    return this.length;
  }

  at(index: number): string | undefined {
    return this.#elements.at(index);
  }

  slice(from?: number, to?: number): string[] {
    return this.#elements.slice(from, to);
  }

  insert(index: number, element: string): void {
    this.#elements.insert(index, element);
    this.bytes += bytesOf([element]);
    this.onChange?.(['i', index, element], () => {
      this.bytes -= bytesOf(this.#elements.remove(index, 1));
    });
  }

  replace(index: number, element: string): void {
    const before = this.#swap(index, element);
    this.onChange?.(['s', index, element], () => this.#swap(index, before));
  }

  remove(index: number, count: number): string[] {
    const removed = this.#elements.remove(index, count);
    if (removed.length === 0) return [];
    this.bytes -= bytesOf(removed);
    this.onChange?.(['r', index, removed.length], () => {
      this.#elements.restore(index, removed);
      this.bytes += bytesOf(removed);
    });
    return [...removed];
  }

  replay([code, index, argument = '']: readonly string[]): void {
    if (code === 'i') this.insert(Number(index), argument);
    else if (code === 's') this.replace(Number(index), argument);
    else this.remove(Number(index), Number(argument));
  }

  *effects(): Iterable<Effect> {
    for (const [index, element] of this.slice().entries()) yield ['i', index, element];
  }

  /** Returns the previous element. */
  #swap(index: number, element: string): string {
    const before = this.at(index) ?? '';
    this.#elements.set(index, element);
    this.bytes += element.length - before.length;
    return before;
  }
}

function bytesOf(elements: readonly string[]): number {
  return elements.reduce((sum, { length }) => sum + length + elementBytes, 0);
}
