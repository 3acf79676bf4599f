// The configurations of each group and how they change: which nodes vote, which learn, and on which
// disks.

import type { Ready } from '../../../core/contract.ts';
import {
  type Configuration,
  type Entry,
  isJoint,
  isSame,
  leftJoint,
  needsJoint,
} from '../../../core/model/configuration.ts';
import {
  type GroupId,
  type LogIndex,
  logIndex,
  type NodeId,
  type StorageId,
  type Term,
} from '../../../core/model/ids.ts';
import type { Raft } from '../../../core/raft/raft.ts';
import { storageOf } from '../machines/initial-cluster.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import type { Commits } from './commits.ts';
import type { Disks } from './disks.ts';
import type { Invariant, ReplicaChange, ReplicaView } from './observations.ts';

interface Written {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

/**
 * All configurations that were ever written to a log of a group, and which of them are committed.
 * Index and term identify a configuration, whatever node wrote it (Log Matching).
 */
export class ConfigurationRules implements Invariant {
  /** The configurations that were written, by group and then by `index@term`. */
  readonly #written = new DefaultMap<GroupId, Map<string, Written>>(() => new Map());
  /** The initial configuration of each group, at index 0. */
  readonly #first = new Map<GroupId, Configuration>();
  /** The committed configurations of each group in index order, without the initial one. */
  readonly #committed = new DefaultMap<GroupId, Written[]>(() => []);

  constructor(commits: Commits) {
    commits.onCommitted(({ group, entry: { index, payload } }) => {
      if (payload.kind !== 'configuration') return;
      const { configuration } = payload;
      this.committed(group).push({ index, configuration });
    });
  }

  onView(_machine: MachineView, { group }: ReplicaView, { before, now }: ReplicaChange): void {
    if (before !== null || now.configurationIndex > 0) return;
    if (now.configuration.voters.length > 0 && !this.#first.has(group)) {
      this.#first.set(group, now.configuration);
    }
  }

  onReady(_machine: MachineView, { persist }: Ready): void {
    for (const record of persist?.records ?? []) {
      if (record.kind !== 'entries') continue;
      for (const { index, term, payload } of record.entries) {
        if (payload.kind !== 'configuration') continue;
        const { configuration } = payload;
        this.#written.get(record.group).set(`${index}@${term}`, { index, configuration });
      }
    }
  }

  /** The committed configurations, without the initial one. */
  committed(group: GroupId): Written[] {
    return this.#committed.get(group);
  }

  /** The initial configuration, if it is known, and the committed ones. */
  history(group: GroupId): readonly Written[] {
    const configuration = this.#first.get(group);
    const initial = configuration === undefined ? [] : [{ index: logIndex(0), configuration }];
    return [...initial, ...this.committed(group)];
  }

  /** The configuration of a node that has applied the log up to `index`. */
  committedAt(group: GroupId, index: number): Configuration | null {
    const found = this.committed(group).findLast((each) => each.index <= index);
    return found?.configuration ?? this.#first.get(group) ?? null;
  }

  /** The last configuration before `index` in this log; null if the log starts later. */
  before(group: GroupId, raft: Pick<Raft, 'view' | 'termAt'>, index: number): Written | null {
    if (index <= 0) return null;
    const { start } = raft.view();
    const written = this.#written.get(group);
    for (let at = index - 1; at > start.index; at--) {
      const term: Term | undefined = raft.termAt(logIndex(at));
      const found = written.get(`${at}@${term}`);
      if (found !== undefined) return found;
    }
    const inStart = (each: Written) => each.index <= start.index && each.index < index;
    const committed = this.committed(group).findLast(inStart);
    if (committed !== undefined) return committed;
    const configuration = this.#first.get(group);
    return configuration === undefined ? null : { index: logIndex(0), configuration };
  }

  /** A node uses the last configuration in its log, committed or not (thesis, section 4.1). */
  current(group: GroupId, raft: Pick<Raft, 'view' | 'termAt'>): Written | null {
    return this.before(group, raft, raft.view().lastIndex + 1);
  }
}

export function membersOf(configuration: Configuration | null): readonly NodeId[] {
  if (configuration === null) return [];
  const { voters, votersOutgoing, learners } = configuration;
  return [...new Set([...voters, ...votersOutgoing, ...learners])];
}

/** A decision needs a majority of each of these sets. */
export function votingSets({ voters, votersOutgoing }: Configuration): readonly NodeId[][] {
  return [[...voters], [...votersOutgoing]].filter((set) => set.length > 0);
}

/**
 * Configurations change one at a time (Ongaro's thesis, sections 4.1 to 4.3). Before a leader
 * writes a new one, the previous one is committed, and so is an entry of the leader's own term. The
 * majorities of the two overlap. A new voter was a learner before, and has durably stored the entry
 * that made it one.
 */
export class ConfigurationChanges implements Invariant {
  readonly #commits: Commits;
  readonly #configurations: ConfigurationRules;
  readonly #disks: Disks;

  constructor(commits: Commits, configurations: ConfigurationRules, disks: Disks) {
    this.#commits = commits;
    this.#configurations = configurations;
    this.#disks = disks;
  }

  onReady(machine: MachineView, { persist }: Ready): void {
    for (const record of persist?.records ?? []) {
      if (record.kind !== 'entries') continue;
      for (const entry of record.entries) this.#look(machine, record.group, entry);
    }
  }

  #look({ name, node }: MachineView, group: GroupId, { index, term, payload }: Entry): void {
    if (payload.kind !== 'configuration') return;
    const raft = node?.replica(group)?.raft;
    if (raft === undefined) return;
    const view = raft.view();
    // Only check the leader's own entries. Those of other terms were checked when they were first written.
    if (view.role !== 'leader' || view.term !== term) return;
    const before = this.#configurations.before(group, raft, index);
    if (before === null) return;
    const { configuration: after } = payload;
    const who = `group ${group}: ${name} wrote the configuration ${words(after)} at ${index}`;
    if (before.index > this.#commits.of(group).last) {
      const facts = `${who}, while the one at ${before.index} was not committed yet`;
      throw new Violation('configuration-change', facts, { group });
    }
    // The leader must first commit an entry of its own term. Otherwise a configuration that an earlier leader
    // left uncommitted could still be committed, and its majorities need not overlap with those of the new
    // configuration (Ongaro's correction of 2015).
    const committed = logIndex(Math.min(view.commitIndex, index - 1));
    if (raft.termAt(committed) !== term) {
      const facts = `${who}, before it had committed anything in term ${term}`;
      throw new Violation('configuration-change', facts, { group });
    }
    if (!overlaps(before.configuration, after)) {
      const facts = `${who} after ${words(before.configuration)}: their majorities may not overlap`;
      throw new Violation('configuration-change', facts, { group });
    }
    this.#lookAtPromotions(who, { group, raft, before, after });
  }

  #lookAtPromotions(
    who: string,
    change: {
      readonly group: GroupId;
      readonly raft: ReplicaView['raft'];
      readonly before: Written;
      readonly after: Configuration;
    },
  ): void {
    const { group, raft, before, after } = change;
    const { voters, votersOutgoing, learners } = before.configuration;
    for (const node of after.voters) {
      if (voters.includes(node) || votersOutgoing.includes(node)) continue;
      if (!learners.includes(node)) {
        throw new Violation(
          'learner-before-voter',
          `${who}: the new voter ${node} was no learner`,
          { group },
        );
      }
      const { start, last } = this.#disks.replica(node, group);
      const held = Math.max(start.index, last);
      if (held >= this.#learnerSince(node, { group, raft, from: before })) continue;
      const facts = `${who}: the new voter ${node} has the log only up to ${held}`;
      throw new Violation('learner-before-voter', facts, { group });
    }
  }

  /** Returns the index of the configuration that first made the node a learner. */
  #learnerSince(
    node: NodeId,
    { group, raft, from }: { group: GroupId; raft: ReplicaView['raft']; from: Written },
  ): number {
    let since = from.index;
    for (let at: Written | null = from; at?.configuration.learners.includes(node);) {
      since = at.index;
      at = this.#configurations.before(group, raft, at.index);
    }
    return since;
  }
}

/** Is the change from `before` to `after` safe? It is if their majorities are certain to overlap. */
function overlaps(before: Configuration, after: Configuration): boolean {
  if (isJoint(before)) return isSame(leftJoint(before), after);
  if (!isJoint(after)) return !needsJoint(before, after);
  return sorted(after.votersOutgoing) === sorted(before.voters);
}

function sorted(nodes: readonly NodeId[]): string {
  return [...nodes].sort().join(' ');
}

function words({ voters, votersOutgoing, learners }: Configuration): string {
  const outgoing = votersOutgoing.length > 0 ? `, outgoing ${votersOutgoing.join(' ')}` : '';
  const learning = learners.length > 0 ? `, learners ${learners.join(' ')}` : '';
  return `(${voters.join(' ')}${outgoing}${learning})`;
}

/**
 * The disk that each voter had when the cluster started or when it was promoted. A node with the
 * same name and another disk has promised nothing, and does not count until it is promoted itself.
 */
export class VoterDisks implements Invariant {
  readonly #configurations: ConfigurationRules;
  readonly #disks: Disks;
  /** The voting disk, by `group node`. A node that was never promoted votes with its initial disk. */
  readonly #disksOfVoters = new Map<string, StorageId>();

  constructor(configurations: ConfigurationRules, disks: Disks) {
    this.#configurations = configurations;
    this.#disks = disks;
  }

  /** Is this the disk with which the node became a voter of the group? */
  has(group: GroupId, node: NodeId, storageId: StorageId): boolean {
    return (this.#disksOfVoters.get(`${group} ${node}`) ?? storageOf(node)) === storageId;
  }

  /** Is the node running on the disk with which it became a voter? */
  isRunning(group: GroupId, node: NodeId): boolean {
    return this.has(group, node, this.#disks.storageOf(node) ?? storageOf(node));
  }

  onReady({ node }: MachineView, { persist }: Ready): void {
    for (const record of persist?.records ?? []) {
      if (record.kind !== 'entries') continue;
      const { group, entries } = record;
      const raft = node?.replica(group)?.raft;
      for (const { index, term, payload } of entries) {
        if (payload.kind !== 'configuration' || raft === undefined) continue;
        const { role, term: current } = raft.view();
        if (role !== 'leader' || current !== term) continue;
        const before = this.#configurations.before(group, raft, index)?.configuration;
        const voters = before === undefined ? [] : votingSets(before).flat();
        for (const voter of votingSets(payload.configuration).flat()) {
          if (!voters.includes(voter)) this.#assign(group, voter);
        }
      }
    }
  }

  #assign(group: GroupId, node: NodeId): void {
    const storageId = this.#disks.storageOf(node);
    if (storageId !== undefined) this.#disksOfVoters.set(`${group} ${node}`, storageId);
  }
}
