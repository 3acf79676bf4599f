// The health under every lasting fault and every pair of them.

import { expect, it } from 'vitest';
import { describeFault } from '../../../src/foundation/faults/description.ts';
import { findMismatch, lastingFaults, shapes } from './compare-health.ts';

const cases = Object.entries(shapes).flatMap(([name, shape]) =>
  lastingFaults(shape).map((fault, at, all) => ({
    title: `${describeFault(fault)} (${name})`,
    shape,
    combinations: [[fault], ...all.slice(0, at).map((other) => [other, fault])],
  })),
);

it.each(cases)(
  'agrees with requests under $title, and one more',
  async ({ shape, combinations }) => {
    const mismatches = [];
    for (const faults of combinations) mismatches.push(await findMismatch(shape, faults));
    expect(mismatches.filter(Boolean)).toEqual([]);
  },
);
