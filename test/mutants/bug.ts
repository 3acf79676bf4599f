// A deliberate bug, described by a file in test/mutants/bugs/ with the name of the bug: which text in
// which source file is replaced, an explanation, an example of such a bug elsewhere, and which
// checks must find it.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { InvariantName } from '../../src/simulation/cluster/outcome.ts';
import type { GeneratorOptions } from '../../src/simulation/cluster/plans/generate-plan.ts';

export interface CatchingTest {
  readonly file: string;
  /** A regular expression, as for `vitest -t`. */
  readonly name: string;
}

/** The content of the file. Source text is a list of lines. */
interface BugFile {
  readonly story: string;
  /**
   * The section of a paper, a public report, or a page in docs/ that describes the violated rule.
   */
  readonly source: string;
  readonly consensus?: GeneratorOptions['consensus'];
  readonly firstSeed?: number;
  readonly plan?: string | number;
  readonly test?: CatchingTest;
  readonly file: string;
  readonly replace: readonly string[];
  readonly by: readonly string[];
  readonly expect?: readonly InvariantName[];
  readonly symptoms?: readonly InvariantName[];
}

export interface Bug {
  readonly id: string;
  readonly story: string;
  readonly source: string;
  /** The clusters in which the bug can be found. Default: Raft. */
  readonly consensus?: GeneratorOptions['consensus'];
  /** The pinned seed, which finds the bug. Default: 1. */
  readonly firstSeed?: number;
  /**
   * For a bug that generated plans almost never meet: a plan in test/simulation/cluster/regressions, or the
   * seed that generates one.
   */
  readonly plan?: string | number;
  /** The test that must fail, for code that no plan runs. It replaces `expect`. */
  readonly test?: CatchingTest;
  /** Relative to the root of the repository. */
  readonly file: string;
  /** Occurs exactly once in the file. */
  readonly replace: string;
  readonly by: string;
  /** The bug must violate one of these first. Which one depends on the run. */
  readonly expect: readonly InvariantName[];
  /**
   * Other checks that may fail because of the bug. They do not prove that it was found, so the
   * search continues.
   */
  readonly symptoms?: readonly InvariantName[];
}

/** Returns all bugs, sorted by name. */
export function readBugs(root: string): readonly Bug[] {
  const folder = join(root, 'test/mutants/bugs');
  const names = readdirSync(folder).filter((name) => name.endsWith('.json'));
  return names.sort().map((name) => {
    const file: BugFile = JSON.parse(readFileSync(join(folder, name), 'utf8'));
    const replace = file.replace.join('\n');
    const by = file.by.join('\n');
    return { expect: [], ...file, id: name.slice(0, -'.json'.length), replace, by };
  });
}

/** Edits the text of the file, so that its formatting stays as it is. */
export function pinSeed(root: string, { id, firstSeed = 1 }: Bug, seed: number): void {
  if (seed === firstSeed) return;
  const path = join(root, 'test/mutants/bugs', `${id}.json`);
  const unpinned = readFileSync(path, 'utf8').replace(/^ {2}"firstSeed": \d+,\n/m, '');
  writeFileSync(path, unpinned.replace(/^ {2}"file":/m, `  "firstSeed": ${seed},\n$&`));
}

/** Returns how often the text to replace occurs in `source`. */
export function countMatches(source: string, bug: Bug): number {
  return source.split(bug.replace).length - 1;
}

export function withBug(source: string, bug: Bug): string {
  const found = countMatches(source, bug);
  if (found !== 1) {
    throw new Error(
      `${bug.id}: ${bug.file} contains the text to replace ${found} times instead of once; adapt ` +
        `test/mutants/bugs/${bug.id}.json to the current source`,
    );
  }
  const at = source.indexOf(bug.replace);
  return source.slice(0, at) + bug.by + source.slice(at + bug.replace.length);
}
