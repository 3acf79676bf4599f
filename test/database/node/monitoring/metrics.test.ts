// Metrics in the text format of Prometheus.

import { expect, test } from 'vitest';
import { connectionId } from '../../../../src/core/model/ids.ts';
import type { Operation, Result } from '../../../../src/core/model/operation.ts';
import { timedShare } from '../../../../src/database/events/operations.ts';
import { formatMetrics, metricsOf } from '../../../../src/database/node/monitoring/metrics.ts';
import { monitoredNode } from './monitored-node.ts';

const connection = connectionId('c1');

async function linesOf({ node }: ReturnType<typeof monitoredNode>): Promise<readonly string[]> {
  return (await formatMetrics(metricsOf(node))).text.split('\n');
}

test('requests are counted, and a sample of them is measured in seconds', async () => {
  const monitored = monitoredNode();
  const run = (id: number, operation: Operation, result: Result, ms: number) => {
    const facts = {
      consistency: 'quorum',
      session: null,
      timeoutMs: 1000,
      forward: false,
    } as const;
    monitored.activity.onRequest(connection, { id, operation, ...facts });
    monitored.activity.onReply(ms, connection, { id, result });
  };
  const read = { kind: 'read' } as Result;
  for (let id = 0; id < 2 * timedShare; id++) run(id, { kind: 'get', key: 'a' }, read, 2);
  run(2 * timedShare, { kind: 'watch' } as Operation, { kind: 'changes' } as Result, 9000);
  const lines = await linesOf(monitored);
  expect(lines).toContain(`dsys_requests_total{operation="get"} ${2 * timedShare}`);
  expect(lines).toContain('dsys_requests_total{operation="watch"} 1');
  expect(lines).toContain(`dsys_results_total{result="ok"} ${2 * timedShare + 1}`);
  expect(lines).toContain('dsys_request_duration_seconds_bucket{le="0.001"} 0');
  expect(lines).toContain('dsys_request_duration_seconds_bucket{le="0.0025"} 2');
  expect(lines).toContain('dsys_request_duration_seconds_bucket{le="+Inf"} 2');
  expect(lines).toContain('dsys_request_duration_seconds_sum 0.004');
  expect(lines).toContain('dsys_request_duration_seconds_count 2');
});

test('frames, their sizes and writes of the log are counted', async () => {
  const lines = await linesOf(monitoredNode());
  expect(lines).toContain('dsys_sent_frames_total{to="nodes"} 4');
  expect(lines).toContain('dsys_sent_bytes_total{to="clients"} 80');
  expect(lines).toContain('dsys_log_writes_total 7');
});

test('conflicts can become fewer, so they are a gauge', async () => {
  const lines = await linesOf(monitoredNode());
  expect(lines).toContain('# TYPE dsys_conflicts gauge');
});

test('each group has its own indexes, and a metric without values has no samples', async () => {
  const lines = await linesOf(monitoredNode());
  expect(lines.filter((line) => line.startsWith('dsys_applied_index'))).toEqual([
    'dsys_applied_index{group="control"} 118',
    'dsys_applied_index{group="1"} 118',
    'dsys_applied_index{group="2"} 118',
  ]);
  expect(lines.filter((line) => line.startsWith('dsys_dropped_frames_total'))).toEqual([]);
  expect(lines).toContain('# TYPE dsys_dropped_frames_total counter');
});
