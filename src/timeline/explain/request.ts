// Explains one request to a program under test. dsys cannot look inside the program, so it shows the
// messages that may have carried the request: a chain from the request to its response, in which each
// message is sent after the previous one arrived.

import type { MessageEvent } from '../../database/events/node-events.ts';
import { clusterStateAt } from '../cluster-state.ts';
import type { TimelineEvent } from '../event.ts';
import { faultText, listOf, messageText } from '../format-event.ts';
import type { Explanation } from './explain.ts';

const stepsMax = 40;
/** How long a request without a response is followed. */
const silenceMs = 1000;

/** The request of the client that was made between `from` and `until`. */
export function explainRequest(
  {
    client,
    from,
    until,
  }: { readonly client: string; readonly from: number; readonly until: number },
  events: readonly TimelineEvent[],
): Explanation {
  const messages = events.filter((event) => event.kind === 'message');
  const request = messages.find(
    (each) => each.from === client && each.t >= from && each.t <= until,
  );
  if (request === undefined) {
    const unseen = 'The request did not reach its node, or messages were no longer recorded.';
    return { sentences: [unseen, ...failureAt(events, from)], steps: [], began: null };
  }
  const later = messages.slice(messages.indexOf(request) + 1);
  const answer = later.find(({ program }) => program?.request === request.program?.request);
  const endMs = answer?.t ?? request.t + silenceMs;
  const between = later.filter(({ t, program }) => t <= endMs && program?.request === undefined);
  const caused = causedBy(request, between);
  const path =
    answer === undefined
      ? caused.filter((each) => each.from === request.node)
      : leadingTo(answer, caused);
  const shown = [request, ...path.slice(0, stepsMax), ...(answer === undefined ? [] : [answer])];
  return {
    sentences: [
      `${client} sent ${messageText(request)} to ${request.node}.`,
      ...outcomeOf(request, answer, path),
      ...failureAt(events, request.t),
      ...(path.length > stepsMax
        ? [`Of ${path.length} messages, the first ${stepsMax} are shown.`]
        : []),
    ],
    steps: shown.map((each) => ({
      t: each.t,
      from: each.from,
      to: each.node,
      text: messageText(each),
      ...(each.program?.isLost && { isLost: true }),
    })),
    began: request.t,
  };
}

const sentAt = ({ t, program }: MessageEvent): number => program?.sentAt ?? t;

/** The messages whose senders could have known of the request when they sent them. */
function causedBy(
  request: MessageEvent,
  messages: readonly MessageEvent[],
): readonly MessageEvent[] {
  const knowsSince = new Map([[request.node, request.t]]);
  return messages.filter((each) => {
    if (sentAt(each) < (knowsSince.get(each.from) ?? Infinity)) return false;
    if (!each.program?.isLost && !knowsSince.has(each.node)) knowsSince.set(each.node, each.t);
    return true;
  });
}

/** The messages that could have influenced the response, directly or through other messages. */
function leadingTo(
  answer: MessageEvent,
  messages: readonly MessageEvent[],
): readonly MessageEvent[] {
  const countsUntil = new Map([[answer.from, answer.t]]);
  const found = messages.toReversed().filter((each) => {
    if (each.program?.isLost || each.t > (countsUntil.get(each.node) ?? -1)) return false;
    countsUntil.set(each.from, Math.max(sentAt(each), countsUntil.get(each.from) ?? 0));
    return true;
  });
  return found.reverse();
}

function outcomeOf(
  request: MessageEvent,
  answer: MessageEvent | undefined,
  path: readonly MessageEvent[],
): readonly string[] {
  if (answer === undefined)
    return [`No response was recorded. The diagram shows what ${request.node} sent next.`];
  const others = [...new Set(path.map(({ from }) => from))].filter((node) => node !== answer.from);
  return [
    `${answer.from} answered ${messageText(answer)} after ${(answer.t - request.t).toFixed(1)} ms.`,
    others.length === 0
      ? 'It answered alone: it had heard from nobody who could know of the request.'
      : `${listOf(others.sort())} can have taken part. Some of the messages may belong to other requests.`,
  ];
}

function failureAt(events: readonly TimelineEvent[], t: number): readonly string[] {
  const { faults, sortedNodes } = clusterStateAt(events, t);
  const down = sortedNodes.filter(({ condition }) => condition !== 'up');
  const all = [
    ...[...faults.values()].map(faultText),
    ...down.map(({ name, condition }) => `${name} was ${condition}`),
  ];
  return all.length === 0 ? [] : [`At that time: ${all.join('; ')}.`];
}
