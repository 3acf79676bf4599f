// A node starts only with its own, current data directory.

import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { clusterId, incarnation, nodeId, storageId } from '../../../src/core/model/ids.ts';
import { countStop, openIdentity } from '../../../src/database/node/identity.ts';
import { openFileStorage } from '../../../src/database/storage/storage.ts';
import { formatIdentityFile } from '../../../src/foundation/wire/json-file.ts';

const expected = {
  clusterId: clusterId('11111111-1111-4111-8111-111111111111'),
  node: nodeId('node2'),
  storageId: storageId('22222222-2222-4222-8222-222222222222'),
};
const other = '33333333-3333-4333-8333-333333333333';

let directory = '';
const path = (): string => join(directory, 'identity.json');
const startRecord = (): string => join(directory, '..', 'starts', `${expected.storageId}.json`);

beforeEach(() => {
  directory = join(mkdtempSync(join(tmpdir(), 'dsys-identity-')), 'node2');
  mkdirSync(directory);
  write({});
});
afterEach(() => rmSync(join(directory, '..'), { recursive: true, force: true }));

function write(change: object): void {
  const start = { incarnation: incarnation(0), stops: 0 };
  const identity = { schema: 1, ...expected, ...start, ...change } as const;
  writeFileSync(path(), formatIdentityFile(identity));
}

describe('the start of a node', () => {
  test('increments the incarnation durably', async () => {
    for (const start of [1, 2, 3]) {
      expect(await openIdentity(directory, expected)).toEqual({ incarnation: start });
      expect(JSON.parse(readFileSync(path(), 'utf8'))).toMatchObject({ incarnation: start });
    }
  });

  test('creates the log that the storage opens', async () => {
    await openIdentity(directory, expected);
    const warnings: string[] = [];
    const storage = await openFileStorage({ directory, onWarning: (text) => warnings.push(text) });
    expect(await storage.recover()).toEqual({ groups: [] });
    await storage.close();
    expect(warnings).toEqual([]);
    expect(await openIdentity(directory, expected)).toEqual({ incarnation: 2 });
  });

  test('fails if identity.json is missing', async () => {
    rmSync(path());
    await expect(openIdentity(directory, expected)).rejects.toMatchObject({
      code: 'storage-wiped',
      hint: expect.stringContaining('dsys replace node2'),
    });
    rmSync(directory, { recursive: true });
    await expect(openIdentity(directory, expected)).rejects.toMatchObject({
      code: 'storage-wiped',
    });
  });

  test.each([
    ['without wal/', () => rmSync(join(directory, 'wal'), { recursive: true })],
    ['with an empty wal/', () => rmSync(join(directory, 'wal', '00000001.log'))],
  ])('fails after the first time with a directory %s', async (_, wipe) => {
    await openIdentity(directory, expected);
    wipe();
    await expect(openIdentity(directory, expected)).rejects.toMatchObject({
      code: 'storage-wiped',
      hint: expect.stringContaining('dsys replace node2'),
    });
  });

  test('succeeds after a crash during the first start', async () => {
    await openIdentity(directory, expected);
    write({ incarnation: incarnation(0) });
    rmSync(startRecord());
    expect(await openIdentity(directory, expected)).toEqual({ incarnation: 1 });
  });

  test('fails with an old copy of the directory, and does not change it', async () => {
    await openIdentity(directory, expected);
    cpSync(directory, `${directory}-copy`, { recursive: true });
    await openIdentity(directory, expected);
    rmSync(directory, { recursive: true });
    cpSync(`${directory}-copy`, directory, { recursive: true });
    const before = readFileSync(path(), 'utf8');
    for (let attempt = 1; attempt <= 2; attempt++) {
      await expect(openIdentity(directory, expected)).rejects.toMatchObject({
        code: 'storage-restored',
        message: expect.stringContaining('1 starts'),
        hint: expect.stringContaining('dsys replace node2'),
      });
    }
    expect(readFileSync(path(), 'utf8')).toBe(before);
  });

  test('fails with old copies of all files that have the name of the node', async () => {
    const cluster = join(directory, '..');
    const backup = mkdtempSync(join(tmpdir(), 'dsys-backup-'));
    const copy = (from: string, to: string): void => {
      for (const name of readdirSync(from).filter((each) => each.startsWith('node2')))
        cpSync(join(from, name), join(to, name), { recursive: true });
    };
    await openIdentity(directory, expected);
    copy(cluster, backup);
    await openIdentity(directory, expected);
    copy(backup, cluster);
    rmSync(backup, { recursive: true });
    await expect(openIdentity(directory, expected)).rejects.toMatchObject({
      code: 'storage-restored',
    });
  });

  test('fails with a copy that was made before the last clean shutdown', async () => {
    await openIdentity(directory, expected);
    cpSync(directory, `${directory}-copy`, { recursive: true });
    await countStop(directory);
    rmSync(directory, { recursive: true });
    cpSync(`${directory}-copy`, directory, { recursive: true });
    await expect(openIdentity(directory, expected)).rejects.toMatchObject({
      code: 'storage-restored',
      message: expect.stringContaining('0 stops'),
    });
  });

  test('succeeds after a clean shutdown', async () => {
    await openIdentity(directory, expected);
    await countStop(directory);
    expect(await openIdentity(directory, expected)).toEqual({ incarnation: 2 });
    expect(await openIdentity(directory, expected)).toEqual({ incarnation: 3 });
  });

  test('succeeds after a crash before the start record was written', async () => {
    await openIdentity(directory, expected);
    const text = readFileSync(startRecord(), 'utf8');
    await openIdentity(directory, expected);
    writeFileSync(startRecord(), text);
    expect(await openIdentity(directory, expected)).toEqual({ incarnation: 3 });
  });

  test('has incarnation 1 with a new data directory', async () => {
    await openIdentity(directory, expected);
    rmSync(directory, { recursive: true });
    mkdirSync(directory);
    write({ storageId: storageId(other) });
    const replaced = { ...expected, storageId: storageId(other) };
    expect(await openIdentity(directory, replaced)).toEqual({ incarnation: 1 });
  });

  test('fails if the start record is damaged', async () => {
    await openIdentity(directory, expected);
    writeFileSync(startRecord(), '{');
    await expect(openIdentity(directory, expected)).rejects.toMatchObject({
      code: 'storage-corrupt',
      message: expect.stringContaining(startRecord()),
      hint: expect.stringContaining('remove this file'),
    });
  });

  test.each([
    ['cluster', { clusterId: clusterId(other) }],
    ['node', { node: nodeId('node3') }],
    ['storage', { storageId: storageId(other) }],
  ])('fails with the directory of another %s, and does not change it', async (_, change) => {
    write(change);
    const before = readFileSync(path(), 'utf8');
    await expect(openIdentity(directory, expected)).rejects.toMatchObject({
      code: 'storage-foreign',
      hint: expect.stringContaining('dsys replace node2'),
    });
    expect(readFileSync(path(), 'utf8')).toBe(before);
  });

  test('fails if identity.json is damaged', async () => {
    for (const text of ['', '{', '{"schema":1}', readFileSync(path(), 'utf8').replace('-', '')]) {
      writeFileSync(path(), text);
      const error = await openIdentity(directory, expected).catch((cause: unknown) => cause);
      expect(error).toMatchObject({ code: 'storage-corrupt' });
      expect(String(error).split(path())).toHaveLength(2);
    }
  });
});
