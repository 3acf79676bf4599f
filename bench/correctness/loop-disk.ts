// A disk whose power failure can be simulated: an ext4 file system in a file, mounted through a
// loop device. As on a real disk, synced data survives and data in memory is lost. Requires Linux,
// root, mkfs.ext4 and perl.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitUntil } from '../../src/cluster/wait-until.ts';
import { processesWith } from '../lib/processes.ts';

const endMsMax = 5000;

/** EXT4_IOC_SHUTDOWN with NOLOGFLUSH: the file system writes nothing from now on. */
const shutDown =
  'sysopen($d, $ARGV[0], 0) or die $!; $how = pack("L", 2); ioctl($d, 0x8004587d, $how) or die $!';

export class LoopDisk {
  readonly #root = mkdtempSync(join(tmpdir(), 'dsys-disk-'));
  readonly #image = join(this.#root, 'image');
  readonly directory = join(this.#root, 'mounted');

  constructor() {
    mkdirSync(this.directory);
    writeFileSync(this.#image, '');
    run('mkfs.ext4', '-q', '-F', this.#image, '1G');
    this.#mount();
  }

  /**
   * Cuts the power of the disk, kills all processes whose DSYS_HOME is on it, and mounts it again.
   */
  async cutPower(): Promise<void> {
    run('perl', '-e', shutDown, this.directory);
    for (const pid of processesWith(`DSYS_HOME=${this.directory}`)) process.kill(pid, 'SIGKILL');
    // A process that is exiting keeps its files open for a moment.
    const ask = () => isDone('umount', this.directory) || null;
    await waitUntil({ ask, everyMs: 20, timeoutMs: endMsMax });
    this.#mount();
  }

  remove(): void {
    run('umount', this.directory);
    rmSync(this.#root, { recursive: true });
  }

  #mount(): void {
    run('mount', '-o', 'loop', this.#image, this.directory);
  }
}

function isDone(file: string, ...args: readonly string[]): boolean {
  return spawnSync(file, args, { stdio: 'ignore' }).status === 0;
}

function run(file: string, ...args: readonly string[]): void {
  execFileSync(file, args, { stdio: ['ignore', 'ignore', 'inherit'] });
}
