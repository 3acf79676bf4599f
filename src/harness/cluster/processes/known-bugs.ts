// Builds node programs with a deliberate bug, for `dsys up --bug`. Such a cluster keeps its own copy of the
// node program in its directory, patched as described in dist/bugs.json.

import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { compileFunction } from 'node:vm';
import { writeFileWhole } from '../../../foundation/atomic-files.ts';
import { didYouMean } from '../../../foundation/did-you-mean.ts';
import { DsysError } from '../../../foundation/errors.ts';
import type { ClusterPaths } from '../../../foundation/home/home.ts';
import { nodeProgram, packageRoot } from '../../../foundation/package.ts';
import type { simulateScenario } from '../../../simulation/cluster/scenario-entry.ts';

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
  const bug = readBugs()[name];
  if (bug === undefined) return;
  const original = join(packageRoot(), 'dist/node.cjs');
  const broken = changed(original, bug.node);
  const file = JSON.stringify(original);
  // Make the patched copy resolve its packages as if it were dist/node.cjs.
  const place = `(require('node:module').createRequire(${file}), ${file})`;
  const whole = `((require, __filename) => {${broken}\n})${place};`;
  writeFileWhole(paths.program, `${marker}${name}\n${whole}\n`);
}

/**
 * Returns the function that runs scenarios on simulated nodes with this bug, or without one if `name` is
 * null.
 */
export function simulatorWith(name: string | null): typeof simulateScenario {
  if (name !== null) expectBug(name);
  const filename = join(packageRoot(), 'dist/simulator.cjs');
  const text = changed(
    filename,
    readBugs()[name ?? '']?.simulator ?? { at: 0, removed: 0, text: '' },
  );
  const module = { exports: {} as { simulateScenario: typeof simulateScenario } };
  compileFunction(text, ['module', 'require', '__filename'], { filename })(
    module,
    createRequire(filename),
    filename,
  );
  return module.exports.simulateScenario;
}

function changed(path: string, { at, removed, text }: Difference): string {
  const original = readFileSync(path, 'utf8');
  return original.slice(0, at) + text + original.slice(at + removed);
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
