// Disk faults between a node and its storage.

import { expect, test } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import { FaultyStorage } from '../../../src/database/faults/faulty-storage.ts';
import type { Storage } from '../../../src/foundation/io.ts';
import { ManualTimer } from './test-network.ts';

const node = nodeId('node1');
const batch = (number: number) => ({ number, groups: [] }) as never;

function storageWith() {
  const timer = new ManualTimer();
  const written: number[] = [];
  const write = async ({ number }: { readonly number: number }) => void written.push(number);
  const inner: Storage = {
    recover: async () => ({ groups: [] }),
    persist: write,
    saveState: write,
    release: async () => undefined,
    logBytes: 0,
    logWrites: 0,
    close: async () => undefined,
  };
  return { storage: new FaultyStorage({ inner, timer }), timer, written };
}

const settled = () => new Promise((resolve) => setImmediate(resolve));

test('a slow disk reports writes late, and at once and in order when the fault ends', async () => {
  const { storage, timer } = storageWith();
  const reported: number[] = [];
  const persist = (number: number) =>
    storage.persist(batch(number)).then(() => reported.push(number));
  storage.change([{ kind: 'disk-slow', node, delayMs: 100 }]);
  const first = persist(1);
  timer.advance(99);
  const second = persist(2);
  await settled();
  expect(reported).toEqual([]);
  timer.advance(1);
  await first;
  expect(reported).toEqual([1]);
  storage.change([]);
  const third = persist(3);
  timer.advance(0);
  await settled();
  expect(reported).toEqual([1, 2, 3]);
  await Promise.all([second, third]);
});

test('a full disk refuses writes until the fault ends', async () => {
  const { storage, written } = storageWith();
  storage.change([{ kind: 'disk-full', node }]);
  await expect(storage.persist(batch(1))).rejects.toMatchObject({ code: 'disk-full' });
  await expect(storage.saveState(batch(2))).rejects.toMatchObject({ code: 'disk-full' });
  storage.change([]);
  await storage.persist(batch(3));
  expect(written).toEqual([3]);
});
