// Tracks which peers are up: this node is connected to them, and has received a frame over that
// connection. Also rejects frames from senders that are not members, or whose data directory is not
// the one that the cluster knows.

import type { Member } from '../../core/model/control-row.ts';
import type { ConnectionId, Incarnation, NodeId, StorageId } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';

/** What a frame tells about its sender. */
export type SenderState =
  | { readonly kind: 'unchanged' }
  /** The sender has just come up, or has restarted. */
  | { readonly kind: 'up' }
  /** The sender can reach this node, but this node is not connected to it yet. */
  | { readonly kind: 'not-connected' }
  /**
   * The sender was removed from the cluster. If `notify` is set, send it a notice, which is its only way to
   * find out.
   */
  | { readonly kind: 'removed'; readonly detail: string; readonly notify: boolean }
  | { readonly kind: 'rejected'; readonly detail: string };

interface Peer {
  readonly storageId: StorageId;
  connected: boolean;
  /** The incarnation that was reported as up, or null while the peer is down. */
  upAs: Incarnation | null;
  /** The highest incarnation so far, including those of earlier connections. */
  latest: Incarnation | null;
}

/** A removed node is notified at most once in this time. */
const notifyTicks = 1000 / limits.tickMs;

export class Peers {
  #peers: ReadonlyMap<NodeId, Peer> = new Map();
  /** When each removed node was last notified. */
  #notifiedAt: ReadonlyMap<StorageId, number> = new Map();
  #now = 0;
  /** The connected nodes, including those that are not members yet. */
  readonly #connected = new Set<NodeId>();

  constructor(members: readonly Member[]) {
    this.setMembers(members, []);
  }

  /** Replaces the members. A member whose storage id is unchanged keeps its state. */
  setMembers(members: readonly Member[], removed: readonly Member[]): void {
    this.#peers = new Map(members.map((member) => [member.node, this.#peerOf(member)]));
    const notifiedAt = ({ storageId }: Member) => this.#notifiedAt.get(storageId) ?? -notifyTicks;
    this.#notifiedAt = new Map(removed.map((member) => [member.storageId, notifiedAt(member)]));
  }

  onTicks(ticks: number): void {
    this.#now += ticks;
  }

  onConnected(node: NodeId): void {
    this.#connected.add(node);
    const peer = this.#peers.get(node);
    if (peer) peer.connected = true;
  }

  /** Returns false if the node is not a member. */
  onDisconnected(node: NodeId): boolean {
    this.#connected.delete(node);
    const peer = this.#peers.get(node);
    if (!peer) return false;
    peer.connected = false;
    peer.upAs = null;
    return true;
  }

  onFrame(frame: { sender: NodeId; storageId: StorageId; incarnation: Incarnation }): SenderState {
    const peer = this.#peers.get(frame.sender);
    if (peer?.storageId !== frame.storageId) return this.#reject(frame);
    // Reject a frame from an earlier process of the peer, so that its votes do not count. It was either
    // queued before a restart, or comes from an old copy of the data directory.
    if (peer.latest !== null && frame.incarnation < peer.latest) {
      const detail = `${frame.sender} has incarnation ${frame.incarnation}, expected ${peer.latest}`;
      return { kind: 'rejected', detail };
    }
    peer.latest = frame.incarnation;
    if (!peer.connected) return { kind: 'not-connected' };
    if (peer.upAs === frame.incarnation) return { kind: 'unchanged' };
    peer.upAs = frame.incarnation;
    return { kind: 'up' };
  }

  #reject({ sender, storageId }: { sender: NodeId; storageId: StorageId }): SenderState {
    const notifiedAt = this.#notifiedAt.get(storageId);
    const peer = this.#peers.get(sender);
    if (notifiedAt !== undefined) {
      // Do not notify if a new member has the same name, because the notice would go to that member.
      const notify = peer === undefined && this.#now - notifiedAt >= notifyTicks;
      if (notify) this.#notifiedAt = new Map(this.#notifiedAt).set(storageId, this.#now);
      return { kind: 'removed', detail: `${sender} with storage ${storageId} was removed`, notify };
    }
    if (!peer) return { kind: 'rejected', detail: `${sender} is not a member` };
    const detail = `${sender} has storage ${storageId}, expected ${peer.storageId}`;
    return { kind: 'rejected', detail };
  }

  #peerOf({ node, storageId }: Member): Peer {
    const known = this.#peers.get(node);
    if (known?.storageId === storageId) return known;
    return { storageId, connected: this.#connected.has(node), upAs: null, latest: null };
  }
}

/**
 * The maximum number of tracked clients. A client that disconnects without reading its replies stays
 * tracked until this limit is reached.
 */
const clientsMax = 4096;

/**
 * Limits the bytes of replies that a client has not read yet. Otherwise a client that requests
 * large values and does not read them would fill the memory of this node.
 */
export class ClientCredits {
  readonly #unreadBytes = new Map<ConnectionId, number>();

  hasRoomFor(connection: ConnectionId, bytes: number): boolean {
    const unread = this.#unreadBytes.get(connection) ?? 0;
    return unread === 0 || unread + bytes <= limits.clientCreditBytes;
  }

  onSent(connection: ConnectionId, bytes: number): void {
    if (bytes < limits.countedReplyBytes) return;
    this.#unreadBytes.set(connection, (this.#unreadBytes.get(connection) ?? 0) + bytes);
    const [oldest] = this.#unreadBytes.keys();
    if (this.#unreadBytes.size > clientsMax && oldest) this.#unreadBytes.delete(oldest);
  }

  /** The reply could not be delivered. */
  onLost(connection: ConnectionId, bytes: number): void {
    if (bytes >= limits.countedReplyBytes) this.onRead(connection, bytes);
  }

  onRead(connection: ConnectionId, bytes: number): void {
    const unread = this.#unreadBytes.get(connection);
    if (unread === undefined || bytes === 0) return;
    if (unread > bytes) this.#unreadBytes.set(connection, unread - bytes);
    else this.#unreadBytes.delete(connection);
  }
}
