// Works out which sides of a split still have a quorum. The control group and every partition have their
// own voters, so the larger side does not have a majority for every key. Only running nodes count.

import { type ConsensusName, quorumOf } from '../../core/model/configuration.ts';
import { nodeId } from '../../core/model/ids.ts';
import type { NetworkEffect } from '../../foundation/faults/kinds.ts';
import { linkState } from '../../foundation/faults/links.ts';
import { groupOfKey } from '../../foundation/wire/key-hash.ts';

/** The voters of each group of a cluster, and which nodes are running. */
export interface Voters {
  readonly nodes: readonly string[];
  readonly running: readonly string[];
  readonly consensus: ConsensusName;
  readonly control: readonly string[];
  /** The replicas of partition 1, 2 and so on. Empty for a partition none of whose replicas has responded. */
  readonly partitions: readonly (readonly string[])[];
}

export interface Side {
  readonly nodes: readonly string[];
  readonly running: readonly string[];
  /** True if this side has a quorum in the control group. */
  readonly hasQuorum: boolean;
  /** The number of partitions in which it has a quorum. */
  readonly partitions: number;
}

/** A sample key with which the user can try out writes on two sides of the split. */
export interface Trial {
  readonly key: string;
  readonly replicas: readonly string[];
  readonly puts: readonly TrialPut[];
}

interface TrialPut {
  readonly via: string;
  /** The number of running replicas of the key that the node `via` can reach. */
  readonly reached: number;
  readonly hasQuorum: boolean;
}

/** How many keys to try. This is enough to hit every partition of a typical cluster. */
const keysTriedMax = 1000;

/** Groups the nodes into sides by the set of nodes that each can reach. */
export function findSides(effect: NetworkEffect, voters: Voters): readonly Side[] {
  const sides = new Map<string, Side>();
  for (const from of voters.nodes) {
    const nodes = voters.nodes.filter((to) => {
      const link = { from: nodeId(from), to: nodeId(to) };
      return from === to || !linkState([effect], link).isCut;
    });
    const running = nodes.filter((node) => voters.running.includes(node));
    const decides = (group: readonly string[]) => hasQuorum(running, group, voters.consensus);
    const partitions = voters.partitions.filter(decides).length;
    sides.set(nodes.join(' '), { nodes, running, hasQuorum: decides(voters.control), partitions });
  }
  return [...sides.values()];
}

/**
 * True if a node is on several sides, as in a ring or a bridge. Reaching a majority is then not enough: a
 * node must also reach the leader.
 */
export function overlap(sides: readonly Side[]): boolean {
  const nodes = sides.flatMap((side) => side.nodes);
  return new Set(nodes).size < nodes.length;
}

/** Returns null if fewer than two sides have a running node. */
export function chooseTrial(sides: readonly Side[], voters: Voters): Trial | null {
  const running = sides.filter((side) => side.running.length > 0);
  const larger = running.find((side) => side.hasQuorum) ?? running[0];
  const smaller = running.find((side) => side !== larger);
  if (smaller === undefined || voters.partitions.length === 0) return null;
  const tried = running.filter((side) => side === larger || side === smaller);
  let best: { readonly trial: Trial; readonly score: number } | null = null;
  for (let number = 1; number <= keysTriedMax; number++) {
    const key = number === 1 ? 'side' : `side${number}`;
    const replicas = voters.partitions[groupOfKey(key, voters.partitions.length) - 1] ?? [];
    if (replicas.length === 0) continue;
    const puts = tried.map((side) => putAt(side, replicas, voters.consensus));
    const score = rate(puts, tried);
    if (best === null || score > best.score) best = { trial: { key, replicas, puts }, score };
  }
  return best?.trial ?? null;
}

/**
 * Scores how well a key demonstrates the split. Most important is that a write succeeds on some side. Next,
 * writes should succeed exactly on the side where the control group has its quorum, as the user expects.
 * Last, each side should have a replica of the key.
 */
function rate(puts: readonly TrialPut[], sides: readonly Side[]): number {
  const succeeds = puts.some((put) => put.hasQuorum);
  const isAsExpected = puts.every((put, at) => put.hasQuorum === sides[at]?.hasQuorum);
  const isOnBoth = puts.every(({ reached }) => reached > 0);
  return 4 * Number(succeeds) + 2 * Number(isAsExpected) + Number(isOnBoth);
}

function putAt({ running }: Side, replicas: readonly string[], consensus: ConsensusName): TrialPut {
  const reached = running.filter((node) => replicas.includes(node));
  const [via = ''] = [...reached, ...running];
  return { via, reached: reached.length, hasQuorum: hasQuorum(running, replicas, consensus) };
}

function hasQuorum(
  running: readonly string[],
  group: readonly string[],
  consensus: ConsensusName,
): boolean {
  const present = group.filter((node) => running.includes(node)).length;
  return group.length > 0 && present >= quorumOf(consensus, group.length);
}
