// A temporary directory that is removed however this process ends. No handler runs after SIGKILL, so that is
// left to a shell, which waits for the end of its input.

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import type { Socket } from 'node:net';

export class TemporaryDirectory {
  readonly path: string;
  /** The input of the shell. A child process that inherits it keeps the directory until it has ended. */
  readonly keepAlive: Socket | null;
  readonly #shell: ChildProcess;
  readonly #ended: Promise<unknown>;

  /** The path is `prefix` with a random ending. */
  constructor(prefix: string) {
    this.path = mkdtempSync(prefix);
    this.#shell = spawn('/bin/sh', ['-c', 'read -r _; rm -rf -- "$1"', 'dsys', this.path], {
      // A process group of its own keeps Ctrl-C away.
      detached: true,
      env: { PATH: '/usr/bin:/bin:/run/current-system/sw/bin' },
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    // Some container images have no shell.
    this.#shell.on('error', () => process.once('exit', () => this.#removeWithoutShell()));
    this.#ended = new Promise((resolve) => this.#shell.on('close', resolve));
    this.keepAlive = this.#shell.stdin as Socket | null;
    this.keepAlive?.unref();
    this.#shell.unref();
  }

  /** Removes the directory before this process ends. */
  async remove(): Promise<void> {
    this.#shell.ref();
    this.keepAlive?.destroy();
    await this.#ended;
    if (this.#shell.exitCode !== 0) this.#removeWithoutShell();
  }

  #removeWithoutShell(): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}
