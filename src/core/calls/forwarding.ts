// Requests that a client sent to this node although another one must answer (`--via`, or because the
// client cannot reach the leader): forwarded to the leader, and forwarded again when leadership moves. This
// is safe: a write carries its session, so it is executed at most once, and a read has no effect. Requests
// at `one` go to any node with a copy of the key, and such a write is sent only once.

import { assert } from '../model/assert.ts';
import {
  type GroupId,
  type Incarnation,
  isSameProcess,
  type NodeId,
  type NodeProcess,
} from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import {
  type Refusal,
  type Reply,
  type Request,
  type Result,
  uncountedIdMin,
} from '../model/operation.ts';
import type { Reach } from '../model/refusal.ts';
import { desiredRow } from '../placement/partition-table.ts';
import type { Outbox } from '../replicas/durability.ts';
import { describeReach, type Liveness, nameOfGroup, reachOf } from '../replicas/liveness.ts';
import type { Replica, Replicas } from '../replicas/replica.ts';
import type { Call, Calls } from './calls.ts';
import { isChange, isDecidedByLog } from './effects.ts';

/** How long to wait before looking for the leader again. */
const retryTicks = 5;
/** A request that needs a leader waits this long for one. The client is then told, and may ask elsewhere. */
const leaderlessTicksMax = 40;
/** A node that is only presumed to lead gets this long to respond. It may send, but not receive. */
const guessTicksMax = 100;
/** Request ids per incarnation: a node never uses an id twice, not even after a restart. */
const idsPerIncarnation = 2 ** 32;

interface Forwarded {
  readonly call: Call;
  readonly route: Route;
  /** When the call began, or last had a leader. */
  ledAt: number;
  /** The request ids of the attempts. Each has its own, so that a response can be matched to its attempt. */
  readonly ids: number[];
  readonly refusedBy: Set<NodeId | undefined>;
  /** The attempt that is waited for; null while no leader is known. */
  current: { readonly id: number; readonly target: NodeId; readonly sentAt: number } | null;
  /**
   * True if the request was already resent, in this retry period, to a leader that a peer has named. That is
   * allowed once per period, because two nodes that name each other would otherwise cause a flood of
   * requests.
   */
  followed: boolean;
}

interface ForwardingOptions {
  readonly calls: Calls;
  readonly liveness: Liveness;
  readonly outbox: Outbox;
  readonly incarnation: Incarnation;
  /** Called if this node becomes the leader while the call waits. */
  readonly executeHere: (call: Call) => void;
}

export class Forwarding {
  readonly #options: ForwardingOptions;
  readonly #forwarded = new Set<Forwarded>();
  readonly #byId = new Map<number, Forwarded>();
  /** Unique across restarts: a late response to an earlier process must not match a new attempt. */
  #nextId: number;
  #ticks = 0;

  constructor(options: ForwardingOptions) {
    this.#options = options;
    this.#nextId = options.incarnation * idsPerIncarnation + 1;
  }

  start(call: Call, route: Route): void {
    const ledAt = this.#options.calls.now;
    const forwarded: Forwarded = {
      call,
      route,
      ledAt,
      ids: [],
      refusedBy: new Set(),
      current: null,
      followed: false,
    };
    this.#forwarded.add(forwarded);
    const atDeadline = () => this.#timeOut(forwarded);
    this.#options.calls.wait(call, { for: 'answer', replica: null, atDeadline });
    this.#send(forwarded, route.leader);
  }

  onReply({ id, result }: Reply): void {
    const forwarded = this.#byId.get(id);
    if (!forwarded) return;
    this.#byId.delete(id);
    if (result.kind === 'refused') {
      const { reason, effect, leader } = result.refusal;
      if (effect === 'none') forwarded.call.unresolved -= 1;
      // Ignore a late refusal of an earlier attempt, unless it is final.
      if (forwarded.current?.id !== id && !isFinal(result.refusal)) return;
      const asked = forwarded.current?.target;
      forwarded.current = null;
      if (reason === 'not-leader') {
        // Two nodes that are out of date may name each other, so each of them is believed only once.
        const hint = forwarded.refusedBy.has(asked) ? null : leader;
        forwarded.refusedBy.add(asked);
        if (hint === null && asked !== undefined) forwarded.route.skip(asked);
        this.#follow(forwarded, hint);
        return;
      }
    }
    this.#end(forwarded);
    this.#options.calls.answer(forwarded.call, viaThisNode(result, this.#options.liveness.self));
  }

  /** Requests that the peer has not answered go to the next leader. */
  onPeerDown(peer: NodeId): void {
    for (const forwarded of this.#forwarded) {
      if (forwarded.current?.target !== peer) continue;
      forwarded.current = null;
      forwarded.route.skip(peer);
    }
  }

  tick(ticks: number): void {
    this.#ticks += ticks;
    if (this.#ticks < retryTicks) return;
    this.#ticks = 0;
    for (const forwarded of [...this.#forwarded]) {
      forwarded.followed = false;
      const { route, current } = forwarded;
      const { now } = this.#options.calls;
      if (route.isGuess && current && now - current.sentAt >= guessTicksMax)
        route.skip(current.target);
      const { leader } = route;
      if (leader !== null && forwarded.current !== null) forwarded.ledAt = now;
      const isLate = now - forwarded.ledAt >= leaderlessTicksMax;
      if (isLate && forwarded.call.request.consistency !== 'one') this.#timeOut(forwarded);
      else if (leader !== forwarded.current?.target) this.#send(forwarded, leader);
    }
  }

  #follow(forwarded: Forwarded, hint: NodeId | null): void {
    // During a leadership transfer, the old leader may name this node as the leader before it is elected.
    const isEarly = hint === this.#options.liveness.self && !forwarded.route.isHere;
    if (forwarded.followed || isEarly) return;
    forwarded.followed = true;
    if (hint !== null) forwarded.route.learn(hint);
    this.#send(forwarded, hint);
  }

  #send(forwarded: Forwarded, leader: NodeId | null): void {
    if (leader === null) return;
    const { calls, liveness, outbox } = this.#options;
    if (!liveness.reachable(leader)) {
      forwarded.route.skip(leader);
      return;
    }
    const { call } = forwarded;
    // Never resend a write at `one`: it has no session in the log, so a second attempt could be a second
    // write.
    if (call.unresolved > 0 && call.request.consistency === 'one' && isChange(call.request)) return;
    if (leader === liveness.self) {
      this.#executeIfLeader(forwarded);
      return;
    }
    const id = this.#nextId++;
    this.#byId.set(id, forwarded);
    forwarded.ids.push(id);
    forwarded.current = { id, target: leader, sentAt: calls.now };
    call.unresolved += 1;
    const leftMs = Math.max(1, call.deadline - calls.now) * limits.tickMs;
    const timeoutMs = Math.ceil(leftMs * leaderShareOf(call.request));
    const request: Request = { ...call.request, id, timeoutMs, forward: false };
    const to = liveness.processOf(leader);
    assert(to !== null, 'a reachable peer has been up');
    const isUncounted = call.request.id >= uncountedIdMin;
    outbox.send(leader, { kind: 'forward', request, to, ...(isUncounted && { isUncounted }) });
  }

  /**
   * Executes the call here if this node leads. Other nodes may name it as the leader before it has become
   * one.
   */
  #executeIfLeader(forwarded: Forwarded): void {
    const { call, route } = forwarded;
    if (!route.isHere) {
      route.skip(this.#options.liveness.self);
      return;
    }
    this.#end(forwarded);
    this.#options.executeHere(call);
  }

  #end(forwarded: Forwarded): void {
    this.#forwarded.delete(forwarded);
    for (const id of forwarded.ids) this.#byId.delete(id);
  }

  #timeOut(forwarded: Forwarded): void {
    this.#end(forwarded);
    const { calls, liveness } = this.#options;
    const { call, route } = forwarded;
    const reach = route.reach(liveness);
    const known = route.describe(liveness);
    if (call.unresolved > 0) {
      const effect = isChange(call.request) ? 'unknown' : 'none';
      const message = `the forwarded request got no response: ${known}`;
      calls.refuse(call, reach, { reason: 'timeout', effect, message });
    } else calls.refuse(call, reach, { reason: 'unavailable', message: `no leader: ${known}` });
  }
}

/**
 * The share of the remaining time that the leader gets. It responds only at its deadline to an idle poll, and
 * at `all` if a replica is behind. These responses need time for the way back.
 */
function leaderShareOf({ operation, consistency }: Request): number {
  if (operation.kind === 'watch' || operation.kind === 'observe') return 0.5;
  return consistency === 'all' ? 0.9 : 1;
}

/** True when the log has decided: every other attempt has the same outcome. */
export function isFinal({ reason, effect }: Refusal): boolean {
  return effect === 'committed' || isDecidedByLog(reason);
}

function viaThisNode(result: Result, via: NodeId): Result {
  return result.kind === 'written' || result.kind === 'read' ? { ...result, via } : result;
}

/** How far out of order a peer's attempts may arrive and still be distinguished from duplicates. */
const windowMax = 1024;

interface Arrivals {
  /** The highest id so far. A peer's ids always increase, even across restarts. */
  newest: number;
  /** All ids above newest - windowMax, and some older ones that are removed now and then. */
  readonly seen: Set<number>;
}

/**
 * Detects forwarded requests that the network has delivered twice. The second copy of a write at `one` would
 * be executed again. That of another request would get a response of its own, which could be a refusal, such
 * as "the queue is full", although the first copy takes effect.
 */
export class ForwardArrivals {
  readonly #byPeer = new Map<NodeId, Arrivals>();
  readonly #self: NodeProcess;

  constructor({ storageId, incarnation }: NodeProcess) {
    this.#self = { storageId, incarnation };
  }

  /**
   * Returns false if this attempt has arrived before, or may have: it is too old to check, or was meant for
   * an earlier process of this node. It must then get no response, because its effect is unknown.
   */
  admit(from: NodeId, id: number, to = this.#self): boolean {
    if (!isSameProcess(to, this.#self)) return false;
    const arrivals = this.#of(from);
    const { seen } = arrivals;
    const oldest = () => arrivals.newest - windowMax;
    if (id <= oldest() || seen.has(id)) return false;
    seen.add(id);
    arrivals.newest = Math.max(arrivals.newest, id);
    // Prune only occasionally, because it visits the whole window.
    if (seen.size > 2 * windowMax) for (const each of seen) if (each <= oldest()) seen.delete(each);
    return true;
  }

  /**
   * Forgets the request ids that a peer has sent. If the peer returns with a new data directory, its ids
   * start from the beginning and would look like duplicates.
   */
  forget(peer: NodeId): void {
    this.#byPeer.delete(peer);
  }

  #of(peer: NodeId): Arrivals {
    let arrivals = this.#byPeer.get(peer);
    if (arrivals === undefined) {
      arrivals = { newest: 0, seen: new Set() };
      this.#byPeer.set(peer, arrivals);
    }
    return arrivals;
  }
}

interface RouteOptions {
  readonly replicas: Replicas;
  readonly latencyMsTo: (node: NodeId) => number;
}

/**
 * Where a request for a group goes when this node does not lead it: to the leader that the replica on
 * this node knows, or, without a replica, to the nodes that should hold the group, the nearest first.
 */
export class Route {
  readonly #group: GroupId;
  readonly #replicas: Replicas;
  readonly #latencyMsTo: RouteOptions['latencyMsTo'];
  readonly #replica: Replica | null;
  #learned: NodeId | null = null;
  #skipped = 0;

  /** `replica` is this node's replica of the group, or null if it has none that it can use. */
  constructor(
    group: GroupId,
    { replicas, latencyMsTo }: RouteOptions,
    replica: Replica | null = null,
  ) {
    this.#latencyMsTo = latencyMsTo;
    this.#group = group;
    this.#replicas = replicas;
    this.#replica = replica;
  }

  /** The node to ask now; null when none is known. */
  get leader(): NodeId | null {
    if (this.#held !== null) return this.#held.raft.leader;
    const holders = this.#holders;
    return this.#learned ?? holders[this.#skipped % Math.max(1, holders.length)] ?? null;
  }

  get isGuess(): boolean {
    return this.#held === null && this.#learned === null;
  }

  /** True when this node leads the group. */
  get isHere(): boolean {
    if (this.#held !== null) return this.#held.raft.isLeader;
    const replica = this.#replicas.get(this.#group);
    return replica?.retiredTo === null && replica.raft.isLeader;
  }

  reach(liveness: Liveness): Reach {
    if (this.#held !== null) return reachOf(this.#held, liveness);
    const replicas = this.#holders;
    const reachable = replicas.filter((node) => liveness.reachable(node));
    return { leader: this.leader, replicas, reachable };
  }

  describe(liveness: Liveness): string {
    const reach = this.reach(liveness);
    if (this.#held !== null) return describeReach(this.#held, reach);
    const reached = `${reach.reachable.length} of ${reach.replicas.length} replicas reachable`;
    return `this node has no replica of ${nameOfGroup(this.#group)}; ${reached}`;
  }

  /**
   * Notes the leader that another node has named. Not needed with a local replica, which learns the leader
   * itself.
   */
  learn(leader: NodeId): void {
    if (this.#held === null) this.#learned = leader;
  }

  /** Starts with a replica on another node that is reachable. Returns false if there is none. */
  chooseReachable(liveness: Liveness): boolean {
    const node = this.reach(liveness).reachable.find((each) => each !== liveness.self);
    if (node !== undefined) this.learn(node);
    return node !== undefined;
  }

  /** Moves on to the next node, because this one is down, or is not the leader and knows none. */
  skip(node: NodeId): void {
    if (this.#held !== null || node !== this.leader) return;
    if (this.#learned === null) this.#skipped += 1;
    this.#learned = null;
  }

  /**
   * The local replica, or null if there is none or this node has left the group while the call was waiting.
   */
  get #held(): Replica | null {
    const replica = this.#replica;
    return replica === null || replica.dropped || replica.hasLeftGroup ? null : replica;
  }

  get #holders(): readonly NodeId[] {
    const row = this.#replicas.controlRow;
    const voters = row === null ? [] : desiredRow(row, this.#group).voters;
    return [...voters].sort((a, b) => this.#latencyMsTo(a) - this.#latencyMsTo(b));
  }
}
