// The verdict on a whole search without a failure: it passes only if its runs have tested something.

import { DsysError } from '../../../foundation/errors.ts';
import { missedAllFaults, noEvidence } from '../../../verification/checkers/evidence.ts';
import type { Family } from '../../search/schedule.ts';
import type { SearchResult } from '../../search/search.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import type { Settings } from '../settings.ts';
import type { ExcusedError, SimulateResult } from '../types.ts';
import { CoverageCounts } from './coverage.ts';
import { ExcuseCounts, formatExcuse } from './excuse-counts.ts';
import type { RunVerdict } from './run-verdict.ts';

export type Finding = SearchResult<FaultPlan, RunVerdict> & { readonly totals: Totals };

export const emptyResult: SimulateResult = {
  seeds: 0,
  runs: 0,
  undecided: 0,
  excusedCrashes: 0,
  mostCommonCause: null,
  excused: [],
  traceHash: '',
  evidence: noEvidence,
  coverage: { points: {}, isStillGrowing: false, pairs: 0, triedPairs: 0, seedsNeeded: 0 },
  sometimes: {},
};

/** What the runs of all seeds have done together. */
export class Totals {
  seeds = 0;
  failed = 0;
  readonly excuses = new ExcuseCounts();
  readonly coverage = new CoverageCounts();
  /** For each label of `sometimes`, the number of seeds in which its condition was true. */
  readonly situations = new Map<string, number>();
  /** The labels for which each seed has been counted. */
  readonly #counted = new WeakMap<Family, Set<string>>();

  addRun(run: RunVerdict, family: Family): void {
    const counted = this.#counted.get(family) ?? new Set();
    this.seeds += Number(!this.#counted.has(family));
    this.#counted.set(family, counted);
    this.failed += Number(run.verdict === 'invalid' && !family.hasFailed);
    this.excuses.add(run.excuses, run.plan);
    this.coverage.add(run, this.seeds);
    // A run without a verdict has ended before its assertions, so it has not tested a situation even if it
    // has reached it.
    for (const [label, isReached] of Object.entries(run.situations)) {
      const counts = isReached && run.verdict !== 'unknown' && !counted.has(label);
      if (counts) counted.add(label);
      this.situations.set(label, (this.situations.get(label) ?? 0) + Number(counts));
    }
  }
}

/** Throws if a search without a failure has proved nothing. */
export function expectProof(found: Finding, settings: Settings): void {
  expectEvidence(found, settings);
  if (found.seeds > 1) expectSituations(found);
}

export function createResult(found: Finding, excused: readonly ExcusedError[]): SimulateResult {
  const { seeds, runs, undecided, traceHash, evidence, totals } = found;
  return {
    seeds,
    runs: runs + excused.length,
    undecided,
    excusedCrashes: totals.excuses.excusedCrashes,
    mostCommonCause: excused[0] === undefined ? null : formatExcuse(excused[0]),
    excused,
    traceHash,
    evidence,
    coverage: totals.coverage.coverage,
    sometimes: Object.fromEntries(totals.situations),
  };
}

/** Throws if a process has ended with an error of its own after a fault, which may report a bug. */
export function expectNoGuess(result: SimulateResult, { excuses }: Totals): void {
  if (excuses.firstGuess === undefined) return;
  const { program, message } = excuses.firstGuess;
  const { seeds, undecided, evidence, excused } = result;
  throw new DsysError({
    code: 'not-as-expected',
    message: [
      `${program} has ended after a fault, and only you can tell whether this is a bug: ${message}`,
      ...excuses.format(excused, true),
    ].join('\n'),
    hint: 'if it is a bug, write that check with assert to get a counterexample',
    details: { seeds, verdict: 'unknown', evidence, undecided, excused },
  });
}

/** What a pass has covered, and what it has excused. */
export function formatPass(
  { seeds, undecided, excusedCrashes, excused }: SimulateResult,
  { coverage, excuses }: Totals,
  { expectedErrors }: Settings,
): readonly string[] {
  const covered = coverage.format(undecided > 0);
  if (excused.length === 0) return covered;
  const crashes = `${excusedCrashes} excused ${excusedCrashes === 1 ? 'crash' : 'crashes'}`;
  return [
    ...covered,
    `simulate passed with ${undecided} of ${seeds} runs undecided and ${crashes}:`,
    ...excuses.format(excused, expectedErrors === null),
  ];
}

function expectEvidence(
  { evidence, seeds, baseline }: Finding,
  { hasChosenFaults }: Settings,
): void {
  const unknown = (message: string, hint: string): DsysError =>
    new DsysError({
      code: 'not-as-expected',
      message,
      hint,
      details: { seeds, verdict: 'unknown', evidence },
    });
  const [problem] = baseline.usageProblems;
  if (problem !== undefined) throw unknown(problem.message, problem.hint);
  if (evidence.checked === 0)
    throw unknown(
      'nothing was tested: the code used no cluster, connection or file, and no timer fired',
      'await the work in the function that you pass to simulate',
    );
  const { requested = [], effective = {} } = evidence.faults ?? {};
  const missed = requested.filter((kind) => !(kind in effective));
  const isNone = missedAllFaults(evidence.faults);
  // Without the option `faults`, the coverage says what was tried. A single seed only repeats one run.
  if (isNone || (missed.length > 0 && hasChosenFaults && seeds > 1))
    throw unknown(
      `${isNone ? 'none of the requested faults took' : 'some of the requested faults never took'} ` +
        `effect in a run with a verdict (${missed.join(', ')})`,
      'crash and power-cut hit only programs, not the test; most others need calls to the cluster, ' +
        'connections between programs, or files, before heal() and outside withoutFaults(); ' +
        (isNone ? 'to test without faults, pass faults: []' : 'run more seeds, or leave them out'),
    );
}

function expectSituations({ seeds, undecided, evidence, totals }: Finding): void {
  const unreached = [...totals.situations].filter(([, runs]) => runs === 0).map(([label]) => label);
  if (unreached.length === 0) return;
  const uncounted = undecided > 0 ? ` (${undecided} undecided runs do not count)` : '';
  const labels = unreached.map((label) => `"${label}"`).join(', ');
  throw new DsysError({
    code: 'not-as-expected',
    message: `none of ${seeds} seeds reached: ${labels}${uncounted}`,
    hint: 'run more seeds, allow more faults, or change the test so that this can happen',
    details: { seeds, verdict: 'unknown', evidence, unreached },
  });
}
