// Measures time and memory on histories as large as those of a real workload. The figures are
// printed; the limits are generous because the machine may be busy.

import { describe, expect, it } from 'vitest';
import type { Operation } from '../../../../src/verification/checkers/history/history.ts';
import { checkLinearizability } from '../../../../src/verification/checkers/linearizability/linearizability.ts';
import { register } from '../../../../src/verification/checkers/linearizability/register.ts';
import type { Budget, CheckerResult } from '../../../../src/verification/checkers/result.ts';
import { type Recording, record } from './recorded.ts';

const large: Recording = {
  operations: 10_000,
  clients: 50,
  keys: 100,
  lostOneIn: 200,
  functions: ['read', 'read', 'write', 'cas', 'delete'],
  seed: 5,
};

const memoryBytesMax = 500e6;

function check(operations: readonly Operation[], timeoutMs = 3_600_000): CheckerResult {
  const endsAt = performance.now() + timeoutMs;
  const budget: Budget = { memoryBytesMax, isOver: () => performance.now() >= endsAt };
  const conventions = { initials: [null], nullReads: 'exact', failedCas: 'comparison' } as const;
  return checkLinearizability({ kind: register, operations, conventions, budget });
}

function measured(name: string, operations: readonly Operation[]): CheckerResult {
  const startedAt = performance.now();
  const before = process.memoryUsage().rss;
  const result = check(operations);
  const ms = performance.now() - startedAt;
  const megabytes = (process.memoryUsage().rss - before) / 1e6;
  console.info(`${name}: ${result.verdict}, ${ms.toFixed(0)} ms, ${megabytes.toFixed(0)} MB more`);
  expect(process.memoryUsage().rss).toBeLessThan(memoryBytesMax * 2);
  return result;
}

/** Late in the history, a read returns a value that was never written. */
function withBadRead(operations: readonly Operation[]): readonly Operation[] {
  const at = operations.findLastIndex(({ f, outcome }) => f === 'read' && outcome === 'ok');
  return operations.map((each, index) => (index === at ? { ...each, output: 77 } : each));
}

/** A read returns a value that its key had much earlier. */
function withStaleRead(operations: readonly Operation[]): readonly Operation[] {
  const reads = operations.filter(({ f, outcome }) => f === 'read' && outcome === 'ok');
  const last = reads.at(-1);
  const old = reads.find(({ key, output }) => key === last?.key && output !== last?.output);
  return operations.map((each) => (each === last ? { ...each, output: old?.output ?? 77 } : each));
}

describe('linearizability at scale', () => {
  it('accepts 10,000 operations of 50 clients on 100 keys', () => {
    expect(measured('10,000 over 100 keys', record(large)).verdict).toBe('valid');
  });

  it('finds one invalid read among 10,000 operations and returns it as the witness', () => {
    const { verdict, witness } = measured('with a bad read', withBadRead(record(large)));
    expect(verdict).toBe('invalid');
    expect(witness).toHaveLength(1);
  });

  it('finds a stale read among 10,000 operations and returns a small witness', () => {
    const { verdict, witness } = measured('with a stale read', withStaleRead(record(large)));
    expect(verdict).toBe('invalid');
    expect(witness?.length).toBeLessThan(12);
  });

  it('accepts 5,000 appends and reads of 50 clients on 10 keys', () => {
    const functions = ['read', 'append'];
    const history = record({ ...large, operations: 5000, keys: 10, lostOneIn: 100, functions });
    expect(measured('appends to 10 keys', history).verdict).toBe('valid');
  });

  it('reaches a verdict for 20 clients on one key', () => {
    const history = record({ ...large, operations: 600, clients: 20, keys: 1, lostOneIn: 50 });
    expect(measured('20 clients on one key', history).verdict).toBe('valid');
  });

  it('returns unknown, not invalid, when the timeout is reached', () => {
    const history = record({ ...large, operations: 4000, keys: 1, lostOneIn: 20 });
    const { verdict, why } = check(history, 0);
    expect(verdict).toBe('unknown');
    expect(why).toMatch(/gave up on \d+ operations of key "k0" after \d+ steps/);
  });

  it('returns unknown when the memory limit is reached', () => {
    const history = record({ ...large, operations: 4000, keys: 1, lostOneIn: 20 });
    const conventions = { initials: [null], nullReads: 'exact', failedCas: 'comparison' } as const;
    const budget: Budget = { memoryBytesMax: 1000, isOver: () => false };
    const result = checkLinearizability({
      kind: register,
      operations: history,
      conventions,
      budget,
    });
    expect(result.verdict).toBe('unknown');
    expect(result.why).toContain('the memory limit was reached');
  });
});
