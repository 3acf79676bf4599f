// A worker of a pool that is a Node.js process, and both ends of its protocol: it reads one job per line from
// its standard input, and writes one line of JSON for each result. It exits when its input is closed, so it
// cannot outlive its parent.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setFlagsFromString } from 'node:v8';
import { DsysError } from '../../foundation/errors.ts';
import { keepOutputTail } from '../../foundation/output-tail.ts';
import { ownEnvironment } from '../../foundation/package.ts';
import type { PoolWorker } from './worker-pool.ts';

const stderrTailMax = 400;

export class ProcessWorker<Result> implements PoolWorker<string, Result> {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #results: AsyncIterator<string>;
  readonly #ended: Promise<void>;
  readonly #stderrTail: () => string;

  /** Starts Node.js with these arguments. */
  constructor(args: readonly string[]) {
    const child = spawn(process.execPath, args, { env: ownEnvironment() });
    this.#stderrTail = keepOutputTail(child, stderrTailMax, [child.stderr]);
    // Ignore EPIPE, because the exit status explains the failure better.
    child.stdin.on('error', () => child.stdin.destroy());
    this.#child = child;
    this.#results = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    this.#ended = new Promise((resolve) => child.once('close', () => resolve()));
  }

  async run(job: string): Promise<Result> {
    this.#child.stdin.write(`${job}\n`);
    const { value, done } = await this.#results.next();
    if (done !== true) return JSON.parse(value);
    await this.#ended;
    const { exitCode, signalCode: signal } = this.#child;
    const how = signal ?? `exit code ${exitCode ?? 'unknown'}`;
    const output = this.#stderrTail().trim() || 'no output';
    throw new DsysError({
      code: 'internal',
      message: `a worker process exited (${how}) while running ${job}: ${output}`,
      hint: 'run it alone; if it fails the same way, please report it',
      details: { job, exitCode, signal },
    });
  }

  async close(): Promise<void> {
    // Use SIGKILL: the worker has nothing to clean up, and a busy event loop would not handle SIGTERM.
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
}

/** The standard input of a worker process, as a stream of jobs. */
interface WorkerInput {
  readonly jobs: AsyncIterable<string>;
  /** True if the parent has closed the input and no longer waits for results. */
  readonly isClosed: boolean;
}

export function workerInput(): WorkerInput {
  const jobs = createInterface({ input: process.stdin });
  const input = { jobs, isClosed: false };
  jobs.once('close', () => {
    input.isClosed = true;
  });
  return input;
}

/**
 * Makes V8 inline less. A simulation runs thousands of different functions, and V8 would spend a third of the
 * processor time on inlining them. No idle core could do that work, because each runs a worker.
 */
export function limitInlining(): void {
  setFlagsFromString('--max-inlined-bytecode-size-cumulative=200');
}
