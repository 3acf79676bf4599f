// A PBFT node answers when everything is stored on which the response depends.

import { expect, test } from 'vitest';
import { connectionId, nodeId } from '../../../src/core/model/ids.ts';
import type { PbftNode } from '../../../src/core/pbft-node.ts';
import { names, newNode, writeIssued } from './nodes.ts';

/** Delivers everything until all nodes are quiet. Returns the responses of the first one. */
function run(nodes: readonly PbftNode[], isDiskStopped: () => boolean): unknown[] {
  const answers: unknown[] = [];
  while (nodes.some((node) => node.hasOutput)) {
    nodes.forEach((node, at) => {
      const { state, messages, replies } = node.takeReady();
      if (at === 0) answers.push(...replies);
      for (const { to, message } of messages)
        nodes[names.indexOf(to)]?.step({ kind: 'message', from: names[at] ?? to, message });
      if (state !== null && (at > 0 || !isDiskStopped()))
        node.step({ kind: 'state-saved', number: state.number, synced: true });
    });
  }
  return answers;
}

test('A write is answered when the proof that it was committed is stored', () => {
  const nodes = names.map(newNode);
  const connection = connectionId('c');
  const request = writeIssued(0);
  for (const node of nodes) node.step({ kind: 'request', connection, request });
  const [primary] = nodes;
  let saved = 0;
  // The batch itself is stored before the primary sends it.
  const answers = run(nodes, () => ++saved > 1);
  expect(primary?.view()).toMatchObject({ primary: nodeId('a'), executed: 1 });
  expect(answers).toEqual([]);
  primary?.step({ kind: 'state-saved', number: 2, synced: true });
  expect(run(nodes, () => false)).toHaveLength(1);
});

test('A request that a client may not send is not ordered for another node either', () => {
  const node = newNode(nodeId('a'));
  const relay = { kind: 'relay', request: writeIssued(0, 'one') } as const;
  node.step({ kind: 'message', from: nodeId('b'), message: { kind: 'pbft', message: relay } });
  expect(node.view().waiting).toBe(0);
});

test('A node with a full heap refuses a put, but does not claim that no other node orders it', () => {
  const node = newNode(nodeId('a'));
  node.step({ kind: 'memory', pressure: 'full' });
  node.step({ kind: 'request', connection: connectionId('c'), request: writeIssued(0) });
  const refusal = { reason: 'memory-full', effect: 'unknown' };
  expect(node.takeReady().replies).toMatchObject([{ reply: { result: { refusal } } }]);
  expect([node.view().waiting, node.status().isFull]).toEqual([0, true]);
});
