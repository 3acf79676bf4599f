// What the times of acknowledgments say about a cluster and its adapter.

import { expect, test } from 'vitest';
import {
  countSequentialWrites,
  findAnsweredWhileDown,
  longestOutageMs,
} from '../../../src/verification/workloads/acknowledgments.ts';
import type { Recorded } from '../../../src/verification/workloads/recorder.ts';

const at = (ms: number, f: string, more = {}): Recorded => ({
  client: 0,
  key: null,
  input: null,
  output: null,
  outcome: 'ok',
  node: 'a',
  f,
  call: 1000 * ms - 1,
  return: 1000 * ms,
  ...more,
});

test('reads and failed writes do not end an outage, and the end of the run does', () => {
  const operations = [at(1, 'add'), at(4, 'read'), at(5, 'add', { outcome: 'fail' }), at(8, 'add')];
  expect(longestOutageMs(operations, { from: 0, until: 9000 })).toBe(7);
  expect(longestOutageMs(operations, { from: 0, until: 30_000 })).toBe(22);
});

test.each([
  ['a write that overlaps the kill', [at(10, 'add')], null],
  ['a write at another node', [at(15, 'add', { node: 'b' })], null],
  ['a write', [at(15, 'add')], false],
  ['a write and an empty read', [at(15, 'add'), at(16, 'read', { output: [] })], false],
  ['a write and a read with data', [at(15, 'add'), at(16, 'read', { output: [1] })], true],
])('a killed node has answered %s', (_, operations, isRedirected) => {
  const found = findAnsweredWhileDown(operations, [{ node: 'a', from: 10_000, until: 20_000 }]);
  expect(found?.isRedirected ?? null).toBe(isRedirected);
});

const transfer = (to: string) => at(15, 'transfer', { input: { from: '1', to } });

test.each([
  ['one after another', [at(12, 'add'), at(11, 'add'), transfer('2')], 3],
  ['that overlap', [at(14, 'add', { call: 10_500 }), at(12, 'add'), at(13, 'add')], 2],
  ['at the edges of the period', [at(11, 'add', { call: 9000 }), at(20, 'add')], 0],
  ['that change nothing', [at(11, 'read'), at(12, 'add', { outcome: 'fail' }), transfer('1')], 0],
])('counts the sequential writes among operations %s', (_, operations, count) => {
  expect(countSequentialWrites(operations, { from: 10_000, until: 20_000 })).toBe(count);
});
