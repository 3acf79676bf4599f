// Sends many changes in batches, several at a time. A batch has the keys of one partition, so it takes one
// log entry and no two-phase commit.

import { groupOfKey } from '../../foundation/wire/key-hash.ts';

/** A transaction of etcd can have 128 operations. */
export const batchKeysMax = 100;
/** Limits the memory of the batches that are being filled or sent. A larger item is sent on its own. */
const batchBytesMax = 128 << 10;
/** More would keep other clients waiting, and displace changes before the watchers have asked for them. */
const batchesMax = 16;

interface Options<Item> {
  /** Null if each item must be sent on its own. */
  readonly partitions: number | null;
  /** The number of requests at a time, if each item is sent on its own. */
  readonly singlesMax: number;
  send(items: readonly Item[]): Promise<void>;
}

export class PartitionBatches<Item extends { readonly key: string }> {
  readonly #options: Options<Item>;
  readonly #batches = new Map<number, { items: Item[]; bytes: number }>();
  readonly #open = new Set<Promise<void>>();
  #failure: { readonly cause: unknown } | null = null;
  #onRoom = (): void => undefined;

  constructor(options: Options<Item>) {
    this.#options = options;
  }

  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  /** Queues an item. Rejects if an earlier batch has failed. */
  async add(item: Item, bytes: number): Promise<void> {
    const { partitions } = this.#options;
    if (partitions === null || bytes > batchBytesMax) return this.start([item]);
    const partition = groupOfKey(item.key, partitions);
    const batch = this.#batches.get(partition) ?? { items: [], bytes: 0 };
    this.#batches.set(partition, batch);
    batch.bytes += bytes;
    if (batch.items.push(item) < batchKeysMax && batch.bytes < batchBytesMax) return;
    this.#batches.delete(partition);
    await this.start(batch.items);
  }

  /** Sends these items as one batch, as soon as there is room. */
  async start(items: readonly Item[]): Promise<void> {
    const { partitions, singlesMax } = this.#options;
    if (this.#open.size >= (partitions === null ? singlesMax : batchesMax))
      await new Promise<void>((resolve) => {
        this.#onRoom = resolve;
      });
    if (this.#failure !== null) throw this.#failure.cause;
    const ended: Promise<void> = this.#options
      .send(items)
      .catch((cause: unknown) => {
        this.#failure ??= { cause };
      })
      .finally(() => {
        this.#open.delete(ended);
        this.#onRoom();
      });
    this.#open.add(ended);
  }

  async flush(): Promise<void> {
    for (const { items } of this.#batches.values()) await this.start(items);
    this.#batches.clear();
    await Promise.all(this.#open);
    if (this.#failure !== null) throw this.#failure.cause;
  }

  /** Sends nothing more, and waits for what was sent, so that the counts in an error are final. */
  async stop(cause: unknown): Promise<void> {
    this.#failure ??= { cause };
    await Promise.all(this.#open);
  }
}
