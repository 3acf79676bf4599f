// Tells who has opened a connection, by asking the system. That takes milliseconds, so one listing
// serves all connections that existed at that time, including those that wait to be accepted.

import type { Socket } from 'node:net';
import type { Ends, SocketListing } from '../cluster/port-occupant.ts';
import type { NodeId } from '../core/model/ids.ts';
import { monotonicMs } from '../real-time.ts';

export type Caller =
  | { readonly kind: 'node'; readonly node: NodeId }
  /** A process outside all nodes. */
  | { readonly kind: 'client' }
  | { readonly kind: 'unknown'; readonly reason: string };

/** Later, the same ports may belong to another connection. */
const ageMsMax = 500;
/** The system can skip a socket if others are closed while it lists them. */
const triesMax = 2;
const closed = 'the caller closed it too soon';

export class Callers {
  readonly #list: () => SocketListing<NodeId>;
  /** null: it has no owner, but a node may have opened it while the listing was made. */
  #known = new Map<Ends, Caller | null>();
  #problem: string | null = null;
  #listedAtMs = Number.NEGATIVE_INFINITY;

  constructor(list: () => SocketListing<NodeId>) {
    this.#list = list;
  }

  /** Called once for an accepted socket. */
  find({ remotePort, localPort }: Pick<Socket, 'remotePort' | 'localPort'>): Caller {
    if (remotePort === undefined || localPort === undefined)
      return { kind: 'unknown', reason: closed };
    const ends: Ends = `${remotePort}>${localPort}`;
    if (monotonicMs() - this.#listedAtMs > ageMsMax) {
      this.#known.clear();
      this.#problem = null;
    }
    for (let tries = 0; tries < triesMax && !this.#known.get(ends) && !this.#hasFailed; tries++)
      this.#refresh(ends);
    const caller = this.#known.get(ends) ?? { kind: 'unknown', reason: this.#problem ?? closed };
    this.#known.delete(ends);
    return caller;
  }

  /** A listing that fails can take seconds, so it is not repeated at once. */
  get #hasFailed(): boolean {
    return this.#problem !== null && this.#known.size === 0;
  }

  /** A socket without an owner is a client's only if it existed before the listing began. */
  #refresh(accepted: Ends): void {
    const { sockets, problem } = this.#list();
    const known = new Map<Ends, Caller | null>();
    const outsider: Caller =
      problem === null ? { kind: 'client' } : { kind: 'unknown', reason: problem };
    for (const { local, remote, owner } of sockets) {
      const ends: Ends = `${local}>${remote}`;
      if (owner !== null) known.set(ends, { kind: 'node', node: owner });
      else if (!known.has(ends))
        known.set(ends, ends === accepted || this.#known.has(ends) ? outsider : null);
    }
    this.#known = known;
    this.#problem = problem;
    this.#listedAtMs = monotonicMs();
  }
}
