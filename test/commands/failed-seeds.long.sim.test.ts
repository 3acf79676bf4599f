// `dsys sim --artifacts` with random plans. No seed is known to fail, so every seed gets a plan that does.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { generateAnyPlan } from '../../src/simulation/cluster/plans/generate-plan.ts';
import { hopeless } from '../simulation/cluster/hopeless.ts';
import { filesIn, verdictOfPage } from '../verification/artifacts/files.ts';
import { runCommand } from './run-command.ts';

vi.mock('../../src/simulation/cluster/plans/generate-plan.ts', { spy: true });

test('a failed seed keeps its page and a plan that fails in the same way', async () => {
  vi.mocked(generateAnyPlan).mockImplementation((seed) => ({ ...hopeless, seed }));
  const root = mkdtempSync(join(tmpdir(), 'dsys-seeds-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const flags = ['--seed', '7', '--shrink', '0', '--out', root, '--artifacts', root, '--json'];
  const { exitCode, stdout } = await runCommand('sim', flags);
  const { artifacts, failures } = JSON.parse(stdout);
  expect([exitCode, artifacts]).toEqual([1, join(root, 'sim-seed-7')]);
  expect(failures[0]).not.toHaveProperty('plan');
  expect(filesIn(artifacts)).toEqual(['failure.txt', 'replay.json', 'report.html']);
  expect(verdictOfPage(artifacts)).toMatchObject({ verdict: 'invalid' });
  const replayed = await runCommand('replay', [join(artifacts, 'replay.json'), '-q']);
  expect(replayed.stdout).toBe('fails-as-before\n');
});
