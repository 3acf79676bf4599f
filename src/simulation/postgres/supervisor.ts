// Controls the process that starts and stops the server. That process is PostgreSQL's own program, which
// lockstep.c holds before its main function. It kills the server and ends when its standard input is closed.

import type { ChildProcess } from 'node:child_process';
import { DsysError } from '../../foundation/errors.ts';
import { clearInterval, setInterval } from '../../foundation/real-time.ts';

/** The commands of `supervise` in lockstep.c. Each one first stops the previous server. */
const commands = { setup: 's', run: 'r', shutDown: 'f', kill: 'k' } as const;

const logLengthMax = 4000;
const logLinesShown = 5;
const crashLogSeconds = 10;
/** How long the server may do nothing before it counts as stuck. This is far above any normal wait. */
const stuckSeconds = 120;

export class Supervisor {
  readonly #child: ChildProcess;
  /** What the current server has logged, or its end. */
  #log = '';
  /** True from a command until the supervisor has stopped the previous server. */
  #isBusy = false;
  #hasEnded = false;
  readonly #waiters = new Set<() => void>();

  constructor(child: ChildProcess) {
    this.#child = child;
    const end = (): void => {
      this.#hasEnded = true;
      this.#wake();
    };
    child.on('close', end).on('error', (error) => this.#onLog(`FATAL:  ${error.message}`));
    child.stdin?.on('error', end);
    child.stderr?.setEncoding('utf8').on('data', (text) => this.#onLog(text));
  }

  /** Starts a server, for a run from the snapshot. Resolves when it accepts connections. */
  async start(mode: 'setup' | 'run'): Promise<void> {
    await this.#send(commands[mode]);
    const isReady = () => this.#log.includes('ready to accept connections');
    await this.#until(() => isReady() || /(FATAL|PANIC): /.test(this.#log));
    if (!isReady()) throw this.#failure('has not started');
  }

  /** Resolves when all processes of the server have ended. `shutDown` lets it save its data first. */
  stop(how: 'shutDown' | 'kill'): Promise<void> {
    return this.#send(commands[how]);
  }

  /** Waits until the server has logged why one of its processes has ended, and returns that reason. */
  async explainCrash(): Promise<string> {
    const find = () => /\(PID \d+\) ((?:was terminated|exited) .*)\n/.exec(this.#log)?.[1];
    await this.#until(() => find() !== undefined, crashLogSeconds).catch(() => undefined);
    return find() ?? 'ended unexpectedly';
  }

  close(): void {
    this.#child.stdin?.end();
    // A server that has started without lockstep.c does not read its input.
    if (this.#isUnsupervised) this.#child.kill('SIGQUIT');
  }

  get #isUnsupervised(): boolean {
    return this.#log.includes('cannot be preloaded');
  }

  #send(command: string): Promise<void> {
    this.#isBusy = true;
    this.#child.stdin?.write(command);
    return this.#until(() => !this.#isBusy);
  }

  #onLog(text: string): void {
    const confirmedAt = text.indexOf('\0');
    if (confirmedAt >= 0) this.#isBusy = false;
    const log = confirmedAt >= 0 ? text.slice(confirmedAt + 1) : this.#log + text;
    this.#log = log.slice(-logLengthMax);
    this.#wake();
  }

  #wake(): void {
    for (const waiter of this.#waiters) waiter();
  }

  #until(isDone: () => boolean, secondsMax = stuckSeconds): Promise<void> {
    return new Promise((resolve, reject) => {
      let seconds = 0;
      const check = (): void => {
        if (this.#isUnsupervised) reject(notPreloaded());
        else if (isDone()) resolve();
        else if (this.#hasEnded) reject(this.#failure('has ended'));
        else if (seconds >= secondsMax) reject(this.#failure('does not respond'));
        else return;
        clearInterval(timer);
        this.#waiters.delete(check);
      };
      // Count ticks instead of reading the clock, so that a stop in a debugger counts as one second.
      const timer = setInterval(() => {
        seconds += 1;
        check();
      }, 1000);
      this.#waiters.add(check);
      check();
    });
  }

  #failure(what: string): DsysError {
    const lines = this.#log.trim().split('\n').filter(Boolean).slice(-logLinesShown);
    return new DsysError({
      code: 'start-failed',
      message: [`PostgreSQL ${what}`, ...lines].join('\n  '),
      hint: 'check that TMPDIR has free space, and that the setup adds no tablespace, link or bad setting',
    });
  }
}

function notPreloaded(): DsysError {
  return new DsysError({
    code: 'not-simulated',
    message: 'PostgreSQL cannot load the library that makes it deterministic',
    hint: 'set TMPDIR to a directory that is not mounted with noexec',
  });
}
