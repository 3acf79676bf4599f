// Tests which messages of a program are shown as the path of a request.

import { expect, it } from 'vitest';
import type { MessageEvent } from '../../src/database/events/node-events.ts';
import { explainRequest } from '../../src/timeline/explain/request.ts';

/** Sender, receiver, type, and when it was sent and has arrived. */
const messages = [
  'c1 n1 write 10 10',
  'n1 n2 too-early 9 11',
  'n3 n1 unaware 11 12',
  'n1 n2 append 11 13',
  'n1 n3 lost 11 13',
  'n1 n4 too-late 11 14',
  'n2 n1 stored 14 16',
  'n1 c1 write_ok 17 17',
  'n4 n1 stored 15 18',
].map((line): MessageEvent => {
  const [from = '', node = '', what = '', sent, arrived] = line.split(' ');
  const program = {
    sentAt: Number(sent),
    isLost: what === 'lost',
    fields: '{}',
    ...(line.includes('c1') && { request: 7 }),
  };
  const unknown = { group: null, index: null, term: null, transaction: null };
  return { t: Number(arrived), kind: 'message', from, node, what, ...unknown, program };
});

const pathIn = (events: readonly MessageEvent[]) =>
  explainRequest({ client: 'c1', from: 10, until: 20 }, events).steps.map(({ text, isLost }) =>
    isLost ? `lost: ${text}` : text,
  );

it('shows the messages that follow from the request and lead to its response', () => {
  expect(pathIn(messages)).toEqual(['write', 'append', 'stored', 'write_ok']);
});

it('shows what the node has sent if there is no response', () => {
  expect(pathIn(messages.slice(0, 6))).toEqual(['write', 'append', 'lost: lost', 'too-late']);
});
