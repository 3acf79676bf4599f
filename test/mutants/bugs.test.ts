// Checks that every deliberate bug still fits the current source, is valid code, and names existing
// checks. `npm run test:mutants` tests whether the bugs are found.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { describe, expect, it } from 'vitest';
import { invariantNames } from '../../src/simulation/cluster/outcome.ts';
import { countMatches, readBugs, withBug } from './bug.ts';

const root = join(import.meta.dirname, '../..');
const bugs = readBugs(root);

it('there are many deliberate bugs', () => {
  expect(bugs.length).toBeGreaterThanOrEqual(24);
});

describe.each(bugs.map((bug) => [bug.id, bug] as const))('%s', (_id, bug) => {
  const source = readFileSync(join(root, bug.file), 'utf8');

  it('finds the text to replace exactly once', () => {
    expect(countMatches(source, bug), `${bug.file} has changed; adapt the bug`).toBe(1);
  });

  it('is valid code that differs from the original', () => {
    const [before, after] = [source, withBug(source, bug)].map(
      (text) => transformSync(text, { loader: 'ts' }).code,
    );
    expect(after).not.toBe(before);
  });

  it('has a story, a source and existing checks', () => {
    expect(bug.story).toMatch(/\w{3}.*\.$/);
    expect(bug.source.length).toBeGreaterThan(8);
    if (bug.test)
      expect(readFileSync(join(root, bug.test.file), 'utf8')).toMatch(new RegExp(bug.test.name));
    else expect(bug.expect.length).toBeGreaterThan(0);
    for (const name of bug.expect) expect(invariantNames).toContain(name);
    for (const name of bug.symptoms ?? []) {
      expect(invariantNames).toContain(name);
      expect(bug.expect).not.toContain(name);
    }
  });
});
