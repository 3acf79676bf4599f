// The totals of many runs.

import { describe, expect, it } from 'vitest';
import { expectedCoverage } from '../../../src/simulation/cluster/observers/coverage.ts';
import { generatePlan } from '../../../src/simulation/cluster/plans/generate-plan.ts';
import {
  type RunReport,
  summaryOf,
  totalsOf,
  uncoveredEvents,
} from '../../../src/simulation/cluster/run-totals.ts';

const report = (seed: string, changes: Partial<RunReport> = {}): RunReport => ({
  seed,
  nodes: 3,
  ticks: 100,
  traceHash: `hash of ${seed}`,
  failure: null,
  coverage: { 'fault kill': 2, 'drop malformed': 1 },
  ...changes,
});

describe('the totals of runs', () => {
  it('are sums', () => {
    const { seeds, ticks, simulatedMs, coverage } = totalsOf([report('1'), report('2')]);
    expect({ seeds, ticks, simulatedMs }).toEqual({ seeds: 2, ticks: 200, simulatedMs: 2000 });
    expect(coverage).toMatchObject({ 'fault kill': 4, 'drop malformed': 2 });
  });

  it('include expected events that never happened', () => {
    const { coverage } = totalsOf([report('1')]);
    expect(Object.keys(coverage)).toEqual(expect.arrayContaining([...expectedCoverage]));
    expect(uncoveredEvents(coverage)).toEqual(
      expectedCoverage.filter((name) => name !== 'fault kill'),
    );
    expect(uncoveredEvents(coverage)).not.toContain('drop malformed');
  });

  it('have the hash of a single run, or one over all runs in order', () => {
    expect(totalsOf([report('1')]).traceHash).toBe('hash of 1');
    const hashOf = (...seeds: readonly string[]): string =>
      totalsOf(seeds.map((seed) => report(seed))).traceHash;
    expect(hashOf('1', '2')).toMatch(/^[0-9a-f]{16}$/);
    expect(hashOf('1', '2')).toBe(hashOf('1', '2'));
    expect(new Set([hashOf('1', '2'), hashOf('2', '1'), hashOf('1', '3')]).size).toBe(3);
  });

  it('list the failed runs', () => {
    const failure = { kind: 'crash', invariant: 'assertion', message: 'no', tick: 7 } as const;
    const { failed } = totalsOf([report('1'), report('2', { failure }), report('3')]);
    expect(failed.map(({ seed }) => seed)).toEqual(['2']);
  });
});

describe('the summary of a plan', () => {
  it('has the number of faults of each kind and of clients', () => {
    const plan = generatePlan('summary', { nodes: 5, ticks: 2000 });
    const { faults, operations, clients } = summaryOf(plan);
    expect(Object.keys(faults)).toEqual(expect.arrayContaining(Object.keys(plan.mix)));
    expect(Object.values(faults).reduce((sum, times) => sum + times, 0)).toBe(plan.faults.length);
    expect(operations).toBe(plan.operations.length);
    expect(clients).toBeGreaterThan(1);
  });
});
