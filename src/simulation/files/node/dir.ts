// What `fs.opendir` returns. It lists the directory as it was when it was opened, which POSIX allows.

import type { Dirent } from 'node:fs';
import type { Guest } from '../../runtime/guest.ts';
import type { AnyFunction } from '../../runtime/replacement.ts';
import { nodeError } from '../errors.ts';
import type { Steps } from '../steps.ts';
import type { SystemCalls } from '../system-calls.ts';
import { optionsOf, pathOf } from './arguments.ts';
import { callBack } from './callbacks.ts';
import { direntsOf } from './directories.ts';

export function* opendir(calls: SystemCalls, given?: unknown, options?: unknown): Steps<Dir> {
  const path = pathOf(given);
  return new Dir(calls.guest, path, yield* direntsOf(calls, path, optionsOf(options)));
}

class Dir {
  readonly path: string;
  readonly #guest: Guest;
  /** null: it is closed. */
  #remaining: Iterator<Dirent, undefined> | null;

  constructor(guest: Guest, path: string, entries: readonly Dirent[]) {
    this.path = path;
    this.#guest = guest;
    this.#remaining = entries.values();
  }

  readSync(): Dirent | null {
    return this.#expectOpen().next().value ?? null;
  }

  closeSync(): void {
    this.#expectOpen();
    this.#remaining = null;
  }

  read(callback?: AnyFunction): unknown {
    return this.#later(() => this.readSync(), callback);
  }

  close(callback?: AnyFunction): unknown {
    return this.#later(() => this.closeSync(), callback);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<unknown> {
    try {
      for (let entry = await this.read(); entry !== null; entry = await this.read()) yield entry;
    } finally {
      await this.close();
    }
  }

  [Symbol.dispose](): void {
    this.#remaining = null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#remaining !== null) await this.close();
  }

  #expectOpen(): Iterator<Dirent, undefined> {
    if (this.#remaining === null) throw nodeError('ERR_DIR_CLOSED', 'Directory handle was closed');
    return this.#remaining;
  }

  #later(work: () => unknown, callback: AnyFunction | undefined): unknown {
    const result = this.#guest.sleep(0).then(work);
    return callback === undefined ? result : callBack(callback, result);
  }
}
