// `node SCRIPT` as a guest: with its own modules, global variables, `process`, standard streams and
// disk. Like a real process, it exits when it has nothing left to wait for.

import { AsyncLocalStorage } from 'node:async_hooks';
import { Console } from 'node:console';
import { constants } from 'node:os';
import { Readable, Writable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import { inspect } from 'node:util';
import { DsysError } from '../../../foundation/errors.ts';
import type { FileObserver } from '../../../verification/trace/file-operation.ts';
import type { Disk } from '../../files/disk.ts';
import { type GlobalVariables, redirectGlobal } from '../../guest/globals.ts';
import { type ErrorEvent, Guest, type GuestOptions, outside } from '../../guest/guest.ts';
import { withoutOwnFrames } from '../../guest/source-locations.ts';
import { setTimeZone } from '../../guest/time-zone.ts';
import { Modules } from '../modules/modules.ts';
import { createEnvironment } from './environment.ts';
import { asException, rejectedPromise } from './events.ts';
import { captureCallbackOf, createProcess } from './process.ts';
import { undoChangesAtEnd } from './shared-objects.ts';
import { ownerOfGlobal, setOwnObjects } from './state.ts';

export interface ScriptOptions
  extends Omit<GuestOptions, 'log' | 'onError' | 'onIdle' | 'globals'> {
  /** The real, absolute path of the script, and its arguments. */
  readonly argv: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** Default: a random one. */
  readonly pid?: number;
  /** The exports of modules that it shares with its host, by the names under which it imports them. */
  readonly shared?: Readonly<Record<string, unknown>>;
  /** The program's disk. Without one, all file access is refused. */
  readonly disk?: Disk;
  readonly fileObserver?: FileObserver;
  readonly onStdout: (text: string) => void;
  readonly onStderr: (text: string) => void;
  /** The main module has been evaluated, including its top-level await. */
  readonly onLoaded?: () => void;
  /** Called when the script calls `process.exit` with a code, or sets `process.exitCode`. */
  readonly onExitCode?: () => void;
  /** Called when the script exits by itself, but not after `guest.kill()`. */
  readonly onExit: (code: number) => void;
  /** Gets an error for which the script has no handler. Default: it prints the error and exits with 1. */
  readonly onError?: GuestOptions['onError'];
}

const otherRuntimes = ['Deno', 'Bun'];
/** The exit code of Node.js for a top-level await that can never end. */
export const unsettledAwait = 13;

export class ScriptProcess {
  readonly guest: Guest;
  readonly #options: ScriptOptions;
  readonly #process: NodeJS.Process & NodeJS.EventEmitter;
  readonly #globals: GlobalVariables = new Map();
  readonly #stdin = new Readable({ read: () => undefined });
  readonly #modules: Modules;
  /** Runs `work` as code of the program within the current event, even if it is called outside the guest. */
  #inside = (work: () => void): void => work();
  #isLoaded = false;
  #isExiting = false;
  /** True while an uncaught error is ending the process, which its `exit` listeners cannot prevent. */
  #isDying = false;

  constructor(options: ScriptOptions) {
    const { disk, fileObserver, shared } = options;
    this.#options = options;
    this.guest = new Guest({
      ...options,
      log: (line) => options.onStderr(`${line}\n`),
      onError: (error, event) => this.#onError(error, event),
      globals: this.#globals,
      onIdle: () => this.#onIdle(),
    });
    const stdout = this.#output(1, options.onStdout);
    const stderr = this.#output(2, options.onStderr);
    const process = this.#createProcess(stdout, stderr);
    this.#process = process;
    const console = Object.assign(
      new Console({ stdout, stderr, ignoreErrors: false, colorMode: false }),
      { Console },
    );
    setOwnObjects(this.guest, { process, console });
    for (const name of ['process', 'console'] as const)
      redirectGlobal(name, () => ownerOfGlobal(name));
    undoChangesAtEnd(this.guest);
    const print = { 1: stdout.write.bind(stdout), 2: stderr.write.bind(stderr) };
    disk?.mount(this.guest, fileObserver, (fd, data) => print[fd](Buffer.from(data)));
    this.#modules = new Modules(this.guest, process, { ...shared, 'node:console': console });
    // The standard input never ends, so a process that has begun to read it stays alive.
    this.#stdin._read = () => {
      this.guest.hold();
      this.#stdin._read = () => undefined;
    };
    this.guest.after(0, () => void this.#load().catch((error) => this.guest.fail(error)));
  }

  /** Writes to the script's standard input. */
  write(text: string): void {
    this.guest.after(0, () => this.#stdin.push(text));
  }

  /** Delivers a signal. Without a listener for it, the script exits with 128 plus the signal number. */
  signal(name: NodeJS.Signals): void {
    const number = constants.signals[name];
    this.guest.after(0, () => {
      if (name === 'SIGKILL' || !this.#process.emit(name, name, number)) this.#end(128 + number);
    });
  }

  async #load(): Promise<void> {
    this.#inside = AsyncLocalStorage.snapshot();
    this.#setTimeZone(this.#process.env.TZ);
    await this.#modules.runMain();
    this.#isLoaded = true;
    if (this.guest.isAlive) outside(() => this.#options.onLoaded?.());
  }

  #createProcess(stdout: Writable, stderr: Writable): NodeJS.Process {
    const { argv, env, random } = this.#options;
    return createProcess({
      argv,
      stdout,
      stderr,
      env: createEnvironment(env, (zone) => this.#setTimeZone(zone)),
      pid: this.#options.pid ?? random.between(1000, 4_000_000),
      stdin: Object.assign(this.#stdin, { fd: 0 }),
      getBuiltinModule: (name) => this.#modules.builtin(name),
      exit: () => this.#exit(undefined),
      end: (code) => this.#end(code),
      onExitCode: () => this.#options.onExitCode?.(),
      signal: (name) => this.signal(name),
    });
  }

  #setTimeZone(zone: string | undefined): void {
    if (setTimeZone(this.#globals, zone)) return;
    const hint = 'set TZ for the whole test instead, because a worker cannot change its time zone';
    throw this.guest.refuse(`the variable TZ=${zone} of a single program`, hint);
  }

  #output(fd: number, onText: (text: string) => void): Writable {
    const decoder = new StringDecoder();
    const write = (chunk: string | Buffer, _: unknown, done: () => void): void => {
      if (this.guest.isAlive) outside(() => onText(decoder.write(chunk)));
      done();
    };
    return Object.assign(new Writable({ decodeStrings: false, write }), { fd });
  }

  /** A listener of `beforeExit` can start more work, even from a promise. */
  #onIdle(): void {
    this.#process.emit('beforeExit', Number(this.#process.exitCode ?? 0));
    this.guest.after(0, () => {
      if (!this.guest.isHeld) this.#exit(this.#isLoaded ? undefined : unsettledAwait);
    });
  }

  #onError(error: unknown, event: ErrorEvent): void {
    this.#inside(() => {
      try {
        if (this.#callHandlers(error, event)) {
          // A handler has dealt with the error, so the main module counts as loaded even if it threw.
          this.#isLoaded = true;
          return;
        }
        this.#notifyOfDeath();
        outside(() => this.#die(error, event));
      } catch (another) {
        outside(() => this.#die(another, 'uncaughtException'));
      }
    });
  }

  /** Passes an uncaught error to the script's handlers. Returns false if it has none for this error. */
  #callHandlers(error: unknown, event: ErrorEvent): boolean {
    const process = this.#process;
    const promise = rejectedPromise(this.guest);
    if (event === 'unhandledRejection' && process.listenerCount(event) > 0) {
      this.guest.attempt(() => process.emit(event, error, promise));
      return true;
    }
    const exception = event === 'unhandledRejection' ? asException(error) : error;
    process.emit('uncaughtExceptionMonitor', exception, event);
    const capture = captureCallbackOf(process);
    capture?.(exception);
    return capture !== undefined || process.emit('uncaughtException', exception, event);
  }

  /** Node.js emits `exit` after an uncaught error too, and ignores the errors of those listeners. */
  #notifyOfDeath(): void {
    this.#process.exitCode = 1;
    if (this.#isExiting) return;
    this.#isDying = true;
    try {
      this.#emitExit();
    } catch (error) {
      if (this.guest.isAlive) this.guest.log(withoutOwnFrames(inspect(error)));
    }
    this.#isDying = false;
  }

  #die(error: unknown, event: ErrorEvent): void {
    const { onError, onRefusal, onStderr } = this.#options;
    if (!this.guest.isAlive) return;
    const runtime = otherRuntimes.find(
      (name) => Object(error).message === `${name} is not defined`,
    );
    if (runtime !== undefined) {
      const message = `the program uses ${runtime}, and only Node.js can be simulated`;
      const hint = `leave out --simulate, and start the program with ${runtime.toLowerCase()}`;
      onRefusal(new DsysError({ code: 'unsupported', message, hint }));
    }
    if (onError !== undefined) onError(error, event);
    else {
      onStderr(`${withoutOwnFrames(inspect(error))}\n`);
      this.#end(1);
    }
  }

  #exit(code: number | undefined): void {
    const process = this.#process;
    if (code !== undefined) process.exitCode = code;
    if (!this.#isExiting) this.guest.attempt(() => this.#emitExit());
    this.#end(Number(process.exitCode ?? 0));
  }

  #emitExit(): void {
    this.#isExiting = true;
    Reflect.set(this.#process, '_exiting', true);
    this.#process.emit('exit', Number(this.#process.exitCode ?? 0));
  }

  #end(code: number): void {
    if (!this.guest.isAlive || this.#isDying) return;
    this.guest.kill();
    outside(() => this.#options.onExit(code));
  }
}
