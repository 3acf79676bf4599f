// Handles Ctrl-C and other signals that end a command. By default the process exits immediately with code
// 130; work that must clean up receives an AbortSignal instead, whose reason is the name of the signal.

import type { WaitLimit } from '../../cluster/wait-until.ts';
import type { Phases } from '../terminal/phases.ts';
import type { ServedRequest } from './command.ts';
import type { Output } from './output.ts';

const controller = new AbortController();
let cleaningUp = 0;

/** Node.js cannot tell that `nohup` has started it, so a command that should survive a logout sets this. */
export const hangUps = { areIgnored: false };

/**
 * Runs work that watches `signal` and cleans up when it aborts. For an HTTP request, that happens when the
 * caller disconnects.
 */
export async function interruptible<Result>(
  work: (signal: AbortSignal) => Promise<Result>,
  served?: ServedRequest,
): Promise<Result> {
  if (served?.stream !== undefined) return work(served.stream.signal);
  cleaningUp++;
  try {
    return await work(controller.signal);
  } finally {
    cleaningUp--;
  }
}

/** Aborts the running work. Returns true if it will clean up and then exit by itself. */
export function interrupt(signal: NodeJS.Signals): boolean {
  const first = !controller.signal.aborted;
  controller.abort(signal);
  return first && cleaningUp > 0;
}

/** Work that can be interrupted and shows its progress. */
export async function withProgress<Result>(
  output: Output,
  timeoutMs: number,
  work: (limit: WaitLimit & { readonly signal: AbortSignal }, progress: Phases) => Promise<Result>,
): Promise<Result> {
  return interruptible(async (signal) => {
    const phases = await output.phases();
    try {
      return await work({ timeoutMs, signal }, phases);
    } finally {
      phases.stop();
    }
  });
}

export function untilAborted(...signals: readonly AbortSignal[]): Promise<void> {
  return new Promise((resolve) => {
    for (const signal of signals) {
      if (signal.aborted) resolve();
      signal.addEventListener('abort', () => resolve(), { once: true });
    }
  });
}
