// From a failed `check()` to a seed: saves the run as a scenario, and plays that in the simulator until a
// seed is not linearizable either, or the time is over.

import { advice, dsys } from '../../foundation/errors.ts';
import { runnable } from '../../foundation/invocation.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { saveReplay } from '../../simulation/search/replay-file.ts';
import { parseScenario } from '../../verification/scenarios/scenario.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { bugOf, simulatorWith } from '../cluster/processes/known-bugs.ts';
import { type RecordedRun, scenarioOf } from './scenario-export.ts';

export interface Reproduction {
  /** Its path. */
  readonly scenario: string;
  readonly seed: number | null;
  /** For people. */
  readonly text: string;
}

export async function reproduce(
  cluster: Cluster,
  happened: RecordedRun,
  timeMs: number,
): Promise<Reproduction> {
  const yaml = scenarioOf(happened);
  const scenario = saveReplay(yaml, 'yaml');
  const saved = `the run is saved as the scenario ${scenario}`;
  if (cluster.file.etcd !== undefined || timeMs === 0) return { scenario, seed: null, text: saved };
  const bug = bugOf(cluster.paths);
  const [simulate, parsed] = [simulatorWith(bug), await parseScenario(yaml, scenario)];
  const endMs = monotonicMs() + timeMs;
  for (let seed = 1; ; seed++) {
    let passed = 0;
    const { failure } = await simulate(parsed, String(seed), ({ kind }) => {
      if (kind !== 'title') passed += 1;
    });
    // The check is the last step.
    if (failure?.invariant === 'expectation' && passed === parsed.steps.length - 1) {
      const words = bug === null ? scenario : [scenario, '--bug', bug];
      const repeat = dsys`sim --seed ${seed} --scenario ${words}`;
      return {
        scenario,
        seed,
        text: runnable(advice`seed ${seed} fails in the same way: ${repeat}`),
      };
    }
    if (!(monotonicMs() < endMs))
      return {
        scenario,
        seed: null,
        text: `${saved}; none of ${seed} seeds fails in the same way`,
      };
  }
}
