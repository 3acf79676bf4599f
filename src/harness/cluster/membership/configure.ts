// `dsys configure` changes the settings of a running cluster. The control group commits them. A new
// replication factor then moves data, which the command can wait for.

import { expectCapability } from '../../../database/client/capabilities.ts';
import { dsys } from '../../../foundation/errors.ts';
import { monotonicMs } from '../../../foundation/real-time.ts';
import { type Cluster, changeCluster, kindOf } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { recordEvent } from '../events.ts';
import { keepWaitingAdvice } from '../faults/cluster-facts.ts';
import type { WaitLimit, WaitProgress } from '../wait-until.ts';
import {
  isAllInPlace,
  movesOf,
  readPlacement,
  waitFailed,
  waitForPlacement,
} from './pending-moves.ts';

interface ConfigureRequest {
  readonly replication: number | undefined;
  readonly deadNodeTimeoutMs: number | undefined;
  readonly wait: 'ready' | 'none';
  readonly limit: WaitLimit;
}

interface Settings {
  readonly replicationFactor: number;
  readonly partitions: number;
  readonly deadNodeTimeoutMs: number;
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
  const { replication, deadNodeTimeoutMs, wait, limit } = request;
  return withConnection(cluster, async (db) => {
    const before = await readPlacement(db);
    const requested = {
      ...(replication === undefined ? {} : { replicationFactor: replication }),
      ...(deadNodeTimeoutMs === undefined ? {} : { deadNodeTimeoutMs }),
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
    const state = await waitForPlacement(db, limit, ({ index: seen, row, views }) => {
      if (seen < index) return false;
      const { replicas, remaining } = movesOf(row, views);
      if (hasChanges) progress.count('replicas in place', replicas - remaining, replicas);
      return !hasChanges || wait === 'none' || isAllInPlace(row, views);
    });
    if (state === null)
      throw waitFailed(limit, {
        message: 'the settings are applied, but replicas are still moving',
        hint: keepWaitingAdvice(cluster, dsys`wait --for converged --timeout 5m`),
      });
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

function settingsOf({ replicationFactor, partitions, deadNodeTimeoutMs }: Settings): Settings {
  return { replicationFactor, partitions, deadNodeTimeoutMs };
}
