// The workers of one call of `simulate`. Each first runs the test without faults, which fills the caches of
// its packages as in the search's own process, and shows that the test does the same there.

import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DsysError } from '../../../foundation/errors.ts';
import { monotonicMs } from '../../../foundation/real-time.ts';
import { TemporaryDirectory } from '../../../foundation/temporary-directory.ts';
import { UseLog } from '../../guest/leftover-state.ts';
import { notDeterministic } from '../../search/repetition.ts';
import type { TestCall } from '../../search/replay-file.ts';
import { baselineSeed, type RunResult } from '../../search/target.ts';
import { type PoolWorker, WorkerPool } from '../../search/worker-pool.ts';
import type { ProgramPlan } from '../plans/search-run.ts';
import type { ProgramRunResult } from '../run-plan.ts';
import { earlierCalls } from './earlier-calls.ts';
import { heartbeatMs, requestFile, type SentResult, type WorkerRequest } from './protocol.ts';
import { WorkerProcess } from './worker-process.ts';

/** A worker repeats what the test has done since then, including any change of the directory. */
const startDirectory = process.cwd();
/** The path of a Unix socket has at most 103 bytes on macOS, and the rest of it takes about 30. */
const parentLengthMax = 70;
const silenceMsMin = 30_000;
/** A worker may be this many times slower than the search's own process, because they compete. */
const slownessMax = 10;
const differenceHint =
  'one of the runs was in a worker; look for a value that the test computes before it calls simulate, ' +
  'such as a random name or the time, or set workers: 1';

export class Workers {
  readonly #directory: TemporaryDirectory;
  readonly #pool: WorkerPool<ProgramPlan, SentResult>;
  readonly #startMs = monotonicMs();
  /** The run without faults in this process, and how long it has taken. */
  #own: { readonly run: RunResult; readonly ms: number } | null = null;

  constructor(count: number, caller: TestCall, baseline: ProgramPlan) {
    const parent = tmpdir().length > parentLengthMax ? '/tmp' : tmpdir();
    this.#directory = new TemporaryDirectory(join(parent, 'dsys-workers-'));
    const folder = this.#directory.path;
    const request: WorkerRequest = { caller, earlier: earlierCalls() };
    writeFileSync(join(folder, requestFile), JSON.stringify(request));
    let started = 0;
    this.#pool = new WorkerPool(count, () =>
      this.#start(caller, join(folder, `${started++}`), baseline),
    );
  }

  /** Must be called before the first `run`. */
  onBaseline(run: RunResult): void {
    this.#own ??= { run, ms: monotonicMs() - this.#startMs };
  }

  async run(plan: ProgramPlan): Promise<ProgramRunResult> {
    return { ...(await this.#pool.run(plan)), uses: new UseLog() };
  }

  /** Returns the error of a search, with a hint about workers if two runs differ for no known reason. */
  explain(error: unknown): unknown {
    if (!(error instanceof DsysError) || error.code !== 'not-deterministic') return error;
    const { seed, suspects } = error.details;
    const isExplained = seed === baselineSeed || Object(suspects).length > 0;
    return isExplained ? error : error.with({ hint: differenceHint });
  }

  async close(): Promise<void> {
    await this.#pool.close();
    await this.#directory.remove();
  }

  #start(
    caller: TestCall,
    socketPath: string,
    baseline: ProgramPlan,
  ): PoolWorker<ProgramPlan, SentResult> {
    const worker = new WorkerProcess({
      command: [process.execPath, ...caller.args],
      directory: startDirectory,
      socketPath,
      patience: (hasConnected) => {
        const ownMs = hasConnected ? (this.#own?.ms ?? Number.POSITIVE_INFINITY) : this.#startMs;
        return Math.max(silenceMsMin, slownessMax * ownMs) / heartbeatMs;
      },
    });
    const first = worker.run(baseline);
    // Avoid an unhandled rejection. The error is thrown when the worker gets a plan.
    first.catch(() => undefined);
    return {
      run: async (plan) => {
        const run = await first;
        if (this.#own !== null) expectSameInWorker(baseline.seed, this.#own.run, run);
        return worker.run(plan);
      },
      close: () => worker.close(),
    };
  }
}

/** Throws `not-deterministic` unless a plan has had the same steps in this process and in a worker. */
export function expectSameInWorker(seed: string, own: RunResult, inWorker: RunResult): void {
  if (own.trace === inWorker.trace) return;
  throw notDeterministic(seed, own, inWorker, []).with({ hint: differenceHint });
}
