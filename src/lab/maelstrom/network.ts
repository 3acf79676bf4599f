// The network between programs. It delays messages, and plays the faults of the links between nodes. Clients
// reach nodes at once, because a delay there only hides mistakes. Services are as far away as other
// nodes, but no fault cuts them off.

import { type NodeId, nodeId } from '../../core/model/ids.ts';
import type { Random } from '../../core/model/random.ts';
import type { NetworkEffect } from '../../database/faults/fault.ts';
import type { Timer } from '../../database/faults/faulty-transport.ts';
import { type LinkState, linkState, undisturbed } from '../../database/faults/links.ts';
import { isClient, type Message } from './protocol.ts';

export const distributions = ['constant', 'uniform', 'exponential'] as const;

export interface Latency {
  readonly meanMs: number;
  readonly distribution: (typeof distributions)[number];
}

export interface Parcel {
  /** Who has really sent it. A node that passes a request on may keep the client as its `src`. */
  readonly from: string;
  readonly message: Message;
  readonly sentAt: number;
}

interface SwitchboardOptions {
  readonly nodes: readonly NodeId[];
  readonly latency: Latency;
  readonly timer: Timer;
  readonly random: Random;
  readonly deliver: (parcel: Parcel) => void;
  readonly lose: (parcel: Parcel) => void;
}

export class Switchboard {
  /** Messages that no client has sent or received, including lost ones. */
  sent = 0;
  /** The length of all lines that are on their way. */
  backlog = 0;
  readonly #options: SwitchboardOptions;
  /** By the millisecond at which they arrive. */
  readonly #due = new Map<number, { readonly parcels: Parcel[]; readonly cancel: () => void }>();
  #links = new Map<string, ReadonlyMap<string, LinkState>>();
  #deliveredUntil = 0;
  /** The active faults that have not changed a message yet. */
  #unused: readonly NetworkEffect[] = [];
  readonly #used = new WeakSet<object>();

  constructor(options: SwitchboardOptions) {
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
    const parcel = { from, message, sentAt: timer.monotonicMs() };
    if (isClient(from) || isClient(message.dest)) deliver(parcel);
    else this.#carry(parcel);
  }

  close(): void {
    for (const { cancel } of this.#due.values()) cancel();
    this.#due.clear();
  }

  #carry(parcel: Parcel): void {
    this.sent += 1;
    if (this.#meets(parcel, 'isCut') || this.#meets(parcel, 'loss')) {
      this.#options.lose(parcel);
      return;
    }
    this.#hold(parcel, this.#delayOf(parcel));
    if (this.#meets(parcel, 'dup')) this.#hold(parcel, this.#delayOf(parcel));
  }

  /** Decides whether this happens to the message, and notes the faults that cause it. */
  #meets(parcel: Parcel, what: 'isCut' | 'delayMs' | 'loss' | 'dup' | 'reorder'): boolean {
    const amount = this.#linkOf(parcel)[what];
    const isCertain = what === 'isCut' || what === 'delayMs';
    if (!(isCertain ? amount : this.#options.random.chance(Number(amount)))) return false;
    const link = { from: nodeId(parcel.from), to: nodeId(parcel.message.dest) };
    for (const effect of this.#unused) if (linkState([effect], link)[what]) this.#used.add(effect);
    this.#unused = this.#unused.filter((effect) => !this.#used.has(effect));
    return true;
  }

  #delayOf(parcel: Parcel): number {
    const { random, latency } = this.#options;
    const { delayMs, jitterMs, windowMs } = this.#linkOf(parcel);
    const share = random.below(2 ** 32) / 2 ** 32;
    const factor = { constant: 1, uniform: 2 * share, exponential: -Math.log(1 - share) };
    const late = this.#meets(parcel, 'reorder') ? random.between(1, windowMs) : 0;
    const slow = (this.#meets(parcel, 'delayMs') ? delayMs : 0) + random.between(0, jitterMs);
    return latency.meanMs * factor[latency.distribution] + slow + late;
  }

  #hold(parcel: Parcel, delayMs: number): void {
    const { timer, deliver } = this.#options;
    if (delayMs === 0) {
      deliver(parcel);
      return;
    }
    const at = Math.max(Math.round(parcel.sentAt + delayMs), this.#deliveredUntil + 1);
    if (!this.#due.has(at)) {
      const cancel = timer.after(Math.ceil(at - parcel.sentAt), () => this.#deliverUntil(at));
      this.#due.set(at, { parcels: [], cancel });
    }
    this.#due.get(at)?.parcels.push(parcel);
    this.backlog += parcel.message.line.length;
  }

  /** Timers that are late may fire in any order, but messages with the same delay must keep theirs. */
  #deliverUntil(ms: number): void {
    const { deliver, lose } = this.#options;
    while (this.#deliveredUntil < ms) {
      this.#deliveredUntil += 1;
      for (const parcel of this.#due.get(this.#deliveredUntil)?.parcels ?? []) {
        this.backlog -= parcel.message.line.length;
        if (this.#meets(parcel, 'isCut')) lose(parcel);
        else deliver(parcel);
      }
      this.#due.delete(this.#deliveredUntil);
    }
  }

  #linkOf({ from, message }: Parcel): LinkState {
    return this.#links.get(from)?.get(message.dest) ?? undisturbed;
  }
}
