// Closed-loop load from one process: `clients` operations are always in flight, over keys chosen
// at random. Failures and unknown outcomes are counted. The run uses keys of its own and
// deletes them at the end.

import { randomBytes } from 'node:crypto';
import { seededRandom } from '../../core/model/random.ts';
import type { Db, ReadOptions } from '../../database/client/api.ts';
import { DsysError } from '../../foundation/errors.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { chooseKey, type Distribution } from './key-distribution.ts';

export interface BenchPlan {
  readonly op: 'put' | 'get';
  readonly clients: number;
  readonly seconds: number;
  readonly consistency: 'one' | 'quorum' | 'all';
  /** The node or label through which the measured requests go. */
  readonly via?: string;
  readonly valueBytes: number;
  /** Number of distinct keys. */
  readonly keys: number;
  readonly distribution: Distribution;
  readonly seed: string;
}

export interface BenchResult extends LatencySummary {
  /** Successful operations per second. */
  readonly throughput: number;
  readonly failed: number;
  readonly unknown: number;
  /** Number of errors by code. */
  readonly errors: Readonly<Record<string, number>>;
  readonly elapsedMs: number;
  /** The run was interrupted; the figures cover the part that ran. */
  readonly interrupted: boolean;
  /** Prefix of all keys of the run. */
  readonly prefix: string;
  /** Keys that could not be deleted. */
  readonly keysLeft: number;
}

interface BenchRun {
  readonly result: BenchResult;
  /** The most frequent error, if no operation succeeded. */
  readonly failure: DsysError | null;
}

/** Lets connections open and hot code compile before the measurement. */
const warmUpMs = 500;
/** Concurrency of the writes before and the deletes after the measurement. */
const keysInFlight = 256;

/** Returns a prefix that no key of the user has, so that a run neither overwrites nor deletes one. */
export function uniquePrefix(purpose: string): string {
  return `${purpose}/${randomBytes(4).toString('hex')}/`;
}

interface BenchOptions {
  readonly prefix: string;
  readonly signal: AbortSignal;
  /** Called if some keys could not be deleted, whether or not the run has a result. */
  readonly onKeysLeft: () => void;
}

/** Runs the load until the time is up or `signal` aborts. For reads, the keys are written first. */
export async function runBench(db: Db, plan: BenchPlan, options: BenchOptions): Promise<BenchRun> {
  const load = new Load({ db, plan, ...options, latencies: await latencyRecorder() });
  try {
    if (plan.op === 'get') await load.preload();
    await load.run(warmUpMs);
    load.startMeasuring(await latencyRecorder());
    const elapsedMs = await load.run(plan.seconds * 1000);
    const keysLeft = await load.deleteKeys();
    const result = load.result(elapsedMs, keysLeft);
    return { result, failure: result.count > 0 ? null : load.failure() };
  } catch (cause) {
    await load.deleteKeys();
    throw cause;
  } finally {
    if (load.hasKeys) options.onKeysLeft();
  }
}

class Load {
  readonly #db: Db;
  readonly #plan: BenchPlan;
  readonly #signal: AbortSignal;
  readonly #value: Uint8Array;
  readonly #prefix: string;
  /** Keys that exist or may exist. */
  readonly #written = new Set<string>();
  #latencies: LatencyRecorder;
  #failed = 0;
  #unknown = 0;
  #errors: Record<string, number> = {};
  readonly #latest = new Map<string, DsysError>();

  constructor(options: {
    readonly db: Db;
    readonly plan: BenchPlan;
    readonly prefix: string;
    readonly signal: AbortSignal;
    readonly latencies: LatencyRecorder;
  }) {
    const { db, plan, prefix, signal, latencies } = options;
    this.#db = db;
    this.#plan = plan;
    this.#prefix = prefix;
    this.#signal = signal;
    this.#value = new Uint8Array(plan.valueBytes).fill(0x78);
    this.#latencies = latencies;
  }

  get hasKeys(): boolean {
    return this.#written.size > 0;
  }

  async preload(): Promise<void> {
    let next = 0;
    await together(keysInFlight, async () => {
      while (next < this.#plan.keys && !this.#signal.aborted)
        await this.#put(this.#keyOf(next++)).catch((cause: unknown) => {
          next = this.#plan.keys;
          throw cause;
        });
    });
  }

  /** Stops at the first key that cannot be deleted; returns how many remain. */
  async deleteKeys(): Promise<number> {
    const keys = [...this.#written];
    const remove = async (): Promise<void> => {
      for (let key = keys.pop(); key !== undefined; key = keys.pop()) {
        await this.#db.del(key);
        this.#written.delete(key);
      }
    };
    await together(keysInFlight, () =>
      remove().catch((cause: unknown) => {
        if (!(cause instanceof DsysError)) throw cause;
        keys.length = 0;
      }),
    );
    return this.#written.size;
  }

  /** Discards what the warm-up counted. */
  startMeasuring(latencies: LatencyRecorder): void {
    this.#latencies = latencies;
    this.#failed = 0;
    this.#unknown = 0;
    this.#errors = {};
  }

  /** Runs the clients for `ms`; returns the time until the last one finished. */
  async run(ms: number): Promise<number> {
    const startedAt = monotonicMs();
    await together(this.#plan.clients, (client) => this.#client(client, startedAt + ms));
    return monotonicMs() - startedAt;
  }

  result(elapsedMs: number, keysLeft: number): BenchResult {
    const summary = this.#latencies.summary();
    return {
      ...summary,
      throughput: Math.round((summary.count / Math.max(1, elapsedMs)) * 1000),
      failed: this.#failed,
      unknown: this.#unknown,
      errors: this.#errors,
      elapsedMs: Math.round(elapsedMs),
      interrupted: this.#signal.aborted,
      prefix: this.#prefix,
      keysLeft,
    };
  }

  /** Returns the most frequent error, or null if no operation failed. */
  failure(): DsysError | null {
    const [first] = Object.entries(this.#errors).sort(([, a], [, b]) => b - a);
    const latest = first === undefined ? undefined : this.#latest.get(first[0]);
    if (first === undefined || latest === undefined) return null;
    const { op } = this.#plan;
    const message = `every ${op} failed; most frequent error (${first[1]} times): ${latest.message}`;
    return latest.with({ message, details: {} });
  }

  async #client(client: number, end: number): Promise<void> {
    const { keys, distribution, seed } = this.#plan;
    const random = seededRandom(`${seed}/client-${client}`);
    for (let now = monotonicMs(); now < end; now = monotonicMs()) {
      if (this.#signal.aborted) return;
      await this.#once(this.#keyOf(chooseKey(distribution, keys, random)), now);
    }
  }

  async #once(key: string, startedAt: number): Promise<void> {
    const { op, consistency, via } = this.#plan;
    const options = via === undefined ? { consistency } : { consistency, via };
    try {
      if (op === 'put') await this.#put(key, options);
      else await this.#db.get(key, options);
      this.#latencies.record(monotonicMs() - startedAt);
    } catch (cause) {
      this.#count(cause);
    }
  }

  async #put(key: string, options: ReadOptions = { consistency: 'quorum' }): Promise<void> {
    try {
      await this.#db.put(key, this.#value, options);
      this.#written.add(key);
    } catch (cause) {
      if (cause instanceof DsysError && cause.outcome === 'unknown') this.#written.add(key);
      throw cause;
    }
  }

  #keyOf(number: number): string {
    return `${this.#prefix}${String(number).padStart(8, '0')}`;
  }

  #count(cause: unknown): void {
    if (!(cause instanceof DsysError)) throw cause;
    if (cause.outcome === 'unknown') this.#unknown++;
    else this.#failed++;
    this.#errors[cause.code] = (this.#errors[cause.code] ?? 0) + 1;
    this.#latest.set(cause.code, cause);
  }
}

/** Waits for all workers even if one fails. Otherwise the others would write while the keys are deleted. */
async function together(count: number, work: (number: number) => Promise<void>): Promise<void> {
  const workers = Array.from({ length: count }, (_, number) => work(number));
  await Promise.allSettled(workers);
  await Promise.all(workers);
}

// Records latencies in a histogram. The only file that imports hdr-histogram-js, which is loaded on
// first use.

export interface LatencySummary {
  readonly count: number;
  readonly meanMs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly maxMs: number;
}

interface LatencyRecorder {
  record(ms: number): void;
  summary(): LatencySummary;
}

/** Microsecond resolution, three significant digits, up to two minutes. */
export async function latencyRecorder(): Promise<LatencyRecorder> {
  const { build } = await import('hdr-histogram-js');
  const histogram = build({
    bitBucketSize: 64,
    lowestDiscernibleValue: 1,
    highestTrackableValue: maxMicros,
    numberOfSignificantValueDigits: 3,
  });
  const at = (percentile: number): number => inMs(histogram.getValueAtPercentile(percentile));
  return {
    record: (ms) => histogram.recordValue(Math.min(maxMicros, Math.max(1, Math.round(ms * 1000)))),
    summary: () => ({
      count: histogram.totalCount,
      meanMs: inMs(histogram.mean),
      p50Ms: at(50),
      p99Ms: at(99),
      p999Ms: at(99.9),
      maxMs: inMs(histogram.maxValue),
    }),
  };
}

const maxMicros = 120_000_000;

function inMs(micros: number): number {
  return Number.isFinite(micros) ? Math.round(micros) / 1000 : 0;
}
