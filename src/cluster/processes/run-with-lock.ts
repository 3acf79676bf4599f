// Runs a program while this process holds a lock. The program and its descendants end when the lock is lost,
// and when this process ends, even by SIGKILL. A process whose parent has exited is no longer a descendant.

import { randomUUID } from 'node:crypto';
import { isatty } from 'node:tty';
import type { Lock } from '../../database/client/api.ts';
import { DsysError } from '../../foundation/errors.ts';
import { findProgram } from '../../foundation/search-path.ts';
import { waitUntil } from '../wait-until.ts';
import { spawnReaper, startForeground } from './child-process.ts';
import { markVariable, ProcessTree } from './processes.ts';

/** A program that ignores a request to stop gets a stronger one after this time. */
const stopMs = 5000;
const pollMs = 50;

/** False under `nohup`, in a cron job and in a service. */
export const hasTerminal = [0, 1, 2].some(isatty);

export async function runWithLock(options: {
  readonly lock: Lock;
  readonly command: readonly string[];
  /** Aborted when this process gets a signal. The abort reason is the signal's name. */
  readonly signal: AbortSignal;
  readonly stdoutToStderr: boolean;
}): Promise<number> {
  const { lock, command, signal, stdoutToStderr } = options;
  const mark = randomUUID();
  const env = {
    // Inside a server, that server's mark stays, because `dsys down` finds its daemons by it.
    [markVariable]: mark,
    ...process.env,
    DSYS_LOCK_NAME: lock.name,
    DSYS_LOCK_TOKEN: String(lock.token),
  };
  const reaper = spawnReaper();
  reaper.watchMark(mark);
  const program = startForeground({ command: withHangUps(command), env, stdoutToStderr });
  if (program.pid !== null) reaper.watchTree(program.pid);
  const tree = program.pid === null ? null : new ProcessTree(program.pid);
  let stopping: Promise<void> | null = null;
  const stop = (first: NodeJS.Signals | null): void => {
    if (tree !== null) stopping ??= endTree(tree, first);
  };
  const onSignal = () => stop(isFromTerminal(signal.reason) ? null : signal.reason);
  const onLost = () => stop('SIGTERM');
  const onExit = () => tree?.signal('SIGKILL');
  signal.addEventListener('abort', onSignal, { once: true });
  lock.lost.addEventListener('abort', onLost, { once: true });
  process.once('exit', onExit);
  if (signal.aborted) onSignal();
  if (lock.lost.aborted) onLost();
  try {
    const exitCode = await program.ended;
    await stopping;
    if (lock.lost.aborted) throw lock.lost.reason;
    return exitCode;
  } catch (cause) {
    throw cause instanceof DsysError ? cause : cannotRun(command, cause);
  } finally {
    signal.removeEventListener('abort', onSignal);
    lock.lost.removeEventListener('abort', onLost);
    process.removeListener('exit', onExit);
    reaper.dismiss();
  }
}

/**
 * Did the signal probably come from the terminal? If so, the program has received it too, and could take a
 * second one to mean "stop at once".
 */
function isFromTerminal(signal: NodeJS.Signals): boolean {
  return hasTerminal && ['SIGINT', 'SIGQUIT', 'SIGHUP'].includes(signal);
}

/** Node.js undoes `nohup` for the programs that it starts, so it is applied again. */
function withHangUps(command: readonly string[]): readonly string[] {
  const canRun = ['nohup', command[0] ?? ''].every((name) => findProgram(name) !== null);
  return hasTerminal || !canRun ? command : ['nohup', '--', ...command];
}

/**
 * Ends the processes with increasingly strong signals. `first` is null if the program has already received
 * one.
 */
async function endTree(tree: ProcessTree, first: NodeJS.Signals | null): Promise<void> {
  for (const signal of new Set([first, 'SIGTERM', 'SIGKILL'] as const)) {
    if (signal !== null) tree.signal(signal);
    const ask = () => tree.isGone || null;
    if (await waitUntil({ ask, everyMs: pollMs, timeoutMs: stopMs })) return;
  }
}

function cannotRun([file = '']: readonly string[], cause: unknown): DsysError {
  const reason = cause instanceof Error && 'code' in cause ? ` (${String(cause.code)})` : '';
  return new DsysError({
    code: 'usage',
    message: `${file} cannot be run${reason}`,
    hint: 'check its name; for several commands, use sh -c "…"',
    cause,
  });
}
