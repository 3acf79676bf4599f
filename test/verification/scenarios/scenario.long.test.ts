// Tests the scenario files: what a wrong one is told, and that each scenario of dsys has the asserted
// outcome in the simulator.

import { describe, expect, it } from 'vitest';
import { readTemplate, templateNames } from '../../../src/foundation/package.ts';
import { scriptOf, simulateScript } from '../../../src/simulation/cluster/simulated-system.ts';
import type { PassageListener } from '../../../src/timeline/passage.ts';
import { playScenario } from '../../../src/verification/scenarios/player.ts';
import { parseScenario, type Scenario } from '../../../src/verification/scenarios/scenario.ts';
import type { StoreUnderTest } from '../../../src/verification/system-under-test.ts';
import { hasExternalData, readExternal } from '../../external-data.ts';

const noStep = () => undefined;
const simulateScenario = (scenario: Scenario, seed: string, emit: PassageListener) =>
  simulateScript(scriptOf(scenario), seed, emit);

async function refusal(text: string): Promise<{ message: string; hint: string }> {
  return parseScenario(text, 'mine.yaml').then(
    () => expect.unreachable(),
    (error) => error as { message: string; hint: string },
  );
}

describe('a wrong scenario', () => {
  it.each([
    ['steps:\n  - kil: leader\n', 'line 2: unknown word "kil"', 'did you mean kill?'],
    ['stepz:\n  - kill: leader\n', 'line 1: unknown word "stepz"', 'did you mean steps?'],
    ['steps:\n  - put: a\n    valeu: 1\n', 'line 3: unknown word "valeu"', 'did you mean value?'],
    [
      'steps:\n  - corrupt: leader\n    how: reply\n',
      'line 3: unknown word "reply"',
      'did you mean replay?',
    ],
    ['steps:\n  - get: a\n    consistency: qorum\n', 'line 3: unknown word', 'mean quorum?'],
    ['steps:\n  - wait: converge\n', 'line 2: unknown word', 'mean converged?'],
    ['steps:\n  - flaky: leader\n    share: 30%\n', 'line 3: a share is a number', ''],
    ['steps:\n  - { get: a, in: ann }\n  - commit: anne\n', 'line 3: unknown word', 'mean ann?'],
    ['steps:\n  - kill: replica\n', 'line 2: a replica belongs to a key', 'of: KEY'],
    ['steps: []\n', 'line 1: expected a list of steps', 'templates/scenarios'],
    ['steps:\n  - wait: 1s\n    within: soon\n', 'line 3:', 'templates/scenarios'],
    ['steps:\n  - kill: leader\n    steps:\n      - heal:\n', 'line 3: kill has no steps', ''],
    ['nodes: many\nsteps:\n  - heal:\n', 'line 1: nodes must be a whole number', ''],
    ['consensus: pbtf\nsteps:\n  - heal:\n', 'line 1: unknown word "pbtf"', 'mean pbft?'],
    ['consensus: pbft\nnodes: 5\nsteps:\n  - heal:\n', 'line 2: a PBFT cluster has 4 or 7', ''],
    ['- kill: leader\n', 'line 1: expected a scenario with `steps`', ''],
  ])('%j is refused with its line', async (text, message, hint) => {
    const refused = await refusal(text);
    expect(refused.message).toContain(`mine.yaml, ${message}`);
    expect(refused.hint).toContain(hint);
  });
});

describe('keys and values', () => {
  const numbers = `steps:
  - { put: 007, value: 1.10 }
  - { get: 007, expect: '1.10' }
  - { put: id, value: 90071992547409931 }
  - { get: id, expect: ['90071992547409931', no] }
`;

  it('are the text that is typed, also if it looks like a number', async () => {
    const { steps } = await parseScenario(numbers, 'mine.yaml');
    expect(steps.map(({ subject, options }) => [subject, options.value])).toEqual([
      ['007', '1.10'],
      ['007', undefined],
      ['id', '90071992547409931'],
      ['id', undefined],
    ]);
    const { failure } = await simulateScenario(await parseScenario(numbers, 'a.yaml'), '1', noStep);
    expect(failure).toBeNull();
  });

  it.skipIf(!hasExternalData)('pass in a scenario of others', async () => {
    const text = readExternal('public', 'own', 'version-numbers.yaml');
    const { failure } = await simulateScenario(await parseScenario(text, 'a.yaml'), '1', noStep);
    expect(failure).toBeNull();
  });
});

describe.each(templateNames('scenario'))('the scenario %s', (name) => {
  it('passes in the simulator', async () => {
    const { text, file } = readTemplate('scenario', name);
    const scenario = await parseScenario(text, file);
    for (const seed of ['1', '2', '3']) {
      const steps: string[] = [];
      const { failure } = await simulateScenario(scenario, seed, (step) => {
        steps.push(step.text);
      });
      expect(failure).toBeNull();
      expect(steps.length).toBeGreaterThanOrEqual(scenario.steps.length);
    }
  });

  it('asserts something', async () => {
    const { text, file } = readTemplate('scenario', name);
    const { steps } = await parseScenario(text, file);
    const all = steps.flatMap((step) => [step, ...step.steps]);
    expect(all.some(({ options }) => options.expect !== undefined)).toBe(true);
  });
});

it('a scenario for another consensus algorithm says how to create its cluster', async () => {
  const scenario = await parseScenario('consensus: pbft\nsteps:\n  - heal:\n', 'mine.yaml');
  const system = { consensus: 'raft', nodes: ['node1'] } as unknown as StoreUnderTest;
  await expect(playScenario(scenario, system, () => undefined)).rejects.toMatchObject({
    code: 'unsupported',
    hint: expect.stringContaining('--consensus pbft --nodes 4'),
  });
});

it('a scenario whose expectation is not met fails with the line and what was found', async () => {
  const text = 'steps:\n  - put: a\n    value: 1\n  - get: a\n    expect: 2\n';
  const scenario = await parseScenario(text, 'mine.yaml');
  const { failure } = await simulateScenario(scenario, '1', () => undefined);
  expect(failure?.message).toMatch(/line 4.*2.*1/s);
});

it.each(['stock', 'total'])('the key %s has the same policy as in a live cluster', async (key) => {
  const text = readTemplate('scenario', 'split-and-merge').text.replaceAll('cart', key);
  const { failure } = await simulateScenario(await parseScenario(text, 'a.yaml'), '1', noStep);
  expect(failure).toBeNull();
});
