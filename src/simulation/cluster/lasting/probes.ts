// The requests that must succeed while the faults last. Each is one call of the client library, as a user
// would make it. Their keys begin with `x`, so they appear in no history.

import type { NodeId } from '../../../core/model/ids.ts';
import type { Changes, Db } from '../../../database/client/api.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';

export interface ProbeContext {
  readonly db: Db;
  /** Opens another client, which does not learn of new leaders from the requests of `db`. */
  readonly openDb: () => Db;
  readonly partitions: number;
  readonly isPbft: boolean;
  /** Runs a request, and fails the run unless it succeeds within the bound. */
  readonly demand: (what: string, request: () => Promise<unknown>) => Promise<void>;
  readonly sleep: (ms: number) => Promise<void>;
  readonly wallMs: () => number;
}

/** Longer than any bound, so that a request that hangs is not hidden by a timeout and a retry. */
const patient = { timeoutMs: 3_600_000 } as const;
const keysMax = 4;
const ttlMs = 200;

export class Probes {
  readonly #context: ProbeContext;
  /** One key in each of the first partitions. The last of several stays idle, and keeps a faulty leader. */
  readonly #keys: readonly string[];
  readonly #watched: string;
  #watch: Changes | null = null;

  constructor(context: ProbeContext) {
    const { partitions } = context;
    this.#context = context;
    const length = partitions > 2 ? Math.min(keysMax, partitions - 1) : partitions;
    this.#keys = Array.from({ length }, (_, at) => keyIn('x-probe', at + 1, partitions));
    this.#watched = keyIn('x-watched', 1, partitions);
  }

  /** Writes to the partitions and opens a watch, so that new faults hit a client that knows the leaders. */
  async connect(): Promise<void> {
    const { db, demand, isPbft } = this.#context;
    await Promise.all(
      this.#keys.map((key) => demand(`the first put of ${key}`, () => db.put(key, '0', patient))),
    );
    if (isPbft) return;
    await demand('opening a watch', () => {
      this.#watch = this.#context.openDb().watch({ key: this.#watched });
      return this.#watch.ready;
    });
  }

  async run(): Promise<void> {
    if (this.#context.isPbft) await this.#useKeys();
    else
      await Promise.all([this.#useKeys(), this.#lock(), this.#follow().then(() => this.#expire())]);
  }

  put(options: { readonly via?: NodeId } = {}): Promise<void> {
    const { db, demand } = this.#context;
    const what = `put ${this.#watched}${options.via ? ` via ${options.via}` : ''}`;
    return demand(what, () => db.put(this.#watched, '1', { ...patient, ...options }));
  }

  /** A new client knows only the cluster file, and may begin with a node that has missed the changes. */
  async readAsNewClient(): Promise<void> {
    const { openDb, demand } = this.#context;
    await demand('a scan by a new client', () => scan(openDb()));
  }

  async putAtOne(): Promise<void> {
    const { openDb, demand, sleep } = this.#context;
    // A node knows that its disk is slow only once a write has waited for a while.
    await sleep(1000);
    await demand('a put at one', () =>
      openDb().put(this.#watched, '1', { ...patient, consistency: 'one' }),
    );
  }

  async #useKeys(): Promise<void> {
    const { db, demand, isPbft } = this.#context;
    await Promise.all(
      this.#keys.map(async (key) => {
        await demand(`incr ${key}`, () => db.incr(key, 1, patient));
        await demand(`get ${key}`, () => db.get(key, patient));
      }),
    );
    await demand('a scan', () => scan(db));
    if (isPbft) return;
    const puts = this.#keys.map((key) => ({ put: key, value: '1' }));
    await demand('a transaction', () => db.batch(puts, patient));
  }

  async #lock(): Promise<void> {
    const { db, demand } = this.#context;
    await demand('taking and releasing a lock', async () => {
      const lock = await db.lock('x-lasting');
      await lock.release();
    });
  }

  async #follow(): Promise<void> {
    await this.put();
    await this.#context.demand(`the watch of ${this.#watched}`, async () => {
      // Plans keep few changes, so the watch may fail for that reason. It must not stay silent.
      await this.#watch?.next().catch((error: unknown) => {
        if (!(error instanceof DsysError) || error.code !== 'compacted') throw error;
      });
    });
    await this.#watch?.return?.();
  }

  async #expire(): Promise<void> {
    const { db, demand, sleep, wallMs } = this.#context;
    const put = () => db.put('x-expiring', '1', { ...patient, ttlMs });
    await demand('the expiry of a value', async () => {
      await put();
      for (;;) {
        await sleep(ttlMs);
        const { found, expiresAt } = await db.get('x-expiring', patient);
        if (!found) return;
        // The leader may not have heard yet that the clocks were corrected when this phase began.
        if (Number(expiresAt) > wallMs() + 5 * ttlMs) await put();
      }
    });
  }
}

async function scan(db: Db): Promise<void> {
  for await (const _ of db.scan({ ...patient, prefix: 'x-probe' }));
}

function keyIn(prefix: string, group: number, partitions: number): string {
  let number = 0;
  while (groupOfKey(`${prefix}${number}`, partitions) !== group) number += 1;
  return `${prefix}${number}`;
}
