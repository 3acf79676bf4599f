// A thread that plays simulated tests of a program, one after the other (trial-threads.ts).

import { parentPort, workerData } from 'node:worker_threads';
import { DsysError } from '../errors.ts';
import { Globals } from '../sandbox/globals.ts';
import { inSandbox } from '../sandbox/sandbox.ts';
import { awaitDebugger } from '../search/case-file.ts';
import { SimulatedTrial } from './simulated-trial.ts';
import { type Answer, type Job, noNode, type Pulse } from './trial-threads.ts';

const { turns, node: lastNode, messages }: Pulse = workerData;
const globals = new Globals();

function onTurn(node: string | null): void {
  Atomics.add(turns, 0, 1);
  Atomics.store(lastNode, 0, node === null ? noNode : Number(node.slice(1)));
}

function onMessage(): void {
  Atomics.add(messages, 0, 1);
}

async function answerTo({ plan, run, port }: Job): Promise<Answer> {
  if (port !== null) awaitDebugger(port);
  try {
    return {
      played: await inSandbox(() =>
        new SimulatedTrial(plan, { globals, run, onTurn, onMessage }).play(),
      ),
    };
  } catch (error) {
    if (error instanceof DsysError) return { error: { ...error, message: error.message } };
    throw error;
  }
}

parentPort?.on('message', async (job: Job) => parentPort?.postMessage(await answerTo(job)));
