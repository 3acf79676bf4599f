// Which peers this node can reach right now, based on the state of the connection and the time since the
// last message. It decides when requests are refused and when idle groups wake up, never who may vote.
//
// Every node sends a heartbeat to every other node, so an idle machine's work grows with the square of
// the number of nodes. In large clusters the heartbeats are therefore less frequent, and a silent peer is
// noticed later.

import type { MembershipInput, MembershipMessage } from '../membership/contract.ts';
import { Membership } from '../membership/membership.ts';
import { majority } from '../model/configuration.ts';
import {
  compareIds,
  controlGroup,
  type GroupId,
  type Incarnation,
  isSameProcess,
  type NodeId,
  type NodeProcess,
} from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { Random } from '../model/random.ts';
import type { Reach } from '../model/refusal.ts';
import type { BeliefState } from '../model/status.ts';
import type { Outbox } from './durability.ts';
import type { Replica } from './replica.ts';

interface Peer {
  connected: boolean;
  upAs: NodeProcess | null;
  silentTicks: number;
  /** Silent for at least `silenceTicks`. */
  isSilent: boolean;
  /** How long the peer has been reachable without interruption. */
  wellTicks: number;
  /** True once the peer has been reachable and then was not. */
  wasLost: boolean;
}

export class Liveness {
  readonly #self: NodeId;
  readonly #peers = new Map<NodeId, Peer>();

  constructor(self: NodeId, nodes: readonly NodeId[]) {
    this.#self = self;
    this.setNodes(nodes);
  }

  get heartbeats(): HeartbeatTiming {
    return timingFor(this.#peers.size + 1);
  }

  /** Keeps what is known of the remaining nodes. Returns the nodes that were removed. */
  setNodes(nodes: readonly NodeId[]): readonly NodeId[] {
    const before = new Map(this.#peers);
    this.#peers.clear();
    for (const node of [...nodes].sort(compareIds)) {
      if (node === this.#self) continue;
      this.#peers.set(node, before.get(node) ?? newPeer());
    }
    return [...before.keys()].filter((node) => !this.#peers.has(node));
  }

  get self(): NodeId {
    return this.#self;
  }

  get peers(): readonly NodeId[] {
    return [...this.#peers.keys()];
  }

  /** True for this node itself, and for a connected peer that is not silent. */
  reachable(node: NodeId): boolean {
    if (node === this.#self) return true;
    const peer = this.#peers.get(node);
    return peer?.connected === true && !peer.isSilent;
  }

  connected(node: NodeId): boolean {
    return this.#peers.get(node)?.connected === true;
  }

  /** The last process of the peer that was up; null if there has been none. */
  processOf(node: NodeId): NodeProcess | null {
    return this.#peers.get(node)?.upAs ?? null;
  }

  silentTicks(node: NodeId): number {
    return this.#peers.get(node)?.silentTicks ?? 0;
  }

  /** How long a peer has been reachable without interruption; 0 when it is not reachable. */
  wellTicks(node: NodeId): number {
    return this.#peers.get(node)?.wellTicks ?? 0;
  }

  /** True if a peer has been reachable for this long, or ever since this node first reached it. */
  isSteady(node: NodeId, ticks: number): boolean {
    const isProven = this.wellTicks(node) >= ticks || this.#peers.get(node)?.wasLost === false;
    return isProven && this.reachable(node);
  }

  /** A message arrived. Returns true when the peer had been considered silent. */
  heard(node: NodeId): boolean {
    const peer = this.#peers.get(node);
    if (!peer) return false;
    const cameBack = peer.connected && peer.isSilent;
    peer.silentTicks = 0;
    peer.isSilent = false;
    return cameBack;
  }

  /** Returns true when the peer has restarted since its last connection, and so leads no group. */
  up(node: NodeId, upAs: NodeProcess): boolean {
    const peer = this.#peers.get(node);
    if (!peer) return false;
    const restarted = peer.upAs !== null && !isSameProcess(peer.upAs, upAs);
    if (restarted) interrupt(peer);
    peer.connected = true;
    peer.upAs = upAs;
    peer.silentTicks = 0;
    peer.isSilent = false;
    return restarted;
  }

  down(node: NodeId): void {
    const peer = this.#peers.get(node);
    if (!peer) return;
    peer.connected = false;
    interrupt(peer);
  }

  /** Lets time pass. Returns the connected peers that have just become silent. */
  tick(ticks: number): readonly NodeId[] {
    const { silenceTicks } = this.heartbeats;
    const silent: NodeId[] = [];
    for (const [node, peer] of this.#peers) {
      peer.silentTicks += ticks;
      if (peer.connected && !peer.isSilent) peer.wellTicks += ticks;
      if (peer.isSilent || peer.silentTicks < silenceTicks) continue;
      peer.isSilent = true;
      interrupt(peer);
      if (peer.connected) silent.push(node);
    }
    return silent;
  }
}

function newPeer(): Peer {
  return {
    connected: false,
    upAs: null,
    silentTicks: 0,
    isSilent: false,
    wellTicks: 0,
    wasLost: false,
  };
}

function interrupt(peer: Peer): void {
  peer.wellTicks = 0;
  peer.wasLost = peer.upAs !== null;
}

interface HeartbeatTiming {
  /** Period of the heartbeats between nodes, and the longest time that an idle node sleeps. */
  readonly aliveTicks: number;
  /** A connected peer that was silent for this long is assumed to lead no group any more. */
  readonly silenceTicks: number;
}

const small: HeartbeatTiming = { aliveTicks: limits.aliveTicks, silenceTicks: limits.silenceTicks };
const large: HeartbeatTiming = {
  aliveTicks: limits.aliveTicksLarge,
  silenceTicks: limits.silenceTicksLarge,
};

/** `nodes`: all members, this one included. */
function timingFor(nodes: number): HeartbeatTiming {
  return nodes <= limits.smallClusterNodesMax ? small : large;
}

export function reachOf(replica: Replica, liveness: Liveness): Reach {
  const { leader } = replica.raft;
  const replicas = replica.voters;
  return { leader, replicas, reachable: replicas.filter((node) => liveness.reachable(node)) };
}

/** True when a majority of every voter set is reachable, this node included. */
export function hasQuorum(replica: Replica, liveness: Liveness): boolean {
  const { voters, votersOutgoing } = replica.raft.configuration;
  return reachesMajority(voters, liveness) && reachesMajority(votersOutgoing, liveness);
}

export function reachesMajority(voters: readonly NodeId[], liveness: Liveness): boolean {
  if (voters.length === 0) return true;
  let reachable = 0;
  for (const voter of voters) if (liveness.reachable(voter)) reachable += 1;
  return reachable >= majority(voters.length);
}

/** For example `1 of 3 replicas of partition 17 reachable (node3)`. */
export function describeReach(replica: Replica, reach: Reach): string {
  const { reachable, replicas } = reach;
  const names = reachable.join(', ') || 'none';
  const share = `${reachable.length} of ${replicas.length} replicas`;
  return `${share} of ${nameOf(replica)} reachable (${names})`;
}

export function nameOf({ group }: Replica): string {
  return nameOfGroup(group);
}

export function nameOfGroup(group: GroupId): string {
  return group === controlGroup ? 'the control group' : `partition ${group}`;
}

const eventOf: Readonly<Record<BeliefState, string>> = {
  unknown: 'member-joined',
  alive: 'member-alive',
  suspect: 'member-suspected',
  dead: 'member-dead',
  left: 'member-left',
};

interface DetectorOptions {
  readonly self: NodeId;
  readonly incarnation: Incarnation;
  readonly members: readonly NodeId[];
  readonly random: Random;
  readonly outbox: Outbox;
}

/**
 * Connects the failure detector (core/membership) to the node. What it believes is shown to users; it does
 * not influence who may vote or who leads.
 */
export class Detector {
  readonly #membership: Membership;
  readonly #outbox: Outbox;

  constructor(options: DetectorOptions) {
    const { self, incarnation: start, members, random } = options;
    this.#membership = new Membership({ self, start, members, random });
    this.#outbox = options.outbox;
  }

  get localHealth(): number {
    return this.#membership.localHealth;
  }

  /** How long the node may sleep before the detector has something to do. */
  get restingTicks(): number {
    return this.#membership.dueInTicks;
  }

  /** The believed state of each peer, and the phi value of its heartbeats. */
  beliefs(): ReadonlyMap<NodeId, { readonly state: BeliefState; readonly phi: number }> {
    return new Map(this.#membership.view().map(({ node, state, phi }) => [node, { state, phi }]));
  }

  /** `restTicks`: the longest planned sleep. If more time passed, this process was stalled. */
  tick(ticks: number, restTicks: number): void {
    const lateTicks = ticks - restTicks;
    if (lateTicks >= limits.stallTicks) this.#step({ kind: 'stall', lateTicks });
    else this.#step({ kind: 'tick', ticks });
  }

  /** `members` includes this node. What is known of `renewed`, which have a new disk, is forgotten. */
  setMembers(members: readonly NodeId[], renewed: readonly NodeId[]): void {
    this.#step({ kind: 'members', members, renewed });
  }

  onMessage(from: NodeId, message: MembershipMessage): void {
    this.#step({ kind: 'message', from, message });
  }

  heard(node: NodeId): void {
    this.#step({ kind: 'heard', node });
  }

  onPeerUp(node: NodeId, start: Incarnation): void {
    this.#step({ kind: 'connected', node, start });
  }

  onPeerDown(node: NodeId): void {
    this.#step({ kind: 'disconnected', node });
  }

  #step(input: MembershipInput): void {
    this.#membership.step(input);
    const output = this.#membership.takeOutput();
    if (output === null) return;
    for (const { to, message } of output.messages) {
      this.#outbox.send(to, { kind: 'membership', message });
    }
    for (const { node, before, state, by } of output.changes) {
      // Do not report the first contact, or every start would produce an event for each pair of nodes.
      if (before === 'unknown' && state === 'alive') continue;
      this.#outbox.event(eventOf[state], null, { member: node, before, by });
    }
  }
}
