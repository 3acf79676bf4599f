// Builds node programs with a deliberate bug, for `dsys up --bug`. Such a cluster keeps its own copy of the
// node program in its directory, patched as described in dist/bugs.json.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeFileWhole } from '../../foundation/atomic-files.ts';
import { didYouMean } from '../../foundation/did-you-mean.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { ClusterPaths } from '../../foundation/home/home.ts';
import { nodeProgram, packageRoot } from '../../foundation/package.ts';

interface Difference {
  readonly at: number;
  readonly removed: number;
  readonly text: string;
}

const marker = '// dsys up --bug ';

interface Bug {
  /** What is wrong, and what follows from it. */
  readonly story: string;
  /** The arguments of `dsys workload` that reveal the bug. */
  readonly workload: string;
}

/** All deliberate bugs, by name. */
export function knownBugs(): Readonly<Record<string, Bug>> {
  return readBugs();
}

function readBugs(): Readonly<Record<string, Bug & Record<'node' | 'simulator', Difference>>> {
  return JSON.parse(readFileSync(join(packageRoot(), 'dist/bugs.json'), 'utf8'));
}

/** Throws `usage` for an unknown name. */
export function expectBug(name: string): void {
  const names = Object.keys(readBugs());
  if (names.includes(name)) return;
  const similar = didYouMean(name, names);
  throw new DsysError({
    code: 'usage',
    message: `there is no bug called ${JSON.stringify(name)}`,
    hint: similar === null ? `bugs: ${names.join(', ')}` : `did you mean ${similar}?`,
  });
}

export function writeBrokenProgram(paths: ClusterPaths, name: string): void {
  const { filename, text } = bundleWith('node', name);
  const file = JSON.stringify(filename);
  // Make the patched copy resolve its packages as if it were dist/node.cjs.
  const place = `(require('node:module').createRequire(${file}), ${file})`;
  const whole = `((require, __filename) => {${text}\n})${place};`;
  writeFileWhole(paths.program, `${marker}${name}\n${whole}\n`);
}

/** Returns the path of a bundle, and its text with this bug, or without one if `name` is null. */
export function bundleWith(bundle: 'node' | 'simulator', name: string | null) {
  const filename = join(packageRoot(), `dist/${bundle}.cjs`);
  const original = readFileSync(filename, 'utf8');
  const { at = 0, removed = 0, text = '' } = readBugs()[name ?? '']?.[bundle] ?? {};
  return { filename, text: original.slice(0, at) + text + original.slice(at + removed) };
}

/** The program that the nodes of the cluster run. */
export function programOf(paths: ClusterPaths): string {
  return existsSync(paths.program) ? paths.program : nodeProgram();
}

/** The name of the deliberate bug; null: none. */
export function bugOf(paths: ClusterPaths): string | null {
  if (!existsSync(paths.program)) return null;
  const [first = ''] = readFileSync(paths.program, 'utf8').split('\n', 1);
  return first.startsWith(marker) ? first.slice(marker.length) : 'unknown';
}
