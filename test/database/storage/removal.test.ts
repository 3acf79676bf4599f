// On macOS, the cache of the drive is flushed before a log segment is deleted.

import { expect, onTestFinished, test, vi } from 'vitest';
import { realFiles } from '../../../src/database/storage/files.ts';

const calls = vi.hoisted((): string[] => []);

vi.mock('node:fs/promises', async (original) => ({
  ...(await original<object>()),
  rm: async () => calls.push('rm'),
  open: async () => ({ close: async () => undefined }),
}));

// The handle has no `sync`, because that method throws under Yarn's Plug'n'Play.
vi.mock('node:fs', async (original) => ({
  ...(await original<object>()),
  fsync: (_: number, done: (error: null) => void) => {
    calls.push('sync');
    done(null);
  },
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
