// A node of a PBFT cluster as one machine without I/O. It has the same contract as the node of a Raft cluster
// (contract.ts), so hosts, faults and the simulator drive both alike, but it consists of other parts: one
// order for all keys, fixed members, and a response from every node instead of one from a leader
// (docs/internals/decisions/013).
//
//   request ─► pbft: a place in the order ─► execute on the partition ─► answer from every node
//                └─► rows that must be stored before its messages leave

import { isRefusedUnder, storesValue } from './calls/heaps.ts';
import {
  executeOrdered,
  onlyPartition,
  type PbftReplica,
  PbftStatusQueries,
  validateOrdered,
} from './calls/pbft-calls.ts';
import { clientClockAhead } from './calls/writes.ts';
import type { Input, NodeOptions, Ready } from './contract.ts';
import { resolverWith } from './data/merges.ts';
import { Partition, type PartitionChanges } from './data/partition.ts';
import type { PeerEnvelope, PeerMessage } from './messages.ts';
import type { OrderRow, RemovedRow, StateRow } from './model/applied-state.ts';
import {
  type ConnectionId,
  compareIds,
  controlGroup,
  type GroupId,
  incarnation,
  type LogIndex,
  logIndex,
  type NodeId,
  term,
} from './model/ids.ts';
import { limits } from './model/limits.ts';
import type { ReplicaQuery, Request, Result } from './model/operation.ts';
import { nowhere, refuse } from './model/refusal.ts';
import type { Excerpt, ReplicaView } from './model/replica-view.ts';
import type { Digest } from './model/statement.ts';
import type { MemoryPressure, NodeStatus } from './model/status.ts';
import type {
  CommittedBatch,
  Installation,
  PbftBounds,
  PbftOutput,
  Seals,
} from './pbft/contract.ts';
import { Pbft } from './pbft/pbft.ts';
import { type ClientReply, Outbox, Unsaved } from './replicas/durability.ts';

/** The digest of a state, kept up to date row by row (foundation/wire/seals.ts). */
export interface Digester {
  change(rows: Iterable<StateRow>, removed: readonly RemovedRow[]): void;
  /** The digest of all rows and of the number of applied commands. */
  value(applied: LogIndex): Digest;
  /** The number of rows. */
  readonly rows: number;
}

export interface PbftNodeOptions extends NodeOptions {
  readonly seals: Seals;
  readonly newDigester: () => Digester;
  readonly pbftBounds?: PbftBounds;
}

interface Caller {
  readonly connection: ConnectionId;
  readonly id: number;
}

/**
 * Limits the responses that are kept for clients whose request reaches this node only after it was
 * executed.
 */
const answersMax = 4096;
const answerBytesMax = 8 << 20;

export class PbftNode {
  readonly #options: PbftNodeOptions;
  readonly #members: readonly NodeId[];
  readonly #outbox = new Outbox();
  readonly #status: PbftStatusQueries;
  readonly #pbft: Pbft;
  #partition: Partition;
  #digester: Digester;
  /** Commands that were applied. */
  #applied: LogIndex;
  /** The last batch that was executed. */
  #executed: LogIndex;
  /** The position of the state that was last handed to the host for saving. */
  #saved: { readonly executed: LogIndex; readonly applied: LogIndex };
  readonly #callers = new Map<string, Caller>();
  readonly #answers = new Map<string, Result>();
  #answerBytes = 0;
  readonly #unsaved = new Unsaved();
  /** The physical time at the last tick. */
  #wallMs: number;
  /** Answers to the requests that were executed in this turn. */
  #replies: ClientReply[] = [];
  #reportedView: number | null = null;
  #isDraining = false;
  #pressure: MemoryPressure = 'none';

  constructor(options: PbftNodeOptions) {
    this.#options = options;
    const { self, bootstrap, recovered, seals, pbftBounds: bounds } = options;
    this.#members = bootstrap.members.map(({ node }) => node).sort(compareIds);
    const kept = recovered.groups.find(({ group }) => group === onlyPartition);
    const isOrder = (row: StateRow): row is OrderRow =>
      row.kind === 'view' || row.kind === 'slot' || row.kind === 'batch';
    const rows = (kept?.rows ?? []).filter(isOrder);
    this.#partition = this.#newPartition();
    if (kept?.point) {
      const data = kept.rows.filter((row) => !isOrder(row));
      this.#partition.restore(data, { changed: false, stored: kept.items });
      this.#partition.setReplicas(this.#members);
    }
    this.#digester = this.#digestOf(this.#partition);
    this.#applied = kept?.point?.index ?? bootstrap.versionsAbove ?? logIndex(0);
    this.#wallMs = options.wallMs;
    this.#pbft = new Pbft({
      self,
      members: this.#members,
      seals,
      // A timestamp may be twice as far ahead here as a node accepts from a client directly. So a request
      // that one honest node has accepted is also accepted by the others, although their clocks differ.
      mayBeOrdered: (request) =>
        validateOrdered(request) === null &&
        seals.isAuthentic(request) &&
        this.#isInTime(request, 2 * limits.issuedAheadMsMax),
      rows,
      ...(bounds && { bounds }),
    });
    this.#executed = this.#pbft.view().executed;
    this.#saved = { executed: this.#executed, applied: this.#applied };
    this.#status = new PbftStatusQueries(options, this.#members);
  }

  step(input: Input): void {
    switch (input.kind) {
      case 'tick':
        this.#wallMs = input.wallMs;
        this.#onTick(input.ticks);
        return;
      case 'clock':
        this.#wallMs = input.wallMs;
        return;
      case 'message':
        this.#onMessage(input.from, input.message);
        return;
      case 'request':
        this.#onRequest(input.connection, input.request);
        return;
      case 'state-saved':
        this.#unsaved.onSaved(input.number);
        return;
      case 'peer-up':
        this.#status.onPeer(input.peer, true);
        this.#pbft.onPeerUp(input.peer);
        return;
      case 'peer-down':
        this.#status.onPeer(input.peer, false);
        this.#pbft.onPeerDown(input.peer);
        return;
      case 'memory':
        this.#pressure = input.pressure;
        return;
      case 'drain':
        this.#isDraining = true;
        return;
      // These inputs do not apply: the members are fixed, no log is written, and nothing expires.
      case 'advance':
      case 'members':
      case 'removed':
      case 'persisted':
        return;
    }
  }

  takeReady(): Ready {
    while (this.#pbft.hasOutput) {
      const output = this.#pbft.takeOutput();
      this.#carryOut(output);
      if (isEmpty(output)) break;
    }
    this.#reportPrimary();
    const { state, messages, replies } = this.#unsaved.take();
    for (const { to, message, lane } of messages) this.#outbox.send(to, message, lane);
    for (const { connection, reply } of replies) this.#outbox.reply(connection, reply);
    return { persist: null, state, addressBook: null, ...this.#outbox.take() };
  }

  takeReleasable(): null {
    return null;
  }

  get hasOutput(): boolean {
    return !this.#outbox.isEmpty || this.#unsaved.hasOutput || this.#pbft.hasOutput;
  }

  get removed(): boolean {
    return false;
  }

  get wantsMembers(): boolean {
    return false;
  }

  get drained(): boolean {
    return this.#isDraining;
  }

  get openCalls(): number {
    return this.#callers.size;
  }

  /** How many ticks the host may wait before the next one. */
  get restingTicks(): number {
    return this.#pbft.isQuiet ? limits.aliveTicks : 1;
  }

  status(): NodeStatus {
    return this.#status.status(this.#facts);
  }

  /** For observers and monitoring: the node's state as if it were a replica of a Raft group. */
  replica(group: GroupId): PbftReplica | undefined {
    return group <= onlyPartition ? this.#status.replica(this.#facts) : undefined;
  }

  replicaView(query: ReplicaQuery): ReplicaView<Excerpt> {
    return this.#status.replicaView(query, this.#facts);
  }

  /** For observers of this node: the number of commands that were applied, and the state. */
  get applied(): LogIndex {
    return this.#applied;
  }

  get partition(): Partition {
    return this.#partition;
  }

  view(): ReturnType<Pbft['view']> {
    return this.#pbft.view();
  }

  get #facts() {
    return {
      view: this.#pbft.view(),
      applied: this.#applied,
      partition: this.#partition,
      isFull: this.#pressure !== 'none',
    };
  }

  #newPartition(): Partition {
    const { bootstrap, bounds = limits } = this.#options;
    const resolver = resolverWith(bootstrap.conflicts ?? {});
    // Do not pack rows, because that slows down snapshots, which PBFT takes often.
    const partition = new Partition({ group: onlyPartition, resolver, bounds, packs: false });
    partition.setReplicas(this.#members);
    return partition;
  }

  #digestOf(partition: Partition): Digester {
    const digester = this.#options.newDigester();
    digester.change(partition.snapshotChunks().flat(), []);
    return digester;
  }

  #onTick(ticks: number): void {
    this.#status.tick(ticks);
    this.#partition.pins.tick(ticks);
    for (let i = 0; i < Math.min(ticks, limits.lateTicksMax); i++) this.#pbft.tick();
  }

  #onMessage(from: NodeId, message: PeerMessage): void {
    this.#status.onHeard(from);
    if (message.kind === 'pbft') this.#pbft.step(from, message.message);
  }

  #onRequest(connection: ConnectionId, request: Request): void {
    const { id, operation } = request;
    const answer = this.#status.answer(operation, this.#facts) ?? this.#refusalOf(request);
    if (answer !== null) {
      this.#outbox.reply(connection, { id, result: answer });
      return;
    }
    const name = this.#options.seals.nameOf(request);
    const known = this.#answers.get(name);
    const isShort = isRefusedUnder(this.#pressure, operation);
    if (known !== undefined) {
      const reply = { connection, reply: { id, result: known } };
      this.#unsaved.hold({ messages: [], replies: [reply] });
    } else if (isShort && storesValue(operation)) {
      // Other nodes may have room, and order the request. This one then executes it too.
      const facts = { message: 'the heap of the nodes is full', reach: nowhere };
      const result = refuse({ reason: 'memory-full', effect: 'unknown', ...facts });
      this.#outbox.reply(connection, { id, result });
    } else if (!this.#isDraining && !isShort) {
      // If too many callers are waiting, forget the oldest without a response; its client will retry. A
      // refusal could be wrong, because the other nodes may still execute the request.
      const [oldest] = this.#callers.keys();
      if (oldest !== undefined && this.#callers.size >= limits.pendingRequestsMax)
        this.#callers.delete(oldest);
      this.#callers.set(name, { connection, id });
      this.#pbft.propose(request);
    }
  }

  #refusalOf(request: Request): Result | null {
    const isAuthentic = this.#options.seals.isAuthentic(request);
    const message = validateOrdered(request) ?? (isAuthentic ? null : 'the request is not signed');
    const facts = { effect: 'none', reach: nowhere } as const;
    if (message !== null) return refuse({ reason: 'invalid', message, ...facts });
    const isInTime = this.#isInTime(request, limits.issuedAheadMsMax);
    return isInTime ? null : refuse({ ...clientClockAhead, ...facts });
  }

  /** False for a write with a timestamp far in the future, which would make all other writes look old. */
  #isInTime({ session }: Request, aheadMsMax: number): boolean {
    return session === null || session.issuedAt.wallMs <= this.#wallMs + aheadMsMax;
  }

  #carryOut({ isViewChanged, rows, removed, messages, committed, install }: PbftOutput): void {
    for (const each of committed) this.#execute(each);
    if (install !== null) this.#install(install);
    if (isViewChanged || rows.length + removed.length > 0) {
      this.#save({ clear: false, rows, removed });
    }
    const envelopes = messages.map(({ to, message }): PeerEnvelope => {
      const lane = message.kind === 'state' ? 'bulk' : 'raft';
      return { to, lane, message: { kind: 'pbft', message } };
    });
    this.#unsaved.hold({ messages: envelopes, replies: this.#replies });
    this.#replies = [];
  }

  #execute({ sequence, batch, isCheckpoint }: CommittedBatch): void {
    this.#executed = sequence;
    const { seals, self } = this.#options;
    for (const request of batch) {
      this.#applied = logIndex(this.#applied + 1);
      const result = executeOrdered(request, {
        partition: this.#partition,
        self,
        index: this.#applied,
      });
      const name = seals.nameOf(request);
      this.#remember(name, result);
      const caller = this.#callers.get(name);
      if (caller === undefined) continue;
      this.#callers.delete(name);
      this.#replies.push({ connection: caller.connection, reply: { id: caller.id, result } });
    }
    if (!isCheckpoint) return;
    this.#purge();
    this.#saveState();
    const summary = { digest: this.#digester.value(this.#applied), rows: this.#digester.rows };
    this.#pbft.onCheckpoint(sequence, summary, this.#copyOf(this.#partition));
  }

  /** Reports the primary of each view to the cluster's history (`dsys events`). */
  #reportPrimary(): void {
    const { view, primary, isChanging } = this.#pbft.view();
    if (isChanging || view === this.#reportedView) return;
    this.#reportedView = view;
    if (primary === this.#options.self)
      this.#outbox.event('leader-elected', controlGroup, { leader: primary, term: view });
  }

  #remember(name: string, result: Result): void {
    const before = this.#answers.get(name);
    this.#answers.set(name, result);
    this.#answerBytes += bytesOf(result) - (before === undefined ? 0 : bytesOf(before));
    for (const [oldest, old] of this.#answers) {
      if (this.#answers.size <= answersMax && this.#answerBytes <= answerBytesMax) return;
      this.#answers.delete(oldest);
      this.#answerBytes -= bytesOf(old);
    }
  }

  /** Purges all tombstones. They are only kept for unmerged writes at `one`, which PBFT nodes never have. */
  #purge(): void {
    const index = this.#applied;
    for (const node of this.#members) {
      if (this.#partition.oldestTombstoneNotPassedBy(node) === null) continue;
      this.#applied = logIndex(this.#applied + 1);
      const at = { index: this.#applied, term: term(0) };
      this.#partition.apply(at, { kind: 'watermark', node, incarnation: incarnation(0), index });
    }
  }

  #saveState(): void {
    const { rows, removed } = this.#partition.takeChanges();
    this.#digester.change(rows, removed);
    this.#saved = { executed: this.#executed, applied: this.#applied };
    this.#save({ clear: false, rows, removed });
  }

  #copyOf(partition: Partition) {
    return { applied: this.#applied, chunks: partition.snapshotChunks() };
  }

  /**
   * Installs a state that was copied from another node, after checking its digest, because that node may
   * have lied.
   */
  #install(installation: Installation): void {
    const { proof, applied, rows } = installation;
    const { sequence, digest } = proof.statement;
    const digester = this.#options.newDigester();
    digester.change(rows, []);
    // Discard the copy if it does not match the signed digest, or if this node has meanwhile executed the
    // missing batches itself.
    const isTrue = digester.value(applied) === digest && digester.rows === rows.length;
    if (!isTrue || sequence <= this.#executed) {
      this.#pbft.onInstalled(installation, null);
      return;
    }
    this.#partition = this.#newPartition();
    this.#partition.restore(rows);
    this.#partition.setReplicas(this.#members);
    this.#digester = digester;
    this.#applied = applied;
    this.#executed = sequence;
    this.#saved = { executed: sequence, applied };
    this.#callers.clear();
    this.#pbft.onInstalled(installation, this.#copyOf(this.#partition));
    this.#save({ clear: true, rows: [...rows, ...this.#pbft.rows()], removed: [] });
    this.#outbox.event('snapshot-installed', onlyPartition, { index: applied, term: 0 });
  }

  /**
   * Saves changed rows. The view row is always included, because it records up to which batch the stored
   * state is applied.
   */
  #save({ clear, rows, removed }: PartitionChanges): void {
    const { executed, applied: index } = this.#saved;
    const configuration = { voters: this.#members, votersOutgoing: [], learners: [] };
    const point = { index, term: term(0), configuration };
    const all = [...rows, this.#pbft.viewRow(executed)];
    this.#unsaved.add({ group: onlyPartition, point, clear, rows: all, removed });
  }
}

/** The size of the values in a response. */
function bytesOf(result: Result): number {
  if (result.kind === 'read') return result.value?.length ?? 0;
  if (result.kind !== 'scanned') return 0;
  return result.entries.reduce((sum, { value }) => sum + value.length, 0);
}

function isEmpty({ isViewChanged, rows, removed, messages, committed, install }: PbftOutput) {
  const listed = rows.length + removed.length + messages.length + committed.length;
  return !isViewChanged && install === null && listed === 0;
}
