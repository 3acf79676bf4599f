// A simulated disk on which a test can start one process after the other.

import fs from 'node:fs';
import { seededRandom } from '../../../src/core/model/random.ts';
import { Disk, type DiskOptions } from '../../../src/simulation/files/disk.ts';
import { Guest } from '../../../src/simulation/guest/guest.ts';
import { Scheduler } from '../../../src/simulation/guest/scheduler.ts';
import { inRuntime, installRuntime } from '../../../src/simulation/runtime/runtime.ts';
import type { FileObserver, Loss } from '../../../src/verification/trace/file-operation.ts';

/** The functions as a module has them that was loaded before dsys. */
export const originalFs = { ...fs };

installRuntime();

export const startMs = 1_700_000_000_000;

export class Machine {
  readonly scheduler = new Scheduler();
  readonly output: string[] = [];
  readonly #disk: Disk;
  readonly #seed: number;
  #starts = 0;

  constructor(options: Partial<DiskOptions> & { readonly seed?: number } = {}) {
    this.#disk = new Disk({ directory: '/data', ...options });
    this.#seed = options.seed ?? 1;
  }

  /** Starts a process, and kills it when the program has returned. */
  run<Result>(
    program: (guest: Guest) => Result | Promise<Result>,
    observer: Partial<FileObserver> = {},
  ): Promise<Result> {
    const { scheduler } = this;
    const { promise, guest } = this.#start(program, observer);
    return inRuntime(() => scheduler.run(promise)).finally(() => guest.kill());
  }

  /** Lets a minute pass, for a program that will never return. */
  async runUntilDead(program: (guest: Guest) => unknown, observer: Partial<FileObserver> = {}) {
    this.#start(program, observer).promise.catch(() => null);
    await inRuntime(() => this.scheduler.run(this.scheduler.sleep(60_000)));
  }

  cutPower(): readonly Loss[] {
    return this.#disk.cutPower(seededRandom(`${this.#seed}/power/${this.#starts}`));
  }

  #start<Result>(
    program: (guest: Guest) => Result | Promise<Result>,
    observer: Partial<FileObserver>,
  ) {
    let fail = (_: unknown): void => undefined;
    const guest = new Guest({
      scheduler: this.scheduler,
      random: seededRandom(`${this.#seed}/${++this.#starts}`),
      wallMs: () => startMs + this.scheduler.nowMs,
      log: (line) => this.output.push(line),
      onError: (error) => fail(error),
      onRefusal: (error) => fail(error),
    });
    this.#disk.mount(guest, { before: () => null, after: () => undefined, ...observer });
    const promise = new Promise<Result>((resolve, reject) => {
      fail = reject;
      guest.after(0, () => void Promise.resolve(program(guest)).then(resolve, reject));
    });
    return { promise, guest };
  }
}
