// The simulator as a program of its own, dist/simulator.cjs, into which a deliberate bug can be put
// (harness/cluster/processes/known-bugs.ts). Only plain data goes in and comes out, because it has its own
// classes.

import type { PassageListener } from '../../timeline/passage.ts';
import type { Scenario } from '../../verification/scenarios/scenario.ts';
import type { Outcome } from './outcome.ts';
import { scriptOf, simulateScript } from './simulated-system.ts';

/** Only the steps check the run. An invariant would end it before a client has seen anything of the bug. */
export function simulateScenario(
  scenario: Scenario,
  seed: string,
  emit: PassageListener,
): Promise<Outcome> {
  return simulateScript({ ...scriptOf(scenario), skipsInvariants: true }, seed, emit);
}
