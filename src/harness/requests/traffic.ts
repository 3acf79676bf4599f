// Decides from the statements of a service when its work has ended. What it also sends while it is idle is
// routine, and the routine statements that recur are its polls. Work has ended when
//
//   - nothing but routine has come for a while,
//   - no statement is running and no transaction is open, and
//   - if workers matter, each poll has come again since, and has found the same as in an idle service.
//
// Calls and mails count like statements. Heartbeats reach Redis at any time, so there only a job counts.

import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { assertNotInterrupted, waitUntil } from '../../cluster/wait-until.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { findsNothing, type Message } from '../../verification/protocols/message.ts';
import {
  emptyMark,
  preliminary,
  withoutValues,
} from '../../verification/requests/runs/call-list.ts';
import { deliversJob, identifyCommand, isBlocking } from './redis.ts';
import type { Link } from './server-proxy.ts';
import { liveTuning } from './tuning.ts';

const { quietMs, pauseFactor, pollMs } = liveTuning;

/** How to wait for the work that a request causes. */
export interface Patience {
  readonly quietMs: number;
  readonly awaitsPolls: boolean;
}

export const leastPatience: Patience = { quietMs, awaitsPolls: false };

export class Traffic {
  /** When each routine shape was first seen, and last. */
  readonly routine = new Map<string, { readonly firstMs: number; lastMs: number }>();
  /** The same for all shapes since the latest start, whatever their results were. */
  readonly seen = new Map<
    string,
    { readonly firstMs: number; lastMs: number; readonly isListen: boolean }
  >();
  /** When the applications were last found to listen after a start. */
  startedMs = 0;
  respondedMs = 0;
  /** The number of statements that are not routine. */
  workCount = 0;
  /** What the work since the latest `begin` would have needed. */
  needed = leastPatience;
  /** The number of statements, without those that only begin or give up the work of others. */
  count = 0;
  /** The same without calls and mails. */
  sqlCount = 0;
  /** The number of jobs that Redis has given to waiting workers. */
  jobCount = 0;
  hasBackgroundWork = false;
  #polls = new Set<string>();
  readonly #idleResults = new Map<string, Message['result']>();
  #isIdle = false;
  #beganMs = 0;
  #activeMs = 0;
  #hasResponded = false;
  readonly #links: ReadonlySet<Link>;
  readonly #signal: AbortSignal;

  constructor(links: ReadonlySet<Link>, signal: AbortSignal) {
    this.#links = links;
    this.#signal = signal;
  }

  /** Transactions that are older than this call are not awaited, because some clients never end theirs. */
  begin(): void {
    this.#beganMs = wallMs();
    this.#hasResponded = false;
    this.needed = leastPatience;
  }

  /** Called when the service has started, or has responded to a request. */
  onResponse(): void {
    this.#activeMs = wallMs();
    this.respondedMs = wallMs();
    this.#hasResponded = true;
  }

  onMessage(message: Message, { callee, conversation }: Link): void {
    const { count } = this;
    if (callee.kind === 'redis') this.#onCommand(message, callee.worker);
    else if (message.role === 'response' || message.mail) this.#onResult(message);
    else if (conversation.protocol === 'smtp')
      this.#onWork(this.#hasResponded ? wallMs() - this.#activeMs : null);
    if (callee.kind !== 'postgres') return;
    this.sqlCount += this.count - count;
    // The writes of a poll before the response pass for those of the request, but come later in most runs.
    if (!this.#hasResponded && this.mayHideWork(message))
      this.needed = { ...this.needed, awaitsPolls: true };
  }

  /** Called when a request or a job goes on after a hold. */
  onRelease(): void {
    this.#activeMs = wallMs();
  }

  #onCommand(message: Message, worker = ''): void {
    const times = { firstMs: wallMs(), lastMs: wallMs() };
    const shape = shapeOf(message);
    if (this.#isIdle && worker === '')
      this.routine.set(shape + (findsNothing(message) ? emptyMark : ''), times);
    // Like a LISTEN, this shows that the worker has started.
    if (isBlocking(message) && !this.seen.has(worker + shape))
      this.seen.set(worker + shape, { ...times, isListen: true });
    if (!deliversJob(message)) return;
    this.jobCount += 1;
    this.#onWork(0);
  }

  #onResult(message: Message): void {
    const nowMs = wallMs();
    const own = shapeOf(message);
    const seen = this.seen.get(own) ?? { firstMs: nowMs, isListen: message.name === 'LISTEN' };
    this.seen.set(own, Object.assign(seen, { lastMs: nowMs }));
    const shape = own + (findsNothing(message) ? emptyMark : '');
    const known = this.routine.get(shape);
    if (this.#isIdle) this.#idleResults.set(own, message.result);
    if (!preliminary.test(message.name)) this.count += 1;
    if (known !== undefined || this.#isIdle) {
      this.routine.set(shape, { firstMs: known?.firstMs ?? nowMs, lastMs: nowMs });
      return;
    }
    if (message.sql !== undefined && !preliminary.test(message.name)) this.workCount += 1;
    // A poll that finds work explains the pause before it. Any other pause may be that of a timer.
    const isPolled = this.#polls.has(shape + emptyMark);
    const isLater = this.#hasResponded && !preliminary.test(message.name);
    this.#onWork(isPolled ? 0 : isLater ? nowMs - this.#activeMs : null);
  }

  /** `pauseMs` has preceded this work. It is null for the work of a request itself. */
  #onWork(pauseMs: number | null): void {
    this.#activeMs = wallMs();
    if (pauseMs === null) return;
    const longest = Math.max(this.needed.quietMs, quietMs + pauseFactor * pauseMs);
    this.needed = { quietMs: longest, awaitsPolls: true };
  }

  /** Waits this long while no request is running, and notes whether the service does anything. */
  async watch(ms: number): Promise<void> {
    const { count } = this;
    await this.sleepUntil(wallMs() + ms);
    this.hasBackgroundWork ||= this.count > count;
  }

  /** Learns the routine from what the service sends in this time. */
  async observeIdle(ms: number): Promise<void> {
    const beganMs = wallMs();
    this.#isIdle = true;
    await this.watch(ms);
    this.#isIdle = false;
    // Each connection of a pool begins with the same statements, but they all come at about one time.
    const recurring = [...this.routine].filter(
      ([, { firstMs, lastMs }]) => lastMs >= beganMs && lastMs - firstMs > ms / 4,
    );
    this.#polls = new Set(recurring.map(([shape]) => shape));
  }

  /** Waits until the work has ended, but at most `timeoutMs`. Returns false if it has not. */
  settle(
    patience: Patience,
    timeoutMs: number,
    haveJobsEnded = async () => true,
  ): Promise<boolean> {
    const hasPolled = (shape: string) =>
      Number(this.routine.get(shape)?.lastMs) > this.#activeMs + quietMs;
    const hasEnded = () =>
      this.isQuietFor(patience.quietMs) &&
      ![...this.#links].some((link) => this.#isBusy(link)) &&
      (!patience.awaitsPolls || [...this.#polls].every(hasPolled));
    const endMs = wallMs() + timeoutMs;
    return this.waitFor(async () => {
      // Waking up costs processor time, so sleep until the work can have ended.
      await this.sleepUntil(Math.min(endMs, this.#activeMs + patience.quietMs));
      // A worker may take a job while the queues are measured.
      return hasEnded() && (await haveJobsEnded()) && hasEnded();
    }, timeoutMs);
  }

  forgetRoutine(): void {
    this.routine.clear();
    this.#polls.clear();
  }

  isPoll(shape: string): boolean {
    return this.#polls.has(shape) || this.#polls.has(shape + emptyMark);
  }

  isRoutine(message: Message): boolean {
    const shape = shapeOf(message);
    return this.routine.has(shape) || this.routine.has(shape + emptyMark);
  }

  /** True if the idle service sends this too, and then finds nothing. */
  looksForWork(message: Message): boolean {
    return this.routine.has(shapeOf(message) + emptyMark);
  }

  /** True for a poll such as `SELECT run_jobs()`, which looks the same when it finds work. */
  mayHideWork(message: Message): boolean {
    const { name } = message;
    return name !== 'COMMIT' && !preliminary.test(name) && this.#polls.has(shapeOf(message));
  }

  /**
   * Returns a suffix for the shape of a response, which sets idle polls apart from those that have found
   * work. The result counts too, because another session's commit can pass for that of the poll.
   */
  markOfPoll(response: Message): string {
    const shape = shapeOf(response);
    if (response.sql === undefined || !this.isPoll(shape)) return '';
    const isIdle = this.mayHideWork(response) ? !response.effect : findsNothing(response);
    if (isIdle) return emptyMark;
    return this.#idleResults.get(shape) === response.result ? ' with its usual result' : '';
  }

  isQuietFor(ms: number): boolean {
    return wallMs() - this.#activeMs >= ms;
  }

  /** Returns false after the timeout, and rejects after Ctrl-C. */
  async waitFor(condition: () => boolean | Promise<boolean>, timeoutMs: number): Promise<boolean> {
    const signal = this.#signal;
    const ask = async () => (await condition()) || null;
    const isMet = await waitUntil({ ask, everyMs: pollMs, timeoutMs, signal });
    assertNotInterrupted({ signal });
    return isMet !== null;
  }

  async sleepUntil(atMs: number): Promise<void> {
    const signal = this.#signal;
    // A timer may fire a millisecond early.
    if (atMs > wallMs()) await sleep(atMs - wallMs() + 1, null, { signal }).catch(() => null);
    assertNotInterrupted({ signal });
  }

  #isBusy({ isRunning, conversation: { transactionSinceMs } }: Link): boolean {
    return isRunning || (transactionSinceMs ?? 0) >= this.#beganMs;
  }
}

/**
 * Returns the same text for statements with the same words, apart from their values. Their order does not
 * count, because some libraries list the columns as a hash table happens to have them.
 */
export function shapeOf(message: Message): string {
  const { sql, route, mail, text, words: command } = message;
  if (mail !== undefined) return 'mail';
  if (command !== undefined && !isBlocking(message)) return identifyCommand(command);
  // A worker may shuffle its queues, and vary its timeout.
  const queues = command?.filter((word) => Number.isNaN(Number(word))).join(' ');
  const words = withoutValues(
    (sql ?? route ?? queues ?? text).slice(0, liveTuning.shapeLengthMax),
  ).split(/[\s(),]+/);
  return createHash('md5')
    .update([...new Set(words)].sort().join(' '))
    .digest('hex');
}
