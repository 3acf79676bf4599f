// The state machine of the control group. Members, desired placement and settings of the cluster are one
// row, and each of their commands is a function from one row to the next. Locks have their own rows.
//
//     members      member-started, member-joined
//     departures   member-departing, groups-released, member-removed
//     settings     settings-changed, feature-level-raised
//     locks        lease-begin, lock-ask, lease-end, lock-open
//
// A new placement is planned when members, the replication factor or the rule for leaders have changed. It
// is planned once for each command, however many members that names, so that no replica moves twice.

import type { RemovedRow, StateRow } from '../model/applied-state.ts';
import { assertNever } from '../model/assert.ts';
import type { Leaver } from '../model/cluster-change.ts';
import type {
  FeatureLevelRaisedCommand,
  GroupsReleasedCommand,
  MemberDepartingCommand,
  MemberJoinedCommand,
  MemberRemovedCommand,
  MemberStartedCommand,
  MembershipCommand,
  SettingsChangedCommand,
} from '../model/command.ts';
import {
  type ControlRow,
  type Departure,
  type Feature,
  features,
  hasFeature,
  type Member,
  type Settings,
  stayingMembers,
  vacancies,
} from '../model/control-row.ts';
import { compareIds, groupId, type Incarnation, type NodeId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import { needsResizing } from '../model/request-needs.ts';
import { type CommandOutcome, type ControlResult, done, refused } from './command-outcome.ts';
import { LockTable } from './lock-table.ts';
/** The state at index 0, equal on every node. */
export type ControlBirth = Pick<
  ControlRow,
  'members' | 'settings' | 'featureLevel' | 'epoch' | 'placement'
>;

export class Control {
  readonly locks = new LockTable();
  readonly #plan: Planner;
  #row: ControlRow;
  #changed = true;

  constructor({ birth, plan }: { readonly birth: ControlBirth; readonly plan: Planner }) {
    this.#plan = plan;
    this.#row = {
      kind: 'control',
      ...birth,
      members: [...birth.members].sort((a, b) => compareIds(a.node, b.node)),
      incarnations: [],
      departures: [],
      removed: [],
    };
  }

  /** The current state. Each change replaces the object. */
  get row(): ControlRow {
    return this.#row;
  }

  get changedRows(): number {
    const { leases, locks } = this.locks;
    return leases.changed + locks.changed + (this.#changed ? 1 : 0);
  }

  member(node: NodeId): Member | undefined {
    return this.#row.members.find((member) => member.node === node);
  }

  /** The last incarnation that the node announced; 0 before its first start. */
  incarnationOf(node: NodeId): Incarnation | 0 {
    return this.#row.incarnations.find((row) => row.node === node)?.incarnation ?? 0;
  }

  apply(command: MembershipCommand): ControlResult {
    const { row, result } = outcomeOf(this.#row, command, this.#plan);
    this.#changed ||= row !== this.#row;
    this.#row = row;
    return result;
  }

  /** What `apply` would return now. Leaders check this before they propose a command. */
  validate(command: MembershipCommand): ControlResult {
    return outcomeOf(this.#row, command, this.#plan).result;
  }

  restore(rows: readonly StateRow[]): void {
    for (const row of rows) if (row.kind === 'control') this.#row = row;
    this.locks.restore(rows);
    this.#changed = false;
  }

  snapshotChunks(): StateRow[][] {
    const { leases, locks } = this.locks;
    // Each lock gets its own chunk, because it may have a long queue.
    return [[this.#row], [...leases.rows()], ...Array.from(locks.rows(), (row) => [row])];
  }

  takeChanges(): { rows: readonly StateRow[]; removed: readonly RemovedRow[] } {
    const changes = { rows: [] as StateRow[], removed: [] as RemovedRow[] };
    if (this.#changed) changes.rows.push(this.#row);
    this.#changed = false;
    this.locks.leases.takeChanges(changes);
    this.locks.locks.takeChanges(changes);
    return changes;
  }
}

function outcomeOf(row: ControlRow, command: MembershipCommand, plan: Planner): CommandOutcome {
  const missing = needsResizing(command) ? missingFeature(row, 'resizing') : null;
  if (missing !== null) return missing;
  switch (command.kind) {
    case 'member-started':
      return onMemberStarted(row, command);
    case 'member-joined':
      return onMemberJoined(row, command, plan);
    case 'member-departing':
      return onMemberDeparting(row, command, plan);
    case 'groups-released':
      return onGroupsReleased(row, command);
    case 'member-removed':
      return onMemberRemoved(row, command);
    case 'settings-changed':
      return onSettingsChanged(row, command, plan);
    case 'feature-level-raised':
      return onFeatureLevelRaised(row, command);
    default:
      return assertNever(command);
  }
}

/**
 * Records that a member has started. Refuses the start if the member's data directory is not the one with
 * which it joined.
 */
function onMemberStarted(row: ControlRow, command: MemberStartedCommand): CommandOutcome {
  const { node, storageId, incarnation, featureLevel } = command;
  const expected = row.members.find((member) => member.node === node)?.storageId;
  if (expected !== storageId) {
    const known = expected === undefined ? 'is not a member' : `belongs to ${expected}`;
    const message = `${node} started with the data directory ${storageId}, but ${known}: replace it`;
    return refused(row, 'member-unknown', message);
  }
  const last = row.incarnations.find((known) => known.node === node);
  if (last !== undefined && last.incarnation >= incarnation) return done(row);
  const others = row.incarnations.filter((known) => known !== last);
  const incarnations = [...others, { node, incarnation, featureLevel }];
  return done({ ...row, incarnations: incarnations.sort(byName) });
}

function onMemberJoined(
  before: ControlRow,
  { member: first, others = [] }: MemberJoinedCommand,
  plan: Planner,
): CommandOutcome {
  let row = before;
  for (const member of [first, ...others]) {
    const namesake = row.members.find(({ node }) => node === member.node);
    if (namesake?.storageId === member.storageId) continue;
    const refusal =
      (namesake && nameTaken(row, namesake)) ??
      storageTaken(row, member) ??
      missingFeature(row, 'elasticity') ??
      tooMany(row);
    if (refusal) return { ...refusal, row: before };
    row = { ...row, members: [...row.members, member].sort(byName) };
  }
  return done(row === before ? row : replanned(row, plan));
}

function nameTaken(row: ControlRow, { node, storageId }: Member): CommandOutcome {
  const isLeaving = row.departures.some((departure) => departure.node === node);
  const next = isLeaving ? 'wait until it has left' : 'use another name';
  const message = `${node} is already a member, with the data directory ${storageId}: ${next}`;
  return refused(row, 'member-exists', message);
}

function storageTaken(row: ControlRow, { storageId }: Member): CommandOutcome | null {
  const owns = (each: Member) => each.storageId === storageId;
  const owner = row.members.find(owns);
  const former = row.removed.find(owns);
  const next = 'use a new data directory';
  if (owner !== undefined) {
    const message = `the data directory ${storageId} belongs to ${owner.node}: ${next}`;
    return refused(row, 'member-exists', message);
  }
  if (former === undefined) return null;
  const message = `the data directory ${storageId} belonged to ${former.node}, which was removed`;
  return refused(row, 'member-exists', `${message}: ${next}`);
}

/** The number of members is limited, because each holds a replica of the control group. */
function tooMany(row: ControlRow): CommandOutcome | null {
  if (row.members.length < limits.groupMembersMax) return null;
  const message = `the cluster has ${row.members.length} members, the maximum is ${limits.groupMembersMax}`;
  return refused(row, 'overloaded', `${message}: remove one first`);
}

function byName(a: { readonly node: string }, b: { readonly node: string }): number {
  return compareIds(a.node, b.node);
}

/**
 * Members leave in three steps, so that no data is lost:
 *
 *     member-departing   it gets no more data, and every group starts to replace it
 *     groups-released    these groups no longer need it; the control group comes last
 *     member-removed     no group needs it, so it is removed; its data directory can never join again
 */
function onMemberDeparting(
  before: ControlRow,
  command: MemberDepartingCommand,
  plan: Planner,
): CommandOutcome {
  const { force, others = [], keepsPlace = false } = command;
  const leavers = [command, ...others];
  let row = before;
  for (const leaver of leavers) {
    // When the request is repeated, the first of its members may have left while the others have not.
    if (others.length > 0 && row.removed.some(({ storageId }) => storageId === leaver.storageId))
      continue;
    const outcome = withLeaver(row, leaver, { force, keepsPlace });
    if (outcome.result.kind === 'refused') return { ...outcome, row: before };
    row = outcome.row;
  }
  // Those that have only now begun to depart are still in the placement, and so are those that kept theirs.
  const vacant = vacancies(row);
  const isNew = row.departures.length > before.departures.length;
  const givesUpPlace = !keepsPlace && leavers.some(({ node }) => vacant.includes(node));
  if (!isNew && !givesUpPlace) return done(row);
  const planned = replanned(row, plan);
  const [voters = []] = planned.placement;
  const partitions = row.placement.slice(1);
  // A partition without any other replica could not even remove the node.
  const isHeld = (nodes: readonly NodeId[]) => nodes.some((node) => !vacant.includes(node));
  if (!keepsPlace || !partitions.every(isHeld)) return done(planned);
  return done({ ...planned, placement: [voters, ...partitions] });
}

/** Records the departure of one member, without planning. */
function withLeaver(
  row: ControlRow,
  leaver: Leaver,
  { force, keepsPlace }: { readonly force: boolean; readonly keepsPlace: boolean },
): CommandOutcome {
  const { node, how } = leaver;
  const other = otherDirectory(row, leaver);
  if (other !== null) return refused(row, 'member-unknown', other);
  const departure = row.departures.find((each) => each.node === node);
  if (departure?.how === how || departure?.how === 'lost') return done(row);
  if (departure !== undefined) return done(withDeparture(row, { ...departure, how }));
  // The node was removed for a replacement, which is given up now.
  if (!keepsPlace && vacancies(row).includes(node)) return done(row);
  const refusal = unknown(row, node) ?? unsupported(row, leaver) ?? needed(row, leaver, force);
  if (refusal) return refusal;
  const groups = row.placement.map((_, group) => groupId(group));
  return done(withDeparture(row, { node, how, epoch: row.epoch + 1, groups }));
}

function onGroupsReleased(row: ControlRow, command: GroupsReleasedCommand): CommandOutcome {
  const departure = row.departures.find(({ node }) => node === command.node);
  if (departure === undefined) return done(row);
  const groups = departure.groups.filter((group) => !command.groups.includes(group));
  if (groups.length === departure.groups.length) return done(row);
  return done(withDeparture(row, { ...departure, groups }));
}

function onMemberRemoved(row: ControlRow, { node }: MemberRemovedCommand): CommandOutcome {
  const member = row.members.find((each) => each.node === node);
  if (member === undefined) return done(row);
  const groups = row.departures.find((each) => each.node === node)?.groups;
  if (groups?.length !== 0) {
    const found =
      groups === undefined ? 'is not leaving' : `is still needed by ${groups.length} groups`;
    const message = `${node} ${found}, so it cannot be removed yet`;
    return refused(row, 'member-needed', message);
  }
  const others = <T extends { readonly node: NodeId }>(all: readonly T[]) =>
    all.filter((each) => each.node !== node);
  return done({
    ...row,
    members: others(row.members),
    incarnations: others(row.incarnations),
    departures: others(row.departures),
    removed: [...row.removed, member].slice(-limits.removedMembersMax),
  });
}

function withDeparture(row: ControlRow, departure: Departure): ControlRow {
  const others = row.departures.filter(({ node }) => node !== departure.node);
  return { ...row, departures: [...others, departure].sort(byDepartedNode) };
}

function byDepartedNode(a: { readonly node: NodeId }, b: { readonly node: NodeId }): number {
  return compareIds(a.node, b.node);
}

/**
 * Returns an error message if the command names another data directory than the member has now, or else null.
 * Such a command was meant for an earlier member of the same name, which has already left.
 */
function otherDirectory({ members }: ControlRow, { node, storageId }: Leaver): string | null {
  const member = members.find((each) => each.node === node);
  if (storageId === undefined || member === undefined || member.storageId === storageId)
    return null;
  const left = `${node} with the data directory ${storageId} is no longer a member`;
  return `${left}: ${node} now has ${member.storageId}`;
}

function unknown(row: ControlRow, node: NodeId): CommandOutcome | null {
  if (row.members.some((member) => member.node === node)) return null;
  const wasRemoved = row.removed.some((member) => member.node === node);
  const names = row.members.map((member) => member.node).join(', ');
  const found = wasRemoved ? `${node} was already removed` : `there is no member ${node}`;
  return refused(row, 'member-unknown', `${found}: the members are ${names}`);
}

/**
 * Refuses to remove a member if the cluster's feature level is too low for that. When the member is lost,
 * only the levels of the others count, because a lost member can no longer be upgraded.
 */
function unsupported(row: ControlRow, { node, how }: Leaver): CommandOutcome | null {
  return how === 'lost'
    ? missingFeatureWithout(row, 'elasticity', node)
    : missingFeature(row, 'elasticity');
}

/**
 * Refuses a departure that would leave too few members to take over the data, unless it is forced. A lost
 * member may always leave: its data is gone anyway, and refusing would only prevent its replacement. The
 * last member can never leave.
 */
function needed(row: ControlRow, { node, how }: Leaver, force: boolean): CommandOutcome | null {
  const stay = stayingMembers(row).filter((member) => member.node !== node).length;
  const { replicationFactor } = row.settings;
  if (stay === 0) {
    const found = `${node} is the last member, and removing it would delete all data`;
    const message = `${found}: add a node first`;
    return refused(row, 'member-needed', message);
  }
  if (how === 'lost' || force || stay >= replicationFactor) return null;
  const members = `without ${node} there are ${stay} members`;
  const found = `${members}, but the replication factor is ${replicationFactor}`;
  const next = 'add a node first, lower the replication factor, or use --force';
  return refused(row, 'member-needed', `${found}: ${next}`);
}

/**
 * Settings that may change while the cluster is running. The number of partitions and the conflict
 * resolver are fixed, because stored data depends on them.
 */
function onSettingsChanged(
  row: ControlRow,
  command: SettingsChangedCommand,
  plan: Planner,
): CommandOutcome {
  const before = row.settings;
  const settings: Settings = {
    ...before,
    replicationFactor: command.replicationFactor ?? before.replicationFactor,
    deadNodeTimeoutMs: command.deadNodeTimeoutMs ?? before.deadNodeTimeoutMs,
    ...(command.leaders && { leaders: command.leaders }),
  };
  const refusal =
    missingFeature(row, 'elasticity') ??
    wrongFactor(row, command.replicationFactor) ??
    wrongTimeout(row, command.deadNodeTimeoutMs);
  if (refusal) return refusal;
  if (
    settings.replicationFactor !== before.replicationFactor ||
    settings.leaders !== before.leaders
  )
    return done(replanned({ ...row, settings }, plan));
  return done(settings.deadNodeTimeoutMs === before.deadNodeTimeoutMs ? row : { ...row, settings });
}

function wrongFactor(row: ControlRow, factor: number | null): CommandOutcome | null {
  if (factor === null) return null;
  if (!Number.isSafeInteger(factor) || factor < 1) {
    return refused(row, 'invalid', `the replication factor must be at least 1, not ${factor}`);
  }
  const members = stayingMembers(row).length;
  if (factor <= members) return null;
  const message = `replication factor ${factor} needs ${factor} members, but there are ${members}`;
  return refused(row, 'member-needed', `${message}: add nodes first`);
}

function wrongTimeout(row: ControlRow, timeoutMs: number | null): CommandOutcome | null {
  const { deadNodeTimeoutMsMin: least, deadNodeTimeoutMsMax: most } = limits;
  const isInRange = timeoutMs !== null && timeoutMs >= least && timeoutMs <= most;
  if (timeoutMs === null || (Number.isSafeInteger(timeoutMs) && isInRange)) return null;
  const message = `the dead node timeout must be between ${least} and ${most} ms`;
  return refused(row, 'invalid', `${message}, not ${timeoutMs}`);
}

/**
 * The highest feature level that all members have announced (model/control-row.ts). A member that has never
 * started counts as 0. Lost members are ignored: they cannot be upgraded, so they would otherwise hold the
 * level down forever.
 */
export function announcedLevel(row: ControlRow): number {
  const { members, departures } = row;
  const levels = members
    .filter(({ node }) => !departures.some((each) => each.node === node && each.how === 'lost'))
    .map(({ node }) => levelOf(row, node));
  return Math.min(...levels);
}

/**
 * Raises the feature level. The command is ignored until every member has announced that level, and is then
 * proposed again.
 */
function onFeatureLevelRaised(row: ControlRow, command: FeatureLevelRaisedCommand): CommandOutcome {
  const { level } = command;
  if (level <= row.featureLevel || level > announcedLevel(row)) return done(row);
  return done({ ...row, featureLevel: level });
}

/** The refusal of an operation that the cluster does not support yet; null when it does. */
function missingFeature(row: ControlRow, feature: Feature): CommandOutcome | null {
  if (hasFeature(row.featureLevel, feature)) return null;
  const level = features[feature];
  const old = row.members.map(({ node }) => node).filter((node) => levelOf(row, node) < level);
  const next = old.length === 0 ? 'try again in a moment' : `upgrade ${old.join(', ')} first`;
  const message = `this needs feature level ${level}, but the cluster has ${row.featureLevel}: ${next}`;
  return refused(row, 'feature-missing', message);
}

/**
 * As `missingFeature`, but ignores one member, and those that have never started. If two of them lost their
 * disks, each would otherwise prevent the removal of the other.
 */
function missingFeatureWithout(
  row: ControlRow,
  feature: Feature,
  node: NodeId,
): CommandOutcome | null {
  const members = row.members.filter((each) => each.node !== node && levelOf(row, each.node) > 0);
  const level = members.length === 0 ? 0 : announcedLevel({ ...row, members });
  return level >= features[feature] ? null : missingFeature(row, feature);
}

/** The feature level that a member has announced; 0 before its first start. */
function levelOf({ incarnations }: ControlRow, node: NodeId): number {
  return incarnations.find((each) => each.node === node)?.featureLevel ?? 0;
}

interface PlanRequest {
  readonly current: ControlRow['placement'];
  /** Members that may hold replicas. */
  readonly members: readonly Pick<Member, 'node' | 'zone'>[];
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly featureLevel: number;
}

/**
 * Must return the same result on every node. Row 0 contains the voters of the control group, every
 * other row the replicas of a partition.
 */
export type Planner = (request: PlanRequest) => ControlRow['placement'];

/** The row with a new placement and the next epoch. */
function replanned(row: ControlRow, plan: Planner): ControlRow {
  const { partitions, replicationFactor } = row.settings;
  const members = stayingMembers(row);
  const { placement: current, featureLevel } = row;
  const placement = plan({ current, members, partitions, replicationFactor, featureLevel });
  return { ...row, placement, epoch: row.epoch + 1 };
}
