// Runs the happy path without faults, and rejects one from which nothing could be learned.

import { DsysError } from '../../../foundation/errors.ts';
import { expectAmong } from '../../../foundation/input/arguments.ts';
import { matchesPattern } from '../../effects/words.ts';
import type { RequestsSettings } from '../options.ts';
import type { Finding } from '../report/findings.ts';
import type { Wording } from '../report/wording.ts';
import { matchesAny } from '../runs/http-exchange.ts';
import type { IdleObservations, Outcome, PathRequest, PathRun } from '../runs/observations.ts';
import type { Plan, Runs } from './trial.ts';

/** What the search must know about the service, besides what it observes. */
export interface SearchSettings {
  readonly options: RequestsSettings;
  /** The kinds of faults to try. */
  readonly faults: readonly string[];
  /** The names of the outside hosts. */
  readonly hosts: readonly string[];
  /** The most instances that one program has. */
  readonly instancesMax: number;
  /** How many runs can be in progress at once. */
  readonly workers: number;
  readonly budgetMs: number | null;
  /** Once this has aborted, the runner rejects, even in the middle of a run. */
  readonly deadline?: AbortSignal;
  /** If true, the search ends at its first failure. */
  readonly bails?: boolean;
  /** The longest that a response may take. */
  readonly timeMs: number;
}

export interface Survey {
  readonly settings: SearchSettings;
  readonly runner: Runs;
  readonly options: RequestsSettings;
  readonly requests: readonly PathRequest[];
  readonly idle: IdleObservations;
}

/** Returns a finding if the path fails. */
export async function surveyPath(
  runner: Runs,
  settings: SearchSettings,
): Promise<Survey | Finding> {
  const { options } = settings;
  const { run, wording } = runner;
  const baseline = await run({ faults: [] });
  if (baseline.failure !== null) return describeFailure(baseline, { faults: [] }, wording);
  expectHappyPath(baseline, options, wording);
  const plan = { experiment: 'survey', faults: [] } as const;
  const survey = await run(plan);
  const { idle } = survey;
  if (survey.failure !== null || idle === null) return describeFailure(survey, plan, wording);
  const hosts = [...settings.hosts, ...idle.mailServers];
  const parse = (option: 'ignore' | 'atLeastOnce') =>
    options[option].flatMap((name) => parsePlace(option, name, { ...idle, hosts }, wording));
  const places = { ignore: parse('ignore'), atLeastOnce: parse('atLeastOnce') };
  // A word that the first run has too, such as the name of a field, is known without a response.
  const fixed = new Set(
    baseline.requests.flatMap(({ borrowed = [] }) => borrowed.map(([word]) => word)),
  );
  const requests = maskNames(survey.requests, baseline.requests).map((request) => ({
    ...request,
    borrowed: request.borrowed?.filter(([word]) => !fixed.has(word)) ?? [],
  }));
  return { settings, runner, options: { ...options, ...places }, requests, idle };
}

/** A name must not depend on the seed. The first run has another one, and so shows generated segments. */
export function maskNames(
  requests: readonly PathRequest[],
  baseline: readonly PathRequest[],
): readonly PathRequest[] {
  const fixed = new Set(baseline.map(({ name }) => name));
  const others = new Map(baseline.map(({ id, name }) => [id, name.split('/')]));
  return requests.map((request) => {
    const ours = request.name.split('/');
    const theirs = others.get(request.id);
    if (request.id === '' || fixed.has(request.name) || theirs?.length !== ours.length)
      return request;
    return {
      ...request,
      name: ours.map((each, at) => (each === theirs[at] ? each : '*')).join('/'),
    };
  });
}

export function formatOutcome({ status, excerpt }: Outcome): string {
  if (typeof status === 'string')
    return status === 'broken' ? 'a broken connection' : 'no response';
  return `${status} ${excerpt}`.trim();
}

export function formatStatus({ status, redirect }: Outcome): string {
  return `${status} ${redirect}`.trim();
}

export function isServerFailure({ status, isSuccess }: Outcome): boolean {
  return !isSuccess && (typeof status === 'string' || status >= 500);
}

export function provesNothing(message: string, hint: string): DsysError {
  return new DsysError({ code: 'not-as-expected', message, hint, details: { verdict: 'unknown' } });
}

export function isUndecided(error: unknown): error is DsysError {
  return error instanceof DsysError && error.details.verdict === 'unknown';
}

function describeFailure(run: PathRun, plan: Plan, wording: Wording): Finding {
  const endless = run.requests.find(({ outcome }) => outcome?.status === 'timeout');
  if (endless !== undefined)
    throw provesNothing(
      `the response to ${endless.name} does not end: ${run.failure}`,
      `if it is a stream, ${wording.passExcept(endless.name)}`,
    );
  const hasRestarted = plan.experiment === 'survey' && run.hasRestarted;
  return {
    kind: hasRestarted ? 'no-restart' : 'broken-path',
    severity: 'failure',
    plan,
    detail: String(run.failure),
  };
}

function expectHappyPath(
  { requests, problem }: PathRun,
  options: RequestsSettings,
  wording: Wording,
): void {
  if (requests.length === 0) throw provesNothing(wording.noRequest, wording.noRequestHint);
  const names = [...new Set(requests.map(({ name }) => name))];
  for (const option of ['except', 'idempotent'] as const)
    for (const pattern of options[option])
      if (!requests.some((request) => matchesAny([pattern], request)))
        expectAmong(`request in ${wording[option]}`, pattern, names);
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
      [`${name} fails even without faults, with ${formatOutcome(outcome)}`, problem ?? []]
        .flat()
        .join('\n'),
      `${wording.failingRequestHint} ${wording.passExcept(name)}`,
    );
  }
}

/**
 * Returns the places that a name stands for. The report writes a generated name with an asterisk, as in
 * `tenant_*.settings`, so that stands for itself and for all names that it matches.
 */
function parsePlace(
  option: 'ignore' | 'atLeastOnce',
  given: string,
  { catalog, outsidePlaces, hosts }: IdleObservations & { readonly hosts: readonly string[] },
  wording: Wording,
): readonly string[] {
  const name = hosts.includes(given) ? given : given.replace(/^public\./, '');
  // Suggest the columns of only one table, because a large schema has thousands.
  const columns = catalog
    .filter(({ table }) => name.startsWith(`${table}.`) || name.includes('*'))
    .flatMap(({ table, columns }) => columns.map((column) => `${table}.${column}`));
  const parts = option === 'ignore' ? [...columns, ...outsidePlaces] : [];
  const known = [...new Set([...parts, ...catalog.map(({ table }) => table), ...hosts])];
  const matches = known.filter((each) => matchesPattern(name, each));
  if (matches.length === 0) expectAmong(`name in ${wording[option]}`, name, known);
  return [...new Set([name, ...matches])];
}
