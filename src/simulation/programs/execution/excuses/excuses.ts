// Decides whether a fault excuses the end of a process: an error that nothing has caught, or an exit with a
// code other than 0. A correct program cannot prevent a broken connection, and may leave the rest to its
// supervisor. These rules guess, so the option `expectedErrors` replaces them.
//
//   FaultHistory ─► EventCauses ─► ErrorLog ─► Excuses ◄─ bugs.ts
//   (the run)       (this event)   (each error)

import { DsysError, type ErrorCode } from '../../../../foundation/errors.ts';
import { errnoOf, isInjectedFileError } from '../../../files/errors.ts';
import type { Scheduler } from '../../../guest/scheduler.ts';
import { type Frame, framesIn, traceHere } from '../../../guest/source-locations.ts';
import { unsettledAwait } from '../../../runtime/process/script-process.ts';
import type { FaultName } from '../../types.ts';
import {
  framesOf,
  isConditional,
  isFailedAssertion,
  isFailedCheck,
  isInHandler,
  isMistake,
  isUsersBug,
  wrappedErrorsOf,
} from './bugs.ts';
import { ErrorLog, type Sighting } from './error-log.ts';
import { type Cause, EventCauses } from './event-causes.ts';
import type { FaultHistory } from './fault-history.ts';

export interface Decision {
  /** The cause that excuses the end of the process, or null if nothing does. */
  readonly cause: Cause | null;
  /** The error that best explains the end. Undefined for an exit without a known reason. */
  readonly error: unknown;
  /**
   * True if the error came right after a fault but is not excused, because it looks like a check that the
   * program made on purpose, as in `if (…) throw …`.
   */
  readonly isCheckAfterFault?: boolean;
  /** True for `if (…) process.exit(1)`, which may be a check even if it is in an error handler. */
  readonly isConditionalExit?: boolean;
}

interface ExcusesOptions {
  readonly program: string;
  readonly scheduler: Scheduler;
  readonly history: FaultHistory;
  /** True if the program is a file. A function cannot exit. */
  readonly canExit: boolean;
  /** True if the program is a server, and this process has not listened yet. */
  readonly isStarting: () => boolean;
  readonly isListening: () => boolean;
  /** Called when the process stops listening in response to a failure. */
  readonly onShutdown: (fault: FaultName) => void;
}

/** The moment at which a process has chosen its exit code. */
interface ExitRequest {
  readonly cause: Cause | null;
  readonly pending: Cause | null;
  readonly trace: Error;
}

/** How long after a fault an exit can still be blamed on it. This is the grace period of Kubernetes. */
const shutdownMsMax = 30_000;
const connectionCalls = ['connect', 'read', 'write', 'shutdown'];
/** Error codes for a lost lock, which can come long after the fault that made the lock expire. */
const lockCodes: readonly ErrorCode[] = ['lock-lost', 'fenced'];
const callersMax = 200;

export class Excuses {
  readonly events: EventCauses;
  readonly errors: ErrorLog;
  /** Why the process has stopped listening, if it has done so because of a fault. */
  shutdown: Cause | null = null;
  readonly #options: ExcusesOptions;
  /** The stack traces from which the process opened connections. They show which packages are drivers. */
  readonly #callers: Error[] = [];
  /** One cause for each host to which a fault has broken a connection that the process has not reopened. */
  readonly #lostConnections: Cause[] = [];
  /** The first connection, call or file operation of the process that a fault made fail. */
  #firstFailure: Cause | null = null;
  #causedMs = Number.NEGATIVE_INFINITY;
  #exitRequest: ExitRequest | null = null;

  constructor(options: ExcusesOptions) {
    this.#options = options;
    this.errors = new ErrorLog(() => this.events.current);
    this.events = new EventCauses({
      ...options,
      onCause: (cause) => this.#onCause(cause),
      onOtherEvent: () => {
        if (!options.canExit || !this.#isSoonAfterCause) this.errors.ignorePromises();
      },
    });
  }

  /** A recent failure from which the process has not recovered. */
  get pendingFailure(): Cause | null {
    return this.events.unrecoveredSince(this.#options.scheduler.nowMs - shutdownMsMax);
  }

  /**
   * Records who opened a connection. Stack traces are expensive, so `fetch` is skipped: its stack never
   * shows a package.
   */
  onOpenConnection(isByFetch: boolean): void {
    this.events.onCommunication();
    if (!isByFetch && this.#callers.length < callersMax) this.#callers.push(traceHere());
  }

  /** Has a fault reached the process after this time? One that had ended by then does not count. */
  isHitSince(ms: number): boolean {
    return this.#causedMs > ms && this.#options.history.hasFaultAfter(ms);
  }

  onConnected(peer: string): void {
    this.events.onResponse(peer);
    const at = this.#lostConnections.findIndex(({ resource }) => resource === peer);
    if (at >= 0) this.#lostConnections.splice(at, 1);
  }

  /** Records a failed connection. `cause` is null if no fault explains it. */
  onConnectionFailure(cause: Cause | null): void {
    if (
      cause?.isOwnRequest &&
      !this.#lostConnections.some((lost) => lost.resource === cause.resource)
    )
      this.#lostConnections.push(cause);
    this.events.onFailure(cause);
  }

  /** The fault that explains an error of the client library. `isLate`: the call began after `heal()`. */
  causeOfCallError({ code, retryable, outcome }: DsysError, isLate: boolean): Cause | null {
    const fault = this.#options.history.latestFaultOfCall(this.#options.program);
    const isTransient = retryable || outcome === 'unknown' || code === 'not-at-all';
    const isExplained = lockCodes.includes(code) || (isTransient && !isLate);
    return fault && isExplained ? { fault, resource: 'cluster', isOwnRequest: true } : null;
  }

  /** Called when the process calls `process.exit` or sets `process.exitCode`. */
  onExitCode(): void {
    this.#exitRequest = this.#describeExit();
  }

  /**
   * Decides whether an uncaught error is excused. Resolves before the next event; the caller must end the
   * process immediately.
   */
  async decideError(error: unknown): Promise<Decision> {
    const cause = this.events.current;
    return this.#orFailedStart(this.#decide({ error, cause }, await this.errors.read()));
  }

  /**
   * Decides whether an exit is excused. If the process exited in response to an error, that error decides.
   */
  async decideExit(code: number): Promise<Decision> {
    if (code === unsettledAwait) return { cause: null, error: undefined };
    const isConditionalExit = isConditional(framesOf(this.#exitRequest?.trace));
    return { ...this.#orFailedStart(await this.#decideRequestedExit()), isConditionalExit };
  }

  /** A server may notice only later in its start that a step has failed. A supervisor then restarts it. */
  #orFailedStart(decision: Decision): Decision {
    const { cause, error } = decision;
    if (cause !== null || this.#firstFailure === null || !this.#options.isStarting())
      return decision;
    if (isVerdict(error) || hidesBug(error)) return decision;
    return {
      error,
      cause: { fault: this.#firstFailure.fault, resource: null, isFailedStart: true },
    };
  }

  async #decideRequestedExit(): Promise<Decision> {
    const { cause, pending, trace } = this.#exitRequest ?? this.#describeExit();
    const direct = cause ?? (this.#isSoonAfterCause ? (pending ?? this.shutdown) : null);
    const sightings = await this.errors.read();
    const latest = sightings.at(-1);
    if (latest === undefined || (cause !== null && latest.cause !== cause))
      return { cause: direct, error: undefined };
    const decision = this.#decide(latest, sightings);
    if (decision.cause === null && isVerdict(decision.error)) return decision;
    const isResponse = latest.isUncaught || isInHandler(framesIn(trace.stack ?? ''));
    // Blame the exit on the latest error only if the process exited in response to it. Even then it may not
    // be the real reason, because a shutdown can raise errors of its own. When in doubt, prefer the fault.
    const isCertain = cause !== null || decision.cause !== null || hidesBug(decision.error);
    return isResponse && (isCertain || direct === null)
      ? decision
      : { cause: direct, error: undefined };
  }

  get #isSoonAfterCause(): boolean {
    return this.#options.scheduler.nowMs - this.#causedMs <= shutdownMsMax;
  }

  #describeExit(): ExitRequest {
    return { cause: this.events.current, pending: this.pendingFailure, trace: traceHere() };
  }

  #onCause(cause: Cause): void {
    const { scheduler, isListening, onShutdown } = this.#options;
    this.errors.watchPromises();
    this.#causedMs = scheduler.nowMs;
    if (cause.resource !== null) this.#firstFailure ??= cause;
    if (isListening())
      scheduler.after(0, () => {
        this.shutdown = isListening() ? null : cause;
        // Report the shutdown only if a connection, call or file operation failed. If only a timer fired, the
        // program may have meant to close its server, and the fault was a coincidence.
        if (this.shutdown?.resource) onShutdown(cause.fault);
      });
  }

  #decide({ error, cause }: Sighting, sightings: readonly Sighting[]): Decision {
    const firstCauseOf = (each: unknown, otherwise: Cause | null): Cause | null => {
      const first = sightings.find((sighting) => sighting.error === each);
      return first === undefined ? otherwise : first.cause;
    };
    const explain = (
      each: unknown,
      outer: Cause | null,
      path: readonly unknown[],
    ): Cause | null => {
      if (isFailedAssertion(each) || isMistake(each)) return null;
      const first = firstCauseOf(each, outer);
      const wrapped = wrappedErrorsOf(each).filter((inner) => !path.includes(inner));
      if (wrapped.length === 0 || each instanceof DsysError) return this.#explain(each, first);
      // If an error wraps several errors, as an AggregateError does, those that the user's code created do
      // not inherit the outer error's cause. Each of them must be explained by a fault separately.
      const isAdded = (inner: unknown) =>
        wrapped.length > 1 && framesOf(inner)[0]?.owner === 'user';
      const causes = wrapped.map((inner) =>
        explain(inner, isAdded(inner) ? null : first, [...path, each]),
      );
      return causes.includes(null) ? null : (causes[0] ?? null);
    };
    const excuse = explain(error, cause, []);
    // An error handler may have caught a failed assertion and thrown another error instead. So look for an
    // earlier error with the same cause that shows a bug, and report that one.
    const at = sightings.findIndex((each) => each.error === error);
    const hidden = sightings
      .slice(0, at < 0 ? undefined : at)
      .find((each) => excuse !== null && each.cause === excuse && isVerdict(each.error));
    if (hidden) return { cause: null, error: hidden.error };
    const isPlain = excuse === null && !isFailedAssertion(error) && !isMistake(error);
    const isAfterFault = isPlain && firstCauseOf(error, cause) !== null;
    return { cause: excuse, error, isCheckAfterFault: isAfterFault && isFailedCheck(error) };
  }

  /** Finds the cause that excuses an error that wraps no other error. */
  #explain(error: unknown, cause: Cause | null): Cause | null {
    const { history } = this.#options;
    if (isInjectedFileError(error))
      return {
        fault: Object(error).code === 'ENOSPC' ? 'disk-full' : 'disk-error',
        resource: 'disk',
      };
    if (errnoOf(error) !== undefined) return null;
    if (error instanceof DsysError)
      return this.causeOfCallError(error, history.isHealed && cause === null);
    // Do not excuse a failed system call unless it is about a connection. For example, EADDRINUSE from
    // `listen` is the program's own problem, even if it happens while the program handles a fault.
    const { syscall } = Object(error);
    if (syscall !== undefined && !connectionCalls.includes(syscall)) return null;
    if (isFailedCheck(error)) return null;
    const isRefusal = syscall === undefined && this.#isRefusalOfDriver(framesOf(error));
    return cause ?? (isRefusal ? (this.#lostConnections.at(-1) ?? null) : null);
  }

  /**
   * Does the stack trace show a Node.js socket rejecting a call, or a driver rejecting one of the user?
   * They do that when they have lost their connection, possibly long after the fault that broke it.
   */
  #isRefusalOfDriver([top, ...callers]: readonly Frame[]): boolean {
    if (top === undefined || callers.every(({ owner }) => owner === 'runtime')) return false;
    if (top.owner === 'runtime') return /^node:(net|internal\/(errors|streams))/.test(top.path);
    if (!callers.some(({ owner }) => owner === 'user')) return false;
    return this.#callers.some(({ stack = '' }) =>
      framesIn(stack).some((frame) => top.package !== null && frame.package === top.package),
    );
  }
}

/** Does this error show that the user's program is wrong, as a failed check or a programming error does? */
function isVerdict(error: unknown): boolean {
  return isUsersBug(error) || isFailedCheck(error);
}

/** Does the error that led to an exit show a bug? Unlike in `isUsersBug`, errors in packages count too. */
function hidesBug(error: unknown): boolean {
  return isFailedAssertion(error) || isMistake(error) || wrappedErrorsOf(error).some(isUsersBug);
}
