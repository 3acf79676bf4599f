// Restarts the programs that a fault has brought down, as systemd or Kubernetes would. Any other end of a
// process ends the run.

import type { Step } from '../../trace/steps.ts';
import type { ErrorEnding } from './contract.ts';
import type { Cause } from './excuses/event-causes.ts';
import { describeEnd, type ProcessEnd } from './process-end.ts';
import type { RunState } from './run-state.ts';
import type { SimulatedProgram } from './simulated-program.ts';

export const restartMs = 300;
/**
 * How long after the faults programs may keep crashing. One exit can cause the next, but programs that
 * still do this to each other after this time will never recover.
 */
const restartsMs = 30_000;

export class Supervisor {
  readonly #run: RunState;
  /** For each program that has crashed long after the faults, the server that refused it. */
  readonly #waitsFor = new Map<string, string>();

  constructor(run: RunState) {
    this.#run = run;
  }

  /** Returns the ending of the run, or null if it goes on. */
  onEnd(program: SimulatedProgram, end: ProcessEnd): ErrorEnding | null {
    const run = this.#run;
    const { name } = program;
    const { cause, exitCode } = end;
    const { ending, step } = describeEnd(name, end);
    const canRestart = Object.hasOwn(run.settings.programs, name);
    if (run.recovery.isBystander(name)) {
      if (canRestart) program.crash(restartMs, 'crash', createCrashEvent(exitCode));
      return null;
    }
    const isExcused =
      cause !== null && !this.#keepsCrashing(program, cause) && !run.settings.strict;
    if (isExcused) {
      run.excuses.push({ program: name, message: step.event.message, fault: cause.fault });
      run.recovery.onExcused(cause);
    }
    if (!isExcused || !canRestart) {
      run.record(step);
      return { ...ending, isExcused };
    }
    run.history.addDelay(cause.fault, name, restartMs);
    program.crash(restartMs, cause.fault, createCrashEvent(exitCode));
    return null;
  }

  /**
   * A crash long after the faults is excused only if a server that is still recovering refused the
   * connection, and that server is not itself waiting for this program, directly or indirectly.
   */
  #keepsCrashing({ name, startMs }: SimulatedProgram, { resource, closedPort }: Cause): boolean {
    if (startMs <= this.#run.watchdog.faultsUntilMs + restartsMs) return false;
    if (closedPort === undefined || resource === null) return true;
    for (let next: string | undefined = resource; next; next = this.#waitsFor.get(next))
      if (next === name) return true;
    this.#waitsFor.set(name, resource);
    return false;
  }
}

function createCrashEvent(exitCode: number | null): Step['event'] {
  return exitCode === null
    ? { kind: 'crash', isUnhandledError: true }
    : { kind: 'exit', code: exitCode };
}
