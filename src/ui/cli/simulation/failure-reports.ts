// What `--artifacts` keeps of a failed run of `dsys sim`. Its page comes from running it once more.

import type { Failure } from '../../../simulation/cluster/outcome.ts';
import { generateAnyPlan } from '../../../simulation/cluster/plans/generate-plan.ts';
import type { Plan } from '../../../simulation/cluster/plans/plan.ts';
import { formatPlanFile } from '../../../simulation/cluster/plans/plan-file.ts';
import type { FailureReport } from '../../../verification/artifacts/artifacts.ts';
import type { ReportingOutput } from '../artifacts.ts';
import type { ExplainedFailure } from './explain.ts';
import type { SimRequest } from './request.ts';
import { timelineOfPlan } from './timeline.ts';

/** The most failures to keep, because one bug can make thousands of seeds fail. */
const keptMax = 10;

/** Saves the artifacts of failed seeds. Shrunk failures come first, because they differ from each other. */
export async function keepFailedSeeds(
  failures: readonly ExplainedFailure[],
  { generator }: SimRequest,
  output: ReportingOutput,
): Promise<void> {
  const sorted = failures.toSorted((a, b) => Number(a.plan === null) - Number(b.plan === null));
  for (const { plan, seed, story, ...failure } of sorted.slice(0, keptMax))
    await output.keep(() => reportOfPlan(plan ?? generateAnyPlan(seed, generator), failure, story));
  if (output.keepsArtifacts && failures.length > keptMax)
    output.note(`! only ${keptMax} of the ${failures.length} failed seeds have artifacts`);
}

export function reportOfPlan(
  plan: Plan,
  { kind, invariant, message }: Pick<Failure, 'kind' | 'invariant' | 'message'>,
  story: readonly string[],
): FailureReport {
  const about = `${kind}: ${invariant} is violated`;
  const file = { schema: 1, story: about, failure: { kind, invariant, message }, plan } as const;
  return {
    title: `sim, seed ${plan.seed}`,
    verdict: 'invalid',
    lines: [...`${invariant}: ${message}`.split('\n'), ...story],
    events: async () => (await timelineOfPlan(plan)).events,
    replay: { format: 'json', text: formatPlanFile(file) },
  };
}
