// Data of another version is recognized by its number, and not reported as damaged.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { formatOfMark } from '../../../src/database/storage/engine-items.ts';
import { storageFormat } from '../../../src/database/storage/format.ts';
import { recoverIn, TestDirectories } from './test-directories.ts';

const place = '../../../src/database/storage/format.ts';
const another = storageFormat + 1;

let directories: TestDirectories;
beforeAll(async () => {
  directories = await TestDirectories.make();
});
afterAll(() => directories.close());
afterEach(() => {
  vi.doUnmock(place);
  vi.resetModules();
});

/** A directory that was written with another format number. */
async function writtenByAnotherVersion(): Promise<string> {
  vi.resetModules();
  vi.doMock(place, () => ({ storageFormat: another, checkFormat: () => undefined }));
  const { TestDirectories: Other } = await import('./test-directories.ts');
  const other = await Other.make();
  const origin = await other.filled({ clean: true, segmentBytes: 4096 });
  const directory = await directories.copy(origin);
  await other.close();
  return directory;
}

describe('data of another version', () => {
  const expectedError = {
    code: 'storage-format',
    exitCode: 1,
    message: expect.stringContaining(
      `written by another version of dsys: expected format ${storageFormat}, found format ${another}`,
    ),
    hint: expect.stringContaining('dsys rm '),
    details: { expected: storageFormat, found: another },
  };

  test('is recognized by the engine', async () => {
    const { error } = await recoverIn(await writtenByAnotherVersion());
    expect(error).toMatchObject(expectedError);
    expect(error?.message).toContain('/state');
  });

  test('is recognized by the log if the engine is empty', async () => {
    const directory = await writtenByAnotherVersion();
    rmSync(join(directory, 'state'), { recursive: true });
    const { error } = await recoverIn(directory);
    expect(error).toMatchObject(expectedError);
    expect(error?.message).toContain('00000001.log');
  });

  test('has format 1 if it has no number', () => {
    expect(formatOfMark(Buffer.alloc(10))).toBe(1);
  });

  test('is not confused with data of this version', async () => {
    const directory = await directories.filled({ clean: true, segmentBytes: 4096 });
    expect(await recoverIn(directory)).toMatchObject({ error: null });
  });
});
