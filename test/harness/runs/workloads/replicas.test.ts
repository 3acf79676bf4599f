// Replicas are compared after a workload.

import { expect, test } from 'vitest';
import type { Cluster } from '../../../../src/cluster/cluster.ts';
import { groupId, logIndex, nodeId } from '../../../../src/core/model/ids.ts';
import type { ReplicaHash } from '../../../../src/core/model/status.ts';
import type { Db, NodeAnswer } from '../../../../src/database/client/api.ts';
import type { EtcdHash } from '../../../../src/database/etcd/statuses.ts';
import { settle } from '../../../../src/harness/runs/workloads/workload.ts';

type Answer = NodeAnswer<readonly ReplicaHash[]>;

/** How the servers of an etcd cluster answer at the same revision. */
function verdictOf(...replicas: readonly Pick<EtcdHash, 'hash' | 'compactedTo'>[]) {
  const answers = replicas.map((each, at): Answer => {
    const state = { group: groupId(1), appliedIndex: logIndex(9), ...each };
    return { node: nodeId(`node${at + 1}`), ok: true, answer: [state], tookMs: 1 };
  });
  const cluster = { paths: {}, nodes: [] as readonly string[] } as Cluster;
  return settle(cluster, { hashes: async () => answers } as unknown as Db, 0);
}

test('etcd servers have different states only if they have compacted the same', async () => {
  const early = logIndex(3);
  const late = logIndex(5);
  const one = { hash: '1', compactedTo: early };
  expect(await verdictOf(one, one)).toMatchObject({ verdict: 'equal' });
  expect(await verdictOf(one, { hash: '2', compactedTo: early })).toMatchObject({
    verdict: 'different',
    difference: expect.stringContaining('node1 has state 1, node2 has 2'),
  });
  expect(await verdictOf(one, { hash: '2', compactedTo: late })).toMatchObject({
    verdict: 'equal',
  });
});
