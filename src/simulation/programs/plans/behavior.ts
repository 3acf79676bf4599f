// What a run has done, in terms that are coarse enough to compare runs: the points that it has reached, the
// errors that its programs have seen, and what they have logged. A fault is worth following if it leads to
// behavior that the run without faults does not have.

import type { Step } from '../../../verification/trace/steps.ts';

const textLengthMax = 48;

/** Returns the behavior that a step shows, or null if it is an ordinary one or is itself a fault. */
export function behaviorOf({ who, event }: Step): string | null {
  switch (event.kind) {
    case 'network-failure':
      return `${who}: ${event.request?.name ?? event.failure.during} fails`;
    case 'message': {
      const { role, name, text, result = '', error } = event.message;
      // Other protocols have no names for their messages, so only the words in them tell them apart.
      if (role === 'data') return `${who} sends ${withoutValues(text)}`;
      // The status of an HTTP response, or the code of an error from Redis.
      const code = error?.code ?? /^([1-5]\d\d$|[A-Z]{3,}(?= ))/.exec(result)?.[0];
      return code === undefined ? null : `${who}: ${name} returns ${code}`;
    }
    case 'call':
      return event.result.kind === 'error'
        ? `${who}: ${event.call.method} fails with ${event.result.code}`
        : null;
    case 'file':
      return event.errorCode === null ? null : `${who}: ${event.operation.method} fails`;
    case 'log':
      return `${who} logs ${withoutValues(event.line)}`;
    case 'data-loss':
      return `${who}: ${event.loss.kind} data`;
    case 'lock-wait':
    case 'restart':
    case 'exit':
      return `${who}: ${event.kind}`;
    default:
      return null;
  }
}

/** Keeps only ordinary words. Those with digits or in mixed case are mostly times, counts and ids. */
function withoutValues(text: string): string {
  const words = text.slice(0, 4 * textLengthMax).match(/\b[A-Z]?[a-z]{2,}\b(?![-…])/g) ?? [];
  return words.join(' ').slice(0, textLengthMax);
}
