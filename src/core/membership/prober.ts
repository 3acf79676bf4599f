// Probing (SWIM, section 3.1; Lifeguard, section IV). In each period one member is pinged. If it
// does not answer in time, a few others are asked to ping it; if none of them has a response by the
// end of the period, it is suspected. An ack counts only for an open probe, and only from the
// target or a member that was asked.
//
//   ping ──► timeout ──► ping-request × k ──► end of period ──► suspect
//     └─ ack                └─ ack, nack

import type { NodeId } from '../model/ids.ts';
import type { Random } from '../model/random.ts';
import type { Ack, Bare, LocalHealth, Nack, Ping, PingRequest, Timing } from './contract.ts';

interface Probe {
  readonly target: NodeId;
  readonly sequence: number;
  /**
   * True for a regular, periodic probe. False for an extra probe after a lost connection, whose result does
   * not affect this member's own health score.
   */
  readonly inTurn: boolean;
  timeoutAt: number;
  endsAt: number;
  /** null until others were asked. */
  asked: ReadonlySet<NodeId> | null;
  readonly nacks: Set<NodeId>;
}

export interface ProberOptions {
  /** The members to probe. */
  readonly others: readonly NodeId[];
  readonly timing: Timing;
  readonly random: Random;
  readonly health: LocalHealth;
  readonly send: (to: NodeId, message: Bare) => void;
  /** Other members that are believed to be alive. */
  readonly alive: () => readonly NodeId[];
  /** Called when no member has received a response from the target. */
  readonly onSilent: (target: NodeId) => void;
}

export class Prober {
  readonly #options: ProberOptions;
  readonly #rotation: Rotation;
  readonly #relays: Relays;
  /** By sequence number. */
  readonly #probes = new Map<number, Probe>();
  readonly #cutOff = new Set<NodeId>();
  #nextSequence = 1;
  #nextTurnAt: number;

  constructor(options: ProberOptions) {
    const { timing, random, send, others } = options;
    this.#options = options;
    this.#rotation = new Rotation(others, random.stream('rotation'));
    this.#relays = new Relays({ timing, send, isCutOff: (node) => this.#cutOff.has(node) });
    // A random delay, so that members that start together do not all probe at the same time.
    this.#nextTurnAt = timing.probeTicks + random.below(timing.probeTicks);
  }

  /**
   * When the next open probe times out or ends. The start of the next regular probe is not included, because
   * it may be a little late.
   */
  get dueAt(): number {
    let dueAt = Number.POSITIVE_INFINITY;
    for (const { asked, timeoutAt, endsAt } of this.#probes.values()) {
      dueAt = Math.min(dueAt, asked === null ? timeoutAt : endsAt);
    }
    return dueAt;
  }

  isCutOff(node: NodeId): boolean {
    return this.#cutOff.has(node);
  }

  /** Adds the node to the members that are probed regularly, or removes it. */
  setInTurn(node: NodeId, inTurn: boolean): void {
    if (inTurn) this.#rotation.add(node);
    else this.#rotation.remove(node);
  }

  tick(now: number): void {
    this.#relays.tick(now);
    for (const probe of [...this.#probes.values()]) {
      if (now >= probe.endsAt) this.#fail(probe);
      else if (probe.asked === null && now >= probe.timeoutAt) this.#ask(probe);
    }
    if (now < this.#nextTurnAt) return;
    const { health, timing } = this.#options;
    this.#nextTurnAt = now + health.stretch(timing.probeTicks);
    const target = this.#rotation.next();
    if (target !== null && this.#probeOf(target) === null) this.#begin(target, now, true);
  }

  /** This process was stalled, so all open probes get their full time again. */
  onStall(now: number): void {
    const { health, timing } = this.#options;
    const timeoutAt = now + health.stretch(timing.probeTimeoutTicks);
    const endsAt = now + health.stretch(timing.probeTicks);
    for (const probe of this.#probes.values()) {
      probe.timeoutAt = Math.max(probe.timeoutAt, timeoutAt);
      probe.endsAt = Math.max(probe.endsAt, endsAt);
    }
    this.#nextTurnAt = Math.max(this.#nextTurnAt, endsAt);
  }

  onPing(from: NodeId, { sequence }: Ping): void {
    this.#options.send(from, { kind: 'ack', sequence });
  }

  onRequest(from: NodeId, request: PingRequest, now: number): void {
    this.#relays.onRequest(from, request, { sequence: this.#nextSequence++, now });
  }

  onAck(from: NodeId, { sequence }: Ack): void {
    const probe = this.#probes.get(sequence);
    if (probe === undefined) {
      this.#relays.onAck(from, sequence);
      return;
    }
    if (from !== probe.target && !probe.asked?.has(from)) return;
    this.#probes.delete(sequence);
    if (probe.inTurn) this.#options.health.improve();
  }

  onNack(from: NodeId, { sequence }: Nack): void {
    const probe = this.#probes.get(sequence);
    if (!probe?.asked?.has(from)) return;
    probe.nacks.add(from);
    this.#settle(probe);
  }

  onConnected(node: NodeId): void {
    this.#cutOff.delete(node);
    // The ping of an open probe was lost, for example because the process of a new member had not started.
    const probe = this.#probeOf(node);
    if (probe !== null) this.#options.send(node, { kind: 'ping', sequence: probe.sequence });
  }

  /**
   * Called when the connection to `node` is lost. Asks other members to probe it, without first waiting for a
   * direct ping to time out. A member that has also lost its connection to `node` responds at once.
   */
  onDisconnected(node: NodeId, now: number): void {
    this.#cutOff.add(node);
    this.#relays.onCutOff(node);
    const probe = this.#probeOf(node);
    if (probe === null) this.#begin(node, now, false);
    else if (probe.asked === null) this.#ask(probe);
    else this.#settle(probe);
  }

  /**
   * Pings a member that is suspected or believed dead. The ping carries that rumour, so the member can
   * refute it; an ack alone would not clear it.
   */
  poke(node: NodeId): void {
    this.#options.send(node, { kind: 'ping', sequence: this.#nextSequence++ });
  }

  #begin(target: NodeId, now: number, inTurn: boolean): void {
    const { health, timing } = this.#options;
    const timeoutAt = now + health.stretch(timing.probeTimeoutTicks);
    const endsAt = inTurn ? now + health.stretch(timing.probeTicks) : timeoutAt;
    const sequence = this.#nextSequence++;
    const outcome = { asked: null, nacks: new Set<NodeId>() };
    const probe: Probe = { target, sequence, inTurn, timeoutAt, endsAt, ...outcome };
    this.#probes.set(sequence, probe);
    if (this.#cutOff.has(target)) this.#ask(probe);
    else this.#options.send(target, { kind: 'ping', sequence });
  }

  #ask(probe: Probe): void {
    const { alive, random, timing, send } = this.#options;
    const { target, sequence } = probe;
    const willing = alive().filter((node) => node !== target && !this.#cutOff.has(node));
    const asked = draw(willing, timing.indirectProbes, random);
    probe.asked = new Set(asked);
    for (const node of asked) send(node, { kind: 'ping-request', sequence, target });
    this.#settle(probe);
  }

  /**
   * Fails a probe early if no ack can arrive: the target is disconnected and all helpers have sent a nack.
   */
  #settle(probe: Probe): void {
    const { asked, nacks, target } = probe;
    if (asked !== null && nacks.size === asked.size && this.#cutOff.has(target)) this.#fail(probe);
  }

  #fail(probe: Probe): void {
    const { health, onSilent } = this.#options;
    this.#probes.delete(probe.sequence);
    if (probe.inTurn) {
      const missesNacks = probe.nacks.size < (probe.asked?.size ?? 0);
      health.worsen(missesNacks ? 2 : 1);
    }
    onSilent(probe.target);
  }

  #probeOf(target: NodeId): Probe | null {
    for (const probe of this.#probes.values()) if (probe.target === target) return probe;
    return null;
  }
}

/**
 * The order in which members are probed (SWIM, section 4.3): a list that is shuffled again after
 * each pass. Two turns of the same member are at most 2(n−1) − 1 turns apart.
 */
export class Rotation {
  readonly #random: Random;
  readonly #nodes: NodeId[];
  #next: number;

  constructor(nodes: readonly NodeId[], random: Random) {
    this.#nodes = [...nodes];
    this.#next = nodes.length;
    this.#random = random;
  }

  /** Inserts at a random position, as the paper requires. */
  add(node: NodeId): void {
    if (this.#nodes.includes(node)) return;
    const place = this.#random.between(0, this.#nodes.length);
    this.#nodes.splice(place, 0, node);
    if (place < this.#next) this.#next += 1;
  }

  remove(node: NodeId): void {
    const place = this.#nodes.indexOf(node);
    if (place < 0) return;
    this.#nodes.splice(place, 1);
    if (place < this.#next) this.#next -= 1;
  }

  /** null when there is nobody to probe. */
  next(): NodeId | null {
    if (this.#next >= this.#nodes.length) {
      shuffle(this.#nodes, this.#random);
      this.#next = 0;
    }
    return this.#nodes[this.#next++] ?? null;
  }
}

/** Fisher-Yates. */
function shuffle(nodes: NodeId[], random: Random): void {
  for (let i = nodes.length - 1; i > 0; i--) {
    const j = random.between(0, i);
    const taken = nodes[i] as NodeId;
    nodes[i] = nodes[j] as NodeId;
    nodes[j] = taken;
  }
}

/** `count` different nodes, or all of them if there are fewer. */
export function draw(nodes: readonly NodeId[], count: number, random: Random): NodeId[] {
  const drawn = [...nodes];
  for (let i = 0; i < Math.min(count, drawn.length); i++) {
    const j = random.between(i, drawn.length - 1);
    const taken = drawn[i] as NodeId;
    drawn[i] = drawn[j] as NodeId;
    drawn[j] = taken;
  }
  return drawn.slice(0, count);
}

/** A nack is sent after this share of the timeout, so that it arrives before the asking member gives up. */
const nackShare = 0.8;

interface Relay {
  readonly asker: NodeId;
  /** The sequence number of the request. */
  readonly sequence: number;
  readonly target: NodeId;
  readonly nackAt: number;
  readonly endsAt: number;
  nacked: boolean;
}

export interface RelayLinks {
  readonly timing: Timing;
  readonly send: (to: NodeId, message: Bare) => void;
  /** True when this member has no connection to the node, so that a ping would be useless. */
  readonly isCutOff: (node: NodeId) => boolean;
}

/**
 * Probes on behalf of other members. If the target does not answer in time, the other member gets a
 * nack, which shows that this member is alive (Lifeguard, LHA-Probe). A later ack is still passed
 * on until the period ends.
 */
class Relays {
  readonly #links: RelayLinks;
  /** By the sequence number of this member's own ping. */
  readonly #open = new Map<number, Relay>();

  constructor(links: RelayLinks) {
    this.#links = links;
  }

  /** `own.sequence` identifies this member's ping. Requests beyond the limit are not answered. */
  onRequest(asker: NodeId, request: PingRequest, own: { sequence: number; now: number }): void {
    const { timing, send, isCutOff } = this.#links;
    const { sequence, target } = request;
    if (this.#open.size >= timing.relaysMax) return;
    const nackAt = own.now + Math.floor(timing.probeTimeoutTicks * nackShare);
    const endsAt = own.now + timing.probeTicks;
    const relay: Relay = { asker, sequence, target, nackAt, endsAt, nacked: false };
    this.#open.set(own.sequence, relay);
    if (isCutOff(target)) this.#nack(relay);
    else send(target, { kind: 'ping', sequence: own.sequence });
  }

  /** Passes on an ack that belongs to an open relay. */
  onAck(from: NodeId, sequence: number): void {
    const relay = this.#open.get(sequence);
    if (relay?.target !== from) return;
    this.#open.delete(sequence);
    this.#links.send(relay.asker, { kind: 'ack', sequence: relay.sequence });
  }

  /** Sends nacks at once to the members that asked for a probe of `target`, which is now disconnected. */
  onCutOff(target: NodeId): void {
    for (const relay of this.#open.values()) if (relay.target === target) this.#nack(relay);
  }

  tick(now: number): void {
    for (const [sequence, relay] of this.#open) {
      if (now >= relay.nackAt) this.#nack(relay);
      if (now >= relay.endsAt) this.#open.delete(sequence);
    }
  }

  #nack(relay: Relay): void {
    if (relay.nacked) return;
    relay.nacked = true;
    this.#links.send(relay.asker, { kind: 'nack', sequence: relay.sequence });
  }
}
