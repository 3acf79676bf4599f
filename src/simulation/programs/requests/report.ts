// Turns a search of `requests` into the result of `simulate` or its error, and answers `dsys replay`.

import { DsysError, dsys } from '../../../foundation/errors.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import { count } from '../../../foundation/phrases.ts';
import type { RequestsSettings } from '../../../verification/requests/options.ts';
import { provesNothing } from '../../../verification/requests/plans/survey.ts';
import type { TrialPlan } from '../../../verification/requests/plans/trial.ts';
import { type Cause, requestOf } from '../../../verification/requests/report/causes.ts';
import { formatSummary } from '../../../verification/requests/report/summary.ts';
import { RequestSearch } from '../../../verification/requests/requests.ts';
import { createRunner } from '../../../verification/requests/runner.ts';
import type { RequestWarning } from '../../../verification/requests/types.ts';
import { indentAdvice } from '../../../verification/trace/finding-story.ts';
import { awaitDebugger } from '../../runtime/debugger.ts';
import { faultKindsOf } from '../../search/failures.ts';
import { hashOf } from '../../search/search.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import type { Reporter } from '../reporter.ts';
import { recordPlan } from '../run-plan.ts';
import type { Settings } from '../settings.ts';
import type { ExcusedError, SimulateFailure, SimulateResult } from '../types.ts';
import { formatExcuse } from '../verdicts/excuse-counts.ts';
import type { RunVerdict } from '../verdicts/run-verdict.ts';
import { emptyResult } from '../verdicts/search-verdict.ts';
import type { Workers } from '../workers/workers.ts';
import { type ExplainedFinding, explainCause } from './counterexample.ts';
import { SimulatedRuns } from './simulated-runs.ts';

interface Searched {
  readonly search: RequestSearch;
  readonly simulated: SimulatedRuns;
}

export async function searchRequests(
  workers: Workers | null,
  settings: Settings,
  saved?: TrialPlan,
): Promise<Searched> {
  const simulated = new SimulatedRuns(settings, workers);
  const searchSettings = {
    ...settings,
    options: settings.requests as RequestsSettings,
    hosts: [...settings.hosts.keys()],
    instancesMax: Math.max(1, ...Array.from(settings.instances.values(), ({ length }) => length)),
  };
  const runner = createRunner((plan) => simulated.run(plan));
  const search = new RequestSearch(searchSettings, runner, simulated);
  await search.run(saved).finally(() => simulated.close());
  return { search, simulated };
}

export async function reportRequests(
  { search, simulated }: Searched,
  reporter: Reporter,
): Promise<SimulateResult> {
  const { rows } = search;
  const { count: runs, evidence, excuses, situations } = simulated;
  const excused = await reporter.saveExcuses(excuses);
  const doubts = await explainAll(search.doubts, '? ', { search, simulated });
  const warnings = await explainWarnings({ search, simulated });
  const summary = [
    ...formatSummary(search),
    ...formatCrashes(simulated, excused),
    ...doubts.lines,
    ...warnings.lines,
  ];
  // Make these non-enumerable, or test runners would print them below the message.
  const hidden = {
    evidence: { value: evidence },
    runs: { value: runs },
    requests: { value: rows },
    doubts: { value: doubts.all },
    warnings: { value: warnings.all },
    notCompared: { value: search.notCompared },
    accepted: { value: search.accepted },
  };
  if (search.causes.length > 0)
    throw await createError({ search, simulated }, summary, hidden, reporter);
  const doubt = doubts.all.at(-1);
  if (doubt !== undefined)
    throw new DsysError({
      code: 'not-as-expected',
      message: [`${doubt.message}:`, ...summary].join('\n'),
      hint: 'follow the advice for each finding that is marked with ?, or add its id to requests.accept',
      details: Object.defineProperties({ verdict: 'unknown' }, hidden),
    });
  expectTested({ search, simulated }, summary);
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
    traceHash: simulated.hash.toString(16).padStart(16, '0'),
    evidence,
    sometimes: Object.fromEntries(situations),
    requests: rows,
    warnings: warnings.all,
    notCompared: search.notCompared,
    accepted: search.accepted,
  };
}

function expectTested({ search, simulated }: Searched, summary: readonly string[]): void {
  const { rows } = search;
  const { count: runs, situations, settings } = simulated;
  if (!search.hasTrials)
    throw provesNothing(
      ['nothing was tested:', ...summary].join('\n'),
      search.left.runs + search.left.requests > 0
        ? 'raise budgetMs'
        : 'the path needs a request that succeeds, and changes rows that are compared',
    );
  const { faults, hasChosenFaults } = settings;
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
}

/** After an edit, the saved fault may miss. So a replay passes only if all trials of its request do. */
export async function replayTrial(
  plan: FaultPlan & Pick<TrialPlan, 'experiment'>,
  given: Settings,
  port: number | null,
): Promise<RunVerdict> {
  const settings = { ...given, firstSeed: Number(plan.seed), workers: 1, budgetMs: null };
  const { search, simulated } = await searchRequests(null, settings, plan as TrialPlan);
  const [cause] = search.causes;
  if (port !== null) awaitDebugger(port);
  if (cause !== undefined) {
    const run = await explainCause(cause, simulated, 'recorded');
    return { ...run, story: [run.why, ...run.story] };
  }
  const doubts = await explainAll(search.doubts, '? ', { search, simulated });
  const { lines } = await explainWarnings({ search, simulated });
  const run = {
    ...(await recordPlan(plan, settings)),
    story: [...formatSummary(search), ...doubts.lines, ...lines],
  };
  const why = doubts.all[0]?.message ?? `${plan.experiment.name} is no longer tested`;
  const isTested = doubts.all.length === 0 && search.rows.some(({ races }) => races > 0);
  return isTested ? run : { ...run, verdict: 'unknown', why, story: [why, ...run.story] };
}

/** With `failOnWarnings`, a warning gets no lines, because it is printed as a failure. */
async function explainAll(
  causes: readonly Cause[],
  label: string,
  { search, simulated }: Searched,
) {
  const all: RequestWarning[] = [];
  const lines: string[] = [];
  for (const cause of causes) {
    const run = await explainCause(cause, simulated, 'explained');
    all.push(describeCause(cause, run));
    if (!search.causes.includes(cause)) lines.push('', ...formatCause(label, run));
  }
  return { all, lines };
}

async function explainWarnings(searched: Searched) {
  const { all, lines } = await explainAll(searched.search.warnings, '⚠ ', searched);
  const last = `${count(all.length, 'warning')}; to fail on warnings, set requests.failOnWarnings.`;
  return { all, lines: lines.length === 0 ? [] : [...lines, '', last] };
}

function describeCause({ id, example, findings }: Cause, run: ExplainedFinding) {
  const faults = faultKindsOf(run) as SimulateFailure['faults'];
  return {
    id,
    request: requestOf(example),
    count: findings.length,
    message: run.why,
    faults,
    story: run.story,
  };
}

function formatCause(
  label: string,
  { why, location, story, advice, note }: ExplainedFinding,
): readonly string[] {
  return [
    `${label}${why}${location === null ? '' : ` (${location})`}`,
    ...story,
    ...indentAdvice([...advice, note || []].flat()),
  ];
}

function formatCrashes(
  { excuses }: SimulatedRuns,
  excused: readonly ExcusedError[],
): readonly string[] {
  if (excused.length === 0) return [];
  return [
    'Crashes after a fault (strict: true makes them failures):',
    ...excuses.format(excused, false),
    '  A crash leaves the error handling of its request untested.',
  ];
}

async function createError(
  { search, simulated }: Searched,
  summary: readonly string[],
  hidden: PropertyDescriptorMap,
  reporter: Reporter,
): Promise<DsysError> {
  const { causes, rows } = search;
  const { count: runs } = simulated;
  const saved = [];
  for (const [at, cause] of causes.entries())
    saved.push(
      await saveCause(cause, causes.length === 1 ? '' : `${at + 1}. `, simulated, reporter),
    );
  const { failure, run } = saved[0] as (typeof saved)[number];
  const { seed, replay, story, message } = failure;
  const heading = saved.length === 1 ? [] : [`${saved.length} failures; the first: ${message}`, ''];
  const tried = rows.length === 0 ? [] : [`Tried in ${count(runs, 'run')}:`, ...summary];
  return new DsysError({
    code: 'not-as-expected',
    message: [...heading, ...saved.flatMap(({ lines }) => [...lines, '']), ...tried].join('\n'),
    hint: 'add --ui to a replay to watch it, or --inspect to debug it',
    details: Object.defineProperties(
      { seed, seeds: 1, verdict: 'invalid', replay, traceHash: hashOf(run) },
      {
        ...hidden,
        story: { value: story },
        failures: { value: saved.map((each) => each.failure) },
      },
    ),
    cause: run.cause,
  });
}

async function saveCause(
  cause: Cause,
  label: string,
  simulated: SimulatedRuns,
  reporter: Reporter,
) {
  const run = await explainCause(cause, simulated, 'explained');
  const replay = await reporter.saveFailure(
    { plan: run.plan, run },
    () => explainCause(cause, simulated, 'recorded'),
    cause.id,
  );
  const failure: SimulateFailure = {
    ...describeCause(cause, run),
    seed: Number(run.plan.seed),
    replay,
  };
  const lines = [
    ...formatCause(label, run),
    `  Repeat it: ${formatAdvice(dsys`replay ${replay}`)}`,
  ];
  return { failure, run, lines };
}
