// A write from the far future would make all later ones look old. A PBFT node refuses it, whoever sends it.

import { expect, test } from 'vitest';
import { connectionId, nodeId } from '../../../src/core/model/ids.ts';
import { newNode, writeIssued } from './nodes.ts';

const self = nodeId('a');
const peer = nodeId('b');

test.each([
  [1, true],
  [45, false],
])('A client whose clock is %i days ahead can write: %s', (days, isAccepted) => {
  const node = newNode(self);
  node.step({ kind: 'request', connection: connectionId('c'), request: writeIssued(days) });
  const refused = expect.objectContaining({ reason: 'clock-ahead', effect: 'none' });
  const replies = node.takeReady().replies.map(({ reply }) => reply.result);
  expect(replies).toEqual(isAccepted ? [] : [{ kind: 'refused', refusal: refused }]);
});

test.each([
  [45, 'accepted, because its clock may differ', 1],
  [75, 'refused', 0],
])('A write that is %i days ahead and comes from another node is %s', (days, _, waiting) => {
  const node = newNode(self);
  const relay = { kind: 'relay', request: writeIssued(days) } as const;
  node.step({ kind: 'message', from: peer, message: { kind: 'pbft', message: relay } });
  expect(node.view().waiting).toBe(waiting);
});
