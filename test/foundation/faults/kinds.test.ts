// The table of faults, and the words by which users find its rows.

import { expect, test } from 'vitest';
import { faultName, faultTable, findKind, kindsIn } from '../../../src/foundation/faults/kinds.ts';

test('every kind and name leads to its own row', () => {
  for (const kind of Object.keys(faultTable))
    for (const word of [kind, faultName(kind)]) expect(findKind(word), word).toBe(kind);
  expect(findKind('constructor')).toBeUndefined();
});

test('the store is simulated with every fault that a workload can have', () => {
  expect(kindsIn('sim')).toEqual(
    expect.arrayContaining([...kindsIn('workload'), ...kindsIn('test')]),
  );
});
