// Tests how `dsys scan` reports partitions that may lack the last writes before a restart.

import { expect, test, vi } from 'vitest';
import type { ScanOptions } from '../../src/database/client/api.ts';
import { runCommand } from './run-command.ts';

function scan({ onUndecided }: ScanOptions) {
  for (const partition of [12, 3]) onUndecided?.(partition);
  return [];
}

vi.mock('../../src/ui/cli/cluster/data.ts', () => ({
  runOperation: async (_flags: unknown, run: (db: object, options: object) => Promise<void>) => {
    await run({ scan }, {});
    return { durationMs: 1 };
  },
}));

vi.mock('../../src/cluster/cluster.ts', async (original) => ({
  ...(await original<object>()),
  openCluster: async () => ({ paths: { name: 'lab', root: import.meta.dirname } }),
}));

test('scan warns of undecided writes, and lists their partitions in JSON', async () => {
  expect(await runCommand('scan', ['--consistency', 'one'])).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining('may be missing in 2 partitions'),
  });
  const { stdout } = await runCommand('scan', ['--consistency', 'one', '--json']);
  expect(JSON.parse(stdout)).toMatchObject({ undecidedPartitions: [3, 12] });
});
