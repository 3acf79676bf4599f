// Tests the progress output on terminals of different sizes.

import ora from 'ora';
import { afterEach, expect, it, vi } from 'vitest';
import { phases } from '../../../src/ui/terminal/phases.ts';

vi.mock('ora');

const { isTTY, columns } = process.stderr;
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  Object.assign(process.stderr, { isTTY, columns });
});

it('writes plain lines to a terminal without columns, where a spinner would not work', async () => {
  vi.stubEnv('NO_COLOR', '');
  Object.assign(process.stderr, { isTTY: true, columns: 0 });
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const progress = await phases({ silent: false });
  progress.done('3 nodes spawned');
  expect(ora).not.toHaveBeenCalled();
  expect(write).toHaveBeenCalledWith(expect.stringContaining('3 nodes spawned\n'));
});
