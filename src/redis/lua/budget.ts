// How much work a script may do. The unit is one instruction of Lua, which the interpreter counts itself
// (loop-counter.ts). The work that JavaScript does for a script is charged here, by an estimate. So a script
// is stopped at the same point on every machine and in every run of a simulation.

import { Aborted } from '../resp.ts';

/** A global variable of WebAssembly. */
export interface Counter {
  value: number;
}

/** About one second of work. */
const instructionsMax = 200_000_000;

/** What takes about as long as this many instructions. */
export const costs = { command: 500, error: 500, call: 50, value: 50, byte: 1 / 8 };

/**
 * A command can take far longer than its estimate, such as a union of large sets, and other clients wait
 * meanwhile. So the clock is read now and then too. In a simulation, no time passes while a script runs.
 * The process must also have computed for this long, or a busy machine would stop harmless scripts.
 */
const runMsMax = 1000;
const instructionsPerClockRead = 8000;

/** The budget of the running script. Scripts are synchronous, so a process runs only one at a time. */
const budget = { counter: { value: 0 } as Counter, endsAtMs: 0, endsAtCpuMs: 0, unsettled: 0 };

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

export function startBudget(counter: Counter): void {
  counter.value = instructionsMax;
  Object.assign(budget, { counter, endsAtMs: performance.now() + runMsMax, unsettled: 0 });
  budget.endsAtCpuMs = cpuMs() + runMsMax;
}

/** Charges work to the running script, and throws if it has done too much. */
export function spend(instructions: number): void {
  budget.unsettled += instructions;
  if (budget.unsettled < instructionsPerClockRead) return;
  const left = budget.counter.value - budget.unsettled;
  if (left < 0) throw tooManyInstructions();
  if (performance.now() > budget.endsAtMs && cpuMs() > budget.endsAtCpuMs)
    throw stopped(`ran for more than ${runMsMax} ms`);
  budget.counter.value = left;
  budget.unsettled = 0;
}

/** Charges the conversion of one value. A table can contain another many times, or even itself. */
export function spendOn(value: unknown): void {
  spend(costs.value + (typeof value === 'string' ? costs.byte * value.length : 0));
}

export function tooManyInstructions(): Aborted {
  return stopped(`needed more than ${instructionsMax / 1e6} million instructions`);
}

export function stopped(why: string): Aborted {
  return new Aborted(`ERR the script was stopped because it ${why}: nothing was changed`);
}
