// All recorded runs in DSYS_HOME, for `dsys ls --runs` and `dsys rm --runs`. No history is read or checked,
// so a long list is quick, and a damaged run is listed like any other.

import { existsSync, lstatSync } from 'node:fs';
import { join } from 'node:path';
import { listDirectory, readFrom } from '../../../foundation/atomic-files.ts';
import { advice, DsysError, dsys, usageError } from '../../../foundation/errors.ts';
import { clusterNames, clusterPaths, homeDirectory } from '../../../foundation/home/home.ts';
import { newScratch, removeAtomically } from '../../../foundation/home/scratch.ts';
import { ifPossible } from '../../../foundation/if-possible.ts';
import { parseEvents } from '../../../timeline/event.ts';
import { isRunning, timelineFile } from './run-timeline.ts';
import { isOwnerAlive, programTests, type Run, readLastVerdict, runsOf } from './runs.ts';

export interface ListedRun {
  readonly name: string;
  /** The run's cluster, or null for a run of `dsys test` or `dsys run`. */
  readonly cluster: string | null;
  /** `cut-off` means that the run ended without a history. */
  readonly state: 'finished' | 'running' | 'cut-off';
  /** The verdict, or null if the run has not been checked. */
  readonly verdict: 'valid' | 'invalid' | 'unknown' | null;
  /** ISO 8601. */
  readonly changedAt: string;
  readonly bytes: number;
  readonly directory: string;
}

/**
 * How much of a timeline's end to read for its last line, the verdict. The first size is usually enough,
 * the second always.
 */
const verdictBytes = [8 << 10, 2 << 20];

/** Lists all runs, oldest first. */
export function listRuns(): readonly ListedRun[] {
  const keepers = [
    { cluster: null, ...programTests() },
    ...clusterNames().map((cluster) => ({ cluster, paths: clusterPaths(cluster) })),
  ];
  return keepers
    .flatMap((keeper) => runsOf(keeper).flatMap((run) => describe(run, keeper.cluster) ?? []))
    .sort((a, b) => Date.parse(a.changedAt) - Date.parse(b.changedAt));
}

/**
 * Selects runs by `word`: a run, a cluster, or `CLUSTER/RUN`. Runs in different clusters can have the same
 * name.
 */
export function runsNamed(word: string, all: readonly ListedRun[]): readonly ListedRun[] {
  const named = all.filter(({ name, cluster }) => [name, `${cluster}/${name}`].includes(word));
  const test = named.find(({ cluster }) => cluster === null);
  if (test !== undefined) return [test];
  if (named.length === 1) return named;
  if (clusterNames().includes(word)) return all.filter(({ cluster }) => cluster === word);
  const [first] = named;
  if (first === undefined)
    throw new DsysError({
      code: 'run-not-found',
      message: `there is no run or cluster ${JSON.stringify(word)}`,
      hint: advice`list the runs: ${dsys`ls --runs`}`,
    });
  throw usageError(
    `several clusters have a run ${word}: ${named.map(({ cluster }) => cluster).join(', ')}`,
    advice`name the cluster too: ${dsys`rm --runs ${`${first.cluster}/${word}`}`}`,
  );
}

export function deleteRun({ directory }: ListedRun): void {
  // A run that has lost only some of its files would still be listed and checked.
  removeAtomically(directory, newScratch(join(homeDirectory(), 'run')));
}

/** Describes a run. Returns null if it is not a directory or has just been deleted. */
function describe(run: Run, cluster: string | null): ListedRun | null {
  const { name, directory, history } = run;
  const found = lstatSync(directory, { throwIfNoEntry: false });
  if (!found?.isDirectory()) return null;
  const hasHistory = existsSync(history);
  // A run's files may vanish at any moment, or be unreadable.
  const isActive = ifPossible(() => isOwnerAlive(run) ?? (!hasHistory && isRunning(run))) ?? false;
  return {
    name,
    cluster,
    state: isActive ? 'running' : hasHistory ? 'finished' : 'cut-off',
    verdict: ifPossible(() => readLastVerdict(run) ?? verdictInTimeline(run)),
    changedAt: found.mtime.toISOString(),
    bytes: bytesIn(directory),
    directory,
  };
}

function verdictInTimeline(run: Run): ListedRun['verdict'] {
  const path = timelineFile(run);
  const size = lstatSync(path, { throwIfNoEntry: false })?.size ?? 0;
  for (const length of size === 0 ? [] : verdictBytes) {
    const end = readFrom(path, Math.max(0, size - length)).toString();
    const [last] = parseEvents(end.trimEnd().split('\n').at(-1) ?? '');
    if (last !== undefined) return last.kind === 'verdict' ? last.verdict : null;
  }
  return null;
}

/** Returns the total size of a file or directory, without following symbolic links. */
function bytesIn(path: string): number {
  const found = ifPossible(() => lstatSync(path));
  if (!found?.isDirectory()) return found?.size ?? 0;
  return listDirectory(path).reduce((sum, name) => sum + bytesIn(join(path, name)), 0);
}
