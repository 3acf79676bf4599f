// Checks that every group is where the control group wants it: no member is leaving, each
// configuration equals its row of the placement table, no other node has a replica, removed nodes
// have ended, and every node knows all members.

import type { Configuration } from '../../../core/model/configuration.ts';
import { type ControlRow, featureLevelOfThisBuild } from '../../../core/model/control-row.ts';
import type { NodeId, StorageId } from '../../../core/model/ids.ts';
import { membersOf } from '../invariants/configurations.ts';
import type { AddressBooks } from '../invariants/member-rules.ts';
import { replicasOf } from '../invariants/observations.ts';
import type { MachineView } from '../observers/observers.ts';

interface Cluster {
  readonly machines: readonly MachineView[];
  readonly partitions: number;
  readonly books: Pick<AddressBooks, 'of'>;
}

/**
 * Returns the machines, except removed ones whose name now belongs to a node with another disk. Members talk
 * only to the latest disk of each name, so nobody can tell the old machine that it was removed.
 */
export function reachableMachines({
  machines,
  partitions,
}: Omit<Cluster, 'books'>): readonly MachineView[] {
  const { members = [], removed = [] } = newestRow({ machines, partitions }) ?? {};
  const isSuperseded = ({ name, storageId }: MachineView): boolean =>
    removed.some((each) => each.storageId === storageId) &&
    [...removed, ...members].findLast(({ node }) => node === name)?.storageId !== storageId;
  return machines.filter((machine) => !isSuperseded(machine));
}

/** Describes the first difference from the desired placement. Null if there is none. */
export function misplacementIn(context: Cluster): string | null {
  const row = newestRow(context);
  if (row === null) return null;
  return (
    departuresIn(row) ??
    replicasOutside(context, row) ??
    machinesOutside(context, row) ??
    unknownTo(context, row)
  );
}

/** Returns the control row of the node that has applied the most of the control group's log. */
export function newestRow({ machines, partitions }: Omit<Cluster, 'books'>): ControlRow | null {
  let newest: { readonly row: ControlRow; readonly index: number } | null = null;
  for (const machine of machines) {
    for (const { machine: state, appliedIndex: index } of replicasOf(machine, partitions)) {
      if (state.kind !== 'control' || index <= (newest?.index ?? -1)) continue;
      newest = { row: state.control.row, index };
    }
  }
  return newest?.row ?? null;
}

function departuresIn({ departures }: ControlRow): string | null {
  const [first] = departures;
  if (first === undefined) return null;
  const groups = first.groups.join();
  return `${first.node} (${first.how}) is not released by groups ${groups}`;
}

function replicasOutside({ machines, partitions }: Cluster, row: ControlRow): string | null {
  for (const machine of machines) {
    for (const { group, raft } of replicasOf(machine, partitions)) {
      const { configuration } = raft.view();
      const wanted = desiredConfiguration(row, group);
      const where = `group ${group}: ${machine.name}`;
      if (words(configuration) !== words(wanted)) {
        return `${where} has the members ${words(configuration)} instead of ${words(wanted)}`;
      }
      if (!membersOf(configuration).includes(machine.name)) return `${where} still has a replica`;
    }
  }
  return null;
}

/**
 * Returns the configuration that the placement table asks for. In the control group (group 0), every member
 * that is not a voter is a learner.
 */
export function desiredConfiguration(
  { placement, members, departures }: ControlRow,
  group: number,
): Configuration {
  const stays = (node: NodeId) =>
    members.some((each) => each.node === node) && departures.every((each) => each.node !== node);
  const voters = placement[group]?.filter(stays) ?? [];
  const others = members.map(({ node }) => node).filter((node) => !voters.includes(node));
  return { voters, votersOutgoing: [], learners: group === 0 ? others : [] };
}

function words({ voters, votersOutgoing, learners }: Configuration): string {
  const sorted = (nodes: readonly NodeId[]) => [...nodes].sort().join(' ');
  return `${sorted(voters)} / ${sorted(votersOutgoing)} / ${sorted(learners)}`;
}

function machinesOutside(
  { machines }: Cluster,
  { members, featureLevel }: ControlRow,
): string | null {
  const wanted = new Set(members.map(({ storageId }) => storageId));
  const isKnown = (storageId: StorageId) =>
    machines.some((machine) => machine.storageId === storageId);
  const missing = members.find(({ storageId }) => !isKnown(storageId));
  if (missing !== undefined) return `${missing.node} is a member, but was never started`;
  const stray = machines.find((machine) => machine.node !== null && !wanted.has(machine.storageId));
  if (stray !== undefined) return `${stray.name} still runs, although it was removed`;
  const isAllUp = members.every(({ storageId }) =>
    machines.some((machine) => machine.storageId === storageId && machine.state === 'up'),
  );
  if (!isAllUp || featureLevel === featureLevelOfThisBuild) return null;
  return `all members run, but the feature level is still ${featureLevel}`;
}

function unknownTo({ machines, books }: Cluster, { members }: ControlRow): string | null {
  for (const machine of machines) {
    if (machine.node === null || !machine.isMember) continue;
    const atStart = machine.membersAtStart.map(({ storageId }) => storageId);
    const known = books.of(machine) ?? atStart;
    const missing = members.find(({ storageId }) => !known.includes(storageId));
    if (missing !== undefined) return `${machine.name} does not know of ${missing.node}`;
  }
  return null;
}
