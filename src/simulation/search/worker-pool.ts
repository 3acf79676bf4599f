// Distributes the runs of a search over workers. `dsys sim` uses processes (process-worker.ts), and
// `dsys test --simulate` uses threads.

/**
 * A worker runs one job at a time. After a job has failed, it must still accept the next, even if only to
 * reject it.
 */
export interface PoolWorker<Job, Result> {
  run(job: Job): Promise<Result>;
  /** Stops the worker, even in the middle of a job. */
  close(): Promise<void>;
}

export class WorkerPool<Job, Result> {
  readonly size: number;
  readonly #all: readonly PoolWorker<Job, Result>[];
  readonly #idle: PoolWorker<Job, Result>[];
  readonly #waiting: ((worker: PoolWorker<Job, Result>) => void)[] = [];

  constructor(size: number, createWorker: () => PoolWorker<Job, Result>) {
    this.size = size;
    this.#all = Array.from({ length: size }, createWorker);
    this.#idle = [...this.#all];
  }

  /** Jobs start in the order of these calls, each as soon as a worker is idle. */
  async run(job: Job): Promise<Result> {
    const worker =
      this.#idle.pop() ??
      (await new Promise<PoolWorker<Job, Result>>((resolve) => this.#waiting.push(resolve)));
    try {
      return await worker.run(job);
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#idle.push(worker);
      else next(worker);
    }
  }

  /** Stops all workers. Queued jobs never start, and their promises stay pending. */
  async close(): Promise<void> {
    this.#waiting.length = 0;
    await Promise.all(this.#all.map((worker) => worker.close()));
  }
}
