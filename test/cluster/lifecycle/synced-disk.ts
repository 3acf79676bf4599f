// Simulates what a power failure leaves of a directory if only the guarantees of fsync hold: the
// content of each file when it was last synced, and the names in each directory when that was last
// synced. Works only on Linux, where the path of an open file can be read.

import fs, { mkdirSync, readdirSync, readFileSync, readlinkSync, rmSync, statSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { vi } from 'vitest';

interface Entry {
  readonly name: string;
  readonly inode: number;
  readonly isDirectory: boolean;
}

export class SyncedDisk {
  readonly #files = new Map<number, Buffer>();
  readonly #directories = new Map<number, readonly Entry[]>();

  /** Records every sync of this process until `vi.restoreAllMocks()`. */
  static async watch(): Promise<SyncedDisk> {
    const disk = new SyncedDisk();
    vi.spyOn(fs, 'fsync').mockImplementation((fd, done) => {
      disk.#onSync(fd);
      done(null);
    });
    vi.spyOn(fs, 'fsyncSync').mockImplementation((fd) => disk.#onSync(fd));
    syncBuiltinESMExports();
    return disk;
  }

  /** Replaces the content of `directory`, whose own name is assumed to be durable. */
  cutPower(directory: string): void {
    const { ino } = statSync(directory);
    for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true });
    this.#restore(directory, ino);
  }

  #onSync(fd: number): void {
    const path = readlinkSync(`/proc/self/fd/${fd}`);
    const facts = statSync(path);
    if (facts.isDirectory()) this.#directories.set(facts.ino, entriesOf(path));
    else this.#files.set(facts.ino, readFileSync(path));
  }

  #restore(directory: string, inode: number): void {
    for (const entry of this.#directories.get(inode) ?? []) {
      const path = join(directory, entry.name);
      if (!entry.isDirectory) fs.writeFileSync(path, this.#files.get(entry.inode) ?? '');
      else {
        mkdirSync(path);
        this.#restore(path, entry.inode);
      }
    }
  }
}

function entriesOf(directory: string): Entry[] {
  return readdirSync(directory).map((name) => {
    const facts = statSync(join(directory, name));
    return { name, inode: facts.ino, isDirectory: facts.isDirectory() };
  });
}
