// The results of many runs and their totals, which do not depend on the order in which the runs
// ended.

import { compareIds } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { FaultKind } from '../../foundation/faults/fault.ts';
import { expectedPbftCoverage } from './checks/checks.ts';
import { expectedCoverage } from './observers/coverage.ts';
import { Fingerprint } from './observers/trace.ts';
import type { Coverage, Failure, Outcome } from './outcome.ts';
import type { Plan } from './plans/plan.ts';

/** The result of one run, as JSON that another process can send. */
export interface RunReport {
  readonly seed: string;
  readonly nodes: number;
  readonly ticks: number;
  readonly traceHash: string;
  readonly failure: Failure | null;
  readonly coverage: Coverage;
}

export interface Totals {
  readonly seeds: number;
  /** Virtual time. */
  readonly ticks: number;
  readonly simulatedMs: number;
  /** The trace hash of a single run. For several runs: a hash of their hashes, ordered by seed. */
  readonly traceHash: string;
  /** Sums by name. Expected events that never happened are 0. */
  readonly coverage: Coverage;
  readonly failed: readonly RunReport[];
}

export function reportOf(plan: Plan, outcome: Outcome): RunReport {
  const { seed, ticks, traceHash, failure, coverage } = outcome;
  return { seed, nodes: plan.nodes, ticks, traceHash, failure, coverage };
}

/** `reports` must be in the order of the seeds. */
export function totalsOf(reports: readonly RunReport[]): Totals {
  const ticks = reports.reduce((sum, report) => sum + report.ticks, 0);
  return {
    seeds: reports.length,
    ticks,
    simulatedMs: ticks * limits.tickMs,
    traceHash: hashOf(reports),
    coverage: coverageOf(reports),
    failed: reports.filter(({ failure }) => failure !== null),
  };
}

/** A summary of a plan, with counts in place of the lists of faults and operations. */
export interface PlanSummary extends Omit<Plan, 'mix' | 'faults' | 'operations'> {
  /** Number of faults of each kind. */
  readonly faults: Readonly<Partial<Record<FaultKind, number>>>;
  readonly operations: number;
  readonly clients: number;
}

export function summaryOf({ mix, faults, operations, ...plan }: Plan): PlanSummary {
  const drawn = faults.map(({ fault }) => fault.kind);
  const kinds = [...new Set([...(Object.keys(mix) as FaultKind[]), ...drawn])];
  const times = (kind: FaultKind): number => drawn.filter((one) => one === kind).length;
  return {
    ...plan,
    faults: Object.fromEntries(kinds.map((kind) => [kind, times(kind)])),
    operations: operations.length,
    clients: new Set(operations.map(({ client }) => client)).size,
  };
}

/** Expected events that never happened. */
export function uncoveredEvents(coverage: Coverage): readonly string[] {
  return expectedIn(coverage).filter((name) => (coverage[name] ?? 0) === 0);
}

/** Returns the events that are expected for the consensus algorithm, which all runs share. */
function expectedIn(coverage: Coverage): readonly string[] {
  return Object.hasOwn(coverage, 'pbft progress') ? expectedPbftCoverage : expectedCoverage;
}

function hashOf(reports: readonly RunReport[]): string {
  const [only, ...others] = reports;
  if (only !== undefined && others.length === 0) return only.traceHash;
  const fingerprint = new Fingerprint();
  for (const { seed, traceHash } of reports) fingerprint.add(`${seed} ${traceHash}`);
  return fingerprint.digits;
}

function coverageOf(reports: readonly RunReport[]): Coverage {
  const expected = expectedIn(reports[0]?.coverage ?? {});
  const sums = new Map<string, number>(expected.map((name) => [name, 0]));
  for (const { coverage } of reports) {
    for (const [name, count] of Object.entries(coverage)) {
      sums.set(name, (sums.get(name) ?? 0) + count);
    }
  }
  return Object.fromEntries([...sums].sort(([a], [b]) => compareIds(a, b)));
}
