// Explains failed simulations: reduces the plan, lists the events that led to the failure, writes
// the plan to a file, and prints the commands to reproduce it.

import { planPath, writePlanFile } from '../../../cluster/lifecycle/up-plan.ts';
import { dsys, errorMessage } from '../../../foundation/errors.ts';
import { count } from '../../../foundation/phrases.ts';
import { EventLog } from '../../../simulation/cluster/observers/event-log.ts';
import type { Failure } from '../../../simulation/cluster/outcome.ts';
import {
  type GeneratorOptions,
  generateAnyPlan,
} from '../../../simulation/cluster/plans/generate-plan.ts';
import type { Plan } from '../../../simulation/cluster/plans/plan.ts';
import { formatPlanFile } from '../../../simulation/cluster/plans/plan-file.ts';
import {
  isAlike,
  type PlanSize,
  shrinkPlan,
  sizeOf,
} from '../../../simulation/cluster/plans/shrink-plan.ts';
import { type RunReport, reportOf, totalsOf } from '../../../simulation/cluster/run-totals.ts';
import type { Shrunk } from '../../../simulation/search/shrink.ts';
import type { FailureFacts } from '../../terminal/simulation-view.ts';
import type { Output } from '../output.ts';
import { generatorFlags, type SimRequest } from './request.ts';
import { runPlan } from './run.ts';

export interface ExplainedFailure extends FailureFacts {
  readonly kind: Failure['kind'];
  readonly invariant: Failure['invariant'];
  readonly nodes: number;
  /** File with the plan, or null if it was not written. */
  readonly file: string | null;
  /** The smallest plan that was found; null if the failure is only listed. */
  readonly plan: Plan | null;
  /** The plan's size before and after shrinking, or null if it was not shrunk. */
  readonly sizes: { readonly from: PlanSize; readonly to: PlanSize; readonly runs: number } | null;
}

/** A run with the events that led to its failure. */
export interface ExplainedRun {
  readonly failure: Failure | null;
  /** Empty if the run passed. */
  readonly story: readonly string[];
  readonly ticks: number;
  readonly simulatedMs: number;
  readonly traceHash: string;
}

interface Context {
  readonly request: SimRequest;
  readonly output: Output;
}

/** Number of different failures to explain; the others are only listed. */
const explainedMax = 3;

/** Explains the first failure of each kind. */
export async function explainFailures(
  failed: readonly RunReport[],
  request: SimRequest,
  output: Output,
): Promise<readonly ExplainedFailure[]> {
  const explained: ExplainedFailure[] = [];
  const known: Failure[] = [];
  for (const report of failed) {
    const { failure } = report;
    if (failure === null) continue;
    const isNew = !known.some((other) => isAlike(other, failure));
    if (isNew) known.push(failure);
    const isExplained = isNew && known.length <= explainedMax;
    explained.push(
      isExplained
        ? await explain(report, failure, { request, output })
        : named(report, failure, request.generator),
    );
  }
  return explained;
}

/** Runs the plan and collects the events that led to the failure. */
export async function runWithEventLog(
  plan: Plan,
  options: { readonly trace?: string | null } = {},
): Promise<ExplainedRun> {
  const eventLog = new EventLog(plan);
  const outcome = await runPlan(plan, { ...options, observers: [eventLog.observer] });
  const { failure, traceHash } = outcome;
  const story =
    failure === null ? [] : [...eventLog.linesFor(outcome.failureScope), lastLine(failure)];
  const { ticks, simulatedMs } = totalsOf([reportOf(plan, outcome)]);
  return { failure, story, ticks, simulatedMs, traceHash };
}

async function explain(
  report: RunReport,
  failure: Failure,
  context: Context,
): Promise<ExplainedFailure> {
  const { request } = context;
  const plan = generateAnyPlan(report.seed, request.generator);
  const shrunk = request.shrinkRuns === 0 ? null : await shrunkOf(plan, failure, context);
  const smallest = shrunk?.plan ?? plan;
  const run = await runWithEventLog(smallest);
  const file = keep(smallest, run.failure ?? failure, context);
  const facts = named(report, failure, request.generator);
  return {
    ...facts,
    story: run.failure === null ? [notReproduced] : run.story,
    shrunk: shrunk === null ? null : shrunkWords(sizeOf(plan), sizeOf(smallest), shrunk),
    sizes: shrunk && { from: sizeOf(plan), to: sizeOf(smallest), runs: shrunk.runs },
    commands: [...(file === null ? [] : [dsys`replay ${file}`]), ...facts.commands],
    file,
    plan: smallest,
  };
}

async function shrunkOf(
  plan: Plan,
  failure: Failure,
  { request, output }: Context,
): Promise<Shrunk<Plan>> {
  const phases = await output.phases();
  const tell = (smaller: Plan, runs: number): void =>
    phases.begin(`seed ${plan.seed}: reduced to ${sizeWords(sizeOf(smaller))} after ${runs} runs`);
  tell(plan, 0);
  try {
    return await shrinkPlan(plan, {
      fails: async (smaller) => isAlike(failure, (await runPlan(smaller)).failure),
      runsMax: request.shrinkRuns,
      onSmaller: tell,
    });
  } finally {
    phases.stop();
  }
}

/** Writes the plan. If that fails, the simulation failure is still reported. */
function keep(plan: Plan, failure: Failure, { request, output }: Context): string | null {
  const { kind, invariant, message } = failure;
  const path = planPath(request.out, plan.seed);
  const story = `${kind}: ${invariant} is violated with ${sizeWords(sizeOf(plan))}`;
  try {
    const text = formatPlanFile({
      schema: 1,
      story,
      failure: { kind, invariant, message },
      plan,
    });
    writePlanFile(path, text);
    return path;
  } catch (cause) {
    output.note(`! cannot write ${path}: ${errorMessage(cause)}`);
    return null;
  }
}

/** Describes a failure from its report alone, without running it again. */
function named(
  { seed, nodes }: RunReport,
  failure: Failure,
  generator: GeneratorOptions,
): ExplainedFailure {
  const { kind, invariant, message, tick } = failure;
  const { ticks } = generateAnyPlan(seed, generator);
  const flags = generatorFlags({ ...generator, nodes, ticks });
  const command = { dsys: [...dsys`sim --seed ${seed}`.dsys, ...flags] };
  const story = [lastLine(failure)];
  const facts = { seed, nodes, kind, invariant, message, tick, story };
  return { ...facts, shrunk: null, sizes: null, commands: [command], file: null, plan: null };
}

const notReproduced =
  'the plan did not fail when it was repeated: the simulator is not deterministic (a bug)';

function lastLine({ tick, invariant, message }: Failure): string {
  return `${String(tick).padStart(7)}  ✖ ${invariant}: ${message.split('\n')[0] ?? ''}`;
}

function shrunkWords(from: PlanSize, to: PlanSize, { runs, isMinimal }: Shrunk<Plan>): string {
  const end = isMinimal ? '' : '; more runs (--shrink) may reduce it further';
  return `${sizeWords(from)} → ${sizeWords(to)} (${runs} runs${end})`;
}

function sizeWords({ nodes, ticks, faults, operations }: PlanSize): string {
  const some = count(faults, 'fault');
  const all = count(operations, 'operation');
  return `${nodes} nodes, ${ticks} ticks, ${some}, ${all}`;
}
