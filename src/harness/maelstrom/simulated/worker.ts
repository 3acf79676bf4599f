// A thread that runs simulated tests of a program, one after the other (test-threads.ts).

import { parentPort, workerData } from 'node:worker_threads';
import { DsysError } from '../../../foundation/errors.ts';
import { awaitDebugger } from '../../../simulation/runtime/debugger.ts';
import { inRuntime } from '../../../simulation/runtime/runtime.ts';
import { SimulatedTestRun } from './test-run.ts';
import { type Heartbeat, type Job, noNode, type WorkerReply } from './test-threads.ts';

const { turns, node: lastNode, messages }: Heartbeat = workerData;

function onTurn(node: string | null): void {
  Atomics.add(turns, 0, 1);
  Atomics.store(lastNode, 0, node === null ? noNode : Number(node.slice(1)));
}

function onMessage(): void {
  Atomics.add(messages, 0, 1);
}

async function respondTo({ plan, run, port }: Job): Promise<WorkerReply> {
  if (port !== null) awaitDebugger(port);
  try {
    return {
      played: await inRuntime(() => new SimulatedTestRun(plan, { run, onTurn, onMessage }).run()),
    };
  } catch (error) {
    if (error instanceof DsysError) return { error: { ...error, message: error.message } };
    throw error;
  }
}

parentPort?.on('message', async (job: Job) => parentPort?.postMessage(await respondTo(job)));
