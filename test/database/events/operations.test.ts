// Which requests of clients a node records as events.

import { expect, it, vi } from 'vitest';
import { connectionId, nodeId } from '../../../src/core/model/ids.ts';
import type { Request } from '../../../src/core/model/operation.ts';
import { Operations, Quota } from '../../../src/database/events/operations.ts';

it('records a request that has the id of one whose client has gone', () => {
  const emit = vi.fn();
  const operations = new Operations({
    node: nodeId('node1'),
    quota: new Quota(),
    now: () => 0,
    emit,
  });
  const request = { id: 1, consistency: 'quorum', operation: { kind: 'get', key: 'a' } } as Request;
  const result = { kind: 'read', value: null, version: null, via: nodeId('node1') } as const;
  operations.onRequest(connectionId('gone'), request);
  operations.onRequest(connectionId('next'), request);
  operations.onReply(1, connectionId('next'), { id: request.id, result });
  expect(emit.mock.calls).toMatchObject([[{ client: 'next', what: 'get', outcome: 'ok' }]]);
});
