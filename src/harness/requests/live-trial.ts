// Runs one trial against real processes whose data is as before its request. It injects the fault at the
// proxy of the servers, and notes each step, so that a finding can be told without another run.

import { connect } from 'node:net';
import { ownPorts } from '../../cluster/processes/proxy-process.ts';
import { host } from '../../cluster/services/placeholders.ts';
import { DsysError } from '../../foundation/errors.ts';
import { wallMs } from '../../foundation/real-time.ts';
import type { CallFault } from '../../verification/faults/planned-fault.ts';
import { handshake, type Message } from '../../verification/protocols/message.ts';
import { formatOutcome } from '../../verification/requests/plans/survey.ts';
import type { TrialPlan } from '../../verification/requests/plans/trial.ts';
import type { Exclusion } from '../../verification/requests/report/exclusions.ts';
import {
  Attempts,
  type SendableRequest,
  type TrialHost,
} from '../../verification/requests/runs/attempts.ts';
import { CallList } from '../../verification/requests/runs/call-list.ts';
import type {
  Attempt,
  Call,
  Limitation,
  OutsideObservations,
  TrialObservations,
} from '../../verification/requests/runs/observations.ts';
import type { ProgramEvent, Step } from '../../verification/trace/steps.ts';
import { CommitHold } from './commit-hold.ts';
import type { LiveService } from './live-service.ts';
import { describeMail } from './mocks.ts';
import type { PathSettings } from './recording.ts';
import { deliversJob, findUnheardChannel, isBlocking } from './redis.ts';
import { type Link, type Observer, program } from './server-proxy.ts';
import { type Patience, shapeOf } from './traffic.ts';
import { TrialJobs, type UsualQueues } from './trial-jobs.ts';
import { liveTuning } from './tuning.ts';

export interface Waiting {
  readonly patience: Patience;
  /** If true, each wait takes its whole time, even if the service seems to have ended its work. */
  readonly isFull: boolean;
  readonly usualQueues: UsualQueues;
}

const kindsAt = {
  postgres: ['reset', 'close', 'crash', 'slow-commit'],
  redis: ['reset', 'crash', 'early-job'],
  http: ['reset', 'close', 'crash', 'http-error'],
  smtp: ['reset', 'crash'],
};
export const faultKinds = kindsAt.http;
/** Whether these are sent depends on the connection that the pool has chosen, so they get no faults. */
const incidental = [handshake, 'prepare', 'Sync', 'empty statement'];
const incidentalCommand = /^(handshake|PING|QUIT|SCRIPT|MULTI|EXEC|(UN)?WATCH)$/;

/** If a commit is to be held, the other requests of the race must wait until its statement has run. */
class Injector extends CallList {
  onCommitHeld = (): void => undefined;

  override arm(fault: CallFault): Promise<void> {
    const isSent = super.arm(fault);
    if (fault.effect.kind !== 'backend') return isSent;
    return new Promise((resolve) => {
      this.onCommitHeld = resolve;
    });
  }
}

export class LiveTrial implements TrialHost {
  readonly injector = new Injector();
  readonly readsDetails = true;
  readonly options: PathSettings['options'];
  readonly timeMs: number;
  readonly steps: Step[] = [];
  /** Why the trial has ended before its data could be read. */
  failure: string | null = null;
  /** The nodes that have ended by themselves after the fault. */
  readonly crashes: string[] = [];
  readonly #service: LiveService;
  readonly #plan: TrialPlan;
  readonly #waiting: Waiting;
  readonly #attempts: Attempts;
  readonly #jobs: TrialJobs;
  readonly #beganMs = wallMs();
  readonly #exclusions: Exclusion[] = [];
  readonly #limitations: Limitation[] = [];
  /** For each connection, the shape of its latest write, and the server's progress before a read. */
  readonly #previous = new Map<Link, string>();
  readonly #progress = new Map<Link, readonly string[]>();
  readonly #unheardChannels = new Set<string>();
  #responses = 0;

  #isHit = false;
  #hasStalled = false;
  #killed: Promise<void> | null = null;
  /** Settles when the server has its usual settings again, after the hold of a commit. */
  #released: Promise<void> | null = null;

  constructor(
    service: LiveService,
    { options, timeMs }: PathSettings,
    plan: TrialPlan,
    requests: readonly SendableRequest[],
    waiting: Waiting,
  ) {
    this.options = options;
    this.timeMs = timeMs;
    this.#service = service;
    this.#plan = plan;
    this.#waiting = waiting;
    this.#jobs = new TrialJobs(service, plan.experiment, waiting.usualQueues);
    this.#attempts = new Attempts(this, plan.experiment, requests);
  }

  /** The requests are not sent before the time of day `earliestMs`, which replaces the delay of a variant. */
  async run(earliestMs: number): Promise<TrialObservations> {
    const service = this.#service;
    const { experiment, faults } = this.#plan;
    const { kind, name, order, restarts, variant } = experiment;
    service.observer = (message, link) => this.#onMessage(message, link);
    const calls = await this.#send(earliestMs).finally(() => {
      service.observer = null;
      return this.#released;
    });
    const attempts = this.#attempts.all;
    const effects = await service.readEffects(name, attempts.length || 1);
    const { writes, exclusions, reusedKey } = effects;
    if (kind === 'serial' && order.length === 1 && !restarts) await this.#examineControl(effects);
    const jobs = await this.#jobs.observe();
    const own = writes.map((write) => ({ ...write, atMs: write.atMs - this.#beganMs }));
    return {
      location: null,
      beganMs: 0,
      beganWallMs: this.#beganMs,
      attempts,
      writes: this.failure === null ? own.filter(({ atMs }) => atMs >= 0) : null,
      calls: kind === 'serial' || variant ? calls : [],
      exclusions: [...exclusions, ...this.#exclusions],
      hasEmptyCommit: false,
      reusedKey,
      jobs,
      tables: service.database.log.listTables(false).map(({ table }) => table),
      openTransaction: this.#findOpenTransaction(),
      crashed: this.injector.crashed,
      hasResumed: false,
      hasStalled: this.#hasStalled,
      hasMissedFault: faults.length > 0 && !this.#isHit,
      limitations: this.#limitations,
    };
  }

  nowMs(): number {
    return wallMs() - this.#beganMs;
  }

  async wait(ms: number): Promise<void> {
    const { patience, isFull } = this.#waiting;
    if (ms === 0) return;
    // The work that a crash has left can only be done after the restart.
    await this.untilServersListen();
    const { traffic } = this.#service;
    if (isFull) await traffic.watch(ms);
    // A job in a queue may wait for a busy worker, or for its retry. A full wait has given it that time.
    const haveJobsEnded = async () =>
      (isFull || !(await this.#jobs.observe())?.waitingIn.length) && this.#jobs.areIdle();
    if (await traffic.settle(patience, ms, haveJobsEnded)) return;
    if (ms < this.options.settleMs) return;
    if (traffic.isQuietFor(ms / 2)) this.#hasStalled = true;
    else this.#exclude(`the end of the work of ${this.#plan.experiment.name}`, 'late');
  }

  async untilServersListen(): Promise<void> {
    const { applications } = this.#service;
    await this.#killed;
    const { missing } = applications;
    if (missing === undefined || this.failure !== null) return;
    if (this.#killed === null) {
      this.#note(program, { kind: 'crash', isUnhandledError: false });
      if (this.#isHit && this.#plan.experiment.kind === 'fault') this.crashes.push(missing);
      else this.failure = await applications.describeExit(missing);
    }
    this.#killed = null;
    if (this.injector.crashed.length === 0) this.injector.crashed.push(program);
    await this.#restart();
  }

  onSend(): void {
    this.#jobs.runningRequests += 1;
  }

  onAttempt(attempt: Attempt): void {
    const { label: text, sentMs } = attempt;
    const request = {
      role: 'request',
      name: text,
      text,
      isRead: false,
      peer: program,
      origin: null,
    } as const;
    const response = { ...request, role: 'response', result: formatOutcome(attempt) } as const;
    const at = this.steps.findLastIndex(({ t }) => t < sentMs) + 1;
    this.steps.splice(at, 0, {
      t: sentMs,
      who: 'test',
      event: { kind: 'message', message: request },
    });
    this.#note('test', { kind: 'message', message: response });
    this.#responses += 1;
    this.#jobs.runningRequests -= 1;
    this.#service.traffic.onResponse();
  }

  /** Returns the calls that the search needs: those before the requests of a variant, and else all. */
  async #send(earliestMs: number): Promise<readonly Call[]> {
    const { database, traffic } = this.#service;
    const { experiment, faults } = this.#plan;
    const { variant, restarts = [], settleMs = this.options.settleMs } = experiment;
    if (variant !== undefined) await database.log.shiftCounters(variant);
    this.injector.phase = variant === undefined ? null : 'idle';
    if (variant?.hasProbe) await this.#attempts.sendProbe();
    await this.#service.traffic.sleepUntil(earliestMs);
    const before = [...this.injector.calls];
    if (restarts.length > 0) await this.#restart();
    await this.#service.redis?.markQueues();
    traffic.begin();
    await this.#attempts.sendAll(faults[0]);
    await this.wait(settleMs);
    this.injector.disarm();
    this.injector.phase = 'idle';
    if (restarts.length > 0) await this.#restart();
    // A worker may have got the fault only now.
    if (this.#killed !== null || this.#service.applications.missing) await this.wait(settleMs);
    return variant === undefined ? this.injector.calls : before;
  }

  async #restart(): Promise<void> {
    try {
      await this.#service.restart();
      this.#note(program, { kind: 'restart' });
    } catch (error) {
      if (!isStartFailure(error)) throw error;
      this.failure ??= `${error.details.node} does not start again`;
    }
  }

  /** What does not work even without faults is the same in all runs, so no comparison would show it. */
  async #examineControl({ writes, exclusions }: OutsideObservations): Promise<void> {
    const { releasedMs } = this.#jobs;
    const own = writes.filter(({ table }) => !this.#service.database.backgroundTables.has(table));
    if (releasedMs && own.every(({ atMs }) => atMs < releasedMs))
      this.#limitations.push({ kind: 'empty-job' });
    for (const queue of await this.#jobs.learnQueues())
      if (this.#jobs.isUnread(queue))
        this.#limitations.push({ kind: 'unread-list', detail: queue.name });
      else this.#exclude(`any jobs in ${queue.name}`, 'late');
    // Without workers, the messages are meant for somebody else, such as a browser with a WebSocket.
    if (this.#service.applications.workers.length > 0)
      for (const detail of this.#unheardChannels)
        this.#limitations.push({ kind: 'unread-list', detail });
    for (const { name, reason } of exclusions)
      if (reason === 'refused-call' && !/^(GET|HEAD) /.test(name))
        this.#limitations.push({ kind: reason, detail: name });
  }

  #onMessage(message: Message, link: Link): ReturnType<Observer> {
    const { kind } = link.callee;
    if (kind === 'postgres') return this.#onStatement(message, link);
    if (this.injector.phase === null) return null;
    if (kind === 'redis') return this.#onCommand(message, link);
    if (message.route !== undefined) return this.#visit(message, link, kindsAt.http);
    const part = describeMail(message, link.callee.peer);
    return part && this.#visit(part, link, kindsAt.smtp);
  }

  /** Faults at the commands of a worker would test its library, and would not recur. */
  #onCommand(message: Message, link: Link): ReturnType<Observer> {
    const { role, name } = message;
    const { worker } = link.callee;
    if (deliversJob(message))
      return () =>
        this.#jobs.hold(this.timeMs).then(() => this.#note(program, { kind: 'message', message }));
    if (worker !== undefined) this.#exclude(worker, 'worker');
    const { traffic } = this.#service;
    const isRoutine =
      this.#jobs.runningRequests === 0 ? traffic.isRoutine(message) : traffic.looksForWork(message);
    const isIncidental = role === 'data' || incidentalCommand.test(name) || isBlocking(message);
    if (isRoutine && !isIncidental) this.#exclude(name, 'routine');
    if (worker !== undefined || isRoutine || isIncidental) return null;
    const channel = findUnheardChannel(message);
    if (channel !== null) this.#unheardChannels.add(channel);
    const named = { ...message, name: name.replace(/^EVALSHA .*/, 'EVAL') };
    return this.#visit(named, link, kindsAt.redis);
  }

  #onStatement(message: Message, link: Link): ReturnType<Observer> {
    const { role, name, isRead, sql } = message;
    if (name === 'notification') this.#exclude('notifications of NOTIFY', 'elsewhere');
    if (name === 'data')
      this.#exclude('the statements of a connection that cannot be parsed', 'unobserved');
    if (this.injector.phase === null || role === 'data' || incidental.includes(name)) return null;
    const { kind, order, variant } = this.#plan.experiment;
    // Whether a query writes matters in the run that lists the calls, and for a poll that gets the fault.
    const listsCalls = kind === 'serial' && order.length === 1 && !variant;
    const mustAsk = this.#service.traffic.mayHideWork(message)
      ? listsCalls || this.#plan.faults[0]?.trigger.shape?.startsWith(shapeOf(message))
      : listsCalls && isRead;
    if (!mustAsk || sql === undefined) return this.#visit(message, link);
    return async () => {
      const progress = await this.#service.database.readProgress(link.localPort);
      const [commit, position] = this.#progress.get(link) ?? progress;
      this.#progress.set(link, progress);
      if (role === 'response' && progress[1] !== position) message.effect = 'written';
      if (
        role === 'response' &&
        progress[0] !== commit &&
        link.conversation.transactionSinceMs === null
      )
        message.effect = 'committed';
      await this.#visit(message, link)?.();
    };
  }

  #visit(message: Message, link: Link, kinds = kindsAt.postgres): ReturnType<Observer> {
    const { role, name } = message;
    const { traffic } = this.#service;
    const own = shapeOf(message);
    // The number of idle polls differs from run to run, so their responses are counted separately.
    const mark = role === 'response' ? traffic.markOfPoll(message) : '';
    // All COMMITs have the same text, so the last write before one tells it from those of a worker.
    const shape = (name === 'COMMIT' && this.#previous.get(link)) || own + mark;
    if (role === 'response' && name !== 'COMMIT' && (!message.isRead || traffic.isPoll(own)))
      this.#previous.set(link, shape);
    const point = `${program}: ${role === 'response' ? 'response to ' : ''}${name}`;

    const site = { point, shape, caller: program, describe: () => own, kinds };
    const fault = this.injector.visit(message, site);
    if (fault === null) {
      this.#note(program, { kind: 'message', message });
      return null;
    }
    if (fault.effect.kind === 'backend')
      return () =>
        new Promise<void>((pass) => {
          this.#released = this.#holdCommit(fault, message, link, pass);
          // After an error, the statement must still be sent. The error is thrown by `run`.
          this.#released.catch(pass);
        });
    this.#isHit = true;
    return () => this.#inject(fault, message, link);
  }

  async #inject(fault: CallFault, message: Message, link: Link): Promise<void> {
    const { effect } = fault;
    const event = { kind: 'program-fault' as const, fault, site: { message } };
    this.#note(program, event);
    if (effect.kind === 'crash') {
      this.#killed = this.#service.applications.kill();
      await this.#killed;
      link.cut(false);
    } else if (effect.kind === 'connection' && effect.how === 'reset')
      link.cut(effect.isOrderly === true);
    else if (effect.kind === 'connection' && effect.how === 'http-error')
      link.refuse(effect.status);
    else event.fault = { ...fault, durationMs: await this.#hold(fault) };
  }

  /** `pass` sends the statement to the server. */
  async #holdCommit(fault: CallFault, message: Message, link: Link, pass: () => void) {
    const { database, proxy, traffic } = this.#service;
    const before = await database.readSnapshot();
    const hold = new CommitHold(proxy, traffic, link);
    try {
      await hold.prepare();
      this.#note(program, { kind: 'message', message });
      pass();
      this.#isHit = await hold.begin(message, this.timeMs / 4);
      if (this.#isHit) {
        const event = { kind: 'program-fault' as const, fault, site: { message } };
        this.#note(program, event);
        this.injector.onCommitHeld();
        event.fault = { ...fault, durationMs: await this.#hold(fault, hold) };
      } else if (before !== (await database.readSnapshot()))
        this.#exclude(`a race before the commit of ${message.name}`, 'unobserved');
    } finally {
      await hold.release();
    }
  }

  /** Returns how long the request was held. A single one is held while its job runs. */
  async #hold(fault: CallFault, commit?: CommitHold): Promise<number> {
    const beganMs = this.nowMs();
    this.#jobs.isRequestHeld = true;
    if (this.#plan.experiment.order.length > 1) await this.#awaitOthers(fault, commit);
    else await this.#jobs.letRun(Math.min(this.options.settleMs, this.timeMs / 3), this.timeMs / 3);
    // The hold itself is no sign that the request waits for its job.
    this.#service.traffic.onRelease();
    this.#jobs.isRequestHeld = false;
    return this.nowMs() - beganMs;
  }

  /** Waits until the other requests have ended, or seem to wait for the held one. */
  async #awaitOthers({ durationMs }: CallFault, commit?: CommitHold): Promise<void> {
    const { cluster, entry, proxy, traffic } = this.#service;
    const { name, order, pauseMs = 0 } = this.#plan.experiment;
    const quietMs = Math.max(durationMs, this.#waiting.isFull ? this.options.settleMs : 0);
    const beganMs = this.nowMs();
    const { length } = this.steps;
    const countRunning = () => order.length - 1 - this.#responses;
    const isQuietFor = (ms: number) => this.nowMs() - beganMs >= ms && traffic.isQuietFor(ms);
    const areBlocked = async () =>
      commit !== undefined &&
      isQuietFor(liveTuning.quietMs) &&
      (await commit.countBlocked()) >= countRunning();
    const isOver = () => countRunning() <= 0 || isQuietFor(quietMs) || areBlocked();
    // A server closes an empty connection if it has a free worker. Unlike a request, that cannot change rows.
    const probe = connect(ownPorts(cluster, entry).client, host).on('error', () => undefined);
    probe.end().resume().unref();
    await traffic.waitFor(isOver, this.timeMs / 2);
    const isOther = ({ event }: Step) =>
      event.kind === 'message' && !traffic.isRoutine(event.message);
    // The preparation of a statement is not a step, but it can wait for a lock.
    const isPreparing = ({ conversation }: Link) => conversation.unanswered[0]?.name === 'prepare';
    const hasRaced =
      countRunning() <= 0 ||
      this.steps.slice(length).some(isOther) ||
      [...proxy.links].some(isPreparing);
    if (!hasRaced && probe.destroyed) this.#exclude(name, 'serialized');
    else if (!hasRaced) this.#limitations.push({ kind: 'no-race' });
    probe.destroy();
    await traffic.sleepUntil(wallMs() + pauseMs);
  }

  /** The last wait has taken its whole time if a transaction of a request is still open. */
  #findOpenTransaction(): string | null {
    const isOfRequest = ({ conversation: { transactionSinceMs: sinceMs } }: Link) =>
      this.#attempts.all.some(({ sentMs, endedMs }) => {
        const atMs = (sinceMs ?? 0) - this.#beganMs;
        return atMs >= sentMs && atMs <= endedMs;
      });
    return [...this.#service.proxy.links].find(isOfRequest)?.name ?? null;
  }

  #note(who: string, event: ProgramEvent): void {
    this.steps.push({ t: this.nowMs(), who, event });
  }

  #exclude(name: string, reason: Exclusion['reason']): void {
    this.#exclusions.push({ name, reason });
  }
}

export function isStartFailure(error: unknown): error is DsysError {
  return error instanceof DsysError && ['start-failed', 'not-ready'].includes(error.code);
}
