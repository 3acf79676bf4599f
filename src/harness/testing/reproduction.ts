// Reproduces a failed `check()` in the simulator. It saves the run as a scenario, and runs that with
// different seeds until one is not linearizable either, or time runs out.

import type { Cluster } from '../../cluster/cluster.ts';
import { bugOf } from '../../cluster/processes/known-bugs.ts';
import { advice, dsys } from '../../foundation/errors.ts';
import { formatAdvice } from '../../foundation/invocation.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { simulatorWith } from '../../simulation/cluster/known-bugs.ts';
import { saveReplay } from '../../simulation/search/replay-file.ts';
import { consecutiveSeeds, runSeeds } from '../../simulation/search/run-seeds.ts';
import { parseScenario } from '../../verification/scenarios/scenario.ts';
import { type RecordedTest, scenarioOf } from './scenario-export.ts';

export interface Reproduction {
  /** The path of the scenario file. */
  readonly scenario: string;
  /** The content of that file. */
  readonly yaml: string;
  readonly seed: number | null;
  /** A description of the result for the user. */
  readonly text: string;
}

export async function reproduce(
  cluster: Cluster,
  happened: RecordedTest,
  timeMs: number,
): Promise<Reproduction> {
  const steps = scenarioOf(happened);
  const bug = bugOf(cluster.paths);
  const canSimulate = cluster.file.etcd === undefined && timeMs > 0;
  const found = canSimulate ? await findSeed(steps, bug, timeMs) : null;
  const seed = found?.seed ?? null;
  const replay = JSON.stringify({ seed: seed ?? 1, bug: bug ?? undefined });
  const yaml = `${steps}replay: ${replay}\n`;
  const scenario = saveReplay(yaml, 'yaml');
  if (seed === null) {
    const tried = found === null ? '' : `; none of ${found.tried} seeds fails in the same way`;
    return { scenario, yaml, seed, text: `the run is saved as the scenario ${scenario}${tried}` };
  }
  const words = bug === null ? scenario : [scenario, '--bug', bug];
  const repeat = dsys`sim --seed ${seed} --scenario ${words}`;
  return {
    scenario,
    yaml,
    seed,
    text: formatAdvice(advice`seed ${seed} fails in the same way: ${repeat}`),
  };
}

async function findSeed(
  yaml: string,
  bug: string | null,
  timeMs: number,
): Promise<{ readonly seed: number | null; readonly tried: number }> {
  const simulate = simulatorWith(bug);
  const scenario = await parseScenario(yaml, 'the recorded run');
  const failsTheCheck = async (seed: string): Promise<boolean> => {
    let passed = 0;
    const { failure } = await simulate(scenario, seed, ({ kind }) => {
      if (kind !== 'title') passed += 1;
    });
    // The seed reproduces the failure only if the last step, the check, is the one that failed.
    return failure?.invariant === 'expectation' && passed === scenario.steps.length - 1;
  };
  const endMs = monotonicMs() + timeMs;
  let tried = 0;
  for await (const fails of runSeeds(consecutiveSeeds(1), failsTheCheck)) {
    tried += 1;
    if (fails) return { seed: tried, tried };
    if (!(monotonicMs() < endMs)) break;
  }
  return { seed: null, tried };
}
