// Compiles the C code that dsys ships as source. The result is kept in a cache in DSYS_HOME, under the hash
// of the source, the compiler's command and the C library, so it is built once for each version.

import { execFile } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import {
  closeSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { DsysError, type ErrorCode } from './errors.ts';
import { cacheDirectory } from './home/home.ts';
import { succeeds } from './if-possible.ts';
import { packageRoot } from './package.ts';

const checksumBytes = 32;

export const compilerHint =
  'install a C compiler (sudo apt install gcc libc6-dev), or name one in the variable CC';

/** The compiler and its first flags. As in make, the variable CC chooses them. */
export function compilerCommand(): readonly [string, ...string[]] {
  const [program, ...flags] = (process.env.CC ?? '').split(/\s+/).filter(Boolean);
  return [program ?? 'cc', ...flags];
}

export interface NativeCode {
  /** Paths inside the package. The first one names the result. Headers count only for the hash. */
  readonly sources: readonly [string, ...string[]];
  /** What the compiler needs to make a library or a program of them. */
  readonly flags: readonly string[];
  /** The code of the error if they cannot be compiled. */
  readonly errorCode: ErrorCode;
}

/** Writes the compiled code to `target`. */
export async function buildNativeCode(code: NativeCode, target: string): Promise<void> {
  const paths = code.sources.map((source) => join(packageRoot(), source));
  const [program, ...given] = compilerCommand();
  const libc = await promisify(execFile)('getconf', ['GNU_LIBC_VERSION']).catch(() => null);
  const hash = createHash('sha256').update(
    [process.arch, libc?.stdout, program, ...given, ...code.flags].join(' '),
  );
  for (const path of paths) hash.update(readFileSync(path));
  const name = `${basename(code.sources[0], '.c')}-${hash.digest('hex').slice(0, 16)}`;
  const cached = join(cacheDirectory(), name);
  const compiled = readFromCache(cached);
  if (compiled !== null) return writeFileSync(target, compiled, { mode: 0o755 });
  const units = paths.filter((path) => path.endsWith('.c'));
  const args = [...given, '-O2', '-o', target, ...units, ...code.flags];
  // The compiler's temporary files go beside the target, so that they are deleted with it.
  const env = { ...process.env, TMPDIR: dirname(target) };
  await promisify(execFile)(program, args, { env }).catch((cause) => {
    throw notCompiled(program, code, cause);
  });
  addToCache(readFileSync(target), cached);
}

function notCompiled(
  program: string,
  { sources, errorCode }: NativeCode,
  cause: unknown,
): DsysError {
  const { code, stderr = '' } = Object(cause);
  const reason = /^.*error.*$/m.exec(stderr)?.[0] ?? stderr.trim().split('\n')[0];
  const why = code === 'ENOENT' ? `${program} is not installed` : reason || `${program} failed`;
  const message = `cannot compile ${basename(sources[0])}: ${why}`;
  return new DsysError({ code: errorCode, message, hint: compilerHint, cause });
}

/** An entry begins with this checksum, which shows whether it was damaged or renamed. */
function checksum(compiled: Buffer, cached: string): Buffer {
  return createHash('sha256').update(basename(cached)).update(compiled).digest();
}

/** Returns null if the entry is missing or damaged, or if another user could have written it. */
function readFromCache(cached: string): Buffer | null {
  let fd: number | undefined;
  try {
    fd = openSync(cached, 'r');
    const { uid, mode } = fstatSync(fd);
    if (uid !== process.geteuid?.() || (mode & 0o022) !== 0) return null;
    const entry = readFileSync(fd);
    const compiled = entry.subarray(checksumBytes);
    return checksum(compiled, cached).equals(entry.subarray(0, checksumBytes)) ? compiled : null;
  } catch {
    return null;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** Returns false if the cache cannot be written. That only costs the time to compile again. */
function addToCache(compiled: Buffer, cached: string): boolean {
  // Rename a complete copy, because several processes may build and read the same file at once.
  const copy = `${cached}.${randomUUID()}`;
  return succeeds(() => {
    mkdirSync(dirname(cached), { recursive: true, mode: 0o700 });
    const entry = Buffer.concat([checksum(compiled, cached), compiled]);
    writeFileSync(copy, entry, { flag: 'wx', mode: 0o600 });
    renameSync(copy, cached);
  });
}
