// One worker as the search sees it: a test runner in a process group of its own, and the socket to the call
// of `simulate` in it. If the worker ends or falls silent, its current and all later plans are rejected.

import { type ChildProcess, spawn } from 'node:child_process';
import { createServer, type Server, type Socket } from 'node:net';
import { stripVTControlCharacters } from 'node:util';
import { DsysError, quoted } from '../../../foundation/errors.ts';
import { keepOutputTail } from '../../../foundation/output-tail.ts';
import {
  clearInterval,
  clearTimeout,
  setInterval,
  setTimeout,
} from '../../../foundation/real-time.ts';
import type { ProgramPlan } from '../plans/search-run.ts';
import { hasTestRunner } from '../test-runner.ts';
import {
  heartbeatMs,
  onMessages,
  type SentResult,
  send,
  socketVariable,
  type WorkerMessage,
} from './protocol.ts';

export interface WorkerLaunch {
  readonly command: readonly string[];
  readonly directory: string;
  readonly socketPath: string;
  /** How many heartbeats a worker may miss, before and after it has reached its call of `simulate`. */
  readonly patience: (hasConnected: boolean) => number;
}

/**
 * Kills its process group when the command ends, or when its own input is closed. That happens however the
 * search's process ends, and works even if a worker is in an endless loop.
 */
const supervisor = '("$@" </dev/null; echo "(exit code $?)"; kill -9 0) & read -r _; kill -9 0';
/** A worker repeats what the test has done since then, including any change of a variable. */
const { NODE_TEST_CONTEXT, ...startEnvironment } = process.env;
const outputLengthMax = 10_000;
const outputLines = 12;
/** How long a worker may take to run the `after` hooks of its test file, before it is killed. */
const cleanupMsMax = 10_000;

export class WorkerProcess {
  readonly #launch: WorkerLaunch;
  readonly #server: Server;
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  readonly #output: () => string;
  readonly #clock: NodeJS.Timeout;
  #socket: Socket | null = null;
  #job: { plan: ProgramPlan; resolve(run: SentResult): void; reject(error: Error): void } | null =
    null;
  #failure: DsysError | null = null;
  /** Counting ticks instead of reading the clock ignores the time for which this process was suspended. */
  #missedHeartbeats = 0;

  constructor(launch: WorkerLaunch) {
    this.#launch = launch;
    this.#server = createServer((socket) => this.#onConnection(socket)).listen(launch.socketPath);
    this.#server.on('error', (error) => this.#fail(`cannot be reached (${error.message})`));
    this.#child = spawn('/bin/sh', ['-c', supervisor, 'dsys', ...launch.command], {
      cwd: launch.directory,
      env: { ...startEnvironment, [socketVariable]: launch.socketPath },
      detached: true,
    });
    this.#output = keepOutputTail(this.#child, outputLengthMax);
    this.#child.stdin?.on('error', () => undefined);
    this.#ended = new Promise((resolve) => this.#child.on('exit', resolve).on('error', resolve));
    this.#child.on('close', () => this.#fail('has ended'));
    this.#clock = setInterval(() => this.#onTick(), heartbeatMs);
  }

  run(plan: ProgramPlan): Promise<SentResult> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#job = { plan, resolve, reject };
      if (this.#socket !== null) send(this.#socket, plan);
    });
  }

  async close(): Promise<void> {
    clearInterval(this.#clock);
    this.#server.close();
    this.#socket?.destroy();
    const kill = () => this.#child.stdin?.destroy();
    const deadline = setTimeout(kill, this.#failure === null && hasTestRunner() ? cleanupMsMax : 0);
    await this.#ended;
    clearTimeout(deadline);
    // A process that has left the group could keep these open, and with them this process alive.
    for (const stream of this.#child.stdio) stream?.destroy();
  }

  #onConnection(socket: Socket): void {
    // A test runner may run the file once for each of several projects.
    if (this.#socket !== null) return void socket.destroy();
    this.#socket = socket;
    this.#missedHeartbeats = 0;
    onMessages<WorkerMessage>(socket, (message) => {
      this.#missedHeartbeats = 0;
      if ('isAlive' in message) return;
      const job = this.#job;
      this.#job = null;
      if ('run' in message) job?.resolve(message.run);
      else job?.reject(new DsysError(message.error));
    });
    if (this.#job !== null) send(socket, this.#job.plan);
  }

  #onTick(): void {
    const hasConnected = this.#socket !== null;
    this.#missedHeartbeats += 1;
    // A test runner can outlive the process that runs the test. Wait a little for it to print the reason.
    if (this.#socket?.destroyed && this.#missedHeartbeats > 2) this.#fail('has ended');
    else if (this.#missedHeartbeats > this.#launch.patience(hasConnected))
      this.#fail(
        `has been silent for ${Math.round((this.#missedHeartbeats * heartbeatMs) / 1000)} s`,
      );
  }

  #fail(what: string): void {
    this.#failure ??= this.#socket === null ? this.#notStarted(what) : this.#lost(what);
    this.#job?.reject(this.#failure);
  }

  #notStarted(what: string): DsysError {
    const command = `$ ${this.#launch.command.map(quoted).join(' ')}`;
    return new DsysError({
      code: 'program-failed',
      message: [
        `a worker ${what} before it reached this call of simulate`,
        command,
        ...this.#lastLines(),
      ].join('\n  '),
      hint: 'make sure that several processes can run the code before the call, or set workers: 1',
    });
  }

  #lost(what: string): DsysError {
    const seed = this.#job?.plan.seed;
    const when = seed === undefined ? 'between two runs' : `while it ran seed ${seed}`;
    return new DsysError({
      code: 'program-failed',
      message: [`a worker ${what} ${when}`, ...this.#lastLines()].join('\n  '),
      hint: 'look for an endless loop or a lack of memory; to debug it, run that seed with workers: 1',
      details: seed === undefined ? {} : { seed: Number(seed) },
    });
  }

  #lastLines(): readonly string[] {
    return stripVTControlCharacters(this.#output()).split('\n').filter(Boolean).slice(-outputLines);
  }
}
