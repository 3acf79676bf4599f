// Sends frames to a peer over one connection, in order. A frame is dropped if the peer is not connected
// or has too many unsent bytes: the protocols send newer messages instead of delayed ones.

import type { Member } from '../../core/model/control-row.ts';
import type { Lane, NodeId } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { TransportEvents } from '../../foundation/io.ts';
import { type Dealer, newPeerSocket, socketEnd } from './zeromq.ts';

/**
 * How long to wait before connecting again after a peer has rejected this node, which ZeroMQ does not retry
 * by itself. A peer rejects a new member until it has learned of it, which is usually soon, so the delay
 * starts short and doubles.
 */
const reconnectMsMin = 50;
const reconnectMsMax = 1000;

interface PeerLinkEvents {
  onConnected(): void;
  onDisconnected(): void;
  onDrop(reason: string, detail: string): void;
}

export class PeerLink {
  readonly #socket: Dealer;
  readonly #address: string;
  readonly #events: PeerLinkEvents;
  readonly #ended: Promise<void>;
  readonly #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #connected = false;
  #writing = false;
  #reconnect: NodeJS.Timeout | null = null;
  #reconnectMs = reconnectMsMin;

  constructor(options: { socket: Dealer; address: string; events: PeerLinkEvents }) {
    this.#socket = options.socket;
    this.#address = options.address;
    this.#events = options.events;
    this.#ended = socketEnd(options.socket);
  }

  connect(): void {
    const events = this.#socket.events;
    events.on('handshake', () => this.#onHandshake());
    events.on('disconnect', () => this.#onDisconnect());
    events.on('handshake:error:auth', () =>
      this.#onRejected('the peer rejected the key of this node'),
    );
    events.on('handshake:error:protocol', (event) => this.#onRejected(event.error.code));
    this.#connect();
  }

  send(frame: Uint8Array): void {
    if (!this.#connected) this.#drop('not-connected', 1);
    else if (frame.length > limits.nodeFrameBytesMax) this.#drop('frame-too-big', 1);
    else if (this.#queuedBytes >= limits.peerCreditBytes) this.#drop('over-credit', 1);
    else this.#enqueue(frame);
  }

  /** Closes the connection and reports this. */
  disconnect(): Promise<void> {
    this.#onDisconnect();
    return this.close();
  }

  close(): Promise<void> {
    if (this.#reconnect !== null) clearTimeout(this.#reconnect);
    this.#connected = false;
    this.#queue.length = 0;
    this.#socket.close();
    return this.#ended;
  }

  #enqueue(frame: Uint8Array): void {
    this.#queue.push(frame);
    this.#queuedBytes += frame.length;
    if (!this.#writing) void this.#write();
  }

  /** Sends one frame after the other, because ZeroMQ does not allow concurrent calls. */
  async #write(): Promise<void> {
    this.#writing = true;
    for (let frame = this.#queue.shift(); frame !== undefined; frame = this.#queue.shift()) {
      try {
        await this.#socket.send(frame);
      } catch (error) {
        // The connection has just been lost.
        if (!this.#socket.closed) this.#events.onDrop('send-failed', String(error));
      }
      this.#queuedBytes -= frame.length;
    }
    this.#writing = false;
  }

  #onHandshake(): void {
    if (this.#connected || this.#socket.closed) return;
    this.#connected = true;
    this.#events.onConnected();
  }

  #onDisconnect(): void {
    if (!this.#connected) return;
    this.#connected = false;
    this.#dropQueue();
    this.#events.onDisconnected();
  }

  #dropQueue(): void {
    for (const frame of this.#queue) this.#queuedBytes -= frame.length;
    const count = this.#queue.length;
    this.#queue.length = 0;
    if (count > 0) this.#drop('not-connected', count);
  }

  #onRejected(why: string): void {
    if (this.#socket.closed) return;
    this.#events.onDrop('unauthorized', `${this.#address}: ${why}`);
    this.#reconnect ??= setTimeout(() => {
      this.#reconnect = null;
      this.#reconnectMs = Math.min(2 * this.#reconnectMs, reconnectMsMax);
      this.#socket.disconnect(this.#address);
      this.#connect();
    }, this.#reconnectMs);
  }

  /**
   * Connects the socket. An error is only reported, so that a member's invalid address cannot stop this node.
   */
  #connect(): void {
    try {
      this.#socket.connect(this.#address);
    } catch (error) {
      this.#events.onDrop('unreachable', `${this.#address}: ${String(error)}`);
    }
  }

  #drop(reason: string, frames: number): void {
    for (let i = 0; i < frames; i++) this.#events.onDrop(reason, this.#address);
  }
}

interface PeerLinksOptions {
  readonly self: NodeId;
  readonly publicKey: string;
  readonly secretKey: string;
  readonly routingId: string;
  readonly events: TransportEvents;
}

interface Peer {
  readonly member: Member;
  readonly links: Readonly<Record<Lane, PeerLink>>;
}

/**
 * The connections to all peers, one for each lane. They follow changes of members, keys and addresses.
 */
export class PeerLinks {
  readonly #options: PeerLinksOptions;
  readonly #peers = new Map<NodeId, Peer>();
  /** Closed sockets that have not ended yet. */
  readonly #ending = new Set<Promise<void>>();
  #closed = false;

  constructor(options: PeerLinksOptions) {
    this.#options = options;
  }

  setMembers(members: readonly Member[]): void {
    if (this.#closed) return;
    const wanted = new Map(members.map((member) => [member.node, member]));
    wanted.delete(this.#options.self);
    for (const peer of [...this.#peers.values()]) {
      const current = wanted.get(peer.member.node);
      if (current === undefined || !hasSameAddress(peer.member, current)) this.#disconnect(peer);
    }
    for (const member of wanted.values()) if (!this.#peers.has(member.node)) this.#connect(member);
  }

  send({ peer, lane, frame }: { peer: NodeId; lane: Lane; frame: Uint8Array }): void {
    const known = this.#peers.get(peer);
    if (known !== undefined) known.links[lane].send(frame);
    else this.#options.events.onDrop('not-connected', peer);
  }

  /** Resolves when all sockets have ended. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const { links } of this.#peers.values()) {
      this.#await(links.raft.close());
      this.#await(links.bulk.close());
    }
    await Promise.all(this.#ending);
  }

  #connect(member: Member): void {
    const { events } = this.#options;
    const onDrop: PeerLinkEvents['onDrop'] = (reason, detail) => events.onDrop(reason, detail);
    const reported: PeerLinkEvents = {
      onDrop,
      onConnected: () => events.onPeerConnected(member.node),
      onDisconnected: () => events.onPeerDisconnected(member.node),
    };
    const unreported = { onDrop, onConnected: () => undefined, onDisconnected: () => undefined };
    const { peer, bulk } = member.addresses;
    const links = {
      raft: this.#link(member, peer, reported),
      bulk: this.#link(member, bulk, unreported),
    };
    this.#peers.set(member.node, { member, links });
    links.raft.connect();
    links.bulk.connect();
  }

  #link({ publicKey: serverKey }: Member, address: string, events: PeerLinkEvents): PeerLink {
    const { publicKey, secretKey, routingId } = this.#options;
    const socket = newPeerSocket({ publicKey, secretKey, serverKey, routingId });
    return new PeerLink({ socket, address, events });
  }

  #disconnect({ member, links }: Peer): void {
    this.#peers.delete(member.node);
    this.#await(links.raft.disconnect());
    this.#await(links.bulk.disconnect());
  }

  #await(end: Promise<void>): void {
    this.#ending.add(end);
    const forget = () => this.#ending.delete(end);
    end.then(forget, forget);
  }
}

function hasSameAddress(a: Member, b: Member): boolean {
  const { peer, bulk } = a.addresses;
  return a.publicKey === b.publicKey && peer === b.addresses.peer && bulk === b.addresses.bulk;
}
