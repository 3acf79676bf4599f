// Finds out whether the groups of a cluster work, by sending them a write, a read, and a read that needs
// every replica (core/model/health-check.ts).
//
// Groups with the same leader and the same voters share their connections and disks. If their replicas are
// also equally far, only one of them gets the requests, so that an idle cluster stays almost idle.

import { quorumOf } from '../../core/model/configuration.ts';
import {
  controlRequests,
  type HealthRequests,
  healthPrefix,
  partitionRequests,
} from '../../core/model/health-check.ts';
import { controlGroup, type GroupId, groupId } from '../../core/model/ids.ts';
import type { Operation } from '../../core/model/operation.ts';
import { DsysError } from '../../foundation/errors.ts';
import { groupOfKey } from '../../foundation/wire/key-hash.ts';
import type { ReadOptions } from '../client/api.ts';
import type { Requests } from '../client/dispatch/requests.ts';
import { type GroupView, groupViews } from './group-views.ts';
import type { GroupCheck } from './health.ts';
import { isDown, type ReachabilityFacts, usableVoters, withSilentLeader } from './reachability.ts';

interface CheckOptions {
  readonly requests: Requests;
  readonly facts: ReachabilityFacts & { readonly partitions: number };
  readonly timeoutMs: number;
}

const failed: GroupCheck = {
  canWrite: false,
  canRead: false,
  isSlow: false,
  isEverywhere: false,
  lagging: [],
};

/** Returns one result for each group, beginning with the control group. */
export function checkGroups(options: CheckOptions): Promise<GroupCheck[]> {
  const { facts } = options;
  const groups = groupViews(facts.answers, facts.partitions + 1).map((each, id) => {
    const view = withSilentLeader(each, facts);
    return { id: groupId(id), view, kind: describeKind(view, id) };
  });
  // The write uses up a log index, which shows in the versions of keys. So prefer a group without any.
  const sorted = groups.toSorted((a, b) => a.view.keys - b.view.keys);
  const checks = new Map<string, Promise<GroupCheck>>();
  for (const [kind, [first, second]] of Map.groupBy(sorted, ({ kind }) => kind))
    if (first) checks.set(kind, checkGroup(first, (second ?? first).id, options));
  return Promise.all(groups.map(({ kind }) => checks.get(kind) ?? failed));
}

/** Equal for groups that depend on the same nodes in the same way. */
function describeKind({ leader, term, voters, commitIndex, reports }: GroupView, id: number) {
  if (leader === null) return `group ${id}`;
  const progress = voters.toSorted().map((voter) => {
    const report = reports.get(voter);
    return [voter, report?.term === term && Math.sign(report.lastIndex - commitIndex)];
  });
  return JSON.stringify([leader, progress]);
}

/** `twin` is another group of the same kind, or the group itself if there is none. */
async function checkGroup(
  { id, view }: { readonly id: GroupId; readonly view: GroupView },
  twin: GroupId,
  options: CheckOptions,
): Promise<GroupCheck> {
  const { requests, facts, timeoutMs } = options;
  if (facts.answers.length === 0 || lacksProcesses(view, facts)) return failed;
  const { group, write, read } = chooseRequests(id, facts);
  const send = (operation: Operation, how: ReadOptions & { group?: GroupId }, ms = timeoutMs) =>
    requests.run(operation, { group, ...how }, ms).then(() => null, failureOf(facts));
  const timed = async (operation: Operation, ms: number, to = group) => {
    const startedAt = requests.platform.nowMs();
    const error = await send(operation, { group: to }, ms);
    return { error, tookMs: requests.platform.nowMs() - startedAt };
  };
  // A new client of etcd begins at the first server, which may take a write and then be unable to pass it on.
  const via = facts.isEtcd ? facts.answers[0]?.node : undefined;
  const [written, first, atFirst] = await Promise.all([
    timed(write, timeoutMs),
    timed(read, timeoutMs),
    via === undefined ? null : send(write, { via }),
  ]);
  // A `get` has half the time of a `put`. The first read gets more, because it may meet an election.
  const readMs = timeoutMs / 2;
  // If that read has caused it, the idle groups still have the old leader. So one of them is read next.
  const again = chooseRequests(twin, facts);
  const hasWaited = first.error === null && first.tookMs > readMs / 2;
  const last = hasWaited ? await timed(again.read, readMs, again.group) : first;
  const canWrite = written.error === null && atFirst?.code !== 'outcome-unknown';
  if (!canWrite || last.error) return { ...failed, canWrite, canRead: !last.error };
  const isSlow =
    written.tookMs > timeoutMs / 2 || first.tookMs > readMs || last.tookMs > readMs / 2;
  const works = { ...failed, canWrite: true, canRead: true, isSlow };
  const usable = usableVoters(view, facts);
  if (facts.isEtcd) {
    // etcd has no level `all`, but a server responds to a read only when it has applied the log so far.
    const errors = await Promise.all(usable.map((node) => send(read, { via: node })));
    const lagging = usable.filter((_, at) => errors[at] !== null);
    return { ...works, isEverywhere: lagging.length === 0, lagging };
  }
  if (usable.length < view.voters.length) return works;
  const error = await send(read, { consistency: 'all' });
  const lagging = (error?.details.missing ?? []) as readonly string[];
  return { ...works, isEverywhere: error === null, lagging };
}

/** No request is needed, and none should stay in the log, if too few voters are running. */
function lacksProcesses({ voters }: GroupView, facts: ReachabilityFacts): boolean {
  const down = facts.nodes.filter(({ name, state }) => voters.includes(name) && isDown(state));
  const quorum = quorumOf(facts.algorithm ?? 'raft', voters.length);
  return down.length > 0 && voters.length - down.length < quorum;
}

/** PBFT and etcd have a single log, which they report both as the control group and as partition 1. */
function chooseRequests(
  id: GroupId,
  { algorithm, isEtcd, partitions }: CheckOptions['facts'],
): HealthRequests & { readonly group: GroupId } {
  const group = algorithm === 'pbft' || isEtcd ? groupId(1) : id;
  if (group === controlGroup) return { group, ...controlRequests };
  for (let number = 0; ; number++) {
    const key = healthPrefix + number;
    if (groupOfKey(key, partitions) === group) return { group, ...partitionRequests(key) };
  }
}

/** Returns null for a refusal that the group has agreed on. etcd checks permissions only after that too. */
function failureOf({ isEtcd }: ReachabilityFacts): (error: unknown) => DsysError | null {
  return (error) => {
    if (!(error instanceof DsysError) || error.code === 'interrupted') throw error;
    const isDenied = isEtcd && error.code === 'unauthorized';
    return isDenied || error.code === 'condition-failed' ? null : error;
  };
}
