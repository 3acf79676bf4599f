// The one loop over seeds, for `dsys sim`, scenarios, `dsys test --simulate`, `simulate` and `check()`.

/**
 * Yields the result of each seed in the order of the seeds, so what a caller concludes does not depend on
 * which run ends first. Up to `window` runs are started ahead. Leaving the loop starts no further ones.
 */
export async function* runSeeds<Result>(
  seeds: Iterable<string>,
  run: (seed: string, index: number) => Promise<Result>,
  window = 1,
): AsyncGenerator<Result> {
  const pending: Promise<Result>[] = [];
  let index = 0;
  for (const seed of seeds) {
    const started = run(seed, index++);
    // Avoid an unhandled rejection. The error is thrown when this run's turn comes, if it ever does.
    started.catch(() => undefined);
    pending.push(started);
    if (pending.length === window) yield* pending.splice(0, 1);
  }
  yield* pending;
}

export function* consecutiveSeeds(first: number, count = Infinity): Generator<string> {
  for (let offset = 0; offset < count; offset++) yield String(first + offset);
}
