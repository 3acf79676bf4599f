// The search of `requests` on real processes: a happy path in any language, against an application in any
// language. The rules and the report are those of the simulator; only the runs are made here.
//
//   path ──► http-proxy.ts ──► application ──► server-proxy.ts ─┬─► PostgreSQL  database.ts (log, undo)
//            recording.ts      applications.ts  live-trial.ts   ├─► Redis       redis.ts (copies, queues)
//                                               traffic.ts      └─► mocks       mocks.ts (calls, mails)
//
//   RequestSearch ──► runner.ts ─┬─► live-runs.ts  a plan goes in, and observations come out
//                                └─► checks.ts     the checks that only real processes need

import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster } from '../../cluster/cluster.ts';
import { withKeptLogs } from '../../cluster/processes/kept-logs.ts';
import type { WaitProgress } from '../../cluster/wait-until.ts';
import { DsysError } from '../../foundation/errors.ts';
import { count } from '../../foundation/phrases.ts';
import { TemporaryDirectory } from '../../foundation/temporary-directory.ts';
import { timeOf } from '../../foundation/units.ts';
import type { ServerFacts } from '../../foundation/wire/server-facts.ts';
import { parseRequests } from '../../verification/requests/options.ts';
import type { Plan } from '../../verification/requests/plans/trial.ts';
import type { Exclusion } from '../../verification/requests/report/exclusions.ts';
import { formatFinding } from '../../verification/requests/report/findings.ts';
import { ofCommand } from '../../verification/requests/report/wording.ts';
import { RequestSearch, type SearchObserver } from '../../verification/requests/requests.ts';
import { withStoppedServers } from '../runs/server-cluster.ts';
import type { PathConfig } from '../servers/path-config.ts';
import { explain, type LiveFailure } from './failures.ts';
import { LiveRuns } from './live-runs.ts';
import { type Limit, LiveService } from './live-service.ts';
import { faultKinds, isStartFailure } from './live-trial.ts';
import { createLiveRunner } from './runner.ts';
import {
  checkVariables,
  nameServices,
  probeLauncher,
  resolveAllowed,
  selectServers,
} from './servers.ts';
import { LateStart } from './startup.ts';
import { liveTuning } from './tuning.ts';

interface Progress extends WaitProgress {
  report(text: string, details: readonly string[]): void;
  fail(text: string): void;
}

interface SearchOptions {
  readonly name: string;
  readonly basePort: number | undefined;
  readonly limit: Limit;
  /** The longest that a response may take. */
  readonly timeMs: number | undefined;
  readonly progress: Progress;
  /** Gets what the user must know before the start. */
  warn(text: string): void;
}

export interface LiveResult {
  readonly search: RequestSearch;
  readonly runs: number;
  readonly failures: readonly LiveFailure[];
  readonly doubts: readonly LiveFailure[];
  /** With `failOnWarnings`, they are among the failures too. */
  readonly warnings: readonly LiveFailure[];
  /** It is deleted after `report`. */
  readonly cluster: Cluster;
}

const fixedSettings = { faults: faultKinds, instancesMax: 1, workers: 1 };
const unobserved = [
  'files',
  'commits that change no rows',
  'the requests that follow a disturbed one',
  'late work that only a fault causes',
];

export async function searchLive<Report>(
  given: ServerFacts,
  path: PathConfig,
  { name, basePort, limit, progress, warn, timeMs = liveTuning.responseMs }: SearchOptions,
  report: (result: LiveResult) => Promise<Report>,
): Promise<Report> {
  const {
    command,
    allow,
    allowsRealCalls = false,
    bails = false,
    durationMs = null,
    ...others
  } = path;
  const { settleMs = liveTuning.settleMs } = others;
  const options = parseRequests({ ...others, settleMs }, ofCommand);
  const selected = await selectServers(given);
  const allowed = await resolveAllowed(allow);
  const scratch = new TemporaryDirectory(join(tmpdir(), 'dsys-path-'));
  const work = async (cluster: Cluster, isConfined: boolean) => {
    const deadline = new AbortController();
    const signal = AbortSignal.any([limit.signal, deadline.signal]);
    const service = await LiveService.create(cluster, { ...limit, signal }, scratch.path, allowed);
    const runs = new LiveRuns(service, { command, options, timeMs, scratch: scratch.path });
    try {
      progress.report('running the setup', [`then waiting up to ${timeOf(settleMs)} (--settle)`]);
      await service.setUp(settleMs);
      progress.done('PostgreSQL and the application are ready');
      progress.report('running the path without faults', []);
      if (durationMs !== null) setTimeout(() => deadline.abort(), durationMs).unref();
      const budget = { budgetMs: null, ...(durationMs !== null && { deadline: deadline.signal }) };
      const settings = {
        ...fixedSettings,
        ...budget,
        options,
        timeMs,
        bails,
        hosts: service.hosts,
      };
      const observer = createObserver(runs, progress, options.failOnWarnings);
      const create = () => new RequestSearch(settings, createLiveRunner(runs), observer);
      const search = await runSearch(create, signal);
      if (limit.signal.aborted && search.causes.length === 0)
        throw interruptionOf(search, runs.count);
      search.exclude(await listExclusions(service, allow, isConfined));
      const findings = explainAll(search, runs, service);
      return await report({ search, runs: runs.count, ...findings, cluster });
    } catch (error) {
      throw withKeptLogs(cluster, await withRefusals(error, service));
    } finally {
      service.close();
    }
  };
  try {
    const obstacle = await probeLauncher(scratch.path, allowsRealCalls);
    checkVariables(selected, allow, obstacle === null).forEach(warn);
    if (obstacle !== null)
      warn(
        `the application's outside calls are real, and will be repeated many times: ${obstacle}`,
      );
    const servers =
      obstacle === null ? { ...selected, allowed: [...nameServices, ...allowed.keys()] } : selected;
    return await withStoppedServers(name, { servers, basePort, limit }, (cluster) =>
      work(cluster, obstacle === null),
    );
  } finally {
    await scratch.remove();
  }
}

async function runSearch(create: () => RequestSearch, signal: AbortSignal): Promise<RequestSearch> {
  const search = create();
  try {
    await search.run();
  } catch (error) {
    if (error instanceof LateStart) return runSearch(create, signal);
    if (!signal.aborted) throw error;
    await search.conclude();
  }
  return search;
}

function explainAll(search: RequestSearch, { steps }: LiveRuns, service: LiveService) {
  const list = (causes: RequestSearch['causes']) =>
    causes.map((cause) => explain(cause, steps.get(cause.example.plan), service));
  return {
    failures: list(search.causes),
    doubts: list(search.doubts),
    warnings: list(search.warnings),
  };
}

function interruptionOf({ warnings }: RequestSearch, runs: number): DsysError {
  const lines = [
    `interrupted after ${count(runs, 'run')} without a failure`,
    ...warnings.map(({ id }) => `warning: ${id}`),
  ];
  return new DsysError({ code: 'interrupted', message: lines.join('\n  ') });
}

function createObserver(
  { steps }: LiveRuns,
  progress: Progress,
  failOnWarnings: boolean,
): SearchObserver {
  const shown = new Set<string>();
  const failed = new WeakSet<Plan>();
  return {
    onProgress: ([text = '', ...details]) => progress.report(text, details),
    onTrial: (plan) => failed.has(plan) || steps.delete(plan),
    // A search can take many minutes, and the user may not want to wait for its end.
    onFinding(finding) {
      const message = formatFinding(finding, ofCommand);
      failed.add(finding.plan);
      const fails =
        finding.severity === 'warning' ? failOnWarnings : finding.severity === 'failure';
      if (shown.size < shown.add(message).size) progress[fails ? 'fail' : 'warn'](message);
    },
  };
}

async function listExclusions(
  { applications, http, redis }: LiveService,
  allow: readonly string[],
  isConfined: boolean,
) {
  return [
    ...exclude('unobserved', [
      ...unobserved,
      ...http.relayed,
      ...(isConfined ? [] : ['outside connections']),
    ]),
    ...exclude('elsewhere', redis ? ['Redis'] : []),
    ...exclude('refused-connection', await applications.listRefusals()),
    ...exclude('allowed-connection', allow),
  ];
}

function exclude(reason: Exclusion['reason'], names: readonly string[]): readonly Exclusion[] {
  return names.map((name) => ({ name, reason }));
}

async function withRefusals(error: unknown, { applications }: LiveService): Promise<unknown> {
  const refused = isStartFailure(error) ? await applications.listRefusals() : [];
  if (!isStartFailure(error) || refused.length === 0) return error;
  const flags = refused.map((address) => `--allow ${address}`).join(' ');
  return error.with({
    message: `${error.message}\n  dsys has refused connections to ${refused.join(', ')}`,
    hint: `for PostgreSQL, use DATABASE_URL; if another server may get repeated calls, pass ${flags}`,
  });
}
