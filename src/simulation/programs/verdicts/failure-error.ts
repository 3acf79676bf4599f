// The error with which `simulate` rejects if a run has failed, or if too few have had a verdict.

import { stripVTControlCharacters } from 'node:util';
import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { count, shortened } from '../../../foundation/phrases.ts';
import { faultKindsOf } from '../../search/failures.ts';
import { hashOf } from '../../search/search.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import type { Attempt } from '../../search/target.ts';
import { services } from '../execution/services/services.ts';
import type { Settings } from '../settings.ts';
import type { SimulateFailure } from '../types.ts';
import type { RunVerdict } from './run-verdict.ts';
import type { Finding } from './search-verdict.ts';

export type ProgramAttempt = Attempt<FaultPlan, RunVerdict>;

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
      ...(verdict === 'unknown' && { undecided: { value: undecided } }),
      runs: { value: runs },
      runsUntilFailure: { value: runsUntilFailure },
      coverage: { value: totals.coverage.coverage },
      failures: { value: verdict === 'invalid' ? failures.map(describeFailure) : [] },
    }),
    cause,
  });
}

function headingOf({ plan, run }: ProgramAttempt): string {
  return `seed ${plan.seed}: ${summarize(run)}`;
}

export function summarize(run: RunVerdict): string {
  const why = stripVTControlCharacters(run.why);
  const [first = ''] = why.split('\n');
  // The first line of `assert.equal` only announces the values.
  const text = first.endsWith(':') ? shortened(why.replaceAll(/\s+/g, ' ').trim(), 200) : first;
  return text.replaceAll(/\p{Cc}/gu, ' ');
}

function formatFailure({ run }: ProgramAttempt, heading: string): readonly string[] {
  return [heading, ...run.story, ...(run.note ? [run.note] : [])];
}

function formatList(failures: readonly SavedFailure[], total: string): readonly string[] {
  const kinds = failures.flatMap((failure) => {
    const seeds = count(failure.count, 'seed');
    return [
      '',
      ...formatFailure(failure, `${headingOf(failure)} (${seeds})`),
      `saved as ${failure.replay}`,
    ];
  });
  return [`${total}, in ${count(failures.length, 'way')}`, ...kinds, ''];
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
