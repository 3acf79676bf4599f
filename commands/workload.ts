// `dsys workload NAME`: runs clients and faults against the cluster and records what happens, for
// `dsys check`.

import { advice, dsys, exitCodes } from '../src/foundation/errors.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { openCluster } from '../src/lab/cluster/cluster.ts';
import type { NamedPlan, WorkloadResult } from '../src/lab/runs/workload.ts';
import { Args, DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, consistencyFlag } from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import {
  faultChoices,
  fitted,
  planOf,
  workloadFlags,
  workloadLines,
} from '../src/ui/cli/workload.ts';
import { durationText } from '../src/ui/terminal/text.ts';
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
  };
  static override completions = { faults: faultChoices() } as const;
  static override examples = [
    '<%= config.bin %> workload register --faults kill,split',
    '<%= config.bin %> check',
  ];

  async execute({ args, flags, output }: Input<typeof Workload>): Promise<CommandResult> {
    const wanted = planOf(args.workload, flags);
    const cluster = await openCluster(flags.name);
    const { runWorkload } = await import('../src/lab/runs/workload.ts');
    const plan = {
      ...(await fitted(wanted, cluster.file.servers, flags)),
      consistency: flags.consistency,
    };
    const progress = await output.phases();
    const result = await interruptible((signal) =>
      runWorkload(cluster, plan, { signal, progress }).finally(() => progress.stop()),
    );
    return shown(plan, result);
  }
}

function shown(plan: NamedPlan, result: WorkloadResult): CommandResult {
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
    },
    text: () => recordedLines(plan, result),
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

function replicasText({
  verdict,
  afterMs,
  difference,
}: NonNullable<WorkloadResult['settled']>): string {
  if (verdict === 'different') return `different: ${difference}`;
  const time = durationText(afterMs);
  return verdict === 'equal' ? `equal after ${time}` : `not all have responded after ${time}`;
}
