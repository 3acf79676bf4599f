// The side of a worker: `simulate` runs the plans that it is sent instead of searching.

import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { DsysError } from '../../../foundation/errors.ts';
import { clearInterval, setInterval } from '../../../foundation/real-time.ts';
import { sourceStack } from '../../../foundation/stack-traces.ts';
import { inRuntime } from '../../runtime/runtime.ts';
import type { ProgramPlan } from '../plans/search-run.ts';
import { runProgramPlan } from '../run-plan.ts';
import type { Settings } from '../settings.ts';
import { hasTestRunner } from '../test-runner.ts';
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
/** Once the search has ended, all further calls of `simulate` fail with this. */
let ending: DsysError | null = null;

/** Returns what this process is to do as a worker, or null if it is none. */
export function workerRequest(): WorkerRequest | null {
  if (!socketPath) return null;
  if (ending !== null) throw ending;
  return JSON.parse(readFileSync(join(dirname(socketPath), requestFile), 'utf8'));
}

/**
 * Runs plans until the search closes the socket. Then it rejects, because the rest of the test must not run
 * here, but the hooks that clean up after it must. A plain script has no hooks, and is killed.
 */
export async function serve(settings: Settings): Promise<never> {
  const socket = connect(String(socketPath));
  const heartbeat = setInterval(() => send(socket, { isAlive: true }), heartbeatMs);
  await inRuntime(async () => {
    let running: Promise<void> | undefined;
    onMessages<ProgramPlan>(socket, (plan) => {
      running = execute(plan, settings).then((message) => send(socket, message));
    });
    await new Promise((resolve) => socket.on('close', resolve));
    await running;
  });
  clearInterval(heartbeat);
  if (!hasTestRunner()) return new Promise(() => undefined);
  ending = new DsysError({ code: 'interrupted', message: 'the search of this worker has ended' });
  throw ending;
}

async function execute(plan: ProgramPlan, settings: Settings): Promise<WorkerMessage> {
  try {
    const { uses, cause, ...run } = await runProgramPlan(plan, settings);
    return { run };
  } catch (error) {
    if (error instanceof DsysError) return { error: dataOf(error) };
    return { error: { code: 'internal', message: sourceStack(error) } };
  }
}
