// Traces of a write, in the form that OpenTelemetry collectors accept.

import { expect, it } from 'vitest';
import type { TimelineEvent } from '../../src/timeline/event.ts';
import { tracesOf } from '../../src/timeline/open-telemetry.ts';

const entry = (t: number, node: string): TimelineEvent => ({
  t,
  kind: 'entry',
  node,
  group: 4,
  index: 7,
  term: 2,
  what: 'put',
  keys: ['k'],
  client: 'me',
  transaction: null,
});

const events: readonly TimelineEvent[] = [
  {
    t: 0,
    kind: 'opening',
    source: 'live',
    cluster: 'lab',
    epochMs: 1_700_000_000_000,
    partitions: 64,
  },
  entry(11, 'node1'),
  entry(12, 'node2'),
  {
    t: 15,
    kind: 'operation',
    node: 'node1',
    client: 'me',
    what: 'put',
    keys: ['k'],
    level: 'quorum',
    ms: 5,
    outcome: 'ok',
    why: null,
    index: 7,
  },
  {
    t: 20,
    kind: 'operation',
    node: 'node2',
    client: 'me',
    what: 'get',
    keys: ['k'],
    level: 'quorum',
    ms: 1,
    outcome: 'failed',
    why: 'unavailable',
    index: null,
  },
];

it('a write is a span with a child for each replica; a failure has an error status', () => {
  const { resourceSpans } = tracesOf(events);
  const spans = resourceSpans.flatMap(({ scopeSpans }) => scopeSpans.flatMap((each) => each.spans));
  const [put, ...replicas] = spans.filter(({ traceId }) => traceId === spans[0]?.traceId);
  expect(put).toMatchObject({
    name: 'put',
    startTimeUnixNano: '1700000000010000000',
    endTimeUnixNano: '1700000000015000000',
  });
  expect(put?.traceId).toMatch(/^[0-9a-f]{32}$/);
  expect(put?.spanId).toMatch(/^[0-9a-f]{16}$/);
  expect(replicas.map(({ parentSpanId }) => parentSpanId)).toEqual([put?.spanId, put?.spanId]);
  expect(spans.find(({ name }) => name === 'get')?.status).toEqual({
    code: 2,
    message: 'failed: unavailable',
  });
  expect(new Set(spans.map(({ spanId }) => spanId)).size).toBe(4);
});
