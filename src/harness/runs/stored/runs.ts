// Recorded runs. Each has a directory in that of its cluster: runs/NUMBER-WORKLOAD.

import { mkdirSync, readdirSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { processFacts } from '../../../cluster/processes/processes.ts';
import {
  isMissing,
  readJsonObjectIfAny,
  writeFileWhole,
} from '../../../foundation/atomic-files.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { type ClusterPaths, homeDirectory } from '../../../foundation/home/home.ts';
import type { HistoryResult, RunFindings } from '../../../verification/checkers/result.ts';

export interface Run {
  /** For example `3-register`. */
  readonly name: string;
  readonly directory: string;
  readonly history: string;
}

export interface RunKeeper {
  readonly paths: Pick<ClusterPaths, 'runs'>;
}

const ownerFile = 'owner.json';
const verdictFile = 'verdict.json';

/**
 * The place for the runs of `dsys test` and `dsys run`, which outlast their nodes. No cluster can have this
 * name.
 */
export function programTests(): RunKeeper {
  return { paths: { runs: join(homeDirectory(), 'test.runs') } };
}

/** Returns the runs, oldest first. */
export function runsOf({ paths }: RunKeeper): readonly Run[] {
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
    // `mkdirSync` returns undefined if another command has just created this directory.
    if (mkdirSync(run.directory, { recursive: true, mode: 0o700 }) === undefined) continue;
    const owner = { pid: process.pid, startTime: processFacts(process.pid).startTime };
    writeFileWhole(join(run.directory, ownerFile), `${JSON.stringify(owner)}\n`);
    return run;
  }
}

/**
 * Is the command that created the run still running? Null for runs of earlier versions, which did not
 * record it.
 */
export function isOwnerAlive({ directory }: Run): boolean | null {
  const { pid, startTime } = readJsonObjectIfAny(join(directory, ownerFile)) ?? {};
  if (typeof pid !== 'number') return null;
  const found = processFacts(pid);
  return found.condition !== 'gone' && found.startTime === startTime;
}

/**
 * Saves the verdict for `dsys ls --runs`. The directory's timestamp is preserved, because `dsys check`
 * finds the newest run by it.
 */
export function saveLastVerdict(directory: string, verdict: HistoryResult['verdict']): void {
  try {
    const { atimeMs, mtimeMs } = statSync(directory);
    writeFileWhole(join(directory, verdictFile), `${JSON.stringify({ verdict })}\n`);
    utimesSync(directory, atimeMs / 1000, mtimeMs / 1000);
  } catch {
    // Ignore the error: a run on a full or read-only disk can still be checked.
    return;
  }
}

export function readLastVerdict({ directory }: Run): HistoryResult['verdict'] | null {
  const { verdict } = readJsonObjectIfAny(join(directory, verdictFile)) ?? {};
  return verdict === 'valid' || verdict === 'invalid' || verdict === 'unknown' ? verdict : null;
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

/** Reads the run's summary. Null if the workload is still running, or was killed before writing it. */
export function readSummary({ directory }: Pick<Run, 'directory'>): RunSummary | null {
  const found = readJsonObjectIfAny(join(directory, 'summary.json'));
  return typeof found?.model === 'string' ? { ...found, model: found.model } : null;
}

/** Writes the history. A write error becomes a `disk-full` error with a hint. */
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
