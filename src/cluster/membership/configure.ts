// `dsys configure` changes the settings of a running cluster. The control group commits them. A new
// replication factor then moves data, and a new rule for leaders moves leaderships, which the command can
// wait for.

import type { ControlRow, Leaders } from '../../core/model/control-row.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { dsys } from '../../foundation/errors.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { type Cluster, changeCluster, kindOf } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { recordEvent } from '../events.ts';
import type { WaitLimit, WaitProgress } from '../wait-until.ts';
import { findBlockers, otherMembers, predictPlacement } from './blockers.ts';
import { type ClusterState, type PendingWork, waitToBegin, waitToEnd } from './change-wait.ts';
import { waitForLeaders } from './leader-wait.ts';
import { movesOf, unfinishedMoves } from './pending-moves.ts';

interface ConfigureRequest {
  readonly replication: number | undefined;
  readonly deadNodeTimeoutMs: number | undefined;
  readonly leaders?: Leaders | undefined;
  readonly wait: 'ready' | 'none';
  readonly limit: WaitLimit;
}

interface Settings {
  readonly replicationFactor: number;
  readonly partitions: number;
  readonly deadNodeTimeoutMs: number;
  readonly leaders: Leaders;
}

interface ConfigureResult {
  readonly before: Settings;
  readonly after: Settings;
  readonly changed: boolean;
  readonly epoch: number;
  readonly durationMs: number;
}

/** Applies the given settings; without any, it only reads the current ones. */
export async function configureCluster(
  cluster: Cluster,
  request: ConfigureRequest,
  progress: WaitProgress,
): Promise<ConfigureResult> {
  const startedAt = monotonicMs();
  expectCapability(kindOf(cluster), 'members');
  const { replication, deadNodeTimeoutMs, leaders, wait, limit } = request;
  return withConnection(cluster, async (db) => {
    const before = await waitToBegin({ cluster, db, limit }, (state) =>
      wait === 'ready' && replication !== undefined ? blockedMoves(state, replication) : null,
    );
    const requested = {
      ...(replication === undefined ? {} : { replicationFactor: replication }),
      ...(deadNodeTimeoutMs === undefined ? {} : { deadNodeTimeoutMs }),
      ...(leaders && { leaders }),
    };
    const hasChanges = Object.keys(requested).length > 0;
    let index = 0;
    if (hasChanges) {
      ({ index } = await db.configure({ ...requested, timeoutMs: limit.timeoutMs }));
      await changeCluster(cluster.paths, (file) => {
        return { ...file, settings: { ...file.settings, ...requested } };
      });
      recordEvent(cluster.paths, { kind: 'configure', detail: requested });
    }
    const again = dsys`wait --for converged`;
    const state = await waitToEnd({ cluster, db, limit, again }, ({ index: seen, row, views }) => {
      const { replicas, remaining } = movesOf(row, views);
      if (hasChanges && seen >= index)
        progress.count('replicas in place', replicas - remaining, replicas);
      const needs = hasChanges && wait === 'ready' ? unfinishedMoves(row, views) : [];
      if (seen >= index && needs.length === 0) return null;
      return { text: 'the settings are applied, but not all replicas have moved', needs };
    });
    if (wait === 'ready' && (replication ?? leaders) !== undefined)
      await waitForLeaders(
        { cluster, db, limit, again, progress },
        { isAsked: leaders !== undefined },
      );
    const previous = settingsOf(before.row.settings);
    const current = settingsOf(state.row.settings);
    return {
      before: previous,
      after: current,
      changed: JSON.stringify(previous) !== JSON.stringify(current),
      epoch: state.row.epoch,
      durationMs: Math.round(monotonicMs() - startedAt),
    };
  });
}

function blockedMoves(state: ClusterState, replicationFactor: number): PendingWork | null {
  const { row, views } = state;
  const members = otherMembers(row, []);
  // The cluster itself refuses a factor for which it has too few members.
  if (replicationFactor === row.settings.replicationFactor || replicationFactor > members.length)
    return null;
  const placement = predictPlacement(
    { ...row, settings: { ...row.settings, replicationFactor } },
    members,
  );
  const needs = unfinishedMoves({ ...row, placement }, views);
  if (findBlockers(state, needs).length === 0) return null;
  return {
    text: `the replication factor cannot become ${replicationFactor} now`,
    needs,
    alternative: 'to change it anyway, add --wait none',
  };
}

function settingsOf(settings: ControlRow['settings']): Settings {
  const { replicationFactor, partitions, deadNodeTimeoutMs, leaders = 'together' } = settings;
  return { replicationFactor, partitions, deadNodeTimeoutMs, leaders };
}
