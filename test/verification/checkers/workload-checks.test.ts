// Tests the checkers for bank, counter, set, set-full, long-fork, comments and convergence.

import { describe, expect, it } from 'vitest';
import { checkConvergence } from '../../../src/verification/checkers/check.ts';
import type {
  Operation,
  ReplicaReport,
} from '../../../src/verification/checkers/history/history.ts';
import type { Json } from '../../../src/verification/checkers/history/json.ts';
import { checkSet, checkSetFull } from '../../../src/verification/checkers/set.ts';
import {
  checkBank,
  checkComments,
  checkCounter,
  checkLongFork,
} from '../../../src/verification/checkers/workload-checks.ts';
import { operation } from './operations.ts';

const read = (call: number, end: number, output: Json): Operation =>
  operation(call, end, { f: 'read', output });
const add = (call: number, end: number | null, input: Json): Operation =>
  operation(call, end, { f: 'add', input });

describe('bank', () => {
  const bank = (...outputs: readonly Json[]) =>
    checkBank(
      outputs.map((output, at) => read(at * 2, at * 2 + 1, output)),
      { allowNegative: false },
    );

  it('requires the same total, the same accounts and no negative balance', () => {
    expect(bank({ a: 5, b: 5 }, { a: 0, b: 10 }).verdict).toBe('valid');
    expect(bank({ a: 5, b: 5 }, { a: 5, b: 6 }).why).toBe(
      'the read on line 3 adds up to 11 instead of 10',
    );
    expect(bank({ a: 5 }, { a: 5, c: 0 }).anomalies?.[0]?.name).toBe('unexpected-account');
    expect(bank({ a: 5 }, { a: null }).anomalies?.[0]?.name).toBe('no-balance');
    expect(bank({ a: 5, b: 5 }, { a: -1, b: 11 }).anomalies?.[0]?.name).toBe('negative-balance');
  });

  it('accepts negative balances if they are allowed', () => {
    const history = [read(0, 1, { a: 5, b: 5 }), read(2, 3, { a: -1, b: 11 })];
    expect(checkBank(history, { allowNegative: true }).verdict).toBe('valid');
  });

  it('is unknown without a read', () => {
    expect(bank().verdict).toBe('unknown');
  });
});

describe('counter', () => {
  it('accepts every value that the concurrent additions allow', () => {
    const adds = [add(0, 1, 2), add(2, 9, 3), add(3, null, 4)];
    for (const [value, verdict] of [
      [2, 'valid'],
      [5, 'valid'],
      [9, 'valid'],
      [1, 'invalid'],
      [10, 'invalid'],
    ])
      expect(checkCounter([...adds, read(4, 5, value ?? 0)]).verdict).toBe(verdict);
  });

  it('accepts negative additions', () => {
    expect(checkCounter([add(0, 9, -3), read(1, 2, -3)]).verdict).toBe('valid');
    expect(checkCounter([add(0, 1, -3), read(2, 3, 0)]).why).toBe(
      'the read on line 3 returned 0; it must lie between -3 and -3',
    );
  });
});

describe('set', () => {
  it('requires all acknowledged elements and no others in the last read', () => {
    const adds = [add(0, 1, 1), add(2, 3, 2), add(4, null, 3)];
    expect(checkSet([...adds, read(6, 7, [1, 2])]).verdict).toBe('valid');
    expect(checkSet([...adds, read(6, 7, [1, 2, 3])]).verdict).toBe('valid');
    expect(checkSet([...adds, read(6, 7, [1])]).anomalies?.[0]?.name).toBe('lost-element');
    expect(checkSet([...adds, read(6, 7, [1, 2, 4])]).anomalies?.[0]?.name).toBe(
      'unexpected-element',
    );
    expect(checkSet([...adds, read(6, 7, [1, 2, 2])]).anomalies?.[0]?.name).toBe(
      'duplicate-element',
    );
    expect(checkSet(adds).verdict).toBe('unknown');
  });

  it('reports an element only if it is missing from all later reads (set-full)', () => {
    const added = add(0, 1, 1);
    expect(checkSetFull([added, read(2, 3, []), read(4, 5, [1])]).verdict).toBe('valid');
    expect(checkSetFull([added, read(2, 3, [1]), read(4, 5, [])]).verdict).toBe('invalid');
  });

  it('reports a missing element that was read before, even if its add never returned', () => {
    const history = [add(0, null, 1), read(2, 3, [1]), read(4, 5, [])];
    expect(checkSetFull(history).anomalies?.[0]?.name).toBe('lost-element');
  });
});

describe('long fork', () => {
  it('is reported if two reads each missed a write that the other returned', () => {
    const fork = [
      read(0, 1, [
        ['r', 0, 1],
        ['r', 1, null],
      ]),
      read(2, 3, [
        ['r', 1, 1],
        ['r', 0, null],
      ]),
    ];
    expect(checkLongFork(fork).verdict).toBe('invalid');
    expect(
      checkLongFork([
        fork[0] ?? read(0, 1, []),
        read(2, 3, [
          ['r', 0, 1],
          ['r', 1, 1],
        ]),
      ]).verdict,
    ).toBe('valid');
    expect(checkLongFork(fork.slice(1)).verdict).toBe('unknown');
  });
});

describe('comments', () => {
  it('are reported if a read returns a later comment without an earlier one', () => {
    const writes = [1, 2].map((input, at) => operation(at * 2, at * 2 + 1, { f: 'write', input }));
    expect(checkComments([...writes, read(5, 6, [2])]).verdict).toBe('invalid');
    expect(checkComments([...writes, read(5, 6, [1, 2])]).verdict).toBe('valid');
    expect(checkComments([...writes, read(5, 6, [])]).verdict).toBe('valid');
  });
});

describe('convergence', () => {
  const report = (node: string, appliedIndex: number, hash: string): ReplicaReport => ({
    node,
    group: 1,
    appliedIndex,
    hash,
  });
  const check = (replicas: readonly ReplicaReport[], atTheEnd = false) =>
    checkConvergence({ replicas, atTheEnd });

  it('requires the same state of replicas at the same index', () => {
    expect(check([report('node1', 5, 'a'), report('node2', 5, 'a')]).verdict).toBe('valid');
    expect(check([report('node1', 5, 'a'), report('node2', 5, 'b')]).why).toBe(
      'group 1: node1 and node2 both applied the log up to 5 but have different states (a and b)',
    );
  });

  it('requires that all replicas reach the same index by the end', () => {
    const lagging = [report('node1', 5, 'a'), report('node2', 4, 'b')];
    expect(check(lagging).verdict).toBe('valid');
    expect(check(lagging, true).anomalies?.[0]?.name).toBe('lag');
    expect(check([...lagging, report('node2', 5, 'a')], true).verdict).toBe('valid');
  });

  it('is unknown for a single replica', () => {
    expect(check([report('node1', 5, 'a')]).verdict).toBe('unknown');
  });
});
