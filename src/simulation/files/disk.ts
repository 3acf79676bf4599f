// The disk of one or more simulated programs. It outlives their processes, and only a power cut loses data.

import { resolve } from 'node:path';
import type { Random } from '../../core/model/random.ts';
import type { FileObserver, Loss } from '../../verification/trace/file-operation.ts';
import type { Guest } from '../guest/guest.ts';
import { FileSystem } from './file-system.ts';
import type { File } from './inodes.ts';
import { Mount } from './mount.ts';
import { type Output, SystemCalls } from './system-calls.ts';

export interface DiskOptions {
  /** The program's own directory. It starts out empty, whatever the real file system has at this path. */
  readonly directory: string;
  /** Default: 256 MiB. */
  readonly capacityBytes?: number;
}

/**
 * For each guest, a function that returns its mount. The mount is created on first use, because most programs
 * never touch a file.
 */
const mounts = new WeakMap<Guest, (when?: 'if-used') => Mount | undefined>();

/** Returns the guest's mount. Undefined if it has no disk or, with `if-used`, if the disk was never used. */
export function mountOf(guest: Guest, when?: 'if-used'): Mount | undefined {
  return mounts.get(guest)?.(when);
}

/**
 * Returns the file if the guest has changed it, or undefined if it is still the real one. `path` must have
 * no symbolic links.
 */
export function writtenFile(guest: Guest, path: string): File | undefined {
  const inode = mountOf(guest, 'if-used')?.calls.fileSystem.inodes.known(path);
  return inode?.kind === 'file' && inode.isSimulated ? inode : undefined;
}

export class Disk {
  readonly directory: string;
  readonly #capacityBytes: number;
  #fileSystem: FileSystem | null = null;
  /** The mounts of this disk, newest last. The newest is kept even after its guest has died. */
  #inUse: Mount[] = [];

  constructor({ directory, capacityBytes = 256 * 2 ** 20 }: DiskOptions) {
    this.directory = resolve(directory);
    this.#capacityBytes = capacityBytes;
  }

  /** Routes the guest's `node:fs` calls to this disk. By default, its stdout and stderr go to its log. */
  mount(guest: Guest, observer?: FileObserver, output: Output = logOf(guest)): void {
    let mount: Mount | undefined;
    mounts.set(guest, (when) => {
      if (when === 'if-used' && this.#fileSystem === null) return undefined;
      mount ??= this.#use(guest, observer, output);
      return mount;
    });
  }

  /** Drops or tears what was not synced. The guests of this disk must have been killed. */
  cutPower(random: Random, hitsOneFile = false): readonly Loss[] {
    const last = this.#inUse.at(-1);
    return last?.calls.fileSystem.cutPower(random, last.guest.wallMs(), hitsOneFile) ?? [];
  }

  #use(guest: Guest, observer: FileObserver | undefined, output: Output): Mount {
    this.#fileSystem ??= new FileSystem({
      directory: this.directory,
      capacityBytes: this.#capacityBytes,
      originMs: guest.timeOrigin,
      openInodes: () => this.#living().flatMap(({ calls }) => calls.descriptors.inodes),
    });
    const mount = new Mount(guest, new SystemCalls(guest, this.#fileSystem, output), observer);
    this.#inUse = [...this.#living(), mount];
    return mount;
  }

  #living(): readonly Mount[] {
    return this.#inUse.filter(({ guest }) => guest.isAlive);
  }
}

function logOf(guest: Guest): Output {
  return (_, data) => guest.log(Buffer.from(data).toString());
}
