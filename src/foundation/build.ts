// The state of the build in a clone (.build/parts.ts). An installed package is complete, and never outdated.

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { readTextIfAny } from './atomic-files.ts';
import { DsysError } from './errors.ts';
import { ownEnvironment, packageRoot } from './package.ts';

/** The times of files, by their path from the root. */
type Times = Readonly<Record<string, number>>;

export function readBuildRecord(part: string): { inputs: Times; outputs: string[] } | null {
  return JSON.parse(readTextIfAny(join(packageRoot(), `dist/parts/${part}.json`)) ?? 'null');
}

export function findChangedInput(inputs: Times = {}): string | undefined {
  const root = packageRoot();
  return Object.entries(inputs).find(([path, ms]) => {
    const now = statSync(`${root}/${path}`, { throwIfNoEntry: false })?.mtimeMs;
    // Archives and container images keep only whole seconds.
    return now !== ms && now !== ms - (ms % 1000);
  })?.[0];
}

/** Reads a file of dist/ that `npm start` leaves out, and builds it first if it is missing. */
export function readBuiltFile(name: 'bugs.json' | 'viewer.html'): string {
  const cwd = packageRoot();
  const path = join(cwd, 'dist', name);
  if (!existsSync(path)) {
    if (process.stderr.isTTY) process.stderr.write(`building dist/${name} for its first use\n`);
    const words = ['.build/build.ts', name];
    const { status, stderr } = spawnSync(process.execPath, words, { cwd, env: ownEnvironment() });
    if (status !== 0)
      throw new DsysError({
        code: 'internal',
        message: `cannot build dist/${name}: ${stderr}`.trim(),
        hint: `run npm run build in ${cwd}`,
      });
  }
  return readFileSync(path, 'utf8');
}
