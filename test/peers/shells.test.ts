// Tests Tab completion in zsh and fish.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { completedLines, typedLines } from '../commands/completed-lines.ts';
import { Lab } from '../commands/lab.ts';

const lab = await Lab.open();

beforeAll(async () => expect((await lab.up('--nodes', '2', '--partitions', '1')).code).toBe(0));
afterAll(() => lab.close());

it.each(['zsh', 'fish'] as const)('Tab completes a line in %s', async (shell) => {
  expect(await completedLines(shell, lab.home)).toEqual(Object.values(typedLines));
});
