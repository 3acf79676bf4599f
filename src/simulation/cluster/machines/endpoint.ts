// The transport of one node in the simulated network. Like the real transport, it delivers the frames of a
// lane in order, to the process that was connected when they were sent. Faults can reorder frames, and hold
// duplicates until the receiver has restarted. Keys and addresses are compared, but not used.

import type { Member } from '../../../core/model/control-row.ts';
import type { ConnectionId, Lane, NodeId, Tick } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import type { ClientFrame, Transport, TransportEvents } from '../../../foundation/io.ts';
import { DefaultMap } from '../observers/observers.ts';

/** The connection to one peer. */
interface Peer {
  /** The process to which the connection is established; null: there is none. */
  connected: FabricEndpoint | null;
  /** The member as it was known when it was dialed. */
  dialed: Member | null;
  /** Bytes in transit, by lane. */
  readonly inTransit: Record<Lane, number>;
  /** Delivers the last frame again. */
  repeat: (() => void) | null;
  /** Duplicates of the last frames, for the peer's next process. */
  readonly held: Uint8Array[];
}

/**
 * The delays after which the last frames of a dead process are delivered again, if `keepsDeadFrames` is
 * set.
 */
const deadFrameTicks = [20, 80, 320];
/** Held duplicates arrive when the new process has had time to find its leaders. */
const heldFrameTicks = 30;

export class Endpoint implements Transport, FabricEndpoint {
  readonly self: NodeId;
  #members: ReadonlyMap<NodeId, Member>;
  #place: ProcessAddress | null = null;
  readonly #fabric: Fabric;
  readonly #peers = new DefaultMap<NodeId, Peer>(() => {
    const inTransit = { raft: 0, bulk: 0 };
    return { connected: null, dialed: null, inTransit, repeat: null, held: [] };
  });
  readonly #clients = new Map<ConnectionId, FabricClient>();
  #events: TransportEvents | null = null;
  isPaused = false;
  isOpen = true;

  constructor(options: { self: NodeId; members: readonly Member[]; fabric: Fabric }) {
    this.self = options.self;
    this.#members = byName(options.members);
    this.#fabric = options.fabric;
  }

  get isUp(): boolean {
    return this.#events !== null;
  }

  get place(): ProcessAddress | null {
    return this.#place;
  }

  start(events: TransportEvents): Promise<void> {
    this.#events = events;
    this.#place = this.#members.get(this.self) ?? null;
    const replaced = this.#fabric.endpoint(this.self);
    this.#fabric.add(this);
    for (const other of this.#fabric.endpoints()) {
      if (other === this) continue;
      if (replaced !== undefined) other.noticeLoss(replaced);
      other.dial(this);
      this.dial(other);
    }
    return Promise.resolve();
  }

  setMembers(members: readonly Member[]): void {
    this.#members = byName(members);
    if (!this.isUp) return;
    for (const [node, known] of this.#peers) {
      if (known.connected === null || isSamePlace(known.dialed, this.#members.get(node))) continue;
      known.connected = null;
      this.#events?.onPeerDisconnected(node);
    }
    for (const other of this.#fabric.endpoints()) {
      if (other === this) continue;
      this.dial(other);
      other.dial(this);
    }
  }

  sendToPeer({ peer, lane, frame }: { peer: NodeId; lane: Lane; frame: Uint8Array }): void {
    const known = this.#peers.get(peer);
    const { connected: to, inTransit } = known;
    const bytes = frame.length;
    if (to === null) this.#drop('not-connected', peer);
    else if (bytes > limits.nodeFrameBytesMax) this.#drop('frame-too-big', peer);
    else if (inTransit[lane] >= limits.peerCreditBytes) this.#drop('over-credit', peer);
    else {
      inTransit[lane] += bytes;
      const settle = () => {
        inTransit[lane] -= bytes;
      };
      const packet = { from: this.self, to: peer, lane, bytes };
      const arrive = () => to.onPeerFrame(frame, this);
      known.repeat = arrive;
      known.held.push(frame);
      while (known.held.length > this.#fabric.heldFrames()) known.held.shift();
      this.#fabric.carry(packet, arrive, settle);
    }
  }

  sendToClient({ connection, frame, onLost }: ClientFrame): void {
    const client = this.#clients.get(connection);
    if (client === undefined || client.isClosed) {
      this.#drop('not-connected', connection);
      onLost();
    } else client.reply(frame);
  }

  acceptClients(isAccepting: boolean): Promise<void> {
    this.isOpen = isAccepting;
    if (!isAccepting) this.#loseClients();
    return Promise.resolve();
  }

  close(): Promise<void> {
    this.vanish();
    for (const other of this.#fabric.endpoints()) other.noticeLoss(this);
    this.#loseClients();
    return Promise.resolve();
  }

  /** Disappears as in a power cut: the other nodes keep their connections to it. */
  vanish(): void {
    this.#events = null;
    for (const known of this.#peers.values()) {
      known.connected = null;
      if (known.repeat === null || !this.#fabric.keepsDeadFrames) continue;
      for (const ticks of deadFrameTicks) this.#fabric.schedule(known.repeat, ticks);
    }
    this.#fabric.remove(this);
  }

  dial(other: FabricEndpoint): void {
    if (!this.#members.has(other.self)) return;
    this.#fabric.schedule(() => {
      if (!this.isUp || !other.isUp || this.#fabric.endpoint(other.self) !== other) return;
      const member = this.#members.get(other.self);
      if (!isSamePlace(other.place, member)) return;
      if (!other.admits(this)) {
        this.#drop('unauthorized', other.self);
        return;
      }
      const known = this.#peers.get(other.self);
      if (known.connected === other) return;
      known.connected = other;
      // A replaced node has another key, so it cannot read the frames for its predecessor.
      if (known.dialed?.publicKey !== member?.publicKey) known.held.length = 0;
      known.dialed = member ?? null;
      for (const frame of known.held.splice(0))
        this.#fabric.schedule(() => other.onPeerFrame(frame, this), heldFrameTicks);
      this.#events?.onPeerConnected(other.self);
    });
  }

  admits({ self, place }: FabricEndpoint): boolean {
    const member = this.#members.get(self);
    return member !== undefined && member.publicKey === place?.publicKey;
  }

  noticeLoss(other: FabricEndpoint): void {
    this.#fabric.schedule(() => {
      const known = this.#peers.get(other.self);
      if (known.connected !== other) return;
      known.connected = null;
      this.#events?.onPeerDisconnected(other.self);
    });
  }

  onPeerFrame(frame: Uint8Array, from: FabricEndpoint): void {
    const newest = this.#fabric.endpoint(from.self);
    const isDead = newest !== undefined && newest !== from;
    if (!this.admits(from)) this.#drop('unauthorized', from.self);
    else if (isDead && !this.#fabric.keepsDeadFrames) this.#drop('superseded', from.self);
    else this.#events?.onPeerFrame(frame, from.self);
  }

  onForgedFrame(frame: Uint8Array, from: NodeId): void {
    this.#events?.onPeerFrame(frame, `stranger as ${from}`);
  }

  addClient(client: FabricClient): void {
    this.#clients.set(client.id, client);
  }

  onClientFrame(frame: Uint8Array, client: FabricClient): void {
    if (this.isOpen) this.#events?.onClientFrame(frame, client.id);
  }

  #loseClients(): void {
    for (const client of this.#clients.values()) this.#fabric.schedule(() => client.onLost());
    this.#clients.clear();
  }

  #drop(reason: string, detail: string): void {
    this.#events?.onDrop(reason, detail);
  }
}

function byName(members: readonly Member[]): ReadonlyMap<NodeId, Member> {
  return new Map(members.map((member) => [member.node, member]));
}

/** Do both have the same addresses and key? */
function isSamePlace(a: ProcessAddress | null, b: ProcessAddress | undefined): boolean {
  if (a === null || b === undefined || a.publicKey !== b.publicKey) return false;
  return a.addresses.peer === b.addresses.peer && a.addresses.bulk === b.addresses.bulk;
}

export interface Packet {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly lane: Lane;
  readonly bytes: number;
}

/** What happens to a packet between nodes. */
export interface Delivery {
  /** 0: the packet is lost; 2: it is duplicated. */
  readonly copies: number;
  /** Later packets of the lane wait for this one, so the order is kept. */
  readonly delayTicks: number;
  /** Additional delay of this packet only, so later ones may overtake it. */
  readonly lateTicks: number;
}

/** The shared part of the network, which connects all endpoints and holds the packets in transit. */
export interface Fabric {
  readonly now: Tick;
  /** True if frames from a dead process are still delivered after a new process has replaced it. */
  readonly keepsDeadFrames: boolean;
  /** How many of its last frames a node sends again to the next process of a peer. */
  readonly heldFrames: () => number;
  /** Calls `arrive` after `delayTicks`, once everything that is due earlier has arrived. */
  schedule(arrive: () => void, delayTicks?: number): void;
  /** Sends a packet, which may be lost or delayed. `settle` is called once in any case. */
  carry(packet: Packet, arrive: () => void, settle: () => void): void;
  /** The running process of this name. */
  endpoint(node: NodeId): FabricEndpoint | undefined;
  /** All running processes, sorted by name. */
  endpoints(): readonly FabricEndpoint[];
  /** Replaces a former process of the same name. */
  add(endpoint: FabricEndpoint): void;
  /** Removes the process. Does nothing if another process has taken over its name. */
  remove(endpoint: FabricEndpoint): void;
}

export interface FabricEndpoint {
  readonly self: NodeId;
  readonly isUp: boolean;
  /** True while the process is paused, in which case it accepts no connections. */
  readonly isPaused: boolean;
  /** True if clients can connect. */
  readonly isOpen: boolean;
  /** The process's addresses and key, or null if it was never started or is not a member. */
  readonly place: ProcessAddress | null;
  /** Is `other` a member, with the right key? */
  admits(other: FabricEndpoint): boolean;
  /** Connects to a running peer if it has the expected address and admits this node. */
  dial(other: FabricEndpoint): void;
  /** Breaks the connection to `other`, if there is one. */
  noticeLoss(other: FabricEndpoint): void;
  onPeerFrame(frame: Uint8Array, from: FabricEndpoint): void;
  /** Receives a forged frame that claims to come from the peer `from`. */
  onForgedFrame(frame: Uint8Array, from: NodeId): void;
  /** Registers a client, which is notified when the process ends. */
  addClient(client: FabricClient): void;
  onClientFrame(frame: Uint8Array, client: FabricClient): void;
}

/** Addresses and key of a process. */
type ProcessAddress = Pick<Member, 'addresses' | 'publicKey'>;

/** The client's end of one connection. */
export interface FabricClient {
  readonly id: ConnectionId;
  readonly isClosed: boolean;
  reply(frame: Uint8Array): void;
  onLost(): void;
}
