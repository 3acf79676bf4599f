// Runs the happy path without faults, and rejects one from which nothing could be learned.

import { DsysError } from '../../../foundation/errors.ts';
import { expectAmong } from '../../../foundation/input/arguments.ts';
import { groupBy } from '../../../verification/effects/changes.ts';
import { notDeterministic } from '../../search/repetition.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import { matchesAny } from '../execution/trials/http-exchange.ts';
import type { IdleObservations, Outcome, PathRequest } from '../execution/trials/observations.ts';
import type { ProgramRunResult } from '../run-plan.ts';
import { baselinePlan } from '../search-seeds.ts';
import type { Settings } from '../settings.ts';
import { summarize } from '../verdicts/failure-error.ts';
import type { Finding } from './findings.ts';
import type { RequestsSettings } from './options.ts';

export type Runner = (plan: FaultPlan) => Promise<ProgramRunResult>;

export interface Survey {
  readonly settings: Settings;
  readonly options: RequestsSettings;
  /** What the plans of all trials have in common. */
  readonly plan: FaultPlan;
  readonly requests: readonly PathRequest[];
  readonly idle: IdleObservations;
}

/** One request, or several that the path sends at once. */
export interface Target {
  readonly name: string;
  readonly requests: readonly [PathRequest, ...PathRequest[]];
}

/** Four requests have 64 serial orders, if any of them may be left out. */
export const raceSizeMax = 4;

/** Returns a finding if the path fails. */
export async function surveyPath(run: Runner, settings: Settings): Promise<Survey | Finding> {
  const options = settings.requests as RequestsSettings;
  const baseline = await run(baselinePlan());
  if (baseline.verdict !== 'valid') return describeFailure(baseline);
  expectHappyPath(baseline, options);
  const plan = { ...baseline.plan, seed: String(settings.firstSeed) };
  const survey = await run({ ...plan, experiment: 'survey' });
  const { requests, idle } = survey.path;
  if (survey.verdict !== 'valid' || idle === null) return describeFailure(survey);
  expectSamePath(survey, await run(plan));
  const hosts = [...settings.hosts.keys(), ...idle.mailServers];
  const parse = (option: 'ignore' | 'atLeastOnce') =>
    options[option].map((name) => parsePlace(option, name, hosts, idle));
  const places = {
    ignore: parse('ignore'),
    atLeastOnce: [...parse('atLeastOnce'), ...idle.mailServers],
  };
  return { settings, options: { ...options, ...places }, plan, requests, idle };
}

export function listTargets({ requests, options }: Survey): readonly Target[] {
  const batches = groupBy(requests, ({ batch }) => String(batch));
  return requests.flatMap((request): Target[] => {
    const single: Target = { name: request.name, requests: [request] };
    const racing = (batches.get(String(request.batch)) ?? []).filter(
      (each) => each.id !== '' && each.method !== 'GET' && !matchesAny(options.except, each),
    );
    if (racing.length < 2 || request !== racing.at(-1)) return [single];
    const name = racing
      .slice(0, raceSizeMax)
      .map((each) => each.name)
      .join(' + ');
    return [single, { name, requests: racing as [PathRequest] }];
  });
}

export function formatOutcome({ status, excerpt }: Outcome): string {
  if (typeof status === 'string')
    return status === 'broken' ? 'a broken connection' : 'no response';
  return `${status} ${excerpt}`.trim();
}

export function isServerFailure({ status, isSuccess }: Outcome): boolean {
  return !isSuccess && (typeof status === 'string' || status >= 500);
}

export function provesNothing(message: string, hint: string): DsysError {
  return new DsysError({ code: 'not-as-expected', message, hint, details: { verdict: 'unknown' } });
}

function describeFailure(run: ProgramRunResult): Finding {
  const endless = run.path.requests.find(({ outcome }) => outcome?.status === 'timeout');
  if (endless !== undefined)
    throw provesNothing(
      `the response to ${endless.name} does not end: ${summarize(run)}`,
      `if it is a stream, pass requests: { except: ['${endless.name}'] }`,
    );
  const hasRestarted = run.plan.experiment === 'survey' && run.evidence.faults?.effective.crash;
  return {
    kind: hasRestarted ? 'no-restart' : 'broken-path',
    plan: run.plan,
    detail: summarize(run),
  };
}

function expectHappyPath(
  { path: { requests }, usageProblems }: ProgramRunResult,
  options: RequestsSettings,
): void {
  if (requests.length === 0)
    throw provesNothing(
      'the test sent no HTTP/1 request to one of its programs',
      "list the service in programs, and await requests to its name, such as 'http://api:8080/orders'",
    );
  const names = [...new Set(requests.map(({ name }) => name))];
  for (const option of ['except', 'idempotent'] as const)
    for (const pattern of options[option])
      if (!requests.some((request) => matchesAny([pattern], request)))
        expectAmong(`request in requests.${option}`, pattern, names);
  const [problem] = usageProblems;
  for (const request of requests) {
    const { name, outcome, batch } = request;
    // The loser of a race may fail.
    const isAlone = requests.every((other) => other === request || other.batch !== batch);
    if (
      outcome === null ||
      !isServerFailure(outcome) ||
      !isAlone ||
      matchesAny(options.except, request)
    )
      continue;
    throw provesNothing(
      [`${name} fails even without faults, with ${formatOutcome(outcome)}`, problem?.message ?? []]
        .flat()
        .join('\n'),
      'correct the request or the service, and reset the variables of the test in the option setup;\n' +
        `if this is intended, pass requests: { except: ['${name}'] }`,
    );
  }
}

/** `again` has not stayed to watch the idle programs, so its steps are the first ones of the survey. */
function expectSamePath(survey: ProgramRunResult, again: ProgramRunResult): void {
  const changed = survey.path.requests.find(
    ({ hash, isWebhook }, at) => !isWebhook && hash !== again.path.requests[at]?.hash,
  );
  if (changed !== undefined)
    throw new DsysError({
      code: 'not-deterministic',
      message: `the path is not deterministic: ${changed.name} differs between two equal runs`,
      hint: 'create counters, generators and clients inside the function that you pass to simulate',
    });
  const lastStepAt = again.trace.lastIndexOf('\n');
  if (!survey.trace.startsWith(again.trace.slice(0, lastStepAt)))
    throw notDeterministic(survey.plan.seed, survey, again, []);
}

/** Suggests the columns of only one table, because a large schema has thousands. */
function parsePlace(
  option: string,
  given: string,
  hosts: readonly string[],
  { catalog, endpoints }: IdleObservations,
): string {
  const name = hosts.includes(given) ? given : given.replace(/^public\./, '');
  const columns = catalog
    .filter(({ table }) => name.startsWith(`${table}.`))
    .flatMap(({ table, columns }) => columns.map((column) => `${table}.${column}`));
  const parts = option === 'ignore' ? [...columns, ...endpoints] : [];
  expectAmong(`name in requests.${option}`, name, [
    ...new Set([...parts, ...catalog.map(({ table }) => table), ...hosts]),
  ]);
  return name;
}
