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

interface WorkersOptions {
  /** Arguments of `dsys` in each worker. */
  readonly args: readonly string[];
  readonly workers: number;
  readonly jobs: readonly string[];
  /** Called in the order in which jobs finish. */
  readonly onAnswer: (answer: unknown, job: string) => void;
}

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

/** Resolves when every job is done. If a worker dies, stops the others and rejects. */
export async function runWorkers(options: WorkersOptions): Promise<void> {
  const waiting = [...options.jobs].reverse();
  const workers: LineProcess[] = [];
  const count = Math.min(options.workers, options.jobs.length);
  try {
    for (let worker = 0; worker < count; worker++) workers.push(await startWorker(options.args));
    await Promise.all(workers.map((worker) => serve(worker, waiting, options)));
  } finally {
    for (const worker of workers) worker.kill();
    await Promise.all(workers.map(({ ended }) => ended));
  }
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

async function serve(
  worker: LineProcess,
  waiting: string[],
  { onAnswer }: WorkersOptions,
): Promise<void> {
  const answers = worker.lines[Symbol.asyncIterator]();
  for (let job = waiting.pop(); job !== undefined; job = waiting.pop()) {
    worker.send(job);
    const { value, done } = await answers.next();
    if (done === true) throw await died(worker, job);
    onAnswer(JSON.parse(value) as unknown, job);
  }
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
