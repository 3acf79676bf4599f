// Tells who has opened a connection, by asking the system. That takes milliseconds, so one listing
// serves all connections that were accepted before it.

import type { Socket } from 'node:net';
import type { NodeId } from '../../core/model/ids.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import type { PortPair, SocketListing } from '../cluster/ports/port-occupant.ts';

export type Caller =
  | { readonly kind: 'node'; readonly node: NodeId }
  /** A process outside all nodes. */
  | { readonly kind: 'client' }
  | { readonly kind: 'unknown'; readonly reason: string };

type Accepted = Pick<Socket, 'remotePort' | 'localPort'>;

/** Later, the same ports may belong to another connection. */
const ageMsMax = 500;
/** The system can skip a socket if others are closed while it lists them. */
const triesMax = 2;
const closed = 'the caller closed it too soon';

export class Callers {
  readonly #list: () => SocketListing<NodeId>;
  #known = new Map<PortPair, Caller>();
  #problem: string | null = null;
  #listedAtMs = Number.NEGATIVE_INFINITY;

  constructor(list: () => SocketListing<NodeId>) {
    this.#list = list;
  }

  /** Called once for an accepted socket. `others` were accepted too, and may be asked for next. */
  find(socket: Accepted, others: () => readonly Accepted[]): Caller {
    const ends = endsOf(socket);
    if (monotonicMs() - this.#listedAtMs > ageMsMax) {
      this.#known.clear();
      this.#problem = null;
    }
    for (let tries = 0; tries < triesMax && !this.#known.has(ends) && !this.#hasFailed; tries++)
      this.#refresh(new Set([ends, ...others().map(endsOf)]));
    const caller = this.#known.get(ends) ?? { kind: 'unknown', reason: this.#problem ?? closed };
    this.#known.delete(ends);
    return caller;
  }

  /** A listing that fails can take seconds, so it is not repeated at once. */
  get #hasFailed(): boolean {
    return this.#problem !== null && this.#known.size === 0;
  }

  /** Other sockets without an owner prove nothing: a node may have opened them during the listing. */
  #refresh(accepted: ReadonlySet<PortPair>): void {
    const { sockets, problem } = this.#list();
    const known = new Map<PortPair, Caller>();
    const outsider: Caller =
      problem === null ? { kind: 'client' } : { kind: 'unknown', reason: problem };
    for (const { local, remote, owner } of sockets) {
      const ends: PortPair = `${local}>${remote}`;
      if (owner !== null) known.set(ends, { kind: 'node', node: owner });
      else if (accepted.has(ends) && !known.has(ends)) known.set(ends, outsider);
    }
    this.#known = known;
    this.#problem = problem;
    this.#listedAtMs = monotonicMs();
  }
}

/** As the caller sees them. A socket that was reset has no ports, and matches nothing. */
function endsOf({ remotePort = -1, localPort = -1 }: Accepted): PortPair {
  return `${remotePort}>${localPort}`;
}
