// `dsys workload NAME`: runs clients and faults against the cluster, records what happens, and checks it.
// Exit code 0 for valid, 1 for invalid, 2 for unknown.

import { uniquePrefix } from '../src/cluster/bench/bench.ts';
import { type Cluster, kindOf } from '../src/cluster/cluster.ts';
import { withConnection } from '../src/cluster/connection.ts';
import { deleteKeys } from '../src/cluster/data/delete-keys.ts';
import { advice, dsys } from '../src/foundation/errors.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { nodesByLabel } from '../src/foundation/wire/cluster-file.ts';
import { partsOfCluster, reportOfHistory } from '../src/harness/explain/failure-reports.ts';
import { historyOf } from '../src/harness/runs/stored/history-file.ts';
import type { NamedPlan, WorkloadResult } from '../src/harness/runs/workloads/workload.ts';
import { type ReportingOutput, withArtifacts } from '../src/ui/cli/artifacts.ts';
import { confirmLoad, openForWriting, warnOfKeysLeft } from '../src/ui/cli/cluster/attached.ts';
import { Args, DsysCommand, type FlagsOf, type Input } from '../src/ui/cli/command.ts';
import {
  artifactsFlag,
  clusterFlag,
  confirmLoadFlag,
  consistencyFlag,
} from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import { type CommandResult, verdictCodes } from '../src/ui/cli/output.ts';
import {
  checkRun,
  faultChoices,
  fitted,
  planOf,
  verdictLines,
  workloadFlags,
  workloadLines,
} from '../src/ui/cli/runs/workload.ts';
import { resultJson } from '../src/verification/checkers/report.ts';
import type { HistoryResult } from '../src/verification/checkers/result.ts';
import { workloadNames } from '../src/verification/workloads/workloads.ts';

export default class Workload extends DsysCommand<typeof Workload> {
  static override summary = 'check the running cluster with generated clients and faults';
  static override group = 'prove';
  static override args = {
    workload: Args.string({
      name: 'WORKLOAD',
      required: true,
      ignoreStdin: true,
      options: [...workloadNames],
      description: workloadNames.join(', '),
    }),
  };
  static override flags = {
    ...clusterFlag,
    ...workloadFlags,
    consistency: consistencyFlag(),
    ...artifactsFlag,
    ...confirmLoadFlag,
  };
  static override completions = { faults: faultChoices(), target: [] } as const;
  static override examples = [
    '<%= config.bin %> workload register --faults kill,split',
    '<%= config.bin %> workload bank --duration 30s',
  ];

  async execute({ args, flags, output }: Input<typeof Workload>): Promise<CommandResult> {
    const wanted = planOf(args.workload, flags);
    const title = `workload ${wanted.workload}`;
    return withArtifacts({ title, flags, output }, (output) => record(wanted, flags, output));
  }
}

async function record(
  wanted: NamedPlan,
  flags: FlagsOf<typeof Workload>,
  output: ReportingOutput,
): Promise<CommandResult> {
  const cluster = await openForWriting(flags.name, output);
  const { nodes, file } = cluster;
  const plan = {
    ...(await fitted(wanted, { nodes, servers: file.servers, labels: nodesByLabel(file) }, flags)),
    consistency: flags.consistency,
  };
  const result = await runAndCleanUp(cluster, plan, flags, output).catch(async (cause) => {
    await output.keepError(cause, () => partsOfCluster(cluster));
    throw cause;
  });
  const history = historyOf(result.run);
  const checked = checkRun(history);
  if (checked.verdict !== 'valid')
    await output.keep((title) => ({
      ...reportOfHistory(title, history, checked),
      ...partsOfCluster(cluster),
    }));
  return shown(cluster, plan, result, checked);
}

/**
 * On an attached cluster, the keys are deleted afterwards, however the run ends. Elsewhere they stay, because
 * `dsys explain` and `dsys get --replicas` need them to examine a violation.
 */
async function runAndCleanUp(
  cluster: Cluster,
  plan: NamedPlan,
  { yes }: FlagsOf<typeof Workload>,
  output: ReportingOutput,
): Promise<WorkloadResult> {
  const { assertSupported, runWorkload } = await import(
    '../src/harness/runs/workloads/workload.ts'
  );
  const prefix = kindOf(cluster) === 'attached' ? uniquePrefix('workload') : null;
  if (prefix !== null) {
    await assertSupported(cluster, plan);
    await confirmLoad(
      cluster,
      { prefix, yes, reads: true, locks: plan.workload === 'lock' },
      output,
    );
  }
  const progress = await output.phases();
  return interruptible(async (signal) => {
    try {
      return await runWorkload(cluster, plan, { signal, progress, ...(prefix && { prefix }) });
    } finally {
      progress.stop();
      if (prefix !== null)
        await withConnection(cluster, (db) => deleteKeys(db, { prefix })).catch(() =>
          warnOfKeysLeft(cluster, prefix),
        );
    }
  });
}

function shown(
  cluster: Cluster,
  plan: NamedPlan,
  result: WorkloadResult,
  checked: HistoryResult,
): CommandResult {
  const { run, settled, ...facts } = result;
  const { silence, ...replicas } = settled ?? {};
  return {
    json: {
      ...resultJson(checked),
      run: run.name,
      history: run.history,
      plan,
      ...facts,
      replicas: settled && replicas,
    },
    text: (detail) => [
      ...recordedLines(cluster, plan, result),
      '',
      ...verdictLines(checked, result, detail),
    ],
    names: [run.name],
    exitCode: verdictCodes[checked.verdict],
  };
}

function recordedLines(cluster: Cluster, plan: NamedPlan, result: WorkloadResult): string[] {
  const { settled, prefix } = result;
  const keepsKeys = !['attached', 'servers'].includes(kindOf(cluster));
  const keys = advice`KEYS      kept; delete them: ${dsys`del --prefix ${prefix}`}`;
  return [
    ...workloadLines(plan, result),
    ...(settled === null ? [] : [`REPLICAS  ${replicasText(settled)}`]),
    ...(keepsKeys ? [formatAdvice(keys)] : []),
  ];
}

function replicasText({
  verdict,
  afterMs,
  difference,
}: NonNullable<WorkloadResult['settled']>): string {
  if (verdict === 'different') return `different: ${difference}`;
  const time = formatDuration(afterMs);
  return verdict === 'equal' ? `equal after ${time}` : `not all responded within ${time}`;
}
