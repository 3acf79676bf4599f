// Takes the place of the package thread-stream, on which pino's transports run. The original writes to a
// worker thread and blocks on shared memory. Here the transport runs in the program's own thread, with its
// own modules as in a worker, and gets what was written in a later event.

import { EventEmitter } from 'node:events';
import fs from 'node:fs';
import type { Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import type { Guest } from '../../guest/guest.ts';
import type { AnyFunction } from '../../guest/replacement.ts';
import { builtInModule } from '../unsupported-apis.ts';

interface ThreadModules {
  importFrom(parent: string): (name: unknown) => Promise<object>;
  require(path: string): unknown;
}

/** What a stream needs of its process. */
export interface ThreadHost {
  readonly guest: Guest;
  readonly process: NodeJS.Process;
  /** Creates a fresh set of modules, in which `provided` is used instead of loading. */
  createThread(provided: Readonly<Record<string, unknown>>): ThreadModules;
}

interface Options {
  /** The module whose default export creates the destination. */
  readonly filename: string;
  readonly workerData?: object;
  readonly sync?: boolean;
}

type Destination = Writable & {
  flush?(done?: (error?: Error) => void): unknown;
  flushSync?(): void;
};

export function threadStreamOf(host: ThreadHost): unknown {
  return class extends ThreadStream {
    constructor(options: Options) {
      super(host, options);
    }
  };
}

class ThreadStream extends EventEmitter {
  ready = false;
  closed = false;
  destroyed = false;
  writableEnded = false;
  writableFinished = false;
  writableErrored: unknown = null;
  readonly writableNeedDrain = false;
  readonly writableObjectMode = false;
  readonly #guest: Guest;
  readonly #isSync: boolean;
  readonly #port = new EventEmitter();
  /** The messages for the transport. As in a real port, they wait until it listens. */
  readonly #messages: unknown[] = [];
  /** Resolves when the transport is ready, or has failed. */
  readonly #started: Promise<void>;
  #destination: Destination | null = null;
  #pending: string[] = [];

  constructor(host: ThreadHost, options: Options) {
    super();
    this.#guest = host.guest;
    this.#isSync = options.sync === true;
    this.on('message', (message) => {
      this.#messages.push(structuredClone(message));
      setImmediate(() => this.#deliverMessages());
    });
    this.#port.on('newListener', () => setImmediate(() => this.#deliverMessages()));
    const onEarlyExit = (): void => this.#abandon();
    host.process.once('exit', onEarlyExit);
    const workerData = structuredClone(options.workerData);
    this.#started = this.#start(host, options.filename, workerData)
      .catch((error) => this.#fail(error))
      .finally(() => host.process.off('exit', onEarlyExit));
  }

  get writable(): boolean {
    return !this.destroyed && !this.writableEnded;
  }

  write(data: string | Buffer): boolean {
    if (!this.writable) {
      const error = new Error(this.destroyed ? 'the worker has exited' : 'the worker is ending');
      setImmediate(() => this.emit('error', error));
      return false;
    }
    this.#pending.push(String(data));
    if (this.closed) this.#abandon();
    else if (this.#isSync) this.#deliver();
    else if (this.#pending.length === 1) setImmediate(() => this.#deliver());
    return true;
  }

  flushSync(): void {
    this.#deliver();
  }

  flush(done: (error?: unknown) => void = () => undefined): void {
    if (this.destroyed) process.nextTick(done, new Error('the worker has exited'));
    else if (!this.ready) void this.#started.then(() => this.flush(done));
    else setImmediate(() => this.#flushDestination(done));
  }

  end(): void {
    if (!this.writable) return;
    this.writableEnded = true;
    if (this.ready) this.#endDestination();
    else this.once('ready', () => this.#endDestination());
  }

  /** There is no thread to keep alive. The transport's own timers and files keep the process alive. */
  ref(): void {}

  unref(): void {}

  async #start(host: ThreadHost, filename: string, data: object | undefined): Promise<void> {
    const postMessage = (message: unknown) => this.#onMessage(structuredClone(message));
    const parentPort = Object.assign(this.#port, { postMessage });
    const workerData = { filename, workerData: { $context: {}, ...data } };
    const path = filename.startsWith('file:') ? fileURLToPath(filename) : filename;
    const threads = { ...builtInModule('worker_threads'), isMainThread: false, threadId: 1 };
    const modules: ThreadModules = host.createThread({
      'node:fs': withImmediateWrites(),
      'node:worker_threads': { ...threads, parentPort, workerData },
      // pino hides its imports from bundlers in this package, which calls `import()` inside `eval`.
      'real-require': {
        realImport: (name: string) => modules.importFrom(path)(name),
        realRequire: (name: string) => modules.require(name),
      },
    });
    let create: unknown = await modules.importFrom(path)(path);
    // Compiled modules have their default export nested twice.
    for (let depth = 0; depth < 2 && typeof create === 'object'; depth++)
      create = Object(create).default;
    const destination = (await (create as AnyFunction)(workerData.workerData)) as Destination;
    destination.on('error', (error) => this.#fail(error));
    destination.on('close', () => this.#close());
    this.#destination = destination;
    this.#deliver();
    this.ready = true;
    this.emit('ready');
  }

  #deliver(): void {
    if (this.#destination === null || this.destroyed || this.#pending.length === 0) return;
    this.#destination.write(this.#pending.splice(0).join(''));
  }

  #flushDestination(done: (error?: unknown) => void): void {
    const destination = this.#destination as Destination;
    this.#deliver();
    if (destination.flush === undefined) {
      destination.flushSync?.();
      if (destination.writableNeedDrain) destination.once('drain', done);
      else done();
    } else if (destination.flush.length > 0) destination.flush(done);
    else void Promise.resolve(destination.flush()).then(() => done(), done);
  }

  #endDestination(): void {
    this.#deliver();
    this.#destination?.end();
    this.writableFinished = true;
    process.nextTick(() => this.emit('finish'));
  }

  #deliverMessages(): void {
    while (this.#messages.length > 0 && this.#port.listenerCount('message') > 0)
      this.#port.emit('message', this.#messages.shift());
  }

  #onMessage(message: unknown): void {
    const { code, name, args, err } = Object(message);
    if (code === 'EVENT') setImmediate(() => this.emit(name, ...[args].flat()));
    else if (code === 'ERROR') this.#fail(err);
    else if (code === 'WARNING') process.emitWarning(err);
  }

  /**
   * The process exits before the transport has started. The original would block until then, which one
   * thread cannot do, so the lines go to the program's log.
   */
  #abandon(): void {
    this.closed = true;
    for (const line of this.#pending.splice(0)) this.#guest.log(line.trimEnd());
  }

  #fail(error: unknown): void {
    if (this.destroyed) return;
    this.writableErrored = error;
    setImmediate(() => this.emit('error', error));
    this.#close();
  }

  #close(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.closed = true;
    setImmediate(() => this.emit('close'));
  }
}

/**
 * Returns `node:fs` with a `write` that completes before it returns. A real process waits for its transport
 * when it exits. Here no event follows the exit, so the last lines must be written within it.
 */
function withImmediateWrites(): object {
  const write = (...given: unknown[]): void => {
    const done = given.pop() as AnyFunction;
    let count: unknown;
    try {
      count = (fs.writeSync as AnyFunction)(...given);
    } catch (error) {
      process.nextTick(done, error);
      return;
    }
    done(null, count, given[1]);
  };
  return { ...builtInModule('fs'), write: Object.defineProperties(write, promisified()) };
}

/** The symbols of `fs.write`, which tell `util.promisify` how to name its results. */
function promisified(): PropertyDescriptorMap {
  const symbols = Object.getOwnPropertySymbols(fs.write);
  return Object.fromEntries(symbols.map((key) => [key, { value: Reflect.get(fs.write, key) }]));
}
