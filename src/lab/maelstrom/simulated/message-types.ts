// Finds injection points in the messages of a program whose protocol dsys does not know. When a node begins
// to send a type of message that it has not sent for a while, it has probably just become a candidate or a
// leader.

import { DefaultMap } from '../../../simulation/cluster/observers/observers.ts';

/** For each type of message, how much it looks like the mark of a role. */
export type MessageWeights = Readonly<Record<string, number>>;

/** A node that has not sent a type of message for so long has given up the role. */
const silenceMs = 200;

export class MessageTypes {
  readonly #types = new DefaultMap(() => ({ count: 0, sentAt: new Map<string, number>() }));

  /** What few nodes send, and send often, is the mark of a role. */
  get weights(): MessageWeights {
    const weights = [...this.#types].map(([type, { count, sentAt }]) => [
      type,
      Math.ceil(Math.sqrt(count) / sentAt.size ** 2),
    ]);
    return Object.fromEntries(weights);
  }

  /** Returns true if the node has not sent this type for a while. */
  add(node: string, type: string, nowMs: number): boolean {
    const known = this.#types.get(type);
    const isNew = nowMs - (known.sentAt.get(node) ?? -silenceMs) >= silenceMs;
    known.count += 1;
    known.sentAt.set(node, nowMs);
    return isNew;
  }
}
