// Restarts the programs that a fault has brought down, as systemd or Kubernetes would. Any other end of a
// process ends the run.

import type { Step } from '../../../verification/trace/steps.ts';
import { unsettledAwait } from '../../runtime/process/script-process.ts';
import { seedTuning } from '../../search/tuning.ts';
import type { ErrorEnding } from './contract.ts';
import { isOwnError } from './excuses/bugs.ts';
import type { Cause } from './excuses/event-causes.ts';
import { isExpected } from './expected-errors.ts';
import { describeEnd, type ProcessEnd } from './process-end.ts';
import type { RunState } from './run-state.ts';
import type { SimulatedProgram } from './simulated-program.ts';

/** The delay doubles with each further crash of a program. */
export const restartMs = 300;
const restartMsMax = 5000;
/**
 * How long after the faults programs may keep crashing. One exit can cause the next, but programs that
 * still do this to each other after this time will never recover.
 */
const restartsMs = 30_000;

export class Supervisor {
  readonly #run: RunState;
  readonly #onTooManyCrashes: () => void;
  readonly #crashes = new Map<string, number>();
  /** For each program that has crashed long after the faults, the server that refused it. */
  readonly #waitsFor = new Map<string, string>();

  constructor(run: RunState, onTooManyCrashes: () => void) {
    this.#onTooManyCrashes = onTooManyCrashes;
    this.#run = run;
  }

  /** Returns the ending of the run, or null if it goes on. */
  onEnd(program: SimulatedProgram, end: ProcessEnd): ErrorEnding | null {
    const run = this.#run;
    const { name } = program;
    const { exitCode } = end;
    const { ending, step } = describeEnd(name, end);
    const canRestart = Object.hasOwn(run.settings.programs, name);
    if (run.recovery.isBystander(name)) {
      if (canRestart) program.crash(restartMs, 'crash', createCrashEvent(exitCode));
      return null;
    }
    const cause = this.#findExcuse(name, end, ending);
    const isExcused = cause !== null && !this.#keepsCrashing(program, cause);
    if (isExcused) {
      const { text, thrown } = ending;
      const { message } = step.event;
      const isOwn = isOwnError(end.error);
      const isGuess = run.settings.expectedErrors === null && (end.isConditionalExit || isOwn);
      run.excuses.push({
        program: name,
        message,
        // The program may have copied a code such as ECONNRESET, which would accept other errors too.
        text: isOwn ? { ...text, code: null } : text,
        location: thrown?.location ?? null,
        fault: cause.fault,
        isGuess,
      });
      run.recovery.onExcused(name, cause);
    }
    if (!isExcused || !canRestart) {
      run.record(step);
      return { ...ending, isExcused };
    }
    this.#restart(program, cause, exitCode);
    return null;
  }

  #findExcuse(name: string, { cause, exitCode }: ProcessEnd, { text }: ErrorEnding): Cause | null {
    const { settings, plan, excuses, history, latestFault: fault } = this.#run;
    if (excuses.length === plan.excusesMax) return null;
    if (settings.expectedErrors === null) return cause;
    if (fault === null || exitCode === unsettledAwait) return null;
    // What the test begins after `heal()` is its check that the programs have recovered.
    if (name === 'test' && history.isHealed && cause === null) return null;
    return isExpected(text, settings.expectedErrors) ? (cause ?? { fault, resource: null }) : null;
  }

  #restart(program: SimulatedProgram, { fault }: Cause, exitCode: number | null): void {
    const run = this.#run;
    const { name } = program;
    const crashes = (this.#crashes.get(name) ?? 0) + 1;
    const delayMs = Math.min(restartMs * 2 ** (crashes - 1), restartMsMax);
    this.#crashes.set(name, crashes);
    run.history.addDelay(fault, name, delayMs);
    program.crash(delayMs, fault, createCrashEvent(exitCode));
    const loadsModules = typeof run.settings.programs[name] !== 'function';
    if (loadsModules && crashes === seedTuning.crashesMax) this.#onTooManyCrashes();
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
