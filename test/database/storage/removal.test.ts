// On macOS, the cache of the drive is flushed before a log segment is deleted.

import { expect, onTestFinished, test, vi } from 'vitest';
import { realFiles } from '../../../src/database/storage/files.ts';

const calls = vi.hoisted((): string[] => []);

vi.mock('node:fs/promises', async (original) => ({
  ...(await original<object>()),
  rm: async () => calls.push('rm'),
  open: async () => ({ sync: async () => calls.push('sync'), close: async () => undefined }),
}));

test.each([
  ['darwin', ['sync', 'rm', 'sync']],
  ['linux', ['rm', 'sync']],
] as const)('on %s, a removal is %j', async (platform, expected) => {
  const spy = vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
  onTestFinished(() => spy.mockRestore());
  await realFiles.remove('wal/segment');
  expect(calls.splice(0)).toEqual(expected);
});
