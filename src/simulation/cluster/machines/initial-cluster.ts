// The simulated cluster: its id, its initial members, and its cluster file.

import type { Bootstrap, ListedMembers } from '../../../core/contract.ts';
import type { Member, Settings } from '../../../core/model/control-row.ts';
import {
  type ClusterId,
  clusterId,
  compareIds,
  type NodeId,
  nodeId,
  type StorageId,
  storageId,
} from '../../../core/model/ids.ts';
import { signingKeyOf } from '../../../foundation/wire/seals.ts';
import { conflictRules } from '../plans/generate-operations.ts';
import type { Plan } from '../plans/plan.ts';

export const simulatedCluster: ClusterId = clusterId('00000000-0000-4000-8000-00000000c105');
/** Another cluster, whose frames must be ignored. */
export const foreignCluster: ClusterId = clusterId('00000000-0000-4000-8000-00000000f0e1');

const address = 'tcp://127.0.0.1:1';

/** node1, node2, … in order. */
export function memberNames(nodes: number): readonly NodeId[] {
  return Array.from({ length: nodes }, (_, at) => nodeId(`node${at + 1}`));
}

/** All names that machines of the plan may have: initial members and those that join. */
export function namesOf({ nodes, faults }: Pick<Plan, 'nodes' | 'faults'>): readonly NodeId[] {
  const joining = faults.flatMap(({ fault }) =>
    fault.kind === 'join' ? [fault.node, ...(fault.others ?? [])] : [],
  );
  return [...new Set([...memberNames(nodes), ...joining])].sort(compareIds);
}

/** Generation 1 is the disk of an initial member; members that join later get 2, 3, … */
export function storageOf(node: NodeId, generation = 1): StorageId {
  const number = node.replace(/\D/g, '').padStart(12, '0');
  const first = (generation - 1).toString(16).padStart(8, '0');
  return storageId(`${first}-0000-4000-9000-${number}`);
}

export function memberOf(
  node: NodeId,
  options: { readonly generation?: number; readonly zone?: string } = {},
): Member {
  return {
    node,
    storageId: storageOf(node, options.generation),
    // The addresses are never dialed, but they must be valid because snapshots contain them.
    addresses: { peer: address, client: address, bulk: address },
    publicKey: (options.generation ?? 1).toString().padStart(40, '0'),
    zone: options.zone ?? '',
  };
}

export function bootstrapOf(
  plan: Pick<
    Plan,
    'nodes' | 'featureLevel' | 'pbft' | 'conflicts' | 'zones' | 'latencies' | keyof Settings
  >,
): Bootstrap {
  const { partitions, replicationFactor, resolver, leaders, deadNodeTimeoutMs } = plan;
  const { zones = [], latencies } = plan;
  const names = memberNames(plan.nodes);
  const keyOf = (node: NodeId) => Buffer.from(signingKeyOf(node).publicKey).toString('hex');
  const signingKeys = () => Object.fromEntries(names.map((node) => [node, keyOf(node)]));
  return {
    clusterId: simulatedCluster,
    ...(plan.pbft === undefined ? {} : { pbft: signingKeys() }),
    members: names.map((node, at) => memberOf(node, { zone: zones[at % zones.length] ?? '' })),
    ...(latencies && { latencies }),
    settings: { partitions, replicationFactor, resolver, deadNodeTimeoutMs, leaders },
    featureLevel: plan.featureLevel,
    conflicts: plan.conflicts ?? conflictRules,
  };
}

/**
 * The members as the operator knows them, like cluster.json of a real cluster. Nodes read it when
 * they start, and while they hear no leader. The initial members are stored separately and never change.
 */
export class SimulatedClusterFile {
  readonly #members = new Map<NodeId, Member>();
  readonly #removed: StorageId[] = [];

  constructor(members: readonly Member[]) {
    for (const member of members) this.#members.set(member.node, member);
  }

  /** Sorted by name. */
  get members(): readonly Member[] {
    return [...this.#members.values()].sort((a, b) => compareIds(a.node, b.node));
  }

  get listed(): ListedMembers {
    return { members: this.members, removed: [...this.#removed] };
  }

  member(node: NodeId): Member | null {
    return this.#members.get(node) ?? null;
  }

  /** Replaces a member of the same name. */
  add(member: Member): void {
    const old = this.member(member.node);
    if (old !== null && old.storageId !== member.storageId) this.remove(old);
    this.#members.set(member.node, member);
  }

  /** Removes the member. Does nothing if the name now belongs to a member with another disk. */
  remove({ node, storageId }: { readonly node: NodeId; readonly storageId: StorageId }): void {
    if (this.#members.get(node)?.storageId !== storageId) return;
    this.#members.delete(node);
    this.#removed.push(storageId);
  }
}
