// Plans that once found a bug. To add one: `dsys sim --seed S` writes the file when it fails; fix
// the bug, then put the file here.

import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parsePlanFile } from '../../../src/simulation/cluster/plans/plan-file.ts';
import { simulate } from '../../../src/simulation/cluster/simulator.ts';

const folder = new URL('regressions/', import.meta.url);
const files = readdirSync(folder)
  .filter((name) => name.endsWith('.json'))
  .sort();

describe('plans that found a bug', () => {
  it('exist', () => {
    expect(files.length).toBeGreaterThan(0);
  });

  it.each(files)('%s does not fail again', async (name) => {
    const { plan, story, failure } = parsePlanFile(
      readFileSync(new URL(name, folder), 'utf8'),
      name,
    );
    expect(story.length).toBeGreaterThan(20);
    expect(failure).not.toBeNull();
    expect((await simulate(plan)).failure).toBeNull();
  });
});
