// The steps that lead from the state of a cluster back to health, in the order in which they work: faults
// and stopped nodes come first, because an unfinished change of the members needs a working cluster.

import type { NodeStatus } from '../../core/model/status.ts';
import type { ProcessState } from '../../database/faults/blame.ts';
import { healAdvice, nodeSteps, onCluster } from '../../database/faults/diagnosis.ts';
import {
  canReplaceNodes,
  type DiskLoss,
  hasLostQuorum,
  lastSnapshotAdvice,
  mayHaveLostQuorum,
  replacementSteps,
  rescueAdvice,
} from '../../database/faults/lost-disks.ts';
import { groupViews } from '../../database/status/group-views.ts';
import { type Advice, advice, dsys } from '../../foundation/errors.ts';
import { protocols, protocolTitles } from '../processes/sidecar.ts';
import type { ClusterReport, ClusterSurvey, NodeReport } from './report.ts';

/** Returns the steps, or none for a healthy cluster. A crash that a restart cannot fix has its own hint. */
export function recoverySteps(report: ClusterSurvey): readonly Advice[] {
  const { cluster, faults, membership, diskLoss } = report;
  if (diskLoss?.needsRescue)
    return [report.data.unavailable > 0 ? rescueAdvice(diskLoss) : lastSnapshotAdvice(diskLoss)];
  const name = cluster.command && cluster.name;
  const nodes = new Map(report.nodes.map((node) => [node.name, processStateOf(node, report)]));
  const ids = faults.map(({ id }) => id);
  const first = [
    ...(ids.length === 0 ? [] : [healAdvice(ids, { name })]),
    ...nodeSteps({ nodes, name }),
  ];
  // After the loss of several disks, only the running nodes can tell whether a replacement will work.
  const canReplace = diskLoss && (first.length === 0 || !mayHaveLostQuorum(diskLoss));
  const steps = [
    ...first,
    ...(canReplace ? replacementSteps(diskLoss) : []),
    ...gatewaySteps(report),
    ...membership.unlisted.map(
      (node) => advice`${node} has not finished joining; continue with: ${dsys`join ${node}`}`,
    ),
    ...membership.departures
      .filter(({ node, how }) => how === 'leaving' && nodes.has(node))
      .map(
        ({ node }) =>
          advice`${node} has not finished leaving; continue with: ${dsys`leave ${node}`}`,
      ),
    ...membership.removed.map(removedAdvice),
  ];
  const isExplained = steps.length > 0 || report.nodes.some(({ crash }) => crash !== null);
  return isExplained ? steps : stepsWhileAllRun(report, name);
}

/** Adds the lost disks to the report, and decides whether the cluster can still be repaired. */
export function withDiskLoss(
  report: ClusterReport,
  loss: DiskLoss | null,
  answers: readonly NodeStatus[],
): ClusterReport {
  if (loss === null) return report;
  const out = [...loss.lost, ...report.membership.removed];
  const haveAllResponded = loss.members.every(
    (member) => out.includes(member) || answers.some(({ node }) => node === member),
  );
  // A node that is down may know newer voters, so until it responds, only the number of members counts.
  const groups = haveAllResponded
    ? groupViews(answers, report.cluster.partitions + 1).map(({ voters }) => voters)
    : [loss.members];
  const needsRescue = groups.some((voters) => hasLostQuorum(loss, voters));
  // A node that refuses its disk suggests `dsys replace`, because it knows nothing of the other nodes.
  const isReplaceable =
    haveAllResponded && !needsRescue && !mayHaveLostQuorum(loss) && canReplaceNodes(loss);
  const nodes = report.nodes.map((node) =>
    isReplaceable || node.crash === null || !out.includes(node.name)
      ? node
      : { ...node, crash: { ...node.crash, hint: '' } },
  );
  return { ...report, nodes, diskLoss: { ...loss, needsRescue } };
}

/** No step is needed if all nodes are down, because `dsys up` starts the gateways too. */
function gatewaySteps(report: ClusterSurvey): readonly Advice[] {
  if (report.nodes.every(({ pid }) => pid === null)) return [];
  return protocols.flatMap((protocol) => {
    const { state, pid } = report[protocol] ?? {};
    if (state !== 'paused' && pid !== null) return [];
    const verb = pid === null ? 'start' : 'resume';
    return [advice`${verb} the ${protocolTitles[protocol]} gateway: ${dsys`${verb} ${protocol}`}`];
  });
}

export function removedAdvice(node: string): Advice {
  return [
    advice`${node} was removed from the cluster; `,
    advice`run ${dsys`replace ${node}`} (adds it again with a new disk) `,
    advice`or ${dsys`leave ${node}`} (takes it off the list)`,
  ];
}

/**
 * Returns the node's state for deciding whether to suggest `dsys resume` or `dsys start`. If neither would
 * help, the node is reported as `running`, so that neither is suggested.
 */
function processStateOf(node: NodeReport, { membership, diskLoss }: ClusterSurvey): ProcessState {
  const { name, state, crash, upstream } = node;
  if (membership.removed.includes(name)) return 'removed';
  if (state === 'paused') return state;
  if (upstream !== undefined || diskLoss?.lost.includes(name)) return 'running';
  const mayStartAgain = crash !== null && (crash.code === null || crash.code === 'disk-full');
  return state === 'stopped' || state === 'killed' || mayStartAgain ? 'stopped' : 'running';
}

function stepsWhileAllRun(report: ClusterSurvey, name: string | undefined): readonly Advice[] {
  const { nodes, data, membership, cluster } = report;
  const silent = nodes.filter(({ state, pid }) => state === 'unreachable' && pid !== null);
  if (silent.length > 0) {
    const restart = dsys`restart ${silent.map((node) => node.name).join(',')}`;
    return [advice`restart what does not respond: ${onCluster(restart, { name })}`];
  }
  const isUnsettled =
    nodes.some(({ state }) => state !== 'up') ||
    data.unavailable + data.underReplicated + membership.departures.length > 0;
  // Suggest nothing for external servers, because dsys cannot know whether they will come back.
  if (!isUnsettled || nodes.some(({ pid }) => pid === null)) return [];
  const wait = dsys`wait --for ${cluster.command ? 'all-up' : 'converged'}`;
  return [advice`all nodes run; wait until they have recovered: ${onCluster(wait, { name })}`];
}
