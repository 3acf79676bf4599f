// The wait of `join`, `leave`, `replace` and `configure`. Each command says what its own work still needs.
// The wait ends when that is nothing, when something blocks it (blockers.ts), or at the timeout.

import type { ControlRow } from '../../core/model/control-row.ts';
import type { Db } from '../../database/client/api.ts';
import { inOrder, nodeSteps } from '../../database/faults/diagnosis.ts';
import {
  type Advice,
  advice,
  adviceForFlags,
  type Command,
  DsysError,
  dsys,
} from '../../foundation/errors.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { type Cluster, readCluster } from '../cluster.ts';
import { clusterFacts } from '../faults/cluster-facts.ts';
import { type Observation, observeCluster } from '../status/probe.ts';
import { recoverySteps } from '../status/recovery.ts';
import {
  assertNotInterrupted,
  growingTimeout,
  pause,
  type WaitLimit,
  waitFailed,
} from '../wait-until.ts';
import { type Blocker, findBlockers } from './blockers.ts';
import type { Need } from './pending-moves.ts';

export interface ChangeContext {
  readonly cluster: Cluster;
  readonly db: Db;
  readonly limit: WaitLimit;
}

export type ClusterState = Observation & { readonly row: ControlRow };

export interface PendingWork {
  /** Such as `node4 has 3 of its 48 replicas`. */
  readonly text: string;
  readonly needs: readonly Need[];
  /** Replaces the usual code of the error, and adds to its details. */
  readonly error?: Pick<DsysError, 'code' | 'details'>;
  /** Another remedy, besides ending the blockers. */
  readonly alternative?: Advice;
}

/** Returns null when the work is done. */
type FindPending = (state: ClusterState) => PendingWork | null;

interface Unfinished {
  readonly seen: Observation;
  readonly pending: PendingWork;
  readonly blockers: readonly Blocker[];
  readonly unchangedMs: number;
}

const queryMsMin = 300;
/** Each poll asks every node about every group, so the interval grows in long waits and for busy nodes. */
const pollMsMin = 80;
const pollMsMax = 400;
/** A leader that was just cut off blocks its groups only until the next election. */
const electionsMs = 2000;
/** A change that has begun outlasts the restart of a node. */
const restartMs = 5000;
const stalledMs = 10_000;
const unknownMembers: PendingWork = { text: 'no node reports the current members', needs: [] };

/** Waits until a change can begin. If something blocks it, the change is refused. */
export async function waitToBegin(
  context: ChangeContext,
  find: FindPending,
): Promise<ClusterState> {
  const graceMs = (seen: Observation) => (seen.lastingEffects.length > 0 ? electionsMs : 0);
  const end = await poll(context, find, { graceMs, checksGroups: true });
  if (!('pending' in end)) return end;
  assertNotInterrupted(context.limit);
  // If no node responds, this throws the client's error, which has the reason for each node.
  if (end.seen.row === null) await context.db.control({ timeoutMs: queryMsMin }).catch(omitFlags);
  // The diagnosis of the error adds the faults.
  const [step = advice`see ${dsys`status`}`] = recoverySteps({ ...end.seen.report, faults: [] });
  const steps = end.blockers.length > 0 ? remedies(context, end) : [step];
  throw createError('unavailable', end, steps);
}

/** The timeout of a query does not depend on --timeout, so its hint must not suggest that flag. */
function omitFlags(cause: unknown): never {
  throw cause instanceof DsysError ? cause.with({ hint: adviceForFlags(cause.advice, []) }) : cause;
}

/** Waits for a change that the cluster has accepted. `again` is the command that continues it. */
export async function waitToEnd(
  context: ChangeContext & { readonly again: Command },
  find: FindPending,
): Promise<ClusterState> {
  const { limit, again } = context;
  const end = await poll(context, find, { graceMs: () => restartMs, checksGroups: false });
  if (!('pending' in end)) return end;
  if (end.blockers.length > 0 && !limit.signal?.aborted)
    throw createError('not-ready', end, [
      ...remedies(context, end),
      advice`then continue: ${again}`,
    ]);
  const { text, needs } = end.pending;
  if (end.unchangedMs < stalledMs) {
    const longer = { dsys: [...again.dsys, '--timeout', '5m'] };
    throw waitFailed(limit, { message: text, hint: advice`continue: ${longer}` });
  }
  const seconds = Math.round(end.unchangedMs / 1000);
  const stall = [`no progress for ${seconds} s`, ...describeNeeds(end.seen, needs)].join('; ');
  throw waitFailed(limit, {
    message: `${text} (${stall})`,
    hint: advice`look for the cause: ${dsys`logs`}; then continue: ${again}`,
  });
}

/** `graceMs` returns how long blockers must last before the wait gives up. */
async function poll(
  { cluster, db, limit }: ChangeContext,
  find: FindPending,
  { graceMs, checksGroups }: { graceMs: (seen: Observation) => number; checksGroups: boolean },
): Promise<ClusterState | Unfinished> {
  const startedAt = monotonicMs();
  const queryMs = growingTimeout(queryMsMin, limit.timeoutMs);
  let pending = unknownMembers;
  let changedAt = startedAt;
  let blockedAt: number | null = null;
  for (;;) {
    const askedAt = monotonicMs();
    // Read cluster.json each time, because other commands may change the members.
    const seen = await observeCluster(readCluster(cluster.paths), db, {
      timeoutMs: queryMs(),
      checksGroups,
    });
    const now = monotonicMs();
    if (seen.row !== null) {
      const state = { ...seen, row: seen.row };
      const next = find(state);
      if (next === null) return state;
      if (next.needs.length !== pending.needs.length) changedAt = now;
      pending = next;
    }
    const blockers = findBlockers(seen, pending.needs);
    blockedAt = blockers.length === 0 ? null : (blockedAt ?? now);
    const isBlocked = blockedAt !== null && now - blockedAt >= graceMs(seen);
    if (isBlocked || now - startedAt >= limit.timeoutMs || limit.signal?.aborted)
      return { seen, pending, blockers, unchangedMs: now - changedAt };
    await pause(Math.min(pollMsMax, pollMsMin + (now - askedAt) + (now - startedAt) / 20));
  }
}

/** The faults to end are added later, when the error is diagnosed (connection.ts). */
function remedies({ cluster }: ChangeContext, { blockers }: Unfinished): Advice[] {
  const nodes = blockers.map(({ node }) => node);
  return nodeSteps(clusterFacts(readCluster(cluster.paths)), nodes);
}

function createError(
  code: DsysError['code'],
  end: Unfinished,
  steps: readonly Advice[],
): DsysError {
  const { pending, blockers } = end;
  const reasons = blockers.length > 0 ? `: ${blockers.map(({ text }) => text).join(', ')}` : '';
  const all = pending.alternative ? [...steps, pending.alternative] : steps;
  return new DsysError({
    code: pending.error?.code ?? code,
    message: pending.text + reasons,
    hint: all.length === 0 ? '' : inOrder(all),
    details: { ...pending.error?.details, nodes: blockers.map(({ node }) => node) },
  });
}

function describeNeeds({ views }: Observation, needs: readonly Need[]): string[] {
  return needs.slice(0, 3).map(({ group, receivers = [] }) => {
    const name = group === 0 ? 'the control group' : `partition ${group}`;
    const leader = views[group]?.leader ?? null;
    if (leader === null) return `${name} has no leader`;
    if (receivers.length === 0) return `${leader} has not finished moving ${name}`;
    return `${leader} has not copied ${name} to ${receivers.join(', ')}`;
  });
}

/** Returns the work of electing leaders, if the control group or one of the partitions cannot commit. */
export function unavailableGroups(
  { report }: ClusterState,
  node: string,
  isNeeded: (partition: number) => boolean = () => true,
): PendingWork | null {
  const { partitions, control } = report.consensus;
  const needs = partitions.flatMap(({ id, available }) =>
    available || !isNeeded(id) ? [] : { group: id },
  );
  const error = { code: 'unavailable', details: { node, unavailable: needs.length } } as const;
  if (needs.length > 0) {
    const text =
      needs.length === 1
        ? 'a partition is unavailable, so its replicas cannot be moved'
        : `${needs.length} partitions are unavailable, so their replicas cannot be moved`;
    return { text, needs, error };
  }
  if (control.available) return null;
  return { text: 'the control group is unavailable, so the members cannot change', needs, error };
}
