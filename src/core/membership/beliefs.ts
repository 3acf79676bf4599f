// What this member believes about the others, and how rumours change it (SWIM, section 4.2).
// Beliefs follow one total order, so members that have heard the same rumours believe the same,
// whatever the order in which they arrived:
//
//   (incarnation, alive < suspect < dead)         only the member itself raises its incarnation
//
// Unlike in the paper, a dead member may return with its data: a greater incarnation revives it.

import {
  compareIds,
  type MemberIncarnation,
  memberIncarnation,
  type NodeId,
} from '../model/ids.ts';
import type { BeliefState } from '../model/status.ts';
import {
  type BeliefChange,
  incarnationAtStart,
  type LocalHealth,
  type MembershipInput,
  type MembershipOptions,
  nextIncarnation,
  type Rumour,
  suspicionTicksMin,
  type Timing,
  transmissionsMax,
} from './contract.ts';

interface Belief {
  readonly state: BeliefState;
  readonly incarnation: MemberIncarnation;
  /** The member that first reported this state. */
  readonly by: NodeId;
}

const strength: Readonly<Record<BeliefState, number>> = {
  unknown: -1,
  alive: 0,
  suspect: 1,
  dead: 2,
  left: 3,
};

export class Beliefs {
  readonly #self: NodeId;
  readonly #timing: Timing;
  readonly #health: LocalHealth;
  /** Includes members that left recently. */
  readonly #beliefs = new Map<NodeId, Belief>();
  readonly #suspicions = new Map<NodeId, Suspicion>();
  readonly #leftAt = new Map<NodeId, number>();
  readonly #gossip = new Gossip();
  #changes: BeliefChange[] = [];
  #incarnation: MemberIncarnation;
  /** Members that are neither dead nor removed, including this one. */
  #living = 1;

  constructor(
    options: Pick<MembershipOptions, 'self' | 'start' | 'members'> & {
      readonly timing: Timing;
      readonly health: LocalHealth;
    },
  ) {
    this.#self = options.self;
    this.#timing = options.timing;
    this.#health = options.health;
    this.#incarnation = incarnationAtStart(options.start);
    const stranger = {
      state: 'unknown',
      incarnation: memberIncarnation(0),
      by: this.#self,
    } as const;
    for (const node of [...options.members].sort(compareIds)) {
      if (node === this.#self) continue;
      this.#beliefs.set(node, stranger);
      this.#living += 1;
    }
  }

  /** The incarnation of this member. */
  get incarnation(): MemberIncarnation {
    return this.#incarnation;
  }

  /** The group size n of the papers: members believed not to be dead, including this one. */
  get living(): number {
    return this.#living;
  }

  /** False for this member itself. */
  isMember(node: NodeId): boolean {
    return (this.#beliefs.get(node)?.state ?? 'left') !== 'left';
  }

  stateOf(node: NodeId): BeliefState | undefined {
    return this.#beliefs.get(node)?.state;
  }

  /** Other members in one of `states`, sorted. */
  inState(...states: readonly BeliefState[]): NodeId[] {
    return [...this.#beliefs].flatMap(([node, { state }]) =>
      states.includes(state) ? [node] : [],
    );
  }

  entries(): { node: NodeId; state: BeliefState; incarnation: MemberIncarnation }[] {
    return [...this.#beliefs].map(([node, { state, incarnation }]) => ({
      node,
      state,
      incarnation,
    }));
  }

  /** All beliefs, to be compared with those of another member. */
  everything(): Rumour[] {
    const own = this.#aliveMyself();
    const others = [...this.#beliefs].flatMap(([node, belief]) => rumourOf(node, belief) ?? []);
    return [own, ...others];
  }

  /**
   * The rumours for a message to `to`. Suspicions of `to` come first, so that it can refute them
   * quickly (Lifeguard, section IV, Buddy System).
   */
  rumoursFor(to: NodeId): readonly Rumour[] {
    const { rumoursPerMessageMax: count, rumourTransmissions } = this.#timing;
    const transmissions = transmissionsMax(this.#living, rumourTransmissions);
    const rumours = this.#gossip.take({ count, transmissions });
    const belief = this.#beliefs.get(to);
    const isAccused = belief?.state === 'suspect' || belief?.state === 'dead';
    const accusation = isAccused ? rumourOf(to, belief) : null;
    return accusation ? [accusation, ...rumours.filter(({ node }) => node !== to)] : rumours;
  }

  takeChanges(): readonly BeliefChange[] {
    const changes = this.#changes;
    if (changes.length > 0) this.#changes = [];
    return changes;
  }

  hear(rumour: Rumour, now: number): void {
    if (rumour.node === this.#self) {
      this.#hearOfMyself(rumour);
      return;
    }
    const belief = this.#beliefs.get(rumour.node);
    if (belief === undefined || belief.state === 'left') return;
    if (isOutranked(belief, rumour)) this.#believe(rumour, belief, now);
    else if (isConfirmation(belief, rumour)) this.#confirm(rumour);
  }

  /** A probe of `node` failed. */
  suspect(node: NodeId, now: number): void {
    const belief = this.#beliefs.get(node);
    if (belief === undefined) return;
    const { incarnation } = belief;
    this.hear({ node, state: 'suspect', incarnation, by: this.#self }, now);
  }

  /** Members whose suspicion was not refuted in time are declared dead. */
  tick(now: number): void {
    for (const [node, suspicion] of this.#suspicions) {
      if (suspicion.dueAt <= now) this.#convict(node, now);
    }
    for (const [node, leftAt] of this.#leftAt) {
      if (now - leftAt >= this.#timing.leftTicks) this.#forget(node);
    }
  }

  /**
   * Declares no suspected member dead before `untilTick`. Used after this process has stalled, because
   * messages that prove a member alive may still be unread.
   */
  holdConvictions(untilTick: number): void {
    for (const suspicion of this.#suspicions.values()) suspicion.holdUntil(untilTick);
  }

  /** Returns true when there is a new member. */
  setMembers(
    { members, renewed = [] }: Omit<Extract<MembershipInput, { kind: 'members' }>, 'kind'>,
    now: number,
  ): boolean {
    const wanted = new Set(members);
    let gained = false;
    for (const node of [...wanted].sort(compareIds)) {
      if (node === this.#self) continue;
      const isNew = renewed.includes(node);
      if (this.isMember(node) && !isNew) continue;
      this.#welcome(node, isNew);
      gained = true;
    }
    for (const node of this.inState('unknown', 'alive', 'suspect', 'dead')) {
      if (!wanted.has(node)) this.#onLeft(node, now);
    }
    return gained;
  }

  /**
   * Adds a member. One that returns keeps its last incarnation number, so that older rumours about it are
   * ignored. One with a new disk (`isNew`) starts at 0, and must refute any rumours about its predecessor
   * itself.
   */
  #welcome(node: NodeId, isNew: boolean): void {
    const nothing = { incarnation: memberIncarnation(0) };
    const { incarnation } = isNew ? nothing : (this.#beliefs.get(node) ?? nothing);
    this.#leftAt.delete(node);
    this.#set(node, { state: 'unknown', incarnation, by: this.#self });
  }

  #onLeft(node: NodeId, now: number): void {
    const { incarnation } = this.#beliefs.get(node) ?? { incarnation: memberIncarnation(0) };
    this.#gossip.forget(node);
    this.#leftAt.set(node, now);
    this.#set(node, { state: 'left', incarnation, by: this.#self });
  }

  #forget(node: NodeId): void {
    this.#leftAt.delete(node);
    this.#beliefs.delete(node);
  }

  #hearOfMyself({ state, incarnation }: Rumour): void {
    const isTrue = state === 'alive' && incarnation === this.#incarnation;
    if (incarnation < this.#incarnation || isTrue) return;
    this.#incarnation = nextIncarnation(incarnation);
    if (state !== 'alive') this.#health.worsen();
    this.#gossip.add(this.#aliveMyself());
  }

  #believe(rumour: Rumour, belief: Belief, now: number): void {
    const { node, state, incarnation, by } = rumour;
    this.#set(node, { state, incarnation, by });
    if (state === 'suspect') this.#suspicions.set(node, this.#suspicion(by, now));
    // Do not gossip about the first contact with a member.
    if (belief.state !== 'unknown' || state !== 'alive') this.#gossip.add(rumour);
  }

  #suspicion(accuser: NodeId, now: number): Suspicion {
    const { suspicionSpread, suspicionConfirmations } = this.#timing;
    const min = suspicionTicksMin(this.#living, this.#timing);
    // Subtract 2 because neither the suspect nor its accuser can confirm the suspicion.
    const expected = Math.min(suspicionConfirmations, this.#living - 2);
    return new Suspicion({ accuser, now, limits: { expected, min, max: min * suspicionSpread } });
  }

  /**
   * Counts another member's confirmation of a suspicion. The first few are gossiped on, so that the other
   * members shorten their timeouts too.
   */
  #confirm(rumour: Rumour): void {
    if (this.#suspicions.get(rumour.node)?.confirm(rumour.by)) this.#gossip.add(rumour);
  }

  #convict(node: NodeId, now: number): void {
    const belief = this.#beliefs.get(node);
    if (belief === undefined) return;
    const { incarnation } = belief;
    this.hear({ node, state: 'dead', incarnation, by: this.#self }, now);
  }

  #set(node: NodeId, belief: Belief): void {
    const before = this.#beliefs.get(node)?.state ?? 'left';
    this.#beliefs.set(node, belief);
    this.#suspicions.delete(node);
    this.#living += Number(isLiving(belief.state)) - Number(isLiving(before));
    const { state, incarnation, by } = belief;
    if (state !== before) this.#changes.push({ node, before, state, incarnation, by });
  }

  #aliveMyself(): Rumour {
    const node = this.#self;
    return { node, state: 'alive', incarnation: this.#incarnation, by: node };
  }
}

function isLiving(state: BeliefState): boolean {
  return strength[state] < strength.dead;
}

function isOutranked(belief: Belief, rumour: Rumour): boolean {
  if (rumour.incarnation !== belief.incarnation) return rumour.incarnation > belief.incarnation;
  return strength[rumour.state] > strength[belief.state];
}

function isConfirmation(belief: Belief, rumour: Rumour): boolean {
  const bothSuspect = belief.state === 'suspect' && rumour.state === 'suspect';
  return bothSuspect && belief.incarnation === rumour.incarnation;
}

/** Converts a belief to a rumour, or null if others could learn nothing from it. */
function rumourOf(node: NodeId, { state, incarnation, by }: Belief): Rumour | null {
  return state === 'unknown' || state === 'left' ? null : { node, state, incarnation, by };
}

interface Entry {
  readonly rumour: Rumour;
  /** Greater is newer. */
  readonly order: number;
  sent: number;
}

/**
 * Rumours to be sent (SWIM, section 4.1). They are attached to other messages, least often sent
 * first, each a limited number of times. A newer rumour replaces an older one about the same
 * member.
 */
export class Gossip {
  readonly #entries = new Map<NodeId, Entry>();
  #order = 0;

  get size(): number {
    return this.#entries.size;
  }

  add(rumour: Rumour): void {
    this.#order += 1;
    this.#entries.set(rumour.node, { rumour, order: this.#order, sent: 0 });
  }

  forget(subject: NodeId): void {
    this.#entries.delete(subject);
  }

  /** At most `count` rumours for one message. A rumour is removed after `transmissions`. */
  take(options: { readonly count: number; readonly transmissions: number }): Rumour[] {
    if (this.#entries.size === 0) return [];
    const taken = [...this.#entries.values()]
      .sort((a, b) => a.sent - b.sent || b.order - a.order)
      .slice(0, options.count);
    for (const entry of taken) {
      entry.sent += 1;
      if (entry.sent >= options.transmissions) this.#entries.delete(entry.rumour.node);
    }
    return taken.map(({ rumour }) => rumour);
  }
}

interface SuspicionLimits {
  /**
   * The expected number of confirmations (K). 0 if nobody else could confirm, so that the shortest timeout
   * applies.
   */
  readonly expected: number;
  readonly min: number;
  readonly max: number;
}

/** The timeout of a suspicion after this many confirmations, rounded down. */
export function suspicionTimeout(
  confirmations: number,
  { expected, min, max }: SuspicionLimits,
): number {
  if (expected < 1) return min;
  const share = Math.log(confirmations + 1) / Math.log(expected + 1);
  return Math.max(min, Math.floor(max - share * (max - min)));
}

/**
 * A suspicion (SWIM, section 4.2; Lifeguard, section IV, LHA-Suspicion). It starts with the longest
 * timeout, and each independent confirmation shortens it logarithmically:
 *
 *   timeout = max(Min, Max − (Max − Min) · log(C + 1) / log(K + 1))
 *
 * C is the number of confirmations, K the expected number. Repeated confirmations, and those of the
 * member that raised the suspicion, do not count.
 */
export class Suspicion {
  readonly #limits: SuspicionLimits;
  readonly #startedAt: number;
  readonly #accuser: NodeId;
  readonly #confirmers = new Set<NodeId>();
  #notBefore = 0;

  constructor(options: {
    readonly accuser: NodeId;
    readonly now: number;
    readonly limits: SuspicionLimits;
  }) {
    this.#accuser = options.accuser;
    this.#startedAt = options.now;
    this.#limits = options.limits;
  }

  /** When the member is declared dead, unless something changes before. */
  get dueAt(): number {
    const timeout = suspicionTimeout(this.#confirmers.size, this.#limits);
    return Math.max(this.#notBefore, this.#startedAt + timeout);
  }

  /** Returns true when others should hear of this confirmation too. */
  confirm(by: NodeId): boolean {
    if (by === this.#accuser || this.#confirmers.has(by)) return false;
    if (this.#confirmers.size >= this.#limits.expected) return false;
    this.#confirmers.add(by);
    return true;
  }

  /** Delays the conviction until at least `now`, because a refutation may be waiting in a queue. */
  holdUntil(now: number): void {
    this.#notBefore = Math.max(this.#notBefore, now);
  }
}
