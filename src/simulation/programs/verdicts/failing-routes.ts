// Finds a route that cannot work in the simulation. A test that tolerates failed requests because of the
// faults would otherwise pass without having tested it.

import { isServerError } from '../../../verification/protocols/http.ts';
import type { Step } from '../../../verification/trace/steps.ts';
import type { UsageProblem } from '../execution/services/service.ts';
import { adviseOnUnknownHost } from '../program-options.ts';

/**
 * Reads the steps of the run without faults. A route counts if each of the test's requests to it got a status
 * of 500 or above, after a program had met an SQL error or an unknown host.
 */
export function findFailingRoutes(steps: readonly Step[]): readonly UsageProblem[] {
  /** Null once a request to the route has ended otherwise. */
  const routes = new Map<string, UsageProblem | null>();
  /** The first cause since the latest request to each route. */
  const causes = new Map<string, UsageProblem | null>();
  for (const step of steps) {
    const cause = findCause(step);
    if (cause !== null) for (const [route, known] of causes) causes.set(route, known ?? cause);
    if (step.who !== 'test' || step.event.kind !== 'message') continue;
    const { message } = step.event;
    if (message.route === undefined) continue;
    const route = `${message.route} to ${message.peer}`;
    if (message.role === 'request') causes.set(route, null);
    else if (routes.get(route) !== null)
      routes.set(route, (isServerError(message) && causes.get(route)) || null);
  }
  return [...routes].flatMap(([route, cause]) =>
    cause === null
      ? []
      : {
          message: `every ${route} fails, even without faults: ${cause.message}`,
          hint: `${cause.hint}; if this is intended, test it apart with faults: []`,
        },
  );
}

function findCause({ who, event }: Step): UsageProblem | null {
  if (who === 'test') return null;
  if (event.kind === 'message' && event.message.error !== undefined)
    return {
      message: `${who} gets ${event.message.error.text}`,
      hint: 'correct the request, the statement or the setup of postgres',
    };
  if (event.kind !== 'network-failure' || event.failure.during !== 'lookup') return null;
  return {
    message: `${who} cannot find the host ${event.failure.peer}`,
    hint: adviseOnUnknownHost(event.failure.peer),
  };
}
