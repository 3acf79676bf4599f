// Injects network faults between a node and its transport. The node that sends delays, loses and duplicates
// frames. Both ends enforce a cut, so it also holds for a node that does not know of it yet, for example
// because it was paused. A corrupt node lies before anything else happens to its frames. The latencies
// between zones are a delay too, but one that never ends.
//
//   host ─► sendToPeer ─► lies? ─► cut? lost? ─► delay ─► transport ─► network
//   host ◄─ onPeerFrame ◄─────────────────────────── cut? ◄─ transport ◄─ network

import type { PeerMessage } from '../../core/messages.ts';
import type { Member } from '../../core/model/control-row.ts';
import type { ClusterId, NodeId } from '../../core/model/ids.ts';
import { type Latencies, latencyMsOfLink } from '../../core/model/latencies.ts';
import { limits } from '../../core/model/limits.ts';
import type { Random } from '../../core/model/random.ts';
import type { Effect, MessageKind } from '../../foundation/faults/fault.ts';
import type { NetworkEffect } from '../../foundation/faults/kinds.ts';
import { healthyLink, type LinkState, linkState } from '../../foundation/faults/links.ts';
import type { LossyFrames } from '../../foundation/faults/losses.ts';
import type { ClientFrame, Clock, Transport, TransportEvents } from '../../foundation/io.ts';
import { decodePeerFrame, encodePeerFrame, senderOfFrame } from '../../foundation/wire/frame.ts';
import { ByzantineSender, type Forge, raftForge, type SentFrame } from './byzantine.ts';

interface FaultyTransportOptions {
  readonly inner: Transport;
  readonly self: NodeId;
  readonly clusterId: ClusterId;
  readonly timer: Timer;
  readonly random: Random;
  /** The members when the node starts. */
  readonly members: readonly Pick<Member, 'node' | 'publicKey' | 'zone'>[];
  readonly latencies?: Latencies | undefined;
  /** How this node forges messages when it is corrupt. The default is for Raft. */
  readonly forge?: Forge;
  /** Applies the rules that lose individual operations. */
  readonly lossy?: LossyFrames;
}

/** A frame, and the key that its receiver had when it was sent, unless that was not known yet. */
type KeyedFrame = SentFrame & { readonly publicKey: string | undefined };

export class FaultyTransport implements Transport, TransportEvents {
  readonly #options: FaultyTransportOptions;
  readonly #clients: ClientFaults;
  readonly #byzantine: ByzantineSender;
  /** Peers to which the inner transport is connected. */
  readonly #connected = new Set<NodeId>();
  readonly #lines = new Map<string, DelayLine>();
  readonly #outbound = new Map<NodeId, LinkState>();
  #members: FaultyTransportOptions['members'];
  #effects: readonly NetworkEffect[] = [];
  #events: TransportEvents | null = null;

  constructor(options: FaultyTransportOptions) {
    this.#options = options;
    this.#members = options.members;
    this.#clients = new ClientFaults(options);
    const random = options.random.stream('traitor');
    this.#byzantine = new ByzantineSender({ forge: raftForge, ...options, random });
  }

  start(events: TransportEvents): Promise<void> {
    return this.#options.inner.start(this.attach(events));
  }

  /** Returns the receiver of the inner transport's events. */
  attach(events: TransportEvents): TransportEvents {
    this.#events = events;
    return this;
  }

  /** Replaces the active faults. Frames that they have held back are sent at once. */
  change(effects: readonly NetworkEffect[]): void {
    const wasBroken = new Set([...this.#connected].filter((peer) => this.#isBroken(peer)));
    this.#effects = effects;
    this.#outbound.clear();
    for (const peer of this.#connected) {
      const isBroken = this.#isBroken(peer);
      if (isBroken && !wasBroken.has(peer)) this.#events?.onPeerDisconnected(peer);
      if (!isBroken && wasBroken.has(peer)) this.#events?.onPeerConnected(peer);
    }
    for (const line of this.#lines.values()) line.flush();
    this.#clients.change(effects);
    this.#byzantine.change(effects);
    this.#options.lossy?.change(effects);
  }

  setMembers(members: readonly Member[]): void {
    this.#members = members;
    this.#byzantine.setMembers(members);
    this.#options.inner.setMembers(members);
  }

  acceptClients(isAccepting: boolean): Promise<void> {
    return this.#options.inner.acceptClients(isAccepting);
  }

  sendToPeer(sent: SentFrame): void {
    const { inner, latencies } = this.#options;
    if (this.#effects.length === 0 && latencies === undefined) inner.sendToPeer(sent);
    else if (!this.#linkTo(sent.peer).isForged) this.#sendWithFaults(sent);
    else for (const forged of this.#byzantine.toPeer(sent)) this.#sendWithFaults(forged);
  }

  sendToClient(sent: ClientFrame): void {
    if (this.#effects.length === 0) this.#options.inner.sendToClient(sent);
    else this.#answer(this.#options.lossy?.sent(sent) ?? sent);
  }

  close(): Promise<void> {
    for (const line of this.#lines.values()) line.close();
    this.#clients.close();
    return this.#options.inner.close();
  }

  onPeerFrame(frame: Uint8Array, connection: string): void {
    if (this.#effects.length === 0 || !this.#isCutFrom(senderOfFrame(frame)))
      this.#events?.onPeerFrame(frame, connection);
  }

  onClientFrame(...[frame, connection]: Parameters<TransportEvents['onClientFrame']>): void {
    const deliver = (): void =>
      this.#events?.onClientFrame(
        this.#options.lossy?.received(frame, connection) ?? frame,
        connection,
      );
    if (this.#clients.isQuiet) deliver();
    else this.#clients.receive(frame.length, deliver);
  }

  onPeerConnected(peer: NodeId): void {
    this.#connected.add(peer);
    if (!this.#isBroken(peer)) this.#events?.onPeerConnected(peer);
  }

  onPeerDisconnected(peer: NodeId): void {
    this.#connected.delete(peer);
    if (!this.#isBroken(peer)) this.#events?.onPeerDisconnected(peer);
  }

  onDrop(reason: string, detail: string): void {
    this.#events?.onDrop(reason, detail);
  }

  #answer(sent: ClientFrame): void {
    const frame = this.#clients.losesResponses ? null : this.#byzantine.toClient(sent.frame);
    if (frame === null) sent.onLost();
    else this.#options.inner.sendToClient({ ...sent, frame });
  }

  #sendWithFaults(sent: SentFrame): void {
    const { random, timer, clusterId } = this.#options;
    const link = this.#linkTo(sent.peer);
    if (link.isCut || (link.loss > 0 && random.chance(link.loss))) return;
    const { dropped: kinds } = link;
    const frame = kinds.size === 0 ? sent.frame : withoutKinds(sent.frame, { clusterId, kinds });
    if (frame === null) return;
    const kept = { ...sent, frame, publicKey: this.#keyOf(sent.peer) };
    const copies = link.dup > 0 && random.chance(link.dup) ? 2 : 1;
    const isLate = link.reorder > 0 && random.chance(link.reorder);
    for (let copy = 0; copy < copies; copy++) {
      if (isLate) timer.after(random.between(1, link.windowMs), () => this.#delay(kept, link));
      else this.#delay(kept, link);
    }
  }

  #delay(sent: KeyedFrame, { delayMs, jitterMs }: LinkState): void {
    const line = this.#lineOf(sent);
    const { length: bytes } = sent.frame;
    const { latencies = [], self: from } = this.#options;
    const latencyMs = latencyMsOfLink(latencies, this.#members, { from, to: sent.peer });
    if (latencyMs + delayMs + jitterMs === 0 && line.isEmpty) this.#send(sent);
    else if (line.bytes >= limits.peerCreditBytes) this.onDrop('over-credit', sent.peer);
    else {
      const jitter = jitterMs > 0 ? this.#options.random.between(0, jitterMs) : 0;
      line.hold(
        { latencyMs, delayMs: delayMs + jitter },
        { bytes, release: () => this.#send(sent) },
      );
    }
  }

  /**
   * While the frame was delayed, the link may have been cut, or the peer replaced. A new disk that got the
   * votes for the old one would lead the same term again. On a real network, its new key prevents that.
   */
  #send({ publicKey, ...sent }: KeyedFrame): void {
    const isReplaced = publicKey !== undefined && publicKey !== this.#keyOf(sent.peer);
    if (!isReplaced && !this.#linkTo(sent.peer).isCut) this.#options.inner.sendToPeer(sent);
  }

  #keyOf(peer: NodeId): string | undefined {
    return this.#members.find(({ node }) => node === peer)?.publicKey;
  }

  #lineOf({ peer, lane }: SentFrame): DelayLine {
    const name = `${lane} ${peer}`;
    const line = this.#lines.get(name) ?? new DelayLine(this.#options.timer);
    this.#lines.set(name, line);
    return line;
  }

  #linkTo(peer: NodeId): LinkState {
    if (this.#effects.length === 0) return healthyLink;
    const known = this.#outbound.get(peer);
    if (known !== undefined) return known;
    const state = linkState(this.#effects, { from: this.#options.self, to: peer });
    this.#outbound.set(peer, state);
    return state;
  }

  #isBroken(peer: NodeId): boolean {
    return this.#linkTo(peer).isBroken;
  }

  /** `sender` is null for a frame that is not valid. */
  #isCutFrom(sender: NodeId | null): boolean {
    if (sender === null) return false;
    return linkState(this.#effects, { from: sender, to: this.#options.self }).isCut;
  }
}

type ClientEffect = Extract<Effect, { kind: 'clients' }>;

interface Active {
  readonly effect: ClientEffect;
  /** The number of frames that the fault will still affect. */
  left: number;
}

/**
 * Injects faults between a node and its clients: it refuses or breaks connections, ignores or delays
 * requests, or loses responses.
 */
class ClientFaults {
  readonly #self: NodeId;
  readonly #inner: Pick<Transport, 'acceptClients'>;
  readonly #line: DelayLine;
  #active: Active[] = [];
  #isRefusing = false;

  constructor(options: {
    readonly self: NodeId;
    readonly inner: Pick<Transport, 'acceptClients'>;
    readonly timer: Timer;
  }) {
    this.#self = options.self;
    this.#inner = options.inner;
    this.#line = new DelayLine(options.timer);
  }

  get isQuiet(): boolean {
    return this.#active.length === 0 && this.#line.isEmpty;
  }

  get losesResponses(): boolean {
    return this.#active.some(({ effect }) => effect.how === 'lose');
  }

  /** Replaces the active faults. Those that continue keep their count of remaining frames. */
  change(effects: readonly NetworkEffect[]): void {
    const wanted = effects.filter(
      (effect): effect is ClientEffect => effect.kind === 'clients' && effect.node === this.#self,
    );
    this.#active = wanted.map(
      (effect) =>
        this.#active.find((each) => each.effect === effect) ?? {
          effect,
          left: effect.first ?? Number.POSITIVE_INFINITY,
        },
    );
    this.#line.flush();
    this.#refuse(wanted.some(({ how }) => how === 'refuse'));
  }

  /** A frame has arrived. `deliver` passes it to the node. */
  receive(bytes: number, deliver: () => void): void {
    const active = this.#active.filter((each) => each.left > 0);
    for (const each of active) each.left -= 1;
    const hows = new Set(active.map(({ effect }) => effect.how));
    if (hows.has('reset')) this.#reset();
    else if (!hows.has('ignore') && !hows.has('refuse')) {
      const delayMs = active.reduce((sum, { effect }) => sum + effect.delayMs, 0);
      if (delayMs === 0 && this.#line.isEmpty) deliver();
      else this.#line.hold({ latencyMs: 0, delayMs }, { bytes, release: deliver });
    }
  }

  close(): void {
    this.#line.close();
  }

  #refuse(isRefusing: boolean): void {
    if (isRefusing === this.#isRefusing) return;
    this.#isRefusing = isRefusing;
    void this.#inner.acceptClients(!isRefusing);
  }

  /** Breaks all connections. Clients can connect again at once. */
  #reset(): void {
    void this.#inner.acceptClients(false);
    void this.#inner.acceptClients(!this.#isRefusing);
  }
}

/** Real or simulated time. */
export type Timer = Pick<Clock, 'monotonicMs' | 'after'>;

interface Held {
  readonly dueMs: number;
  /** When the frame is due if the faults end. */
  readonly earliestMs: number;
  readonly bytes: number;
  readonly release: () => void;
}

/** Holds frames back for a while. They leave in the order in which they came. */
class DelayLine {
  readonly #timer: Timer;
  #held: Held[] = [];
  #bytes = 0;
  #cancel: (() => void) | null = null;

  constructor(timer: Timer) {
    this.#timer = timer;
  }

  /** The size of everything that is held. */
  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  /** Calls `release` after both times, or later if an earlier frame is still held. */
  hold(
    { latencyMs, delayMs }: { readonly latencyMs: number; readonly delayMs: number },
    { bytes, release }: Pick<Held, 'bytes' | 'release'>,
  ): void {
    const earliestMs = this.#timer.monotonicMs() + latencyMs;
    const dueMs = Math.max(earliestMs + delayMs, this.#held.at(-1)?.dueMs ?? 0);
    this.#held.push({ dueMs, earliestMs, bytes, release });
    this.#bytes += bytes;
    if (this.#cancel === null) this.#arm(dueMs);
  }

  /** Ends the delays of the faults, so that only the latency remains. */
  flush(): void {
    this.#held = this.#held.map((held) => ({ ...held, dueMs: held.earliestMs }));
    this.#releaseUntil(this.#timer.monotonicMs());
  }

  /** Forgets everything. */
  close(): void {
    this.#cancel?.();
    this.#cancel = null;
    this.#held = [];
    this.#bytes = 0;
  }

  #arm(dueMs: number): void {
    const waitMs = Math.max(0, Math.ceil(dueMs - this.#timer.monotonicMs()));
    this.#cancel = this.#timer.after(waitMs, () => this.#releaseUntil(this.#timer.monotonicMs()));
  }

  #releaseUntil(nowMs: number): void {
    this.#cancel?.();
    this.#cancel = null;
    const waiting = this.#held.findIndex(({ dueMs }) => dueMs > nowMs);
    const due = this.#held.splice(0, waiting < 0 ? this.#held.length : waiting);
    for (const { bytes } of due) this.#bytes -= bytes;
    const [next] = this.#held;
    if (next !== undefined) this.#arm(next.dueMs);
    for (const { release } of due) release();
  }
}

function kindOfMessage(message: PeerMessage): MessageKind {
  return 'message' in message ? message.message.kind : message.kind;
}

/** The frame without the messages of these kinds; null when nothing is left. */
function withoutKinds(
  frame: Uint8Array,
  options: { readonly clusterId: ClusterId; readonly kinds: ReadonlySet<MessageKind> },
): Uint8Array | null {
  const decoded = decodePeerFrame(frame, options);
  if (decoded.kind !== 'frame') return frame;
  const { header, messages } = decoded;
  const kept = messages.filter((message) => !options.kinds.has(kindOfMessage(message)));
  if (kept.length === messages.length) return frame;
  return kept.length === 0 ? null : encodePeerFrame(header, kept);
}
