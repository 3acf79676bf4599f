// What `fs.promises.open` returns. Node.js does not export its own class, which needs a real descriptor.

import { EventEmitter } from 'node:events';
import fs from 'node:fs';
import { createInterface, type Interface } from 'node:readline';
import { Readable } from 'node:stream';
import { currentGuest } from '../../guest/guest.ts';
import { nodeError } from '../errors.ts';
import type { Mount } from '../mount.ts';
import { callBack, splitCallback } from './callbacks.ts';
import { type FileFunction, promiseFunctions } from './functions.ts';

/** Maps each method of a handle to the descriptor-based function that implements it. */
const methods = {
  appendFile: 'writeFile',
  chmod: 'fchmod',
  chown: 'fchown',
  datasync: 'fdatasync',
  read: 'read',
  readFile: 'readFile',
  readv: 'readv',
  stat: 'fstat',
  sync: 'fsync',
  truncate: 'ftruncate',
  utimes: 'futimes',
  write: 'write',
  writeFile: 'writeFile',
  writev: 'writev',
} as const;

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

  /** The descriptor, or -1 once the handle is closed. */
  get fd(): number {
    return this.#fd;
  }

  // Put the methods on the prototype, because that is where users' tests replace them to inject errors.
  static {
    for (const [method, name] of Object.entries(methods))
      Reflect.set(FileHandle.prototype, method, function (this: unknown, ...given: unknown[]) {
        if (this instanceof FileHandle) return this.#call(name, given);
        return Promise.reject(
          nodeError('ERR_INTERNAL_ASSERTION', 'handle must be an instance of FileHandle'),
        );
      });
  }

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
        callBack(callback, Object(this)[method](...given), (both) => Object.values(Object(both)));
      };
    const read = through('read');
    const write = through('write');
    const writev = through('writev');
    const own = { read, write, writev, fsync: through('sync'), close: through('close') };
    const stream = create({ ...options, fd: this.#fd, fs: own });
    this.once('close', () => stream.close());
    return stream;
  }

  async #call(name: keyof typeof promiseFunctions, given: readonly unknown[]): Promise<unknown> {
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
  }
}
