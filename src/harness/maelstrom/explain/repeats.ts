// Finds the messages that nodes send again and again. In a program that is stuck, one of them is usually a
// request that is always rejected, or that rejection.

import type { MessageEvent } from '../../../database/events/node-events.ts';
import { shortened } from '../../../foundation/phrases.ts';
import { listOf, messageText } from '../../../timeline/format-event.ts';

export interface Repeat {
  /** The most recent of the repeated messages. */
  readonly last: MessageEvent;
  readonly sentence: string;
}

const repeatsMin = 3;
const shownMax = 4;
const textLengthMax = 120;

/**
 * Finds repeated messages, most frequent first. Messages that differ only in numbers, such as a term, count
 * as the same.
 */
export function findRepeats(messages: readonly MessageEvent[]): readonly Repeat[] {
  const groups = Map.groupBy(messages, (message) => {
    const shape = shortened(messageText(message).replaceAll(/\d+/g, '0'), textLengthMax / 2);
    return JSON.stringify([message.from, shape, message.program?.isLost]);
  });
  return [...groups.values()]
    .filter((group) => group.length >= repeatsMin * new Set(group.map(({ node }) => node)).size)
    .sort((a, b) => b.length - a.length)
    .slice(0, shownMax)
    .flatMap((group) => group.slice(-1).map((last) => ({ last, sentence: describe(group, last) })));
}

function describe(group: readonly MessageEvent[], last: MessageEvent): string {
  const text = messageText(last);
  const receivers = listOf([...new Set(group.map(({ node }) => node))].sort());
  const remarks = [
    `${group.length} times`,
    ...(group.every((each) => messageText(each) === text) ? [] : ['with changing values']),
    ...(last.program?.isLost ? ['all lost'] : []),
  ];
  const what = shortened(text, textLengthMax);
  return `${last.from} keeps sending to ${receivers} (${remarks.join(', ')}): ${what}`;
}
