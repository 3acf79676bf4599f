// Invariants of the nodes of a PBFT cluster: each keeps its promises, even across restarts. They are checked
// before a corrupt node changes its messages (database/faults/byzantine.ts), so they hold for all nodes.

import type { Input, Ready } from '../../../core/contract.ts';
import type { LogIndex, NodeId } from '../../../core/model/ids.ts';
import type {
  NewView,
  PbftVote,
  Signed,
  Statement,
  ViewChange,
} from '../../../core/model/statement.ts';
import type { PbftMessage } from '../../../core/pbft/contract.ts';
import { DefaultMap, type MachineView, type Observer } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';

/** In a view, a node accepts at most one batch for each sequence number (Castro and Liskov, section 4.2). */
export class OneBatchPerPlace implements Observer {
  /** The batch that was voted for, by `node vote view sequence`. */
  readonly #votes = new Map<string, string>();

  onReady({ name }: MachineView, ready: Ready): void {
    for (const { statement } of statementsOf(name, ready)) {
      if (statement.kind === 'new-view') for (const vote of statement.votes) this.#vote(name, vote);
      else if (isVote(statement)) this.#vote(name, { statement });
    }
  }

  #vote(name: NodeId, { statement }: Pick<Signed<PbftVote>, 'statement'>): void {
    const { kind, view, sequence, digest } = statement;
    const place = `${name} ${kind} ${view} ${sequence}`;
    const known = this.#votes.get(place);
    if (known === undefined) this.#votes.set(place, digest);
    else if (known !== digest) {
      const facts = `${name} has sent ${kind} votes for two batches at place ${sequence} of view ${view}`;
      throw new Violation('one-vote-per-term', facts);
    }
  }
}

/**
 * A node that has voted to commit a batch mentions it in every later view change, until a checkpoint covers
 * it (section 4.4). Otherwise a later view might put another batch in its place.
 */
export class PreparedIsKept implements Observer {
  /** The view of the latest `commit` vote for each sequence number. */
  readonly #commits = new DefaultMap<NodeId, Map<LogIndex, number>>(() => new Map());

  onReady({ name }: MachineView, ready: Ready): void {
    const commits = this.#commits.get(name);
    for (const { statement } of statementsOf(name, ready)) {
      if (statement.kind === 'view-change') check(name, statement, commits);
      else if (statement.kind === 'commit') {
        const { sequence, view } = statement;
        commits.set(sequence, Math.max(view, commits.get(sequence) ?? 0));
      }
    }
  }
}

function check(
  name: NodeId,
  { view, stable, prepared }: ViewChange,
  commits: Map<LogIndex, number>,
): void {
  const views = new Map(prepared.map(({ statement }) => [statement.sequence, statement.view]));
  for (const [sequence, committedIn] of commits) {
    if (sequence <= (stable?.statement.sequence ?? 0)) commits.delete(sequence);
    else if (committedIn < view && (views.get(sequence) ?? -1) < committedIn) {
      const facts =
        `${name} joins view ${view} without the batch at place ${sequence}, which it has ` +
        `voted to commit in view ${committedIn}`;
      throw new Violation('durability', facts);
    }
  }
}

/**
 * A node enters a view only with a new-view message that carries over every prepared batch (section 4.4). A
 * violation of this rule seldom makes the states of the nodes differ, so comparing them is not enough.
 */
export class NewViewIsComplete implements Observer {
  /**
   * A sequence number that the new-view message left out, by `node view`. Null if the message was complete.
   */
  readonly #leftOut = new Map<string, LogIndex | null>();

  onInput({ name }: MachineView, input: Input): void {
    if (input.kind !== 'message' || input.message.kind !== 'pbft') return;
    const { message } = input.message;
    if (message.kind === 'new-view') this.#onNewView(name, message.signed.statement);
  }

  onReady({ name, pbft }: MachineView, ready: Ready): void {
    for (const { statement } of statementsOf(name, ready))
      if (statement.kind === 'new-view') this.#onNewView(name, statement);
    if (pbft === null) return;
    const { view, isChanging } = pbft.view();
    const place = this.#leftOut.get(`${name} ${view}`) ?? null;
    if (isChanging || place === null) return;
    const facts = `${name} has entered view ${view} without the batch prepared at place ${place}`;
    throw new Violation('state-machine-safety', facts);
  }

  #onNewView(name: NodeId, newView: NewView): void {
    const key = `${name} ${newView.view}`;
    if (this.#leftOut.get(key) !== null) this.#leftOut.set(key, placeLeftOut(newView));
  }
}

function placeLeftOut({ changes, votes }: NewView): LogIndex | null {
  const checkpoints = changes.map(({ statement }) => statement.stable?.statement.sequence ?? 0);
  const stable = Math.max(...checkpoints);
  const continued = new Set(votes.map(({ statement }) => statement.sequence));
  const prepared = changes.flatMap(({ statement }) => statement.prepared);
  const places = prepared.map(({ statement }) => statement.sequence);
  return places.find((place) => place > stable && !continued.has(place)) ?? null;
}

/** Returns the statements that the node itself signed, leaving out those that it forwards for others. */
function statementsOf(name: NodeId, { messages }: Ready): readonly Signed[] {
  return messages.flatMap(({ message }) => {
    const signed = message.kind === 'pbft' ? signedIn(message.message) : null;
    return signed?.signatures[0]?.node === name ? [signed] : [];
  });
}

function signedIn(message: PbftMessage): Signed | null {
  return 'signed' in message ? message.signed : null;
}

function isVote(statement: Statement): statement is PbftVote {
  return statement.kind === 'prepare' || statement.kind === 'commit';
}
