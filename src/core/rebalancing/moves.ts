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
  membersOf,
} from '../model/configuration.ts';
import type { ControlRow, Departure, Member } from '../model/control-row.ts';
import { controlGroup, type GroupId, type NodeId, type StorageId } from '../model/ids.ts';
import { type Bounds, limits } from '../model/limits.ts';
import { type DesiredRow, desiredRow } from '../placement/partition-table.ts';
import type { Outbox } from '../replicas/durability.ts';
import type { Detector, Liveness } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';
import { isSettled } from './releases.ts';

/** How often the leader checks whether a step is done. */
const checkTicks = 5;
/** How often it checks when every group is in place. */
const idleCheckTicks = 50;

export interface MovesOptions {
  readonly self: NodeId;
  readonly replicas: Replicas;
  readonly liveness: Liveness;
  readonly bounds: Pick<Bounds, 'movesMax' | 'moveBytesMax' | 'stableTicks'>;
}

export class Moves {
  readonly #options: MovesOptions;
  #sinceCheck = 0;
  /** The control row for which the last check found every group in place, or null if some were not. */
  #settledBy: ControlRow | null = null;

  constructor(options: MovesOptions) {
    this.#options = options;
  }

  tick(ticks: number): void {
    this.#sinceCheck += ticks;
    if (this.#sinceCheck < checkTicks) return;
    const row = this.#options.replicas.controlRow;
    const rests = row !== null && row === this.#settledBy;
    if (row === null || (rests && this.#sinceCheck < idleCheckTicks)) return;
    this.#sinceCheck = 0;
    const leads = this.#options.replicas.all.filter(({ raft }) => raft.isLeader);
    const settled = leads.filter(isSettled);
    const budget = this.#budgetLeft(row, settled);
    const moving = settled.filter((replica) => this.#advance(replica, row, budget));
    this.#settledBy = moving.length === 0 && settled.length === leads.length ? row : null;
  }

  /**
   * How many more replicas and bytes may be copied now. Copies in progress are the expensive part of a
   * move.
   */
  #budgetLeft(row: ControlRow, leading: readonly Replica[]): Budget {
    const { movesMax, moveBytesMax } = this.#options.bounds;
    const budget: Budget = { moves: movesMax, bytes: moveBytesMax };
    for (const replica of leading) {
      const { learners } = replica.raft.configuration;
      const wanted = desiredRow(row, replica.group).voters;
      if (replica.group === controlGroup || !learners.some((node) => wanted.includes(node))) {
        continue;
      }
      spend(budget, replica);
    }
    return budget;
  }

  /** Takes the next step of a group's move. Returns false if the group is already in place for this row. */
  #advance(replica: Replica, row: ControlRow, budget: Budget): boolean {
    const { configuration } = replica.raft;
    // Wait if the group was configured from a newer placement than this node knows, so as not to undo that.
    if (replica.group !== controlGroup && epochOf(configuration) > row.epoch) return true;
    const isReleasing = releaseLost(replica, row);
    const wanted = desiredRow(row, replica.group);
    if (isAsWanted(configuration, wanted)) {
      if (!isReportDue(replica, row)) return isReleasing;
      this.#proposeChanges(replica, [], row);
      return true;
    }
    const changes =
      this.#additions(replica, wanted, budget) ?? this.#exchange(replica, wanted, row);
    if (changes.length > 0) this.#proposeChanges(replica, changes, row);
    return true;
  }

  #proposeChanges(replica: Replica, changes: readonly MemberChange[], { epoch }: ControlRow): void {
    replica.touch();
    replica.raft.proposeConfiguration(changes, epoch);
  }

  /** Adds one missing member as a learner; null when none can be added now. */
  #additions(replica: Replica, wanted: DesiredRow, budget: Budget): MemberChange[] | null {
    const { liveness } = this.#options;
    const here = membersOf(replica.raft.configuration);
    const isMissing = (node: NodeId) => !here.includes(node) && liveness.reachable(node);
    const missing = [...wanted.voters, ...wanted.learners].find(isMissing);
    if (missing === undefined) return null;
    if (replica.group !== controlGroup) {
      if (budget.moves <= 0 || budget.bytes <= 0) return null;
      spend(budget, replica);
    }
    return [{ node: missing, to: 'learner' }];
  }

  /** Promotes learners that have caught up, and removes as many voters as are then too many. */
  #exchange(replica: Replica, wanted: DesiredRow, row: ControlRow): MemberChange[] {
    const { voters, learners } = replica.raft.configuration;
    const ready = this.#readyOf(replica, wanted, row);
    const promoted = ready.filter((node) => learners.includes(node));
    const unwanted = voters.filter((node) => !wanted.voters.includes(node));
    const lost = unwanted.filter((node) => isLost(row, node));
    const living = unwanted.filter((node) => !lost.includes(node));
    const kept = voters.length - unwanted.length + promoted.length;
    const spare = Math.max(0, kept + living.length - wanted.voters.length);
    // If this node, the leader, must go too, remove it last. It transfers its leadership first.
    const { self } = this.#options;
    const inOrder = [...living].sort((a, b) => Number(a === self) - Number(b === self));
    const unwantedLearners = learners.filter((node) => !membersOfRow(wanted).includes(node));
    return [
      ...promoted.map((node) => ({ node, to: 'voter' }) as const),
      ...[...lost, ...inOrder.slice(0, spare)].map((node) => removalOf(node, wanted)),
      ...unwantedLearners.map((node) => ({ node, to: 'removed' }) as const),
    ];
  }

  #readyOf(replica: Replica, wanted: DesiredRow, row: ControlRow): readonly NodeId[] {
    const ready = replica.raft
      .progressOf()
      .filter(({ node, caughtUp }) => caughtUp && wanted.voters.includes(node))
      .map(({ node }) => node);
    if (replica.group !== controlGroup) return ready;
    const { voters } = replica.raft.configuration;
    const isGoing = (node: NodeId) => !wanted.voters.includes(node) && !isLost(row, node);
    return this.#stableOf(ready, voters, voters.some(isGoing));
  }

  /**
   * Selects which of the `ready` nodes may vote in the control group now. A new voter must have been
   * reachable for a while, or the majority would depend on a node that comes and goes.
   *
   * One node may skip this wait if the number of voters is even and no live voter is leaving (`someGo`).
   * Going from 2 to 3 voters, for example, does not raise the majority.
   */
  #stableOf(
    ready: readonly NodeId[],
    voters: readonly NodeId[],
    someGo: boolean,
  ): readonly NodeId[] {
    const { liveness, bounds } = this.#options;
    const { stableTicks } = bounds;
    const stable = ready.filter(
      (node) => voters.includes(node) || liveness.wellTicks(node) >= stableTicks,
    );
    const next = ready.find((node) => !stable.includes(node));
    const isNew = stable.some((node) => !voters.includes(node));
    if (next === undefined || someGo || isNew || voters.length % 2 === 1) return stable;
    return [...stable, next];
  }
}

/** Releases departed nodes whose disks are lost, because the partition need not keep tombstones for them. */
function releaseLost(replica: Replica, row: ControlRow): boolean {
  if (replica.machine.kind !== 'data') return false;
  const { departed } = replica.machine.partition;
  for (const node of departed) {
    const isMember = row.members.some((member) => member.node === node);
    if (!isMember || isLost(row, node)) replica.propose({ kind: 'owner-released', node });
  }
  return departed.length > 0;
}

/**
 * True if a member is departing, and this group's configuration still has an epoch from before the departure.
 * The group must log the newer epoch before it can report that it no longer needs the member.
 */
function isReportDue({ group, raft }: Replica, { departures }: ControlRow): boolean {
  if (group === controlGroup) return false;
  const epoch = epochOf(raft.configuration);
  return departures.some(
    (departure) => departure.groups.includes(group) && epoch < departure.epoch,
  );
}

interface Budget {
  moves: number;
  bytes: number;
}

function spend(budget: Budget, replica: Replica): void {
  budget.moves -= 1;
  budget.bytes -= replica.machine.kind === 'data' ? replica.machine.partition.bytes : 0;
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
  #sinceReported = 0;

  constructor(options: DeparturesOptions) {
    this.#options = options;
  }

  tick(ticks: number): void {
    this.#sinceReported += ticks;
    if (this.#sinceReported < reportTicks) return;
    this.#sinceReported = 0;
    const { controlRow, all } = this.#options.replicas;
    if (controlRow === null || controlRow.departures.length === 0) return;
    const leading = all.filter(isSettled);
    for (const departure of controlRow.departures) this.#report(departure, leading);
  }

  /** Records what the control group does not know yet, if this node leads it. */
  onReport({ node, groups, epoch }: ReportReleased): void {
    const { control, controlRow } = this.#options.replicas;
    if (!control?.raft.isLeader) return;
    const departure = controlRow?.departures.find(
      (one) => one.node === node && one.epoch === epoch,
    );
    const news = groups.filter((group) => departure?.groups.includes(group));
    if (news.length === 0) return;
    control.propose({ kind: 'groups-released', node, groups: news });
  }

  #report(departure: Departure, leading: readonly Replica[]): void {
    const { node, epoch } = departure;
    const groups = leading
      .filter((replica) => hasReleased(replica, departure))
      .map(({ group }) => group);
    if (groups.length === 0) return;
    const report = { kind: 'report-released', node, groups, epoch } as const;
    const { self, replicas, outbox } = this.#options;
    const leader = replicas.control?.raft.leader ?? null;
    if (leader === self) this.onReport(report);
    else if (leader !== null) outbox.send(leader, report);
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

/** How often the tasks are checked, and thus how long a proposal may take before it is repeated. */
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
  #sinceCheck = 0;

  constructor(options: ControlLeaderTasksOptions) {
    this.#options = options;
  }

  tick(ticks: number): void {
    this.#sinceCheck += ticks;
    if (this.#sinceCheck < controlCheckTicks) return;
    const passed = this.#sinceCheck;
    this.#sinceCheck = 0;
    const { control, controlRow } = this.#options.replicas;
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

  #countDead({ members }: ControlRow, ticks: number): void {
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

  /** The member that has been dead for longest, if enough others are alive to hold its copies. */
  #lost({ members, departures, settings }: ControlRow): readonly MembershipCommand[] {
    const { liveness } = this.#options;
    const departing = departures.map(({ node }) => node);
    const staying = members.filter(({ node }) => !departing.includes(node));
    const living = staying.filter(({ node }) => liveness.reachable(node));
    if (living.length < settings.replicationFactor) return [];
    const ticksMax = Math.ceil(settings.deadNodeTimeoutMs / limits.tickMs);
    const dead = staying.filter((member) => this.#deadTicks(member) >= ticksMax);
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
    control.propose(command);
  }
}

type Beliefs = ReturnType<Detector['beliefs']>;
const noBeliefs: Beliefs = new Map();

/** True if a member is dead, or was never seen by this node and so may have been dead all along. */
function isDeadOrUnmet(beliefs: Beliefs, node: NodeId): boolean {
  const state = beliefs.get(node)?.state;
  return state === 'dead' || state === 'unknown' || state === undefined;
}

/** Raises the feature level when all members support a higher one. */
function raised(row: ControlRow): readonly MembershipCommand[] {
  const level = announcedLevel(row);
  return level > row.featureLevel ? [{ kind: 'feature-level-raised', level }] : [];
}
