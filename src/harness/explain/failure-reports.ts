// The parts of a failure report that come from a recorded run, from a cluster, or from a failed start.

import { existsSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Cluster } from '../../cluster/cluster.ts';
import { readJsonObjectIfAny } from '../../foundation/atomic-files.ts';
import type { DsysError } from '../../foundation/errors.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import type { FailureReport } from '../../verification/artifacts/artifacts.ts';
import { resultLines } from '../../verification/checkers/report.ts';
import type { HistoryResult } from '../../verification/checkers/result.ts';
import type { FoundHistory } from '../runs/stored/history-file.ts';
import { timelineWithResult } from './checked-timeline.ts';

/** Creates the failure report for a history whose `result` is invalid or unknown. */
export function reportOfHistory(
  title: string,
  history: FoundHistory,
  result: HistoryResult,
): FailureReport {
  const { text, name, run, directory, isOpen, isCutOff, ...summary } = history;
  return {
    title,
    verdict: result.verdict === 'invalid' ? 'invalid' : 'unknown',
    lines: resultLines(result, { verbose: true }),
    events: () => timelineWithResult(history, result),
    history: { text, summary },
    logs: directory === null ? {} : logsIn(directory),
  };
}

/** Returns the logs of all the cluster's processes, and the secrets to mask in them. */
export function partsOfCluster({
  paths,
  file,
}: Cluster): Required<Pick<FailureReport, 'logs' | 'configuration'>> {
  const logs = namesIn(paths.root).map(
    (name) => [name, { path: nodePaths(paths, name).log }] as const,
  );
  const keys = namesIn(paths.keys).map((name) => readJsonObjectIfAny(join(paths.keys, name)));
  return {
    logs: Object.fromEntries(logs.filter(([, { path }]) => existsSync(path))),
    configuration: [file, keys],
  };
}

/**
 * Returns the logs of servers that failed to start. Their cluster is deleted, but the error says where the
 * logs are kept.
 */
export function logsOfError({ details: { logs } }: DsysError): FailureReport['logs'] & {} {
  return typeof logs === 'string' ? logsIn(logs) : {};
}

function logsIn(directory: string): FailureReport['logs'] & {} {
  const names = namesIn(directory).filter((name) => name.endsWith('.log'));
  return Object.fromEntries(
    names.map((name) => [basename(name, '.log'), { path: join(directory, name) }]),
  );
}

function namesIn(directory: string): readonly string[] {
  return existsSync(directory) ? readdirSync(directory) : [];
}
