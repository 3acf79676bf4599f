// The requests of a recorded test with their responses, and the one at which a failure to serve began.

import type { MessageEvent } from '../../../database/events/node-events.ts';
import type { Operation } from '../../../verification/checkers/history/history.ts';
import type { Outage } from '../failed-check.ts';
import { isRead } from '../program-client.ts';
import { usher } from '../program-system.ts';
import { errors, isClient } from '../protocol.ts';

export interface Exchange {
  readonly request: MessageEvent;
  readonly response: MessageEvent | undefined;
  /** `unanswered` includes a response that came after the client had given up. */
  readonly outcome: 'served' | 'refused' | 'unanswered';
}

/** Pairs the requests with their responses, in request order. `operations` are those of the history. */
export function findExchanges(
  messages: readonly MessageEvent[],
  operations: readonly Operation[],
): readonly Exchange[] {
  const responses = new Map<number | undefined, MessageEvent>();
  for (const each of messages.toReversed())
    if (isClient(each.node)) responses.set(each.program?.request, each);
  // A client gets a new name after it gives up on a request. So the request that it gave up on is the last
  // one sent under the old name.
  const gaveUp = new Set(
    operations.filter(({ outcome }) => outcome === 'unknown').map(({ client }) => `c${client}`),
  );
  const lastRequests = new Map(messages.map((each) => [each.from, each]));
  return messages
    .filter(({ from }) => isClient(from) && from !== usher)
    .map((request) => {
      const response = responses.get(request.program?.request);
      const isGivenUp = gaveUp.has(request.from) && lastRequests.get(request.from) === request;
      return { request, response, outcome: outcomeOf(request, response, isGivenUp) };
    });
}

function outcomeOf(
  request: MessageEvent,
  response: MessageEvent | undefined,
  isGivenUp: boolean,
): Exchange['outcome'] {
  if (response === undefined) return 'unanswered';
  const code = Number(/"code":(\d+)/.exec(response.program?.fields ?? '')?.[1]);
  const tellsValue =
    ['read', 'cas'].includes(request.what) &&
    (code === errors.missingKey || code === errors.otherValue);
  if (response.what === 'error' && !tellsValue) return 'refused';
  return isGivenUp ? 'unanswered' : 'served';
}

/**
 * Returns the first unanswered request, or else the first refused one. Refusals say less, because a
 * follower may refuse everything.
 */
export function firstFailure(exchanges: readonly Exchange[]): Exchange | undefined {
  return (
    exchanges.find(({ outcome }) => outcome === 'unanswered') ??
    exchanges.find(({ outcome }) => outcome === 'refused')
  );
}

export function readsAt(
  exchanges: readonly Exchange[],
  nodes: readonly string[],
): readonly Exchange[] {
  const isReadOrTxn = (type: string) => type === 'txn' || isRead({ type });
  return exchanges.filter(
    ({ request }) => nodes.includes(request.node) && isReadOrTxn(request.what),
  );
}

/**
 * Returns the write requests that would have ended the outage if they had succeeded. For a node that stopped
 * responding before the outage began, this includes all writes since its last response.
 */
export function writesDuring(
  exchanges: readonly Exchange[],
  { fromMs, atMs, excused }: Outage,
): readonly Exchange[] {
  const past = exchanges.filter(({ request: { t, node } }) => t <= atMs && node !== excused);
  const answered = past.filter(({ outcome }) => outcome !== 'unanswered');
  const lastAnswers = new Map(answered.map(({ request }) => [request.node, request.t]));
  return past.filter(
    ({ request: { t, node, what } }) =>
      t > Math.min(fromMs, lastAnswers.get(node) ?? fromMs) && !isRead({ type: what }),
  );
}

/**
 * Returns the failures from which the run never recovered, leaving out temporary ones during faults. A
 * healthy follower may refuse requests until the end, so such refusals count only if `isUnresponsive` is
 * true.
 */
export function lastingFailures(
  exchanges: readonly Exchange[],
  isUnresponsive: boolean,
): readonly Exchange[] {
  const served = exchanges.filter(({ outcome }) => outcome === 'served');
  const answered = exchanges.filter(({ outcome }) => outcome !== 'unanswered');
  const types = new Set(served.map(({ request }) => request.what));
  const afterLastAtItsNode = (good: readonly Exchange[]) => {
    const last = new Map(good.map(({ request }) => [request.node, request.t]));
    return exchanges.filter(({ request }) => request.t > (last.get(request.node) ?? -1));
  };
  const afterLastSuccess = exchanges.filter(
    ({ request }) => request.t > (served.at(-1)?.request.t ?? -1),
  );
  const candidates = [
    afterLastAtItsNode(answered),
    exchanges.filter(({ request }) => !types.has(request.what)),
    ...(isUnresponsive ? [afterLastSuccess, afterLastAtItsNode(served)] : []),
  ];
  return candidates.find((failures) => failures.length > 0) ?? [];
}
