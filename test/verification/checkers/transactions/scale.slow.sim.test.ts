// Checks thousands of transactions within seconds and finds a single anomaly among them.

import { describe, expect, it } from 'vitest';
import type { Operation } from '../../../../src/verification/checkers/history/history.ts';
import { isList, type Json } from '../../../../src/verification/checkers/history/json.ts';
import type { CheckerResult } from '../../../../src/verification/checkers/result.ts';
import { isolationNamed } from '../../../../src/verification/checkers/transactions/anomalies.ts';
import { checkTransactions } from '../../../../src/verification/checkers/transactions/isolation.ts';
import { operation } from '../operations.ts';

const transactions = 10_000;
const clients = 20;

/** A serial execution by clients that overlap. Each transaction takes effect at its return. */
function recordLists(): readonly Operation[] {
  const store = new Map<string, Json[]>();
  return Array.from({ length: transactions }, (_, at) => {
    const steps: Json[] = [0, 1, 2].map((step) => {
      const key = `k${Math.floor(at / 200)}-${(at * 7 + step * 3 + (at >> 3)) % 10}`;
      const list = store.get(key) ?? [];
      if ((at + step) % 2 === 0) return ['r', key, [...list]];
      store.set(key, [...list, at * 3 + step]);
      return ['append', key, at * 3 + step];
    });
    const call = Math.max(0, at - clients) * 2 + (at % 2 === 0 ? 0 : 1);
    const brief = { f: 'txn', input: steps, output: steps, client: String(at % clients) };
    return operation(call, at * 2 + 1, brief);
  });
}

/** Ranks must be distinct, so calls and returns are numbered again in their order. */
function reranked(operations: readonly Operation[]): readonly Operation[] {
  const moments = operations.flatMap((each, at) => [
    { at, time: each.call, isEnd: false },
    { at, time: each.return ?? 0, isEnd: true },
  ]);
  moments.sort((a, b) => a.time - b.time || Number(a.isEnd) - Number(b.isEnd) || a.at - b.at);
  const calls: number[] = [];
  const ends: number[] = [];
  for (const [rank, { at, isEnd }] of moments.entries()) (isEnd ? ends : calls)[at] = rank;
  return operations.map((each, at) => ({ ...each, call: calls[at] ?? 0, return: ends[at] ?? 0 }));
}

/** Removes the last elements from two late reads of one transaction. */
function withStaleReads(operations: readonly Operation[]): readonly Operation[] {
  const isReader = ({ output }: Operation): boolean =>
    isList(output) && output.some((step) => isList(step) && isList(step[2]) && step[2].length > 3);
  const at = operations.findLastIndex(isReader);
  return operations.map((each, index) =>
    index === at ? { ...each, output: cut(each.output) } : each,
  );
}

function cut(steps: Json): Json {
  if (!isList(steps)) return steps;
  return steps.map((step) =>
    isList(step) && isList(step[2])
      ? [step[0] ?? null, step[1] ?? null, step[2].slice(0, -2)]
      : step,
  );
}

function check(operations: readonly Operation[]): CheckerResult {
  const isolation = isolationNamed('strict-serializable');
  if (isolation === null) throw new Error('unknown isolation level');
  const endsAt = performance.now() + 3_600_000;
  const budget = { memoryBytesMax: 500e6, isOver: () => performance.now() > endsAt };
  const startedAt = performance.now();
  const result = checkTransactions({
    operations,
    word: 'append',
    isolation,
    allowUnwritten: false,
    budget,
  });
  const ms = performance.now() - startedAt;
  console.info(`${operations.length} transactions: ${result.verdict}, ${ms.toFixed(0)} ms`);
  return result;
}

describe('transactions at scale', () => {
  it('accepts 10,000 strict serializable transactions of 20 clients', () => {
    const { verdict, why } = check(reranked(recordLists()));
    expect([verdict, why]).toEqual(['valid', undefined]);
  });

  it('finds one stale transaction among 10,000 and returns a small cycle', () => {
    const { verdict, witness } = check(withStaleReads(reranked(recordLists())));
    expect(verdict).toBe('invalid');
    expect(witness?.length).toBeLessThan(5);
  });
});
