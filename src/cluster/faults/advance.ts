// `dsys advance`: lets the time of a cluster jump, and waits until what is due has expired.
//
//   clock.json ─► nodes: values, leases and sessions ─► status ─► done
//              └► clients and the Redis gateway: the time of day, and whether a lock is lost

import { existsSync } from 'node:fs';
import { majority } from '../../core/model/configuration.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { leaseCheckMs } from '../../database/client/operations/renewed-lease.ts';
import { CallRecord, recordTo } from '../../database/client/recording-client.ts';
import { syncAll } from '../../foundation/atomic-files.ts';
import { clockFile, noticeMs, readJump, writeJump } from '../../foundation/home/clock-file.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import { withRunningNodes } from '../connection.ts';
import { recordEvent } from '../events.ts';
import { withFaultsLock } from '../lock-files.ts';
import { isRunning } from '../processes/node-process.ts';
import { pause, waitUntil } from '../wait-until.ts';
import { jumpOf, unsettledGroups } from './time-jump.ts';

interface Advanced {
  readonly byMs: number;
  /** How far the cluster's clock is ahead in total, including earlier jumps. */
  readonly aheadMs: number;
  readonly now: Date;
  /** False: some groups have no leader, or too much to delete. They catch up later. */
  readonly settled: boolean;
}

const settleMsDefault = 10_000;

export async function advanceTime(
  cluster: Cluster,
  time: string | number,
  timeoutMs = settleMsDefault,
): Promise<Advanced> {
  const { paths, nodes } = cluster;
  expectCapability(kindOf(cluster), 'time jumps');
  const { byMs, aheadMs, record } = await withFaultsLock(paths, async () => {
    const { aheadMs: beforeMs } = readJump(paths.root);
    const byMs = jumpOf(time, beforeMs);
    // Record the jump, so that the checker knows when values with a TTL may have expired.
    const write = existsSync(paths.recording) ? recordTo(paths.recording) : () => undefined;
    const record = new CallRecord({ client: String(process.pid), f: 'advance', byMs, write }).send(
      () => [],
    );
    writeJump(paths.root, { atMs: wallMs() + noticeMs, beforeMs, aheadMs: beforeMs + byMs });
    await Promise.all([
      syncAll([clockFile(paths.root), paths.root]),
      pause(noticeMs + leaseCheckMs),
    ]);
    return { byMs, aheadMs: beforeMs + byMs, record };
  });
  recordEvent(paths, { kind: 'advance', detail: { byMs, aheadMs } });
  const canWork = nodes.filter((node) => isRunning(paths, node)).length >= majority(nodes.length);
  const settled = canWork && (await isSettled(cluster, aheadMs, timeoutMs));
  record.end(settled ? 'ok' : 'unknown');
  return { byMs, aheadMs, now: new Date(wallMs() + aheadMs), settled };
}

function isSettled(cluster: Cluster, aheadMs: number, timeoutMs: number): Promise<boolean> {
  return withRunningNodes(cluster, async (db) => {
    const ask = async (): Promise<true | null> => {
      const answers = await db.nodes({ timeoutMs: 1000 });
      return unsettledGroups(answers, aheadMs, cluster.file.settings.partitions) === 0 || null;
    };
    return (await waitUntil({ ask, everyMs: 20, timeoutMs })) ?? false;
  });
}
