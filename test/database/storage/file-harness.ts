// The file storage in a temporary directory, for the storage contract. Writes can be blocked, counted
// and broken. A crash is simulated by a copy of the directory.

import { cp, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type DurableFile, type Files, realFiles } from '../../../src/database/storage/files.ts';
import { openFileStorage } from '../../../src/database/storage/storage.ts';
import type { Storage } from '../../../src/foundation/io.ts';
import type { StorageHarness } from '../../foundation/io/storage.contract.ts';

export const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Fails after 10 seconds. */
export async function until(condition: () => boolean): Promise<void> {
  const limit = performance.now() + 10_000;
  while (!condition()) {
    if (performance.now() > limit) throw new Error(`waited too long for ${condition}`);
    await turn();
  }
}

/** An error like those of the operating system. */
export function systemError(code: string): Error {
  return Object.assign(new Error(`${code}: simulated, write`), { code });
}

export class GatedFiles implements Files {
  writes = 0;
  held = false;
  broken: Error | null = null;
  creationBroken: Error | null = null;
  readonly #waiting: (() => void)[] = [];

  get waiting(): number {
    return this.#waiting.length;
  }

  makeDirectory = realFiles.makeDirectory;
  list = realFiles.list;
  read = realFiles.read;
  rename = realFiles.rename;
  remove = realFiles.remove;

  async create(...args: Parameters<Files['create']>): Promise<void> {
    const broken = this.broken ?? this.creationBroken;
    if (broken) throw broken;
    return realFiles.create(...args);
  }

  async open(path: string): Promise<DurableFile> {
    const file = await realFiles.open(path);
    return {
      write: async (bytes, position) => {
        if (this.held) await new Promise<void>((resolve) => this.#waiting.push(resolve));
        if (this.broken) throw this.broken;
        await file.write(bytes, position);
        this.writes += 1;
      },
      close: () => file.close(),
    };
  }

  continueOne(): void {
    this.#waiting.shift()?.();
  }

  continueAll(): void {
    this.held = false;
    for (const resume of this.#waiting.splice(0)) resume();
  }
}

export class FileHarness implements StorageHarness {
  readonly #root: string;
  readonly #segmentBytes: number;
  readonly #opened: { storage: Storage; files: GatedFiles }[] = [];
  readonly warnings: string[] = [];
  #crashes = 0;
  #files = new GatedFiles();
  #writesBefore = 0;

  private constructor(root: string, segmentBytes: number) {
    this.#root = root;
    this.#segmentBytes = segmentBytes;
  }

  static async make(segmentBytes = 16 << 10): Promise<FileHarness> {
    return new FileHarness(await mkdtemp(join(tmpdir(), 'dsys-storage-')), segmentBytes);
  }

  get directory(): string {
    return join(this.#root, `crash${this.#crashes}`, 'node1');
  }

  get logWrites(): number {
    return this.#files.writes - this.#writesBefore;
  }

  async open(): Promise<Storage> {
    const files = new GatedFiles();
    const { directory } = this;
    const onWarning = (text: string) => this.warnings.push(text);
    const segmentBytes = this.#segmentBytes;
    const storage = await openFileStorage({ directory, onWarning, segmentBytes, files });
    this.#opened.push({ storage, files });
    this.#files = files;
    return storage;
  }

  hold(): void {
    this.#files.held = true;
    this.#writesBefore = this.#files.writes;
  }

  untilLogWaits(): Promise<void> {
    return until(() => this.#files.waiting > 0);
  }

  async step(): Promise<void> {
    const { writes } = this.#files;
    this.#files.continueOne();
    await until(() => this.#files.writes > writes);
  }

  run<Value>(work: Promise<Value>): Promise<Value> {
    this.#files.continueAll();
    return work;
  }

  breakDisk(code: 'disk-full' | 'disk-failed'): void {
    this.#files.broken = systemError(code === 'disk-full' ? 'ENOSPC' : 'EIO');
  }

  /** Lets the creation of files fail. */
  breakCreation(code: string): void {
    this.#files.creationBroken = systemError(code);
  }

  async crash(): Promise<void> {
    const from = this.directory;
    this.#crashes += 1;
    while (!(await this.#copyUnchanged(from))) await rm(this.directory, { recursive: true });
  }

  /** Returns false if the engine has created or removed files during the copy. */
  async #copyUnchanged(from: string): Promise<boolean> {
    const before = await readdir(from, { recursive: true });
    await mkdir(this.directory, { recursive: true });
    try {
      await cp(from, this.directory, { recursive: true });
    } catch (error) {
      if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return false;
      throw error;
    }
    const after = await readdir(from, { recursive: true });
    return before.sort().join() === after.sort().join();
  }

  async close(): Promise<void> {
    for (const { storage, files } of this.#opened) {
      files.broken = systemError('EIO');
      files.continueAll();
      await storage.close();
    }
    await rm(this.#root, { recursive: true, force: true });
  }
}
