// A Raft group that is controlled like the one in etcd's interaction tests. Nothing happens
// automatically: a script says which member processes its output, which messages arrive, and when a
// disk write is done.
//
//   input ──► staged outputs ──process-ready──► disk, network, state machine
//                                  └─ async ──► append thread · apply thread
//
// Messages that depend on durability (votes, acknowledgments) are sent when the write is confirmed:
// within the same Ready, or when the append thread has finished.

import type { Configuration, Entry } from '../../../../src/core/model/configuration.ts';
import { type LogIndex, logIndex, type NodeId, nodeId } from '../../../../src/core/model/ids.ts';
import type { RaftMessage, RaftOutput, RaftPersist } from '../../../../src/core/raft/contract.ts';
import type { Raft } from '../../../../src/core/raft/raft.ts';
import type { Flight } from '../cluster.ts';
import { persist } from '../disk.ts';
import { formatConfiguration, formatEntry, formatMessage } from './messages.ts';
import { addAll, Report } from './report.ts';
import { ScriptedMember, type ScriptedMemberOptions } from './scripted-member.ts';

export interface Delivery {
  readonly to: NodeId;
  readonly dropped: boolean;
  /** Only messages of this kind. */
  readonly kind: RaftMessage['kind'] | null;
}

const heldKinds: ReadonlySet<string> = new Set<RaftMessage['kind']>([
  'request-vote',
  'vote',
  'appended',
  'heartbeat-ack',
  'snapshot-ack',
]);

export class Group {
  readonly members = new Map<string, ScriptedMember>();
  asyncWrites = false;
  /** If false, the test answers PreVotes itself, as if there were none. */
  polls = false;
  report = new Report();
  #network: Flight[] = [];

  add(options: ScriptedMemberOptions): void {
    const member = new ScriptedMember(options);
    this.members.set(options.name, member);
    this.#noteRole(member);
    this.#recordState(member);
    this.#noteSwitch(member, member.configuration);
  }

  #noteSwitch({ name }: ScriptedMember, configuration: Configuration): void {
    this.report.switched.add(`${name} ${formatConfiguration(configuration)}`);
  }

  #apply(member: ScriptedMember, entries: readonly Entry[]): void {
    for (const entry of entries) {
      member.apply(entry);
      if (entry.payload.kind === 'configuration') this.#noteSwitch(member, member.configuration);
    }
  }

  member(name: string): ScriptedMember {
    const member = this.members.get(name);
    if (member === undefined) throw new Error(`${name} is not a member`);
    return member;
  }

  /** Runs an input on a member and stages its outputs. */
  on<Result>(name: string, input: (raft: Raft) => Result): Result {
    const member = this.member(name);
    const result = input(member.raft);
    this.#collect(member);
    if (!this.polls && member.raft.role === 'pre-candidate') this.#grantPoll(member);
    return result;
  }

  #collect(member: ScriptedMember, drop?: (message: RaftMessage) => boolean): void {
    this.#noteRole(member);
    for (const output of this.#outputs(member)) {
      const messages = output.messages.filter(({ message }) => drop?.(message) !== true);
      member.staged.push({ ...output, messages });
    }
  }

  #noteRole({ name, raft }: ScriptedMember): void {
    const role = raft.role === 'learner' ? 'follower' : raft.role;
    this.report.became.add(`${name} ${role} ${raft.term}`);
  }

  #outputs(member: ScriptedMember): readonly RaftOutput[] {
    const outputs = drained(member);
    for (const { persist: write } of outputs) {
      if (write?.snapshot) this.#noteSwitch(member, write.snapshot.point.configuration);
    }
    for (
      let outdated = member.outdatedMembers();
      outdated.length > 0;
      outdated = member.outdatedMembers()
    ) {
      member.raft.broadcastCommit();
      outputs.push(...drained(member).map((output) => onlyTo(outdated, output)));
    }
    return outputs;
  }

  #grantPoll(member: ScriptedMember): void {
    const isPoll = (message: RaftMessage) => message.kind === 'request-vote' && message.pre;
    for (const output of member.staged.splice(0)) {
      const messages = output.messages.filter(({ message }) => !isPoll(message));
      member.staged.push({ ...output, messages });
    }
    const term = (member.raft.term + 1) as Raft['term'];
    for (const voter of member.raft.configuration.voters) {
      if (member.raft.role !== 'pre-candidate') break;
      member.raft.step(voter, { kind: 'vote', term, granted: true, pre: true });
    }
    this.#collect(member);
  }

  processReady(name: string): void {
    const member = this.member(name);
    const staged = member.staged.splice(0);
    this.#recordState(member);
    const writes: RaftPersist[] = [];
    for (const output of staged) {
      if (output.persist !== null) writes.push(output.persist);
      addAll(this.report.persisted, name, output.persist?.entries.map(formatEntry) ?? []);
      addAll(this.report.committed, name, output.committed.map(formatEntry));
      this.#send(member, output);
    }
    const committed = staged.flatMap((output) => output.committed);
    if (this.asyncWrites) {
      if (writes.length > 0) member.appends.push(writes);
      if (committed.length > 0) member.applies.push(committed);
    } else {
      this.#write(member, writes);
      this.#apply(member, committed);
      this.#confirm(member, writes);
      this.#applied(member, committed.at(-1)?.index);
    }
  }

  /** Records the state of a member at its last Ready. */
  #recordState(member: ScriptedMember): void {
    member.lastState = member.currentState();
    this.report.readies.push({ member: member.name, memberState: member.lastState });
  }

  /** The state of a member may change without any output for its host. */
  #recordIfChanged(member: ScriptedMember): void {
    if (JSON.stringify(member.currentState()) !== JSON.stringify(member.lastState))
      this.#recordState(member);
  }

  #send(member: ScriptedMember, { messages }: RaftOutput): void {
    for (const { to, message } of messages) this.post({ from: member.name, to, message });
  }

  post(flight: Flight): void {
    this.report.sent.push(formatMessage(flight));
    this.#network.push(flight);
  }

  #write(member: ScriptedMember, writes: readonly RaftPersist[]): void {
    for (const write of writes) {
      persist(member.disk, write);
      if (write.snapshot !== null) member.restore(write.snapshot);
    }
  }

  #confirm(member: ScriptedMember, writes: readonly RaftPersist[]): void {
    const last = writes.at(-1);
    if (last === undefined) return;
    member.raft.onPersisted(last.number);
    this.#noteRole(member);
    for (const output of this.#outputs(member)) {
      const isHeld = ({ message }: RaftOutput['messages'][number]) => heldKinds.has(message.kind);
      this.#send(member, { ...output, messages: output.messages.filter(isHeld) });
      const rest = { ...output, messages: output.messages.filter((sent) => !isHeld(sent)) };
      if (!isEmpty(rest)) member.staged.push(rest);
    }
  }

  /** The report of applied entries does not exist in etcd, so it is not sent here. */
  #applied(member: ScriptedMember, index: LogIndex | undefined): void {
    if (index === undefined) return;
    member.raft.onApplied(index);
    this.#collect(member, ({ kind }) => kind === 'heartbeat-ack');
    member.staged = member.staged.filter((output) => !isEmpty(output));
  }

  processAppend(name: string): void {
    const member = this.member(name);
    const writes = member.appends.shift();
    if (writes === undefined) return;
    this.#write(member, writes);
    this.#confirm(member, writes);
  }

  processApply(name: string): void {
    const member = this.member(name);
    const entries = member.applies.shift();
    if (entries === undefined) return;
    this.#apply(member, entries);
    this.#applied(member, entries.at(-1)?.index);
  }

  deliver({ to, dropped, kind }: Delivery): void {
    const due = (flight: Flight) =>
      flight.to === to && (kind ?? flight.message.kind) === flight.message.kind;
    const arriving = this.#network.filter(due);
    this.#network = this.#network.filter((flight) => !due(flight));
    for (const flight of arriving) {
      this.report[dropped ? 'dropped' : 'received'].push(formatMessage(flight));
      if (!dropped) this.on(to, (raft) => raft.step(flight.from, flight.message));
    }
  }

  /** Runs the named members, or all of them, until they have no more output. */
  stabilize(names: readonly string[]): void {
    for (let busy = true; busy;) {
      busy = false;
      const work = (isDue: (member: ScriptedMember) => boolean, act: (name: NodeId) => void) => {
        for (const name of names) {
          if (!isDue(this.member(name))) continue;
          act(nodeId(name));
          busy = true;
        }
      };
      const isAddressed = ({ name }: ScriptedMember) =>
        this.#network.some((flight) => flight.to === name);
      work(
        ({ staged }) => staged.length > 0,
        (name) => this.processReady(name),
      );
      work(isAddressed, (to) => this.deliver({ to, dropped: false, kind: null }));
      work(
        ({ appends }) => appends.length > 0,
        (name) => this.processAppend(name),
      );
      work(
        ({ applies }) => applies.length > 0,
        (name) => this.processApply(name),
      );
    }
    for (const name of names) this.#recordIfChanged(this.member(name));
  }

  /** Removes the log up to `index`, also from the disk. */
  compact(name: string, index: number): void {
    const { disk, raft } = this.member(name);
    this.on(name, () => raft.compact(logIndex(index)));
    const { start } = raft.view();
    disk.entries = disk.entries.filter((entry) => entry.index > start.index);
    disk.start = start;
  }
}

function drained(member: ScriptedMember): RaftOutput[] {
  const outputs: RaftOutput[] = [];
  for (let output = member.raft.takeOutput(); output !== null; output = member.raft.takeOutput()) {
    member.noteTold(output);
    outputs.push(output);
  }
  return outputs;
}

/**
 * etcd sends a new commit index immediately to every member that is not paused. The real host
 * requests that only when a write waits for all replicas; otherwise the next append or heartbeat
 * contains it.
 */
function onlyTo(members: readonly NodeId[], output: RaftOutput): RaftOutput {
  return { ...output, messages: output.messages.filter(({ to }) => members.includes(to)) };
}

function isEmpty({ persist: write, messages, committed }: RaftOutput): boolean {
  return write === null && messages.length === 0 && committed.length === 0;
}
