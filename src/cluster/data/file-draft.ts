// Writes a file that appears only when it is complete and durable, because the user may delete the cluster
// right afterwards. Until then, a file with the same name stays as it is, however this process ends.

import { createReadStream, existsSync, realpathSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { isSystemError, noRoomCodes, syncAll } from '../../foundation/atomic-files.ts';
import { DsysError } from '../../foundation/errors.ts';
import { TemporaryDirectory } from '../../foundation/temporary-directory.ts';

export const pieceBytes = 1 << 20;

export class FileDraft {
  /** For temporary files. It is next to the file, because a rename cannot cross file systems. */
  readonly directory: TemporaryDirectory;
  readonly #path: string;

  constructor(path: string) {
    this.#path = existsSync(path) ? realpathSync(path) : path;
    this.directory = new TemporaryDirectory(`${this.#path}.tmp-`);
  }

  async publish(...parts: readonly (string | AsyncIterable<string | Buffer>)[]): Promise<void> {
    const whole = join(this.directory.path, 'whole');
    // The file has the values of a cluster, so it is as private as DSYS_HOME, whatever it replaces.
    for (const part of parts) await writeFile(whole, part, { mode: 0o600, flag: 'a' });
    await syncAll([whole]);
    await rename(whole, this.#path);
    await syncAll([dirname(this.#path)]);
  }
}

export function readPieces(path: string): AsyncIterable<Buffer> {
  return createReadStream(path, { highWaterMark: pieceBytes });
}

/** Runs work that writes below TMPDIR, and says so if it fails. */
export async function inTmpdir<Result>(work: () => Result | Promise<Result>): Promise<Result> {
  try {
    return await work();
  } catch (cause) {
    throw asWriteError(`a temporary file in ${tmpdir()}`, cause, 'set TMPDIR to another directory');
  }
}

/** Explains the error of a system call. Returns any other error unchanged. */
export function asWriteError(
  path: string,
  cause: unknown,
  instead = 'name a file elsewhere',
): unknown {
  if (!isSystemError(cause)) return cause;
  const isFull = noRoomCodes.includes(cause.code);
  return new DsysError({
    code: isFull ? 'disk-full' : 'home-unusable',
    message: `cannot save ${path}: ${cause.message}`,
    hint: isFull
      ? `free some space, raise the limit on file sizes (ulimit -f), or ${instead}`
      : `check the permissions, or ${instead}`,
    cause,
  });
}
