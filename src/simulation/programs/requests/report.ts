// Turns a search of `requests` into the result of `simulate` or its error, and answers `dsys replay`.

import { DsysError, dsys } from '../../../foundation/errors.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import { awaitDebugger } from '../../runtime/debugger.ts';
import { faultKindsOf } from '../../search/failures.ts';
import { hashOf } from '../../search/search.ts';
import type { Reporter } from '../reporter.ts';
import { recordPlan, runProgramPlan, Turns } from '../run-plan.ts';
import type { Settings } from '../settings.ts';
import type { ExcusedError, SimulateFailure, SimulateResult } from '../types.ts';
import { formatExcuse } from '../verdicts/excuse-counts.ts';
import type { RunVerdict } from '../verdicts/run-verdict.ts';
import { emptyResult } from '../verdicts/search-verdict.ts';
import type { Workers } from '../workers/workers.ts';
import { explainFinding } from './counterexample.ts';
import { type Cause, formatRemedies } from './findings.ts';
import type { TrialPlan } from './references.ts';
import { outOfTime, RequestSearch } from './requests.ts';
import { count, formatSummary, wrap } from './summary.ts';
import { provesNothing } from './survey.ts';

export async function searchRequests(
  workers: Workers | null,
  settings: Settings,
  saved?: TrialPlan,
): Promise<RequestSearch> {
  const turns = new Turns();
  const search = new RequestSearch(settings, async (plan) => {
    // Only the first run and the survey stay here, so the repeated path checks that workers do the same.
    if (workers !== null && search.runs > 1) return workers.run(plan);
    const run = await turns.take(() => runProgramPlan(plan, settings));
    workers?.onBaseline(run);
    return run;
  });
  await search.run(saved).finally(() => turns.close());
  return search;
}

export async function reportRequests(
  search: RequestSearch,
  reporter: Reporter,
): Promise<SimulateResult> {
  const { rows, runs, evidence, excuses, situations } = search;
  const excused = await reporter.saveExcuses(excuses);
  const summary = [...formatSummary(search), ...formatCrashes(search, excused)];
  if (search.causes.length > 0) throw await createError(search, summary, reporter);
  if (!hasTrials(search))
    throw provesNothing(
      ['nothing was tested:', ...summary].join('\n'),
      rows.some(({ skipped, left }) => skipped === outOfTime || left > 0)
        ? 'raise budgetMs'
        : 'the path needs a request that succeeds, and changes rows that are compared',
    );
  const { faults, hasChosenFaults } = reporter.settings;
  if (hasChosenFaults && faults.length > 0 && rows.every((row) => row.faults + row.left === 0))
    throw provesNothing(
      `none of the requested faults could be injected (${faults.join(', ')})`,
      'requests uses reset, http-error, crash and deploy, and spares reliable programs from the last two',
    );
  const [unreached] = [...situations].find(([, times]) => times === 0) ?? [];
  if (unreached !== undefined)
    throw provesNothing(
      `none of ${runs} runs reached "${unreached}"`,
      'change the path so that this can happen',
    );
  process.stderr.write(
    `${[`simulate found no failure in ${runs} runs:`, ...summary].join('\n')}\n`,
  );
  return {
    ...emptyResult,
    seeds: 1,
    runs,
    excusedCrashes: excuses.excusedCrashes,
    mostCommonCause: excused[0] === undefined ? null : formatExcuse(excused[0]),
    excused,
    traceHash: search.hash.toString(16).padStart(16, '0'),
    evidence,
    sometimes: Object.fromEntries(situations),
    requests: rows,
  };
}

/** After an edit, the saved fault may miss. So a replay passes only if all trials of its request do. */
export async function replayTrial(
  plan: TrialPlan,
  given: Settings,
  port: number | null,
): Promise<RunVerdict> {
  const settings = { ...given, firstSeed: Number(plan.seed), workers: 1, budgetMs: null };
  const search = await searchRequests(null, settings, plan);
  const [cause] = search.causes;
  if (port !== null) awaitDebugger(port);
  if (cause !== undefined) {
    const run = await explainFinding(cause.first, settings, 'recorded');
    return { ...run, story: [run.why, ...run.story] };
  }
  const run = { ...(await recordPlan(plan, settings)), story: formatSummary(search) };
  const why = `${plan.experiment.name} is no longer tested`;
  return hasTrials(search) ? run : { ...run, verdict: 'unknown', why, story: [why, ...run.story] };
}

function hasTrials({ rows }: RequestSearch): boolean {
  // Requests that are sent at once race even if none of them has an effect.
  return rows.some(({ request, races }) => races > 0 && !request.includes(' + '));
}

function formatCrashes(
  { excuses }: RequestSearch,
  excused: readonly ExcusedError[],
): readonly string[] {
  if (excused.length === 0) return [];
  return [
    'Crashes after a fault (strict: true makes them failures):',
    ...excuses.format(excused, false),
  ];
}

async function createError(
  search: RequestSearch,
  summary: readonly string[],
  reporter: Reporter,
): Promise<DsysError> {
  const { causes, runs, rows, evidence } = search;
  const saved = [];
  for (const [at, cause] of causes.entries())
    saved.push(await saveCause(cause, causes.length === 1 ? '' : `${at + 1}. `, reporter));
  const { failure, run } = saved[0] as (typeof saved)[number];
  const { seed, replay, story, message } = failure;
  const heading = saved.length === 1 ? [] : [`${saved.length} failures; the first: ${message}`, ''];
  const tried = rows.length === 0 ? [] : [`Tried in ${count(runs, 'run')}:`, ...summary];
  return new DsysError({
    code: 'not-as-expected',
    message: [...heading, ...saved.flatMap(({ lines }) => [...lines, '']), ...tried].join('\n'),
    hint: 'add --ui to a replay to watch it, or --inspect to debug it',
    // Make these non-enumerable, or test runners would print them below the message.
    details: Object.defineProperties(
      { seed, seeds: 1, verdict: 'invalid', replay, traceHash: hashOf(run) },
      {
        story: { value: story },
        evidence: { value: evidence },
        runs: { value: runs },
        requests: { value: rows },
        failures: { value: saved.map((each) => each.failure) },
      },
    ),
    cause: run.cause,
  });
}

async function saveCause(
  { first, count: runs, requests }: Cause,
  label: string,
  reporter: Reporter,
) {
  const { settings } = reporter;
  const run = await explainFinding(first, settings, 'explained');
  const { plan, why, story, location } = run;
  const replay = await reporter.saveFailure({ plan, run }, () =>
    explainFinding(first, settings, 'recorded'),
  );
  const [request = '', ...others] = requests;
  const faults = faultKindsOf(run) as SimulateFailure['faults'];
  const failure: SimulateFailure = {
    seed: Number(plan.seed),
    count: runs,
    message: why,
    faults,
    story,
    replay,
    request,
  };
  const sentences = [
    ...(others.length > 0 ? [`The same happens to ${others.join(', ')}.`] : []),
    ...formatRemedies(first, [...settings.hosts.keys()]),
  ];
  const lines = [
    `${label}${why}${location === null ? '' : ` (${location})`}`,
    ...story,
    ...[...sentences, run.note || []].flat().flatMap((sentence) => wrap(`  ${sentence}`, '  ')),
    `  Repeat it: ${formatAdvice(dsys`replay ${replay}`)}`,
  ];
  return { failure, run, lines };
}
