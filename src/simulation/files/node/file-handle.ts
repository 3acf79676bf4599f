// What `fs.promises.open` returns. Node.js does not export its own class, which needs a real descriptor.

import { EventEmitter } from 'node:events';
import fs from 'node:fs';
import { createInterface, type Interface } from 'node:readline';
import { Readable } from 'node:stream';
import { currentGuest } from '../../runtime/guest.ts';
import { nodeError } from '../errors.ts';
import type { Mount } from '../mount.ts';
import { callBack, splitCallback } from './callbacks.ts';
import { type FileFunction, promiseFunctions } from './functions.ts';

export class FileHandle extends EventEmitter {
  readonly #mount: Mount;
  readonly #running = new Set<Promise<unknown>>();
  #fd: number;
  #closed: Promise<void> | null = null;

  constructor(mount: Mount, fd: number) {
    super();
    this.#mount = mount;
    this.#fd = fd;
  }

  /** -1: it is closed. */
  get fd(): number {
    return this.#fd;
  }

  appendFile = this.#method('writeFile');
  chmod = this.#method('fchmod');
  chown = this.#method('fchown');
  datasync = this.#method('fdatasync');
  read = this.#method('read');
  readFile = this.#method('readFile');
  readv = this.#method('readv');
  stat = this.#method('fstat');
  sync = this.#method('fsync');
  truncate = this.#method('ftruncate');
  utimes = this.#method('futimes');
  write = this.#method('write');
  writeFile = this.#method('writeFile');
  writev = this.#method('writev');

  /** Waits for the calls that are under way. */
  close = (): Promise<void> => {
    if (this.#closed !== null) return this.#closed;
    const close = (): Promise<void> => {
      const fd = this.#fd;
      this.#fd = -1;
      return this.#mount.runAsync(this.#mount.calls.close(fd));
    };
    this.#closed =
      this.#running.size === 0 ? close() : Promise.allSettled(this.#running).then(close);
    this.emit('close');
    return this.#closed;
  };

  createReadStream(options?: object): fs.ReadStream {
    return fs.createReadStream('', { ...options, fd: this as never });
  }

  createWriteStream(options?: object): fs.WriteStream {
    return fs.createWriteStream('', { ...options, fd: this as never });
  }

  readLines(options?: object): Interface {
    return createInterface({ input: this.createReadStream(options), crlfDelay: Infinity });
  }

  readableWebStream(): unknown {
    return Readable.toWeb(this.createReadStream({ autoClose: false }));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Makes a stream of Node.js that uses the descriptor, and ends together with this handle. */
  stream(create: (options: object) => fs.ReadStream | fs.WriteStream, options: object): unknown {
    if (Object(options).fs !== undefined)
      throw nodeError(
        'ERR_METHOD_NOT_IMPLEMENTED',
        'The FileHandle with fs method is not implemented',
      );
    const through =
      (method: 'close' | 'read' | 'sync' | 'write' | 'writev') =>
      (_: number, ...all: unknown[]): void => {
        const [callback, given] = splitCallback(all);
        callBack(callback, this[method](...(given as [])), (both) => Object.values(Object(both)));
      };
    const [read, write, writev] = [through('read'), through('write'), through('writev')];
    const methods = { read, write, writev, fsync: through('sync'), close: through('close') };
    const stream = create({ ...options, fd: this.#fd, fs: methods });
    this.once('close', () => stream.close());
    return stream;
  }

  #method(name: keyof typeof promiseFunctions): (...given: unknown[]) => Promise<unknown> {
    return async (...given) => {
      const guest = currentGuest();
      if (guest !== undefined && guest !== this.#mount.guest)
        throw guest.refuse('a file of another program or start', 'open it again each time');
      if (this.#fd === -1) throw nodeError('EBADF', 'file closed', { syscall: name });
      const start: FileFunction = promiseFunctions[name];
      const result = this.#mount.runAsync(start(this.#mount.calls, this.#fd, ...given));
      this.#running.add(result);
      try {
        return await result;
      } finally {
        this.#running.delete(result);
      }
    };
  }
}
