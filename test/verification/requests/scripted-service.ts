// A `Runner` without a service: a script says what each attempt responds and writes. The path has one request,
// which makes one call, and optionally a GET.

import { assertNotInterrupted } from '../../../src/cluster/wait-until.ts';
import { createLiveRunner } from '../../../src/harness/requests/runner.ts';
import type { Row, Write } from '../../../src/verification/effects/changes.ts';
import { parseRequests } from '../../../src/verification/requests/options.ts';
import type {
  Plan,
  Trial,
  TrialPlan,
  Variant,
} from '../../../src/verification/requests/plans/trial.ts';
import {
  formatFinding,
  formatRemedies,
} from '../../../src/verification/requests/report/findings.ts';
import { formatSummary } from '../../../src/verification/requests/report/summary.ts';
import { RequestSearch } from '../../../src/verification/requests/requests.ts';
import { createRunner } from '../../../src/verification/requests/runner.ts';
import type {
  Attempt,
  Call,
  PathRequest,
  PathRun,
  TrialObservations,
} from '../../../src/verification/requests/runs/observations.ts';
import type { RequestsOptions } from '../../../src/verification/requests/types.ts';

/** The status of an attempt, or the values of a response with the status 200. Then its writes. */
export type Step = readonly [response: Attempt['status'] | Attempt['leaves'], ...writes: Write[]];

export interface Script {
  /** The request without faults, and its repetition. By default, that is refused and writes nothing. */
  readonly first: Step | ((variant: Variant | undefined) => Step);
  readonly second?: Step | ((variant: Variant | undefined) => Step);
  /** The attempts after a reset, and those of a race. By default, they are as without faults. */
  readonly fault?: readonly Step[];
  readonly race?: readonly Step[];
  readonly raceInVariant?: readonly Step[];
  /** The retry of a success after a reset. By default, it is as the request without faults. */
  readonly retry?: Step;
  /** The attempts when the reset is repeated. */
  readonly repeatedFault?: readonly Step[];
  /** What else the runs with one reset observe. */
  readonly afterFault?: Partial<TrialObservations> & { readonly failure?: string };
  /** What all trials observe. */
  readonly always?: (trial: Trial) => Partial<TrialObservations>;
  /** Aborted by the test, as by --duration. */
  readonly deadline?: AbortSignal;
  readonly budgetMs?: number;
  /** The request after a restart. */
  readonly restarted?: Step;
  /** The attempts after a reset, if the trial has a longer `settleMs`. */
  readonly afterLongerWait?: readonly Step[];
  readonly idle?: readonly Write[];
  /** What a GET of the path writes, and what a probe does. */
  readonly read?: readonly Write[];
  readonly probe?: readonly Write[];
  /** If true, the database has a table whose name differs in each variant. */
  readonly hasGeneratedTable?: boolean;
  /** As on real processes: no trial can be run, or the statement that is to get a fault is not sent. */
  readonly isRepeatable?: boolean;
  readonly missesFault?: (trial: Trial) => boolean;
  readonly options?: RequestsOptions;
}

export const insert = (table: string, after: Row): Write => ({
  table,
  keyColumns: [],
  before: null,
  after,
});

export const update = (table: string, id: number, from: Row, to: Row): Write => ({
  table,
  keyColumns: ['id'],
  before: { id: String(id), ...from },
  after: { id: String(id), ...to },
});

/** A write that follows the response. */
export const late = (write: Write) => ({ ...write, isLate: true });

const tables = ['orders', 'accounts', 'log'];
const gapMs = 10_000;
const call: Call = {
  phase: 'request',
  name: 'INSERT orders',
  shape: 'INSERT INTO orders',
  connection: 'api#1',
  isWrite: true,
  request: { point: 'api: INSERT orders', occurrence: 1 },
  kinds: ['reset'],
  confirmation: null,
};

const toOutcome = (status: Attempt['status']) => ({
  status,
  isSuccess: Number(status) < 400,
  excerpt: '',
  redirect: '',
});
const at = (atMs: number, writes: readonly Write[]) =>
  writes.map((write) => ({ ...write, atMs: atMs + ('isLate' in write ? 100 : 0) }));

function toRequest(method: string, batch: number, writes: readonly Write[]): PathRequest {
  const name = `${method} /orders`;
  return {
    id: `${method} 1`,
    method,
    line: name,
    name,
    host: 'api',
    hash: method,
    hasIdempotencyKey: false,
    isWebhook: false,
    batch,
    outcome: toOutcome(200),
    writes: at(0, writes),
    words: [],
    exclusions: method === 'GET' ? [{ name: 'files', reason: 'elsewhere' }] : [],
  };
}

function listSteps(script: Script, trial: Trial) {
  const { kind, order, times = 1, variant, restarts, settleMs } = trial;
  const longer = settleMs && script.afterLongerWait;
  if (longer) return longer;
  const usual = [script.first, script.second ?? ([409] as const)].map((step) =>
    typeof step === 'function' ? step(variant) : step,
  );
  if (kind === 'race') return (variant && script.raceInVariant) ?? script.race ?? usual;
  if (trial.isAlwaysRetried) return [...(script.fault ?? []), script.retry ?? (usual[0] as Step)];
  if (kind === 'fault')
    return (times > 1 ? script.repeatedFault : script.fault) ?? usual.slice(0, 1);
  return restarts && script.restarted ? [script.restarted] : usual.slice(0, order.length);
}

function observe(script: Script, trial: Trial): TrialObservations {
  const steps = listSteps(script, trial);
  const sentMs = (number: number) => (number + 1) * gapMs;
  return {
    location: null,
    beganMs: 0,
    beganWallMs: 0,
    attempts: steps.map(([response], number) => ({
      ...toOutcome(typeof response === 'object' ? 200 : response),
      leaves: typeof response === 'object' ? response : {},
      label: 'POST /orders',
      writtenMs: sentMs(number),
      sentMs: sentMs(number),
      endedMs: sentMs(number) + 1,
    })),
    writes: [
      ...at(0, (trial.variant?.hasProbe && script.probe) || []),
      ...steps.flatMap(([, ...writes], number) => at(sentMs(number), writes)),
    ],
    calls: trial.variant ? [] : [call],
    exclusions: [],
    hasEmptyCommit: false,
    reusedKey: null,
    tables: script.hasGeneratedTable ? [...tables, `t${trial.variant?.number}.notes`] : tables,
    openTransaction: null,
    crashed: [],
    hasResumed: true,
  };
}

function run(script: Script, { experiment, faults }: Plan): PathRun {
  const [, ...writes] = typeof script.first === 'function' ? script.first(undefined) : script.first;
  const trial = typeof experiment === 'object' && script.isRepeatable !== false ? experiment : null;
  const others = trial?.kind === 'fault' && trial.times === 1 ? script.afterFault : {};
  const catalog = tables.map((table) => ({ table, columns: ['balance'] }));
  const idle = {
    shapes: [],
    catalog,
    namesOfCode: [],
    mailServers: ['mail'],
    outsidePlaces: [],
  };
  return {
    requests: [toRequest('POST', 0, writes), toRequest('GET', 1, script.read ?? [])],
    trial: trial && {
      ...observe(script, trial),
      hasMissedFault: faults.length > 0 && script.missesFault?.(trial) === true,
      ...script.always?.(trial),
      ...others,
    },
    idle: experiment === 'survey' ? { ...idle, writes: at(0, script.idle ?? []) } : null,
    failure: others?.failure ?? null,
    problem: null,
    hasRestarted: false,
    crashes: [],
  };
}

/** With `clean`, the search is one on real processes, and these scripts say what its clean starts observe. */
export async function search(script: Script, clean?: { confirm: Script; restart?: Script }) {
  const runnerOf = (each: Script) => async (plan: Plan) => {
    const observed = run(each, plan);
    if (script.deadline) assertNotInterrupted({ signal: script.deadline });
    return observed;
  };
  const real = clean && {
    run: runnerOf(script),
    confirm: runnerOf(clean.confirm),
    restart: runnerOf(clean.restart ?? script),
    recordAgain: () => runnerOf(script),
    hasBackgroundWork: () => true,
  };
  const settings = {
    options: parseRequests(script.options ?? true),
    faults: ['reset'],
    hosts: ['pay.test', 'shop.test'],
    instancesMax: 1,
    workers: 1,
    budgetMs: script.budgetMs ?? null,
    timeMs: 300_000,
    ...(script.deadline && { deadline: script.deadline }),
  };
  const trials: Trial[] = [];
  const observer = {
    onProgress: () => undefined,
    onTrial: ({ experiment }: TrialPlan) => trials.push(experiment),
  };
  const runner = real ? createLiveRunner(real) : createRunner(runnerOf(script));
  const result = new RequestSearch(settings, runner, observer);
  await result.run();
  return {
    causes: result.causes,
    kinds: result.causes.map(({ example }) => example.kind),
    ids: result.causes.map(({ id }) => id),
    remedies: result.causes.flatMap(({ example, id }) =>
      formatRemedies(example, id, result.wording, settings),
    ),
    warnings: result.warnings.map(({ id }) => id),
    trials,
    doubtIds: result.doubts.map(({ id }) => id),
    doubts: result.doubts.map(({ example, id }) =>
      [
        formatFinding(example, result.wording),
        ...formatRemedies(example, id, result.wording, settings),
      ].join(' '),
    ),
    row: result.rows[0],
    notCompared: result.notCompared.map(({ name, reason }) => `${reason}: ${name}`),
    summary: formatSummary(result),
  };
}
