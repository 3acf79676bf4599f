// Stands between a happy path and its servers in one run. It passes each request on after a pause, in which
// the work of the previous one can end. At the request of the plan's trial, it runs that trial instead.

import { timeOf } from '../../../../foundation/units.ts';
import { netChanges, subjectOf } from '../../../../verification/effects/changes.ts';
import { listWords } from '../../../../verification/postgres/named-tables.ts';
import type { RequestHead } from '../../../../verification/protocols/http.ts';
import type { Trial } from '../../../../verification/requests/plans/trial.ts';
import {
  describeReply,
  describeRequest,
  matchesAny,
} from '../../../../verification/requests/runs/http-exchange.ts';
import type { Reply } from '../../../../verification/requests/runs/http-message.ts';
import type {
  Exchange,
  IdleObservations,
  PathObservations,
  PathRequest,
  TimedWrite,
} from '../../../../verification/requests/runs/observations.ts';
import { WordOrigins } from '../../../../verification/requests/runs/word-origins.ts';
import { limits, pathTuning } from '../../../../verification/requests/tuning.ts';
import { type InterceptedRequest, interceptRequests } from '../../../network/interceptor.ts';
import type { ProcessSockets } from '../../../network/process-sockets.ts';
import {
  forgetEffects,
  readEffects,
  restartPrograms,
  type TrialContext,
  TrialRun,
} from './trial-run.ts';

interface Held {
  readonly request: InterceptedRequest;
  readonly seen: PathRequest;
}

const accepted = { bytes: Buffer.from('HTTP/1.1 202 Accepted\r\n\r\n') };

export class PathDriver {
  readonly #context: TrialContext;
  readonly #requests: PathRequest[] = [];
  readonly #counts = new Map<string, number>();
  readonly #waiting: Held[] = [];
  /** The requests that wait for the trial, although they have come before its own, or after it. */
  readonly #withheld: Held[] = [];
  /** The first is in progress, and the others wait for their turn. */
  readonly #deliveries: (() => void)[] = [];
  readonly #origins = new WordOrigins();
  #recorded: Exchange | undefined;
  #batches = 0;
  /** True once further requests no longer belong to the path. */
  #hasEnded = false;
  #trial: TrialRun | null = null;
  #idle: IdleObservations | null = null;
  /** Resolves when all requests so far have ended. */
  #ended: Promise<unknown> = Promise.resolve();

  constructor(context: TrialContext) {
    this.#context = context;
  }

  get observations(): PathObservations {
    const trial = this.#trial?.observations ?? null;
    return { requests: this.#requests, trial, idle: this.#idle, recorded: this.#recorded };
  }

  /** Null in a run without a trial, and in one that only records the request that a trial is to move. */
  get #planned(): Trial | null {
    const { experiment } = this.#context.run.plan;
    if (typeof experiment !== 'object') return null;
    return experiment.moved === undefined || experiment.recorded !== undefined ? experiment : null;
  }

  /** A happy path does not wait for its servers, so it begins only when they are ready. */
  async awaitServers(): Promise<void> {
    const { run, controls } = this.#context;
    await run.watchdog.without(async () => {
      await controls.suspendFaults('test');
      await run.scheduler.sleep(pathTuning.warmUpMs);
    });
    run.resumeFaults();
  }

  attach(test: ProcessSockets, hosts: readonly ProcessSockets[]): void {
    for (const sockets of [test, ...hosts])
      interceptRequests(sockets, {
        isWanted: (head, host) => this.#isWanted(head, host),
        onRequest: (request) => {
          const ended =
            sockets === test ? this.#onRequest(request, test) : this.#onWebhook(request, test);
          this.#ended = Promise.all([
            this.#ended,
            ended.catch((error) => this.#context.run.abort(error)),
          ]);
        },
      });
  }

  /** Called when the path has returned. */
  async finish(): Promise<void> {
    const { run, options } = this.#context;
    const mayGetWebhook = run.settings.hosts.size > 0 && this.#trial === null;
    if (mayGetWebhook) await run.watchdog.without(() => run.scheduler.sleep(options.settleMs));
    await run.watchdog.without(() => this.#ended);
    this.#hasEnded = true;
    if (run.plan.experiment === 'survey') await run.watchdog.without(() => this.#observeIdle());
  }

  #isWanted(head: RequestHead, host: string): boolean {
    const { run, options } = this.#context;
    if (!Object.hasOwn(run.settings.programs, host) && !run.settings.instances.has(host))
      return false;
    const seen = describeRequest(head, '');
    if (!run.isHealed && !matchesAny(options.except, seen)) return true;
    if (!this.#hasEnded) this.#requests.push(seen);
    return false;
  }

  /** Each kind is counted by itself, because a path that polls sends more or fewer GETs in other runs. */
  #register(request: InterceptedRequest, kind: string): Held {
    const count = (this.#counts.get(kind) ?? 0) + 1;
    const seen = describeRequest(request, `${kind} ${count}`);
    this.#counts.set(kind, count);
    if (!this.#hasEnded) this.#requests.push(seen);
    return { request, seen };
  }

  async #onRequest(request: InterceptedRequest, test: ProcessSockets): Promise<void> {
    if (this.#waiting.push(this.#register(request, request.method)) === 1)
      await this.#sendBatch(test);
  }

  /**
   * A host may await its webhook before it responds to the service's call. So if dsys holds the webhook, or
   * must deliver it again, the host gets 202 at once. Otherwise the service would wait for dsys.
   */
  async #onWebhook(request: InterceptedRequest, test: ProcessSockets): Promise<void> {
    const { run, options } = this.#context;
    const trial = this.#planned;
    const { seen } = this.#register(request, 'webhook');
    seen.batch = this.#batches++;
    if (trial !== null && [trial.at, ...(trial.webhooks ?? [])].includes(seen.id)) {
      request.respond(accepted);
      if (this.#withheld.push({ request, seen }) > 1) return;
      test.guest.pause();
      this.#hasEnded = true;
      await run.watchdog.without(() => this.#awaitWebhooks(trial.webhooks?.length ?? 0));
      return this.#runTrial(trial, []);
    }
    for (const share of pathTuning.deliveries) {
      await run.scheduler.sleep(Math.ceil(share * options.settleMs));
      const reply = await this.#deliver(request);
      seen.outcome = describeReply(request, reply, options);
      if (share === 0) request.respond(seen.outcome.isSuccess ? reply : accepted);
      if (seen.outcome.isSuccess) return;
    }
  }

  async #awaitWebhooks(further: number): Promise<void> {
    const { run, options } = this.#context;
    const endMs = run.scheduler.nowMs + options.settleMs;
    do await run.scheduler.sleep(pathTuning.holdMs);
    while (this.#withheld.length <= further && run.scheduler.nowMs < endMs);
  }

  /** Webhooks take turns, or the runs without faults would have the races that the trials look for. */
  #deliver(request: InterceptedRequest): Promise<Reply> {
    const { scheduler, settings } = this.#context.run;
    return new Promise((resolve) => {
      const send = () => {
        const reply = request.send(settings.timeMs);
        resolve(reply);
        void Promise.race([reply, scheduler.sleep(pathTuning.webhookTurnMs)]).then(() => {
          this.#deliveries.shift();
          this.#deliveries[0]?.();
        });
      };
      if (this.#deliveries.push(send) === 1) send();
    });
  }

  async #sendBatch({ guest }: ProcessSockets): Promise<void> {
    const { run, options, writeLog, callLog } = this.#context;
    const { experiment } = run.plan;
    await run.scheduler.sleep(pathTuning.togetherMs);
    // The client's timeouts must not count the time for which dsys holds its request.
    const resumeTimers = run.scheduler.suspend(guest);
    await run.watchdog.without(() => run.scheduler.sleep(pathTuning.holdMs));
    if (this.#hasEnded) return;
    const batch = this.#waiting.splice(0);
    for (const { seen } of batch) seen.batch = this.#batches;
    this.#batches += 1;
    const trial = this.#planned;
    if (trial !== null && batch.some(({ seen }) => seen.id === trial.at))
      return this.#runTrial(trial, batch).then(resumeTimers);
    resumeTimers();
    if (experiment === 'survey') await forgetEffects(this.#context);
    const forward = () =>
      run.watchdog.without(() => Promise.all(batch.map((held) => this.#forward(held))));
    const requests = batch.map(({ seen }) => seen);
    // The GraphQL field of a request is known only from its body, so an excepted one can get here.
    if (requests.some((seen) => matchesAny(options.except, seen))) return void (await forward());
    if (experiment === 'survey') callLog.phase = 'request';
    await writeLog.limitRows(String(requests[0]?.name), (error) => run.abort(error), forward);
    if (experiment === 'survey') await this.#observeWrites(requests);
  }

  async #forward({ request, seen }: Held): Promise<void> {
    const { run, options } = this.#context;
    const { experiment } = run.plan;
    const isMoved = typeof experiment === 'object' && experiment.moved === seen.id;
    if (isMoved && experiment.recorded !== undefined) {
      this.#withheld.push({ request, seen });
      return request.respond({ bytes: Buffer.from(experiment.recorded.response, 'latin1') });
    }
    // The client's own timeout may end the run before that of dsys does.
    run.scheduler.after(pathTuning.slowMs, () => {
      seen.outcome ??= describeReply(request, 'timeout', options);
    });
    const reply = await request.send(run.settings.timeMs);
    seen.outcome = describeReply(request, reply, options);
    if (typeof experiment !== 'object') {
      seen.borrowed = this.#origins.onRequest(request);
      this.#origins.onReply(seen.id, reply);
    }
    if (isMoved && typeof reply !== 'string') {
      const response = reply.bytes.toString('latin1');
      this.#recorded = { request: request.bytes.toString('latin1'), response };
      return run.end({ kind: 'return' });
    }
    if (reply !== 'timeout') return request.respond(reply);
    const both = `${timeOf(run.settings.timeMs)} (timeMs) and ${limits.messageMiBMax} MiB`;
    run.end({
      kind: 'hang',
      message: `the limits for a response are ${both}`,
      condition: null,
    });
  }

  async #runTrial(trial: Trial, batch: readonly Held[]): Promise<void> {
    const { run } = this.#context;
    const { at, order, moved, recorded } = trial;
    const requests = new Map(
      [...batch, ...this.#withheld].map((each) => [each.seen.id, each.request]),
    );
    const request = requests.get(at) as InterceptedRequest;
    if (moved !== undefined && recorded !== undefined && !requests.has(moved))
      requests.set(moved, request.withBytes(Buffer.from(recorded.request, 'latin1')));
    const sent = order.flatMap((id) => requests.get(id) ?? []);
    const trialRun = new TrialRun(this.#context, trial, request, sent);
    this.#trial = trialRun;
    const replies = await run.watchdog.without(() => trialRun.run());
    if (this.#hasEnded || moved !== undefined || batch.some((each) => !replies.has(each.request)))
      return run.end({ kind: 'return' });
    trialRun.observations.hasResumed = true;
    for (const each of batch) each.request.respond(replies.get(each.request) as Reply);
  }

  async #observeWrites(batch: readonly PathRequest[]): Promise<void> {
    const { run, callLog } = this.#context;
    const { length } = this.#requests;
    // The next request may be one that is not held, and its writes do not belong here.
    for (let ms = 0; ms < pathTuning.trailingMs && this.#requests[length]?.id !== ''; ms++)
      await run.scheduler.sleep(1);
    callLog.phase = null;
    const { writes, exclusions } = await readEffects(this.#context, String(batch[0]?.name));
    const kinds = Map.groupBy(writes, (write) => netChanges([write]).map(subjectOf).join());
    const examples = Array.from(kinds.values(), ([first]) => first as TimedWrite);
    const words = listWords(callLog.statements);
    callLog.statements.clear();
    const onlyReads = batch.every(({ method }) => method === 'GET');
    for (const seen of batch) {
      seen.writes = seen.method !== 'GET' ? examples : onlyReads ? writes : [];
      seen.words = words;
      seen.exclusions = exclusions;
    }
  }

  async #observeIdle(): Promise<void> {
    const { run, writeLog, callLog, options } = this.#context;
    await run.scheduler.sleep(options.settleMs);
    await forgetEffects(this.#context);
    callLog.calls.length = 0;
    callLog.phase = 'idle';
    await run.scheduler.sleep(options.settleMs);
    const clients = Object.keys(run.settings.programs).filter(
      (name) => callLog.databaseClients.has(name) && !run.settings.reliable.includes(name),
    );
    if (run.settings.faults.includes('crash')) await restartPrograms(this.#context, clients);
    await run.scheduler.sleep(2 * options.settleMs);
    const { writes } = await readEffects(this.#context, 'background work');
    this.#idle = {
      writes,
      shapes: [...new Set(callLog.calls.map(({ shape }) => shape))],
      mailServers: [...(run.outsideEffects?.mailServers ?? [])],
      outsidePlaces: [...(run.outsideEffects?.places ?? [])],
      catalog: writeLog.listTables(true),
      namesOfCode: writeLog.listNamesOfCode(),
    };
  }
}
