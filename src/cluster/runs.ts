// Recorded runs. Each has a directory in that of its cluster: runs/NUMBER-WORKLOAD.

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { RunFindings } from '../checkers/result.ts';
import { formatHistory } from '../checkers/write-history.ts';
import { nowMicros, type RecordedCall, recordingFiles } from '../client/recording-client.ts';
import { advice, DsysError, dsys } from '../errors.ts';
import { isMissing, readJsonObjectIfAny, writeFileWhole } from '../home/atomic-files.ts';
import { type ClusterPaths, homeDirectory } from '../home/home.ts';
import { wallMs } from '../real-time.ts';
import { judgeable, operationsOf } from '../world/recorded-calls.ts';
import type { Cluster } from './cluster.ts';
import { type ClusterEvent, readEvents, worldEvents } from './events.ts';

export interface Run {
  /** For example `3-register`. */
  readonly name: string;
  readonly directory: string;
  readonly history: string;
}

interface RunKeeper {
  readonly paths: Pick<ClusterPaths, 'runs'>;
}

/** Keeps the runs of `dsys test`, which belong to no cluster. No cluster can have this name. */
export function programTests(): RunKeeper {
  return { paths: { runs: join(homeDirectory(), 'test.runs') } };
}

/** The oldest first. */
function runsOf({ paths }: RunKeeper): readonly Run[] {
  const numberOf = (name: string) => Number(name.split('-')[0]);
  return namesIn(paths.runs)
    .filter((name) => /^\d+-/.test(name))
    .sort((a, b) => numberOf(a) - numberOf(b))
    .map((name) => runAt(paths.runs, name));
}

export function createRun(keeper: RunKeeper, what: string): Run {
  const { runs } = keeper.paths;
  mkdirSync(runs, { recursive: true, mode: 0o700 });
  for (;;) {
    const last = Number.parseInt(runsOf(keeper).at(-1)?.name ?? '0', 10);
    const run = runAt(runs, `${last + 1}-${what}`);
    // undefined: another command has just made it.
    if (mkdirSync(run.directory, { recursive: true, mode: 0o700 }) !== undefined) return run;
  }
}

/** The run with this name or number, or the newest one. */
export function findRun(keeper: RunKeeper, name: string | null): Run | null {
  const runs = runsOf(keeper);
  if (name === null) return runs.at(-1) ?? null;
  return runs.find((run) => run.name === name || run.name.startsWith(`${name}-`)) ?? null;
}

/** What `dsys check` needs to know besides the history. */
export interface RunSummary extends RunFindings {
  readonly model: string;
  readonly isolation?: string;
}

export function saveSummary({ directory }: Run, summary: RunSummary): void {
  writeFileWhole(join(directory, 'summary.json'), `${JSON.stringify(summary)}\n`);
}

/** null if the workload was killed. */
export function readSummary({ directory }: Run): RunSummary | null {
  const found = readJsonObjectIfAny(join(directory, 'summary.json'));
  return typeof found?.model === 'string' ? { ...found, model: found.model } : null;
}

/** A full disk must not end a workload without its faults being healed. */
export function saveHistory(run: Run, text: string): void {
  try {
    writeFileWhole(run.history, text);
  } catch (cause) {
    throw new DsysError({
      code: 'disk-full',
      message: `cannot write the history to ${run.history}: ${String(cause)}`,
      hint: 'free some space, then run the workload again; the cluster is not affected',
      cause,
    });
  }
}

function runAt(runs: string, name: string): Run {
  const directory = join(runs, name);
  return { name, directory, history: join(directory, 'history.jsonl') };
}

function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch (cause) {
    if (isMissing(cause)) return [];
    throw cause;
  }
}

// `dsys record on|off`: what people and programs do to a cluster becomes a run for `dsys check`. The
// clients write their calls to <cluster>/recording; at the end they become one history.

/** False if a recording was already on. It goes on. */
export function startRecording({ paths }: Pick<Cluster, 'paths'>): boolean {
  if (existsSync(paths.recording)) return false;
  mkdirSync(paths.recording, { mode: 0o700 });
  writeFileWhole(join(paths.recording, recordingFiles.calls), '');
  const start = { at: wallMs(), micros: nowMicros() };
  writeFileWhole(join(paths.recording, recordingFiles.start), `${JSON.stringify(start)}\n`);
  return true;
}

interface Recording extends Omit<RecordedHistory, 'history'> {
  readonly run: Run;
}

export function endRecording(cluster: Pick<Cluster, 'paths'>): Recording {
  const { start, calls } = readRecording(cluster);
  const events = readEvents(cluster.paths);
  const { history, operations, excluded } = historyOf(calls, { events, start });
  const run = createRun(cluster, 'recorded');
  saveHistory(run, history);
  saveSummary(run, { model: 'register', difference: null });
  rmSync(cluster.paths.recording, { recursive: true, force: true });
  return { run, operations, excluded };
}

/** Deletes a recording that cannot be used. */
export function readRecording({ paths }: Pick<Cluster, 'paths'>): {
  readonly start: RecordingStart;
  readonly calls: readonly RecordedCall[];
} {
  const directory = paths.recording;
  if (!existsSync(directory))
    throw new DsysError({
      code: 'run-not-found',
      message: 'nothing is being recorded',
      hint: advice`start with: ${dsys`record on`}`,
    });
  const start = readJsonObjectIfAny(join(directory, recordingFiles.start));
  if (typeof start?.at !== 'number' || typeof start.micros !== 'number') {
    rmSync(directory, { recursive: true, force: true });
    throw new DsysError({
      code: 'disk-full',
      message: 'the recording has gaps, because a program could not write to it; it was deleted',
      hint: advice`free some space on the disk, then start again: ${dsys`record on`}`,
    });
  }
  const lines = readFileSync(join(directory, recordingFiles.calls), 'utf8').split('\n');
  const calls = lines.filter(Boolean).map((line) => JSON.parse(line) as RecordedCall);
  return { start: { at: start.at, micros: start.micros }, calls };
}

/** When a recording began, by both clocks. */
export interface RecordingStart {
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly micros: number;
}

interface RecordedHistory {
  /** For `dsys check --model register`. */
  readonly history: string;
  readonly operations: number;
  /** Keys that cannot be judged: written by transactions, with a time to live, or in other ways. */
  readonly excluded: readonly string[];
}

export function historyOf(
  recorded: readonly RecordedCall[],
  { start, events }: { readonly start: RecordingStart; readonly events: readonly ClusterEvent[] },
): RecordedHistory {
  const { calls, excluded } = judgeable(recorded);
  const happened = worldEvents(events, start.at);
  const history = formatHistory('intervals', operationsOf(calls, start.micros), happened);
  return { history, operations: calls.length, excluded };
}
