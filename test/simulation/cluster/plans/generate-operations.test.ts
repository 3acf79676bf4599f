// The generated operations depend only on the seed, and their histories can be checked.

import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/core/model/ids.ts';
import { seededRandom } from '../../../../src/core/model/random.ts';
import {
  bytesOf,
  classOf,
  generateOperations,
  textOf,
} from '../../../../src/simulation/cluster/plans/generate-operations.ts';
import type { PlannedOperation } from '../../../../src/simulation/cluster/plans/plan.ts';

const members = ['node1', 'node2', 'node3'].map(nodeId);
const draw = (seed: number): PlannedOperation[] =>
  generateOperations({ random: seededRandom(seed), members, ticks: 3000 });
const many = Array.from({ length: 40 }, (_, seed) => draw(seed));
const all = many.flat();

describe('a generated workload', () => {
  test('depends on the seed', () => {
    expect(draw(7)).toEqual(draw(7));
    expect(draw(7)).not.toEqual(draw(8));
  });

  test('has a useful number of operations within the given time', () => {
    for (const operations of many) {
      expect(operations.length).toBeGreaterThan(50);
      expect(operations.length).toBeLessThanOrEqual(500);
    }
    expect(all.every(({ at }) => at < 3000)).toBe(true);
  });

  test('writes every value once', () => {
    for (const operations of many) {
      const values = operations.filter(({ kind }) => kind === 'write' || kind === 'cas');
      expect(new Set(values.map(({ value }) => value)).size).toBe(values.length);
    }
  });

  test('uses only the operations and levels that a key allows', () => {
    for (const { kind, key, consistency } of all) {
      if (kind === 'increment') expect(['counter', 'tally']).toContain(classOf(key));
      if (kind === 'append') expect(classOf(key)).toBe('list');
      if (consistency === 'one' && kind !== 'read')
        expect(['mixed', 'tally', 'shared']).toContain(classOf(key));
    }
  });

  test('has every kind of operation at every possible level', () => {
    const seen = new Set(all.map(({ kind, consistency }) => `${kind} ${consistency}`));
    for (const kind of ['read', 'write', 'cas', 'append', 'delete', 'increment', 'scan']) {
      for (const level of ['quorum', 'all']) expect(seen).toContain(`${kind} ${level}`);
    }
    for (const kind of ['read', 'write', 'delete']) expect(seen).toContain(`${kind} one`);
  });
});

describe('values', () => {
  test('have a short notation', () => {
    expect(bytesOf('v1')).toHaveLength(2);
    expect(bytesOf('v1~4000')).toHaveLength(4007);
    for (const value of ['v1', 'v1~4000', '1,2,3,', '42', '']) {
      expect(textOf(bytesOf(value))).toBe(value);
    }
    expect(textOf(null)).toBeNull();
  });

  test('that were never written are returned as text', () => {
    const torn = bytesOf('v1~40').subarray(0, 20);
    expect(textOf(torn)).toBe('v1~40...............');
  });
});
