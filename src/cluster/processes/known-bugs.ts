// Builds node programs with a deliberate bug, for `dsys up --bug`. Such a cluster keeps its own copy of the
// node program in its directory, patched as described in dist/bugs.json.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeFileWhole } from '../../foundation/atomic-files.ts';
import { readBuiltFile } from '../../foundation/build.ts';
import { didYouMean } from '../../foundation/did-you-mean.ts';
import { usageError } from '../../foundation/errors.ts';
import type { ClusterPaths } from '../../foundation/home/home.ts';
import { nodeProgram, packageRoot } from '../../foundation/package.ts';

/**
 * By the name for users. `id` names the mutant in test/mutants/bugs, and `workload` has the arguments of
 * `dsys workload` that reveal it, which `npm run bugs` checks.
 */
export function knownBugs(): Record<string, { readonly id: string; readonly workload: string }> {
  return JSON.parse(readFileSync(join(packageRoot(), 'templates/bugs.json'), 'utf8'));
}

/** Replacing `removed` characters at `at` by `text` puts the bug into a bundle. */
export interface Difference {
  readonly at: number;
  readonly removed: number;
  readonly text: string;
}

interface Bug extends Record<'node' | 'simulator', Difference> {
  /** What is wrong, and what follows from it. */
  readonly story: string;
  readonly workload: string;
}

const marker = '// dsys up --bug ';

export function readBug(name: string): Bug | undefined {
  return JSON.parse(readBuiltFile('bugs.json'))[name];
}

/** Throws `usage` for an unknown name. */
export function expectBug(name: string): void {
  const names = Object.keys(knownBugs());
  // The build may take a while or fail, so it must precede the creation of a cluster.
  if (names.includes(name) && readBug(name)) return;
  const similar = didYouMean(name, names);
  throw usageError(
    `there is no bug called ${JSON.stringify(name)}`,
    similar === null ? `bugs: ${names.join(', ')}` : `did you mean ${similar}?`,
  );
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
  // This comes first, because it may build the bundle.
  const { at = 0, removed = 0, text = '' } = readBug(name ?? '')?.[bundle] ?? {};
  const filename = join(packageRoot(), `dist/${bundle}.cjs`);
  const original = readFileSync(filename, 'utf8');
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
