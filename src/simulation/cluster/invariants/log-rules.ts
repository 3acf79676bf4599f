// Invariants of the log: what a leader may do to it, and how the logs of two nodes agree.

import type { Ready } from '../../../core/contract.ts';
import type { Command } from '../../../core/model/command.ts';
import type { Entry } from '../../../core/model/configuration.ts';
import {
  type GroupId,
  type LogIndex,
  logIndex,
  type NodeId,
  type Term,
} from '../../../core/model/ids.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import { type Commits, contentOf, dotName, sessionName } from './commits.ts';
import type { Invariant, ReplicaChange, ReplicaView } from './observations.ts';

/**
 * While a node runs, its term, commit index and applied index never decrease, and it applies
 * nothing that is not committed (Raft paper, figure 2). RecoveryAfterCrash checks the term across
 * restarts.
 */
export class MonotonicIndexes implements Invariant {
  onView({ name }: MachineView, { group }: ReplicaView, { before, now }: ReplicaChange): void {
    const who = `group ${group}: ${name}`;
    if (now.appliedIndex > now.commitIndex) {
      const facts = `${who} applied ${now.appliedIndex}, but committed only ${now.commitIndex}`;
      throw new Violation('commit-monotonic', facts, { group });
    }
    if (before === null) return;
    if (now.term < before.term) {
      const facts = `${who} went back from term ${before.term} to ${now.term}`;
      throw new Violation('term-monotonic', facts, { group });
    }
    if (now.commitIndex < before.commitIndex) {
      const facts = `${who} decreased its commit index from ${before.commitIndex} to ${now.commitIndex}`;
      throw new Violation('commit-monotonic', facts, { group });
    }
    if (now.appliedIndex < before.appliedIndex) {
      const facts = `${who} decreased its applied index from ${before.appliedIndex} to ${now.appliedIndex}`;
      throw new Violation('commit-monotonic', facts, { group });
    }
  }
}

interface Tail {
  readonly leaderTerm: Term;
  readonly index: LogIndex;
  readonly term: Term | undefined;
}

/**
 * Leader Append-Only (Raft paper, figure 3 and section 5.3): a leader never overwrites or deletes
 * entries in its log; it only appends new ones.
 */
export class LeaderAppendOnly implements Invariant {
  /** The last entry of each leader when it was last checked, by `node group`. */
  readonly #tails = new Map<string, Tail>();

  onView({ name }: MachineView, replica: ReplicaView, { now }: ReplicaChange): void {
    const key = `${name} ${replica.group}`;
    if (now.role !== 'leader') {
      this.#tails.delete(key);
      return;
    }
    const tail = this.#tails.get(key);
    if (tail?.leaderTerm === now.term) this.#compare(name, replica, tail);
    const term = replica.raft.termAt(now.lastIndex);
    this.#tails.set(key, { leaderTerm: now.term, index: now.lastIndex, term });
  }

  onReplicaDropped({ name }: MachineView, group: GroupId): void {
    this.#tails.delete(`${name} ${group}`);
  }

  onEnd({ name }: MachineView): void {
    for (const key of this.#tails.keys()) if (key.startsWith(`${name} `)) this.#tails.delete(key);
  }

  #compare(node: NodeId, { group, raft }: ReplicaView, tail: Tail): void {
    const { lastIndex, start } = raft.view();
    const found = raft.termAt(tail.index);
    const isKept = lastIndex >= tail.index && (found === tail.term || start.index > tail.index);
    if (isKept) return;
    throw new Violation(
      'leader-append-only',
      `group ${group}: ${node}, leader of term ${tail.leaderTerm}, had an entry of term ` +
        `${tail.term} at index ${tail.index}, and now has ${found ?? 'none'}; its log ends at ${lastIndex}`,
      { group },
    );
  }
}

interface Written {
  readonly content: string;
  /** The term of the previous entry, or undefined if the writing node had compacted that entry. */
  readonly termBefore: Term | undefined;
  readonly by: NodeId;
}

/**
 * Log Matching (Raft paper, figure 3 and section 5.3): if two logs contain an entry with the same
 * index and term, the logs are identical up to it. By induction, it is enough to compare the entry
 * and the term of the one before it, whenever an entry is written.
 */
export class LogMatching implements Invariant {
  /** The entries that were written, by group and then by `index@term`. */
  readonly #written = new DefaultMap<GroupId, Map<string, Written>>(() => new Map());

  onReady(machine: MachineView, { persist }: Ready): void {
    for (const record of persist?.records ?? []) {
      if (record.kind !== 'entries') continue;
      const { group, entries } = record;
      let termBefore = termAt(machine, group, logIndex((entries[0]?.index ?? 0) - 1));
      for (const entry of entries) {
        this.#compare(group, entry, { termBefore, by: machine.name });
        termBefore = entry.term;
      }
    }
  }

  #compare(
    group: GroupId,
    entry: Entry,
    { termBefore, by }: { termBefore: Term | undefined; by: NodeId },
  ): void {
    const written = this.#written.get(group);
    const name = `${entry.index}@${entry.term}`;
    const content = contentOf(entry);
    const known = written.get(name);
    if (known === undefined) {
      written.set(name, { content, termBefore, by });
      return;
    }
    const agreesBefore =
      termBefore === undefined || known.termBefore === undefined || termBefore === known.termBefore;
    if (known.content === content && agreesBefore) return;
    throw new Violation(
      'log-matching',
      `group ${group}, index ${entry.index}, term ${entry.term}: ${known.by} wrote ` +
        `${known.content} after term ${known.termBefore}, ${by} wrote ${content} after term ${termBefore}`,
      { group },
    );
  }
}

function termAt({ node }: MachineView, group: GroupId, index: LogIndex): Term | undefined {
  return node?.replica(group)?.raft.termAt(index);
}

/**
 * Leader Completeness (Raft paper, figure 3 and section 5.4.3): an entry that is committed in a
 * term is in the logs of the leaders of all later terms. Checked once for each new leader.
 */
export class LeaderCompleteness implements Invariant {
  readonly #commits: Commits;

  constructor(commits: Commits) {
    this.#commits = commits;
  }

  onView(machine: MachineView, replica: ReplicaView, { before, now }: ReplicaChange): void {
    if (now.role !== 'leader') return;
    if (before?.role === 'leader' && before.term === now.term) return;
    const commits = this.#commits.of(replica.group);
    for (let index = now.start.index + 1; index <= commits.last; index++) {
      const committed = commits.at(index);
      if (committed === undefined || committed.committedIn >= now.term) continue;
      const { term } = committed.entry;
      const found = replica.raft.termAt(logIndex(index));
      if (found === term) continue;
      throw new Violation(
        'leader-completeness',
        `group ${replica.group}: ${machine.name} leads term ${now.term} with ` +
          `${found === undefined ? 'nothing' : `an entry of term ${found}`} at index ${index}, ` +
          `where an entry of term ${term} was committed`,
        { group: replica.group },
      );
    }
  }
}

/**
 * Checks that a leader advances its commit index only to an entry of its own term (Raft paper, section
 * 5.4.2). An older entry can be overwritten even if a majority has it (figure 8). Runs rarely get as far as
 * that overwrite, which needs three leaders in a certain order, so the rule is checked directly.
 */
export class CommitsInOwnTerm implements Invariant {
  onView(
    { name }: MachineView,
    { group, raft }: ReplicaView,
    { before, now }: ReplicaChange,
  ): void {
    const led = now.role === 'leader' && before?.role === 'leader' && before.term === now.term;
    if (!led || now.commitIndex === before.commitIndex) return;
    const term = raft.termAt(now.commitIndex);
    if (term === undefined || term === now.term) return;
    throw new Violation(
      'commit-in-own-term',
      `group ${group}: ${name}, leader of term ${now.term}, committed up to index ` +
        `${now.commitIndex}, which is of term ${term}`,
      { group },
    );
  }
}

/** What a leader has proposed and not applied yet. */
interface Waiting {
  readonly term: Term;
  /** The index up to which the leader's log has been inspected. */
  readonly upTo: LogIndex;
  readonly indexes: Map<string, LogIndex>;
}

/**
 * Checks that a leader does not propose a command again while the same command is in its log and not yet
 * applied. Nodes repeat some requests until they are answered. If each repeat added an entry, a slow log
 * would grow faster than it is replicated, and would never recover.
 */
export class ProposedOnce implements Invariant {
  /** By `node group`. */
  readonly #waiting = new Map<string, Waiting>();

  onView({ name }: MachineView, { group, raft }: ReplicaView, { now }: ReplicaChange): void {
    const key = `${name} ${group}`;
    const known = this.#waiting.get(key);
    this.#waiting.delete(key);
    if (now.role !== 'leader') return;
    const isSame = known?.term === now.term;
    const indexes = isSame ? known.indexes : new Map<string, LogIndex>();
    const from = isSame ? logIndex(known.upTo + 1) : now.lastIndex;
    for (const { index, payload } of raft.entriesBetween(from, now.lastIndex)) {
      const what = payload.kind === 'command' ? repeatedRequest(payload.command) : null;
      if (what === null) continue;
      const first = indexes.get(what);
      indexes.set(what, index);
      if (first === undefined || first <= now.appliedIndex) continue;
      const facts = `although it waits at index ${first} and only ${now.appliedIndex} is applied`;
      throw new Violation(
        'proposed-once',
        `group ${group}: ${name} proposed "${what}" again at index ${index}, ${facts}`,
        { group },
      );
    }
    for (const [what, index] of indexes) if (index <= now.appliedIndex) indexes.delete(what);
    this.#waiting.set(key, { term: now.term, upTo: now.lastIndex, indexes });
  }
}

/**
 * Returns an id for a command that is requested repeatedly until it is applied, or null for other commands.
 */
function repeatedRequest(command: Command): string | null {
  switch (command.kind) {
    case 'merge':
      return `merge ${dotName(command.write.dot)}`;
    case 'expire':
      return `expire ${command.key} ${command.version}`;
    case 'prepare':
    case 'commit':
    case 'abort':
    case 'resolve':
      return `${command.kind} ${sessionName(command.txn)}`;
    case 'lease-end':
      return command.why === 'expired' ? `end lease ${command.lease}` : null;
    case 'groups-released':
      return `release ${command.node} from ${command.groups}`;
    case 'lock-open':
      return `open ${command.name} ${command.token}`;
    default:
      return null;
  }
}
