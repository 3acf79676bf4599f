// The leader of a group moves it to its desired placement, one reconfiguration at a time:
//
//   add a learner ─► it catches up (snapshot, entries) ─► promote it and remove an unwanted voter ─► …
//
// The number of voters with intact disks never falls below what it was or should be. The desired placement
// comes from the control group; the progress of a move is only in the group's own log, so that a new
// leader continues where the last one stopped.

import { announcedLevel } from '../control/control.ts';
import type { ReportReleased } from '../messages.ts';
import type { MembershipCommand } from '../model/command.ts';
import {
  type Configuration,
  epochOf,
  type MemberChange,
  majority,
  membersOf,
} from '../model/configuration.ts';
import type { ControlRow, Departure, Member } from '../model/control-row.ts';
import { vacancies } from '../model/control-row.ts';
import { controlGroup, type GroupId, type NodeId, type StorageId } from '../model/ids.ts';
import { type Bounds, limits } from '../model/limits.ts';
import { type DesiredRow, desiredRow } from '../placement/partition-table.ts';
import { sharedZoneCount } from '../placement/ring.ts';
import type { Outbox } from '../replicas/durability.ts';
import type { Detector, Liveness } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';
import { isSettled } from './releases.ts';

/** How often the leader checks its groups when all are in place. Otherwise it does so at every tick. */
const idleCheckTicks = 50;
/** Copying a key takes about as long as copying this many bytes of a value. */
const keyCostBytes = 256;

export interface MovesOptions {
  readonly self: NodeId;
  readonly replicas: Replicas;
  readonly liveness: Liveness;
  readonly bounds: Pick<Bounds, 'movesMax' | 'moveBytesMax'>;
}

export class Moves {
  readonly #options: MovesOptions;
  #sinceCheck = 0;
  /** The control row for which the last check found every group in place, or null if some were not. */
  #settledBy: ControlRow | null = null;

  constructor(options: MovesOptions) {
    this.#options = options;
  }

  /**
   * Advances the moves of the groups that this node leads. While nothing moves, it checks only now and then.
   * During a change (`isBusy`) it always checks, because it may have just been elected in a moving group.
   */
  tick(ticks: number, isBusy: boolean): void {
    this.#sinceCheck += ticks;
    const row = this.#options.replicas.controlRow;
    const rests = !isBusy && row === this.#settledBy;
    if (row === null || (rests && this.#sinceCheck < idleCheckTicks)) return;
    this.#sinceCheck = 0;
    const leads = this.#options.replicas.all.filter(({ raft }) => raft.isLeader);
    const settled = leads.filter(isSettled);
    const copies = copiesInProgress(row, leads);
    const moving = settled.filter((replica) => this.#advance(replica, row, copies));
    this.#settledBy = moving.length === 0 && settled.length === leads.length ? row : null;
  }

  /** Takes the next step of a group's move. Returns false if the group is already in place for this row. */
  #advance(replica: Replica, row: ControlRow, copies: Copies): boolean {
    const { configuration } = replica.raft;
    // Wait if the group was configured from a newer placement than this node knows, so as not to undo that.
    if (replica.group !== controlGroup && epochOf(configuration) > row.epoch) return true;
    const isReleasing = releaseLost(replica, row);
    const wanted = desiredRow(row, replica.group);
    const isDue = isReportDue(replica, row);
    if (isAsWanted(configuration, wanted) && !isDue) return isReleasing;
    const changes =
      this.#additions(replica, wanted, copies) ?? this.#exchange(replica, wanted, row);
    if (changes.length > 0 || isDue) this.#proposeChanges(replica, changes, row);
    return true;
  }

  #proposeChanges(replica: Replica, changes: readonly MemberChange[], { epoch }: ControlRow): void {
    replica.touch();
    replica.raft.proposeConfiguration(changes, epoch);
    replica.raft.includeAll();
  }

  /** Adds one missing member as a learner; null when none can be added now. */
  #additions(replica: Replica, wanted: DesiredRow, copies: Copies): MemberChange[] | null {
    const { liveness, bounds } = this.#options;
    const here = membersOf(replica.raft.configuration);
    const isMissing = (node: NodeId) => !here.includes(node) && liveness.reachable(node);
    const hasRoom = (node: NodeId) => {
      const { count = 0, bytes = 0 } = copies.get(node) ?? {};
      return (
        replica.group === controlGroup || (count < bounds.movesMax && bytes < bounds.moveBytesMax)
      );
    };
    const missing = membersOfRow(wanted).filter(isMissing).find(hasRoom);
    if (missing === undefined) return null;
    addCopy(copies, missing, replica);
    return [{ node: missing, to: 'learner' }];
  }

  /** Promotes learners that have caught up, and removes as many voters as are then too many. */
  #exchange(replica: Replica, wanted: DesiredRow, row: ControlRow): MemberChange[] {
    const { voters, learners } = replica.raft.configuration;
    const unwanted = voters.filter((node) => !wanted.voters.includes(node));
    const lost = unwanted.filter((node) => isLost(row, node));
    // Most groups of a large change only wait for their turn to be copied.
    if (learners.length + lost.length === 0 && voters.length <= wanted.voters.length) return [];
    const ready = replica.raft.progressOf().flatMap(({ node, caughtUp }) => (caughtUp ? node : []));
    const promoted = ready.filter(
      (node) => learners.includes(node) && wanted.voters.includes(node),
    );
    const living = unwanted.filter((node) => !lost.includes(node));
    const kept = voters.length - unwanted.length + promoted.length;
    const spare = Math.max(0, kept + living.length - wanted.voters.length);
    // Voters that are behind go first, because the majority should not depend on them. Next are those in the
    // zone of a new voter, so that no zone gets a majority. Otherwise this node, the leader, goes last.
    const newVoters = row.members.filter(({ node }) => promoted.includes(node));
    const isSucceeded = (node: NodeId) =>
      row.members.some((each) => each.node === node && sharedZoneCount(each, newVoters) > 0);
    const rankOf = (node: NodeId) =>
      4 * Number(ready.includes(node)) +
      2 * Number(!isSucceeded(node)) +
      Number(node === this.#options.self);
    const inOrder = [...living].sort((a, b) => rankOf(a) - rankOf(b));
    const leaving = [...lost, ...inOrder.slice(0, spare)];
    const staying = [...voters, ...promoted].filter((node) => !leaving.includes(node));
    // A voter whose disk has stalled still answers heartbeats, but the group could commit nothing with it.
    const keepsMajority =
      staying.filter((node) => ready.includes(node)).length >= majority(staying.length);
    const unwantedLearners = learners.filter((node) => !membersOfRow(wanted).includes(node));
    return [
      ...promoted.map((node) => ({ node, to: 'voter' }) as const),
      ...(keepsMajority ? leaving : lost).map((node) => removalOf(node, wanted)),
      ...unwantedLearners.map((node) => ({ node, to: 'removed' }) as const),
    ];
  }
}

/** Releases departed nodes whose disks are lost, because the partition need not keep tombstones for them. */
function releaseLost(replica: Replica, row: ControlRow): boolean {
  if (replica.machine.kind !== 'data') return false;
  const { departed } = replica.machine.partition;
  for (const node of departed) {
    const isMember = row.members.some((member) => member.node === node);
    if (!isMember || isLost(row, node)) replica.proposeOnce({ kind: 'owner-released', node });
  }
  return departed.length > 0;
}

/**
 * True if a departing member is not in this group, whose configuration still has an epoch from before the
 * departure. The group must log the newer epoch before it can report that it does not need the member, also
 * while its own move waits for an absent node.
 */
function isReportDue({ group, raft }: Replica, { departures }: ControlRow): boolean {
  if (group === controlGroup) return false;
  return departures.some(
    ({ node, groups, epoch }) =>
      epochOf(raft.configuration) < epoch &&
      groups.includes(group) &&
      !membersOf(raft.configuration).includes(node),
  );
}

/**
 * The copies in progress, which are the expensive part of a move. They are limited for each receiver
 * separately, so that one that is dead or slow holds up no other.
 */
type Copies = Map<NodeId, { readonly count: number; readonly bytes: number }>;

function copiesInProgress(row: ControlRow, leading: readonly Replica[]): Copies {
  const copies: Copies = new Map();
  for (const replica of leading) {
    for (const node of replica.raft.configuration.learners)
      if (row.placement[replica.group]?.includes(node)) addCopy(copies, node, replica);
  }
  return copies;
}

function addCopy(copies: Copies, to: NodeId, { machine }: Replica): void {
  if (machine.kind !== 'data') return;
  const { count = 0, bytes = 0 } = copies.get(to) ?? {};
  const size = machine.partition.bytes + machine.partition.keys * keyCostBytes;
  copies.set(to, { count: count + 1, bytes: bytes + size });
}

function removalOf(node: NodeId, wanted: DesiredRow): MemberChange {
  return { node, to: wanted.learners.includes(node) ? 'learner' : 'removed' };
}

function isLost(row: ControlRow, node: NodeId): boolean {
  return row.departures.some((departure) => departure.node === node && departure.how === 'lost');
}

function membersOfRow({ voters, learners }: DesiredRow): readonly NodeId[] {
  return [...voters, ...learners];
}

function isAsWanted({ voters, learners }: Configuration, wanted: DesiredRow): boolean {
  return isSameSet(voters, wanted.voters) && isSameSet(learners, wanted.learners);
}

function isSameSet(some: readonly NodeId[], others: readonly NodeId[]): boolean {
  return some.length === others.length && some.every((node) => others.includes(node));
}

/** How often a report is repeated. A new one is sent at once. */
const reportTicks = 20;

interface DeparturesOptions {
  readonly self: NodeId;
  readonly replicas: Replicas;
  readonly outbox: Outbox;
}

/**
 * Tells the control group when a departing member is no longer needed. The leader of each group reports this,
 * repeatedly, once the member is out of the committed configuration and has no unmerged writes left. The
 * control group itself releases the member last.
 *
 * The configuration must have the epoch of a placement without the member. Then no later leader of the group
 * can add the member again, however old its view of the control group is.
 */
export class Departures {
  readonly #options: DeparturesOptions;
  /** The groups of the last report, by the node and the epoch of the departure. */
  readonly #reported = new Map<string, string>();
  #sinceReported = 0;

  constructor(options: DeparturesOptions) {
    this.#options = options;
  }

  tick(ticks: number): void {
    this.#sinceReported += ticks;
    const isRepeated = this.#sinceReported >= reportTicks;
    if (isRepeated) {
      this.#sinceReported = 0;
      this.#reported.clear();
    }
    const { controlRow, all } = this.#options.replicas;
    if (controlRow === null || controlRow.departures.length === 0) return;
    const leading = all.filter(isSettled);
    for (const departure of controlRow.departures) this.#report(departure, leading, isRepeated);
  }

  /**
   * Records what the control group does not know yet, or passes the report on to its leader. That cannot
   * loop, because a former leader only knows leaders of later terms.
   */
  onReport(report: ReportReleased): void {
    const { node, groups, epoch } = report;
    const { control, controlRow } = this.#options.replicas;
    if (!control?.raft.isLeader) {
      if (control?.raft.leader) this.#options.outbox.send(control.raft.leader, report);
      return;
    }
    // A new leader may not have applied that the member was removed, and that its successor is leaving. The
    // entry has no epoch, so it would release the successor. Reports are repeated.
    if (control.point.term < control.raft.term) return;
    const departure = controlRow?.departures.find(
      (one) => one.node === node && one.epoch === epoch,
    );
    const news = groups.filter((group) => departure?.groups.includes(group));
    if (news.length === 0) return;
    control.proposeOnce({ kind: 'groups-released', node, groups: news });
  }

  #report(departure: Departure, leading: readonly Replica[], isRepeated: boolean): void {
    const { node, epoch } = departure;
    const groups = leading
      .filter((replica) => hasReleased(replica, departure))
      .map(({ group }) => group);
    const name = `${node} ${epoch}`;
    if (groups.length === 0 || this.#reported.get(name) === groups.join()) return;
    this.#reported.set(name, groups.join());
    const report = { kind: 'report-released', node, groups, epoch } as const;
    const { self, replicas, outbox } = this.#options;
    this.onReport(report);
    if (!isRepeated) return;
    // The link to the leader may be cut, so a repetition also goes through the other voters.
    for (const voter of replicas.control?.voters ?? [])
      if (voter !== self && voter !== replicas.control?.raft.leader) outbox.send(voter, report);
  }
}

function hasReleased(replica: Replica, { node, groups, epoch }: Departure): boolean {
  const { group, machine, raft } = replica;
  if (!groups.includes(group) || membersOf(raft.configuration).includes(node)) return false;
  if (machine.kind === 'control') return isLast(groups);
  return epochOf(raft.configuration) >= epoch && !machine.partition.departed.includes(node);
}

function isLast(groups: readonly GroupId[]): boolean {
  return groups.every((group) => group === controlGroup);
}

/** How often the tasks are checked, unless the control row has changed. */
const controlCheckTicks = 20;

interface ControlLeaderTasksOptions {
  readonly self: NodeId;
  readonly replicas: Replicas;
  readonly liveness: Liveness;
  readonly detector: Detector;
}

/**
 * What the leader of the control group does without being asked: it removes departing members that no
 * group needs any more, declares members lost that have been dead for too long, and raises the feature
 * level when all members support it. Each of these is a command in the control group's log.
 */
export class ControlLeaderTasks {
  readonly #options: ControlLeaderTasksOptions;
  /** How long each member has been dead, as observed by this leader. */
  #deadFor: ReadonlyMap<StorageId, number> = new Map();
  #checkedRow: ControlRow | null = null;
  #sinceCheck = 0;

  constructor(options: ControlLeaderTasksOptions) {
    this.#options = options;
  }

  tick(ticks: number): void {
    this.#sinceCheck += ticks;
    const { control, controlRow } = this.#options.replicas;
    if (this.#sinceCheck < controlCheckTicks && controlRow === this.#checkedRow) return;
    const passed = this.#sinceCheck;
    this.#sinceCheck = 0;
    this.#checkedRow = controlRow;
    if (controlRow === null || !control?.raft.isLeader) {
      this.#deadFor = new Map();
      return;
    }
    this.#countDead(controlRow, passed);
    const commands = [
      ...controlRow.departures.flatMap(({ node, groups }) =>
        groups.length === 0 ? [{ kind: 'member-removed', node } as const] : [],
      ),
      ...this.#lost(controlRow),
      ...raised(controlRow),
    ];
    for (const command of commands) this.#propose(control, command);
  }

  #countDead(row: ControlRow, ticks: number): void {
    const members = [...row.members, ...awaitingReplacement(row)];
    const { detector, liveness, self } = this.#options;
    const isGone = (node: NodeId) => node !== self && !liveness.reachable(node);
    // Collecting all beliefs takes time, and usually every member is reachable.
    const anyGone = members.some(({ node }) => isGone(node));
    const beliefs = anyGone ? detector.beliefs() : noBeliefs;
    const isDead = (node: NodeId) => isGone(node) && isDeadOrUnmet(beliefs, node);
    this.#deadFor = new Map(
      members.map((member) => [
        member.storageId,
        isDead(member.node) ? this.#deadTicks(member) + ticks : 0,
      ]),
    );
  }

  /**
   * The member that has been dead for longest, if enough others are alive to hold its copies. The same holds
   * for a member whose replacement was begun, but never joined.
   */
  #lost(row: ControlRow): readonly MembershipCommand[] {
    const { members, departures, settings } = row;
    const { liveness } = this.#options;
    const departing = departures.map(({ node }) => node);
    const staying = members.filter(({ node }) => !departing.includes(node));
    const living = staying.filter(({ node }) => liveness.reachable(node));
    if (living.length < settings.replicationFactor) return [];
    const ticksMax = Math.ceil(settings.deadNodeTimeoutMs / limits.tickMs);
    // A member that dies while it leaves counts too, because it can no longer hand over its writes.
    const dead = [...members, ...awaitingReplacement(row)].filter(
      (member) => !isLost(row, member.node) && this.#deadTicks(member) >= ticksMax,
    );
    const [longest] = dead.sort((a, b) => this.#deadTicks(b) - this.#deadTicks(a));
    if (longest === undefined) return [];
    const { node, storageId } = longest;
    return [{ kind: 'member-departing', node, storageId, how: 'lost', force: false }];
  }

  #deadTicks({ storageId }: Member): number {
    return this.#deadFor.get(storageId) ?? 0;
  }

  #propose(control: Replica, command: MembershipCommand): void {
    if (control.machine.kind !== 'control') return;
    if (control.machine.control.validate(command).kind === 'refused') return;
    control.proposeOnce(command);
  }
}

/** The removed members whose replicas are still kept free. */
function awaitingReplacement(row: ControlRow): readonly Member[] {
  return vacancies(row)
    .filter((node) => !isLost(row, node))
    .flatMap((node) => row.removed.findLast((member) => member.node === node) ?? []);
}

type Beliefs = ReturnType<Detector['beliefs']>;
const noBeliefs: Beliefs = new Map();

/** True if a member is dead, or was never seen by this node and so may have been dead all along. */
function isDeadOrUnmet(beliefs: Beliefs, node: NodeId): boolean {
  const state = beliefs.get(node)?.state;
  return state === undefined || ['dead', 'unknown', 'left'].includes(state);
}

/** Raises the feature level when all members support a higher one. */
function raised(row: ControlRow): readonly MembershipCommand[] {
  const level = announcedLevel(row);
  return level > row.featureLevel ? [{ kind: 'feature-level-raised', level }] : [];
}
