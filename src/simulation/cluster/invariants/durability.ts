// Invariants of durability: what a node promises must be on its disk when it sends the promise, and must
// still be there after a crash.

import type { Input, Ready } from '../../../core/contract.ts';
import { type Configuration, majority } from '../../../core/model/configuration.ts';
import type { GroupId, NodeId } from '../../../core/model/ids.ts';
import type { Recovered, RecoveredGroup } from '../../../core/model/records.ts';
import type { RaftMessage } from '../../../core/raft/contract.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import { type Commits, type Committed, dotName } from './commits.ts';
import { type ConfigurationRules, type VoterDisks, votingSets } from './configurations.ts';
import { type Disks, DurableReplica, recoveredReplica } from './disks.ts';
import type { Invariant, ReplicaView } from './observations.ts';

/**
 * A message is sent only after what it promises is durable (Raft paper, figure 2, "updated on
 * stable storage before responding to RPCs"): its term, a vote, acknowledged entries, an installed
 * snapshot. An entry is committed only when a majority of disks have it, which need not include the
 * leader's (thesis, section 10.2.1).
 */
export class DurableBeforeSent implements Invariant {
  readonly #disks: Disks;
  readonly #configurations: ConfigurationRules;
  readonly #voterDisks: VoterDisks;
  /** By `node group index`: the number of chunks of the snapshot that the node receives. */
  readonly #chunks = new Map<string, number>();
  /** By group and `index@term`: the nodes that had an entry on disk before it was committed. */
  readonly #holders = new DefaultMap<GroupId, DefaultMap<string, Set<NodeId>>>(
    () => new DefaultMap(() => new Set()),
  );

  constructor(by: {
    readonly disks: Disks;
    readonly commits: Commits;
    readonly configurations: ConfigurationRules;
    readonly voterDisks: VoterDisks;
  }) {
    const { disks, commits } = by;
    this.#disks = disks;
    this.#configurations = by.configurations;
    this.#voterDisks = by.voterDisks;
    disks.onOtherDisk((node) => {
      for (const group of this.#holders.keys()) this.#forget(node, group);
    });
    disks.onDurable((node, record) => {
      if (record.kind === 'group-dropped') this.#forget(node, record.group);
      if (record.kind !== 'entries') return;
      const known = commits.of(record.group).last;
      for (const { index, term } of record.entries) {
        if (index > known) this.#holders.get(record.group).get(`${index}@${term}`).add(node);
      }
    });
    commits.onCommitted((committed, replica) => this.#onCommitted(committed, replica));
  }

  onInput({ name }: MachineView, input: Input): void {
    if (input.kind !== 'message' || input.message.kind !== 'group') return;
    const { group, message } = input.message;
    if (message.kind !== 'install-snapshot') return;
    this.#chunks.set(`${name} ${group} ${message.index}`, message.chunks);
  }

  onReady({ name, node }: MachineView, { messages }: Ready): void {
    for (const { to, message } of messages) {
      if (message.kind !== 'group') continue;
      const { group } = message;
      const why = this.#whatIsMissing({ name, group, to, message: message.message, node });
      if (why === null) continue;
      const facts = `group ${group}: ${name} sent ${message.message.kind} to ${to} before ${why} was durable`;
      throw new Violation('durable-before-sent', facts, { group });
    }
  }

  #whatIsMissing(sent: {
    name: NodeId;
    group: GroupId;
    to: NodeId;
    message: RaftMessage;
    node: MachineView['node'];
  }): string | null {
    const { name, group, to, message, node } = sent;
    if ((message.kind === 'vote' || message.kind === 'request-vote') && message.pre) return null;
    const durable = this.#disks.replica(name, group);
    const { hardState } = durable;
    if (hardState.term > message.term) return null;
    if (hardState.term < message.term) return `term ${message.term}`;
    switch (message.kind) {
      case 'vote':
        return message.granted && hardState.votedFor !== to
          ? `its vote in term ${message.term}`
          : null;
      case 'appended': {
        if (!message.success) return null;
        const found = node?.replica(group)?.raft;
        const expected = found?.term === message.term ? found.termAt(message.index) : undefined;
        return holds(durable, message.index, expected) ? null : `index ${message.index}`;
      }
      case 'snapshot-ack': {
        const chunks = this.#chunks.get(`${name} ${group} ${message.index}`);
        if (message.nextChunk !== chunks) return null;
        return holds(durable, message.index, undefined) ? null : `snapshot ${message.index}`;
      }
      default:
        return null;
    }
  }

  #onCommitted({ group, entry, by }: Committed, { raft }: ReplicaView): void {
    const name = `${entry.index}@${entry.term}`;
    const holders = this.#holders.get(group).get(name);
    this.#holders.get(group).delete(name);
    const promoted = this.#promotedNow(group, raft);
    const isVoter = (node: NodeId) =>
      this.#voterDisks.isRunning(group, node) || promoted.includes(node);
    const counts = (node: NodeId) => holders.has(node) && isVoter(node);
    const missing = this.#configurationsFor(group, raft, entry.index).map((configuration) =>
      votingSets(configuration).find((set) => set.filter(counts).length < majority(set.length)),
    );
    const [set] = missing;
    if (set === undefined || missing.includes(undefined)) return;
    const held = set.filter(counts);
    throw new Violation(
      'durable-before-sent',
      `group ${group}: ${by} committed index ${entry.index} of term ${entry.term}, which was durable ` +
        `only on ${held.join(', ') || 'no node'} of ${set.join(', ')}`,
      { group },
    );
  }

  /** Returns the nodes that became voters through a configuration that the leader wrote in this step. */
  #promotedNow(group: GroupId, raft: ReplicaView['raft']): readonly NodeId[] {
    const written = this.#configurations.current(group, raft);
    const { configuration, configurationIndex } = raft.view();
    if (written === null || configurationIndex <= written.index) return [];
    const before = votingSets(written.configuration).flat();
    return votingSets(configuration)
      .flat()
      .filter((node) => !before.includes(node));
  }

  /**
   * Returns the configurations that the leader may have used to count a majority: the one in force at the
   * entry, and all later ones.
   */
  #configurationsFor(
    group: GroupId,
    raft: ReplicaView['raft'],
    index: number,
  ): readonly Configuration[] {
    const found: Configuration[] = [];
    let written = this.#configurations.current(group, raft);
    // A configuration that was written in this step is not tracked yet, so ask the leader for it.
    const { configuration, configurationIndex } = raft.view();
    if (configurationIndex > (written?.index ?? 0)) found.push(configuration);
    while (written !== null) {
      found.push(written.configuration);
      if (written.index <= index) break;
      written = this.#configurations.before(group, raft, written.index);
    }
    return found.reverse();
  }

  /** Forgets what the node had stored, because it has a new disk or has dropped its replica. */
  #forget(node: NodeId, group: GroupId): void {
    for (const holders of this.#holders.get(group).values()) holders.delete(node);
  }
}

/** Is the entry at `index` durable? If `expected` is given, the entry must have that term. */
function holds(durable: DurableReplica, index: number, expected: number | undefined): boolean {
  if (index <= durable.start.index) return true;
  const found = durable.termAt(index);
  return found !== undefined && (expected === undefined || found === expected);
}

/**
 * Tells whether the replica has merged the write at `one` with this id (its dot). A merged write no longer
 * has to be in the journal.
 */
type HasMerged = (name: string) => boolean;

/**
 * After a crash a node finds everything that was durable (Raft paper, figure 2): the term, the
 * vote, all entries, and the writes at `one` that are not merged. Writes that were in progress may
 * be there too, in their order. A node starts if and only if its disk has kept all of that.
 */
export class RecoveryAfterCrash implements Invariant {
  readonly #disks: Disks;

  constructor(disks: Disks) {
    this.#disks = disks;
  }

  /** Must be called before `Disks` replaces its state by the recovered one. */
  onStart(machine: MachineView, { groups }: Recovered): void {
    const { name, diskSurvived, storageId } = machine;
    if (!diskSurvived) {
      const facts = `${name} started, although its disk has lost data`;
      throw new Violation('start-refused', facts);
    }
    const found = new Map(groups.map((group) => [group.group, group]));
    for (const [group, durable] of this.#disks.disk(storageId).replicas) {
      this.#compare(machine, { group, durable, found: found.get(group) });
    }
  }

  onStartRefused({ name, diskSurvived, refusal }: MachineView): void {
    if (!diskSurvived || refusal === null || !refusal.startsWith('storage-')) return;
    const facts = `${name} refused to start (${refusal}), although its disk is intact`;
    throw new Violation('start-refused', facts);
  }

  #compare(
    { name, node, storageId }: MachineView,
    {
      group,
      durable,
      found,
    }: { group: GroupId; durable: DurableReplica; found: RecoveredGroup | undefined },
  ): void {
    const actual = found === undefined ? new DurableReplica() : recoveredReplica(found);
    const covered = Math.max(found?.point?.index ?? 0, actual.start.index);
    const machine = node?.replica(group)?.machine;
    const hasMerged = (dot: string): boolean => {
      const write = durable.tentative.get(dot);
      return (
        write !== undefined && machine?.kind === 'data' && machine.partition.hasMerged(write.dot)
      );
    };
    let why: string | null = null;
    // Any number of the batches that were being written may have become durable.
    const expected = durable.copy();
    const { pending } = this.#disks.disk(storageId);
    const agrees = (): boolean => {
      const reason = whatIsMissing({ expected, actual, covered, hasMerged });
      why ??= reason;
      return reason === null;
    };
    if (agrees()) return;
    for (const { drops, records } of pending) {
      // Try the drop of the replica alone first, because it reaches the state files before the rest of its
      // batch reaches the log.
      const drop = drops.find((each) => each.group === group);
      if (drop !== undefined) expected.drop(drop);
      if (drop !== undefined && agrees()) return;
      for (const record of records) if (record.group === group) expected.apply(record);
      if (agrees()) return;
    }
    const facts = `group ${group}: ${name} has lost durable data in a restart: ${why}`;
    throw new Violation('durability', facts, { group });
  }
}

function whatIsMissing(the: {
  expected: DurableReplica;
  actual: DurableReplica;
  covered: number;
  hasMerged: HasMerged;
}): string | null {
  const { expected, actual, covered, hasMerged } = the;
  const was = expected.hardState;
  const is = actual.hardState;
  if (actual.life < expected.life) return `expected life ${expected.life}, found ${actual.life}`;
  if (is.term < was.term) return `expected term ${was.term}, found ${is.term}`;
  if (is.term === was.term && was.votedFor !== null && is.votedFor !== was.votedFor) {
    return `expected the vote for ${was.votedFor} in term ${was.term}, found ${is.votedFor ?? 'none'}`;
  }
  for (let index = Math.max(covered, expected.start.index) + 1; index <= expected.last; index++) {
    const before = expected.termAt(index);
    const now = actual.termAt(index);
    if (before !== now) return `expected index ${index} of term ${before}, found ${now ?? 'none'}`;
  }
  if (Math.max(covered, actual.last) < expected.start.index) {
    return `expected state up to ${expected.start.index}, found it up to ${covered}`;
  }
  for (const [dot, write] of expected.tentative) {
    if (actual.tentative.has(dotName(write.dot)) || hasMerged(dot)) continue;
    return `expected the write ${dot} of ${write.key} at \`one\`, found none`;
  }
  return null;
}
