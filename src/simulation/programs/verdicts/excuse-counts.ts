// Describes how a process ended, and how many errors were excused in a search that passed.

import { inspect, stripVTControlCharacters } from 'node:util';
import { DsysError } from '../../../foundation/errors.ts';
import { shortened } from '../../../timeline/program-events.ts';
import { locationIn } from '../../runtime/source-locations.ts';
import { withoutNumbers } from '../../search/search.ts';
import type { Step } from '../../trace/steps.ts';
import type { FaultName, SimulateResult } from '../types.ts';

/** A crash or exit of a process that was caused by a fault. */
export interface Excuse {
  readonly program: string;
  readonly message: string;
  readonly fault: FaultName;
}

interface End {
  readonly error: unknown;
  /** The exit code, or null if the process ended with an uncaught error. */
  readonly exitCode: number | null;
  readonly isCheckAfterFault?: boolean;
}

interface Description {
  readonly ending: { why: string; symptom: string; cause?: unknown; note?: string };
  readonly step: Omit<Step, 't'> & { readonly event: { kind: 'failure'; message: string } };
}

const checkNote =
  'If this error only reports the fault, give it the original error as its `cause`.';

export function describeEnd(who: string, { error, exitCode, isCheckAfterFault }: End): Description {
  const exit = exitCode === null ? null : `${who} has exited with code ${exitCode}`;
  if (exit !== null && error === undefined)
    return {
      ending: { why: exit, symptom: 'exits' },
      step: { who, event: { kind: 'failure', message: exit } },
    };
  const { message = inspect(error), stack = '', cause } = Object(error) as Partial<Error>;
  const text = stripVTControlCharacters(String(message));
  const why = exit === null ? text : `${exit}: ${text}`;
  const location = locationIn(String(stack));
  // Add the message of the cause, because `fetch failed` alone explains nothing.
  const reason: unknown = Object(cause).message;
  const told = typeof reason === 'string' && reason !== text ? `${why}: ${reason}` : why;
  const symptom = error instanceof DsysError ? error.code : (location ?? withoutNumbers(why));
  return {
    ending: { why, symptom, cause: error, ...(isCheckAfterFault && { note: checkNote }) },
    step: { who, event: { kind: 'failure', message: told }, location },
  };
}

/** The excuses of all runs of a search. */
export class ExcuseCounts {
  excusedCrashes = 0;
  /** The excuses, grouped by program and by message with its numbers removed. */
  readonly #groups = new Map<string, { first: Excuse; faults: Set<FaultName>; count: number }>();

  add(excuses: readonly Excuse[]): void {
    for (const excuse of excuses) {
      const key = `${excuse.program} ${withoutNumbers(excuse.message)}`;
      const group = this.#groups.get(key) ?? { first: excuse, faults: new Set(), count: 0 };
      this.#groups.set(key, group);
      group.faults.add(excuse.fault);
      group.count += 1;
      this.excusedCrashes += Number(excuse.program !== 'test');
    }
  }

  get mostCommonCause(): string | null {
    const [group] = [...this.#groups.values()].sort((a, b) => b.count - a.count);
    if (group === undefined) return null;
    const { program, message } = group.first;
    const faults = [...group.faults].sort().join(', ');
    const text = shortened(message.split('\n')[0]?.replaceAll(/\p{Cc}/gu, ' ') ?? '', 80);
    return `${JSON.stringify(text)} in ${program}, ${group.count} times, after ${faults}`;
  }
}

export function formatPass(
  result: Pick<SimulateResult, 'seeds' | 'undecided' | 'excusedCrashes' | 'mostCommonCause'>,
): string {
  const { seeds, undecided, excusedCrashes, mostCommonCause } = result;
  const crashes = `${excusedCrashes} excused ${excusedCrashes === 1 ? 'crash' : 'crashes'}`;
  const runs = `${undecided} of ${seeds} runs undecided`;
  return `simulate passed with ${runs} and ${crashes}; most common cause: ${mostCommonCause}`;
}
