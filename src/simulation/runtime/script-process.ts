// `node SCRIPT` as a guest: with its own modules, global variables, `process`, standard streams and
// disk. Like a real process, it exits when it has nothing left to wait for.

import { Console } from 'node:console';
import { EventEmitter } from 'node:events';
import { constants } from 'node:os';
import realProcess from 'node:process';
import { Readable, Writable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import { inspect } from 'node:util';
import { DsysError } from '../../foundation/errors.ts';
import type { Disk } from '../files/disk.ts';
import type { FileObserver } from '../files/operation.ts';
import { redirectGlobal } from './globals.ts';
import { currentGuest, type ErrorEvent, Guest, type GuestOptions, outside } from './guest.ts';
import { Modules } from './modules.ts';
import { withoutOwnFrames } from './source-locations.ts';

export interface ScriptOptions
  extends Omit<GuestOptions, 'log' | 'onError' | 'onIdle' | 'globals'> {
  /** The real, absolute path of the script, and its arguments. */
  readonly argv: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** The exports of modules that it shares with its host, by the names under which it imports them. */
  readonly shared?: Readonly<Record<string, unknown>>;
  /** Without one, it is refused all files. */
  readonly disk?: Disk;
  readonly fileObserver?: FileObserver;
  readonly onStdout: (text: string) => void;
  readonly onStderr: (text: string) => void;
  /** The main module has been evaluated, including its top-level await. */
  readonly onLoaded?: () => void;
  /** It has ended by itself, and not by `guest.kill()`. */
  readonly onExit: (code: number) => void;
  /** Gets an error for which the script has no handler. Default: it prints the error and exits with 1. */
  readonly onError?: GuestOptions['onError'];
}

/** Not the listeners and streams of the real process, nor its channel to a test runner. */
const notInherited = /^(_|std|(send|channel|connected|disconnect|mainModule|exitCode)$)/;

function inheritedMembers(): object {
  const names = Object.keys(realProcess).filter(
    (name) => !notInherited.test(name) && !(name in EventEmitter.prototype),
  );
  return Object.fromEntries(names.map((name) => [name, Reflect.get(realProcess, name)]));
}

const ownObjects = new WeakMap<Guest, { process: object; console: object }>();

function ownObjectsNow(): object | undefined {
  const guest = currentGuest();
  return guest && ownObjects.get(guest);
}

const otherRuntimes = ['Deno', 'Bun'];
/** The exit code of Node.js for a top-level await that can never end. */
const unsettledAwait = 13;

export class ScriptProcess {
  readonly guest: Guest;
  readonly #options: ScriptOptions;
  readonly #process: EventEmitter & { exitCode?: number | string } = new EventEmitter();
  readonly #stdin = new Readable({ read: () => undefined });
  readonly #modules: Modules;
  #isLoaded = false;
  #isExiting = false;

  constructor(options: ScriptOptions) {
    const { argv, disk, fileObserver, shared } = options;
    this.#options = options;
    this.guest = new Guest({
      ...options,
      log: (line) => options.onStderr(`${line}\n`),
      onError: (error, event) => this.#onError(error, event),
      globals: new Map(),
      onIdle: () => this.#onIdle(),
    });
    const [stdout, stderr] = [this.#output(1, options.onStdout), this.#output(2, options.onStderr)];
    const process = Object.assign(this.#process, inheritedMembers(), this.#ownMembers(), {
      stdout,
      stderr,
    });
    const console = Object.assign(
      new Console({ stdout, stderr, ignoreErrors: false, colorMode: false }),
      { Console },
    );
    ownObjects.set(this.guest, { process, console });
    for (const name of ['process', 'console']) redirectGlobal(name, ownObjectsNow);
    const print = { 1: stdout.write.bind(stdout), 2: stderr.write.bind(stderr) };
    disk?.mount(this.guest, fileObserver, (fd, data) => print[fd](Buffer.from(data)));
    this.#modules = new Modules(this.guest, argv[0] ?? '', {
      ...shared,
      'node:process': process,
      'node:console': console,
    });
    // Its standard input never ends, so a process that has begun to read it stays alive.
    this.#stdin._read = () => {
      this.guest.hold();
      this.#stdin._read = () => undefined;
    };
    this.guest.after(0, () => void this.#load().catch((error) => this.guest.fail(error)));
  }

  /** To its standard input. */
  write(text: string): void {
    this.guest.after(0, () => this.#stdin.push(text));
  }

  /** Without a listener for the signal, it exits with 128 plus the number of the signal. */
  signal(name: NodeJS.Signals): void {
    const number = constants.signals[name];
    this.guest.after(0, () => {
      if (name === 'SIGKILL' || !this.#process.emit(name, name, number)) this.#end(128 + number);
    });
  }

  async #load(): Promise<void> {
    await this.#modules.runMain();
    this.#isLoaded = true;
    if (this.guest.isAlive) outside(() => this.#options.onLoaded?.());
  }

  #ownMembers(): object {
    const { argv, env, random } = this.#options;
    const pid = random.between(1000, 4_000_000);
    return {
      [Symbol.toStringTag]: 'process',
      argv: [realProcess.execPath, ...argv],
      execArgv: [],
      env: { ...env },
      pid,
      ppid: 1,
      stdin: Object.assign(this.#stdin, { fd: 0 }),
      getBuiltinModule: (name: string) => this.#modules.builtin(name),
      emitWarning: (warning: unknown) => this.guest.log(`Warning: ${warning}`),
      chdir: (): never => {
        throw this.guest.refuse('process.chdir', 'use absolute paths');
      },
      exit: (code?: number): never => {
        this.#exit(code);
        throw new Error('the process has ended');
      },
      kill: (target: number, signal: NodeJS.Signals | 0 = 'SIGTERM'): true => {
        if (target !== pid) return realProcess.kill(target, signal);
        if (signal !== 0) this.signal(signal);
        return true;
      },
    };
  }

  #output(fd: number, onText: (text: string) => void): Writable {
    const decoder = new StringDecoder();
    const write = (chunk: string | Buffer, _: unknown, done: () => void): void => {
      if (this.guest.isAlive) outside(() => onText(decoder.write(chunk)));
      done();
    };
    return Object.assign(new Writable({ decodeStrings: false, write }), { fd });
  }

  /** A listener of `beforeExit` can start more work, also from a promise. */
  #onIdle(): void {
    this.#process.emit('beforeExit', Number(this.#process.exitCode ?? 0));
    this.guest.after(0, () => {
      if (!this.guest.isHeld) this.#exit(this.#isLoaded ? undefined : unsettledAwait);
    });
  }

  #onError(error: unknown, event: ErrorEvent): void {
    const heard = [event, 'uncaughtException'].find(
      (name) => this.#process.listenerCount(name) > 0,
    );
    if (heard === undefined) this.#die(error, event);
    else
      this.guest.after(0, () => {
        // The handler has dealt with an error of the main module too.
        this.#isLoaded = true;
        try {
          this.#process.emit(heard, error, event);
        } catch (another) {
          outside(() => this.#die(another, 'uncaughtException'));
        }
      });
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
    if (!this.#isExiting) {
      this.#isExiting = true;
      this.guest.attempt(() => process.emit('exit', Number(process.exitCode ?? 0)));
    }
    this.#end(Number(process.exitCode ?? 0));
  }

  #end(code: number): void {
    if (!this.guest.isAlive) return;
    this.guest.kill();
    outside(() => this.#options.onExit(code));
  }
}
