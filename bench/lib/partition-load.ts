// Constant load on all partitions while the cluster changes. One writer per partition writes unique
// values, reads them back and checks them. It measures how long the partition is unavailable: from
// the time when an operation was due until one is acknowledged again.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Db } from '../../src/database/client/api.ts';
import type { DsysError } from '../../src/foundation/errors.ts';
import { groupOfKey } from '../../src/foundation/wire/key-hash.ts';
import { RegisterCheck, type WriteOutcome } from './load-checks.ts';

/** One operation per partition in this time. With 64 partitions this makes 640 per second. */
const paceMs = 100;
/** Every fourth operation is a read. */
const readEvery = 4;
const padding = 'x'.repeat(80);

export interface LoadTally {
  readonly writes: Record<WriteOutcome, number>;
  reads: number;
  readsFailed: number;
}

export class PartitionLoad {
  readonly #db: Db;
  readonly #writers: Writer[];
  #stopped = false;
  #running: Promise<unknown> = Promise.resolve();

  constructor(db: Db, partitions: number) {
    this.#db = db;
    this.#writers = Array.from({ length: partitions }, (_, at) => {
      return new Writer(keyOf(at + 1, partitions), { tally: this.tally, errors: this.errors });
    });
  }

  readonly tally: LoadTally = {
    writes: { acknowledged: 0, failed: 0, unknown: 0 },
    reads: 0,
    readsFailed: 0,
  };
  /** Number of errors by error code. */
  readonly errors = new Map<string, number>();

  start(): void {
    const until = (): boolean => this.#stopped;
    this.#running = Promise.all(this.#writers.map((writer) => writer.run(this.#db, until)));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  /** Returns the longest unavailability of each partition since the last call, in milliseconds. */
  takeGaps(): number[] {
    return this.#writers.map((writer) => writer.takeGap());
  }

  /** Returns the latencies of operations acknowledged since the last call. */
  takeLatencies(): number[] {
    return this.#writers.flatMap((writer) => writer.takeLatencies());
  }

  get violations(): string[] {
    return this.#writers.flatMap(({ violations }) => violations);
  }

  /** Reads and checks all keys. The load must have been stopped. */
  async verify(): Promise<void> {
    for (const writer of this.#writers) await writer.verify(this.#db);
  }
}

class Writer {
  readonly #key: string;
  readonly #check: RegisterCheck;
  readonly #counts: { readonly tally: LoadTally; readonly errors: Map<string, number> };
  readonly violations: string[] = [];
  #latencies: number[] = [];
  #gap = 0;
  /** Since when an operation is due that has not been acknowledged. */
  #waitingSince: number | null = null;

  constructor(key: string, counts: { tally: LoadTally; errors: Map<string, number> }) {
    this.#key = key;
    this.#check = new RegisterCheck(key);
    this.#counts = counts;
  }

  async run(db: Db, until: () => boolean): Promise<void> {
    await sleep(Math.random() * paceMs);
    for (let number = 1; !until(); number++) {
      const due = performance.now();
      this.#waitingSince ??= due;
      const ok = await (number % readEvery === 0 ? this.#read(db) : this.#write(db, number));
      if (ok) this.#acknowledged(due);
      await sleep(ok ? Math.max(0, due + paceMs - performance.now()) : 1);
    }
  }

  takeGap(): number {
    const open = this.#waitingSince === null ? 0 : performance.now() - this.#waitingSince;
    const gap = Math.max(this.#gap, open);
    this.#gap = 0;
    return gap;
  }

  takeLatencies(): number[] {
    const latencies = this.#latencies;
    this.#latencies = [];
    return latencies;
  }

  async verify(db: Db): Promise<void> {
    this.#record(this.#check.read((await db.get(this.#key, { timeoutMs: 10_000 })).text));
  }

  #acknowledged(due: number): void {
    const now = performance.now();
    this.#latencies.push(now - due);
    this.#gap = Math.max(this.#gap, now - (this.#waitingSince ?? due));
    this.#waitingSince = null;
  }

  async #write(db: Db, number: number): Promise<boolean> {
    const value = `${this.#key}#${number} ${padding}`;
    const outcome = await this.#outcomeOf(db.put(this.#key, value));
    this.#check.wrote(value, outcome);
    this.#counts.tally.writes[outcome]++;
    return outcome === 'acknowledged';
  }

  async #read(db: Db): Promise<boolean> {
    let text: string | null = null;
    const reading = db.get(this.#key).then((got) => {
      text = got.text;
    });
    if ((await this.#outcomeOf(reading)) !== 'acknowledged') {
      this.#counts.tally.readsFailed++;
      return false;
    }
    this.#counts.tally.reads++;
    this.#record(this.#check.read(text));
    return true;
  }

  async #outcomeOf(work: Promise<unknown>): Promise<WriteOutcome> {
    try {
      await work;
      return 'acknowledged';
    } catch (error) {
      if (!isDsysError(error)) throw error;
      const { errors } = this.#counts;
      errors.set(error.code, (errors.get(error.code) ?? 0) + 1);
      return error.outcome;
    }
  }

  #record(violation: string | null): void {
    if (violation !== null) this.violations.push(violation);
  }
}

/** Finds a key that belongs to the partition. */
function keyOf(partition: number, partitions: number): string {
  for (let number = 0; ; number++) {
    const key = `load:${number}`;
    if (groupOfKey(key, partitions) === partition) return key;
  }
}

/** Returns 0 for an empty list. */
export function percentile(numbers: readonly number[], share: number): number {
  const sorted = [...numbers].sort((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? 0;
}

/** The client may be that of another build, which has its own class. */
function isDsysError(error: unknown): error is DsysError {
  return error instanceof Error && error.name === 'DsysError';
}
