// Runs one trial against real processes whose data is as before its request. It injects the fault at the
// proxy of PostgreSQL, and notes each step, so that a finding can be told without another run.

import { connect } from 'node:net';
import { ownPorts } from '../../cluster/processes/proxy-process.ts';
import { host } from '../../cluster/services/placeholders.ts';
import { DsysError } from '../../foundation/errors.ts';
import { wallMs } from '../../foundation/real-time.ts';
import type { CallFault } from '../../verification/faults/planned-fault.ts';
import { handshake, type Message } from '../../verification/protocols/message.ts';
import {
  Attempts,
  type SendableRequest,
  type TrialHost,
} from '../../verification/requests/attempts.ts';
import { CallList } from '../../verification/requests/call-list.ts';
import type { Exclusion } from '../../verification/requests/exclusions.ts';
import type {
  Attempt,
  Call,
  Limitation,
  TrialObservations,
} from '../../verification/requests/observations.ts';
import { formatOutcome } from '../../verification/requests/survey.ts';
import type { TrialPlan } from '../../verification/requests/trial.ts';
import type { ProgramEvent, Step } from '../../verification/trace/steps.ts';
import { CommitHold } from './commit-hold.ts';
import type { LiveService } from './live-service.ts';
import type { PathSettings } from './recording.ts';
import { type Link, program, type SqlObserver } from './sql-proxy.ts';
import { type Patience, shapeOf } from './traffic.ts';
import { liveTuning } from './tuning.ts';

export interface Waiting {
  readonly patience: Patience;
  /** If true, each wait takes its whole time, even if the service seems to have ended its work. */
  readonly isFull: boolean;
}

export const faultKinds = ['reset', 'close', 'crash'];
/** Whether these are sent depends on the connection that the pool has chosen, so they get no faults. */
const incidental = [handshake, 'prepare', 'Sync', 'empty statement'];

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
  readonly #beganMs = wallMs();
  readonly #exclusions: Exclusion[] = [];
  readonly #limitations: Limitation[] = [];
  /** For each connection, the shape of its latest write, and the server's progress before a read. */
  readonly #previous = new Map<Link, string>();
  readonly #progress = new Map<Link, readonly string[]>();
  #responses = 0;
  #isHit = false;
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
    this.#attempts = new Attempts(this, plan.experiment, requests);
  }

  /** The requests are not sent before the time of day `earliestMs`, which replaces the delay of a variant. */
  async run(earliestMs: number): Promise<TrialObservations> {
    const service = this.#service;
    const { experiment, faults } = this.#plan;
    const { kind, name, variant } = experiment;
    service.observer = (message, link) => this.#onMessage(message, link);
    const calls = await this.#send(earliestMs).finally(() => {
      service.observer = null;
      return this.#released;
    });
    const attempts = this.#attempts.all;
    const { writes, exclusions } = await service.database.read(name, attempts.length || 1);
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
      reusedKey: null,
      tables: service.database.log.listTables(false).map(({ table }) => table),
      openTransaction: this.#findOpenTransaction(),
      crashed: this.injector.crashed,
      hasResumed: false,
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
    if (isFull) await this.#service.traffic.watch(ms);
    if (await this.#service.traffic.settle(patience, ms)) return;
    if (ms >= this.options.settleMs && !this.#service.traffic.isQuietFor(ms / 2))
      this.#exclusions.push({
        name: `the end of the work of ${this.#plan.experiment.name}`,
        reason: 'late',
      });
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

  #onMessage(message: Message, link: Link): ReturnType<SqlObserver> {
    const { role, name, isRead, sql } = message;
    if (name === 'notification') this.#exclude('notifications of NOTIFY', 'elsewhere');
    if (name === 'data')
      this.#exclude('the statements of a connection that cannot be parsed', 'unobserved');
    if (this.injector.phase === null || role === 'data' || incidental.includes(name)) return null;
    const { kind, order, variant } = this.#plan.experiment;
    // This run lists the calls for the experiments, so only here it matters whether a query writes.
    if (kind !== 'serial' || order.length > 1 || variant || !isRead || sql === undefined)
      return this.#visit(message, link);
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
      this.#visit(message, link);
    };
  }

  #visit(message: Message, link: Link): ReturnType<SqlObserver> {
    const { role, name } = message;
    const own = shapeOf(message);
    // All COMMITs have the same text, so the last write before one tells it from those of a worker.
    const shape = (name === 'COMMIT' && this.#previous.get(link)) || own;
    if (role === 'response' && name !== 'COMMIT' && !message.isRead)
      this.#previous.set(link, shape);
    const point = `${program}: ${role === 'response' ? 'response to ' : ''}${name}`;
    const kinds = [...faultKinds, 'slow-commit'];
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
    else event.fault = { ...fault, durationMs: await this.#hold(fault) };
  }

  /** `pass` sends the statement to the server. */
  async #holdCommit(fault: CallFault, message: Message, link: Link, pass: () => void) {
    const { database, sql, traffic } = this.#service;
    const before = await database.readSnapshot();
    const hold = new CommitHold(sql, traffic, link);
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

  /** Waits until the other requests have ended, or seem to wait for the held one. Returns how long. */
  async #hold({ durationMs }: CallFault, commit?: CommitHold): Promise<number> {
    const { cluster, entry, sql, traffic } = this.#service;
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
      [...sql.links].some(isPreparing);
    if (!hasRaced && probe.destroyed) this.#exclude(name, 'serialized');
    else if (!hasRaced) this.#limitations.push({ kind: 'no-race' });
    probe.destroy();
    await traffic.sleepUntil(wallMs() + pauseMs);
    return this.nowMs() - beganMs;
  }

  /** The last wait has taken its whole time if a transaction of a request is still open. */
  #findOpenTransaction(): string | null {
    const isOfRequest = ({ conversation: { transactionSinceMs: sinceMs } }: Link) =>
      this.#attempts.all.some(({ sentMs, endedMs }) => {
        const atMs = (sinceMs ?? 0) - this.#beganMs;
        return atMs >= sentMs && atMs <= endedMs;
      });
    return [...this.#service.sql.links].find(isOfRequest)?.name ?? null;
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
