// The open files of one process.

import type { Guest } from '../guest/guest.ts';
import { Errno } from './errors.ts';
import type { Inode } from './inodes.ts';
import { isRealDescriptor } from './real-files.ts';

export interface OpenFile {
  readonly inode: Inode;
  readonly path: string;
  readonly flags: number;
  /** For a device such as stdout: receives the data that is written to it. */
  readonly output?: (data: Uint8Array) => void;
  position: number;
  /** The last write was cut short by an injected ENOSPC, which the next one reports. */
  isOutOfSpace: boolean;
}

/**
 * The first simulated descriptor. It is far above the real ones, so one that leaks out of the simulation
 * refers to nothing.
 */
const first = 1_000_000;
const countMax = 16_384;

export class Descriptors {
  readonly #guest: Guest;
  readonly #files: Map<number, OpenFile>;
  /** Invariant: all descriptors from `first` to just below this one are in use. */
  #lowestFree = first;

  /** `standard`: the files of the descriptors 0, 1 and 2. */
  constructor(guest: Guest, standard: readonly OpenFile[]) {
    this.#guest = guest;
    this.#files = new Map(standard.entries());
  }

  get inodes(): readonly Inode[] {
    return [...this.#files.values()].map(({ inode }) => inode);
  }

  /** Opens a file and returns its descriptor. Throws EMFILE without calling `open` if none is free. */
  add(open: () => OpenFile): number {
    if (this.#files.size >= countMax) throw new Errno('EMFILE');
    while (this.#files.has(this.#lowestFree)) this.#lowestFree += 1;
    this.#files.set(this.#lowestFree, open());
    return this.#lowestFree;
  }

  find(fd: number): OpenFile | undefined {
    const file = this.#files.get(fd);
    if (file !== undefined || fd >= first || fd <= 2 || !isRealDescriptor(fd)) return file;
    throw this.#guest.refuse(
      'a file that was opened before the simulation',
      'open it in the program',
    );
  }

  remove(fd: number): void {
    this.#files.delete(fd);
    if (fd >= first) this.#lowestFree = Math.min(this.#lowestFree, fd);
  }
}
