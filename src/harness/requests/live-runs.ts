// Runs the plans of a search of `requests` on real processes, in one of three ways:
//
//   kind       before the trial                                               its waits end
//   undo       the data is put back below the running service                 when the service is quiet
//   restart    a new database, a restart, and the path up to the request      the same
//   confirm    the same                                                       after their whole time

import { assertNotInterrupted } from '../../cluster/wait-until.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { identifyRows, netChanges, subjectOf } from '../../verification/effects/changes.ts';
import { RowSecurity } from '../../verification/postgres/row-security.ts';
import {
  formatOutcome,
  maskNames,
  provesNothing,
} from '../../verification/requests/plans/survey.ts';
import type { Plan, Run, Trial, TrialPlan } from '../../verification/requests/plans/trial.ts';
import type {
  IdleObservations,
  Limitation,
  PathRequest,
  PathRun,
  TimedWrite,
  TrialObservations,
} from '../../verification/requests/runs/observations.ts';
import type { Step } from '../../verification/trace/steps.ts';
import { serversOf } from '../servers/endpoints.ts';
import { withLogLine } from '../servers/start-failure.ts';
import type { LiveService } from './live-service.ts';
import { isStartFailure, LiveTrial, type Waiting } from './live-trial.ts';
import { type PathSettings, Recording } from './recording.ts';
import { leastPatience, type Patience } from './traffic.ts';
import type { UsualQueues } from './trial-jobs.ts';
import { liveTuning } from './tuning.ts';

export interface Steps {
  readonly steps: readonly Step[];
  readonly trial: TrialObservations;
}

const { tickMs } = liveTuning;
const responsesShown = 5;
const tooManyRequests = 429;
const noRun: PathRun = {
  requests: [],
  trial: null,
  idle: null,
  failure: null,
  problem: null,
  hasRestarted: false,
  crashes: [],
};

export class LiveRuns {
  count = 0;
  /** The steps of the runs, from which findings are told. */
  readonly steps = new WeakMap<Plan, Steps>();
  readonly #service: LiveService;
  readonly #settings: PathSettings;
  /** How to wait for each request, by its id. Its runs without faults show that. */
  readonly #patience = new Map<string, Patience>();
  readonly #usualQueues: UsualQueues = new Map();
  /** The requests of the survey, with an asterisk for each segment that differs in the first run. */
  #known: readonly PathRequest[] = [];
  #baseline: readonly PathRequest[] = [];
  #surveyed: Recording | null = null;
  /** The recording whose requests the running service has seen, or null if it needs a restart. */
  #current: Recording | null = null;
  #idleTables: ReadonlySet<string> = new Set();
  /** The time of the last write from which a variant must differ. */
  #plainMs = 0;
  /** True while the path runs under the launcher, which leads all its requests through the proxy. */
  #redirectsPath: boolean;
  #turn: Promise<unknown> = Promise.resolve();

  constructor(service: LiveService, settings: PathSettings) {
    this.#service = service;
    this.#settings = settings;
    this.#redirectsPath = serversOf(service.cluster).allowed !== undefined;
  }

  readonly run = this.#takeTurns(async (plan) => {
    if (plan.experiment === 'survey') return this.#survey();
    if (plan.experiment) return this.#runWithUndo(plan as TrialPlan, this.#surveyed as Recording);
    return this.#runBaseline();
  });

  readonly confirm = this.#takeTurns((plan) => this.#runFromStart(plan as TrialPlan, true));

  readonly restart = this.#takeTurns((plan) => this.#runFromStart(plan as TrialPlan, false));

  /** A new recording has tokens that have not expired, and sessions that no restart has ended. */
  recordAgain(): Run {
    let recording: Recording | undefined;
    return this.#takeTurns(async (plan) => {
      recording ??= await this.#record(listIds((plan as TrialPlan).experiment));
      return this.#runWithUndo(plan as TrialPlan, recording);
    });
  }

  /** True if the service has been seen to work by itself. */
  hasBackgroundWork(): boolean {
    return this.#service.traffic.hasBackgroundWork;
  }

  /** There is only one service. */
  #takeTurns(run: Run): Run {
    return (plan) => {
      const result = this.#turn
        .then(() => assertNotInterrupted(this.#service.limit))
        .then(() => run(plan))
        .finally(() => this.#service.limit.signal.aborted || this.#service.expectMocks())
        .catch((error) => {
          if (typeof plan.experiment !== 'object' || !isStartFailure(error)) throw error;
          return { ...noRun, failure: error.message };
        });
      this.count += 1;
      this.#turn = result.catch(() => undefined);
      return result;
    };
  }

  /** Runs the path from a clean start. In a survey, `afterStart` runs before it. */
  async #record(wanted?: readonly string[], afterStart?: () => Promise<void>): Promise<Recording> {
    const fallback = afterStart ? 'noticed' : 'ignored';
    const bypass = this.#redirectsPath ? 'redirected' : fallback;
    const settings = { ...this.#settings, bypass, patience: this.#patience } as const;
    const recording = new Recording(this.#service, settings, this.#known);
    this.#current = null;
    await this.#service.renew();
    this.#service.mocks.begin(settings.options);
    await this.#service.restart();
    await afterStart?.();
    await recording.record(wanted);
    this.#current = recording;
    return recording;
  }

  async #runBaseline(): Promise<PathRun> {
    this.#known = [];
    this.#patience.clear();
    let run = await this.#runPath();
    // Programs that gain privileges, such as sudo and snaps, do not work under the launcher.
    if (this.#redirectsPath && this.#current?.hasFailedByItself) {
      this.#redirectsPath = false;
      run = await this.#runPath();
    }
    this.#baseline = run.requests;
    return run;
  }

  async #runPath(afterStart?: () => Promise<void>): Promise<PathRun> {
    const { applications, cluster, entry, mocks, traffic } = this.#service;
    const { sqlCount } = traffic;
    const { requests, failure, beganMs } = await this.#record(undefined, afterStart);
    const { missing } = applications;
    const last = requests.findLast(({ outcome }) => outcome?.isSuccess === false);
    const refused = await applications.listRefusals();
    const problems = [
      missing && (await applications.describeExit(missing)),
      refused.length > 0 && `dsys has refused connections to ${refused.join(', ')} (see --allow)`,
      (failure || last) && mocks.refusal,
      last?.outcome &&
        withLogLine(cluster, `${last.name} gets ${formatOutcome(last.outcome)}`, entry),
    ].filter(Boolean);
    const all = [failure, ...problems].filter(Boolean).join('\n  ');
    const hasResponse = requests.some(({ outcome }) => outcome?.status !== 'timeout');
    const responses = [
      ...new Set(
        requests.flatMap(({ name, outcome }) =>
          outcome?.isSuccess ? `${name} gets ${formatOutcome(outcome)}` : [],
        ),
      ),
    ].slice(0, responsesShown);
    const explain = (what: string) => [what, ...responses, all].join('\n  ').trim();
    // A service that only redirects may still use its database when it starts.
    const onlyRedirects = hasResponse && requests.every(({ outcome }) => outcome?.redirect);
    const hasWorked = () => !traffic.isQuietFor(wallMs() - beganMs);
    if (onlyRedirects && !(await traffic.waitFor(hasWorked, this.#settings.options.settleMs)))
      throw provesNothing(
        explain(`the application only redirects, and no request has used dsys's database`),
        'send what it expects, such as the header X-Forwarded-Proto: https, a login or the final URL; ' +
          'if it redirects after a success, let it use DATABASE_URL',
      );
    if (traffic.sqlCount === sqlCount && hasResponse)
      throw provesNothing(
        explain(`the application has not connected to dsys's database`),
        'let it take the address from DATABASE_URL, or from PGHOST and PGPORT',
      );
    return {
      ...noRun,
      requests,
      failure: failure || missing ? all : null,
      problem: problems.join('\n') || null,
    };
  }

  async #survey(): Promise<PathRun> {
    const { settleMs } = this.#settings.options;
    for (let count = 1; ; count++) {
      const run = await this.#surveyOnce();
      if (run.failure !== null) return run;
      const isComplete = this.#service.startup.learn(this.#surveyed as Recording, settleMs);
      if (isComplete || count === liveTuning.surveysMax) return run;
    }
  }

  /** The service is idle before the path and after it. The first time shows what a start writes. */
  async #surveyOnce(): Promise<PathRun> {
    const { traffic, database, mocks, startup } = this.#service;
    const { settleMs } = this.#settings.options;
    let writes: readonly TimedWrite[] = [];
    const observeIdle = async () => {
      await traffic.observeIdle(settleMs);
      writes = [...writes, ...(await this.#service.readEffects('background work')).writes];
    };
    traffic.forgetRoutine();
    this.#known = [];
    const run = await this.#runPath(async () => {
      await traffic.observeIdle(startup.leadMs);
      await observeIdle();
    });
    if (run.failure !== null) return run;
    this.#surveyed = this.#current;
    this.#known = maskNames(run.requests, this.#baseline);
    await traffic.watch(settleMs);
    const late = await this.#service.readEffects('background work');
    this.#surveyed?.addLateEffects(late.writes);
    await observeIdle();
    const idle: IdleObservations = {
      writes,
      shapes: [...traffic.routine.keys()],
      catalog: database.log.listTables(true),
      namesOfCode: database.log.listNamesOfCode(),
      mailServers: this.#service.mailServers,
      outsidePlaces: [...mocks.effects.places],
    };
    this.#idleTables = new Set(writes.map(({ table }) => table));
    database.backgroundTables = findBackgroundTables(
      writes,
      run.requests.flatMap((each) => each.writes),
      late.writes,
    );
    return { ...run, idle };
  }

  async #runWithUndo(plan: TrialPlan, recording: Recording): Promise<PathRun> {
    const service = this.#service;
    if (!listIds(plan.experiment).every((id) => recording.find(id)))
      return describeAbsence(recording);
    const state = recording.findState(plan.experiment);
    // The survey has no log of a database that the path creates, so its writes there cannot be undone.
    if (recording === this.#surveyed && service.database.hasNewDatabase(state))
      return { ...noRun, failure: 'an earlier request creates a database' };
    const isRunning = this.#current === recording && service.applications.missing === undefined;
    this.#current = null;
    if (!isRunning) await service.applications.kill();
    const isUndone = await service.restore(state);
    if (!isUndone) await service.renew();
    if (!isUndone && !(await service.restore(state)))
      return { ...noRun, failure: 'the log lacks some changes of earlier requests' };
    if (!isRunning || !isUndone) await service.restart();
    const run = await this.#runTrial(plan, recording, false);
    await service.startup.expectNoNewLoop(this.#settings.options.settleMs);
    return this.#checkUndo(plan, recording, run);
  }

  /** Returns a run without its trial if the undo has not repeated the recorded request. */
  #checkUndo({ experiment, faults }: TrialPlan, recording: Recording, run: PathRun): PathRun {
    const { kind, order, moved, restarts, times = 1 } = experiment;
    const trial = run.trial as TrialObservations;
    const { attempts, openTransaction, writes } = trial;
    const isOwn = ({ table }: TimedWrite) => !this.#idleTables.has(table);
    const hasEffect = writes?.some(isOwn) === true;
    const hasSuccess = attempts.some(({ isSuccess }) => isSuccess);
    // The fault may have left the service without connections, threads or polls, which the next run must not
    // see. A worker may also keep a delayed job in its memory.
    const isDamaged =
      openTransaction !== null ||
      Boolean(trial.jobs?.waitingIn.length) ||
      attempts.some(({ status }) => status === 'timeout') ||
      (faults.length > 0 && (trial.hasStalled || (!hasSuccess && !hasEffect)));
    this.#current = isDamaged ? null : recording;
    // A limit in the service's memory has counted the requests of earlier runs too.
    if (times === 1 && attempts.some(({ status }) => status === tooManyRequests))
      return { ...noRun, failure: `it gets ${tooManyRequests}` };
    // After a fault, a failure is an alarm, and a clean start shows whether the undo has caused it.
    if (kind === 'fault' || restarts || (moved && kind === 'serial')) return run;
    const isExpected = order.some((id) => this.#surveyed?.find(id)?.seen.outcome?.isSuccess);
    if (isExpected && !(kind === 'race' ? hasSuccess : attempts[0]?.isSuccess))
      return { ...noRun, failure: `it gets ${attempts.map(formatOutcome)[0]}` };
    const [direct = [], all = []] = (['response', 'next request'] as const).map((until) =>
      this.#surveyed?.listEffectsOf(String(order[0]), until).filter(isOwn),
    );
    if (direct.length > 0 && !hasEffect) return { ...noRun, failure: 'it no longer changes rows' };
    const tables = new Set([
      ...this.#settings.options.ignore,
      ...(writes ?? []).map(({ table }) => table),
    ]);
    // The service may also remember that it has enqueued a job, as with a limit for mails.
    const lacking = all.filter(({ table }) => !tables.has(table));
    // The runs after an undo cannot show how long such a job takes, so the controls must wait in full.
    if (lacking.length > direct.filter(({ table }) => !tables.has(table)).length)
      this.#extendPatience(String(order[0]), { ...leastPatience, awaitsPolls: true });
    const sent = new Set(trial.calls.map(({ name }) => name));
    const reads = [...(this.#surveyed?.find(String(order[0]))?.reads ?? [])].filter(
      (name) => !sent.has(name),
    );
    return { ...run, trial: { ...trial, cached: { table: lacking[0]?.table, reads } } };
  }

  async #runFromStart(plan: TrialPlan, isConfirmation: boolean): Promise<PathRun> {
    const ids = listIds(plan.experiment);
    const recording = await this.#record(ids);
    this.#current = null;
    if (!ids.every((id) => recording.find(id))) return describeAbsence(recording);
    // This undoes something only if the requests of the trial have come at different times.
    if (!(await this.#service.restore(recording.findState(plan.experiment))))
      return { ...noRun, failure: 'its requests cannot be sent at once' };
    return this.#runTrial(plan, recording, isConfirmation);
  }

  async #runTrial(
    plan: TrialPlan,
    recording: Recording,
    isConfirmation: boolean,
  ): Promise<PathRun> {
    const { experiment } = plan;
    const { kind, order, variant, restarts } = experiment;
    const [id = ''] = order;
    const isPlain = kind === 'serial' && variant === undefined;
    const isSingle = kind === 'serial' && order.length === 1 && !restarts;
    const isFirst = isPlain && isSingle && !this.#patience.has(id);
    const waiting = this.#chooseWaiting(experiment, isConfirmation, isFirst);
    const requests = order.flatMap((each) => recording.find(each)?.request ?? []);
    const trial = new LiveTrial(this.#service, this.#settings, plan, requests, waiting);
    // The times that the request stores must differ from those of earlier requests, and of the plain run.
    const earlierMs = isConfirmation
      ? recording.findLastVariableMs(this.#surveyed as Recording)
      : recording.find(experiment.at)?.sentMs;
    const sentMs = waiting.patience.awaitsPolls && this.#surveyed?.find(id)?.sentMs;
    const readyMs = sentMs ? this.#service.startup.findReadyMs(sentMs) : 0;
    const recordedMs = Math.max(Number(earlierMs) + tickMs, readyMs);
    this.#service.connections.beginTrial();
    this.#service.mocks.begin(this.#settings.options);
    this.#service.rowSecurity = new RowSecurity();
    const observed = await trial.run(
      variant ? Math.max(recordedMs, this.#plainMs) + tickMs : recordedMs,
    );
    const { beganWallMs, writes } = observed;
    if (isPlain)
      this.#plainMs = (writes ?? []).reduce(
        (last, { atMs }) => Math.max(last, beganWallMs + atMs),
        this.#plainMs,
      );
    if (isSingle && waiting.isFull && observed.attempts[0]?.isSuccess)
      this.#extendPatience(id, this.#findPatience(observed));
    this.steps.set(plan, { steps: trial.steps, trial: observed });
    return {
      ...noRun,
      trial: { ...observed, limitations: this.#listLimitations(order, observed) },
      failure: trial.failure,
      crashes: trial.crashes,
    };
  }

  #extendPatience(id: string, needed: Patience): void {
    this.#patience.set(id, longestOf([this.#patience.get(id) ?? leastPatience, needed]));
  }

  /** A poll such as `SELECT run_jobs()` looks the same when it finds work, so only the log shows that. */
  #findPatience({ writes, attempts }: TrialObservations): Patience {
    const { needed } = this.#service.traffic;
    const isLater = ({ table, atMs }: TimedWrite) =>
      atMs > Number(attempts[0]?.endedMs) + 1 && !this.#idleTables.has(table);
    return writes?.some(isLater) ? { ...needed, awaitsPolls: true } : needed;
  }

  #listLimitations(
    ids: readonly string[],
    { writes, limitations = [] }: TrialObservations,
  ): readonly Limitation[] {
    const { applications, connections, database, mocks, rowSecurity } = this.#service;
    const own = (writes ?? []).filter(({ table }) => !database.backgroundTables.has(table));
    const isBypassed = this.#surveyed?.bypassed.some((id) => ids.every((each) => each === id));
    return [
      ...limitations,
      ...connections.listLimitations(),
      ...mocks.listLimitations(),
      ...applications.listSilentWorkers().map((detail) => ({ kind: 'no-worker', detail }) as const),
      ...rowSecurity.listLimitations(database.log.listSecuredTables(), own),
      ...(isBypassed ? [{ kind: 'bypass' } as const] : []),
    ];
  }

  #chooseWaiting(
    { kind, order, settleMs }: Trial,
    isConfirmation: boolean,
    isFirst: boolean,
  ): Waiting {
    const patience = longestOf(order.map((id) => this.#patience.get(id) ?? leastPatience));
    // Work that a reference misses is not compared, so it waits in full if the request causes any.
    const mustSeeAll = kind === 'serial' ? patience.awaitsPolls : isConfirmation;
    return {
      patience,
      usualQueues: this.#usualQueues,
      isFull: isFirst || settleMs !== undefined || mustSeeAll,
    };
  }
}

function longestOf(all: readonly Patience[]): Patience {
  return {
    quietMs: Math.max(leastPatience.quietMs, ...all.map(({ quietMs }) => quietMs)),
    awaitsPolls: all.some(({ awaitsPolls }) => awaitsPolls),
  };
}

function listIds({ at, moved, order }: Trial): readonly string[] {
  return [at, ...order, ...(moved === undefined ? [] : [moved])];
}

function describeAbsence({ failure }: Recording): PathRun {
  return {
    ...noRun,
    failure: failure === null ? 'the path does not send it' : `the path fails: ${failure}`,
  };
}

/** Returns the tables in which the path changes nothing that an idle service does not change too. */
function findBackgroundTables(
  idle: readonly TimedWrite[],
  ofRequests: readonly TimedWrite[],
  late: readonly TimedWrite[],
): Set<string> {
  const listSubjects = (writes: readonly TimedWrite[] = []) =>
    writes.flatMap((write) => netChanges([write])).map(subjectOf);
  const subjects = new Set(listSubjects(idle));
  const byTable = Map.groupBy([...ofRequests, ...late], ({ table }) => table);
  const tables = new Set(idle.map(({ table }) => table));
  // Without an undo, later runs would not find a row that a request has deleted or updated. The versions of a
  // row without a key cannot be told from other rows, so there only a delete counts.
  const idleRows = new Set(idle.flatMap(identifyRows));
  for (const write of ofRequests) {
    const needsUndo =
      write.before !== null && (write.after === null || write.keyColumns.length > 0);
    if (needsUndo && !identifyRows(write).some((row) => idleRows.has(row)))
      tables.delete(write.table);
  }
  return new Set(
    [...tables].filter((table) =>
      listSubjects(byTable.get(table)).every((each) => subjects.has(each)),
    ),
  );
}
