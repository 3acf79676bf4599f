// The table of faults, and the words by which users find its rows.

import { expect, test } from 'vitest';
import {
  type FaultRow,
  faultName,
  faultTable,
  findKind,
  kindsIn,
} from '../../../src/foundation/faults/kinds.ts';
import { parseScenario } from '../../../src/verification/scenarios/scenario.ts';

test('every name and old name leads to its own row', () => {
  for (const [kind, { oldNames = [] }] of Object.entries<FaultRow>(faultTable))
    for (const word of [faultName(kind), ...oldNames]) expect(findKind(word), word).toBe(kind);
  expect(findKind('constructor')).toBeUndefined();
});

test('the store is simulated with every fault that a workload can have', () => {
  expect(kindsIn('sim')).toEqual(
    expect.arrayContaining([...kindsIn('workload'), ...kindsIn('test')]),
  );
});

test('a scenario may still call a power cut by its old name', async () => {
  const stepsWith = async (word: string) =>
    (await parseScenario(`steps:\n  - { ${word}: leader, as: old }\n`, 'a.yaml')).steps;
  expect(await stepsWith('cut-power')).toEqual(await stepsWith('power-cut'));
});
