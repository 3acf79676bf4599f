// A correct store in memory, with the interface of the client library. Each request takes effect at one
// moment between `arrives` and `responds`, which a test can delay or fail.

import type {
  BatchOperation,
  Db,
  PutOptions,
  Transaction,
} from '../../../src/database/client/api.ts';
import { encodeValue } from '../../../src/database/client/json-values.ts';
import { DsysError } from '../../../src/foundation/errors.ts';

interface Row {
  readonly value: Uint8Array;
  readonly index: number;
  readonly expiresAt: number | undefined;
}

type Change = { value: string | Uint8Array | null; ttlMs?: number | 'keep' | undefined };

const conflict = () => new DsysError({ code: 'condition-failed', message: 'another version' });

export class MemoryStore {
  nowMs = 0;
  arrives = async (): Promise<void> => undefined;
  responds = async (): Promise<void> => undefined;
  readonly applied: Promise<void>;
  #onApplied = (): void => undefined;
  readonly #rows = new Map<string, Row>();
  #index = 0;

  constructor() {
    this.applied = new Promise((resolve) => {
      this.#onApplied = resolve;
    });
  }

  /** Without a client. */
  set(key: string, value: Change['value'], ttlMs?: Change['ttlMs']) {
    const kept = this.#row(key)?.expiresAt;
    const expiresAt = ttlMs === 'keep' ? kept : ttlMs === undefined ? ttlMs : this.nowMs + ttlMs;
    this.#index += 1;
    if (value === null) this.#rows.delete(key);
    else this.#rows.set(key, { value: Buffer.from(value), index: this.#index, expiresAt });
    return { version: { index: this.#index } };
  }

  readonly db = {
    get: (key: string) => this.#request(() => this.#read(key)),
    put: (key: string, value: string, options?: PutOptions) => this.#write(key, value, options),
    del: (key: string, options?: PutOptions) => this.#write(key, null, options),
    incr: (key: string, delta = 1) =>
      this.#request(() => {
        const value = Number(this.#read(key).text ?? 0) + delta;
        return { value, ...this.set(key, String(value), 'keep') };
      }),
    scan: (range: object) => this.#scan(range),
    batch: (operations: readonly BatchOperation[]) => this.#request(() => this.#batch(operations)),
    transaction: (callback: (tx: Transaction) => unknown) => this.#transaction(callback),
  } as unknown as Db;

  async #request<Result>(apply: () => Result): Promise<Result> {
    await this.arrives();
    const result = apply();
    const responded = this.responds();
    this.#onApplied();
    await responded;
    return result;
  }

  #row(key: string): Row | undefined {
    const row = this.#rows.get(key);
    return (row?.expiresAt ?? Infinity) <= this.nowMs ? undefined : row;
  }

  #read(key: string) {
    const { value = null, index = 0, expiresAt } = this.#row(key) ?? {};
    const text = value === null ? null : Buffer.from(value).toString();
    return { key, found: value !== null, value, text, version: { index }, expiresAt };
  }

  #write(key: string, value: string | null, { ifVersion, ttlMs }: PutOptions = {}) {
    return this.#request(() => {
      if (ifVersion !== undefined && ifVersion !== this.#read(key).version.index) throw conflict();
      return this.set(key, value, ttlMs);
    });
  }

  async *#scan({ prefix = '', after = '', limit = Number.POSITIVE_INFINITY } = {}) {
    const all = await this.#request(() =>
      [...this.#rows.keys()].sort().map((key) => this.#read(key)),
    );
    yield* all
      .filter(({ found, key }) => found && key.startsWith(prefix) && key > after)
      .slice(0, limit);
  }

  #batch(operations: readonly BatchOperation[]) {
    for (const each of operations)
      if ('check' in each && each.version !== this.#read(each.check).version.index)
        throw conflict();
    const values = operations.flatMap((each) => ('get' in each ? [this.#read(each.get)] : []));
    for (const each of operations) {
      if ('put' in each) this.set(each.put, encodeValue(each.value), each.ttlMs);
      if ('del' in each) this.set(each.del, null);
    }
    return { values };
  }

  async #transaction(callback: (tx: Transaction) => unknown): Promise<unknown> {
    for (;;) {
      const reads = new Map<string, ReturnType<Db['get']>>();
      const writes = new Map<string, Change>();
      const get = (key: string) => {
        const read = reads.get(key) ?? this.arrives().then(() => this.#read(key) as never);
        reads.set(key, read);
        return read;
      };
      const result = await callback({
        id: null,
        get,
        put: (key, value, options) =>
          void writes.set(key, { value: encodeValue(value), ...options }),
        del: (key) => void writes.set(key, { value: null }),
        async incr(key, delta = 1) {
          const sum = Number((await get(key)).text ?? 0) + delta;
          writes.set(key, { value: String(sum), ttlMs: 'keep' });
          return sum;
        },
      });
      const seen = await Promise.all(
        [...reads].map(async ([key, read]) => ({ ...(await read), key })),
      );
      const isCommitted = await this.#request(() => {
        if (seen.some(({ key, version }) => version?.index !== this.#read(key).version.index))
          return false;
        for (const [key, { value, ttlMs }] of writes) this.set(key, value, ttlMs);
        return true;
      });
      if (isCommitted) return result;
    }
  }
}
