// The bytes of one file. Only the pages that were written take memory; the others come from the real file
// underneath, or are zeros.

import { readRealRange } from './real-files.ts';

export const pageBytes = 4096;

export class Contents {
  /** Invariant: all bytes after `size` are zero. */
  #pages = new Map<number, Uint8Array>();
  readonly #realPath: string;
  /** How many bytes of the underlying real file are still visible in this one. */
  #realSize: number;
  #size: number;

  constructor(realPath = '', realSize = 0) {
    this.#realPath = realPath;
    this.#realSize = realSize;
    this.#size = realSize;
  }

  get size(): number {
    return this.#size;
  }

  get pageCount(): number {
    return this.#pages.size;
  }

  /** Fills `target` as far as the file goes, and returns the number of bytes. */
  read(target: Uint8Array, position: number): number {
    const length = Math.max(0, Math.min(target.length, this.#size - position));
    this.#readUnderneath(target.subarray(0, length), position);
    for (const { page, from, to } of pagesOf(position, position + length)) {
      const part = this.#pages.get(page)?.subarray(from % pageBytes, to - page * pageBytes);
      if (part !== undefined) target.set(part, from - position);
    }
    return length;
  }

  slice(from: number, to: number): Uint8Array {
    const bytes = new Uint8Array(Math.max(0, Math.min(to, this.#size) - from));
    this.read(bytes, from);
    return bytes;
  }

  write(data: Uint8Array, position: number): void {
    for (const { page, from, to } of pagesOf(position, position + data.length))
      this.#writable(page).set(data.subarray(from - position, to - position), from % pageBytes);
    this.#size = Math.max(this.#size, position + data.length);
  }

  /** The positions at which a write to this range would need a new page. */
  gapsIn(from: number, to: number): readonly number[] {
    return pagesOf(from, to)
      .filter(({ page }) => !this.#pages.has(page))
      .map((range) => range.from);
  }

  resize(size: number): void {
    if (size < this.#size) {
      const last = Math.floor(size / pageBytes);
      for (const page of this.#pages.keys()) if (page > last) this.#pages.delete(page);
      // Copy the last page before zeroing its tail, because another `Contents` may share it.
      const rest = this.#pages.get(last)?.slice();
      if (rest === undefined || size % pageBytes === 0) this.#pages.delete(last);
      else this.#pages.set(last, rest.fill(0, size % pageBytes));
    }
    this.#realSize = Math.min(this.#realSize, size);
    this.#size = size;
  }

  /**
   * Returns a resized copy. The copy shares its pages with this object, so a write to the copy can change
   * this object too. Use this object again only after all writes to the copy have been undone.
   */
  resized(size: number): Contents {
    const copy = new Contents(this.#realPath, this.#realSize);
    copy.#pages = new Map(this.#pages);
    copy.#size = this.#size;
    copy.resize(size);
    return copy;
  }

  #writable(page: number): Uint8Array {
    const known = this.#pages.get(page);
    if (known !== undefined) return known;
    const bytes = new Uint8Array(pageBytes);
    this.#readUnderneath(bytes, page * pageBytes);
    this.#pages.set(page, bytes);
    return bytes;
  }

  #readUnderneath(target: Uint8Array, position: number): void {
    target.fill(0);
    if (position < this.#realSize)
      readRealRange(this.#realPath, target.subarray(0, this.#realSize - position), position);
  }
}

interface PageRange {
  readonly page: number;
  /** Positions in the file. */
  readonly from: number;
  readonly to: number;
}

/** Splits a range of a file at the boundaries of pages. */
export function pagesOf(start: number, end: number): readonly PageRange[] {
  const ranges: PageRange[] = [];
  for (let from = start; from < end;) {
    const page = Math.floor(from / pageBytes);
    const to = Math.min(end, (page + 1) * pageBytes);
    ranges.push({ page, from, to });
    from = to;
  }
  return ranges;
}
