// `node SCRIPT` as a guest: with its own modules, global variables, `process`, standard streams and
// directory.

import { Console } from 'node:console';
import { EventEmitter } from 'node:events';
import realProcess from 'node:process';
import { Readable, Writable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import { inspect } from 'node:util';
import { DsysError } from '../../foundation/errors.ts';
import type { Directory } from './directory.ts';
import type { Globals } from './globals.ts';
import { type ErrorEvent, Guest, type GuestOptions, outside } from './guest.ts';
import { Modules } from './modules.ts';
import { withoutOwnFrames } from './source-locations.ts';

interface ScriptOptions extends Omit<GuestOptions, 'log' | 'onError'> {
  /** The path of the script, and its arguments. */
  readonly argv: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly directory: Directory;
  readonly globals: Globals;
  readonly onStdout: (text: string) => void;
  readonly onStderr: (text: string) => void;
  readonly onExit: (code: number) => void;
}

/** What all processes share. Members that begin with `_` hold the listeners of the real one. */
function inheritedMembers(): object {
  const names = Object.keys(realProcess).filter((name) => !/^(_|std)/.test(name));
  return Object.fromEntries(names.map((name) => [name, Reflect.get(realProcess, name)]));
}

const otherRuntimes = ['Deno', 'Bun'];

export class ScriptProcess {
  readonly guest: Guest;
  readonly #options: ScriptOptions;
  readonly #process = new EventEmitter();
  readonly #stdin = new Readable({ read: () => undefined });

  constructor(options: ScriptOptions) {
    const { argv, directory, globals, onTurn } = options;
    this.#options = options;
    this.guest = new Guest({
      ...options,
      log: (line) => options.onStderr(`${line}\n`),
      onError: (error, event) => this.#onError(error, event),
      onTurn: () => {
        globals.enter(scope);
        onTurn?.();
      },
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
    const scope = { process, console, variables: new Map() };
    const fs = directory.moduleFor(this.guest, [stdout, stderr]);
    const modules = new Modules(this.guest, argv[0] ?? '', {
      'node:process': process,
      'node:console': console,
      'node:fs': fs,
      'node:fs/promises': fs.promises,
    });
    this.guest.after(0, () => void modules.runMain().catch((error) => this.guest.fail(error)));
  }

  /** To its standard input. */
  write(text: string): void {
    this.guest.after(0, () => this.#stdin.push(text));
  }

  #ownMembers(): object {
    const { argv, env, random } = this.#options;
    const exit = (code = 0): never => {
      this.#exit(code);
      throw new Error('the process has ended');
    };
    return {
      [Symbol.toStringTag]: 'process',
      argv: [realProcess.execPath, ...argv],
      execArgv: [],
      env: { ...env },
      pid: random.between(1000, 4_000_000),
      ppid: 1,
      stdin: Object.assign(this.#stdin, { fd: 0 }),
      exit,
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

  #onError(error: unknown, event: ErrorEvent): void {
    const heard = [event, 'uncaughtException'].find(
      (name) => this.#process.listenerCount(name) > 0,
    );
    if (heard === undefined) this.#die(error);
    else
      this.guest.after(0, () => {
        try {
          this.#process.emit(heard, error);
        } catch (another) {
          this.#die(another);
        }
      });
  }

  #die(error: unknown): void {
    const runtime = otherRuntimes.find(
      (name) => Object(error).message === `${name} is not defined`,
    );
    if (runtime !== undefined && this.guest.isAlive) {
      const message = `the program uses ${runtime}, and only Node.js can be simulated`;
      const hint = `leave out --simulate, and start the program with ${runtime.toLowerCase()}`;
      outside(() => this.#options.onRefusal(new DsysError({ code: 'unsupported', message, hint })));
    }
    if (this.guest.isAlive) this.#options.onStderr(`${withoutOwnFrames(inspect(error))}\n`);
    this.#exit(1);
  }

  #exit(code: number): void {
    if (!this.guest.isAlive) return;
    this.guest.kill();
    outside(() => this.#options.onExit(code));
  }
}
