// Tests the neighbors that the workload broadcast suggests.

import { expect, it } from 'vitest';
import { neighborsOf } from '../../../src/harness/maelstrom/workloads.ts';

it.each([
  ['grid', 'bd ace b ae bd'],
  ['line', 'b ac bd ce d'],
  ['tree', 'bc ade a b b'],
  ['tree3', 'bcd ae a a b'],
  ['tree4', 'bcde a a a a'],
  ['total', 'bcde acde abde abce abcd'],
] as const)('the %s of five nodes', (topology, expected) => {
  const found = Object.values(neighborsOf({ nodes: [...'abcde'], topology }));
  expect(found.map((nodes) => nodes.join('')).join(' ')).toBe(expected);
});
