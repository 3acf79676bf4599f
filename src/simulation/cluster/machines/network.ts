// A simulated network behind src/foundation/io.ts. Frames and connection events wait in a queue
// until the owner calls `deliverDue`. The same calls always deliver in the same order.
//
//   sendToPeer ─► delivery (loss, copies, delay) ─► queue by (due tick, number) ─► onPeerFrame

import type { Member } from '../../../core/model/control-row.ts';
import {
  type ConnectionId,
  compareIds,
  connectionId,
  type NodeId,
  type Tick,
  tick,
} from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import type { Random } from '../../../core/model/random.ts';
import type {
  ClientSocket,
  ConnectionFault,
  SocketEvents,
} from '../../../database/client/platform/platform.ts';
import type { Timer } from '../../../database/faults/faulty-transport.ts';
import { DefaultMap } from '../observers/observers.ts';
import type { NetworkConditions } from '../plans/plan.ts';
import {
  type Delivery,
  Endpoint,
  type Fabric,
  type FabricClient,
  type FabricEndpoint,
  type Packet,
} from './endpoint.ts';

export interface SimulatedNetworkOptions {
  /** Called once for each packet, in the order of sending. */
  readonly delivery?: (packet: Packet) => Delivery;
  /**
   * Determines the order of links among frames that arrive in one tick. Default: order of sending.
   */
  readonly phaseSeed?: number;
  /**
   * Delivers frames of dead processes, which the real transport never does, to test the node's own checks.
   */
  readonly keepsDeadFrames?: boolean;
  readonly heldFrames?: Fabric['heldFrames'];
}

const healthyLink: Delivery = { copies: 1, delayTicks: 0, lateTicks: 0 };

/** One direction of one link. */
interface Link {
  readonly number: number;
  readonly lastDue: { raft: number; bulk: number };
}

export class SimulatedNetwork implements Fabric {
  readonly #delivery: (packet: Packet) => Delivery;
  readonly #queue = new FlightQueue();
  /** The running process of each name. */
  readonly #endpoints = new Map<NodeId, FabricEndpoint>();
  readonly #links = new DefaultMap<NodeId, DefaultMap<NodeId, Link>>(
    () => new DefaultMap(() => this.#newLink()),
  );
  readonly #phaseSeed: number;
  readonly keepsDeadFrames: boolean;
  readonly heldFrames: Fabric['heldFrames'];
  #now = tick(0);
  #turn = 0;
  #linkCount = 0;
  #sent = 0;

  constructor(options: SimulatedNetworkOptions = {}) {
    this.#delivery = options.delivery ?? (() => healthyLink);
    this.#phaseSeed = options.phaseSeed ?? 0;
    this.keepsDeadFrames = options.keepsDeadFrames ?? false;
    this.heldFrames = options.heldFrames ?? (() => 0);
  }

  get now(): Tick {
    return this.#now;
  }

  /** A timer on the network's clock, used to delay frames during faults. */
  get timer(): Timer {
    return {
      monotonicMs: () => this.#now * limits.tickMs,
      after: (ms, callback) => {
        let isCanceled = false;
        const call = () => {
          if (!isCanceled) callback();
        };
        this.schedule(call, Math.ceil(ms / limits.tickMs));
        return () => {
          isCanceled = true;
        };
      },
    };
  }

  /** A transport for the node `self`, which connects to the other members. */
  transport(options: { self: NodeId; members: readonly Member[] }): Endpoint {
    return new Endpoint({ ...options, fabric: this });
  }

  /** The socket of a client that connects to one node. */
  clientSocket(options: ClientSocketOptions): SimulatedSocket {
    return new SimulatedSocket(options, this);
  }

  /**
   * Delivers the frames that are due, but not those that are sent in response. Returns how many it
   * delivered.
   */
  deliverDue(): number {
    this.#turn += 1;
    let delivered = 0;
    for (;;) {
      const first = this.#queue.first;
      if (first === undefined || first.due > this.#now) return delivered;
      if (first.due === this.#now && first.turn >= this.#turn) return delivered;
      this.#queue.pop();
      first.arrive();
      delivered += 1;
    }
  }

  /** Lets time pass without delivering anything. */
  advance(ticks: number): void {
    this.#now = tick(this.#now + ticks);
    this.#turn = 0;
  }

  schedule(arrive: () => void, delayTicks = 0): void {
    this.#push(this.#now + delayTicks, arrive);
  }

  carry(packet: Packet, arrive: () => void, settle: () => void): void {
    const { copies, delayTicks, lateTicks } = this.#delivery(packet);
    const link = this.#links.get(packet.from).get(packet.to);
    const due = Math.max(this.#now + delayTicks, link.lastDue[packet.lane]);
    link.lastDue[packet.lane] = due;
    const arrivesAt = due + lateTicks;
    const phase = this.#phaseOf(link, arrivesAt);
    for (let copy = 1; copy < copies; copy++) this.#push(arrivesAt, arrive, phase);
    const arriveFirst = () => {
      settle();
      if (copies > 0) arrive();
    };
    this.#push(arrivesAt, arriveFirst, phase);
  }

  endpoint(node: NodeId): FabricEndpoint | undefined {
    return this.#endpoints.get(node);
  }

  endpoints(): readonly FabricEndpoint[] {
    return [...this.#endpoints.values()].sort((a, b) => compareIds(a.self, b.self));
  }

  add(endpoint: FabricEndpoint): void {
    this.#endpoints.set(endpoint.self, endpoint);
  }

  remove(endpoint: FabricEndpoint): void {
    if (this.#endpoints.get(endpoint.self) === endpoint) this.#endpoints.delete(endpoint.self);
  }

  #push(due: number, arrive: () => void, phase = 0): void {
    this.#sent += 1;
    const turn = due > this.#now ? 0 : this.#turn;
    this.#queue.push({ due: tick(due), turn, phase, number: this.#sent, arrive });
  }

  /**
   * Returns the link's position in the delivery order of a tick. All frames of the link get the same
   * position, so they stay in order.
   */
  #phaseOf(link: Link, due: number): number {
    if (this.#phaseSeed === 0) return 0;
    let z = Math.imul(this.#phaseSeed ^ Math.imul(due, 0x9e3779b9), 0x85ebca6b) ^ link.number;
    z = Math.imul(z ^ (z >>> 15), 0xc2b2ae35);
    return (z ^ (z >>> 13)) >>> 0;
  }

  #newLink(): Link {
    this.#linkCount += 1;
    const number = this.#linkCount;
    return { number, lastDue: { raft: 0, bulk: 0 } };
  }
}

interface InFlight {
  readonly due: Tick;
  /**
   * The round of deliveries within the tick. A frame that is sent and due in the same tick arrives in a later
   * round than the frame that caused it.
   */
  readonly turn: number;
  /** The position of the frame's link in the delivery order, which differs from tick to tick. */
  readonly phase: number;
  /** A sequence number across all frames, which breaks the remaining ties. */
  readonly number: number;
  readonly arrive: () => void;
}

/** Everything in transit, in order of arrival: by tick, then by turn, link and order of sending. */
class FlightQueue {
  readonly #heap: InFlight[] = [];

  get first(): InFlight | undefined {
    return this.#heap[0];
  }

  push(item: InFlight): void {
    const heap = this.#heap;
    let at = heap.push(item) - 1;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent];
      if (above === undefined || before(above, item)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = item;
  }

  pop(): InFlight | undefined {
    const first = this.#heap[0];
    const last = this.#heap.pop();
    if (first === undefined || last === undefined || first === last) return first;
    this.#sink(last);
    return first;
  }

  #sink(item: InFlight): void {
    const heap = this.#heap;
    let at = 0;
    while (true) {
      const child = this.#smallerChild(at);
      const below = heap[child];
      if (below === undefined || before(item, below)) break;
      heap[at] = below;
      at = child;
    }
    heap[at] = item;
  }

  #smallerChild(at: number): number {
    const left = this.#heap[2 * at + 1];
    const right = this.#heap[2 * at + 2];
    if (left === undefined || right === undefined) return 2 * at + 1;
    return before(left, right) ? 2 * at + 1 : 2 * at + 2;
  }
}

function before(a: InFlight, b: InFlight): boolean {
  if (a.due !== b.due) return a.due < b.due;
  if (a.turn !== b.turn) return a.turn < b.turn;
  return a.phase < b.phase || (a.phase === b.phase && a.number < b.number);
}

// Generates what happens to each packet: loss, duplication, reordering and delay, as the plan has them.
// Faults add to this (src/database/faults/faulty-transport.ts). Each link has its own random stream, so
// traffic on one does not change another.

/** Maximum additional delay of a reordered frame, in ticks. */
const lateTicksMax = 3;

export class LinkConditions {
  readonly #streams: DefaultMap<NodeId, DefaultMap<NodeId, { readonly random: Random }>>;
  #conditions: NetworkConditions;

  constructor(options: { readonly random: Random; readonly conditions: NetworkConditions }) {
    this.#conditions = options.conditions;
    this.#streams = new DefaultMap(
      (from) => new DefaultMap((to) => ({ random: options.random.stream(`${from}/${to}`) })),
    );
  }

  /** Ends the random loss, duplication and reordering of frames. The usual delay remains. */
  recovery(): void {
    this.#conditions = { ...this.#conditions, loss: 0, dup: 0, reorder: 0, heldFrames: 0 };
  }

  get heldFrames(): number {
    return this.#conditions.heldFrames ?? 0;
  }

  delivery({ from, to }: Packet): Delivery {
    const { delayMin, delayMax, loss, dup, reorder } = this.#conditions;
    const { random } = this.#streams.get(from).get(to);
    const delayTicks = delayMax > delayMin ? random.between(delayMin, delayMax) : delayMin;
    if (loss > 0 && random.chance(loss)) return { copies: 0, delayTicks, lateTicks: 0 };
    const copies = dup > 0 && random.chance(dup) ? 2 : 1;
    const isLate = reorder > 0 && random.chance(reorder);
    return { copies, delayTicks, lateTicks: isLate ? random.between(1, lateTicksMax) : 0 };
  }
}

// The socket of a simulated client: connects to one node, reports when the connection breaks, and
// connects again, like ZeroMQ in a real client (src/database/client/platform/real-platform.ts).

export interface ClientSocketOptions {
  /** Unique in its network. */
  readonly name: string;
  readonly node: NodeId;
  /** Key that the node must have. */
  readonly publicKey: string;
  readonly events: SocketEvents;
  /** Generates the ticks that a frame takes. */
  readonly delay: () => number;
}

/** As in ZeroMQ's options: the first attempt to reconnect comes soon, later ones are rarer. */
const reconnectTicksMin = 1;
const reconnectTicksMax = 20;

class SimulatedSocket implements ClientSocket {
  readonly #options: ClientSocketOptions;
  readonly #fabric: Fabric;
  #connection: Connection | null = null;
  /** Frames that wait for a connection. */
  readonly #waiting: (() => void)[] = [];
  #connections = 0;
  #reconnectTicks = reconnectTicksMin;
  #isClosed = false;

  constructor(options: ClientSocketOptions, fabric: Fabric) {
    this.#options = options;
    this.#fabric = fabric;
    fabric.schedule(() => this.#connect(), options.delay());
  }

  send(frame: Uint8Array): Promise<void> {
    if (this.#connection !== null) {
      this.#connection.send(frame);
      return Promise.resolve();
    }
    return new Promise((resolve) => {
      this.#waiting.push(() => {
        this.#connection?.send(frame);
        resolve();
      });
    });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#connection?.close();
    return Promise.resolve();
  }

  #connect(): void {
    const { node, publicKey, events } = this.#options;
    if (this.#isClosed) return;
    const endpoint = this.#fabric.endpoint(node);
    // The operating system accepts the connection, but a paused process does not answer the
    // handshake.
    if (endpoint?.isPaused) this.#fabric.schedule(() => this.#connect(), reconnectTicksMin);
    else if (endpoint?.isOpen !== true) this.#onDown('unreachable');
    else if (endpoint.place?.publicKey !== publicKey) this.#onDown('wrong-node');
    else {
      this.#connections += 1;
      this.#reconnectTicks = reconnectTicksMin;
      this.#connection = new Connection({
        ...this.#options,
        name: `${this.#options.name}#${this.#connections}`,
        endpoint,
        fabric: this.#fabric,
        onLost: () => this.#onDown('lost'),
      });
      events.onUp();
      for (const send of this.#waiting.splice(0)) send();
    }
  }

  #onDown(fault: ConnectionFault): void {
    if (this.#isClosed) return;
    this.#connection = null;
    this.#fabric.schedule(() => this.#connect(), this.#reconnectTicks);
    this.#reconnectTicks = Math.min(reconnectTicksMax, 2 * this.#reconnectTicks);
    this.#options.events.onDown(fault);
  }
}

interface ConnectionOptions extends Omit<ClientSocketOptions, 'publicKey'> {
  readonly endpoint: FabricEndpoint;
  readonly fabric: Fabric;
  readonly onLost: () => void;
}

/** One connection to one process of the node. Frames arrive in order. */
class Connection implements FabricClient {
  readonly id: ConnectionId;
  readonly #options: ConnectionOptions;
  #isClosed = false;
  /** When the last frame arrives, in each direction. */
  #lastRequestAt = 0;
  #lastReplyAt = 0;

  constructor(options: ConnectionOptions) {
    this.id = connectionId(options.name);
    this.#options = options;
    options.endpoint.addClient(this);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  send(frame: Uint8Array): void {
    const { fabric, node, endpoint, delay } = this.#options;
    this.#lastRequestAt = Math.max(this.#lastRequestAt, fabric.now + delay());
    fabric.schedule(() => {
      const current = fabric.endpoint(node);
      if (current === endpoint) endpoint.onClientFrame(frame, this);
      // If a new process has replaced the one that we connected to, it resets the unknown connection. If no
      // process runs at all, the frame is lost silently, as with a machine that has no power.
      else if (current !== undefined) this.onLost();
    }, this.#lastRequestAt - fabric.now);
  }

  reply(frame: Uint8Array): void {
    const { fabric, events, delay } = this.#options;
    this.#lastReplyAt = Math.max(this.#lastReplyAt, fabric.now + delay());
    fabric.schedule(() => {
      if (!this.#isClosed) events.onFrame(frame);
    }, this.#lastReplyAt - fabric.now);
  }

  onLost(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#options.onLost();
  }

  close(): void {
    this.#isClosed = true;
  }
}
