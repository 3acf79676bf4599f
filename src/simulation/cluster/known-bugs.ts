// Loads the simulator with one of the deliberate bugs of `--bug`.

import { createRequire } from 'node:module';
import { compileFunction } from 'node:vm';
import { bundleWith, expectBug } from '../../cluster/processes/known-bugs.ts';
import type { simulateScenario } from './scenario-entry.ts';

/** Returns the function that runs scenarios with this bug, or without one if `name` is null. */
export function simulatorWith(name: string | null): typeof simulateScenario {
  if (name !== null) expectBug(name);
  const { filename, text } = bundleWith('simulator', name);
  const module = { exports: {} as { simulateScenario: typeof simulateScenario } };
  const load = compileFunction(text, ['module', 'require', '__filename'], { filename });
  load(module, createRequire(filename), filename);
  return module.exports.simulateScenario;
}
