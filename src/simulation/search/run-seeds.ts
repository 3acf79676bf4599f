// The one loop over seeds, for `dsys sim`, scenarios, `dsys test --simulate`, `simulate` and `check()`.

export interface Schedule<Job> {
  /** Returns the next job, or undefined if there is none for now. It is asked again after each result. */
  next(): Job | undefined;
  /** How many jobs are chosen before the result of the first of them is known. */
  lookahead(): number;
}

/**
 * Yields the results in the order of the jobs. When `next` is called depends only on the lookahead, so a
 * schedule can learn from results, and still be the same for any concurrency. Leaving the loop starts no
 * further job.
 */
export async function* runInOrder<Job, Result>(
  schedule: Schedule<Job>,
  run: (job: Job) => Promise<Result>,
  concurrency: number,
): AsyncGenerator<Result> {
  const waiting: Job[] = [];
  const started: Promise<Result>[] = [];
  let running = 0;
  const onEnd = (): void => {
    running -= 1;
    // Without concurrency, no job runs ahead, because the caller may look at what the previous one has left.
    if (concurrency > 1) startJobs();
  };
  const startJobs = (): void => {
    for (const job of waiting.splice(0, concurrency - running)) {
      const result = run(job);
      running += 1;
      started.push(result);
      // This also avoids an unhandled rejection. An error is thrown when its turn comes, if it ever does.
      result.then(onEnd, onEnd);
    }
  };
  try {
    for (;;) {
      while (waiting.length + started.length < schedule.lookahead()) {
        const job = schedule.next();
        if (job === undefined) break;
        waiting.push(job);
      }
      startJobs();
      if (started.length === 0) return;
      yield* started.splice(0, 1);
    }
  } finally {
    waiting.length = 0;
  }
}

/** Yields the result of each seed in the order of the seeds. Up to `window` runs are started ahead. */
export function runSeeds<Seed, Result>(
  seeds: Iterable<Seed>,
  run: (seed: Seed, index: number) => Promise<Result>,
  window = 1,
): AsyncGenerator<Result> {
  const iterator = seeds[Symbol.iterator]();
  let index = 0;
  const schedule: Schedule<Seed> = { next: () => iterator.next().value, lookahead: () => window };
  return runInOrder(schedule, (seed) => run(seed, index++), window);
}

export function* consecutiveSeeds(first: number, count = Infinity): Generator<string> {
  for (let offset = 0; offset < count; offset++) yield String(first + offset);
}
