// Connects the node's state machine (core/node.ts) with its transport and its storage. The real node
// and the simulator both use this class. It passes frames, ticks and completed writes to the machine.
// Its owner decides when to flush (see `onWork`): all work between two flushes shares one write, one
// sync and one frame for each peer.
//
//   transport ─► decode ─┐                          ┌─► storage.persist ─► step(persisted)
//   ticks ───────────────┼─► node.step … flush() ───┼─► storage.saveState ─► step(state-saved)
//   completed writes ────┘                          └─► encode ─► transport

import type { Input, ListedMembers, MemberLists, Ready } from '../../core/contract.ts';
import type { Member } from '../../core/model/control-row.ts';
import type {
  ClusterId,
  ConnectionId,
  Incarnation,
  NodeId,
  StorageId,
} from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { Reply } from '../../core/model/operation.ts';
import { nowhere, refuse } from '../../core/model/refusal.ts';
import type { Node } from '../../core/node.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import type { Storage, Trace, Transport, TransportEvents } from '../../foundation/io.ts';
import {
  decodeRequests,
  encodeRemovalNotice,
  encodeReplies,
  type PeerHeader,
  type RemovalNotice,
} from '../../foundation/wire/frame.ts';
import { AliveFrames, packMessages, packReplies } from './frames.ts';
import { ClientCredits, type Peers } from './peers.ts';

/** The part of Node that a host uses. The simulator passes a wrapper that checks invariants. */
export type DrivenNode = Pick<
  Node,
  'step' | 'takeReady' | 'takeReleasable' | 'hasOutput' | 'removed' | 'wantsMembers'
>;

export function memberRemoved(node: NodeId): DsysError {
  return new DsysError({
    code: 'member-removed',
    message: `${node} is no longer a member of the cluster: it was removed or replaced`,
    hint: advice`its data directory is no longer needed; ${dsys`join`} adds a new node`,
    details: { node },
  });
}

export interface HostOptions {
  readonly node: DrivenNode;
  readonly storage: Storage;
  readonly transport: Transport;
  readonly trace: Trace;
  /** The physical clock of the node. */
  readonly wallMs: () => number;
  /** How far `dsys advance` has moved the cluster's clock ahead. Default 0. */
  readonly aheadMs?: () => number;
  readonly counters: { drop(reason: string, detail: string): void };
  readonly peers: Peers;
  /** Default `limits.nodeFrameBytesMax`. */
  readonly frameBytesMax?: number;
  /** Reads the cluster file. If that fails, it returns what it read last. */
  readonly readMembers: () => ListedMembers;
  readonly identity: {
    readonly clusterId: ClusterId;
    readonly self: NodeId;
    readonly storageId: StorageId;
    readonly incarnation: Incarnation;
  };
  /** Called when a flush may be necessary: after a received frame, or a `step` such as a tick or a write. */
  readonly onWork: (cause: 'frame' | 'step') => void;
  /**
   * Called once, when the node cannot continue: the disk failed, an invariant was violated, or the
   * node was removed from the cluster (`member-removed`).
   */
  readonly onFatal: (error: unknown) => void;
}

/** What was sent since the start, to the other nodes and to clients. */
export type Sent = Readonly<Record<'nodes' | 'clients', { frames: number; bytes: number }>>;

export class Host implements TransportEvents {
  readonly #options: HostOptions;
  readonly #aliveFrames: AliveFrames;
  readonly #header: PeerHeader;
  readonly #frameBytesMax: number;
  readonly #credits = new ClientCredits();
  readonly sent: Sent = { nodes: { frames: 0, bytes: 0 }, clients: { frames: 0, bytes: 0 } };
  #stopped = false;
  #aheadMs = 0;

  constructor(options: HostOptions) {
    this.#options = options;
    this.#frameBytesMax = options.frameBytesMax ?? limits.nodeFrameBytesMax;
    const { clusterId, self: sender, storageId, incarnation } = options.identity;
    this.#aliveFrames = new AliveFrames(clusterId);
    this.#header = { clusterId, sender, storageId, incarnation };
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  /** After this call the machine gets no input, and its output is ignored. */
  stop(): void {
    this.#stopped = true;
  }

  /** Passes a tick or a completed write to the node. These always need a flush. */
  step(input: Input): void {
    if (input.kind === 'tick') this.#options.peers.onTicks(input.ticks);
    this.#guard(() => {
      this.#options.node.step(input);
      if (input.kind !== 'tick') return;
      this.#followJumps();
      this.#refreshMembers();
    });
    this.#options.onWork('step');
  }

  /** Performs the writes, messages and replies that the machine has requested. */
  flush(): void {
    if (this.#stopped) return;
    const { node, trace } = this.#options;
    this.#guard(() => {
      const ready = node.takeReady();
      // Send before writing to the local disk. A commit also needs a follower's write, which takes longer
      // because of the network, so it should start first.
      this.#send(ready);
      this.#persist(ready);
      for (const { connection, replies } of packReplies(ready.replies, this.#frameBytesMax)) {
        this.#reply(connection, replies);
      }
      if (ready.addressBook) this.#connect(ready.addressBook);
      for (const event of ready.events) trace.event(event);
      if (node.removed) throw memberRemoved(this.#options.identity.self);
    });
  }

  onPeerFrame(frame: Uint8Array, connection: string): void {
    const { counters, node, peers } = this.#options;
    const decoded = this.#aliveFrames.decode(frame, connection);
    if (decoded.kind === 'dropped') {
      counters.drop(decoded.reason, `${connection}: ${decoded.detail}`);
      return;
    }
    if (decoded.kind === 'removal') {
      this.#onRemovalNotice(decoded);
      return;
    }
    const { header, messages } = decoded;
    const state = peers.onFrame(header);
    if (state.kind === 'rejected' || state.kind === 'removed') {
      const wasMember = state.kind === 'removed';
      counters.drop(wasMember ? 'removed-member' : 'wrong-storage', state.detail);
      if (wasMember && state.notify) this.#sendRemovalNotice(header);
      return;
    }
    this.#guard(() => {
      const { sender, storageId, incarnation } = header;
      if (state.kind === 'up') node.step({ kind: 'peer-up', peer: sender, storageId, incarnation });
      if (messages.some(({ kind }) => kind === 'forward')) this.#readClock();
      else this.#followJumps();
      for (const message of messages) node.step({ kind: 'message', from: sender, message });
    });
    if (!this.#stopped && node.hasOutput) this.#options.onWork('frame');
  }

  onClientFrame(frame: Uint8Array, connection: ConnectionId): void {
    const { identity, counters, node } = this.#options;
    const decoded = decodeRequests(frame, { clusterId: identity.clusterId });
    if (decoded.kind === 'dropped') {
      counters.drop(decoded.reason, `client ${connection}: ${decoded.detail}`);
      // The header of an empty frame tells the client which protocol version this node expects.
      if (decoded.reason === 'protocol-version') this.#reply(connection, []);
      return;
    }
    this.#credits.onRead(connection, decoded.bytesRead);
    if (decoded.refusals.length > 0) this.#reply(connection, decoded.refusals);
    this.#guard(() => {
      this.#readClock();
      for (const request of decoded.requests) node.step({ kind: 'request', connection, request });
    });
    this.#options.onWork('frame');
  }

  #readClock(): void {
    const { node, wallMs } = this.#options;
    node.step({ kind: 'clock', wallMs: wallMs() });
    this.#followJumps();
  }

  #followJumps(): void {
    const aheadMs = this.#options.aheadMs?.() ?? 0;
    if (aheadMs > this.#aheadMs) this.#options.node.step({ kind: 'advance', aheadMs });
    this.#aheadMs = aheadMs;
  }

  #refreshMembers(): void {
    const { node, readMembers } = this.#options;
    if (node.wantsMembers) node.step({ kind: 'members', listed: readMembers() });
  }

  /**
   * Handles a peer's notice that this node was removed from the cluster. That stops the node for good, so the
   * notice counts only if it names this data directory and comes from a member.
   */
  #onRemovalNotice({ header, removed }: RemovalNotice): void {
    const { counters, identity, peers } = this.#options;
    const state = removed === identity.storageId ? peers.onFrame(header) : null;
    if (state === null || state.kind === 'rejected' || state.kind === 'removed') {
      counters.drop('removal-notice', `${header.sender} says that ${removed} was removed`);
      return;
    }
    this.step({ kind: 'removed', by: header.sender });
  }

  #sendRemovalNotice({ sender: peer, storageId }: PeerHeader): void {
    const frame = encodeRemovalNotice(this.#header, storageId);
    this.#options.transport.sendToPeer({ peer, lane: 'raft', frame });
  }

  #reply(connection: ConnectionId, replies: readonly Reply[]): void {
    const { clusterId } = this.#options.identity;
    let frame = encodeReplies({ clusterId, replies });
    if (!this.#credits.hasRoomFor(connection, frame.length))
      frame = encodeReplies({ clusterId, replies: replies.map(withoutValues) });
    if (this.#dropIfTooBig(frame, connection)) return;
    count(this.sent.clients, frame);
    const { length } = frame;
    this.#credits.onSent(connection, length);
    const onLost = (): void => this.#credits.onLost(connection, length);
    this.#options.transport.sendToClient({ connection, frame, onLost });
  }

  /** Sends a message at once. The peer considers this node up only when it has received one. */
  onPeerConnected(peer: NodeId): void {
    const { peers, transport } = this.#options;
    peers.onConnected(peer);
    if (this.#stopped) return;
    const frame = this.#aliveFrames.encode(this.#header, [{ kind: 'alive' }]);
    transport.sendToPeer({ peer, lane: 'raft', frame });
  }

  onPeerDisconnected(peer: NodeId): void {
    const isMember = this.#options.peers.onDisconnected(peer);
    if (isMember) this.step({ kind: 'peer-down', peer });
  }

  onDrop(reason: string, detail: string): void {
    this.#options.counters.drop(reason, detail);
  }

  /** Any error is fatal: it comes from a failed disk or a violated invariant. */
  #guard(work: () => void): void {
    if (this.#stopped) return;
    try {
      work();
    } catch (error) {
      this.#fail(error);
    }
  }

  #persist({ persist, state }: Ready): void {
    const { node, storage } = this.#options;
    const fail = (error: unknown) => this.#fail(error);
    if (persist) {
      const { number } = persist;
      storage.persist(persist).then(() => this.step({ kind: 'persisted', number }), fail);
    }
    if (state) {
      const { number, sync: synced } = state;
      storage.saveState(state).then(() => this.step({ kind: 'state-saved', number, synced }), fail);
    }
    const releasable = node.takeReleasable();
    if (releasable) storage.release(releasable).catch(fail);
  }

  #send({ messages }: Ready): void {
    const { transport } = this.#options;
    for (const { peer, lane, messages: packed } of packMessages(messages, this.#frameBytesMax)) {
      const frame = this.#aliveFrames.encode(this.#header, packed);
      if (this.#dropIfTooBig(frame, peer)) continue;
      count(this.sent.nodes, frame);
      transport.sendToPeer({ peer, lane, frame });
    }
  }

  /** Such a frame is a bug: some row or message lacks a limit. */
  #dropIfTooBig({ length }: Uint8Array, receiver: string): boolean {
    const isTooBig = length > this.#frameBytesMax;
    if (isTooBig) this.onDrop('frame-too-big', `${length} bytes for ${receiver}`);
    return isTooBig;
  }

  /**
   * Applies a new list of members. Call it after sending, because it may close a connection that a pending
   * message still needs.
   */
  #connect(book: MemberLists): void {
    this.#options.peers.setMembers(book.members, book.removed);
    this.#options.transport.setMembers(reachable(book));
  }

  #fail(error: unknown): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#options.onFatal(error);
  }
}

function count(sent: Sent[keyof Sent], { length }: Uint8Array): void {
  sent.frames += 1;
  sent.bytes += length;
}

/**
 * Replaces a read result with an `overloaded` refusal, for a client that is not reading its replies. Other
 * results are kept.
 */
function withoutValues({ id, result }: Reply): Reply {
  if (!['read', 'scanned', 'replica'].includes(result.kind)) return { id, result };
  const message = 'the client has not read its previous replies yet';
  return { id, result: refuse({ reason: 'overloaded', effect: 'none', message, reach: nowhere }) };
}

/**
 * The nodes to connect to: the members, and removed members so that they can be told of their removal. If a
 * new member has the name of a removed one, only the new one is included.
 */
function reachable({ members, removed }: MemberLists): readonly Member[] {
  const byName = new Map([...removed, ...members].map((member) => [member.node, member]));
  return [...byName.values()];
}
