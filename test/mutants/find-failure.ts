// Runs a build of the simulator with several seeds in a worker until the first failure. A run that
// does not end is stopped.

import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import type { Failure } from '../../src/simulation/cluster/outcome.ts';
import type { SeedResult, SeedsRequest } from './simulator-worker.ts';

/**
 * Processor time of the whole process, so that a busy machine does not count. A run normally needs
 * less than a hundredth of it.
 */
const cpuMsMax = 240_000 * availableParallelism();
const watchMs = 1000;

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

export interface FoundFailure {
  /** The seed that failed or did not end. */
  readonly seed: number;
  readonly failure: Failure | 'stuck';
}

/** One build. It reuses its workers, because a new one spends much of its first run warming up. */
export class Simulator {
  readonly #path: string;
  readonly #idle: Worker[] = [];

  constructor(path: string) {
    this.#path = path;
  }

  /** Returns the first failure, trying `seeds` in order, or null. */
  async findFailure(request: SeedsRequest): Promise<FoundFailure | null> {
    const worker = this.#idle.pop() ?? new Worker(this.#path);
    const found = await runSeeds(worker, request);
    if (found === null) this.#idle.push(worker);
    else await worker.terminate();
    return found;
  }

  async close(): Promise<void> {
    await Promise.all(this.#idle.splice(0).map((worker) => worker.terminate()));
  }
}

async function runSeeds(
  worker: Worker,
  { seeds, options }: SeedsRequest,
): Promise<FoundFailure | null> {
  const watch: { timer?: NodeJS.Timeout } = {};
  try {
    return await new Promise<FoundFailure | null>((resolve, reject) => {
      let ended = 0;
      let begunAt = cpuMs();
      watch.timer = setInterval(() => {
        if (cpuMs() - begunAt > cpuMsMax) resolve({ seed: seeds[ended] ?? 0, failure: 'stuck' });
      }, watchMs);
      worker.on('error', reject);
      worker.on('message', ({ seed, failure }: SeedResult) => {
        ended += 1;
        begunAt = cpuMs();
        if (failure !== null) resolve({ seed, failure });
        else if (ended === seeds.length) resolve(null);
      });
      worker.postMessage({ seeds, options } satisfies SeedsRequest);
    });
  } finally {
    clearInterval(watch.timer);
    worker.removeAllListeners('message').removeAllListeners('error');
  }
}
