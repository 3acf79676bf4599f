// When a node that has gone silent gets requests again.

import { expect, it } from 'vitest';
import { nodeId } from '../../../../src/core/model/ids.ts';
import type { Operation } from '../../../../src/core/model/operation.ts';
import type { Attempt } from '../../../../src/database/client/dispatch/call.ts';
import { ConnectionPool } from '../../../../src/database/client/dispatch/connection-pool.ts';
import type { ClientPlatform } from '../../../../src/database/client/platform/platform.ts';
import { encodeReplies } from '../../../../src/foundation/wire/frame.ts';
import { testCluster as clusterId } from '../fake-node.ts';
import { written } from '../responses.ts';

const node = nodeId('node1');
const ignore = () => undefined;

it.each([
  { owed: 'a request', answered: 'a poll', id: 1, expected: 'slow' },
  { owed: 'a request', answered: 'a withdrawn poll', id: 3, expected: 'slow' },
  { owed: 'a request', answered: 'it', id: 2, expected: 'up' },
  { owed: 'only polls', answered: 'one', id: 3, expected: 'up' },
])('a node that owes $owed and answers $answered is $expected', async ({ owed, id, expected }) => {
  let now = 0;
  let events!: Parameters<ClientPlatform['openSocket']>[0]['events'];
  const platform = {
    nowMs: () => now,
    nextTurn: queueMicrotask,
    openSocket: (options: { events: typeof events }) => {
      ({ events } = options);
      return { send: async () => undefined };
    },
  } as unknown as ClientPlatform;
  const nodes = [{ node, address: '', publicKey: '' }];
  const keys = { publicKey: '', secretKey: '' };
  const answers: number[] = [];
  const pool = new ConnectionPool(
    { nodes, keys, clusterId, platform },
    { onUp: ignore, onDown: ignore, onAnswer: ({ request }) => answers.push(request.id) },
  );
  const connection = pool.connection(node);
  events.onUp();
  const [poll, query, withdrawn] = [1, 2, 3].map((each) => {
    const operation: Operation = { kind: 'topology' };
    const request = { id: each, operation, consistency: 'one', session: null, timeoutMs: 2500 };
    return { request, isLongRunning: each !== 2 || owed === 'only polls' } as Attempt;
  }) as [Attempt, Attempt, Attempt];
  for (const attempt of [poll, query, withdrawn]) connection.send(attempt);
  await Promise.resolve();
  expect(query.sent).toBe(true);
  connection.withdraw(query);
  connection.withdraw(withdrawn);
  now = 1000;
  expect(pool.reachabilityOf(node)).toBe('slow');

  events.onFrame(encodeReplies({ clusterId, replies: [{ id, result: written(node) }] }));
  expect(pool.reachabilityOf(node)).toBe(expected);
  expect(answers).toEqual(id === 1 ? [1] : []);
});
