// A node that is cut off may know the new replicas of a partition, but not yet their addresses.

import { expect, it } from 'vitest';
import {
  ConnectionPool,
  Discovery,
} from '../../../../src/database/client/dispatch/connection-pool.ts';
import { RoutingTable } from '../../../../src/database/client/dispatch/routing.ts';
import { node1, node2, node3 } from '../../../simulation/cluster/plans.ts';

it('a client that knows only a node that is cut off finds the other replicas in cluster.json', () => {
  const replicas = [node1, node2, node3];
  const listed = replicas.map((node) => ({ node, address: `tcp://${node}`, publicKey: node }));
  const platform = { nowMs: () => 0 };
  const pool = new ConnectionPool({ platform, nodes: listed.slice(0, 1) } as never, {} as never);
  const routing = new RoutingTable({ nodes: [node1], partitions: 1 });
  const discovery = new Discovery({ platform, pool, routing, readNodes: () => listed } as never);
  expect(discovery.findNewerNodes(replicas, [node1])).toBe(true);
  expect(pool.nodes).toEqual(replicas);
  expect(discovery.findNewerNodes(replicas, [node1])).toBe(false);
});
