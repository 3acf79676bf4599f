// The network between programs. It delays messages, and applies the faults of the links between nodes.
// Clients reach nodes without delay, because a delay there only hides bugs. Services are as far away as
// other nodes, but no fault cuts them off.

import { type NodeId, nodeId } from '../../core/model/ids.ts';
import type { Random } from '../../core/model/random.ts';
import type { Timer } from '../../database/faults/faulty-transport.ts';
import type { NetworkEffect } from '../../foundation/faults/kinds.ts';
import { healthyLink, type LinkState, linkState } from '../../foundation/faults/links.ts';
import { isClient, type Message } from './protocol.ts';

export const distributions = ['constant', 'uniform', 'exponential'] as const;

export interface Latency {
  readonly meanMs: number;
  readonly distribution: (typeof distributions)[number];
}

export interface Envelope {
  /** The actual sender. A node that forwards a request may leave the client in `src`. */
  readonly from: string;
  readonly message: Message;
  readonly sentAt: number;
}

interface NetworkOptions {
  readonly nodes: readonly NodeId[];
  readonly latency: Latency;
  readonly timer: Timer;
  readonly random: Random;
  readonly deliver: (envelope: Envelope) => void;
  readonly lose: (envelope: Envelope) => void;
}

export class Network {
  /** The number of messages between nodes and services, including lost ones. */
  sent = 0;
  /** The total length of all messages in transit. */
  backlog = 0;
  readonly #options: NetworkOptions;
  /** The messages in transit, by the millisecond at which they arrive. */
  readonly #due = new Map<
    number,
    { readonly envelopes: Envelope[]; readonly cancel: () => void }
  >();
  #links = new Map<string, ReadonlyMap<string, LinkState>>();
  #deliveredUntil = 0;
  /** The active faults that have not changed a message yet. */
  #unused: readonly NetworkEffect[] = [];
  readonly #used = new WeakSet<object>();

  constructor(options: NetworkOptions) {
    this.#options = options;
  }

  /** Replaces the active faults. */
  change(effects: readonly NetworkEffect[]): void {
    const { nodes } = this.#options;
    this.#unused = effects.filter((effect) => !this.#used.has(effect));
    const linksOf = (from: NodeId) =>
      nodes
        .filter((to) => to !== from)
        .map((to) => [to, linkState(effects, { from, to })] as const);
    this.#links = new Map(nodes.map((from) => [from, new Map(linksOf(from))]));
  }

  /** True if the fault has dropped, delayed or duplicated a message. */
  hasUsed(effect: object): boolean {
    return this.#used.has(effect);
  }

  send(from: string, message: Message): void {
    const { timer, deliver } = this.#options;
    const envelope = { from, message, sentAt: timer.monotonicMs() };
    if (isClient(from) || isClient(message.dest)) deliver(envelope);
    else this.#carry(envelope);
  }

  close(): void {
    for (const { cancel } of this.#due.values()) cancel();
    this.#due.clear();
  }

  #carry(envelope: Envelope): void {
    this.sent += 1;
    if (this.#meets(envelope, 'isCut') || this.#meets(envelope, 'loss')) {
      this.#options.lose(envelope);
      return;
    }
    this.#hold(envelope, this.#delayOf(envelope));
    if (this.#meets(envelope, 'dup')) this.#hold(envelope, this.#delayOf(envelope));
  }

  /** Decides whether this effect hits the message, and records which faults were responsible. */
  #meets(envelope: Envelope, what: 'isCut' | 'delayMs' | 'loss' | 'dup' | 'reorder'): boolean {
    const amount = this.#linkOf(envelope)[what];
    const isCertain = what === 'isCut' || what === 'delayMs';
    if (!(isCertain ? amount : this.#options.random.chance(Number(amount)))) return false;
    const link = { from: nodeId(envelope.from), to: nodeId(envelope.message.dest) };
    for (const effect of this.#unused) if (linkState([effect], link)[what]) this.#used.add(effect);
    this.#unused = this.#unused.filter((effect) => !this.#used.has(effect));
    return true;
  }

  #delayOf(envelope: Envelope): number {
    const { random, latency } = this.#options;
    const { delayMs, jitterMs, windowMs } = this.#linkOf(envelope);
    const share = random.below(2 ** 32) / 2 ** 32;
    const factor = { constant: 1, uniform: 2 * share, exponential: -Math.log(1 - share) };
    const late = this.#meets(envelope, 'reorder') ? random.between(1, windowMs) : 0;
    const slow = (this.#meets(envelope, 'delayMs') ? delayMs : 0) + random.between(0, jitterMs);
    return latency.meanMs * factor[latency.distribution] + slow + late;
  }

  #hold(envelope: Envelope, delayMs: number): void {
    const { timer, deliver } = this.#options;
    if (delayMs === 0) {
      deliver(envelope);
      return;
    }
    const at = Math.max(Math.round(envelope.sentAt + delayMs), this.#deliveredUntil + 1);
    if (!this.#due.has(at)) {
      const cancel = timer.after(Math.ceil(at - envelope.sentAt), () => this.#deliverUntil(at));
      this.#due.set(at, { envelopes: [], cancel });
    }
    this.#due.get(at)?.envelopes.push(envelope);
    this.backlog += envelope.message.line.length;
  }

  /**
   * Delivers everything that is due by `ms`, in order. Late timers may fire in any order, which must not
   * reorder messages.
   */
  #deliverUntil(ms: number): void {
    const { deliver, lose } = this.#options;
    while (this.#deliveredUntil < ms) {
      this.#deliveredUntil += 1;
      for (const envelope of this.#due.get(this.#deliveredUntil)?.envelopes ?? []) {
        this.backlog -= envelope.message.line.length;
        if (this.#meets(envelope, 'isCut')) lose(envelope);
        else deliver(envelope);
      }
      this.#due.delete(this.#deliveredUntil);
    }
  }

  #linkOf({ from, message }: Envelope): LinkState {
    return this.#links.get(from)?.get(message.dest) ?? healthyLink;
  }
}
