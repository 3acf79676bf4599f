// How commands wait: polling with a timeout, and reports of their progress.

import { type Advice, advice, DsysError, dsys, ifFlag } from '../foundation/errors.ts';
import { monotonicMs, setImmediate, setTimeout } from '../foundation/real-time.ts';
import { formatDuration } from '../foundation/units.ts';

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/**
 * Calls `ask` every `everyMs` until it returns something other than null. Returns null on timeout
 * or if `signal` aborts.
 */
export async function waitUntil<Result>(options: {
  readonly ask: () => Promise<Result | null> | Result | null;
  readonly everyMs: number;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}): Promise<Result | null> {
  const deadline = monotonicMs() + options.timeoutMs;
  for (;;) {
    const answer = await options.ask();
    if (answer !== null) return answer;
    if (monotonicMs() >= deadline || options.signal?.aborted) return null;
    await pause(options.everyMs);
  }
}

/** Ctrl-C is noticed only between queries, so they must not take much longer than this. */
const queryMsMax = 8000;

/**
 * Returns a function that gives the timeout for the next query of a wait. With a fixed timeout, every
 * response of a slow node would be discarded. This one grows with the time that has passed, so a node that
 * never responds delays a short wait only briefly.
 */
export function growingTimeout(firstMs: number, waitMs: number): () => number {
  const startedAt = monotonicMs();
  return () => {
    const elapsedMs = monotonicMs() - startedAt;
    return Math.ceil(Math.max(firstMs, Math.min(elapsedMs, waitMs - elapsedMs, queryMsMax)));
  };
}

/** Lets pending events run first: signals, input, the spinner's next frame. */
export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

export interface WaitLimit {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Told how far a long wait has come. */
  readonly onProgress?: ((text: string) => void) | undefined;
}

/** The error for a wait that timed out or was interrupted by Ctrl-C. */
export function notReady(limit: WaitLimit, missing: readonly string[], details = {}): DsysError {
  assertNotInterrupted(limit);
  const shown = missing.slice(0, 4).join('; ');
  return new DsysError({
    code: 'not-ready',
    message: `not ready after ${formatDuration(limit.timeoutMs)}: ${shown}`,
    hint: [
      ifFlag('timeout', 'allow more time (--timeout 60s); '),
      advice`${dsys`doctor`} checks this machine`,
    ],
    libraryWording: { hint: advice`raise timeoutMs; ${dsys`doctor`} checks this machine` },
    details: { missing, ...details },
  });
}

/** The error for a wait that timed out or was interrupted while the cluster continues the work. */
export function waitFailed(limit: WaitLimit, state: { message: string; hint: Advice }): DsysError {
  if (limit.signal?.aborted)
    return new DsysError({
      code: 'interrupted',
      message: `interrupted; ${state.message}`,
      hint: state.hint,
    });
  return new DsysError({
    code: 'not-ready',
    message: `${state.message} after ${formatDuration(limit.timeoutMs)}`,
    hint: state.hint,
  });
}

export function assertNotInterrupted({ signal }: Pick<WaitLimit, 'signal'>): void {
  if (signal?.aborted) throw new DsysError({ code: 'interrupted', message: 'interrupted' });
}

export interface WaitProgress {
  /** Starts a step. */
  begin(text: string): void;
  /** Updates the current step. */
  count(text: string, done: number, total: number): void;
  /** Ends the current step. */
  done(text: string): void;
  /** Reports a problem that does not stop the operation. */
  warn(text: string): void;
}

export const noProgress: WaitProgress = {
  begin: () => {},
  count: () => {},
  done: () => {},
  warn: () => {},
};
