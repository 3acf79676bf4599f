// Turns the record of one run into its verdict, with the evidence and the counterexample.

import { DsysError } from '../../../foundation/errors.ts';
import type { TimelineEvent } from '../../../timeline/event.ts';
import { programTimeline } from '../../../timeline/program-timeline.ts';
import { withVerdict } from '../../../timeline/verdict.ts';
import {
  type Evidence,
  evidenceLines,
  noEvidence,
  withContext,
} from '../../../verification/checkers/evidence.ts';
import {
  formatCounterexample,
  formatFullTrace,
  formatTrace,
} from '../../../verification/trace/counterexample.ts';
import { eventsOfSteps, eventsOfTransactions } from '../../../verification/trace/step-events.ts';
import type { RecordedResult } from '../../search/replay-file.ts';
import { withoutNumbers } from '../../search/search.ts';
import { baselineSeed } from '../../search/target.ts';
import type { Ending, RunOptions, RunRecord } from '../execution/contract.ts';
import { isExpected } from '../execution/expected-errors.ts';
import { serviceNames } from '../execution/services/services.ts';
import { adviseOnUnknownHost } from '../program-options.ts';
import type { Settings } from '../settings.ts';
import type { FaultName } from '../types.ts';
import { formatPattern } from './excuse-counts.ts';
import { findFailingRoutes } from './failing-routes.ts';

export interface RunVerdict
  extends RecordedResult,
    Pick<RunRecord, 'plan' | 'points' | 'situations' | 'excuses' | 'usageProblems'> {
  /** The number of the last step of the trace that injects a fault, or 0. */
  readonly lastFaultStep: number;
  /** What the user may have to know about the failure. */
  readonly note?: string;
  /** Empty except in the run without faults. */
  readonly warnings: readonly string[];
  /** What the program has thrown. */
  readonly cause?: unknown;
}

type Conclusion = Pick<RunVerdict, 'verdict' | 'why' | 'symptom' | 'cause'>;

const unknownHostsMax = 5;
const checkNote =
  'If this error only reports the fault, give it the original error as its `cause`, or use expectedErrors.';

export function checkRun(
  record: RunRecord,
  settings: Settings,
  { detail }: RunOptions,
): RunVerdict {
  const { plan, ending, steps, points, situations, excuses, usageProblems } = record;
  const checksRoutes = plan.seed === baselineSeed && settings.faults.length > 0;
  const traced = steps.filter(({ event }) => event.kind !== 'log');
  const conclusion = conclude(ending);
  const verdict: RunVerdict = {
    note: adviseOnError(ending, settings) ?? describeRefusal(record),
    warnings: plan.seed === baselineSeed ? collectWarnings(record, settings) : [],
    ...conclusion,
    isEndless: ending.kind === 'hang',
    evidence: collectEvidence(record, requestedFaults(record, settings, conclusion)),
    story: detail === undefined ? [] : formatCounterexample(steps),
    trace: formatTrace(steps),
    events: [],
    points,
    situations,
    excuses,
    plan,
    lastFaultStep: traced.findLastIndex(({ event }) => event.kind === 'program-fault') + 1,
    usageProblems: [...usageProblems, ...(checksRoutes ? findFailingRoutes(steps) : [])],
  };
  if (detail !== 'recorded') return verdict;
  return {
    ...verdict,
    fullTrace: formatFullTrace(steps),
    events: createTimeline(record, settings, verdict),
  };
}

function conclude(ending: Ending): Conclusion {
  if (ending.kind === 'return') return { verdict: 'valid', why: '', symptom: '' };
  const why = ending.message;
  if (ending.kind === 'no-recovery')
    return { verdict: 'invalid', why, symptom: 'does not recover' };
  if (ending.kind === 'hang') {
    const symptom = ending.condition === null ? 'never ends' : `never ends: ${ending.condition}`;
    return { verdict: 'invalid', why, symptom };
  }
  // A test that a fault has ended did not reach its assertions.
  const verdict = ending.isExcused ? 'unknown' : 'invalid';
  if (ending.thrown === null) return { verdict, why, symptom: 'exits' };
  const { error, location } = ending.thrown;
  const symptom = error instanceof DsysError ? error.code : (location ?? withoutNumbers(why));
  return { verdict, why, symptom, cause: error };
}

function adviseOnError(ending: Ending, { expectedErrors }: Settings): string | null {
  if (ending.kind !== 'error' || ending.isExcused) return null;
  if (expectedErrors === null) return ending.isCheckAfterFault ? checkNote : null;
  if (expectedErrors.length === 0 || isExpected(ending.text, expectedErrors)) return null;
  if (!ending.hasCause && !ending.isCheckAfterFault) return null;
  return `If this error only reports the fault, add ${formatPattern(ending.text)} to expectedErrors.`;
}

/**
 * A framework may log that it cannot load a module, and then exit or never listen. A package may also log
 * that and fall back to JavaScript. dsys cannot tell these apart, so it only adds a note to a failure.
 */
function describeRefusal({ loggedRefusal }: RunRecord): string {
  if (loggedRefusal === null) return '';
  return `The reason may be this error, which ${loggedRefusal.program} logged: ${loggedRefusal.text}.`;
}

function collectWarnings({ steps, warnings }: RunRecord, { hosts }: Settings): readonly string[] {
  const unreachable = steps.flatMap(({ event }) => {
    if (event.kind !== 'network-failure') return [];
    const { during, peer } = event.failure;
    if (during === 'lookup') return `the host ${peer} is unknown;\n  ${adviseOnUnknownHost(peer)}`;
    if (during !== 'connect' || !hosts.has(peer.replace(/:\d+$/, ''))) return [];
    return `${peer} is closed, because hosts serve HTTP on ports 80 and 443;\n  use those, or a program`;
  });
  return [...warnings, ...[...new Set(unreachable)].slice(0, unknownHostsMax)];
}

/** The kinds of faults that the user asked for. By default, those that were possible in this run. */
function requestedFaults(
  { plan, points }: RunRecord,
  { faults, hasChosenFaults, requests }: Settings,
  { verdict }: Conclusion,
): readonly FaultName[] {
  if (requests !== null) return [];
  // Do not report that no fault has taken effect if the run was not meant to have any, or has failed without.
  if (plan.seed === baselineSeed || (verdict === 'invalid' && plan.faults.length === 0)) return [];
  const possible = Object.values(points).flatMap(({ kinds }) => kinds);
  if (hasChosenFaults || possible.length === 0) return faults;
  return faults.filter((kind) => possible.includes(kind));
}

/** Every operation counts as checked, because the test's own assertions do the checking. */
function collectEvidence({ counts }: RunRecord, requested: readonly FaultName[]): Evidence {
  const { operations, answered } = counts;
  const faults = { requested, effective: counts.faults };
  return withContext({ ...noEvidence, operations, answered, checked: operations }, { faults });
}

function createTimeline(
  record: RunRecord,
  settings: Settings,
  { verdict, why, evidence }: RunVerdict,
): readonly TimelineEvent[] {
  const { startMs, elapsedMs } = record;
  const programs = [
    ...new Set([
      'setup',
      'test',
      ...Object.keys(settings.programs),
      ...serviceNames,
      ...settings.hosts.keys(),
    ]),
  ];
  const cluster = record.clusterEvents ?? [createOpeningEvent(record.plan.seed)];
  const steps = [
    ...eventsOfSteps(record.steps, programs),
    ...eventsOfTransactions(record.transactions, startMs, startMs + elapsedMs),
  ].sort((a, b) => a.t - b.t);
  const events = programTimeline({ cluster, startMs, programs, steps });
  return withVerdict(events, { verdict, why, evidence: evidenceLines(evidence) });
}

/** Creates the first timeline event of a run without a cluster. */
function createOpeningEvent(seed: string): TimelineEvent {
  const cluster = `seed ${seed}`;
  return { t: 0, kind: 'opening', source: 'simulated', cluster, epochMs: null, partitions: 0 };
}
