// Which nodes are faulty while the faults last, and what the healthy ones must still achieve: every move
// and every removal that does not need a faulty node.

import { liarsMax, majority } from '../../../core/model/configuration.ts';
import type { ControlRow, Departure } from '../../../core/model/control-row.ts';
import { hasFeature } from '../../../core/model/control-row.ts';
import { groupId, type NodeId } from '../../../core/model/ids.ts';
import type { Fault } from '../../../foundation/faults/fault.ts';
import { isNetworkEffect } from '../../../foundation/faults/kinds.ts';
import { newestRow } from '../checks/placement.ts';
import type { Environment } from '../environment.ts';
import type { Machine } from '../machines/machine.ts';
import { toleratedDrops } from '../plans/generate-lasting.ts';
import type { Plan } from '../plans/plan.ts';

/** The phase waits for the removal of a dead node only if the dead-node timeout is at most this long. */
const deadNodeTimeoutMsMax = 6000;

export class Health {
  readonly #environment: Environment;
  readonly #plan: Plan;
  /** A fault of the network stays with the name. Other faults do not affect a machine's replacement. */
  readonly #faulty = new Set<NodeId | Machine | null>();
  /** For each fault that loses or delays messages only between certain nodes, those nodes. */
  readonly #linkEnds: NodeId[][] = [];

  constructor(environment: Environment, plan: Plan) {
    this.#environment = environment;
    this.#plan = plan;
  }

  get members(): readonly NodeId[] {
    // A machine learns of its removal only afterwards.
    const removed = this.#row?.removed.map(({ storageId }) => storageId) ?? [];
    return this.#environment.machines.current
      .filter(({ isMember, storageId }) => isMember && !removed.includes(storageId))
      .map(({ name }) => name);
  }

  isFaulty(node: NodeId): boolean {
    const machine = this.#environment.machines.of(node);
    if (machine === null || !machine.isMember) return this.#faulty.has(node);
    return this.#faulty.has(node) || this.#faulty.has(machine) || !machine.diskSurvived;
  }

  isHealthy(node: NodeId): boolean {
    const isUp = this.#environment.machines.of(node)?.state === 'up';
    return isUp && !this.isFaulty(node) && this.members.includes(node);
  }

  get isChanging(): boolean {
    return this.#environment.operator.open.length > 0 || this.#row?.departures.length !== 0;
  }

  /** Marks the nodes of the fault as faulty. Returns false instead if too few would remain healthy. */
  admit(fault: Fault): boolean {
    if (fault.kind === 'drop' && !toleratedDrops.includes(fault.message)) return false;
    const { machines, quorumGuard } = this.#environment;
    const { members } = this;
    const victims = victimsOf(fault);
    const isIntact = (node: NodeId) => !victims.includes(node) && !this.isFaulty(node);
    const isTolerable =
      this.#plan.pbft === undefined
        ? isMajority(members, isIntact) &&
          [...quorumGuard.votingSets(machines), ...this.#worstGrownSets(isIntact)].every((set) =>
            isMajority(set, isIntact),
          )
        : members.length - members.filter(isIntact).length <= liarsMax(members.length);
    if (!isTolerable) return false;
    for (const node of victims) this.#faulty.add(isNetworkEffect(fault) ? node : machines.of(node));
    if (breaksLinks(fault) && fault.to.length > 0)
      this.#linkEnds.push([...fault.from, ...fault.to]);
    return true;
  }

  /**
   * A growing group promotes its learners one by one, and may promote one that has only just failed. These
   * are the voters that it would have if it promoted only those.
   */
  #worstGrownSets(isIntact: (node: NodeId) => boolean): readonly NodeId[][] {
    return (this.#row?.placement ?? []).flatMap((wanted, group) => {
      const { voters = wanted, learners = [] } = this.#leadingRaft(group)?.configuration ?? {};
      const failed = learners.filter((node) => wanted.includes(node) && !isIntact(node));
      return voters.length < wanted.length ? [[...voters, ...failed]] : [];
    });
  }

  /** The ends of the faults that leave the links to some healthy node intact. */
  get partlyCutOff(): readonly NodeId[] {
    const healthy = this.members.filter((node) => this.isHealthy(node));
    return this.#linkEnds.filter((ends) => healthy.some((node) => !ends.includes(node))).flat();
  }

  /**
   * False if a change of the cluster has placed a group mostly on faulty nodes, for example by lowering
   * the replication factor. Progress is not promised then.
   */
  get isPlacementHealthy(): boolean {
    const row = this.#row;
    const sets = row === null ? [] : [row.members.map(({ node }) => node), ...row.placement];
    return sets.every((set) => isMajority(set, (node) => !this.isFaulty(node)));
  }

  /** The leader of the latest term of a group, or the primary of a PBFT cluster. */
  leaderOf(group: number): NodeId | undefined {
    const { current } = this.#environment.machines;
    const pbft = current.find(({ name }) => this.isHealthy(name))?.pbft;
    return pbft ? pbft.view().primary : (this.#leadingRaft(group)?.leader ?? undefined);
  }

  /** Describes a change of the cluster that has not ended although nothing blocks it, or returns null. */
  findOpenChange(): string | null {
    const row = this.#row;
    // Until all members have been upgraded, changes are refused at once.
    if (row === null || !hasFeature(row.featureLevel, 'elasticity')) return null;
    const needed = new Set<NodeId>();
    const uninformed = new Set<number>();
    for (const [group, wanted] of row.placement.entries()) {
      const configuration = this.#leadingRaft(group)?.configuration;
      if (configuration === undefined) return `group ${group} has no leader`;
      const { voters, votersOutgoing } = configuration;
      const healthy = voters.filter((node) => this.isHealthy(node));
      // Nobody who could lead this group learns of the change.
      if (healthy.length > 0 && healthy.every((node) => this.#isCutOff(node, 0))) {
        uninformed.add(group);
        continue;
      }
      const missing = wanted.filter((node) => !voters.includes(node));
      const isMoving = votersOutgoing.length > 0 || voters.length > wanted.length;
      if (isMoving || missing.some((node) => this.isHealthy(node) && !this.#isCutOff(node, group)))
        return `group ${group} has the voters ${voters.join(' ')} instead of ${wanted.join(' ')}`;
      // The old replicas have to stay until the faulty node has its copy.
      if (missing.length > 0) for (const node of voters) needed.add(node);
    }
    const due = row.departures
      .filter(({ groups }) => !groups.some((group) => uninformed.has(group)))
      .find((departure) => this.#isDue(departure, row, needed));
    if (due !== undefined)
      return `${due.node} (${due.how}) is not released by groups ${due.groups.join()}`;
    return row.departures.length > 0 ? null : (this.#environment.operator.open[0] ?? null);
  }

  /** A leader that reaches a majority may stay, so for its group, the other end of the link is faulty. */
  #isCutOff(node: NodeId, group: number): boolean {
    const leader = this.leaderOf(group) ?? node;
    return (
      leader !== node && this.#linkEnds.some((ends) => ends.includes(leader) && ends.includes(node))
    );
  }

  #isDue({ node, how, groups }: Departure, row: ControlRow, needed: ReadonlySet<NodeId>): boolean {
    if (how === 'lost') return true;
    if (this.isHealthy(node))
      return !needed.has(node) && !groups.some((group) => this.#isCutOff(node, group));
    // A faulty node may have writes at `one` that it cannot hand over, so it stays until it is declared lost.
    const { deadNodeTimeoutMs, replicationFactor } = row.settings;
    const stays = (name: NodeId) => row.departures.every((each) => each.node !== name);
    const others = this.members.filter((name) => this.isHealthy(name) && stays(name));
    const isDead = this.#environment.machines.of(node)?.state !== 'up';
    return (
      isDead && deadNodeTimeoutMs <= deadNodeTimeoutMsMax && others.length >= replicationFactor
    );
  }

  #leadingRaft(group: number) {
    return this.#environment.machines.current
      .flatMap(({ node }) => node?.replica(groupId(group))?.raft ?? [])
      .filter(({ isLeader }) => isLeader)
      .sort((a, b) => b.term - a.term)[0];
  }

  get #row(): ControlRow | null {
    return newestRow({ machines: this.#environment.machines.current, partitions: 0 });
  }
}

/** A link that is only a little slow or lossy still counts as healthy (docs/guide/faults.md). */
function breaksLinks(fault: Fault): fault is Extract<Fault, { kind: 'slow' | 'flaky' | 'drop' }> {
  if (fault.kind === 'slow') return fault.delayMs + fault.jitterMs > 400;
  return fault.kind === 'flaky' ? fault.share > 0.05 : fault.kind === 'drop';
}

function isMajority(nodes: readonly NodeId[], counts: (node: NodeId) => boolean): boolean {
  return nodes.filter(counts).length >= majority(nodes.length);
}

/** The nodes without which the rest of the cluster is not affected by the fault. */
function victimsOf(fault: Fault): readonly NodeId[] {
  if ('node' in fault) return [fault.node];
  // Nodes that join later are in no group of a split, so their side has to be the healthy one.
  if (fault.kind === 'partition') return fault.groups.flat();
  if (!('oneWay' in fault)) return [];
  return fault.to.length === 1 && fault.from.length > 1 ? fault.to : fault.from;
}
