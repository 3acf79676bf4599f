// The contract of the failure detector. Its beliefs do not influence votes or the placement of
// data.

import {
  type Incarnation,
  type MemberIncarnation,
  memberIncarnation,
  type NodeId,
} from '../model/ids.ts';
import { type Limits, limits } from '../model/limits.ts';
import type { Random } from '../model/random.ts';
import type { BeliefState } from '../model/status.ts';

export type MembershipInput =
  /** Time during which this process was running. */
  | { readonly kind: 'tick'; readonly ticks: number }
  /** This process was stalled: silence of others during that time means nothing. */
  | { readonly kind: 'stall'; readonly lateTicks: number }
  | { readonly kind: 'message'; readonly from: NodeId; readonly message: MembershipMessage }
  /** The current members, including this one. */
  | {
      readonly kind: 'members';
      readonly members: readonly NodeId[];
      /** Members with a new disk. */
      readonly renewed?: readonly NodeId[];
    }
  /** There is a new connection to a member with this start number. */
  | { readonly kind: 'connected'; readonly node: NodeId; readonly start: Incarnation }
  /** The connection to a member was lost, so it is probed at once. */
  | { readonly kind: 'disconnected'; readonly node: NodeId }
  /** A heartbeat arrived. Used for phi only. */
  | { readonly kind: 'heard'; readonly node: NodeId };

export interface MembershipEnvelope {
  readonly to: NodeId;
  readonly message: MembershipMessage;
}

export interface BeliefChange {
  readonly node: NodeId;
  readonly before: BeliefState;
  readonly state: BeliefState;
  readonly incarnation: MemberIncarnation;
  /** The member that first reported this state, as far as this member knows. */
  readonly by: NodeId;
}

export interface MembershipOutput {
  readonly messages: readonly MembershipEnvelope[];
  /** In the order in which they happened. */
  readonly changes: readonly BeliefChange[];
}

export interface BeliefView {
  readonly node: NodeId;
  readonly state: BeliefState;
  readonly incarnation: MemberIncarnation;
  /** See phi.ts; 0 before the first heartbeat. */
  readonly phi: number;
}

export interface MembershipOptions {
  readonly self: NodeId;
  readonly start: Incarnation;
  /** Including this one. */
  readonly members: readonly NodeId[];
  readonly random: Random;
  readonly timing?: Timing;
}

/**
 * A claim by the member `by` that `node` is in this state in this incarnation. Rumours need no messages of
 * their own: every message of the failure detector carries some (SWIM, sections 3.1 and 4.1; Lifeguard,
 * section IV).
 */
export interface Rumour {
  readonly node: NodeId;
  readonly state: 'alive' | 'suspect' | 'dead';
  readonly incarnation: MemberIncarnation;
  readonly by: NodeId;
}

interface Said {
  /** The sender's current incarnation. */
  readonly incarnation: MemberIncarnation;
  readonly rumours: readonly Rumour[];
}

/** Sent once per period to the member whose turn it is. */
export interface Ping extends Said {
  readonly kind: 'ping';
  /** Unique among the sender's messages. */
  readonly sequence: number;
}

/**
 * Sent to a few other members when a ping was not answered in time, asking them to ping the target.
 */
export interface PingRequest extends Said {
  readonly kind: 'ping-request';
  readonly sequence: number;
  readonly target: NodeId;
}

/** Sent by the target of a ping, and passed on to the member that requested the ping. */
export interface Ack extends Said {
  readonly kind: 'ack';
  /** The sequence number of the ping or ping request that is acknowledged. */
  readonly sequence: number;
}

/** Sent to the member that requested a ping: the target has not answered yet. */
export interface Nack extends Said {
  readonly kind: 'nack';
  readonly sequence: number;
}

/**
 * Sent by a joining member, and periodically by all, to compare all beliefs with another member.
 */
interface Sync extends Said {
  readonly kind: 'sync';
  /** True when the receiver should send its own beliefs. */
  readonly wantsAnswer: boolean;
}

export type MembershipMessage = Ping | PingRequest | Ack | Nack | Sync;

/** A message without the fields that all messages have. */
export type Bare =
  | Omit<Ping, keyof Said>
  | Omit<PingRequest, keyof Said>
  | Omit<Ack, keyof Said>
  | Omit<Nack, keyof Said>;

/** How many suspicions a member can refute between two restarts: one per second for twelve days. */
const refutationsMax = 2 ** 20;

/** The SWIM incarnation number (section 4.2) with which a member begins after this start. */
export function incarnationAtStart(start: Incarnation): MemberIncarnation {
  return memberIncarnation(start * refutationsMax);
}

/** The smallest number that is greater than `incarnation`. */
export function nextIncarnation(incarnation: MemberIncarnation): MemberIncarnation {
  return memberIncarnation(incarnation + 1);
}

export type Timing = Pick<
  Limits,
  | 'probeTicks'
  | 'probeTimeoutTicks'
  | 'indirectProbes'
  | 'suspicionMultiplier'
  | 'suspicionSpread'
  | 'suspicionConfirmations'
  | 'localHealthMax'
  | 'stallDoubtMax'
  | 'rumourTransmissions'
  | 'rumoursPerMessageMax'
  | 'relaysMax'
  | 'syncTicks'
  | 'deadProbeTicks'
  | 'leftTicks'
  | 'aliveTicks'
  | 'arrivalsMax'
>;

export const defaultTiming: Timing = limits;

/** Lifeguard, LHA-Suspicion: Min = α · log10(n) · period, at least α periods. */
export function suspicionTicksMin(
  members: number,
  { suspicionMultiplier, probeTicks }: Pick<Timing, 'suspicionMultiplier' | 'probeTicks'>,
): number {
  const scale = Math.max(1, Math.log10(Math.max(1, members)));
  return Math.floor(suspicionMultiplier * scale * probeTicks);
}

/** SWIM, section 4.1: each member sends a rumour λ · log(n) times. */
export function transmissionsMax(members: number, multiplier: number): number {
  return multiplier * Math.ceil(Math.log10(members + 1));
}

/** The factor by which full syncs become less frequent in a larger group, where they are more expensive. */
export function syncScale(members: number): number {
  const small = 32;
  return members <= small ? 1 : 1 + Math.ceil(Math.log2(members) - Math.log2(small));
}

/**
 * A score for how slow this process itself seems to be (Lifeguard, LHA-Probe); 0 is healthy. The probe period
 * and timeout are multiplied by the score plus one, so that a slow member does not declare healthy ones dead.
 * Answered probes reduce the score; failed probes, missing nacks, refuted suspicions and stalls increase it.
 */
export class LocalHealth {
  readonly #max: number;
  #score = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** From 0 to the maximum. */
  get score(): number {
    return this.#score;
  }

  improve(): void {
    this.#score = Math.max(0, this.#score - 1);
  }

  worsen(by = 1): void {
    this.#score = Math.min(this.#max, this.#score + by);
  }

  /** A base duration, extended by the score. */
  stretch(ticks: number): number {
    return ticks * (this.#score + 1);
  }
}
