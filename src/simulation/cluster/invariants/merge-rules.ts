// Writes at `one`: each is merged into its partition exactly once, and none disappears unnoticed.

import { covers } from '../../../core/clocks/vector.ts';
import type { Ready } from '../../../core/contract.ts';
import { sameBytes } from '../../../core/data/hash.ts';
import { dotOf, knownAt } from '../../../core/data/merges.ts';
import type { KeyRow } from '../../../core/model/applied-state.ts';
import type { Command } from '../../../core/model/command.ts';
import { policyOf } from '../../../core/model/control-row.ts';
import {
  compareTimestamps,
  type Dot,
  type GroupId,
  type LogIndex,
  type NodeId,
  type StorageId,
  type Timestamp,
} from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import type { Result, TentativeWrite, WriteOperation } from '../../../core/model/operation.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import { conflictRules, textOf } from '../plans/generate-operations.ts';
import { type Commits, dotName, valueText } from './commits.ts';
import type { Disks } from './disks.ts';
import type { Invariant, ObservedRequest, ReplicaChange, ReplicaView } from './observations.ts';
import { type Applied, type ApplyObserver, appliesNothing, RepeatedWrites } from './reference.ts';

export interface Acknowledged {
  readonly owner: NodeId;
  /** The disk that stored it. */
  readonly storageId: StorageId;
  readonly group: GroupId;
  readonly dot: Dot;
  readonly key: string;
}

interface Merge {
  readonly index: LogIndex;
  readonly dot: Dot;
}

/**
 * A write at `one` is identified by its dot, and each dot is merged once (Bayou, Terry et al. 1995, section
 * 4; dotted version vectors, Preguiça et al. 2012). A dot always identifies the same write, and merging it
 * again changes nothing. So a replica that has applied a merge must remember its dot, even after a restart
 * or a snapshot.
 */
export class MergedOnce implements Invariant {
  readonly #repeats: RepeatedWrites;
  /** The committed merges of each group. */
  readonly #merges = new DefaultMap<GroupId, Merge[]>(() => []);
  /** By `group dot`: the write that the dot names. */
  readonly #writes = new Map<string, string>();
  /** Values of all accepted writes, as texts. */
  readonly #accepted = new Set<string>();
  /** The dots of the writes that are durable in a journal, by node and `momentName`. */
  readonly #durable = new Map<string, Dot>();
  readonly acknowledged: Acknowledged[] = [];
  /** The names that `momentName` gives the acknowledged writes. */
  readonly #moments = new Set<string>();

  constructor(disks: Disks, commits: Commits, references: ApplyObserver = appliesNothing) {
    disks.onDurable((node, record) => {
      if (record.kind !== 'tentative') return;
      const { key, hlc, dot } = record.write;
      this.#durable.set(`${node} ${momentName({ group: record.group, key, hlc })}`, dot);
    });
    const nameOf = (command: Command) =>
      command.kind === 'merge' ? dotName(command.write.dot) : null;
    this.#repeats = new RepeatedWrites(commits, references, nameOf, 'merged-once');
    commits.onCommitted(({ group, entry, by }) => {
      const { payload } = entry;
      if (payload.kind !== 'command' || payload.command.kind !== 'merge') return;
      this.#checkName(by, group, payload.command.write);
      if (references.wasLocked(group, entry.index)) return;
      this.#merges.get(group).push({ index: entry.index, dot: payload.command.write.dot });
    });
  }

  get repeated(): number {
    return this.#repeats.count;
  }

  /** Returns false if the merge at `index` repeats an earlier merge of the same dot. */
  isFirst(group: GroupId, dot: Dot, index: number): boolean {
    return (this.#repeats.firstOf(group, dotName(dot)) ?? index) === index;
  }

  /** Has any node accepted a write of this value at `one`? */
  wasAccepted(value: string): boolean {
    return this.#accepted.has(value);
  }

  onReady(machine: MachineView, { persist }: Ready): void {
    for (const { group } of persist?.drops ?? []) this.#checkDrop(machine, group);
    for (const record of persist?.records ?? []) {
      if (record.kind !== 'tentative') continue;
      this.#checkName(machine.name, record.group, record.write);
      if (record.write.value !== null) this.#accepted.add(valueText(record.write.value));
    }
  }

  /** Checks that the replica remembers every dot that it has merged, even after a restart or a snapshot. */
  onView({ name }: MachineView, replica: ReplicaView, { before, now }: ReplicaChange): void {
    if (replica.machine.kind !== 'data' || before?.appliedIndex === now.appliedIndex) return;
    // If the state was just loaded from disk or from a snapshot, check all merges up to its applied index.
    // Otherwise check only the newly applied ones.
    const isWhole = before === null || now.start.index > before.appliedIndex;
    const from = isWhole ? 0 : before.appliedIndex;
    for (const { index, dot } of this.#merges.get(replica.group)) {
      if (index <= from || index > now.appliedIndex) continue;
      if (replica.machine.partition.hasMerged(dot)) continue;
      throw new Violation(
        'merged-once',
        `group ${replica.group}: ${name} has applied the log up to ${now.appliedIndex}, but does ` +
          `not know ${dotName(dot)}, which was merged at index ${index}`,
        { group: replica.group },
      );
    }
  }

  /** Dropping a replica deletes its journal, so its acknowledged writes must have been merged by then. */
  #checkDrop({ name, storageId }: MachineView, group: GroupId): void {
    const merged = new Set(this.#merges.get(group).map(({ dot }) => dotName(dot)));
    for (const write of this.acknowledged) {
      if (write.storageId !== storageId || write.group !== group) continue;
      if (merged.has(dotName(write.dot))) continue;
      const facts = `although its write ${dotName(write.dot)} of ${write.key} at \`one\` is not merged`;
      throw new Violation('durability', `group ${group}: ${name} drops its replica, ${facts}`, {
        group,
      });
    }
  }

  /**
   * A write at `one` is acknowledged when it is durable in the journal of the node that accepted it.
   * Another node may pass on the response.
   */
  onResponse(
    { name, storageId }: MachineView,
    { request, group }: ObservedRequest,
    result: Result,
  ): void {
    const { operation, consistency } = request;
    if (result.kind !== 'written' || consistency !== 'one' || group === null) return;
    if (!('key' in operation)) return;
    const { key } = operation;
    const moment = momentName({ group, key, hlc: result.version.hlc });
    const dot = this.#durable.get(`${name} ${moment}`);
    if (dot !== undefined) {
      this.acknowledged.push({ owner: name, storageId, group, dot, key });
      this.#moments.add(moment);
    }
    if (this.#moments.has(moment)) return;
    const facts = `${name} acknowledged a write of ${key} at \`one\` that is in no journal`;
    throw new Violation('durability', facts, { key });
  }

  #checkName(node: NodeId, group: GroupId, write: TentativeWrite): void {
    const { dot, key, value, hlc } = write;
    const name = `${group} ${dotName(dot)}`;
    const text = `${key} ${value === null ? 'deleted' : valueText(value)} ${hlc.wallMs}.${hlc.logical}`;
    const known = this.#writes.get(name);
    if (known === undefined) this.#writes.set(name, text);
    else if (known !== text) {
      const facts = `group ${group}: the dot ${dotName(dot)} names ${known}, but ${text} on ${node}`;
      throw new Violation('merged-once', facts, { group });
    }
  }
}

function momentName(write: {
  readonly group: GroupId;
  readonly key: string;
  readonly hlc: Timestamp;
}): string {
  const { group, key, hlc } = write;
  return `${group} ${key} ${hlc.wallMs}.${hlc.logical}`;
}

/**
 * Checks the result of each merge against the conflict policy of its key.
 *
 * `siblings`: every value that the writer had not seen, and its own (dotted version vectors; Preguiça et
 * al. 2012). Otherwise no write is lost silently (Jepsen on Riak and Cassandra, 2013): it becomes the
 * value, or a later write has seen it, or the remaining value is newer. If neither value has seen the
 * other, the loser is in the conflict log, which is bounded, but always has the latest conflict.
 */
export function checkMerges(
  references: Pick<ApplyObserver, 'onApplied'>,
  mergedOnce: Pick<MergedOnce, 'isFirst'>,
  rules = conflictRules,
): void {
  const purgedAt = new Map<GroupId, LogIndex>();
  references.onApplied((applied) => {
    const { group, index, command, result } = applied;
    if ('purged' in result && result.purged > 0) purgedAt.set(group, index);
    if (command.kind === 'write' && command.keepsUnseen && 'key' in command.operation)
      checkUnseen(applied, command.operation);
    if (command.kind === 'expire') checkSurvivors(applied, command.key);
    if (command.kind !== 'merge' || result.kind === 'locked') return;
    if (command.keepsTtl) checkTtl(applied, command.write);
    const isNew = mergedOnce.isFirst(group, command.write.dot, index);
    if (policyOf(rules, command.write.key) === 'siblings')
      checkSiblings(
        applied,
        command.write,
        isNew && !lostToPurge(applied, command.write, purgedAt.get(group)),
      );
    else {
      checkWinner(applied, command.write);
      if (isNew) checkLoser(applied, command.write);
    }
  });
}

/** The merged and the unmerged values of the key on this replica, newest first. */
function listValues(replica: ReplicaView | undefined, key: string): (string | null)[] {
  if (replica?.machine.kind !== 'data') return [];
  const { partition, journal } = replica.machine;
  const row = partition.peek(key);
  const merged = row === null ? [] : [{ ...row, hlc: row.version.hlc }, ...(row.siblings ?? [])];
  return [...merged, ...journal.pending().filter((write) => write.key === key)]
    .filter(({ value }) => value !== null)
    .sort((a, b) => compareTimestamps(b.hlc, a.hlc))
    .map(({ value }) => textOf(value));
}

/** Follows the keys that get more concurrent values than they may keep. */
export class SiblingOverflows implements Invariant {
  /** The values that merges have moved to the conflict log, or that a read has cut as the oldest. */
  readonly #losers = new Set<string | null>();
  /**
   * The keys for which unmerged writes filled a read at `one`. Such a read leaves out the oldest values, but
   * its context covers them (docs/reference/limits.md).
   */
  readonly #cutKeys = new Set<string>();
  readonly #siblingsMax: number;

  constructor(
    references: Pick<ApplyObserver, 'onApplied'>,
    siblingsMax: number = limits.siblingsMax,
  ) {
    this.#siblingsMax = siblingsMax;
    references.onApplied(({ command, index, partition }) => {
      const conflict = command.kind === 'merge' ? partition.conflictRows().at(-1) : undefined;
      if (conflict?.index === index) this.#losers.add(textOf(conflict.loser.value));
    });
  }

  onResponse({ node }: MachineView, { request, group }: ObservedRequest, result: Result): void {
    if (request.operation.kind !== 'get' || result.kind !== 'read' || group === null) return;
    if (result.version?.index !== 0) return;
    const { key } = request.operation;
    const isFull = 1 + (result.siblings?.length ?? 0) === this.#siblingsMax;
    if (isFull) this.#cutKeys.add(key);
    // The read is not full if a later unmerged write has replaced several values, but the oldest are cut.
    for (const value of listValues(node?.replica(group), key).slice(this.#siblingsMax))
      this.#losers.add(value);
  }

  mayHaveDisplaced(key: string, value: string): boolean {
    return this.#losers.has(value) || this.#cutKeys.has(key);
  }
}

/**
 * Tombstones are not kept for a node that was declared lost. If it returns, its write of a missing key may
 * only go to the conflict log. `tombstone-purge` checks that no other node's write comes that late.
 */
function lostToPurge({ before, partition }: Applied, write: TentativeWrite, purgedAt = 0): boolean {
  if (before !== null || write.appliedAt >= purgedAt) return false;
  const loser = partition.conflictRows().at(-1)?.loser.dot;
  return !!loser && dotName(loser) === dotName(write.dot);
}

function checkSiblings(applied: Applied, write: TentativeWrite, isFirst: boolean): void {
  const { group, index, before, partition } = applied;
  const isNew = isFirst && (before === null || !covers(before.version.vector, write.dot));
  const context = knownAt(write.context, group, applied);
  const kept = versionsOf(before).filter((dot) => !isNew || !covers(context, dot));
  const own = isNew && write.value !== null ? [write.dot] : [];
  const concurrent = [...kept, ...own].map(dotName).sort();
  // If there are too many values, one may leave the key, but only for the conflict log.
  const isOverflow = concurrent.length > partition.resolver.siblingsMax;
  const loser = isOverflow ? partition.conflictRows().at(-1)?.loser.dot : null;
  const expected = concurrent.filter((name) => !loser || name !== dotName(loser)).join(', ');
  const found = versionsOf(partition.read(write.key)).map(dotName).sort().join(', ');
  if (found === expected) return;
  const facts = `group ${group}: ${write.key} has the values ${found || 'none'} after the merge at`;
  throw new Violation('siblings', `${facts} index ${index}, expected ${expected || 'none'}`, {
    group,
  });
}

/** A value that survives a merge keeps its TTL, and no other value gets it. An increment is no new value. */
function checkTtl(
  { group, index, before, expiresAt, partition }: Applied,
  write: TentativeWrite,
): void {
  const row = partition.read(write.key);
  if (before === null || row === null || expiresAt === undefined) return;
  const expiring = dotName(dotOf(before));
  const names = versionsOf(row).map(dotName);
  const survives = write.delta !== undefined || names.includes(expiring);
  const isFirst = write.delta !== undefined || names[0] === expiring;
  const found = partition.stored(row).expiresAt;
  if (survives ? isFirst && found === expiresAt : found === undefined) return;
  const facts = `group ${group}: the merge at index ${index} has changed which value of ${write.key} expires`;
  throw new Violation('expiry', facts, { group });
}

/** With the policy `siblings`, a write at quorum replaces only the values that its context covers. */
function checkUnseen(applied: Applied, operation: WriteOperation): void {
  const { group, index, before, changes } = applied;
  if (operation.kind === 'increment' || operation.ifVersion !== null || changes.length === 0)
    return;
  const context = knownAt(operation.context ?? {}, group, applied);
  const lost = versionsOf(before).find((dot) => !covers(context, dot));
  if (lost === undefined) return;
  const facts = `group ${group}: the write at index ${index} replaced ${dotName(lost)} without seeing it`;
  throw new Violation('siblings', facts, { group });
}

/** An expiry leaves the siblings of the value, which were written without a TTL. */
function checkSurvivors({ group, index, before, partition }: Applied, key: string): void {
  const left = versionsOf(partition.read(key)).map(dotName);
  const lost = before?.siblings?.find(({ dot }) => !left.includes(dotName(dot)));
  if (lost === undefined) return;
  const facts = `group ${group}: the expiry at index ${index} removed ${dotName(lost.dot)} of ${key}`;
  throw new Violation('expiry', facts, { group });
}

function checkWinner({ group, index, partition }: Applied, write: TentativeWrite): void {
  const row = partition.read(write.key);
  if (row === null || row.version.index >= index) return;
  const { vector, hlc } = row.version;
  if (covers(vector, write.dot) || compareTimestamps(hlc, write.hlc) >= 0) return;
  const facts = `group ${group}: ${dotName(write.dot)} of ${write.key} was merged at index ${index}`;
  const remains = `but the older value of index ${row.version.index} remains`;
  throw new Violation('conflict-log', `${facts}, ${remains}`, { group });
}

function checkLoser(applied: Applied, write: TentativeWrite): void {
  const { group, index, before, partition } = applied;
  if (before === null || write.delta !== undefined) return;
  const isSeen =
    covers(before.version.vector, write.dot) ||
    covers(knownAt(write.context, group, applied), dotOf(before));
  if (isSeen || sameBytes(before.value, write.value)) return;
  if (partition.conflictRows().some((row) => row.index >= index)) return;
  const facts = `group ${group}: ${dotName(write.dot)} of ${write.key} was merged at ${index}`;
  const lost = 'into a value that had not seen it, but the losing value is not in the conflict log';
  throw new Violation('conflict-log', `${facts} ${lost}`, { group });
}

/** The dots of a row and its siblings. A tombstone is not a value. */
function versionsOf(row: KeyRow | null): readonly Dot[] {
  if (row === null) return [];
  return [
    ...(row.value === null ? [] : [dotOf(row)]),
    ...(row.siblings ?? []).map(({ dot }) => dot),
  ];
}
