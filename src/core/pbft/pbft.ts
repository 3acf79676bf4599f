// A PBFT replica as a pure state machine (Castro and Liskov 1999; Castro's thesis). It orders the requests of
// clients although some nodes lie: with 3f + 1 nodes, f of them may do anything. Its contract is in
// contract.ts, its state in replica-state.ts. The other files are functions on that state:
//
//   propose ─► ordering: pre-prepare ─► prepare ─► commit ─► committed batches, in order
//   tick ─► views: a primary that makes no progress is replaced
//        └► catching-up: repeats lost messages, copies the state after a long absence

import type { OrderRow } from '../model/applied-state.ts';
import { assertNever } from '../model/assert.ts';
import type { LogIndex, NodeId, Term } from '../model/ids.ts';
import type { Request } from '../model/operation.ts';
import type { StateSummary } from '../model/statement.ts';
import { CatchingUp } from './catching-up.ts';
import type {
  Installation,
  PbftMessage,
  PbftOptions,
  PbftOutput,
  PbftView,
  StateCopy,
} from './contract.ts';
import { addRequest, mayPropose, onPrePrepare, onVote, propose } from './ordering.ts';
import { PbftState } from './replica-state.ts';
import { nextView, onNewView, onViewChange, ownChange, startViewChange } from './views.ts';

/** The maximum number of requests that are relayed to the primary at a time. */
const relayedMax = 64;
/** With each view that fails, the timeout of the next one doubles, at most this many times. */
const doublingsMax = 6;
/** The timeout for the primary is this many times the usual wait of a request, within limits. */
const busyFactor = 4;
const busyFactorMax = 5;
/**
 * How much the number of timeout doublings decreases in each tick in which a batch was executed. It decreases
 * slowly, because a single batch does not prove that the primary works.
 */
const doublingEnded = 0.1;
/** If a request has waited for this many timeouts, the primary is considered to be ignoring it. */
const ignoredFactor = 5;

export class Pbft {
  readonly #state: PbftState;
  readonly #catchingUp: CatchingUp;
  #ticksSinceReport = 0;
  /** Ticks since a batch was executed, the view began, or enough nodes joined the next one. */
  #idleTicks = 0;
  /** The view in which this node took part at the last tick. */
  #lastView: Term;
  /** How often the timeout is currently doubled. It decreases gradually while batches are executed. */
  #doublings = 0;
  #lastExecuted: LogIndex;

  constructor(options: PbftOptions) {
    this.#state = new PbftState(options);
    this.#catchingUp = new CatchingUp(this.#state);
    this.#lastExecuted = this.#state.executed;
    this.#lastView = this.#state.view;
    // A restarted primary leaves its view, because it can no longer prove to others how the view began.
    if (options.rows.length > 0 && this.#state.isPrimary) this.#leaveView();
    this.#repeatCheckpoint();
  }

  /**
   * Takes the checkpoint again after a restart, because other nodes may still need its signature or a copy
   * of the state.
   */
  #repeatCheckpoint(): void {
    const { executed: sequence, bounds } = this.#state;
    const isAtCheckpoint = sequence > 0 && sequence % bounds.checkpointBatches === 0;
    if (isAtCheckpoint) this.#state.commit({ sequence, batch: [], isCheckpoint: true });
  }

  /** A request from its client, whose signature the caller has checked. May be repeated. */
  propose(request: Request): void {
    addRequest(this.#state, request);
  }

  step(from: NodeId, message: PbftMessage): void {
    const state = this.#state;
    if (from === state.self || !state.members.includes(from)) return;
    switch (message.kind) {
      case 'pre-prepare':
        onPrePrepare(state, from, message.signed, message.batch);
        break;
      case 'prepare':
      case 'commit':
        if (message.signed.statement.kind === message.kind) onVote(state, from, message.signed);
        break;
      case 'checkpoint':
        this.#catchingUp.onCheckpoint(from, message.signed);
        break;
      case 'view-change':
        onViewChange(state, from, message.signed);
        break;
      case 'new-view':
        onNewView(state, message.signed);
        break;
      case 'progress':
        this.#catchingUp.onProgress(from, message);
        break;
      case 'ask-batch':
        this.#catchingUp.onAskBatch(from, message.digest);
        break;
      case 'batch':
        this.#catchingUp.onBatch(message);
        break;
      case 'relay':
        this.#onRelay(message.request);
        break;
      case 'ask-state':
        this.#catchingUp.onAskState(from, message.chunk);
        break;
      case 'state':
        this.#catchingUp.onState(from, message);
        break;
      default:
        assertNever(message);
    }
  }

  /** `limits.tickMs` have passed. */
  tick(): void {
    const { waiting, view, isChanging, bounds, executed } = this.#state;
    const { repeatTicks, patienceTicks } = bounds;
    this.#state.now += 1;
    for (const [name, at] of this.#state.recent) {
      if (at + patienceTicks / 2 > this.#state.now) break;
      this.#state.recent.delete(name);
    }
    const hasMoved = executed !== this.#lastExecuted;
    this.#lastExecuted = executed;
    if (hasMoved) this.#doublings = Math.max(0, this.#doublings - doublingEnded);
    const hasBegun = !isChanging && view !== this.#lastView;
    if (hasBegun) this.#lastView = view;
    const isIdle = !hasMoved && !hasBegun && (waiting.size > 0 || isChanging);
    this.#idleTicks = isIdle ? this.#idleTicks + 1 : 0;
    for (const each of waiting.values()) each.ticks += 1;
    this.#ticksSinceReport += 1;
    if (this.#ticksSinceReport >= repeatTicks * (this.isQuiet ? 2 : 1)) this.#repeat();
    if (isChanging) this.#giveUpView();
    else if (this.#isImpatient()) {
      this.#doublings = Math.min(doublingsMax, this.#doublings + 1);
      this.#leaveView();
    }
  }

  /** True if the node is not waiting for anything, so that it needs ticks only rarely. */
  get isQuiet(): boolean {
    const { waiting, isChanging, ahead, lastProposed, executed } = this.#state;
    return waiting.size === 0 && !isChanging && ahead === null && lastProposed <= executed;
  }

  onPeerUp(peer: NodeId): void {
    this.#catchingUp.onPeerUp(peer);
    const state = this.#state;
    if (state.isChanging) state.send(peer, { kind: 'view-change', signed: ownChange(state) });
  }

  /** Leaves the view at once if the connection to the primary is lost, without waiting for a timeout. */
  onPeerDown(peer: NodeId): void {
    const state = this.#state;
    if (!state.isChanging && state.primaryOf(state.view) === peer) this.#leaveView();
  }

  /** Called with the state after executing a batch that has `isCheckpoint` set. */
  onCheckpoint(sequence: LogIndex, summary: StateSummary, copy: StateCopy): void {
    this.#catchingUp.onOwnCheckpoint(sequence, summary, copy);
  }

  /** `copy` null: the state does not match its digest, because the other node has lied. */
  onInstalled(installation: Installation, copy: StateCopy | null): void {
    this.#catchingUp.onInstalled(installation, copy);
  }

  get hasOutput(): boolean {
    const { install, isCheckpointNeeded } = this.#catchingUp;
    return this.#state.hasOutput || install !== null || mayPropose(this.#state, isCheckpointNeeded);
  }

  takeOutput(): PbftOutput {
    propose(this.#state, this.#catchingUp.isCheckpointNeeded);
    const { install } = this.#catchingUp;
    this.#catchingUp.install = null;
    return { ...this.#state.takeOutput(), install };
  }

  /** What must be stored again when the whole state was replaced. */
  rows(): readonly OrderRow[] {
    return this.#state.allRows();
  }

  /** `executed`: the last batch in the stored state. */
  viewRow(executed: LogIndex): OrderRow {
    const { view, isChanging, stable } = this.#state;
    return { kind: 'view', view, isChanging, stable, executed };
  }

  view(): PbftView {
    const { view, isChanging, executed, waiting, low } = this.#state;
    const primary = this.#state.primaryOf(view);
    return { view, primary, isChanging, executed, stable: low as LogIndex, waiting: waiting.size };
  }

  #repeat(): void {
    const state = this.#state;
    this.#ticksSinceReport = 0;
    this.#catchingUp.report();
    this.#catchingUp.ask();
    if (state.isChanging) state.broadcast({ kind: 'view-change', signed: ownChange(state) });
    // Do not relay while far behind, because this node cannot know which requests are still open.
    if (!state.isPrimary && state.ahead === null) this.#relay();
  }

  /**
   * Accepts a client's request that another node has relayed. A request that was executed recently is
   * ignored, because the relaying node may just be behind. If that node keeps relaying it, the request is
   * eventually ordered a second time, which is harmless.
   */
  #onRelay(request: Request): void {
    const { seals, recent, waiting, mayBeOrdered } = this.#state;
    const name = seals.nameOf(request);
    if (!recent.has(name) && !waiting.has(name) && mayBeOrdered(request))
      addRequest(this.#state, request);
  }

  /** Sends requests that have waited long to the primary, which the client may not have reached. */
  #relay(): void {
    const { waiting, bounds } = this.#state;
    const to = this.#state.primaryOf(this.#catchingUp.activeView);
    const late = [...waiting.values()].filter(({ ticks }) => ticks > bounds.patienceTicks / 2);
    for (const { request } of late.slice(0, relayedMax))
      this.#state.resend(to, { kind: 'relay', request }, [request]);
  }

  #isImpatient(): boolean {
    const { waiting, isPrimary } = this.#state;
    if (isPrimary) return false;
    const patience = this.#patience;
    const [oldest] = waiting.values();
    return this.#idleTicks > patience || (oldest?.ticks ?? 0) > ignoredFactor * patience;
  }

  /**
   * How many ticks to wait before replacing the primary. The timeout grows with the usual wait of a request,
   * because on a busy machine every primary is slow. That growth is capped, so a faulty primary cannot extend
   * its timeout forever by being slow.
   */
  get #patience(): number {
    const { bounds, usualWait } = this.#state;
    const usual = Math.min(busyFactorMax * bounds.patienceTicks, busyFactor * usualWait);
    return Math.max(bounds.patienceTicks, usual) * 2 ** this.#doublings;
  }

  #leaveView(): void {
    this.#idleTicks = 0;
    startViewChange(this.#state, nextView(this.#state));
  }

  /**
   * Moves on if the new view does not begin in time, because its primary may lie too. The timer runs only
   * once a quorum has joined.
   */
  #giveUpView(): void {
    const { changes, view, quorum } = this.#state;
    const joined = [...changes.values()].filter(({ statement }) => statement.view >= view);
    if (joined.length < quorum) this.#idleTicks = 0;
    if (this.#idleTicks <= this.#patience) return;
    this.#doublings = Math.min(doublingsMax, this.#doublings + 1);
    this.#leaveView();
  }
}
