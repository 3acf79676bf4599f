// The workers that run simulated tests of a program. They are threads, because a thread ends with this
// process and can be stopped in an endless loop.

import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { assertNotInterrupted } from '../../../cluster/wait-until.ts';
import { DsysError, type DsysErrorOptions } from '../../../foundation/errors.ts';
import { packageRoot } from '../../../foundation/package.ts';
import { formatDuration } from '../../../foundation/units.ts';
import { type PoolWorker, WorkerPool } from '../../../simulation/search/worker-pool.ts';
import type { Run } from '../../runs/stored/runs.ts';
import type { SimulatedTestPlan } from './fault-strategies.ts';
import type { SimulatedTestResult } from './test-run.ts';

export interface Job {
  readonly plan: SimulatedTestPlan;
  /** The run directory to record into, or null for no recording. */
  readonly run: Run | null;
  /** The port on which to wait for a debugger, or null for none. */
  readonly port: number | null;
}

export type WorkerReply =
  { readonly played: SimulatedTestResult } | { readonly error: DsysErrorOptions };

/** Counters in shared memory, because a thread that is stuck in a loop cannot send messages. */
export interface Heartbeat {
  readonly turns: Int32Array;
  /** The number of the node that ran last, or `noNode` while dsys itself is at work. */
  readonly node: Int32Array;
  /** The number of messages that the nodes have sent in this run. */
  readonly messages: Int32Array;
}

export const noNode = -1;

/** Called now and then while one run takes long. */
export type OnSlowRun = (seed: string, messages: number) => void;

const flags = ['--no-warnings'];
const threadsMax = 8;
const heartbeatMs = 250;
const slowRunMs = 5000;

export function createThreadPool(
  signal: AbortSignal,
  onSlowRun: OnSlowRun = () => undefined,
): WorkerPool<Job, SimulatedTestResult> {
  const size = Math.min(threadsMax, availableParallelism());
  return new WorkerPool(size, () => new Thread(signal, onSlowRun));
}

const sharedNumber = () => new Int32Array(new SharedArrayBuffer(4));

/** A worker thread, started with the first job and restarted after a job has failed. */
class Thread implements PoolWorker<Job, SimulatedTestResult> {
  readonly #heartbeat: Heartbeat = {
    turns: sharedNumber(),
    node: sharedNumber(),
    messages: sharedNumber(),
  };
  readonly #onSlowRun: OnSlowRun;
  readonly #closed = new AbortController();
  readonly #signal: AbortSignal;
  #thread: Worker | null = null;

  constructor(signal: AbortSignal, onSlowRun: OnSlowRun) {
    this.#signal = AbortSignal.any([signal, this.#closed.signal]);
    this.#onSlowRun = onSlowRun;
  }

  async run(job: Job): Promise<SimulatedTestResult> {
    const signal = this.#signal;
    assertNotInterrupted({ signal });
    const path = join(packageRoot(), 'dist/lib/harness/maelstrom/simulated/worker.js');
    this.#thread ??= new Worker(path, { execArgv: flags, workerData: this.#heartbeat });
    const stuck = new AbortController();
    const watch = job.port === null ? this.#watch(job.plan, stuck) : undefined;
    try {
      this.#thread.postMessage(job);
      const [answer] = (await once(this.#thread, 'message', {
        signal: AbortSignal.any([signal, stuck.signal]),
      })) as [WorkerReply];
      if ('played' in answer) return answer.played;
      throw new DsysError(answer.error);
    } catch (error) {
      await this.#terminate();
      assertNotInterrupted({ signal });
      throw stuck.signal.reason ?? error;
    } finally {
      clearInterval(watch);
    }
  }

  close(): Promise<void> {
    this.#closed.abort();
    return this.#terminate();
  }

  async #terminate(): Promise<void> {
    const thread = this.#thread;
    this.#thread = null;
    await thread?.terminate();
  }

  /**
   * Watches for a run in which a node's code never returns. It counts timer intervals instead of reading the
   * clock, because the clock also advances while this whole process is suspended, as with Ctrl-Z.
   */
  #watch({ seed, test }: SimulatedTestPlan, stuck: AbortController): NodeJS.Timeout {
    let seen = 0;
    let stillMs = 0;
    let runMs = 0;
    Atomics.store(this.#heartbeat.node, 0, noNode);
    Atomics.store(this.#heartbeat.messages, 0, 0);
    return setInterval(() => {
      runMs += heartbeatMs;
      if (runMs % slowRunMs === 0) this.#onSlowRun(seed, Atomics.load(this.#heartbeat.messages, 0));
      const turns = Atomics.load(this.#heartbeat.turns, 0);
      const node = Atomics.load(this.#heartbeat.node, 0);
      stillMs = turns === seen && node !== noNode ? stillMs + heartbeatMs : 0;
      seen = turns;
      if (stillMs < test.startMs) return;
      const message = `in seed ${seed}, n${node} has computed for ${formatDuration(stillMs)} without a break`;
      const hint = 'look for an endless loop; --start-timeout waits longer';
      stuck.abort(
        new DsysError({
          code: 'program-failed',
          message,
          hint,
          details: { seed, node: `n${node}` },
        }),
      );
    }, heartbeatMs);
  }
}
