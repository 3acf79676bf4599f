// Plays every scenario for Raft on one running cluster. test/verification plays them in the simulator, and
// pbft.long.process.test.ts plays the one for PBFT.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readTemplate, templateNames } from '../../src/foundation/package.ts';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '3')).code).toBe(0);
});
afterAll(() => lab.close());

const names = templateNames('scenario').filter(
  (name) => !readTemplate('scenario', name).text.includes('consensus: pbft'),
);

describe.each(names)('the scenario %s', (name) => {
  it('passes on a running cluster and leaves no faults', async () => {
    const { code, json } = await lab.json(['play', name]);
    expect(json.at('error')).toBeUndefined();
    expect([code, json.at('passed')]).toEqual([0, true]);
    expect((await lab.json(['faults'])).json.at('faults')).toEqual([]);
    await lab.run(['start', 'all']);
    expect((await lab.run(['wait', '--for', 'converged', '--timeout', '3m'])).code).toBe(0);
  });
});

it('a scenario can use a cluster of its own, which is gone afterwards', async () => {
  const before = (await lab.json(['ls'])).json.at('clusters');
  const { code, stdout, stderr } = await lab.run(['play', 'lost-leader', '--fresh']);
  expect([code, stdout]).toEqual([0, expect.stringContaining('PASSED  Lost leader: 7 steps')]);
  expect(stderr).toContain('put user:1 = Alice: ok');
  expect(stderr).toContain('has the value on disk');
  expect((await lab.json(['ls'])).json.at('clusters')).toEqual(before);
});

it('--step is refused where nobody can press Enter', async () => {
  const { code, stderr } = await lab.run(['play', 'lost-leader', '--step']);
  expect([code, stderr]).toEqual([64, expect.stringContaining('this is not a terminal')]);
});
