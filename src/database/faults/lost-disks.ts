// Finds the nodes that cannot start because their data is gone or damaged, and says how to go on. Such a node
// can be replaced while its groups have a majority. Otherwise the data must be rescued into a new cluster.

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type ConsensusName, quorumOf } from '../../core/model/configuration.ts';
import { byNumber } from '../../core/model/ids.ts';
import { readJsonObjectIfAny } from '../../foundation/atomic-files.ts';
import { type Advice, advice, dsys } from '../../foundation/errors.ts';
import { type ClusterPaths, type NodePaths, nodePaths } from '../../foundation/home/home.ts';
import type { ClusterFile } from '../../foundation/wire/cluster-file.ts';

/** A cluster that has lost at least one disk. */
export interface DiskLoss {
  /** The nodes that cannot start with their disks. */
  readonly lost: readonly string[];
  /** The nodes that have any data of this cluster, even if it is damaged. */
  readonly readable: readonly string[];
  readonly algorithm: ConsensusName;
  /** Only if the nodes are etcd servers. */
  readonly engine?: 'etcd';
  readonly members: readonly string[];
  readonly replicationFactor: number;
}

const refusals = ['storage-wiped', 'storage-corrupt', 'storage-foreign', 'storage-restored'];

export const earlierSnapshotAdvice = advice`restore an earlier snapshot; ${dsys`snapshot ls`} lists them`;

/** Null if no disk is lost. Damage is only known once the node has refused to start. */
export function readDiskLoss(paths: ClusterPaths, file: ClusterFile): DiskLoss | null {
  if (file.etcd?.isAttached || file.servers !== undefined) return null;
  const members = file.members.map(({ node }) => node).sort(byNumber);
  const isLost = file.etcd ? hasLostEtcdData : hasLostData;
  const lost = members.filter((node) => isLost(nodePaths(paths, node)));
  if (lost.length === 0) return null;
  const algorithm = file.birth.pbft === undefined ? 'raft' : 'pbft';
  const { replicationFactor } = file.settings;
  const readable = readableDisks(paths, file);
  const loss: DiskLoss = { lost, readable, algorithm, members, replicationFactor };
  return file.etcd ? { ...loss, engine: 'etcd' } : loss;
}

function hasLostData(paths: NodePaths): boolean {
  return !existsSync(paths.identity) || readRefusal(paths) === 'current';
}

/** Null unless the node has refused its disk. That is `outdated` if files were put back since. */
export function readRefusal({
  identity,
  wal,
  state,
  exit,
}: NodePaths): 'current' | 'outdated' | null {
  if (!refusals.includes(String(readJsonObjectIfAny(exit)?.code))) return null;
  const stat = (path: string) => statSync(path, { throwIfNoEntry: false });
  const changedAt = Math.max(...[identity, wal, state].map((path) => stat(path)?.ctimeMs ?? 0));
  return changedAt > (stat(exit)?.mtimeMs ?? 0) ? 'outdated' : 'current';
}

/** Where etcd keeps its log and its state. dsys creates it before it records the server's first pid. */
export function etcdMemberDirectory({ root }: NodePaths): string {
  return join(root, 'etcd', 'member');
}

export function hasLostEtcdData(paths: NodePaths): boolean {
  const isNew = existsSync(paths.identity) && !existsSync(paths.pid);
  return !isNew && !existsSync(etcdMemberDirectory(paths));
}

export function readableDisks(paths: ClusterPaths, { members, clusterId }: ClusterFile): string[] {
  const names = members.map(({ node }) => node).sort(byNumber);
  return names.filter((node) => {
    const files = nodePaths(paths, node);
    const data = [files.wal, files.state, etcdMemberDirectory(files)];
    const owner = readJsonObjectIfAny(files.identity)?.clusterId ?? clusterId;
    return owner === clusterId && data.some(existsSync);
  });
}

/** True if these voters can never form a quorum again. */
export function hasLostQuorum({ lost, algorithm }: DiskLoss, voters: readonly string[]): boolean {
  const left = voters.filter((node) => !lost.includes(node));
  return left.length < quorumOf(algorithm, voters.length);
}

/** True if a group that had replicas on all the lost disks has no quorum. */
export function mayHaveLostQuorum(loss: DiskLoss): boolean {
  const replicas = Math.min(loss.replicationFactor, loss.members.length);
  return replicas - loss.lost.length < quorumOf(loss.algorithm, replicas);
}

/**
 * The hint for a failure after so many disks were lost that a group may have no quorum, or else null.
 * `voters` are those of the group that has failed, if they are known.
 */
export function lostQuorumAdvice(loss: DiskLoss, voters: readonly string[] | null): Advice | null {
  if (hasLostQuorum(loss, loss.members) || (voters && hasLostQuorum(loss, voters)))
    return rescueAdvice(loss);
  if (!mayHaveLostQuorum(loss)) return null;
  return [
    advice`${lostText(loss)}; ${dsys`status`} shows whether the cluster can be repaired; `,
    advice`if not, ${saveAdvice(loss)}`,
  ];
}

export function rescueAdvice(loss: DiskLoss): Advice {
  const result = hasLostQuorum(loss, loss.members)
    ? 'no quorum'
    : 'some partitions without a quorum';
  return advice`${lostText(loss)}, which leaves ${result}; ${saveAdvice(loss)}`;
}

/** A node whose directory was deleted goes on with its open files, so an ordinary snapshot works. */
export function lastSnapshotAdvice(loss: DiskLoss): Advice {
  return advice`${lostText(loss)}; save the data before they stop: ${dsys`snapshot save rescued`}`;
}

export function canReplaceNodes({ algorithm, engine }: DiskLoss): boolean {
  return algorithm === 'raft' && engine === undefined;
}

/** The steps for a cluster that still has its quorums. */
export function replacementSteps(loss: DiskLoss): Advice[] {
  if (canReplaceNodes(loss))
    return loss.lost.map(
      (node) => advice`${node} has lost its disk; give it a new one: ${dsys`replace ${node}`}`,
    );
  const save = advice`save the data for a new cluster: ${dsys`snapshot save rescued`}`;
  const why = loss.engine ? 'dsys cannot replace an etcd server' : 'PBFT cannot replace a node';
  return [advice`${lostText(loss)}, and ${why}; ${save}`];
}

function saveAdvice({ readable, algorithm, engine }: DiskLoss): Advice {
  if (readable.length === 0 || algorithm === 'pbft') return earlierSnapshotAdvice;
  if (engine === 'etcd') {
    const data = `the data of ${readable.join(' or ')}`;
    return `start etcd with --force-new-cluster on a copy of ${data} (docs/guide/recovery.md)`;
  }
  return advice`rescue the data: ${dsys`snapshot save rescued --from ${readable.join(',')}`}`;
}

function lostText({ lost }: DiskLoss): string {
  return `${lost.join(', ')} ${lost.length === 1 ? 'has lost its disk' : 'have lost their disks'}`;
}
