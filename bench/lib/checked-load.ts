// The load of a torture run. Each worker writes unique values to its own keys, reads them back, and
// increments shared counters. All results are checked.

import type { Random } from '../../src/core/model/random.ts';
import type { Db } from '../../src/database/client/api.ts';
import { DsysError } from '../../src/foundation/errors.ts';
import { CounterCheck, RegisterCheck, type WriteOutcome } from './load-checks.ts';

const keysPerWorker = 16;
const counters = 8;
const padding = 'x'.repeat(80);

export interface Tally {
  writes: Record<WriteOutcome, number>;
  reads: number;
  readsWithoutAnswer: number;
  increments: Record<WriteOutcome, number>;
}

export class Workload {
  readonly #db: Db;
  readonly #random: Random;
  readonly #registers = new Map<string, RegisterCheck>();
  readonly #counters = new Map<string, CounterCheck>();
  readonly violations: string[] = [];
  readonly tally: Tally = {
    writes: { acknowledged: 0, failed: 0, unknown: 0 },
    reads: 0,
    readsWithoutAnswer: 0,
    increments: { acknowledged: 0, failed: 0, unknown: 0 },
  };
  #stopped = false;

  constructor(options: { db: Db; random: Random }) {
    this.#db = options.db;
    this.#random = options.random;
    for (let number = 0; number < counters; number++) {
      const key = `counter:${number}`;
      this.#counters.set(key, new CounterCheck(key));
    }
  }

  /** Number of writes with unknown outcome that took effect late. */
  get late(): number {
    return [...this.#registers.values()].reduce((sum, check) => sum + check.late, 0);
  }

  /** Runs until `stop` is called. */
  async run(workers: number): Promise<void> {
    await Promise.all(Array.from({ length: workers }, (_, number) => this.#work(number)));
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Reads and checks all keys. All nodes must be running. */
  async verify(): Promise<void> {
    for (const [key, check] of this.#registers) {
      this.#record(check.read((await this.#db.get(key, { timeoutMs: 10_000 })).text));
    }
    for (const [key, check] of this.#counters) {
      const { text } = await this.#db.get(key, { timeoutMs: 10_000 });
      this.#record(check.read(Number(text ?? 0)));
    }
  }

  async #work(worker: number): Promise<void> {
    const random = this.#random.stream(`worker ${worker}`);
    for (let number = 1; !this.#stopped; number++) {
      const key = `w${worker}:${random.below(keysPerWorker)}`;
      const check = this.#registers.get(key) ?? new RegisterCheck(key);
      this.#registers.set(key, check);
      const draw = random.below(10);
      if (draw < 5) await this.#write(key, `${key}#${number} ${padding}`, check);
      else if (draw < 8) await this.#read(key, check);
      else await this.#increment(`counter:${random.below(counters)}`);
    }
  }

  async #write(key: string, value: string, check: RegisterCheck): Promise<void> {
    const outcome = await outcomeOf(this.#db.put(key, value));
    check.wrote(value, outcome);
    this.tally.writes[outcome]++;
  }

  async #read(key: string, check: RegisterCheck): Promise<void> {
    try {
      const { text } = await this.#db.get(key);
      this.tally.reads++;
      this.#record(check.read(text));
    } catch (error) {
      if (!(error instanceof DsysError)) throw error;
      this.tally.readsWithoutAnswer++;
    }
  }

  async #increment(key: string): Promise<void> {
    const outcome = await outcomeOf(this.#db.incr(key, 1));
    this.#counters.get(key)?.incremented(outcome);
    this.tally.increments[outcome]++;
  }

  #record(violation: string | null): void {
    if (violation !== null) this.violations.push(violation);
  }
}

async function outcomeOf(write: Promise<unknown>): Promise<WriteOutcome> {
  try {
    await write;
    return 'acknowledged';
  } catch (error) {
    if (!(error instanceof DsysError)) throw error;
    return error.outcome;
  }
}
