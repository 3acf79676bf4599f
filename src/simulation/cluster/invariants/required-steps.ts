// Steps that a replica must take. A rule that runs when a step is observed cannot notice that the
// step is missing, so these rules start from its cause and expect the effect in the next Ready.

import type { Input, Ready } from '../../../core/contract.ts';
import { isSame } from '../../../core/model/configuration.ts';
import { type GroupId, logIndex, type Term } from '../../../core/model/ids.ts';
import type { Recovered } from '../../../core/model/records.ts';
import type { RaftMessage, RaftView } from '../../../core/raft/contract.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import { DurableReplica, recoveredReplica } from './disks.ts';
import type { Invariant, ReplicaChange, ReplicaView } from './observations.ts';

function skipped({ name }: MachineView, group: GroupId, step: string): Violation {
  return new Violation('skipped-step', `group ${group}: ${name} has not ${step}`, { group });
}

interface Writes {
  /** What the disk will hold when all writes so far are complete. */
  readonly replicas: DefaultMap<GroupId, DurableReplica>;
  /** Replicas that have changed since the last Ready. */
  readonly changed: ReplicaView[];
}

/**
 * Every change of the term, the vote and the log is handed to the disk in the same Ready (Raft paper,
 * figure 2, "persistent state"), whether or not a message depends on it.
 */
export class ChangesAreWritten implements Invariant {
  readonly #writes = new DefaultMap<MachineView, Writes>(() => {
    return { replicas: new DefaultMap(() => new DurableReplica()), changed: [] };
  });

  onStart(machine: MachineView, { groups }: Recovered): void {
    this.#writes.delete(machine);
    const { replicas } = this.#writes.get(machine);
    for (const found of groups) replicas.set(found.group, recoveredReplica(found));
  }

  onView(machine: MachineView, replica: ReplicaView): void {
    this.#writes.get(machine).changed.push(replica);
  }

  onReady(machine: MachineView, { persist }: Ready): void {
    const { replicas, changed } = this.#writes.get(machine);
    for (const record of persist?.records ?? []) replicas.get(record.group).apply(record);
    for (let replica = changed.pop(); replica !== undefined; replica = changed.pop()) {
      const missing = unwritten(replica, replicas.get(replica.group));
      if (missing !== null) throw skipped(machine, replica.group, `written ${missing} to its disk`);
    }
  }
}

function unwritten({ raft }: ReplicaView, written: DurableReplica): string | null {
  const { term, votedFor, lastIndex } = raft.view();
  if (written.hardState.term !== term) return `term ${term}`;
  if (written.hardState.votedFor !== votedFor) return `its vote in term ${term}`;
  const lastTerm = raft.termAt(lastIndex);
  if (written.last === lastIndex && written.termAt(lastIndex) === lastTerm) return null;
  return `its log up to index ${lastIndex} of term ${lastTerm}`;
}

/** A replica that receives a message of a later term enters that term (Raft paper, section 5.1). */
export class TermsAreAdopted implements Invariant {
  readonly #due = new DefaultMap<MachineView, { replica: ReplicaView; term: Term }[]>(() => []);

  onStart(machine: MachineView): void {
    this.#due.delete(machine);
  }

  onInput(machine: MachineView, input: Input): void {
    if (input.kind !== 'message' || input.message.kind !== 'group') return;
    const { group, message } = input.message;
    const replica = machine.node?.replica(group);
    if (replica === undefined || message.term <= replica.raft.term || mayKeepTerm(message)) return;
    this.#due.get(machine).push({ replica, term: message.term });
  }

  onReady(machine: MachineView): void {
    const due = this.#due.get(machine);
    for (let next = due.pop(); next !== undefined; next = due.pop()) {
      const { replica, term } = next;
      if (replica.raft.term >= term) continue;
      throw skipped(machine, replica.group, `entered term ${term} after a message of that term`);
    }
  }
}

/**
 * May the receiver ignore the later term of this message? It may for a pre-vote, whose term has not begun,
 * and for a vote request, which the leader's lease can block unless it is for a leadership transfer.
 */
function mayKeepTerm(message: RaftMessage): boolean {
  if (message.kind === 'request-vote') return !message.transfer;
  return message.kind === 'vote' && message.pre && message.granted;
}

/**
 * A replica acts on its log at once. It applies what is committed and durable, and installs a snapshot
 * in its state machine (Raft paper, figures 2 and 13). It uses the last configuration in its log
 * (Ongaro's thesis, section 4.1). A leader begins its term with an entry (section 6.4), and steps down
 * when its removal is committed (section 4.2.2).
 */
export class LogTakesEffect implements Invariant {
  onView(machine: MachineView, replica: ReplicaView, { before, now }: ReplicaChange): void {
    const step =
      skippedApply(replica, now) ??
      skippedConfiguration(replica, { before, now }) ??
      (now.role === 'leader' ? skippedByLeader(replica, now) : null);
    if (step !== null) throw skipped(machine, replica.group, step);
  }
}

function skippedApply({ appliedIndex }: ReplicaView, now: RaftView): string | null {
  const due = Math.max(now.start.index, Math.min(now.commitIndex, now.persistedIndex));
  return appliedIndex < due ? `applied index ${due}; its state is at ${appliedIndex}` : null;
}

function skippedConfiguration(
  { raft }: ReplicaView,
  { before, now }: ReplicaChange,
): string | null {
  const { configuration, configurationIndex: index, start, lastIndex } = now;
  // Search only the entries that were uncommitted at the previous check, because the others cannot change.
  const settled = before?.commitIndex ?? start.index;
  const open = raft.entriesBetween(logIndex(settled + 1), lastIndex);
  const last = open.findLast(({ payload }) => payload.kind === 'configuration');
  if (last?.payload.kind !== 'configuration') {
    if (index <= Math.max(settled, start.index)) return null;
    return `given up the configuration at index ${index}, which is no longer in its log`;
  }
  if (last.index === index && isSame(last.payload.configuration, configuration)) return null;
  return `adopted the configuration at index ${last.index}`;
}

function skippedByLeader({ raft }: ReplicaView, now: RaftView): string | null {
  const { term, lastIndex, commitIndex, configurationIndex, standing } = now;
  if (raft.termAt(lastIndex) !== term) return `begun term ${term} with an entry`;
  const isVoter = standing !== 'learner' && standing !== 'removed';
  if (isVoter || configurationIndex > commitIndex || raft.termAt(commitIndex) !== term) return null;
  return `stepped down, although index ${configurationIndex} removed it from the voters`;
}
