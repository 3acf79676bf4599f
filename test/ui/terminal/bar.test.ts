// Tests the bar of block characters.

import { expect, it } from 'vitest';
import { bar } from '../../../src/ui/terminal/text.ts';

it('shows the share in eighths of a block', () => {
  expect(bar(0, 41, 8)).toBe('········');
  expect(bar(41, 41, 8)).toBe('████████');
  expect(bar(1, 2, 8)).toBe('████····');
  expect(bar(1, 16, 8)).toBe('▌·······');
  expect(bar(13, 41, 8)).toBe('██▌·····');
});

it('is never longer than its width', () => {
  for (const [part, whole] of [
    [9, 3],
    [-1, 3],
    [1, 0],
  ] as const)
    expect(bar(part, whole, 8)).toHaveLength(8);
});
