// Finds the history that `dsys check` is asked for: a recorded run, a file or directory, or
// standard input.

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { type Cluster, openCluster } from '../../../cluster/cluster.ts';
import { readGivenBytes } from '../../../foundation/atomic-files.ts';
import {
  advice,
  argumentError,
  DsysError,
  dsys,
  errorMessage,
} from '../../../foundation/errors.ts';
import { clusterNames, hasCluster } from '../../../foundation/home/home.ts';
import { readVariable } from '../../../foundation/input/arguments.ts';
import { decodeText, jsonLinePieces } from '../../../foundation/input/text-file.ts';
import type { HistoryText } from '../../../verification/checkers/history/history.ts';
import { historyOfRecording, lastRecordedMs, readRecording } from './recording.ts';
import { timelineFile } from './run-timeline.ts';
import { findRun, programTests, type Run, type RunSummary, readSummary } from './runs.ts';

export interface FoundHistory extends Partial<RunSummary> {
  readonly text: HistoryText;
  /** The name to show in messages. */
  readonly name: string;
  /** The name of the run, or null for a file that is not a recorded run. */
  readonly run: string | null;
  /** The directory of the run, if it is one. */
  readonly directory: string | null;
  /** Set for a recording that is still on. */
  readonly isOpen?: true;
  /** Set for a run that has a timeline but no history. */
  readonly isCutOff?: true;
}

/** `word` is null for the newest run, which may be a recording that is still on. */
export async function findHistory(
  word: string | null,
  clusterName: string | undefined,
  { acceptsCutOff = false } = {},
): Promise<FoundHistory> {
  const file = { run: null, directory: null };
  if (word === '-')
    return { text: decodedHistory(readFileSync(0), 'stdin'), name: 'stdin', ...file };
  if (word !== null && (existsSync(word) || /[./\\]/.test(word)))
    return { ...readHistoryFile(word), ...file };
  // DSYS_CLUSTER counts like --name, because scripts and `dsys serve` set it to select a cluster.
  const name = clusterName ?? readVariable('DSYS_CLUSTER');
  if (word === null) return newestHistory(name);
  // A bare number could match a run of any cluster, so DSYS_CLUSTER narrows it down too.
  const run = await findAnyRun(word, /^\d+$/.test(word) ? name : clusterName);
  if (run === null) throw noRun(word);
  const { name: runName, directory, history } = run;
  if (!acceptsCutOff || existsSync(history) || !existsSync(timelineFile(run)))
    return historyOf(run);
  return { text: '', name: runName, run: runName, directory, isCutOff: true };
}

function changedMs(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/**
 * Finds the newest history. A run of `dsys test` is chosen only if no cluster is named, and if it is newer
 * than everything that the selected cluster has recorded, including its start and its faults.
 */
async function newestHistory(clusterName: string | undefined): Promise<FoundHistory> {
  const test = clusterName === undefined ? findRun(programTests(), null) : null;
  if (test !== null && !(await hasCluster())) return historyOf(test);
  const cluster = await openCluster(clusterName);
  const own = findRun(cluster, null);
  const ownMs = own === null ? 0 : changedMs(own.directory);
  const recordedMs = lastRecordedMs(cluster);
  const clusterMs = Math.max(ownMs, recordedMs ?? 0, changedMs(cluster.paths.events));
  if (test !== null && changedMs(test.directory) > clusterMs) return historyOf(test);
  if (recordedMs !== null && recordedMs >= ownMs) return openRecording(cluster);
  if (own === null) throw noRunOf(cluster, test);
  return historyOf(own);
}

function openRecording(cluster: Cluster): FoundHistory {
  const { history, context } = historyOfRecording(cluster, readRecording(cluster), {
    isComplete: false,
  });
  const name = `the open recording of ${cluster.paths.name}`;
  return {
    text: history,
    name,
    run: null,
    directory: null,
    model: 'register',
    ...context,
    isOpen: true,
  };
}

/** A run of the cluster or, unless a cluster is named, of `dsys test`: the newer one if there are both. */
export async function findAnyRun(
  word: string,
  clusterName: string | undefined,
): Promise<Run | null> {
  const test = clusterName === undefined ? findRun(programTests(), word) : null;
  if (test !== null && (test.name === word || !(await hasCluster()))) return test;
  if (clusterName === undefined && clusterNames().length === 0) return null;
  const own = findRun(await openCluster(clusterName), word);
  if (own === null || test === null) return own ?? test;
  return statSync(test.directory).mtimeMs > statSync(own.directory).mtimeMs ? test : own;
}

export function historyOf(run: Run): FoundHistory {
  if (!existsSync(run.history)) throw unfinished(run);
  return {
    text: textOrPieces(run.history),
    name: run.name,
    run: run.name,
    directory: run.directory,
    ...readSummary(run),
  };
}

function noRunOf({ paths }: Cluster, test: Run | null): DsysError {
  return new DsysError({
    code: 'run-not-found',
    message: `no run has been recorded on cluster ${paths.name}`,
    hint: [
      advice`record one: ${dsys`workload register --faults kill`}, or ${dsys`record on`}; `,
      test === null
        ? advice`or name a file: ${dsys`check FILE`}`
        : advice`or name the last test of a program: ${dsys`check ${test.name}`}`,
    ],
  });
}

function noRun(word: string): DsysError {
  return new DsysError({
    code: 'run-not-found',
    message: `there is no run or file ${word}`,
    hint: [
      advice`record one: ${dsys`workload register --faults kill`}; `,
      advice`or name a file: ${dsys`check FILE`}`,
    ],
  });
}

function unfinished({ name }: Run): DsysError {
  return new DsysError({
    code: 'run-not-found',
    message: `run ${name} has no history: its workload is still running, or was killed`,
    hint: advice`wait for its end, or record another one: ${dsys`workload register`}`,
  });
}

// Reads a history from a file, a directory or standard input. It may be compressed, or in the
// encoding that PowerShell writes. Of a directory, it takes the file that has the history: a test
// of Jepsen keeps it in `store/…/latest`, and etcd's robustness tests write one file per client.

interface HistoryFile {
  readonly text: HistoryText;
  /** The name to show in messages. */
  readonly name: string;
}

/** Jepsen writes the same history in several files. The first ones have the most information. */
const jepsenFiles = ['history.edn', 'history.json', 'history.jsonl', 'history.txt', 'jepsen.log'];
/** The names of Jepsen's symbolic links to its newest test. */
const newest = ['latest', 'current'];

function readHistoryFile(path: string): HistoryFile {
  if (!isDirectory(path)) {
    if (isOneOfClients(path)) throw oneClient(path);
    return { text: textOrPieces(path), name: path };
  }
  const clients = clientsIn(path);
  if (clients.length > 0) return { text: clients.map(textOf).join('\n'), name: path };
  const names = jepsenFiles.flatMap((name) => [name, `${name}.gz`]);
  const found = names.map((name) => join(path, name)).find(existsSync);
  if (found !== undefined) return { text: textOrPieces(found), name: found };
  const next = newest.map((name) => join(path, name)).find(isDirectory);
  if (next !== undefined) return readHistoryFile(next);
  throw argumentError(
    `the directory ${path} contains no history`,
    `name a file, or a directory with ${jepsenFiles.join(', ')} or client-*/operations.json`,
  );
}

function decodedHistory(bytes: Buffer, name: string): string {
  const isCompressed = bytes[0] === 0x1f && bytes[1] === 0x8b;
  const plain = isCompressed ? decompressed(bytes, name) : bytes;
  // For Jepsen's binary format, return only its magic word. The checker recognizes that word, and tells the
  // user which file to use instead.
  return plain.toString('latin1', 0, 6) === 'JEPSEN' ? 'JEPSEN' : decodeText(plain, name);
}

function decompressed(bytes: Buffer, name: string): Buffer {
  try {
    return gunzipSync(bytes);
  } catch (cause) {
    throw new DsysError({
      code: 'invalid-argument',
      message: `cannot decompress ${name}: ${errorMessage(cause)}`,
      hint: 'the file is incomplete or damaged: copy it again',
      cause,
    });
  }
}

function textOf(path: string): string {
  return decodedHistory(readGivenBytes(path, 'a recorded history'), path);
}

function textOrPieces(path: string): HistoryText {
  return jsonLinePieces(path) ?? textOf(path);
}

function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}

/** The operations of each client of a robustness test, in the order of their numbers. */
function clientsIn(directory: string): readonly string[] {
  return readdirSync(directory)
    .filter((name) => /^client-\d+$/.test(name))
    .sort((a, b) => Number(a.slice(7)) - Number(b.slice(7)))
    .map((name) => join(directory, name, 'operations.json'))
    .filter(existsSync);
}

/**
 * Is this one of several client files of a robustness test? Checked alone, it would look like a violation.
 */
function isOneOfClients(path: string): boolean {
  const all = join(path, '../..');
  return /(^|[\\/])client-\d+[\\/]operations\.json$/.test(path) && clientsIn(all).length > 1;
}

function oneClient(path: string): DsysError {
  const directory = dirname(dirname(path));
  return argumentError(
    `${path} has the operations of only one of ${clientsIn(directory).length} clients`,
    advice`check them together: ${dsys`check ${directory}`}`,
  );
}
