// The committed entries of each group, as learned from the first node that commits them.

import { assertNever } from '../../../core/model/assert.ts';
import type { Command, MembershipCommand } from '../../../core/model/command.ts';
import type { Entry } from '../../../core/model/configuration.ts';
import {
  type Dot,
  type GroupId,
  logIndex,
  type NodeId,
  type Term,
  type Timestamp,
} from '../../../core/model/ids.ts';
import type { RangeDelete } from '../../../core/model/key-range.ts';
import type { SessionRef, TentativeWrite, WriteOperation } from '../../../core/model/operation.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import type { Invariant, ReplicaChange, ReplicaView } from './observations.ts';

export interface Committed {
  readonly group: GroupId;
  readonly entry: Entry;
  /** The entry was committed in this term or an earlier one. */
  readonly committedIn: Term;
  readonly by: NodeId;
}

class GroupCommits {
  /**
   * The committed entries by index. One is missing if the node that committed it had already compacted it.
   */
  readonly #byIndex = new Map<number, Committed>();
  last = 0;

  at(index: number): Committed | undefined {
    return this.#byIndex.get(index);
  }

  add(committed: Committed): void {
    const { index } = committed.entry;
    this.#byIndex.set(index, committed);
    this.last = Math.max(this.last, index);
  }
}

/**
 * State Machine Safety for the log (Raft paper, figure 3 and section 5.4.3): once an entry is
 * committed at an index, no node commits another one there.
 */
export class Commits implements Invariant {
  readonly #groups = new DefaultMap<GroupId, GroupCommits>(() => new GroupCommits());
  readonly #listeners: ((committed: Committed, replica: ReplicaView) => void)[] = [];

  of(group: GroupId): GroupCommits {
    return this.#groups.get(group);
  }

  /** Calls back once for each entry, when the first node commits it. */
  onCommitted(listener: (committed: Committed, replica: ReplicaView) => void): void {
    this.#listeners.push(listener);
  }

  onView(machine: MachineView, replica: ReplicaView, { before, now }: ReplicaChange): void {
    const from = before === null ? now.start.index : before.commitIndex;
    if (now.commitIndex <= from) return;
    const commits = this.of(replica.group);
    for (let index = from + 1; index <= now.commitIndex; index++) {
      const known = commits.at(index);
      const term = replica.raft.termAt(logIndex(index));
      if (term === undefined) continue;
      if (known === undefined) this.#learn(machine, replica, { index, committedIn: now.term });
      else if (known.entry.term !== term) throw otherEntry(machine, known, term);
    }
  }

  #learn(
    machine: MachineView,
    replica: ReplicaView,
    { index, committedIn }: { index: number; committedIn: Term },
  ): void {
    const [entry] = replica.raft.entriesBetween(logIndex(index), logIndex(index));
    if (entry === undefined) return;
    const committed = { group: replica.group, entry, committedIn, by: machine.name };
    this.of(replica.group).add(committed);
    for (const listener of this.#listeners) listener(committed, replica);
  }
}

function otherEntry(machine: MachineView, { group, entry, by }: Committed, term: Term): Violation {
  return new Violation(
    'state-machine-safety',
    `group ${group}: ${machine.name} committed index ${entry.index} of term ${term}, ` +
      `where ${by} had committed an entry of term ${entry.term}`,
    { group },
  );
}

// Describes log entries as short strings that differ whenever the entries differ. Values are truncated,
// because every value in a run is unique and its first bytes identify it.

export function contentOf({ payload }: Entry): string {
  if (payload.kind === 'noop') return 'noop';
  if (payload.kind === 'configuration') return JSON.stringify(payload.configuration);
  return commandText(payload.command);
}

/** Returns the id of a client's write, which is the same for all of its retries. */
export function sessionName({ clientId, seq }: SessionRef): string {
  return `${clientId}/${seq}`;
}

export function dotName({ origin, counter }: Dot): string {
  return `${origin}:${counter}`;
}

function commandText(command: Command): string {
  switch (command.kind) {
    case 'write': {
      const { session, operation, hlc } = command;
      return `${sessionName(session)} ${operationText(operation)} at ${timeText(hlc)}`;
    }
    case 'merge':
      return `${dotName(command.write.dot)} ${tentativeText(command.write)}`;
    case 'watermark':
      return `watermark ${command.node}#${command.incarnation} ${command.index}`;
    case 'owner-released':
      return `release ${command.node}`;
    case 'prepare':
    case 'commit':
    case 'abort':
    case 'resolve': {
      const { kind, txn, hlc } = command;
      const detail = kind === 'resolve' ? ` ${command.outcome}` : '';
      return `${kind} ${sessionName(txn)}${detail} at ${timeText(hlc)}`;
    }
    case 'forget':
      return `forget ${command.txns.map(sessionName).join()}`;
    case 'raise':
      return `raise ${command.fence.name} ${command.fence.token}`;
    case 'expire':
      return `expire ${command.key} ${command.version} at ${timeText(command.hlc)}`;
    case 'lease-begin':
      return `lease ${command.client} ${command.ttlMs}`;
    case 'lock-ask':
      return `lock ${command.name} ${command.lease} ${command.waits} ${command.wallMs}`;
    case 'lease-end':
      return `end ${command.lease} ${command.why} ${command.wallMs}`;
    case 'lock-open':
      return `open ${command.name} ${command.token} ${command.wallMs}`;
    default:
      return membershipText(command);
  }
}

function membershipText(command: MembershipCommand): string {
  switch (command.kind) {
    case 'member-started': {
      const { node, incarnation, storageId, featureLevel } = command;
      return `start ${node}#${incarnation} ${storageId} ${featureLevel}`;
    }
    case 'member-joined': {
      const members = [command.member, ...(command.others ?? [])];
      return `join ${members.map(({ node, storageId }) => `${node} ${storageId}`)}`;
    }
    case 'member-departing': {
      const leavers = [command, ...(command.others ?? [])];
      return `depart ${leavers.map(({ node, how }) => `${node} ${how}`)} ${command.force}`;
    }
    case 'groups-released':
      return `released ${command.node} ${command.groups.join()}`;
    case 'member-removed':
      return `remove ${command.node}`;
    case 'settings-changed':
      return `settings ${command.replicationFactor} ${command.deadNodeTimeoutMs} ${command.leaders}`;
    case 'feature-level-raised':
      return `level ${command.level}`;
    default:
      return assertNever(command);
  }
}

function operationText(operation: WriteOperation | RangeDelete): string {
  if (operation.kind === 'delete-range')
    return `delete ${operation.prefix}* from ${operation.from}`;
  const { kind, key } = operation;
  if (kind === 'increment') return `increment ${key} by ${operation.delta}`;
  const condition = operation.ifVersion === null ? '' : ` if ${operation.ifVersion}`;
  return kind === 'put'
    ? `put ${key} ${valueText(operation.value)}${condition}`
    : `delete ${key}${condition}`;
}

function tentativeText({ key, value, hlc }: TentativeWrite): string {
  const what = value === null ? `delete ${key}` : `put ${key} ${valueText(value)}`;
  return `${what} at ${timeText(hlc)}`;
}

const shownBytes = 24;

export function valueText(value: Uint8Array): string {
  const shown = String.fromCharCode(...value.subarray(0, shownBytes));
  return value.length > shownBytes ? `${shown}… (${value.length} bytes)` : shown;
}

function timeText({ wallMs, logical }: Timestamp): string {
  return `${wallMs}.${logical}`;
}
