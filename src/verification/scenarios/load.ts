// The load of a scenario: a few clients write and read their own keys. An acknowledged write must not be
// lost.

import { DsysError } from '../../foundation/errors.ts';
import { type SystemUnderTest, storeOf } from '../system-under-test.ts';
import type { Register } from '../workloads/operations.ts';

const clients = 4;
const pauseMs = 20;

export interface LoadResult {
  readonly ok: number;
  readonly failed: number;
  readonly unknown: number;
  /** The number of reads that did not return the last write. */
  readonly lost: number;
}

export class Load {
  readonly #system: SystemUnderTest;
  readonly #counts = { ok: 0, failed: 0, unknown: 0, lost: 0 };
  readonly #work: Promise<void>[];
  #isOver = false;

  constructor(system: SystemUnderTest) {
    this.#system = system;
    this.#work = Array.from({ length: clients }, (_, at) => this.#client(`load:${at}`));
  }

  async stop(): Promise<LoadResult> {
    this.#isOver = true;
    await Promise.all(this.#work);
    return this.#counts;
  }

  async #client(key: string): Promise<void> {
    const register = this.#system.adapter?.register() ?? this.#storeRegister();
    let possible = new Set<string | null>([null]);
    for (let number = 1; !this.#isOver; number++) {
      const value = String(number);
      const written = await this.#count(() => register.write(key, value));
      if (written === 'ok') possible = new Set([value]);
      else if (written === 'unknown') possible.add(value);
      await this.#count(async () => {
        const text = await register.read(key);
        if (!possible.has(text)) this.#counts.lost += 1;
      });
      await this.#system.sleep(pauseMs);
    }
  }

  #storeRegister(): Register {
    const { db } = storeOf(this.#system);
    return {
      read: async (key) => (await db.get(key)).text,
      write: (key, value) => db.put(key, value),
    };
  }

  async #count(work: () => Promise<unknown>): Promise<'ok' | 'failed' | 'unknown'> {
    const outcome = await work().then(
      () => 'ok' as const,
      (cause: unknown) => {
        if (cause instanceof DsysError) return cause.outcome;
        throw cause;
      },
    );
    this.#counts[outcome] += 1;
    return outcome;
  }
}
