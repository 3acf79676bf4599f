// A temporary directory for the data and the socket of a server. It is deleted when the test's process ends,
// however it ends. PostgreSQL refuses to run as root, so under root its programs run as `nobody`.

import { type ChildProcess, spawn } from 'node:child_process';
import { lchownSync, linkSync, lstatSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { DsysError } from '../../foundation/errors.ts';
import { TemporaryDirectory } from '../../foundation/temporary-directory.ts';

const nobody = 65_534;
/** The path of a Unix socket has at most 107 bytes, and the rest of it takes about 40. */
const parentLengthMax = 60;

export class PrivateDirectory {
  readonly #user = process.getuid?.() === 0 ? { uid: nobody, gid: nobody } : null;
  readonly #directory = this.#create();
  readonly path = this.#directory.path;
  readonly #rootsDirectory = this.#user && this.#create();
  /** Where clients find a socket after `linkSocket`. */
  readonly socketDirectory = this.#rootsDirectory?.path ?? this.path;

  /**
   * Gives the directory and its files to the server's user. This process must not open files in it
   * afterwards, because any process of that user can replace them with links.
   */
  handOver(): void {
    if (this.#user === null) return;
    for (const name of [...readdirSync(this.path), '.'])
      lchownSync(join(this.path, name), this.#user.uid, this.#user.gid);
  }

  /** Starts a program of the server, with pipes for its standard streams and only the variables in `env`. */
  spawn(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): ChildProcess {
    return spawn(program, args, {
      ...this.#user,
      cwd: this.path,
      env: { PATH: process.env.PATH, LD_LIBRARY_PATH: process.env.LD_LIBRARY_PATH, ...env },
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

/** Can every user enter this directory and all above it? */
function isOpenToOthers(path: string): boolean {
  const isOpen = (statSync(path).mode & 0o001) !== 0;
  return isOpen && (path === dirname(path) || isOpenToOthers(dirname(path)));
}
