// Tests that only one command at a time starts nodes of a cluster.

import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { lockMember, withStartLock } from '../../src/cluster/lock-files.ts';
import { clusterPaths } from '../../src/foundation/home/home.ts';

/** Called before a lock is removed. */
const onRemoval = vi.hoisted(() => vi.fn());
vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>();
  const rm: typeof fs.rmSync = (path, options) => {
    if (String(path).endsWith('.lock')) onRemoval();
    fs.rmSync(path, options);
  };
  return { ...fs, rmSync: rm };
});

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'dsys-lock-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

const paths = () => ({ ...clusterPaths('lab'), root });
const lock = () => join(root, 'start.lock');

it('runs one command after the other and removes the lock', async () => {
  const order: string[] = [];
  const enter = (name: string) =>
    withStartLock(paths(), async () => {
      order.push(`${name} starts`);
      await new Promise((resolve) => setImmediate(resolve));
      order.push(`${name} ends`);
    });
  await Promise.all([enter('a'), enter('b')]);
  expect(order).toEqual(['a starts', 'a ends', 'b starts', 'b ends']);
  expect(existsSync(lock())).toBe(false);
});

it('removes the lock if the work fails', async () => {
  const work = withStartLock(paths(), () => Promise.reject(new Error('no')));
  await expect(work).rejects.toThrow('no');
  expect(await withStartLock(paths(), async () => 'in')).toBe('in');
});

it('ignores the lock of a process that has exited', async () => {
  writeFileSync(lock(), JSON.stringify({ pid: process.pid, startTime: 'long ago' }));
  expect(await withStartLock(paths(), async () => 'in')).toBe('in');
});

it('is taken by one of two commands that find the lock of a dead one at the same time', () => {
  const abandoned = JSON.stringify({ pid: process.pid, startTime: 'long ago' });
  writeFileSync(join(root, 'member-node1.lock'), abandoned);
  const taken: string[] = [];
  const take = (name: string): void => {
    try {
      lockMember(paths(), 'node1');
      taken.push(name);
    } catch (cause) {
      expect(cause).toMatchObject({ code: 'still-running' });
    }
  };
  // The faster one acts when the slower one has already decided to remove the lock.
  onRemoval.mockImplementationOnce(() => take('faster'));
  take('slower');
  expect(taken).toHaveLength(1);
});

it('ignores a lock that is empty after a power failure', async () => {
  writeFileSync(lock(), '');
  expect(await withStartLock(paths(), async () => 'in')).toBe('in');
});
