// What a node of a PBFT cluster must have received and stored before it signs a statement or executes
// a batch (Castro and Liskov, sections 4.2 to 4.4). Signatures are not verified here, so a forged
// message can hide a violation but never cause one.

import type { Input, Ready } from '../../../core/contract.ts';
import type { StateRow } from '../../../core/model/applied-state.ts';
import { assertNever } from '../../../core/model/assert.ts';
import { compareIds, type NodeId } from '../../../core/model/ids.ts';
import type { Recovered, StateBatch } from '../../../core/model/records.ts';
import type { NewView, PbftVote, Signed, Statement } from '../../../core/model/statement.ts';
import type { PbftMessage } from '../../../core/pbft/contract.ts';
import { DefaultMap, type MachineView, type Observer } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';

/** What a node has received and sent. This is kept across restarts, because nodes resend stored votes. */
class Knowledge {
  /** The other nodes that have cast each vote, by the name of the vote. */
  readonly voters = new DefaultMap<string, Set<NodeId>>(() => new Set());
  /** Sequence numbers with `commit` votes of a quorum. */
  readonly committed = new Set<number>();
  /** The sequence numbers of the states that other nodes have sent. */
  readonly states = new Set<number>();
  /** The latest view that the node has asked for. */
  requestedView = 0;
  executed = 0;
}

/**
 * Only the primary proposes a batch or begins a view, and the latter only when a quorum has asked for
 * it. A backup prepares only what the primary has proposed, and nothing in a view that it has left. A
 * node votes to commit only what a quorum has prepared, executes only what a quorum has committed, and
 * signs a checkpoint only for what it has executed.
 */
export class JustifiedStatements implements Observer {
  readonly #nodes = new DefaultMap<NodeId, Knowledge>(() => new Knowledge());
  #members: readonly NodeId[] = [];

  onStart({ name, membersAtStart, pbft }: MachineView): void {
    this.#members = membersAtStart.map(({ node }) => node).sort(compareIds);
    this.#nodes.get(name).executed = pbft?.view().executed ?? 0;
  }

  onInput({ name }: MachineView, input: Input): void {
    if (input.kind !== 'message' || input.message.kind !== 'pbft') return;
    const { message } = input.message;
    const knowledge = this.#nodes.get(name);
    if (message.kind === 'state') knowledge.states.add(message.proof.statement.sequence);
    for (const { statement, signatures } of votesIn(message)) {
      const voters = knowledge.voters.get(nameOf(statement));
      for (const { node } of signatures) if (node !== name) voters.add(node);
      if (statement.kind === 'commit' && this.#isQuorum(voters.size + 1)) {
        knowledge.committed.add(statement.sequence);
      }
    }
  }

  onReady({ name, pbft }: MachineView, ready: Ready): void {
    const knowledge = this.#nodes.get(name);
    this.#checkExecution(name, pbft?.view().executed ?? 0);
    for (const { kind, statement } of ownStatements(name, ready)) {
      const objection = this.#objection(name, kind, statement);
      if (objection !== null) {
        throw new Violation(
          'pbft-message',
          `${name} sent ${describe(kind, statement)}, although ${objection}`,
        );
      }
      if (statement.kind === 'view-change') knowledge.requestedView = statement.view;
    }
  }

  #checkExecution(name: NodeId, executed: number): void {
    const knowledge = this.#nodes.get(name);
    const { committed, states } = knowledge;
    // Check each newly executed sequence number, from the highest down. Stop at one for which another node
    // has sent its state, because that state stands in for all batches up to that number.
    for (let at = executed; at > knowledge.executed && !states.has(at); at--) {
      // A node that is its own quorum receives no votes.
      if (committed.has(at) || this.#isQuorum(1)) continue;
      const facts = `${name} executed sequence number ${at} without the commit votes of a quorum`;
      throw new Violation('skipped-step', facts);
    }
    knowledge.executed = executed;
  }

  #objection(name: NodeId, kind: PbftMessage['kind'], statement: Statement): string | null {
    const { voters, requestedView, executed } = this.#nodes.get(name);
    if (statement.kind === 'checkpoint') {
      return statement.sequence > executed ? `it has executed only ${executed}` : null;
    }
    const primary = this.#members[statement.view % this.#members.length] ?? name;
    if ((kind === 'pre-prepare' || kind === 'new-view') && name !== primary) {
      return `${primary} is the primary`;
    }
    switch (statement.kind) {
      case 'prepare':
        if (statement.view < requestedView) return `it has asked for view ${requestedView}`;
        if (name === primary || voters.get(nameOf(statement)).has(primary)) return null;
        return `${primary} has not proposed that batch`;
      case 'commit': {
        const prepared = voters.get(nameOf({ ...statement, kind: 'prepare' })).size + 1;
        return this.#isQuorum(prepared) ? null : `only ${prepared} nodes have prepared that batch`;
      }
      case 'view-change':
        return statement.view < requestedView ? `it has asked for view ${requestedView}` : null;
      case 'new-view': {
        const joined = nodesThatAskedFor(statement);
        return this.#isQuorum(joined) ? null : `only ${joined} nodes have asked for that view`;
      }
      default:
        return assertNever(statement);
    }
  }

  /** Are `count` nodes a quorum? Any two quorums must share more nodes than the number that may lie. */
  #isQuorum(count: number): boolean {
    const nodes = this.#members.length;
    return 2 * count - nodes > Math.floor((nodes - 1) / 3);
  }
}

function votesIn(message: PbftMessage): readonly Signed<PbftVote>[] {
  if (message.kind === 'new-view') return message.signed.statement.votes;
  const { kind } = message;
  return kind === 'pre-prepare' || kind === 'prepare' || kind === 'commit' ? [message.signed] : [];
}

function nodesThatAskedFor({ view, changes }: NewView): number {
  const forView = changes.filter(({ statement }) => statement.view === view);
  return new Set(forView.map(({ signatures }) => signatures[0]?.node)).size;
}

function nameOf({ kind, view, sequence, digest }: PbftVote): string {
  return `${kind} ${view} ${sequence} ${digest}`;
}

/** What a node's disk certainly holds. */
class Stored {
  view = 0;
  stable = 0;
  /** By sequence number: the latest view for which the node may send each kind of vote. */
  readonly votes = { prepare: new Map<number, number>(), commit: new Map<number, number>() };
  /** Batches that are being written, oldest first. */
  readonly pending: StateBatch[] = [];

  add(rows: readonly StateRow[]): void {
    for (const row of rows) {
      if (row.kind === 'view') {
        this.view = row.view;
        this.stable = row.stable?.statement.sequence ?? 0;
      } else if (row.kind === 'slot') {
        this.votes.prepare.set(row.sequence, row.vote?.statement.view ?? -1);
        this.votes.commit.set(row.sequence, row.prepared?.statement.view ?? -1);
      }
    }
  }

  /**
   * Has the node stored enough on disk to send this statement? For a vote, a stored vote of a later view or a
   * stable checkpoint is enough too, because either may replace the vote before it is written.
   */
  covers(statement: Statement): boolean {
    if (statement.kind === 'checkpoint') return true;
    if (statement.view > this.view) return false;
    if (statement.kind === 'view-change' || statement.kind === 'new-view') return true;
    const { kind, view, sequence } = statement;
    return sequence <= this.stable || view <= (this.votes[kind].get(sequence) ?? -1);
  }
}

/**
 * A node sends a vote only when the vote, or the proof that it rests on, is durable, and sends messages in
 * a view only when that view is durable. Otherwise it could contradict itself after a restart.
 */
export class StoredBeforeSent implements Observer {
  readonly #disks = new DefaultMap<NodeId, Stored>(() => new Stored());

  onStart({ name }: MachineView, { groups }: Recovered): void {
    this.#disks.delete(name);
    for (const { rows } of groups) this.#disks.get(name).add(rows);
  }

  onInput({ name }: MachineView, input: Input): void {
    if (input.kind !== 'state-saved' || !input.synced) return;
    const stored = this.#disks.get(name);
    while ((stored.pending[0]?.number ?? Number.POSITIVE_INFINITY) <= input.number) {
      for (const { rows } of stored.pending.shift()?.changes ?? []) stored.add(rows);
    }
  }

  onReady({ name }: MachineView, ready: Ready): void {
    const stored = this.#disks.get(name);
    if (ready.state !== null) stored.pending.push(ready.state);
    for (const { kind, statement } of ownStatements(name, ready)) {
      if (stored.covers(statement)) continue;
      const facts = `${name} sent ${describe(kind, statement)} before it was durable`;
      throw new Violation('durable-before-sent', facts);
    }
  }
}

interface Sent {
  readonly kind: PbftMessage['kind'];
  readonly statement: Statement;
}

/** Returns the statements that the node itself signed, once per broadcast. Forwarded proofs are left out. */
function ownStatements(name: NodeId, { messages }: Ready): readonly Sent[] {
  const sent: Sent[] = [];
  for (const { message } of messages) {
    if (message.kind !== 'pbft' || !('signed' in message.message)) continue;
    const { kind, signed } = message.message;
    const { statement, signatures } = signed;
    const isOwn = signatures.length === 1 && signatures[0]?.node === name;
    if (isOwn && sent.at(-1)?.statement !== statement) sent.push({ kind, statement });
  }
  return sent;
}

function describe(kind: PbftMessage['kind'], statement: Statement): string {
  const view = 'view' in statement ? ` of view ${statement.view}` : '';
  const sequence = 'sequence' in statement ? ` for sequence number ${statement.sequence}` : '';
  return `${kind}${view}${sequence}`;
}
