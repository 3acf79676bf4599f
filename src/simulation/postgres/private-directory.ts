// A temporary directory for the data and the socket of a server. It is deleted when the test's process ends,
// however it ends. PostgreSQL refuses to run as root, so under root its programs run as `nobody`.

import { type ChildProcess, spawn } from 'node:child_process';
import { linkSync, lstatSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { DsysError } from '../../foundation/errors.ts';
import {
  handOver,
  isOpenToOthers,
  isRoot,
  nobody,
  searchVariables,
} from '../../foundation/nobody.ts';
import { TemporaryDirectory } from '../../foundation/temporary-directory.ts';

/** The path of a Unix socket has at most 107 bytes, and the rest of it takes about 40. */
const parentLengthMax = 60;

export class PrivateDirectory {
  readonly #user = isRoot() ? nobody : null;
  readonly #directory = this.#create();
  readonly path = this.#directory.path;
  readonly #rootsDirectory = this.#user && this.#create();
  /** Where clients find a socket after `linkSocket`. */
  readonly socketDirectory = this.#rootsDirectory?.path ?? this.path;

  /** Gives the directory and its files to the server's user. This process must not open them afterwards. */
  handOver(): void {
    if (this.#user !== null) handOver(this.path);
  }

  /** Starts a program of the server, with pipes for its standard streams and only the variables in `env`. */
  spawn(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): ChildProcess {
    return spawn(program, args, {
      ...this.#user,
      cwd: this.path,
      env: { ...searchVariables(process.env), ...env },
      // A separate session keeps Ctrl-C away, so that the program ends in order when its input is closed.
      detached: true,
      stdio: ['pipe', 'pipe', 'pipe', this.#directory.keepAlive],
    });
  }

  /**
   * Root would follow a symbolic link to any other socket. It therefore connects through a hard link in a
   * directory of its own, which no other user can replace after the check.
   */
  linkSocket(name: string): void {
    if (this.#user === null) return;
    const link = join(this.socketDirectory, name);
    rmSync(link, { force: true });
    linkSync(join(this.path, name), link);
    const stats = lstatSync(link);
    if (stats.isSocket() && stats.uid === this.#user.uid) return;
    throw new DsysError({
      code: 'start-failed',
      message: `${join(this.path, name)} is not the socket of PostgreSQL`,
      hint: 'a process of the user nobody replaced it; run the test as an ordinary user',
    });
  }

  async remove(): Promise<void> {
    await Promise.all([this.#directory.remove(), this.#rootsDirectory?.remove()]);
  }

  #create(): TemporaryDirectory {
    const given = resolve(tmpdir());
    // Other characters have a meaning in LD_PRELOAD, in URLs, or in PostgreSQL's list of socket directories.
    const isPlain = /^[\w./-]+$/.test(given) && given.length <= parentLengthMax;
    let parent = given;
    try {
      if (!isPlain || (this.#user !== null && !isOpenToOthers(given))) parent = '/tmp';
      return new TemporaryDirectory(join(parent, 'dsys-postgres-'));
    } catch (cause) {
      throw new DsysError({
        code: 'start-failed',
        message: `cannot create a directory for PostgreSQL in ${parent} (${Object(cause).code})`,
        hint: 'set TMPDIR to a directory that you can write to',
        cause,
      });
    }
  }
}
