// Distributes jobs over worker processes that run this same command line. Each worker reads one job
// per line from stdin and writes one JSON line per result to stdout; an idle worker gets the next
// job. Workers exit with this process.

import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setFlagsFromString } from 'node:v8';
import { DsysError, exitCodes } from '../../../foundation/errors.ts';
import { packageRoot } from '../../../foundation/package.ts';
import { type LineProcess, startLineProcess } from './child-process.ts';

export function defaultWorkerCount(): number {
  return availableParallelism();
}

/**
 * For work that is spread over thousands of functions. V8 would spend a third of the processor time on
 * compiling them into each other, and with a worker on every core, no core is free for that.
 */
export function limitInlining(): void {
  setFlagsFromString('--max-inlined-bytecode-size-cumulative=200');
}

/** The worker's side. */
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

export class ProcessPool {
  readonly #workers: LineProcess[] = [];
  readonly #idle: Worker[] = [];
  readonly #waiting: ((worker: Worker) => void)[] = [];

  /** `args`: the arguments of `dsys` in each worker. */
  async start(args: readonly string[], size: number): Promise<void> {
    while (this.#workers.length < size) {
      const child = await startWorker(args);
      this.#workers.push(child);
      this.#idle.push({ child, results: child.lines[Symbol.asyncIterator]() });
    }
  }

  /** Waits for an idle worker. Rejects if that one dies, which then gets no further job. */
  async run(job: string): Promise<unknown> {
    const worker =
      this.#idle.pop() ?? (await new Promise<Worker>((resolve) => this.#waiting.push(resolve)));
    worker.child.send(job);
    const { value, done } = await worker.results.next();
    if (done === true) throw await died(worker.child, job);
    const next = this.#waiting.shift();
    if (next === undefined) this.#idle.push(worker);
    else next(worker);
    return JSON.parse(value);
  }

  async close(): Promise<void> {
    this.#waiting.length = 0;
    for (const worker of this.#workers) worker.kill();
    await Promise.all(this.#workers.map(({ ended }) => ended));
  }
}

interface Worker {
  readonly child: LineProcess;
  readonly results: AsyncIterator<string>;
}

function startWorker(args: readonly string[]): Promise<LineProcess> {
  const entry = join(packageRoot(), 'bin', 'dsys.js');
  return startLineProcess([entry, ...args]);
}

/** Runs this command line once, with --json. */
export async function runDsys(
  args: readonly string[],
): Promise<{ readonly exitCode: number; readonly json: unknown }> {
  const child = await startWorker([...args, '--json']);
  const lines: string[] = [];
  for await (const line of child.lines) lines.push(line);
  const { exitCode, stderrTail } = await child.ended;
  const output = lines.join('\n');
  return {
    exitCode: exitCode ?? exitCodes.bug,
    json: output === '' ? stderrTail : JSON.parse(output),
  };
}

async function died(worker: LineProcess, job: string): Promise<DsysError> {
  const { exitCode, signal, stderrTail } = await worker.ended;
  const how = signal === null ? `exit code ${exitCode ?? 'unknown'}` : signal;
  return new DsysError({
    code: 'internal',
    message: `a worker process exited (${how}) while running ${job}: ${stderrTail || 'no output'}`,
    hint: 'run it alone; if it fails the same way, please report it',
    details: { job, exitCode, signal },
  });
}
