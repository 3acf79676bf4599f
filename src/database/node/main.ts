// The process of a node: `node bin/node.cjs --home DIRECTORY --node NAME`. SIGTERM and SIGINT shut it
// down cleanly. Before it exits, it writes the reason to exit.json.
//
// With `--unmerged` it does not run the node. It only prints the `one` writes on the node's disk that
// may not have reached the cluster, so that a command can save them before the disk is removed.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { encodeLogRecord } from '../../foundation/wire/entry.ts';
import { openFileStorage } from '../storage/storage.ts';
import { openNode } from './create-node.ts';
import { cleanExit, type ExitReport, isRemoval, reportOf, writeReport } from './exit-report.ts';
import { countStop } from './identity.ts';

/**
 * The time limit for transferring all leaderships before a shutdown. A transfer takes about as long as an
 * election.
 */
const drainLimitMs = 2000;

const { home, name, directory, unmerged } = readArguments();

function readArguments(): { home: string; name: string; directory: string; unmerged: boolean } {
  const { values } = parseArgs({
    options: {
      home: { type: 'string' },
      node: { type: 'string' },
      unmerged: { type: 'boolean', default: false },
    },
  });
  if (values.home === undefined || values.node === undefined) {
    process.stderr.write('expected --home DIRECTORY --node NAME; dsys up starts nodes\n');
    process.exit(64);
  }
  const directory = join(values.home, values.node);
  return { home: values.home, name: values.node, directory, unmerged: values.unmerged };
}

function fail(error: unknown): void {
  exit(reportOf(error));
}

function exit(report: ExitReport): void {
  const { code, message, hint, advice, exitCode } = report;
  if (exitCode !== 0) {
    process.stderr.write(`${JSON.stringify({ fatal: { code, message, hint, advice } })}\n`);
  }
  if (!unmerged) writeReport(directory, report);
  process.exit(exitCode);
}

process.on('uncaughtException', fail);
process.on('unhandledRejection', fail);

async function run(): Promise<void> {
  let stopping = false;
  const stop = async (report: ExitReport): Promise<void> => {
    await loop.stop();
    // This write can fail on a full disk, which must not keep the node from stopping.
    await countStop(directory).catch((cause) => log.line(`could not record the stop: ${cause}`));
    exit(report);
  };
  const onFatal = (error: unknown): void => {
    if (!isRemoval(error)) fail(error);
    else if (!stopping) {
      stopping = true;
      stop(reportOf(error)).catch(fail);
    }
  };
  const { loop, log, monitoring } = await openNode({ home, name, onFatal });
  const onSignal = async (signal: string): Promise<void> => {
    if (stopping) return;
    stopping = true;
    log.event({ kind: 'node-stopping', group: null, detail: { signal } });
    await loop.drain(drainLimitMs);
    await stop(cleanExit());
  };
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => {
      onSignal(signal).catch(fail);
    });
  }
  process.on('SIGUSR2', () => loop.onSignal());
  await loop.start();
  log.event({ kind: 'node-started', group: null, detail: { pid: process.pid } });
  // Load the monitoring last, so that it does not delay the start.
  const { startMonitoring } = await import('./monitoring/http-listener.ts');
  await startMonitoring(monitoring);
  // The flags of V8 come last. Once one has changed, Node.js can use no precompiled code, not even that of
  // its own modules. And the recovery keeps all that it loads, so more collections would only cost time.
  if (saveCode !== null) await sleep(warmUpMs).then(saveCode);
  limitGarbage();
}

/** Long enough for the elections and the first requests, so that their code is compiled too. */
const warmUpMs = 1000;
let saveCode: (() => void) | null = null;

/** Called by bin/node.cjs if the code cache is missing. `save` writes it. */
export function whenWarm(save: () => void): void {
  saveCode = save;
}

const largeHeapBytes = 150 << 20;
const heapCheckMs = 5000;

/**
 * Limits how much the heap may grow between garbage collections, because several nodes share a machine. By
 * default V8 allows four times the size. Here a small heap may double, since more frequent collections would
 * slow down writes, and a large heap may grow by 30% (decision 006).
 */
function limitGarbage(): void {
  // V8 doubles the space for young objects several times under load. One large step uses less memory in the
  // end.
  setFlagsFromString('--semi-space-growth-factor=8');
  // Collecting young objects with several threads takes more processor time, which the other nodes need.
  setFlagsFromString('--no-parallel-scavenge');
  // Otherwise every 32 MiB of buffers cause a full collection, and large values fill that in a few puts.
  setFlagsFromString('--external-memory-accounted-in-global-limit');
  setFlagsFromString('--heap-growing-percent=100');
  const timer = setInterval(() => {
    if (getHeapStatistics().used_heap_size < largeHeapBytes) return;
    setFlagsFromString('--heap-growing-percent=30');
    clearInterval(timer);
  }, heapCheckMs).unref();
}

/** Prints one log record in each line, in base64. */
async function printUnmerged(): Promise<void> {
  const onWarning = (text: string): void => void process.stderr.write(`${text}\n`);
  const storage = await openFileStorage({ directory, onWarning });
  const { groups } = await storage.recover();
  await storage.close();
  for (const { group, tentative } of groups) {
    for (const write of tentative) {
      const record = Buffer.from(encodeLogRecord({ kind: 'tentative', group, write }));
      process.stdout.write(`${record.toString('base64')}\n`);
    }
  }
}

(unmerged ? printUnmerged() : run()).catch(fail);
