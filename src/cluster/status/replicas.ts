// Asks every node what it holds of a key. No node needs another for that, so it also works during a split.

import type { ReplicaState } from '../../core/model/replica-view.ts';
import type { Db, NodeAnswer } from '../../database/client/api.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import type { NodeState } from '../../database/status/reachability.ts';
import { groupOfKey } from '../../foundation/wire/key-hash.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { surveyCluster } from './probe.ts';

export type ReplicaReport = { readonly node: string; readonly state: NodeState } & (
  | ({ readonly responded: true } & ReplicaState)
  /** `error` says why a running node did not respond. It is null if the node's state explains it. */
  | { readonly responded: false; readonly value: null; readonly error: string | null }
);

export interface ReplicasReport {
  readonly key: string;
  readonly partition: number;
  readonly replicas: readonly ReplicaReport[];
}

type Answer = NodeAnswer<ReplicaState | null>;

/** The timeout of a second attempt, for running nodes that were slow to respond on a busy machine. */
const retryMs = 1500;

export function readReplicas(
  cluster: Cluster,
  key: string,
  timeoutMs = retryMs,
): Promise<ReplicasReport> {
  expectCapability(kindOf(cluster), 'store');
  return withConnection(cluster, (db) => askReplicas(cluster, db, key, timeoutMs));
}

async function askReplicas(
  cluster: Cluster,
  db: Db,
  key: string,
  timeoutMs: number,
): Promise<ReplicasReport> {
  const [first, { nodes, consensus }] = await Promise.all([
    db.replicas(key),
    surveyCluster(cluster, db),
  ]);
  const isLate = ({ node, ok }: Answer): boolean =>
    !ok && nodes.some(({ name, state }) => name === node && isRunning(state));
  const answers = first.some(isLate) ? await db.replicas(key, { timeoutMs }) : first;
  const partition = groupOfKey(key, cluster.file.settings.partitions);
  const owners = consensus.partitions.find(({ id }) => id === partition)?.replicas ?? [];
  const replicas = nodes.flatMap(({ name: node, state }): ReplicaReport[] => {
    const answer = answers.find((each) => each.node === node);
    if (answer?.ok)
      return answer.answer === null ? [] : [{ node, state, responded: true, ...answer.answer }];
    // If no node says where the partition is, any of them may have a replica.
    if (owners.length > 0 && !owners.some((owner) => owner === node)) return [];
    const error = answer !== undefined && isRunning(state) ? answer.error.message : null;
    return [{ node, state, responded: false, value: null, error }];
  });
  return { key, partition, replicas };
}

function isRunning(state: NodeState): boolean {
  return state === 'up' || state === 'suspect';
}
