// Injects disk faults between a node and its storage: writes take longer, or fail because the disk is full,
// which stops the node.

import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import type { Effect } from '../../foundation/faults/fault.ts';
import type { Clock, Storage } from '../../foundation/io.ts';

export type DiskEffect = Extract<Effect, { kind: 'disk-slow' | 'disk-full' }>;

export class FaultyStorage implements Storage {
  readonly #inner: Storage;
  readonly #timer: Pick<Clock, 'after'>;
  #delayMs = 0;
  #isFull = false;
  /** The most recent delayed write. Later writes wait for it, to keep their order. */
  #latest: Promise<unknown> | null = null;
  /** Each of these ends the delay of a write. */
  readonly #releases = new Set<() => void>();

  constructor(options: { readonly inner: Storage; readonly timer: Pick<Clock, 'after'> }) {
    this.#inner = options.inner;
    this.#timer = options.timer;
  }

  /** Replaces the active faults of this node's disk. If a delay ends, the waiting writes begin. */
  change(effects: readonly DiskEffect[]): void {
    const beforeMs = this.#delayMs;
    this.#delayMs = effects.reduce(
      (sum, effect) => sum + (effect.kind === 'disk-slow' ? effect.delayMs : 0),
      0,
    );
    this.#isFull = effects.some(({ kind }) => kind === 'disk-full');
    if (this.#delayMs < beforeMs) for (const release of this.#releases) release();
  }

  get logBytes(): number {
    return this.#inner.logBytes;
  }

  get logWrites(): number {
    return this.#inner.logWrites;
  }

  recover(): ReturnType<Storage['recover']> {
    return this.#inner.recover();
  }

  persist(batch: Parameters<Storage['persist']>[0]): Promise<void> {
    return this.#isFull ? full() : this.#delayed(() => this.#inner.persist(batch));
  }

  saveState(batch: Parameters<Storage['saveState']>[0]): Promise<void> {
    return this.#isFull ? full() : this.#delayed(() => this.#inner.saveState(batch));
  }

  release(applied: Parameters<Storage['release']>[0]): Promise<void> {
    return this.#inner.release(applied);
  }

  async close(): Promise<void> {
    await this.#latest;
    return this.#inner.close();
  }

  /**
   * Delays the start of a write, not just its completion, so that a power failure during the delay loses
   * the data.
   */
  #delayed(write: () => Promise<void>): Promise<void> {
    if (this.#delayMs === 0 && this.#latest === null) return write();
    const begun = Promise.all([this.#latest, this.#wait()]).then(() => {
      if (this.#latest === begun) this.#latest = null;
      return { done: write() };
    });
    this.#latest = begun;
    return begun.then(({ done }) => done);
  }

  #wait(): Promise<void> {
    return new Promise((resolve) => {
      const release = () => {
        this.#releases.delete(release);
        cancel();
        resolve();
      };
      const cancel = this.#timer.after(this.#delayMs, release);
      this.#releases.add(release);
    });
  }
}

function full(): Promise<never> {
  return Promise.reject(
    new DsysError({
      code: 'disk-full',
      message: 'the disk is full (a fault that you have started); acknowledged writes are safe',
      hint: advice`end the fault: ${dsys`heal`}; then start the node again: ${dsys`start all`}`,
    }),
  );
}
