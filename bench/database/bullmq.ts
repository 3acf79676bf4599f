// Queues of bullmq on a Redis server. The package is installed into a temporary directory, because dsys does
// not depend on it.

import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';

const packages = ['bullmq@6.9.0', 'ioredis@6'];

interface Job {
  readonly name: string;
  readonly data: { readonly number: number; readonly text: string };
  readonly opts?: { readonly delay: number };
}

interface Queue {
  add(name: string, data: Job['data']): Promise<unknown>;
  addBulk(jobs: readonly Job[]): Promise<unknown>;
  obliterate(): Promise<void>;
  close(): Promise<void>;
}

interface Worker {
  on(event: 'completed', listener: (job: Job) => void): void;
  on(event: 'error', listener: (error: Error) => void): void;
  close(): Promise<void>;
}

export interface Bullmq {
  readonly Queue: new (name: string, options: object) => Queue;
  readonly Worker: new (name: string, work: () => Promise<void>, options: object) => Worker;
}

export async function installBullmq(directory: string): Promise<Bullmq> {
  const flags = ['--prefix', directory, '--ignore-scripts', '--no-audit', '--prefer-offline'];
  await promisify(execFile)('npm', ['install', ...flags, ...packages]);
  return createRequire(join(directory, 'index.js'))('bullmq');
}

export interface QueueRun {
  readonly name: string;
  readonly port: number;
  readonly jobs: number;
  /** Set: the jobs are added in bulk, and all are due when the worker starts. */
  readonly delayMs?: number;
  readonly concurrency: number;
}

/** Adds the jobs, works them off, and removes the queue. Rejects unless each job completes exactly once. */
export async function runQueue({ Queue, Worker }: Bullmq, run: QueueRun) {
  const { name, port, jobs, delayMs, concurrency } = run;
  const connection = { host: '127.0.0.1', port };
  const queue = new Queue(name, { connection });
  const data = Array.from({ length: jobs }, (_, number) => ({ number, text: 'x'.repeat(100) }));
  const work = async (): Promise<void> => {
    const worker = new Worker(name, async () => undefined, { connection, concurrency });
    const completed = new Set<number>();
    await new Promise<void>((resolve, reject) => {
      worker.on('error', reject);
      worker.on('completed', ({ data: { number } }) => {
        if (completed.has(number)) reject(new Error(`job ${number} was completed twice`));
        if (completed.add(number).size === jobs) resolve();
      });
    }).finally(() => worker.close());
  };
  const add = async (): Promise<void> => {
    if (delayMs === undefined) for (const each of data) await queue.add('job', each);
    else
      await queue.addBulk(
        data.map((each) => ({ name: 'job', data: each, opts: { delay: delayMs } })),
      );
  };
  try {
    return {
      addMs: await timeOf(add),
      workMs: await timeOf(work),
      obliterateMs: await timeOf(() => queue.obliterate()),
    };
  } finally {
    await queue.close();
  }
}

export async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}
