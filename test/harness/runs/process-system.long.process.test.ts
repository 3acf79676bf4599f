// Which connections make a fault of clients count as bypassed during a workload.

import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { readCluster } from '../../../src/cluster/cluster.ts';
import { ownPorts } from '../../../src/cluster/processes/proxy-process.ts';
import { nodeId } from '../../../src/core/model/ids.ts';
import { clusterPaths } from '../../../src/foundation/home/home.ts';
import { ProcessSystem } from '../../../src/harness/runs/process-system.ts';
import { startCluster } from '../../../src/harness/testing/testing.ts';

const server = `require('net').createServer((c) => c.on('error', () => {}).write('a')).listen({port})`;

test('a direct connection bypasses a fault only if it lasts as long', async () => {
  const started = await startCluster({ command: [process.execPath, '-e', server], nodes: 1 });
  onTestFinished(() => started.stop());
  const cluster = readCluster(clusterPaths('test', started.home));
  const system = new ProcessSystem(cluster);
  const node = nodeId('node1');
  const refuse = { kind: 'clients', node, how: 'refuse', delayMs: 0, first: null } as const;

  const endFirst = await system.inject(refuse);
  const socket = connect(ownPorts(cluster, node).client, '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  await once(socket, 'data');
  await endFirst();
  expect(system.bypass).toBeNull();

  const endSecond = await system.inject(refuse);
  await endSecond();
  expect(system.bypass).toContain('a client to node1');
});
