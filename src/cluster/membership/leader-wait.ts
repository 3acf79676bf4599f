// The last step of every change: waiting until the leaders are where the setting `leaders` wants them.

import { nodeId } from '../../core/model/ids.ts';
import { LeaderPreference } from '../../core/placement/leaders.ts';
import type { Command } from '../../foundation/errors.ts';
import { count } from '../../foundation/phrases.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import type { WaitProgress } from '../wait-until.ts';
import { type ChangeContext, type ClusterState, waitToEnd } from './change-wait.ts';

/** A node that was down gets leaderships only when it has been back for three seconds. */
const transfersMs = 10_000;

/**
 * A preferred leader that is down, another move, or any fault may rightly keep a leadership where it is, so
 * there is no wait for those. If the user has asked for the leaders (`isAsked`), they cause a warning.
 */
export async function waitForLeaders(
  context: ChangeContext & { readonly again: Command; readonly progress: WaitProgress },
  { isAsked = false } = {},
): Promise<void> {
  const endsAt = monotonicMs() + Math.min(transfersMs, context.limit.timeoutMs / 2);
  const state = await waitToEnd(context, (seen) => {
    const needs = dueTransfers(seen);
    if (needs.length === 0 || monotonicMs() >= endsAt) return null;
    const { partitions } = seen.row.settings;
    context.progress.count('leaders in place', partitions - needs.length, partitions);
    return { text: 'the replicas are in place, but not all leaders', needs };
  });
  const { length } = isAsked ? misledPartitions(state) : dueTransfers(state);
  if (length === 0) return;
  const subject = count(length, 'partition is', 'partitions are');
  context.progress.warn(`${subject} led by another node until the preferred one is up and in step`);
}

function misledPartitions({ row, views }: ClusterState): { group: number; preferred: string }[] {
  const controlLeader = views[0]?.leader;
  const preference = new LeaderPreference(row, controlLeader ? nodeId(controlLeader) : null);
  return views.flatMap(({ leader }, group) => {
    const preferred = preference.leaderOf(group);
    return group === 0 || preferred === null || preferred === leader ? [] : { group, preferred };
  });
}

function dueTransfers(state: ClusterState): { group: number }[] {
  const { report, row, views } = state;
  if (report.faults.length > 0) return [];
  const up = report.nodes.filter((node) => node.state === 'up').map(({ name }) => name);
  return misledPartitions(state).filter(
    ({ group, preferred }) =>
      up.includes(preferred) &&
      row.placement[group]?.every((node) => views[group]?.voters.includes(node)),
  );
}
