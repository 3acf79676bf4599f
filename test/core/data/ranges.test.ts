// What one log entry deletes of a range (docs/internals/transactions.md).

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { groupId, logIndex, nodeId } from '../../../src/core/model/ids.ts';
import type { DeletedRange } from '../../../src/core/model/key-range.ts';
import { limits } from '../../../src/core/model/limits.ts';
import {
  at,
  bytes,
  del,
  delRange,
  put,
  restored,
  rowsOf,
  Script,
  session,
  tentative,
} from './script.ts';

function filled(...keys: readonly string[]): Script {
  const script = new Script();
  for (const key of keys) script.write(put(key, 'v'));
  return script;
}

const keysOf = ({ partition }: Script) =>
  partition.scan({ prefix: '', after: null, limit: 1000 }).entries.map(({ key }) => key);

const byBytes = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b));

test('entries that follow each other delete the keys of the range once, and no other', async () => {
  const text = (minLength: number) =>
    fc.string({ unit: fc.constantFrom('\0', 'a', 'b', '\uffff', '😀'), minLength, maxLength: 3 });
  const range = fc.record({
    prefix: text(0),
    before: fc.option(text(1)),
    limit: fc.integer({ min: 1, max: 4 }),
  });
  await fc.assert(
    fc.property(
      fc.uniqueArray(text(1), { size: 'medium' }),
      range,
      (keys, { prefix, before, limit }) => {
        const script = filled(...keys);
        const isInside = (key: string) =>
          key.startsWith(prefix) && (before === null || byBytes(key, before) < 0);
        const inside = keys.filter(isInside).sort(byBytes);
        const counts = [];
        for (let from: string | null = prefix; from !== null;) {
          const { count, next } = script.write(
            delRange(prefix, { from, before, limit }),
          ) as DeletedRange;
          counts.push(count);
          from = next;
        }
        expect(keysOf(script)).toEqual(keys.filter((key) => !isInside(key)).sort(byBytes));
        const changes = script.partition.changes.after(logIndex(keys.length));
        expect(changes.map(({ key, value }) => [key, value])).toEqual(
          inside.map((key) => [key, null]),
        );
        expect(counts).toHaveLength(Math.max(1, Math.ceil(inside.length / limit)));
        expect(counts.reduce((sum, count) => sum + count)).toBe(inside.length);
      },
    ),
  );
});

test('the tombstones of a range act as single deletes do, until they are purged', async () => {
  const keys = ['a', 'b', 'c'] as const;
  const step = fc.record({
    kind: fc.constantFrom('put', 'expiring', 'merge', 'delete', 'delete', 'purge', 'restart'),
    key: fc.constantFrom(...keys),
    number: fc.nat({ max: 3 }),
  });
  const stateOf = ({ partition }: Script) => ({
    rows: keys.map((key) => [partition.read(key), partition.expiryOf(key)]),
    conflicts: partition.conflictRows(),
  });
  await fc.assert(
    fc.property(fc.array(step, { size: 'medium' }), (steps) => {
      const scripts = [new Script(), new Script()];
      for (const [counter, { kind, key, number }] of steps.entries()) {
        for (const [side, script] of scripts.entries()) {
          const ref = session('c', counter + 1);
          const write = {
            from: 'node1#1',
            counter: counter + 1,
            key,
            value: 'late',
            hlc: at(1000 * number),
          };
          script.partition.setReplicas([nodeId('node1')]);
          if (kind === 'put') script.write(put(key, 'v'), ref);
          if (kind === 'expiring') script.write(put(key, 'v', { ttlMs: 9 }), ref);
          if (kind === 'merge')
            script.merge({ ...tentative(write), appliedAt: logIndex(script.index) });
          if (kind === 'purge') script.watermark('node1', Math.max(0, script.index - 2 * number));
          if (kind === 'delete' && script.value(key) !== null)
            script.write(side === 0 ? del(key) : delRange(key), ref);
          if (kind === 'restart')
            scripts[side] = new Script(restored(rowsOf(script.partition)), script.index);
        }
        const [single, ranged] = scripts.map(stateOf);
        expect(ranged).toEqual(single);
      }
    }),
    { numRuns: 300 },
  );
});

test('the keys of an entry share a row of tombstones, up to a number of such rows', () => {
  const count = (kind: string) =>
    rowsOf(script.partition).filter((row) => row.kind === kind).length;
  const script = filled('a', 'c');
  script.write(delRange(''));
  expect([count('tombstones'), count('item'), script.partition.read('b')]).toEqual([1, 0, null]);
  for (let n = 0; n < limits.tombstonesRowsMax; n++) {
    script.write(put(`k${n}`, 'v'));
    script.write(delRange(''));
  }
  expect([count('tombstones'), count('item')]).toEqual([limits.tombstonesRowsMax, 1]);
  script.partition.setReplicas([nodeId('node1')]);
  expect(script.partition.oldestTombstoneNotPassedBy(nodeId('node1'))).toBe(3);
  script.watermark('node1', script.index);
  expect([count('tombstones'), count('item')]).toEqual([0, 0]);
});

test('a scan after a long range has exactly the keys around it', () => {
  const keys = Array.from({ length: 60 }, (_, n) => `k${n + 10}`);
  const script = filled('a', ...keys, 'z');
  expect(script.write(delRange('k'))).toMatchObject({ count: keys.length, next: null });
  expect(keysOf(script)).toEqual(['a', 'z']);
});

test('an entry takes fewer keys if they are long', () => {
  const keys = Array.from({ length: 20 }, (_, n) => String(n + 10).padEnd(4096, 'k'));
  const count = limits.deletedKeysLengthMax / 4096;
  expect(filled(...keys).write(delRange(''))).toMatchObject({ count, next: keys[count] });
});

test.each([
  ['writes', { reads: [], writes: [{ key: 'k2', value: bytes('new'), ttlMs: 0 }] }, 'k2'],
  ['creates', { reads: [], writes: [{ key: 'k15', value: bytes('new'), ttlMs: 0 }] }, 'k15'],
  ['has read', { reads: [{ key: 'k2', version: logIndex(2) }], writes: [] }, 'k2'],
])('stops at a key that a transaction %s, and waits there', (_, some, key) => {
  const script = filled('k1', 'k2', 'k3');
  const part = { ...some, fences: [] };
  script.apply({
    kind: 'prepare',
    txn: session('t', 1),
    anchor: groupId(2),
    part,
    wallMs: 0,
    hlc: at(2000),
  });
  expect(script.write(delRange('k'))).toMatchObject({ count: 1, next: key });
  expect(script.write(delRange('k', { from: key }))).toEqual({ kind: 'locked' });
  expect(keysOf(script)).toEqual(['k2', 'k3']);
});

test('a repeated entry gets the first result and spares newer keys, also after a restart', () => {
  const script = filled('a', 'b', 'c');
  const repeated = [delRange('', { limit: 2 }), session('c', 1)] as const;
  const first = script.write(...repeated);
  script.write(put('a', 'again'));
  const restarted = new Script(restored(rowsOf(script.partition)), script.index);
  expect(restarted.write(...repeated)).toEqual(first);
  expect(keysOf(restarted)).toEqual(['a', 'c']);
});

test('keys are sorted ahead of a scan only after many have changed', () => {
  expect(filled('a', 'b').partition.sortIfStale()).toBe(false);
  const { partition } = filled(...Array.from({ length: 3000 }, (_, n) => `k${n}`));
  expect([partition.sortIfStale(), partition.sortIfStale()]).toEqual([true, false]);
});
