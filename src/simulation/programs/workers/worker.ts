// The side of a worker: `simulate` runs the plans that it is sent instead of searching.

import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { DsysError } from '../../../foundation/errors.ts';
import { setInterval } from '../../../foundation/real-time.ts';
import { inRuntime } from '../../runtime/runtime.ts';
import type { ProgramPlan } from '../plans/search-run.ts';
import { runProgramPlan } from '../run-plan.ts';
import type { Settings } from '../settings.ts';
import { dataOf } from './earlier-calls.ts';
import {
  heartbeatMs,
  onMessages,
  requestFile,
  send,
  socketVariable,
  type WorkerMessage,
  type WorkerRequest,
} from './protocol.ts';

// Programs must see the same environment as without workers, and their own child processes are no workers.
const socketPath = process.env[socketVariable];
delete process.env[socketVariable];

/** Returns what this process is to do as a worker, or null if it is none. */
export function workerRequest(): WorkerRequest | null {
  if (!socketPath) return null;
  return JSON.parse(readFileSync(join(dirname(socketPath), requestFile), 'utf8'));
}

/** Never settles, because the rest of the test must not run here. The search kills its workers at its end. */
export function serve(settings: Settings): Promise<never> {
  const socket = connect(String(socketPath));
  setInterval(() => send(socket, { isAlive: true }), heartbeatMs);
  return inRuntime(() => {
    onMessages<ProgramPlan>(socket, async (plan) => send(socket, await execute(plan, settings)));
    return new Promise(() => undefined);
  });
}

async function execute(plan: ProgramPlan, settings: Settings): Promise<WorkerMessage> {
  try {
    const { uses, cause, ...run } = await runProgramPlan(plan, settings);
    return { run };
  } catch (error) {
    if (error instanceof DsysError) return { error: dataOf(error) };
    return { error: { code: 'internal', message: String(Object(error).stack ?? error) } };
  }
}
