// The state of the build in a clone (.build/parts.ts). An installed package is complete, and never outdated.

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { readTextIfAny } from './atomic-files.ts';
import { DsysError } from './errors.ts';
import { ownEnvironment, packageRoot } from './package.ts';

/** The last build of a part, with paths relative to the root. */
export interface BuildRecord {
  readonly startedAt: number;
  readonly inputs: readonly string[];
  readonly outputs: readonly string[];
}

export function readBuildRecord(part: string): BuildRecord | null {
  return JSON.parse(readTextIfAny(join(packageRoot(), `dist/parts/${part}.json`)) ?? 'null');
}

/** Returns an input that was changed or deleted since the build began. */
export function findChangedInput({ startedAt, inputs }: Omit<BuildRecord, 'outputs'>) {
  const root = packageRoot();
  return inputs.find((path) => {
    const stats = statSync(`${root}/${path}`, { throwIfNoEntry: false });
    return stats === undefined || Math.floor(stats.mtimeMs) > startedAt;
  });
}

/** Reads a file of dist/ that `npm start` leaves out, and builds it first if it is missing. */
export function readBuiltFile(name: 'bugs.json' | 'viewer.html'): string {
  const cwd = packageRoot();
  const path = join(cwd, 'dist', name);
  if (!existsSync(path)) {
    if (process.stderr.isTTY) process.stderr.write(`building dist/${name} for its first use\n`);
    const words = ['.build/run.js', '.build/build.ts', name];
    if (spawnSync(process.execPath, words, { cwd, env: ownEnvironment() }).status !== 0)
      throw new DsysError({
        code: 'internal',
        message: `dist/${name} is missing, and could not be built`,
        hint: `run npm run build in ${cwd}`,
      });
  }
  return readFileSync(path, 'utf8');
}
