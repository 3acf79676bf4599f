// `dsys wait` waits for a condition. A cluster has converged when every replica is in place, every write at
// `one` is merged, and all replicas of a group have the same state hash at the same applied index.

import { type Cluster, kindOf, readCluster } from '../../cluster/cluster.ts';
import { withConnection } from '../../cluster/connection.ts';
import { clusterFacts, diagnosed } from '../../cluster/faults/cluster-facts.ts';
import { nodesWithoutClients } from '../../cluster/faults/start-limits.ts';
import { findBlockers } from '../../cluster/membership/blockers.ts';
import { movesOf, unfinishedMoves } from '../../cluster/membership/pending-moves.ts';
import { lagOfLeaderAddress } from '../../cluster/services/leader-address.ts';
import { type Observation, observeCluster } from '../../cluster/status/probe.ts';
import type { NodeReport } from '../../cluster/status/report.ts';
import { growingTimeout, waitUntil } from '../../cluster/wait-until.ts';
import type { Db } from '../../database/client/api.ts';
import { can } from '../../database/client/capabilities.ts';
import { disagreement } from '../../database/client/pbft/reply-quorum.ts';
import { faultsBehind } from '../../database/faults/blame.ts';
import { inOrder, nodeSteps } from '../../database/faults/diagnosis.ts';
import { isDown } from '../../database/status/reachability.ts';
import { advice, DsysError, dsys, ifFlag } from '../../foundation/errors.ts';
import { count } from '../../foundation/phrases.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import { managerOf } from '../node-managers.ts';
import { readStatus } from './status.ts';

export const waitGoals = ['leader', 'all-up', 'converged'] as const;
export type WaitGoal = (typeof waitGoals)[number];

const pollMs = 25;
const queryMsMin = 1500;

interface LeftOut {
  /** The nodes whose replicas were not compared. */
  readonly nodes: readonly Pick<NodeReport, 'name' | 'state'>[];
  /** The number of groups whose moves wait for these nodes. */
  readonly moves: number;
}

/**
 * Rejects with `not-ready` and what is missing. With `mayLeaveOut`, a cluster can converge without the nodes
 * that are down or that a fault hides from clients. The caller must then report `leftOut`.
 */
export async function waitForGoal(
  cluster: Cluster,
  goal: WaitGoal,
  timeoutMs: number,
  { mayLeaveOut = false } = {},
): Promise<{ readonly elapsedMs: number; readonly leftOut: LeftOut | null }> {
  const startedAt = monotonicMs();
  const wait = async (look: (now: Cluster) => Promise<Lack>) => {
    let lack: Lack = { missing: '' };
    const ask = async (): Promise<true | null> => {
      // Reads cluster.json each time, because members may change.
      lack = await look(readCluster(cluster.paths));
      return lack.missing === '' || null;
    };
    if ((await waitUntil({ ask, everyMs: pollMs, timeoutMs })) === null)
      throw diagnosed(cluster, notReached(readCluster(cluster.paths), goal, timeoutMs, lack));
    return { elapsedMs: monotonicMs() - startedAt, leftOut: lack.leftOut ?? null };
  };
  const kind = kindOf(cluster);
  if (goal === 'leader' && !can(kind, 'store')) return wait((now) => missingLeader(now));
  if (goal === 'all-up' && !can(kind, 'store'))
    return wait(async (now) => nodesNotUp((await readStatus(now)).nodes));
  const queryMs = growingTimeout(queryMsMin, timeoutMs);
  return withConnection(cluster, (db) =>
    wait(async (now) => {
      const seen = await observeCluster(now, db, {
        timeoutMs: queryMs(),
        checksGroups: goal === 'leader',
      });
      if (goal === 'leader') return missingLeaders(seen);
      if (goal === 'all-up') return nodesNotUp(seen.report.nodes);
      return divergence(seen, mayLeaveOut ? absentNodes(now, seen) : [], () =>
        db.hashes({ timeoutMs: queryMs() }),
      );
    }),
  );
}

interface Lack {
  /** Empty when the goal is reached. */
  readonly missing: string;
  /** Set if only these nodes keep the goal from being reached. */
  readonly nodes?: readonly string[];
  readonly leftOut?: LeftOut;
}

function notReached(cluster: Cluster, goal: WaitGoal, timeoutMs: number, lack: Lack): DsysError {
  const outcome = `not reached after ${formatDuration(timeoutMs)}: ${lack.missing}`;
  const libraryWording = { message: `waitFor('${goal}'): ${outcome}` };
  const facts = clusterFacts(cluster);
  const steps = nodeSteps(facts, lack.nodes);
  const error = new DsysError({
    code: 'not-ready',
    message: `--for ${goal}: ${outcome}`,
    hint: steps.length === 0 ? '' : inOrder(steps),
    libraryWording,
    details: { goal, ...lack },
  });
  if (steps.length > 0 || faultsBehind(error, facts).length > 0) return error;
  return error.with({
    hint: advice`see ${dsys`status`}${ifFlag('timeout', '; --timeout waits longer')}`,
    libraryWording: { ...libraryWording, hint: 'a larger timeoutMs waits longer' },
  });
}

async function missingLeader(cluster: Cluster): Promise<Lack> {
  const { leaders } = await managerOf(cluster).roles();
  if (leaders.length === 0) return { missing: 'no node leads' };
  return { missing: lagOfLeaderAddress(cluster, leaders) ?? '' };
}

function nodesNotUp(nodes: readonly NodeReport[]): Lack {
  const others = nodes.filter((node) => node.state !== 'up');
  const missing = others.map((node) => `${node.name} is ${node.state}`).join(', ');
  return { missing, nodes: others.map(({ name }) => name) };
}

function missingLeaders({ report: { consensus, data } }: Observation): Lack {
  if (consensus.control.leader === null) return { missing: 'the control group has no leader' };
  // The data is available with a primary that is cut off, because the next request replaces it.
  if (consensus.algorithm === 'pbft' && consensus.control.usable.length < consensus.quorum)
    return { missing: 'the primary has no quorum' };
  return {
    missing:
      data.unavailable === 0
        ? ''
        : `${count(data.unavailable, 'partition is', 'partitions are')} unavailable`,
  };
}

/** A node that is silent for no known reason is not absent, because it may only be starting or busy. */
function absentNodes(cluster: Cluster, { report }: Observation): NodeReport[] {
  const hidden = nodesWithoutClients(cluster);
  return report.nodes.filter(
    ({ name, state }) =>
      isDown(state) || (hidden.includes(name) && ['starting', 'unreachable'].includes(state)),
  );
}

async function divergence(
  seen: Observation,
  absent: readonly NodeReport[],
  readHashes: Db['hashes'],
): Promise<Lack> {
  const { report, row, views } = seen;
  // Without a majority, the absent nodes may have committed writes that the others lack.
  const excused = missingLeaders(seen).missing === '' ? absent : [];
  const notUp = nodesNotUp(report.nodes.filter((node) => !excused.includes(node)));
  if (notUp.missing !== '') return notUp;
  if (row === null) return { missing: 'no node reports the current members' };
  const isAway = (node?: string) =>
    excused.some(({ name, state }) => name === node && isDown(state));
  const moves = unfinishedMoves(row, views);
  const possible = moves.filter(
    ({ receivers = [], leaver }) =>
      !isAway(leaver) && !(receivers.length > 0 && receivers.every(isAway)),
  );
  if (possible.length > 0) {
    const { remaining, surplus } = movesOf(row, views);
    const reasons = [
      remaining + surplus > 0
        ? `${remaining} replicas are still to be added and ${surplus} to be removed`
        : `the members of ${count(possible.length, 'group are', 'groups are')} not confirmed yet`,
      ...row.departures.map(({ node }) => `${node} has not finished leaving`),
      ...findBlockers(seen, possible).map(({ text }) => text),
    ];
    return { missing: reasons.join('; ') };
  }
  // The hashes cover only what is in the log.
  const unmerged = report.data.pendingOneWrites;
  if (unmerged > 0)
    return { missing: `${count(unmerged, 'write at one is', 'writes at one are')} not merged yet` };
  const hashes = await readHashes();
  const missing = disagreement(
    hashes.filter(({ node }) => !excused.some(({ name }) => name === node)),
  );
  if (missing !== '' || excused.length === 0) return { missing };
  const nodes = excused.map(({ name, state }) => ({ name, state }));
  return { missing, leftOut: { nodes, moves: new Set(moves.map(({ group }) => group)).size } };
}
