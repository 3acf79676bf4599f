// `dsys wait` waits for a condition. A cluster has converged when every node answers, every replica
// is in place, and all replicas of a group have the same state hash at the same applied index.

import type { Db } from '../../database/client/api.ts';
import { can } from '../../database/client/capabilities.ts';
import { disagreement } from '../../database/client/pbft/reply-quorum.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { type Cluster, kindOf, readCluster } from '../cluster/cluster.ts';
import { withConnection } from '../cluster/connection.ts';
import { diagnosed } from '../cluster/faults/cluster-facts.ts';
import { isAllInPlace, movesOf, readPlacement } from '../cluster/membership/pending-moves.ts';
import { lagOfLeaderAddress } from '../cluster/services/leader-address.ts';
import { probeCluster } from '../cluster/status/probe.ts';
import { waitUntil } from '../cluster/wait-until.ts';
import { managerOf } from '../node-managers.ts';
import { readStatus } from './status.ts';
import { monotonicMs } from './timelines.ts';

export const waitGoals = ['leader', 'all-up', 'converged'] as const;
export type WaitGoal = (typeof waitGoals)[number];

const pollMs = 25;
const hashesDeadlineMs = 2000;

/** Resolves to the elapsed milliseconds; rejects with `not-ready` and what is missing. */
export async function waitForGoal(
  cluster: Cluster,
  goal: WaitGoal,
  timeoutMs: number,
): Promise<number> {
  const startedAt = monotonicMs();
  const wait = async (look: (now: Cluster) => Promise<Lack>): Promise<number> => {
    let lack: Lack = { missing: '' };
    const ask = async (): Promise<true | null> => {
      // Reads cluster.json each time, because members may change.
      lack = await look(readCluster(cluster.paths));
      return lack.missing === '' || null;
    };
    if ((await waitUntil({ ask, everyMs: pollMs, timeoutMs })) !== null) {
      return monotonicMs() - startedAt;
    }
    const { missing } = lack;
    const late = new DsysError({
      code: 'not-ready',
      message: `--for ${goal}: not reached after ${timeoutMs / 1000} s: ${missing}`,
      hint: advice`see ${dsys`status`}; --timeout waits longer`,
      libraryWording: {
        message: `waitFor('${goal}'): not reached after ${timeoutMs / 1000} s: ${missing}`,
        hint: 'a larger timeoutMs waits longer',
      },
      details: { goal, ...lack },
    });
    throw diagnosed(cluster, late);
  };
  const kind = kindOf(cluster);
  if (goal === 'leader' && !can(kind, 'store')) return wait((now) => missingLeader(now));
  if (goal === 'all-up' && !can(kind, 'store')) return wait((now) => nodesNotUp(now, null));
  return withConnection(cluster, (db) => wait((now) => missingFor[goal](now, db)));
}

interface Lack {
  /** Empty when the goal is reached. */
  readonly missing: string;
  /** Set if only these nodes keep the goal from being reached. */
  readonly nodes?: readonly string[];
}

async function missingLeader(cluster: Cluster): Promise<Lack> {
  const { leaders } = await managerOf(cluster).roles();
  if (leaders.length === 0) return { missing: 'no node leads' };
  return { missing: lagOfLeaderAddress(cluster, leaders) ?? '' };
}

async function nodesNotUp(cluster: Cluster, db: Db | null): Promise<Lack> {
  const { nodes } = await readStatus(cluster, db);
  const others = nodes.filter((node) => node.state !== 'up');
  const missing = others.map((node) => `${node.name} is ${node.state}`).join(', ');
  return { missing, nodes: others.map(({ name }) => name) };
}

type Missing = (cluster: Cluster, db: Db) => Promise<Lack>;

const missingFor: Readonly<Record<WaitGoal, Missing>> = {
  leader: async (cluster, db) => {
    const { consensus, data } = await probeCluster(cluster, db);
    if (consensus.control.leader === null) return { missing: 'the control group has no leader' };
    return {
      missing: data.unavailable === 0 ? '' : `${data.unavailable} partitions are unavailable`,
    };
  },
  'all-up': nodesNotUp,
  converged: async (cluster, db) => {
    const down = await nodesNotUp(cluster, db);
    if (down.missing !== '') return down;
    const moving = await stillMoving(db);
    if (moving !== '') return { missing: moving };
    return { missing: disagreement(await db.hashes({ timeoutMs: hashesDeadlineMs })) };
  },
};

async function stillMoving(db: Db): Promise<string> {
  const { row, views } = await readPlacement(db);
  if (isAllInPlace(row, views)) return '';
  const { remaining, surplus } = movesOf(row, views);
  return `${remaining} replicas are still to be added and ${surplus} to be removed`;
}
