// The figures of bench/correctness/recipes.ts are only of use if it runs what the guides print.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { recipeCases } from '../../../bench/correctness/recipes-cases.ts';

test('the benchmark runs exactly the commands of the guides that give a verdict', () => {
  const commands = ['real-databases', 'failover', 'power-cuts', 'your-own-servers']
    .map((name) => readFileSync(new URL(`../../../docs/guide/${name}.md`, import.meta.url), 'utf8'))
    .join('')
    .replaceAll(/\\\n +/g, '')
    .matchAll(/^ +(?:\$ )?dsys run (.*--(?:workload|duration).*)$/gm);
  expect([...commands].map(([, words]) => words).sort()).toEqual(
    recipeCases.map(({ words }) => words).sort(),
  );
});
