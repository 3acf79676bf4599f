// Reads the active faults and the state of the processes, so that errors and hints can say what is wrong
// with a cluster (database/faults/diagnosis.ts).

import { can } from '../../database/client/capabilities.ts';
import { type ClusterFacts, type ProcessState, symptomOf } from '../../database/faults/blame.ts';
import { diagnose, healAdvice, inOrder, nodeSteps } from '../../database/faults/diagnosis.ts';
import { readDiskLoss } from '../../database/faults/lost-disks.ts';
import { type Advice, advice, DsysError, dsys } from '../../foundation/errors.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { type Cluster, kindOf, readCluster } from '../cluster.ts';
import { readExitRecord, readPidRecord, recordedProcess } from '../processes/processes.ts';
import { upstreamOf } from '../services/layout.ts';
import { faultsIfReadable } from './faults.ts';

export function clusterFacts(cluster: Cluster): ClusterFacts {
  return {
    faults: faultsIfReadable(cluster),
    nodes: new Map(cluster.nodes.map((node) => [node, processStateOf(cluster, node)])),
    diskLoss: readDiskLoss(cluster.paths, cluster.file),
    // Hints for a cluster of `dsys run` must include its name, because `dsys run` does not make it the
    // default cluster.
    name: cluster.file.servers && cluster.paths.name,
  };
}

function processStateOf(cluster: Cluster, node: string): ProcessState {
  // Report external servers as running, so that no hint suggests starting what dsys cannot start.
  if (!can(kindOf(cluster), 'processes') || upstreamOf(cluster, node) !== null) return 'running';
  const paths = nodePaths(cluster.paths, node);
  const record = readPidRecord(paths);
  const condition = record === null ? 'gone' : recordedProcess(record).condition;
  if (condition !== 'gone') return condition;
  const exit = readExitRecord(paths);
  const code = exit?.pid === record?.pid ? exit?.code : null;
  if (code === 'member-removed') return 'removed';
  return code === 'disk-full' ? code : 'stopped';
}

/**
 * Adds a hint to the error that fits the cluster's current state. Rereads cluster.json, because members may
 * have changed.
 */
export function diagnosed({ paths }: Pick<Cluster, 'paths'>, cause: unknown): unknown {
  try {
    return diagnose(cause, () => clusterFacts(readCluster(paths)));
  } catch (unreadable) {
    // If cluster.json is gone or damaged, return the original error without a hint instead of hiding it.
    if (unreadable instanceof DsysError) return cause;
    throw unreadable;
  }
}

/** The error's hint for a command without --consistency and --timeout, which the client may suggest. */
export function adviceWithoutFlags(cluster: Cluster, error: DsysError): Advice {
  if (error.libraryWording.hint === undefined || symptomOf(error) === null) return error.advice;
  return repairAdvice(cluster);
}

/** The commands that end the faults and bring back the nodes. */
export function repairAdvice(cluster: Cluster): Advice {
  const facts = clusterFacts(cluster);
  const ids = facts.faults.map(({ id }) => id);
  const steps = [...(ids.length === 0 ? [] : [healAdvice(ids, facts)]), ...nodeSteps(facts)];
  return steps.length === 0 ? advice`see ${dsys`status`}` : inOrder(steps);
}

export async function withDiagnosis<Result>(
  cluster: Pick<Cluster, 'paths'>,
  work: () => Promise<Result>,
): Promise<Result> {
  try {
    return await work();
  } catch (cause) {
    throw diagnosed(cluster, cause);
  }
}
