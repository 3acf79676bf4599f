// What people and programs do to a cluster, as a history: for `dsys record on|off`, and for the clusters of
// tests. While <cluster>/recording exists, all clients append their calls to it.

import { closeSync, existsSync, mkdirSync, openSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster } from '../../../cluster/cluster.ts';
import { withConnection } from '../../../cluster/connection.ts';
import { type ClusterEvent, readEvents } from '../../../cluster/events.ts';
import { activeFaults, lostBy } from '../../../cluster/faults/faults.ts';
import type { Db } from '../../../database/client/api.ts';
import {
  noticeMsMax,
  nowMicros,
  type RecordedCall,
  recordingFiles,
} from '../../../database/client/recording-client.ts';
import { readFrom, readJsonObjectIfAny, writeFileWhole } from '../../../foundation/atomic-files.ts';
import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import type { LiveEffect } from '../../../foundation/faults/kinds.ts';
import { wallMs } from '../../../foundation/real-time.ts';
import {
  countsOf,
  describeUntestedFaults,
  type FaultEvidence,
  remedyForOwnFaults,
} from '../../../verification/checkers/evidence.ts';
import {
  formatHistory,
  historyEvents,
} from '../../../verification/checkers/history/write-history.ts';
import type { RunFindings } from '../../../verification/checkers/result.ts';
import {
  callsSince,
  describeFailedReadBack,
  latestCalls,
  operationsOf,
  unreadKeys,
} from '../../../verification/recordings/recorded-calls.ts';
import { needsLink } from '../../../verification/system-under-test.ts';
import { createRun, type Run, saveHistory, saveSummary } from './runs.ts';

type Recorded = Pick<Cluster, 'paths' | 'nodes'> & { readonly file: Pick<Cluster['file'], 'etcd'> };

export interface RecordingStart {
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly micros: number;
  /** The faults that were active already. */
  readonly faults: readonly LiveEffect[];
  /** True for the cluster of a test, which is recorded from its start to its end. */
  readonly isPermanent: boolean;
}

export interface Recording {
  readonly start: RecordingStart;
  readonly calls: readonly RecordedCall[];
  /** Where the next line of the file begins. */
  readonly bytes: number;
}

export function recordingStart(cluster: Recorded, isPermanent: boolean): RecordingStart {
  const faults = activeFaults(cluster).map(({ effect }) => effect);
  return { at: wallMs(), micros: nowMicros(), faults, isPermanent };
}

/** Starts recording. Returns false if a recording is already in progress, which then continues. */
export function startRecording(cluster: Recorded, isPermanent = false): boolean {
  const directory = cluster.paths.recording;
  if (existsSync(directory)) return false;
  mkdirSync(directory, { mode: 0o700 });
  // Wait until every client has noticed the recording, so that all later calls are recorded.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, noticeMsMax + 1);
  const start = recordingStart(cluster, isPermanent);
  // Open the file in append mode, because a client that has seen the directory may already have written to
  // it.
  closeSync(openSync(join(directory, recordingFiles.calls), 'a', 0o600));
  writeFileWhole(join(directory, recordingFiles.start), `${JSON.stringify(start)}\n`);
  return true;
}

/** When a client has last written to the open recording; null: there is none. */
export function lastRecordedMs({ paths }: Recorded): number | null {
  const calls = statSync(join(paths.recording, recordingFiles.calls), { throwIfNoEntry: false });
  return calls?.mtimeMs ?? null;
}

/**
 * Reads the keys that were not read after their last write, because a write alone cannot be checked. The
 * reads are recorded like any others. Returns a doubt if some still fail at the second attempt.
 */
export async function readBackWrites(
  cluster: Cluster,
  calls: readonly RecordedCall[],
): Promise<string | null> {
  const keys = unreadKeys(calls);
  return describeFailedReadBack(calls, await readKeys(cluster, await readKeys(cluster, keys)));
}

const readsAtOnce = 256;
/** A test often ends right after its last fault, while the cluster still elects a leader. */
const readBackMs = 5000;

/** Returns the keys that are left. It stops after a failure, because each may take a whole timeout. */
async function readKeys(cluster: Cluster, keys: readonly string[]): Promise<readonly string[]> {
  if (keys.length === 0) return [];
  const read = async (db: Db) => {
    for (let from = 0; from < keys.length; from += readsAtOnce) {
      const some = keys.slice(from, from + readsAtOnce);
      const reads = await Promise.allSettled(
        some.map((key) => db.get(key, { consistency: 'quorum', timeoutMs: readBackMs })),
      );
      const failed = some.filter((_, at) => reads[at]?.status === 'rejected');
      if (failed.length > 0) return [...failed, ...keys.slice(from + readsAtOnce)];
    }
    return [];
  };
  return withConnection(cluster, read).catch((cause) => {
    if (!(cause instanceof DsysError)) throw cause;
    return keys;
  });
}

/** Saves the calls as a run. `doubt` is the result of `readBackWrites`. */
export function endRecording(
  cluster: Recorded,
  doubt: string | null = null,
): RecordedHistory & { readonly run: Run } {
  const recording = readRecording(cluster);
  const recorded = historyOfRecording(cluster, recording, { isComplete: false, doubt });
  const run = createRun(cluster, 'recorded');
  saveHistory(run, recorded.history);
  saveSummary(run, { model: 'register', ...recorded.context });
  if (!recording.start.isPermanent) deleteRecording(cluster.paths.recording);
  return { ...recorded, run };
}

/**
 * Deletes a recording. The directory is moved first, or clients would recreate their file while it is
 * emptied.
 */
function deleteRecording(directory: string): void {
  const ended = `${directory}.ended`;
  rmSync(ended, { recursive: true, force: true });
  renameSync(directory, ended);
  rmSync(ended, { recursive: true, force: true, maxRetries: 3 });
}

/**
 * Reads the recording from offset `from`, the `bytes` of an earlier result. An unusable recording is
 * deleted.
 */
export function readRecording({ paths }: Recorded, from = 0): Recording {
  const directory = paths.recording;
  if (!existsSync(directory))
    throw new DsysError({
      code: 'run-not-found',
      message: 'nothing is being recorded',
      hint: advice`start with: ${dsys`record on`}`,
    });
  const start = readJsonObjectIfAny(join(directory, recordingFiles.start));
  if (typeof start?.at !== 'number' || typeof start.micros !== 'number') {
    deleteRecording(directory);
    throw new DsysError({
      code: 'disk-full',
      message: 'the recording has gaps, because a program could not write to it; it was deleted',
      hint: advice`free some space on the disk, then start again: ${dsys`record on`}`,
    });
  }
  const { lines, bytes } = completeLines(join(directory, recordingFiles.calls), from);
  const { at, micros } = start;
  return {
    start: { faults: [], isPermanent: false, ...start, at, micros },
    calls: latestCalls(lines.map((line) => JSON.parse(line))),
    bytes,
  };
}

/** Reads only complete lines, because a client may be writing the last one. */
function completeLines(path: string, from: number): { lines: string[]; bytes: number } {
  const read = readFrom(path, from);
  const lines: string[] = [];
  let start = 0;
  for (let end = read.indexOf('\n'); end >= 0; start = end + 1, end = read.indexOf('\n', start))
    lines.push(read.toString('utf8', start, end));
  return { lines, bytes: from + start };
}

export interface RecordedHistory {
  /** The history, in the format of `dsys check --model register`. */
  readonly history: string;
  readonly operations: number;
  /** The number of operations whose outcome is known. */
  readonly answered: number;
  /** The keys that cannot be checked. */
  readonly excluded: readonly string[];
  readonly context: RunFindings;
}

/** etcd could tell of their writes, but not of their reads. So every verdict says this. */
const unrecordedEtcdClients =
  "the calls of etcd's own clients, such as etcdctl, are not recorded, so they are not checked";

/**
 * Converts a recording to a history. `isComplete` means that the cluster started empty and all its clients
 * were recorded.
 */
export function historyOfRecording(
  cluster: Recorded,
  { start, calls }: Pick<Recording, 'start' | 'calls'>,
  { isComplete, doubt }: { readonly isComplete: boolean; readonly doubt?: string | null },
): RecordedHistory {
  const events = readEvents(cluster.paths);
  const clocks = { startMicros: start.micros, driftMs: driftMsOf(start, events) };
  const { operations, context, excluded } = operationsOf(callsSince(calls, start.micros), clocks);
  const faults = faultsOf(cluster, start, events);
  return {
    history: formatHistory('intervals', operations, historyEvents(events, start.at), {
      isComplete,
    }),
    operations: operations.length,
    answered: operations.filter(({ outcome }) => outcome !== 'unknown').length,
    excluded,
    context: {
      ...context,
      faults,
      doubt: doubt ?? describeUntestedFaults(faults, remedyForOwnFaults),
      warnings: cluster.file.etcd ? [unrecordedEtcdClients] : [],
    },
  };
}

/**
 * Returns how far the wall clock has drifted from the monotonic clock since the recording began, for example
 * because the machine slept. Returns Infinity if a fault has skewed the clock of a node.
 */
function driftMsOf({ at, micros }: RecordingStart, events: readonly ClusterEvent[]): number {
  if (events.some(({ kind, detail }) => kind === 'fault' && detail.kind === 'skew'))
    return Infinity;
  return Math.abs(wallMs() - at - (nowMicros() - micros) / 1000);
}

const faultActions = ['kill', 'stop', 'restart', 'pause'];

/** Returns the faults that anyone has injected since the recording started. */
export function faultsOf(
  cluster: Recorded,
  start: Pick<RecordingStart, 'at' | 'faults'>,
  all: readonly ClusterEvent[],
): FaultEvidence {
  const events = all.filter(({ at }) => Date.parse(at) >= Math.floor(start.at));
  const actions = events.map(({ kind }) => kind).filter((kind) => faultActions.includes(kind));
  const started = events
    .filter(({ kind }) => kind === 'fault')
    .map(({ detail }) => detail as LiveEffect);
  const effects = [...start.faults, ...started];
  const hasHit = (effect: LiveEffect): boolean =>
    effect.kind === 'lose'
      ? lostBy(cluster, effect) > 0
      : cluster.nodes.length > 1 || !needsLink(effect);
  const kindsOf = (some: readonly LiveEffect[]) => [...actions, ...some.map(({ kind }) => kind)];
  return {
    requested: [...new Set(kindsOf(effects))],
    effective: countsOf(kindsOf(effects.filter(hasHit))),
  };
}
