// Compiles the C code that dsys ships as source. The result is kept in a cache in DSYS_HOME, under the hash
// of the source and the compiler's command, so it is built once for each version.

import { execFile } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, readFileSync, renameSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { DsysError } from './errors.ts';
import { cacheDirectory } from './home/home.ts';
import { packageRoot } from './package.ts';

export const compilerHint =
  'install a C compiler (sudo apt install gcc libc6-dev), or name one in the variable CC';

/** The compiler and its first flags. As in make, the variable CC chooses them. */
export function compilerCommand(): readonly [string, ...string[]] {
  const [program, ...flags] = (process.env.CC ?? '').split(/\s+/).filter(Boolean);
  return [program ?? 'cc', ...flags];
}

/** Writes the shared library of `source`, which is a path inside the package, to `target`. */
export async function buildLibrary(source: string, target: string): Promise<void> {
  const path = join(packageRoot(), source);
  const [program, ...given] = compilerCommand();
  const flags = [...given, '-O2', '-shared', '-fPIC'];
  const hash = createHash('sha256')
    .update(readFileSync(path))
    .update([process.arch, program, ...flags].join(' '))
    .digest('hex');
  const cached = join(cacheDirectory(), `${basename(source, '.c')}-${hash.slice(0, 16)}.so`);
  if (existsSync(cached)) return copyFileSync(cached, target);
  // The compiler's temporary files go beside the target, so that they are deleted with it.
  const env = { ...process.env, TMPDIR: dirname(target) };
  await promisify(execFile)(program, [...flags, '-o', target, path, '-ldl'], { env }).catch(
    (cause) => {
      throw notCompiled(program, source, cause);
    },
  );
  addToCache(target, cached);
}

function notCompiled(program: string, source: string, cause: unknown): DsysError {
  const { code, stderr = '' } = Object(cause);
  const reason = /^.*error.*$/m.exec(stderr)?.[0] ?? stderr.trim().split('\n')[0];
  const why = code === 'ENOENT' ? `${program} is not installed` : reason || `${program} has failed`;
  const message = `cannot compile ${basename(source)}: ${why}`;
  return new DsysError({ code: 'not-simulated', message, hint: compilerHint, cause });
}

/** Returns false if the cache cannot be written. That only costs the time to compile again. */
function addToCache(file: string, cached: string): boolean {
  // Rename a complete copy, because several processes may build and read the same file at once.
  const copy = `${cached}.${randomUUID()}`;
  try {
    mkdirSync(dirname(cached), { recursive: true, mode: 0o700 });
    copyFileSync(file, copy);
    renameSync(copy, cached);
    return true;
  } catch {
    return false;
  }
}
