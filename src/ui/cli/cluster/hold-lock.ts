// Shared by `dsys lock` and `dsys elect`: takes a lock, runs a command or waits for Ctrl-C, and releases it.

import { withConnection } from '../../../cluster/connection.ts';
import { hasTerminal, runWithLock } from '../../../cluster/processes/run-with-lock.ts';
import type { Lock, Office } from '../../../database/client/api.ts';
import { DsysError } from '../../../foundation/errors.ts';
import type { ServedRequest } from '../command.ts';
import { hangUps, interruptible, untilAborted } from '../interrupt.ts';
import { type CommandResult, noOutput, type Output } from '../output.ts';
import { openForWriting } from './attached.ts';

export interface HoldRequest {
  readonly lock: string;
  /** The candidate's value in an election, or null for a plain lock. */
  readonly candidate: string | null;
  readonly command: readonly string[];
  readonly flags: {
    readonly name: string | undefined;
    readonly ttl: number | undefined;
    readonly timeout: number | undefined;
  };
  readonly output: Output;
  readonly served: ServedRequest | undefined;
}

export async function holdLock(request: HoldRequest): Promise<CommandResult> {
  const { lock: name, candidate, flags, output, served } = request;
  if (request.command.length > 0 && !hasTerminal) hangUps.areIgnored = true;
  const cluster = served?.cluster ?? (await openForWriting(flags.name, output));
  const hold = (signal: AbortSignal) =>
    withConnection(cluster, async (db) => {
      const ttl = flags.ttl === undefined ? {} : { ttlMs: flags.ttl };
      const wait = flags.timeout === undefined ? {} : { waitMs: flags.timeout };
      const options = { signal, ...ttl, ...wait };
      const lock: Lock | Office =
        candidate === null
          ? await db.lock(name, options)
          : await db.elect(name, candidate, options);
      return useLock(request, lock, signal);
    });
  return interruptible(hold, served);
}

async function useLock(
  request: HoldRequest,
  lock: Lock,
  signal: AbortSignal,
): Promise<CommandResult> {
  const { command, output, candidate } = request;
  const { name, token, lease, holder } = lock;
  const value = candidate === null ? {} : { value: candidate };
  const json = { outcome: 'ok', name, token, lease, holder, ...value };
  await using _release = lock;
  if (command.length === 0) {
    const until = 'Ctrl-C releases it';
    output.item(json, output.quiet ? name : `${name} is yours (token ${token}); ${until}`);
    await untilAborted(signal, lock.lost);
    if (lock.lost.aborted) throw lock.lost.reason;
    throw new DsysError({ code: 'interrupted', message: `released ${name}` });
  }
  const stdoutToStderr = output.json;
  const exitCode = await runWithLock({ lock, command, signal, stdoutToStderr });
  if (!output.json) {
    process.exitCode = exitCode;
    return noOutput;
  }
  return { json: { ...json, exitCode }, text: () => [], names: [], exitCode };
}
