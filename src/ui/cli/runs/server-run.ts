// What `dsys run` does with its cluster: keeps it until Ctrl-C, or runs a workload and checks the history.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster } from '../../../cluster/cluster.ts';
import { faultWarnings } from '../../../cluster/faults/fault-warnings.ts';
import { keepLogs, withKeptLogs } from '../../../cluster/processes/kept-logs.ts';
import { namesLeader } from '../../../cluster/services/placeholders.ts';
import { crashedNodes } from '../../../cluster/status/probe.ts';
import { assertNotInterrupted, type WaitProgress } from '../../../cluster/wait-until.ts';
import { advice, dsys } from '../../../foundation/errors.ts';
import { selectedCluster } from '../../../foundation/home/home.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import { formatDuration } from '../../../foundation/units.ts';
import { timelineWithResult } from '../../../harness/explain/checked-timeline.ts';
import { partsOfCluster, reportOfHistory } from '../../../harness/explain/failure-reports.ts';
import { historyOf } from '../../../harness/runs/stored/history-file.ts';
import { programTests } from '../../../harness/runs/stored/runs.ts';
import {
  type NamedPlan,
  runWorkload,
  type WorkloadResult,
} from '../../../harness/runs/workloads/workload.ts';
import { askRoles } from '../../../harness/servers/adapters/roles.ts';
import {
  clusterUrl,
  type Endpoint,
  endpointOf,
  serversOf,
} from '../../../harness/servers/endpoints.ts';
import { resultJson } from '../../../verification/checkers/report.ts';
import { crashLines } from '../../terminal/status-view.ts';
import { plain } from '../../terminal/text.ts';
import type { ReportingOutput } from '../artifacts.ts';
import { type CommandResult, verdictCodes } from '../output.ts';
import { writePage } from '../viewer.ts';
import { checkRun, verdictLines, workloadLines } from './workload.ts';

export async function presentReady(cluster: Cluster, elapsedMs: number): Promise<CommandResult> {
  const { name } = cluster.paths;
  const nodes = cluster.nodes.map((node) => endpointOf(cluster, node));
  const url = clusterUrl(cluster);
  const urlTitle = namesLeader([serversOf(cluster).url]) ? 'leader' : 'all';
  const here = (await selectedCluster()) === name ? [] : ['--name', name];
  const { leaders } = (await askRoles(cluster)) ?? {};
  const fault = suggestedFault(nodes, leaders !== undefined);
  const width = Math.max(8, ...nodes.map((node) => node.name.length));
  const line = (title: string, text: string) => `  ${title.padEnd(width)}  ${text}`.trimEnd();
  const placeOf = (node: Endpoint): string => {
    const note = node.upstream
      ? `in front of ${node.upstream}`
      : leaders?.includes(node.name)
        ? 'leader'
        : '';
    return `${node.url ?? node.address}  ${note}`;
  };
  return {
    json: { cluster: { name, nodes: nodes.length }, nodes, url, elapsedMs: Math.round(elapsedMs) },
    text: () => [
      `Cluster ${name} is ready in ${formatDuration(elapsedMs)}`,
      ...nodes.map((node) => line(node.name, placeOf(node))),
      ...(url === null || nodes.some((node) => node.url === url) ? [] : [line(urlTitle, url)]),
      'Ctrl-C stops and deletes it. In another terminal:',
      formatAdvice(advice`  break it  ${dsys`${fault} ${here}`}`),
      formatAdvice(advice`  watch     ${dsys`ui --open ${here}`}`),
    ],
    names: cluster.nodes,
    warnings: faultWarnings(cluster),
  };
}

function suggestedFault(
  [first, ...others]: readonly Endpoint[],
  hasRoles: boolean,
): readonly string[] {
  const name = first?.name ?? '';
  if (first?.upstream || others.length === 0) return ['clients', 'slow', name, '200ms'];
  return hasRoles ? ['kill', 'leader'] : ['isolate', name];
}

/** Saves a failure report if servers have crashed and were not restarted. */
export async function keepCrashes(cluster: Cluster, output: ReportingOutput): Promise<void> {
  const crashed = existsSync(cluster.paths.clusterFile) ? crashedNodes(cluster) : [];
  if (crashed.length === 0) return;
  const lines = crashed.flatMap((node) => crashLines(node, plain));
  await output.keep((title) => ({ title, verdict: 'invalid', lines, ...partsOfCluster(cluster) }));
}

/**
 * Runs the workload. Its history and logs are stored with the runs of `dsys test`, because the cluster is
 * deleted.
 */
export async function recordOnServers(
  cluster: Cluster,
  plan: NamedPlan,
  options: { readonly signal: AbortSignal; readonly progress: WaitProgress },
): Promise<WorkloadResult> {
  const result = await runWorkload(cluster, plan, { ...options, keeper: programTests() }).catch(
    (cause) => {
      throw withKeptLogs(cluster, cause);
    },
  );
  keepLogs(cluster, result.run.directory);
  assertNotInterrupted(options);
  return result;
}

/** Checks the history, and writes the page of a run that is not valid. */
export async function presentVerdict(
  plan: NamedPlan,
  result: WorkloadResult,
  output: ReportingOutput,
  configuration: unknown,
): Promise<CommandResult> {
  const { run, operations: outcomes, faults, errors, failovers } = result;
  const history = historyOf(run);
  const checked = checkRun(history);
  const { verdict } = checked;
  if (verdict !== 'valid') await output.keep((title) => reportOfHistory(title, history, checked));
  const html = verdict === 'valid' ? undefined : join(run.directory, 'report.html');
  if (html !== undefined)
    await writePage(
      html,
      `${run.name}: ${verdict}`,
      timelineWithResult(history, checked),
      configuration,
    );
  const { workload, seed } = plan;
  const place = { run: run.name, directory: run.directory, history: run.history, html };
  return {
    json: { workload, ...resultJson(checked), outcomes, errors, faults, failovers, seed, ...place },
    text: (detail) => [
      ...workloadLines(plan, result),
      `LOGS      ${run.directory}`,
      '',
      ...verdictLines(checked, result, detail),
    ],
    names: [verdict],
    exitCode: verdictCodes[verdict],
  };
}
