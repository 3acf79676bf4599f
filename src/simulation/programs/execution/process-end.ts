// Describes how a process ended: as the ending of a run, and as a step of its trace.

import { inspect, stripVTControlCharacters } from 'node:util';
import type { Step } from '../../../verification/trace/steps.ts';
import { locationIn } from '../../guest/source-locations.ts';
import type { ErrorEnding } from './contract.ts';
import { isFailedAssertion } from './excuses/bugs.ts';
import type { Decision } from './excuses/excuses.ts';

/** An error that nothing has caught, or an exit with a code other than 0. */
export interface ProcessEnd extends Decision {
  /** The exit code, or null for an uncaught error. */
  readonly exitCode: number | null;
}

interface Description {
  readonly ending: ErrorEnding;
  readonly step: Omit<Step, 't'> & { readonly event: { kind: 'failure'; message: string } };
}

export function describeEnd(who: string, end: ProcessEnd): Description {
  const { error, exitCode, isCheckAfterFault = false } = end;
  const common = {
    kind: 'error',
    isExcused: false,
    hasCause: end.cause !== null,
    isCheckAfterFault,
  } as const;
  const exit = exitCode === null ? null : `${who} exited with code ${exitCode}`;
  if (exit !== null && error === undefined)
    return {
      ending: {
        ...common,
        message: exit,
        text: { message: `exit code ${exitCode}`, code: null, isExit: true },
        thrown: null,
      },
      step: { who, event: { kind: 'failure', message: exit } },
    };
  const { message = inspect(error), stack = '', cause } = Object(error) as Partial<Error>;
  const text = stripVTControlCharacters(String(message));
  const code = ['string', 'number'].includes(typeof Object(error).code)
    ? String(Object(error).code)
    : null;
  const why = exit === null ? text : `${exit}: ${text}`;
  const location = locationIn(String(stack));
  // Add the message of the cause, because `fetch failed` alone explains nothing.
  const reason: unknown = Object(cause).message;
  const told = typeof reason === 'string' && reason !== text ? `${why}: ${reason}` : why;
  return {
    ending: {
      ...common,
      message: why,
      text: { message: text, code, isAssertion: isFailedAssertion(error) },
      thrown: { error, location },
    },
    step: { who, event: { kind: 'failure', message: told }, location },
  };
}
