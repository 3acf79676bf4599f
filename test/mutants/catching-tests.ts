// Runs the mutants that name a test. That test must fail with the bug, and pass without it. All builds
// share one run of vitest, because its start takes longer than most tests.

import { join } from 'node:path';
import { createVitest } from 'vitest/node';
import type { Bug } from './bug.ts';
import { type BuildPaths, bundle } from './build.ts';

/** Prints a line for each mutant that names a test, and returns the ids of those that were not found. */
export async function runCatchingTests(
  { root, folder }: BuildPaths,
  bugs: readonly Bug[],
): Promise<string[]> {
  const cases = bugs.flatMap((bug) => (bug.test ? [{ bug, ...bug.test }] : []));
  if (cases.length === 0) return [];
  const pathOf = (id: string) => join(folder, `${id.replaceAll('/', '-')}.test.mjs`);
  const files = [...new Set(cases.map(({ file }) => file))];
  for (const file of files) await bundle(root, file, pathOf(file), null);
  for (const { file, bug } of cases) await bundle(root, file, pathOf(bug.id), bug);
  const { exitCode } = process;
  const vitest = await createVitest('test', {
    root: folder,
    config: false,
    watch: false,
    reporters: [{}],
    testTimeout: 300_000,
    testNamePattern: cases.map(({ name }) => name).join('|'),
    server: { deps: { external: [/\.test\.mjs$/] } },
  });
  const project = vitest.getRootProject();
  const { testModules } = await vitest.runTestSpecifications([
    ...files.map((file) => project.createSpecification(pathOf(file))),
    ...cases.map(({ bug, name }) =>
      project.createSpecification(pathOf(bug.id), { testNamePattern: new RegExp(name) }),
    ),
  ]);
  await vitest.close();
  // vitest sets the exit code when tests fail, but these failures are expected.
  process.exitCode = exitCode;
  const tests = testModules.flatMap(({ children }) => [...children.allTests()]);
  return cases.flatMap(({ bug, file, name }) => {
    // A name can match several cases of one test.
    const statesIn = (id: string) =>
      tests
        .filter((test) => test.module.moduleId === pathOf(id) && test.name.match(name))
        .map((test) => test.result().state);
    const original = statesIn(file);
    const passes = original.length > 0 && original.every((state) => state === 'passed');
    const problems = [
      ...(statesIn(bug.id).includes('failed') ? [] : ['NOT FOUND']),
      ...(passes ? [] : ['NO PROOF: it does not pass without the bug']),
    ];
    console.log([bug.id.padEnd(38), `test "${name}"`, ...problems].join('  '));
    return problems.length === 0 ? [] : [bug.id];
  });
}
