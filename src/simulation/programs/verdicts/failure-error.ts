// The errors with which `simulate` rejects: for failures, and for searches that prove nothing.

import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { missedAllFaults } from '../../../verification/checkers/evidence.ts';
import { faultKindsOf } from '../../search/failures.ts';
import { hashOf } from '../../search/search.ts';
import { services } from '../execution/services/services.ts';
import type { Finding, ProgramAttempt } from '../search-seeds.ts';
import type { Settings } from '../settings.ts';
import type { SimulateFailure } from '../types.ts';

export interface SavedFailure extends ProgramAttempt {
  /** How many seeds have failed in this way. */
  readonly count: number;
  /** The path of its replay file. */
  readonly replay: string;
}

const moreHint = 'add --ui to watch it, or --inspect to debug it';

export function createFailureError(
  { seeds, runs, runsUntilFailure, undecided, evidence, totals }: Finding,
  failures: readonly [SavedFailure, ...SavedFailure[]],
  keepGoing: boolean,
): DsysError {
  const [{ plan, run, replay }] = failures;
  const { verdict, story, cause } = run;
  const details = { seed: Number(plan.seed), seeds, verdict, replay, traceHash: hashOf(run) };
  const isList = keepGoing && verdict === 'invalid';
  const unproven =
    `${undecided} of ${seeds} runs prove nothing: ` +
    `catch errors such as this one of seed ${plan.seed}`;
  const lines = isList
    ? formatList(failures, `${totals.failed} of ${seeds} seeds fail`)
    : formatFailure(failures[0], verdict === 'invalid' ? headingOf(failures[0]) : unproven);
  return new DsysError({
    code: 'not-as-expected',
    message: lines.join('\n'),
    hint: isList
      ? advice`repeat the first: ${dsys`replay ${replay}`}\n${moreHint}`
      : advice`repeat it: ${dsys`replay ${replay}`}\n${moreHint}`,
    // Make these non-enumerable, or test runners would print them below the message.
    details: Object.defineProperties(details, {
      story: { value: story },
      evidence: { value: evidence },
      runs: { value: runs },
      runsUntilFailure: { value: runsUntilFailure },
      coverage: { value: totals.coverage.coverage },
      failures: { value: verdict === 'invalid' ? failures.map(describeFailure) : [] },
    }),
    cause,
  });
}

function headingOf({ plan, run }: ProgramAttempt): string {
  return `seed ${plan.seed}: ${run.why.split('\n')[0]?.replaceAll(/\p{Cc}/gu, ' ')}`;
}

function formatFailure({ run }: ProgramAttempt, heading: string): readonly string[] {
  return [heading, ...run.story, ...(run.note ? [run.note] : [])];
}

function formatList(failures: readonly SavedFailure[], total: string): readonly string[] {
  const kinds = failures.flatMap((failure) => {
    const seeds = failure.count === 1 ? '1 seed' : `${failure.count} seeds`;
    return [
      '',
      ...formatFailure(failure, `${headingOf(failure)} (${seeds})`),
      `saved as ${failure.replay}`,
    ];
  });
  return [
    `${total}, in ${failures.length === 1 ? '1 way' : `${failures.length} ways`}`,
    ...kinds,
    '',
  ];
}

function describeFailure({ plan, run, count, replay }: SavedFailure): SimulateFailure {
  const faults = faultKindsOf(run) as SimulateFailure['faults'];
  return { seed: Number(plan.seed), count, message: run.why, faults, story: run.story, replay };
}

/** Throws `not-simulated` if the program has failed because a built-in service lacks a feature. */
export function expectSimulated({ run }: Finding, settings: Settings): void {
  for (const name of settings.services.keys()) {
    const refusal = services[name].findRefusalIn?.(run.why);
    if (refusal) throw refusal;
  }
}

export function expectEvidence({ evidence, seeds, baseline }: Finding): void {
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
      'nothing was tested: the code has used no cluster, connection or file, and no timer has fired',
      'await the work in the function that you pass to simulate',
    );
  const requested = evidence.faults?.requested.join(', ');
  if (missedAllFaults(evidence.faults))
    throw unknown(
      `none of the requested faults took effect in a run with a verdict (${requested})`,
      'crash and power-cut hit only programs, not the test; most others need calls to the cluster, ' +
        'connections between programs, or files; to test without faults, pass faults: []',
    );
}

export function expectSituations({ seeds, undecided, evidence, totals }: Finding): void {
  const unreached = [...totals.situations].filter(([, runs]) => runs === 0).map(([label]) => label);
  if (unreached.length === 0) return;
  const uncounted = undecided > 0 ? ` (${undecided} undecided runs do not count)` : '';
  const labels = unreached.map((label) => `"${label}"`).join(', ');
  throw new DsysError({
    code: 'not-as-expected',
    message: `none of ${seeds} seeds has reached: ${labels}${uncounted}`,
    hint: 'run more seeds, allow more faults, or change the test so that this can happen',
    details: { seeds, verdict: 'unknown', evidence, unreached },
  });
}
