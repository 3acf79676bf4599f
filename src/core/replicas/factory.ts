// Creates the replicas of a node: at its start from the bootstrap data and from what is on the disk, and
// later when a leader adds this node to a group. Equal bootstrap data on all nodes gives equal state at
// index 0 of every group.

import type { Bootstrap, NodeOptions } from '../contract.ts';
import { Control, type ControlBirth, type Planner } from '../control/control.ts';
import { ChangeMemory } from '../data/changes.ts';
import type { LeaseView } from '../data/expiries.ts';
import { Journal } from '../data/journal.ts';
import { lastWriteWins, type Resolver, resolverWith } from '../data/merges.ts';
import { Partition } from '../data/partition.ts';
import { assert } from '../model/assert.ts';
import { type Configuration, type HardState, membersOf } from '../model/configuration.ts';
import type { Member } from '../model/control-row.ts';
import {
  compareIds,
  controlGroup,
  type GroupId,
  groupId,
  type LogIndex,
  logIndex,
  type NodeId,
  originOf,
  term,
} from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { Random } from '../model/random.ts';
import type {
  GroupDrop,
  LogRecord,
  PersistBatch,
  Recovered,
  RecoveredGroup,
} from '../model/records.ts';
import { placeAll } from '../placement/partition-table.ts';
import { planPlacement } from '../placement/planner.ts';
import type { PlacementTable } from '../placement/ring.ts';
import type { LateMembers } from '../raft/progress.ts';
import { Raft } from '../raft/raft.ts';
import { Replica, type StateMachine } from './replica.ts';

export interface ReplicaFactoryOptions {
  readonly node: NodeOptions;
  readonly random: Random;
  readonly lateMembers: LateMembers;
  readonly knownLeases: LeaseView;
  /** Called when a replica's Raft machine may have output. */
  readonly onTouched: (replica: Replica) => void;
}

export class ReplicaFactory {
  readonly #options: NodeOptions;
  readonly #random: Random;
  readonly #lateMembers: LateMembers;
  readonly #leases: LeaseView;
  readonly #onTouched: (replica: Replica) => void;
  readonly #placement: PlacementTable;
  readonly #initialRow: ControlBirth;
  /** How often this node dropped its replica of each group. */
  readonly #lives: Map<GroupId, number>;
  /** Terms and votes of dropped replicas, which the next replica of the group must respect. */
  readonly #promises = new Map<GroupId, HardState>();
  /** Last counters of dropped journals, so that no dot is used twice. */
  readonly #counters = new Map<GroupId, number>();
  readonly #changeMemory: ChangeMemory;

  constructor({
    node: options,
    random,
    lateMembers,
    knownLeases,
    onTouched,
  }: ReplicaFactoryOptions) {
    this.#leases = knownLeases;
    this.#options = options;
    this.#changeMemory = new ChangeMemory(options.bounds);
    this.#random = random;
    this.#lateMembers = lateMembers;
    this.#onTouched = onTouched;
    this.#initialRow = initialRow(options.bootstrap, options.hash);
    this.#placement = this.#initialRow.placement;
    this.#lives = new Map(options.recovered.groups.map(({ group, life }) => [group, life]));
    for (const { group, hardState } of options.recovered.groups) {
      this.#promises.set(group, hardState);
    }
  }

  /** The replicas that this node holds when it starts, sorted by group. */
  createAll(): readonly Replica[] {
    const { recovered, bootstrap, self } = this.#options;
    const found = new Map(recovered.groups.map((group) => [group.group, group]));
    return this.#placement.flatMap((_, number) => {
      const group = groupId(number);
      const kept = found.get(group);
      const configuration = initialConfiguration(this.#placement, bootstrap.members, group);
      const isInitialMember = this.#isFounder && membersOf(configuration).includes(self);
      if (kept !== undefined && kept.life > 0) {
        return hasData(kept) ? [this.#create(group, { configuration: noMembers, kept })] : [];
      }
      if (isInitialMember) return [this.#create(group, { configuration, kept })];
      // This node joined the group later; the log contains the members.
      return kept !== undefined && hasData(kept)
        ? [this.#create(group, { configuration: noMembers, kept })]
        : [];
    });
  }

  /**
   * True if this node is an initial member of the cluster, and still has its original data directory. A node
   * with a new disk does not count, because it lacks the votes and entries that the old disk held.
   */
  get #isFounder(): boolean {
    const { bootstrap, self, storageId } = this.#options;
    return bootstrap.members.some(
      (member) => member.node === self && member.storageId === storageId,
    );
  }

  /** Groups whose replica was dropped here and not created again. */
  droppedGroups(): readonly GroupId[] {
    return this.#options.recovered.groups.flatMap((group) =>
      group.life > 0 && !hasData(group) ? [group.group] : [],
    );
  }

  /** A replica without any data. It does not vote until its log names this node. */
  createEmpty(group: GroupId): Replica {
    return this.#create(group, { configuration: noMembers, kept: undefined });
  }

  knows(group: GroupId): boolean {
    return group < this.#placement.length;
  }

  /** The term and vote that the next replica of the group starts with. */
  promiseOf(group: GroupId): HardState {
    return this.#promises.get(group) ?? { term: term(0), votedFor: null };
  }

  /** Records that a replica is dropped, and returns what must be stored durably about it. */
  drop({ group, machine }: Replica, hardState: HardState): GroupDrop {
    const life = (this.#lives.get(group) ?? 0) + 1;
    this.#lives.set(group, life);
    this.#promises.set(group, hardState);
    if (machine.kind === 'data') {
      this.#counters.set(group, machine.journal.lastCounter);
      machine.partition.changes.restart(logIndex(0));
    }
    return { group, life, hardState };
  }

  #create(
    group: GroupId,
    birth: { readonly configuration: Configuration; readonly kept: RecoveredGroup | undefined },
  ): Replica {
    const { kept, configuration } = birth;
    const options = this.#options;
    const machine =
      group === controlGroup ? this.#createControl(kept) : this.#createPartition(group, kept);
    const point = kept?.point ?? { index: logIndex(0), term: term(0), configuration };
    const { members } = options.bootstrap;
    const initialMembers = membersOf(initialConfiguration(this.#placement, members, group));
    const onTouched = this.#onTouched;
    const replica = new Replica({ group, machine, point, initialMembers, onTouched });
    if (this.#needsProof(group)) replica.provenAt = null;
    const start = kept?.start ?? { index: logIndex(0), term: term(0) };
    const life = this.#lives.get(group) ?? 0;
    replica.attach(
      new Raft({
        self: options.self,
        random: this.#random.stream(life === 0 ? `raft/${group}` : `raft/${group}/${life}`),
        configuration: point.configuration,
        hardState: this.promiseOf(group),
        start,
        entries: kept?.entries ?? [],
        appliedIndex: point.index,
        takeSnapshot: () => replica.takeSnapshot(),
        bounds: options.bounds ?? limits,
        lateMembers: this.#lateMembers,
      }),
    );
    return replica;
  }

  /**
   * True if an earlier replica or disk with this node's name may have been in the group. The log could then
   * list this node as a member on account of that predecessor. So the new replica must catch up with a leader
   * before it accepts writes (see `provenAt`).
   */
  #needsProof(group: GroupId): boolean {
    const { bootstrap, self, recovered } = this.#options;
    if ((this.#lives.get(group) ?? 0) > 0) return true;
    if (this.#isFounder) return false;
    const rows = recovered.groups.find((kept) => kept.group === controlGroup)?.rows ?? [];
    const row = rows.find((kept) => kept.kind === 'control');
    const wasUsed = [...bootstrap.members, ...(row?.removed ?? [])].some(
      ({ node }) => node === self,
    );
    return row === undefined || wasUsed;
  }

  #createControl(kept: RecoveredGroup | undefined): StateMachine {
    const { hash } = this.#options;
    const plan: Planner = (request) => planPlacement({ ...request, hash });
    const control = new Control({ birth: this.#initialRow, plan });
    if (kept?.point) control.restore(kept.rows);
    return { kind: 'control', control };
  }

  #createPartition(group: GroupId, kept: RecoveredGroup | undefined): StateMachine {
    const { bounds = limits, self, storageId, incarnation } = this.#options;
    const resolver = resolverOf(this.#options);
    const changeMemory = this.#changeMemory;
    const partition = new Partition({
      group,
      resolver,
      bounds,
      changeMemory,
      leases: this.#leases,
    });
    if (kept?.point) partition.restore(kept.rows, { changed: false, stored: kept.items });
    const origin = originOf({ node: self, storageId, group, incarnation });
    const journal = new Journal({ origin, lastCounter: this.#counters.get(group) ?? 0 });
    journal.restore(kept?.tentative ?? []);
    return { kind: 'data', partition, journal };
  }
}

/**
 * Returns the `log-start` records to write at startup, for groups whose log is empty and starts at the
 * applied point. Recovery discards a group's old log if the node crashed while installing a snapshot. Without
 * this record, the next recovery would take new entries for a continuation of that old log.
 */
export function newStarts({ groups }: Recovered): readonly LogRecord[] {
  return groups.flatMap(({ group, point, start, entries }) =>
    point !== null && start.index === point.index && entries.length === 0
      ? [{ kind: 'log-start', group, start }]
      : [],
  );
}

function initialRow(
  { members, settings, featureLevel }: Omit<Bootstrap, 'clusterId'>,
  hash: NodeOptions['hash'],
): ControlBirth {
  const { partitions, replicationFactor } = settings;
  const placed = members.map(({ node, zone }) => ({ node, zone }));
  const placement = placeAll({
    members: placed,
    partitions,
    replicationFactor,
    hash,
    featureLevel,
  });
  return { members, settings, featureLevel, epoch: 1, placement };
}

/**
 * The initial state of an initial member's replicas, as snapshots at `index`. If every member stores them
 * before the first start, all logs continue from there.
 */
export function initialSnapshots(
  bootstrap: Omit<Bootstrap, 'clusterId'>,
  { node, index, hash }: { node: NodeId; index: LogIndex; hash: NodeOptions['hash'] },
): PersistBatch['snapshots'] {
  const birth = initialRow(bootstrap, hash);
  return birth.placement.flatMap((_, number) => {
    const group = groupId(number);
    const configuration = initialConfiguration(birth.placement, bootstrap.members, group);
    if (!membersOf(configuration).includes(node)) return [];
    const machine =
      group === controlGroup
        ? new Control({ birth, plan: (request) => planPlacement({ ...request, hash }) })
        : new Partition({ group, resolver: lastWriteWins });
    const point = { index, term: term(1), configuration };
    return [{ group, snapshot: { point, chunks: machine.snapshotChunks() } }];
  });
}

function resolverOf({ bootstrap, bounds }: NodeOptions): Resolver {
  const { resolver } = bootstrap.settings;
  assert(resolver === lastWriteWins.name, () => `no resolver is called ${resolver}`);
  return resolverWith(bootstrap.conflicts ?? {}, bounds?.siblingsMax);
}

const noMembers: Configuration = { voters: [], votersOutgoing: [], learners: [] };

/** Every member holds the control group; those that do not vote in it are learners. */
function initialConfiguration(
  placement: PlacementTable,
  members: readonly Member[],
  group: GroupId,
): Configuration {
  const voters = [...(placement[group] ?? [])].sort(compareIds);
  const others = members.map(({ node }) => node).filter((node) => !voters.includes(node));
  const learners = group === controlGroup ? others.sort(compareIds) : [];
  return { voters, votersOutgoing: [], learners };
}

/** False when only a term and a vote are left, as after a drop. */
function hasData({ point, start, entries, tentative }: RecoveredGroup): boolean {
  return point !== null || start.index > 0 || entries.length > 0 || tentative.length > 0;
}
