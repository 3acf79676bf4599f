// Stands between a happy path and its servers in one run. It passes each request on after a pause, in which
// the work of the previous one can end. At the request of the plan's trial, it runs that trial instead.

import { timeOf } from '../../../../foundation/faults/description.ts';
import { groupBy, netChanges, subjectOf } from '../../../../verification/effects/changes.ts';
import {
  type InterceptedRequest,
  interceptRequests,
  responseMiBMax,
} from '../../../network/interceptor.ts';
import type { ProcessSockets } from '../../../network/process-sockets.ts';
import type { RequestHead } from '../../../network/protocols/http.ts';
import type { TimedWrite } from '../../../postgres/decoding.ts';
import type { Trial } from '../../../search/trial.ts';
import { describeReply, describeRequest, matchesAny } from './http-exchange.ts';
import type { IdleObservations, PathObservations, PathRequest } from './observations.ts';
import { pauseMs, restartPrograms, type TrialContext, TrialRun } from './trial-run.ts';

interface Held {
  readonly request: InterceptedRequest;
  readonly seen: PathRequest;
}

/** Requests that begin within this time count as sent at once. */
const togetherMs = 20;
/** Writes that follow a response this closely still belong to its request. */
const trailingMs = 100;
/** A server may listen before it has created its tables. */
const warmUpMs = 3000;

export class PathDriver {
  readonly #context: TrialContext;
  readonly #requests: PathRequest[] = [];
  readonly #counts = new Map<string, number>();
  readonly #waiting: Held[] = [];
  #batches = 0;
  #trial: TrialRun | null = null;
  #idle: IdleObservations | null = null;
  /** Resolves when all requests so far have ended. */
  #ended: Promise<unknown> = Promise.resolve();

  constructor(context: TrialContext) {
    this.#context = context;
  }

  get observations(): PathObservations {
    return { requests: this.#requests, trial: this.#trial?.observations ?? null, idle: this.#idle };
  }

  /** A happy path does not wait for its servers, so it begins only when they are ready. */
  async awaitServers(): Promise<void> {
    const { run, controls } = this.#context;
    await run.watchdog.without(async () => {
      await controls.suspendFaults('test');
      await run.scheduler.sleep(warmUpMs);
    });
    run.resumeFaults();
  }

  attach(sockets: ProcessSockets): void {
    interceptRequests(sockets, {
      isWanted: (head, host) => this.#isWanted(head, host),
      onRequest: (request) => this.#onRequest(request, sockets),
    });
  }

  /** Called when the path has returned. */
  async finish(): Promise<void> {
    const { run } = this.#context;
    await this.#ended;
    if (run.plan.experiment === 'survey') await run.watchdog.without(() => this.#observeIdle());
  }

  #isWanted(head: RequestHead, host: string): boolean {
    const { run, options } = this.#context;
    if (!Object.hasOwn(run.settings.programs, host)) return false;
    const seen = describeRequest(head, '');
    if (!run.isHealed && !matchesAny(options.except, seen)) return true;
    this.#requests.push(seen);
    return false;
  }

  #onRequest(request: InterceptedRequest, sockets: ProcessSockets): void {
    const { run } = this.#context;
    // Count each method by itself, because a path that polls sends more or fewer GETs in other runs.
    const count = (this.#counts.get(request.method) ?? 0) + 1;
    const seen = describeRequest(request, `${request.method} ${count}`);
    this.#counts.set(request.method, count);
    this.#requests.push(seen);
    if (this.#waiting.push({ request, seen }) > 1) return;
    this.#ended = Promise.all([
      this.#ended,
      this.#sendBatch(sockets).catch((error) => run.abort(error)),
    ]);
  }

  async #sendBatch({ guest }: ProcessSockets): Promise<void> {
    const { run, writeLog } = this.#context;
    const { experiment } = run.plan;
    await run.scheduler.sleep(togetherMs);
    // The client's timeouts must not count the time for which dsys holds its request.
    const resumeTimers = run.scheduler.suspend(guest);
    await run.watchdog.without(() => run.scheduler.sleep(pauseMs));
    const batch = this.#waiting.splice(0);
    for (const { seen } of batch) seen.batch = this.#batches;
    this.#batches += 1;
    if (typeof experiment === 'object' && batch.some(({ seen }) => seen.id === experiment.at))
      return this.#runTrial(experiment, batch).then(resumeTimers);
    resumeTimers();
    if (experiment === 'survey') await writeLog.begin();
    await run.watchdog.without(() => Promise.all(batch.map((held) => this.#forward(held))));
    if (experiment === 'survey') await this.#observeWrites(batch.map(({ seen }) => seen));
  }

  async #forward({ request, seen }: Held): Promise<void> {
    const { run, options } = this.#context;
    const reply = await request.send(run.settings.timeMs);
    seen.outcome = describeReply(request, reply, options);
    if (reply !== 'timeout') return request.respond(reply);
    const limits = `${timeOf(run.settings.timeMs)} (timeMs) and ${responseMiBMax} MiB`;
    run.end({
      kind: 'hang',
      message: `the response to ${seen.name} does not end within ${limits}`,
      condition: null,
    });
  }

  async #runTrial(trial: Trial, batch: readonly Held[]): Promise<void> {
    const { run } = this.#context;
    const find = (id: string) =>
      batch.filter(({ seen }) => seen.id === id).map(({ request }) => request);
    const [request] = find(trial.at) as [InterceptedRequest];
    const trialRun = new TrialRun(this.#context, trial, request);
    this.#trial = trialRun;
    const reply = await run.watchdog.without(() => trialRun.run(trial.order.flatMap(find)));
    if (reply === null || batch.length > 1) return run.end({ kind: 'return' });
    trialRun.observations.hasResumed = true;
    request.respond(reply);
  }

  async #observeWrites(batch: readonly PathRequest[]): Promise<void> {
    const { run, writeLog, options } = this.#context;
    if (batch.some((seen) => matchesAny(options.except, seen))) return;
    await run.scheduler.sleep(trailingMs);
    const writes = await writeLog.read(String(batch[0]?.name));
    const kinds = groupBy(writes, (write) => netChanges([write]).map(subjectOf).join());
    const examples = Array.from(kinds.values(), ([first]) => first as TimedWrite);
    const onlyReads = batch.every(({ method }) => method === 'GET');
    for (const seen of batch)
      seen.writes = seen.method !== 'GET' ? examples : onlyReads ? writes : [];
  }

  async #observeIdle(): Promise<void> {
    const { run, writeLog, callLog, options } = this.#context;
    await run.scheduler.sleep(options.settleMs);
    await writeLog.begin();
    callLog.phase = 'idle';
    await run.scheduler.sleep(options.settleMs);
    const clients = Object.keys(run.settings.programs).filter((name) =>
      callLog.databaseClients.has(name),
    );
    if (run.settings.faults.includes('crash')) await restartPrograms(this.#context, clients);
    await run.scheduler.sleep(2 * options.settleMs);
    this.#idle = {
      writes: await writeLog.read('background work'),
      shapes: [...new Set(callLog.calls.map(({ shape }) => shape))],
      catalog: await writeLog.readCatalog(),
    };
  }
}
