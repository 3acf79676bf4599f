// Rebuilds the data of a cluster from the replicas that have survived, without a quorum.
//
//   newest replica of each partition ─► apply its whole log ─► finish transactions ─► merge writes at `one`
//
// A disk does not record which of its last entries were committed, so all of them are applied. The result may
// therefore contain writes that were never acknowledged, but only ones that a client has sent.

import type { Bootstrap, NodeOptions } from '../contract.ts';
import { compareDots } from '../data/journal.ts';
import { resolverWith } from '../data/merges.ts';
import { type GroupId, groupId } from '../model/ids.ts';
import { placeAll } from '../placement/partition-table.ts';
import { endOfLog, RescuedPartition, type SurvivingReplica } from './partition.ts';
import { type TransactionDoubts, TransactionEvidence } from './transactions.ts';

export interface Rescue {
  readonly partitions: ReadonlyMap<GroupId, RescuedPartition>;
  readonly gaps: RescueGaps;
}

/** What is known to be missing. Writes that no survivor has received leave no trace. */
export interface RescueGaps extends TransactionDoubts {
  /** Partitions without a surviving replica. */
  readonly lostPartitions: readonly GroupId[];
  /** Partitions whose replica was being added or removed, so that not even a write at `all` waited for it. */
  readonly incompletePartitions: readonly GroupId[];
}

export function rescue(
  replicas: readonly SurvivingReplica[],
  { members, settings, featureLevel, conflicts = {} }: Omit<Bootstrap, 'clusterId'>,
  hash: NodeOptions['hash'],
): Rescue {
  const resolver = resolverWith(conflicts);
  const placement = placeAll({ ...settings, members, featureLevel, hash });
  const groups = Array.from({ length: settings.partitions }, (_, index) => groupId(index + 1));
  const partitions = new Map<GroupId, RescuedPartition>();
  for (const group of groups) {
    const [newest] = replicas.filter((replica) => replica.group === group).sort(newestFirst);
    if (newest !== undefined && endOfLog(newest).index > 0)
      partitions.set(group, new RescuedPartition(newest, resolver, placement[group] ?? []));
  }
  const evidence = new TransactionEvidence(partitions);
  for (const [group, partition] of partitions)
    partition.applyLog((result) => evidence.onApplied(group, result));
  const doubts = evidence.resolveAll();
  // Merge last, because a key that a transaction has locked accepts no merge.
  for (const replica of replicas) mergeJournal(replica, partitions.get(replica.group));
  const gaps = {
    lostPartitions: groups.filter((group) => !partitions.has(group)),
    incompletePartitions: groups.filter((group) => partitions.get(group)?.wasVoter === false),
    ...doubts,
  };
  return { partitions, gaps };
}

/**
 * Compares logs as an election does (Raft paper, section 5.4.1). Of two that end alike, the longer one comes
 * first, because it shows more transactions.
 */
function newestFirst(one: SurvivingReplica, other: SurvivingReplica): number {
  const a = endOfLog(one);
  const b = endOfLog(other);
  return b.term - a.term || b.index - a.index || one.start.index - other.start.index;
}

/** Every replica may have writes at `one` that no other has, however old its log is. */
function mergeJournal({ tentative }: SurvivingReplica, into: RescuedPartition | undefined): void {
  for (const write of [...tentative].sort(compareDots)) into?.append({ kind: 'merge', write });
}
