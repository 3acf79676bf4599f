// `dsys workload NAME`: runs clients and faults against the cluster and records what happens, for
// `dsys check`.

import { advice, dsys, exitCodes } from '../src/foundation/errors.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { openCluster } from '../src/lab/cluster/cluster.ts';
import { freshSeed } from '../src/lab/cluster/faults/target.ts';
import type { NamedPlan, WorkloadResult } from '../src/lab/runs/workload.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, consistencyFlag, numberFlag, timeFlag } from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { count, durationText } from '../src/ui/terminal/text.ts';
import { countsText, faultName } from '../src/verification/checkers/evidence.ts';
import { parseFaultKinds, randomFaultKinds } from '../src/verification/faults/random-faults.ts';
import { workloadNames } from '../src/verification/workloads/workloads.ts';

const timeMsDefault = 10_000;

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
    rate: numberFlag({ description: 'operations per second', min: 1, max: 100_000 })({
      default: 200,
    }),
    clients: numberFlag({ description: 'number of clients', min: 1, max: 1000 })({ default: 8 }),
    duration: timeFlag({ description: 'how long it runs (default 10s)', aliases: ['time'] }),
    consistency: consistencyFlag(),
    faults: Flags.string({
      description: `random faults: all, or some of ${randomFaultKinds.map(faultName).join(', ')}`,
      helpValue: 'KINDS',
    }),
    seed: Flags.string({ description: 'seed for operations and faults' }),
  };
  static override completions = { faults: ['all', ...randomFaultKinds.map(faultName)] } as const;
  static override examples = [
    '<%= config.bin %> workload register --faults kill,split',
    '<%= config.bin %> check',
  ];

  async execute({ args, flags, output }: Input<typeof Workload>): Promise<CommandResult> {
    const plan = {
      workload: workloadNames.find((name) => name === args.workload) ?? 'register',
      rate: flags.rate,
      clients: flags.clients,
      timeMs: flags.duration ?? timeMsDefault,
      consistency: flags.consistency,
      faults: parseFaultKinds(flags.faults),
      seed: flags.seed ?? String(freshSeed()),
    };
    const cluster = await openCluster(flags.name);
    const { runWorkload } = await import('../src/lab/runs/workload.ts');
    const progress = await output.phases();
    const result = await interruptible((signal) =>
      runWorkload(cluster, plan, { signal, progress }).finally(() => progress.stop()),
    );
    return shown(plan, result);
  }
}

function shown(plan: NamedPlan, result: WorkloadResult): CommandResult {
  const { run, settled, doubt, ...facts } = result;
  const { silence, ...replicas } = settled;
  const undecided = doubt === null ? exitCodes.done : exitCodes.unknown;
  const why = doubt ?? undefined;
  return {
    json: { run: run.name, history: run.history, plan, ...facts, replicas, why },
    text: () => workloadLines(plan, result),
    names: [run.name],
    exitCode: settled.verdict === 'different' ? exitCodes.failed : undecided,
  };
}

function workloadLines(plan: NamedPlan, result: WorkloadResult): string[] {
  const { operations, faults, settled, run, doubt, evidence } = result;
  const { ok, fail, unknown } = operations;
  return [
    `WORKLOAD  ${plan.workload} at ${plan.consistency}, ${count(plan.clients, 'client')}, seed ${plan.seed}`,
    `RESULTS   ${ok} ok, ${fail} failed, ${unknown} unknown`,
    ...(plan.faults.length === 0 ? [] : [`FAULTS    ${countsText(faults) || 'none'}`]),
    `REPLICAS  ${replicasText(settled)}`,
    ...evidence.warnings.map((warning) => `WARNING   ${warning}`),
    ...(doubt === null ? [] : [`UNKNOWN   ${doubt}`]),
    formatAdvice(advice`RECORDED  ${run.name}; check it: ${dsys`check`}`),
  ];
}

function replicasText({ verdict, afterMs, difference }: WorkloadResult['settled']): string {
  if (verdict === 'different') return `different: ${difference}`;
  const time = durationText(afterMs);
  return verdict === 'equal' ? `equal after ${time}` : `not all have responded after ${time}`;
}
