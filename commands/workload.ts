// `dsys workload NAME`: runs clients and faults against the cluster and records what happens, for
// `dsys check`. With artifacts it also checks the history, which does not change its exit code.

import { advice, dsys, exitCodes } from '../src/foundation/errors.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { openCluster } from '../src/harness/cluster/cluster.ts';
import { partsOfCluster, reportOfHistory } from '../src/harness/explain/failure-reports.ts';
import { historyOf } from '../src/harness/runs/stored/history-file.ts';
import type { NamedPlan, WorkloadResult } from '../src/harness/runs/workloads/workload.ts';
import { type ReportingOutput, withArtifacts } from '../src/ui/cli/artifacts.ts';
import { Args, DsysCommand, type FlagsOf, type Input } from '../src/ui/cli/command.ts';
import { artifactsFlag, clusterFlag, consistencyFlag } from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import {
  checkRun,
  faultChoices,
  fitted,
  planOf,
  workloadFlags,
  workloadLines,
} from '../src/ui/cli/runs/workload.ts';
import { durationText, oneLine } from '../src/ui/terminal/text.ts';
import type { HistoryResult } from '../src/verification/checkers/result.ts';
import { workloadNames } from '../src/verification/workloads/workloads.ts';

export default class Workload extends DsysCommand<typeof Workload> {
  static override summary = 'run generated clients and faults on the running cluster';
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
  };
  static override completions = { faults: faultChoices(), target: [] } as const;
  static override examples = [
    '<%= config.bin %> workload register --faults kill,split',
    '<%= config.bin %> check',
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
  const cluster = await openCluster(flags.name);
  const { runWorkload } = await import('../src/harness/runs/workloads/workload.ts');
  const plan = {
    ...(await fitted(wanted, { nodes: cluster.nodes, servers: cluster.file.servers }, flags)),
    consistency: flags.consistency,
  };
  const progress = await output.phases();
  const result = await interruptible((signal) =>
    runWorkload(cluster, plan, { signal, progress }).finally(() => progress.stop()),
  ).catch(async (cause) => {
    await output.keepError(cause, () => partsOfCluster(cluster));
    throw cause;
  });
  if (!output.keepsArtifacts) return shown(plan, result, null);
  const history = historyOf(result.run);
  const checked = checkRun(history);
  if (checked.verdict !== 'valid')
    await output.keep((title) => ({
      ...reportOfHistory(title, history, checked),
      ...partsOfCluster(cluster),
    }));
  return shown(plan, result, checked);
}

function shown(
  plan: NamedPlan,
  result: WorkloadResult,
  checked: HistoryResult | null,
): CommandResult {
  const { run, settled, doubt, ...facts } = result;
  const { silence, ...replicas } = settled ?? {};
  const undecided = doubt === null ? exitCodes.done : exitCodes.unknown;
  const why = doubt ?? undefined;
  return {
    json: {
      run: run.name,
      history: run.history,
      plan,
      ...facts,
      replicas: settled && replicas,
      why,
      ...(checked && { verdict: checked.verdict, why: checked.why }),
    },
    text: () => [
      ...recordedLines(plan, result),
      ...(checked === null ? [] : checkedLines(checked)),
    ],
    names: [run.name],
    exitCode: settled?.verdict === 'different' ? exitCodes.failed : undecided,
  };
}

function recordedLines(plan: NamedPlan, result: WorkloadResult): string[] {
  const { settled, run, doubt, evidence } = result;
  return [
    ...workloadLines(plan, result),
    ...(settled === null ? [] : [`REPLICAS  ${replicasText(settled)}`]),
    ...evidence.warnings.map((warning) => `WARNING   ${warning}`),
    ...(doubt === null ? [] : [`UNKNOWN   ${doubt}`]),
    formatAdvice(advice`RECORDED  ${run.name}; check it: ${dsys`check`}`),
  ];
}

function checkedLines({ verdict, why }: HistoryResult): readonly string[] {
  return [`CHECKED   ${verdict}${why === undefined ? '' : `: ${oneLine(why)}`}`];
}

function replicasText({
  verdict,
  afterMs,
  difference,
}: NonNullable<WorkloadResult['settled']>): string {
  if (verdict === 'different') return `different: ${difference}`;
  const time = durationText(afterMs);
  return verdict === 'equal' ? `equal after ${time}` : `not all responded within ${time}`;
}
