// The entry point of dist/simulator.cjs, a separate bundle of the simulator into which a deliberate bug can
// be patched (cluster/processes/known-bugs.ts). The bundle has its own copies of all classes, so
// only plain data goes in and out.

import type { PassageListener } from '../../timeline/passage.ts';
import type { Scenario } from '../../verification/scenarios/scenario.ts';
import type { Outcome } from './outcome.ts';
import { scriptOf, simulateScript } from './simulated-system.ts';

/**
 * Runs the scenario without the invariants, which would end the run before a client could observe the bug.
 */
export function simulateScenario(
  scenario: Scenario,
  seed: string,
  emit: PassageListener,
): Promise<Outcome> {
  return simulateScript({ ...scriptOf(scenario), skipsInvariants: true }, seed, emit);
}
