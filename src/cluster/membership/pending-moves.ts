// Compares the desired placement, which the control group decides, with the actual voters of each
// group.

import type { ControlRow } from '../../core/model/control-row.ts';
import { limits } from '../../core/model/limits.ts';
import type { GroupView } from '../../database/status/group-views.ts';
import { sum } from '../../foundation/arrays.ts';
import type { ClusterFile } from '../../foundation/wire/cluster-file.ts';

export interface NodeMoves {
  readonly node: string;
  /** Partitions in which the node votes, out of those assigned to it. */
  readonly moved: number;
  readonly total: number;
}

export interface Departing {
  readonly node: string;
  readonly how: 'leaving' | 'lost';
  /** Groups that the node has not left yet. */
  readonly groups: number;
}

export interface Moves {
  /** Desired partition replicas, and how many of them do not vote yet. */
  readonly replicas: number;
  readonly remaining: number;
  /** Replicas that vote although the placement no longer includes them. */
  readonly surplus: number;
  readonly joining: readonly NodeMoves[];
  readonly departures: readonly Departing[];
}

interface GroupMoves {
  readonly wanted: readonly string[];
  readonly missing: readonly string[];
  readonly surplus: readonly string[];
}

/** Remaining moves. Groups without a responding leader are skipped. */
export function movesOf(row: ControlRow, views: readonly GroupView[]): Moves {
  const groups = groupMoves(row, views);
  const nodes = row.members.map((member) => member.node as string);
  const leaving = new Set<string>(row.departures.map(({ node }) => node));
  const joining = nodes.filter((node) => !leaving.has(node) && isJoining(node, groups, leaving));
  return {
    replicas: sum(groups.map(({ wanted }) => wanted.length)),
    remaining: sum(groups.map(({ missing }) => missing.length)),
    surplus: sum(groups.map(({ surplus }) => surplus.length)),
    joining: joining.map((node) => nodeMoves(row, views, node)),
    departures: row.departures.map(({ node, how, groups: held }) => {
      return { node, how, groups: held.length };
    }),
  };
}

/**
 * Is the row older than cluster.json? A node that was cut off may report the members from before a join or
 * removal, which would bring back removed nodes and make new ones look removed.
 */
export function isOutdated(
  row: Pick<ControlRow, 'members' | 'removed'>,
  file: Pick<ClusterFile, 'members' | 'removed'>,
): boolean {
  const isIn = (list: readonly { readonly storageId: string }[], id: string): boolean =>
    list.some(({ storageId }) => storageId === id);
  if (row.members.some(({ storageId }) => isIn(file.removed, storageId))) return true;
  // The row is also outdated if cluster.json has a member that the row has never heard of. That test is
  // unreliable if the row's list of removed members is full, because it may have dropped that member.
  if (row.removed.length >= limits.removedMembersMax) return false;
  return file.members.some(({ storageId }) => !isIn([...row.members, ...row.removed], storageId));
}

export function nodeMoves(row: ControlRow, views: readonly GroupView[], node: string): NodeMoves {
  const wanted = row.placement.flatMap((nodes, group) =>
    group > 0 && (nodes as readonly string[]).includes(node) ? [group] : [],
  );
  const moved = wanted.filter((group) => views[group]?.voters.includes(node) === true);
  return { node, moved: moved.length, total: wanted.length };
}

/**
 * The groups in which a new node has not taken over its vote yet. Other moves in the same groups do not
 * count, because they may wait for a node that is down.
 */
export function groupsToJoin(row: ControlRow, views: readonly GroupView[], node: string): number[] {
  return row.placement.flatMap((nodes: readonly string[], group) => {
    const view = views[group];
    if (group === 0) return hasJoinedControl(row, view, node) ? [] : group;
    const hasJoined =
      view?.leader && view.voters.includes(node) && view.voters.length <= nodes.length;
    return hasJoined || !nodes.includes(node) ? [] : group;
  });
}

/**
 * Has the node joined the control group? Usually it is enough that it is a learner. But if it is meant to
 * vote and the group has an even number of voters, it must be a voter, because one more voter then lets the
 * group survive one more failure.
 */
function hasJoinedControl(row: ControlRow, control: GroupView | undefined, node: string): boolean {
  if (control === undefined) return false;
  if (control.voters.includes(node)) return true;
  const isDue =
    row.placement[0]?.some((voter) => voter === node) && control.voters.length % 2 === 0;
  return !isDue && control.learners.includes(node);
}

/** A group that must commit, and the nodes that it needs for a change, besides a majority. */
export interface Need {
  readonly group: number;
  /** These nodes must store a replica. */
  readonly receivers?: readonly string[];
  /** This node must hand its replica over. */
  readonly leaver?: string;
  /** The voters after the change, which must be able to elect a leader. */
  readonly wanted?: readonly string[];
}

/**
 * What is needed until every partition has its desired voters, every member takes part in the control
 * group, and no removal is in progress. Promotion to voter of the control group moves no data, so it does
 * not count.
 */
export function unfinishedMoves(row: ControlRow, views: readonly GroupView[]): Need[] {
  const hearing = [...(views[0]?.voters ?? []), ...(views[0]?.learners ?? [])];
  const outside = row.members.map(({ node }) => node).filter((node) => !hearing.includes(node));
  return [
    ...(outside.length === 0 ? [] : [{ group: 0, receivers: outside }]),
    ...row.placement.flatMap((nodes, group) =>
      group === 0 || isSettled(views[group], nodes)
        ? []
        : { group, receivers: missingVoters(nodes, views[group]), wanted: nodes },
    ),
    ...row.departures.flatMap((departure) => departureNeeds(row.placement, views, departure)),
  ];
}

/** A lost node is removed at once. A leaving node keeps each vote until another node takes it over. */
export function departureNeeds(
  placement: ControlRow['placement'],
  views: readonly GroupView[],
  { node, how, groups }: Omit<Departing, 'groups'> & { readonly groups: readonly number[] },
): Need[] {
  // The control group releases a member last.
  const partitions = groups.filter((group) => group > 0);
  return (partitions.length > 0 ? partitions : [0]).map((group) => {
    if (how === 'lost') return { group };
    const view = views[group];
    const wanted = view?.voters.includes(node) ? (placement[group] ?? []) : [];
    const need = { group, receivers: missingVoters(wanted, view), wanted };
    return group === 0 ? need : { ...need, leaver: node };
  });
}

function missingVoters(wanted: readonly string[], view: GroupView | undefined): string[] {
  return wanted.filter((node) => !view?.voters.includes(node));
}

function isSettled(view: GroupView | undefined, nodes: readonly string[]): boolean {
  if (view === undefined || view.leader === null) return false;
  const same =
    view.voters.length === nodes.length && nodes.every((node) => view.voters.includes(node));
  return same && view.learners.length === 0;
}

function groupMoves(row: ControlRow, views: readonly GroupView[]): GroupMoves[] {
  return row.placement.flatMap((wanted: readonly string[], group) => {
    const view = views[group];
    if (group === 0 || view === undefined || view.leader === null) return [];
    const missing = wanted.filter((node) => !view.voters.includes(node));
    const surplus = view.voters.filter((node) => !wanted.includes(node));
    return [{ wanted, missing, surplus }];
  });
}

/**
 * A node counts as joining if it holds none of its replicas yet, or is taking over replicas from members that
 * stay. A node that only takes over from a leaving member, or gets additional copies, is not joining.
 */
function isJoining(
  node: string,
  groups: readonly GroupMoves[],
  leaving: ReadonlySet<string>,
): boolean {
  const missing = groups.filter((group) => group.missing.includes(node));
  if (missing.length === 0) return false;
  const wanted = groups.filter((group) => group.wanted.includes(node));
  const takesOver = missing.some(({ surplus }) => surplus.some((other) => !leaving.has(other)));
  return takesOver || missing.length === wanted.length;
}

/** The names of a few nodes, or else their number, so that a line of progress stays short. */
export function describeNodes(nodes: readonly string[]): string {
  return nodes.length > 3 ? `${nodes.length} nodes` : nodes.join(', ');
}
