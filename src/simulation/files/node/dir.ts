// What `fs.opendir` returns. It lists the directory as it was when it was opened, which POSIX allows.

import type { Dirent } from 'node:fs';
import type { Guest } from '../../guest/guest.ts';
import type { AnyFunction } from '../../guest/replacement.ts';
import { nodeError } from '../errors.ts';
import type { Steps } from '../steps.ts';
import type { SystemCalls } from '../system-calls.ts';
import { integerOf, optionsOf, pathOf, wrongType } from './arguments.ts';
import { callBack } from './callbacks.ts';
import { direntsOf } from './directories.ts';

export function* opendir(calls: SystemCalls, given?: unknown, options?: unknown): Steps<Dir> {
  const path = pathOf(given);
  const { bufferSize = 1 } = Object(options);
  integerOf('options.bufferSize', bufferSize, 1, 2 ** 32 - 1);
  return new Dir(calls.guest, path, yield* direntsOf(calls, path, optionsOf(options)));
}

class Dir {
  readonly path: string;
  readonly #guest: Guest;
  /** The entries that have not been read yet, or null once the directory is closed. */
  #remaining: Iterator<Dirent, undefined> | null;
  /** Asynchronous calls that have not ended. */
  #pending = 0;

  constructor(guest: Guest, path: string, entries: readonly Dirent[]) {
    this.path = path;
    this.#guest = guest;
    this.#remaining = entries.values();
  }

  readSync(): Dirent | null {
    this.#expectIdle();
    return this.#next();
  }

  closeSync(): void {
    this.#expectIdle();
    this.#close();
  }

  read(callback?: AnyFunction): unknown {
    return this.#later(() => this.#next(), callback);
  }

  close(callback?: AnyFunction): unknown {
    return this.#later(() => this.#close(), callback);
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

  #next(): Dirent | null {
    return this.#expectOpen().next().value ?? null;
  }

  #close(): void {
    this.#expectOpen();
    this.#remaining = null;
  }

  #expectIdle(): void {
    if (this.#pending === 0) return;
    throw nodeError(
      'ERR_DIR_CONCURRENT_OPERATION',
      'Cannot do synchronous work on directory handle with concurrent asynchronous operations',
    );
  }

  #expectOpen(): Iterator<Dirent, undefined> {
    if (this.#remaining === null) throw nodeError('ERR_DIR_CLOSED', 'Directory handle was closed');
    return this.#remaining;
  }

  #later(work: () => unknown, callback: AnyFunction | undefined): unknown {
    if (callback !== undefined && typeof callback !== 'function')
      throw wrongType('callback', 'of type function', callback);
    this.#pending += 1;
    const result = this.#guest.sleep(0).then(() => {
      this.#pending -= 1;
      return work();
    });
    return callback === undefined ? result : callBack(callback, result);
  }
}
