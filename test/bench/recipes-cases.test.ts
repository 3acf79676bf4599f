// The figures of bench:recipes are only of use if it runs what the guide prints.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { recipeCases } from '../../bench/recipes-cases.ts';

test('the benchmark runs exactly the commands of the guide that have a workload', () => {
  const guide = readFileSync(new URL('../../docs/guide/recipes.md', import.meta.url), 'utf8');
  const commands = guide
    .replaceAll(/\\\n +/g, '')
    .matchAll(/^ +(?:\$ )?dsys run (.*--workload.*)$/gm);
  expect([...commands].map(([, words]) => words).sort()).toEqual(
    recipeCases.map(({ words }) => words).sort(),
  );
});
