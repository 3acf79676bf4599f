// What corrupt nodes can do to a cluster.

import { type ConsensusName, liarsMax, majority } from '../../core/model/configuration.ts';
import type { Corruption } from '../../foundation/faults/fault.ts';

export interface Corrupted {
  readonly consensus: ConsensusName;
  /** The number of all nodes. */
  readonly nodes: number;
  /** How each corrupt node lies. */
  readonly corrupt: readonly Corruption[];
}

/** Returns null if the cluster tolerates them. */
export function warningFor({ consensus, nodes, corrupt }: Corrupted): string | null {
  if (consensus === 'raft') return raftWarning(nodes, corrupt);
  const survived = liarsMax(nodes);
  if (corrupt.length <= survived) return null;
  const found = `${corrupt.length} of ${nodes} nodes are corrupt, and PBFT survives ${survived}`;
  return `clients can get wrong values or no responses: ${found}`;
}

/** The damage that a single lying node can do. The other kinds of lies are no worse than a stopped node. */
const harm: Readonly<Partial<Record<Corruption, string>>> = {
  'wrong-value': 'clients can get wrong values',
  equivocate: 'replicas can become different, and stay different until the keys are written again',
  // A replayed old acknowledgment can make the leader believe that a new, empty replica has the data.
  replay: 'acknowledged writes can be lost when nodes join or leave',
};

function raftWarning(nodes: number, corrupt: readonly Corruption[]): string | null {
  const harms = [...new Set(corrupt)].flatMap((how) => harm[how] ?? []);
  if (harms.length > 0)
    return `${harms.join('; ')}. Raft survives nodes that stop, not nodes that lie`;
  if (nodes - corrupt.length >= majority(nodes)) return null;
  return `quorum operations fail: ${corrupt.length} of ${nodes} nodes are corrupt, so no majority is left`;
}
