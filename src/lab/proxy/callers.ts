// Tells who has opened a connection, by asking the system. That takes milliseconds, so it happens in another
// thread (lookup-thread.ts), and one listing serves all connections that are waiting.

import type { Socket } from 'node:net';
import type { NodeId } from '../../core/model/ids.ts';
import type { PortPair, SocketListing } from '../cluster/ports/port-occupant.ts';

export type Caller =
  | { readonly kind: 'node'; readonly node: NodeId }
  /** A process outside all nodes. */
  | { readonly kind: 'client' }
  | { readonly kind: 'unknown'; readonly reason: string };

/** Lists at least these sockets, as far as they exist. Never rejects. */
export type SocketLookup = (wanted: readonly PortPair[]) => Promise<SocketListing<NodeId>>;

interface Question {
  readonly ends: PortPair;
  readonly resolve: (caller: Caller) => void;
  tries: number;
}

/** The system can skip a socket if others are closed while it lists them. */
const triesMax = 2;
const closed = 'the caller closed it too soon';

export class Callers {
  readonly #lookUp: SocketLookup;
  readonly #waiting: Question[] = [];
  #isBusy = false;

  constructor(lookUp: SocketLookup) {
    this.#lookUp = lookUp;
  }

  /** Uses only listings that begin after this call: an earlier one may lack the owner of the socket. */
  find({
    remotePort = -1,
    localPort = -1,
  }: Pick<Socket, 'remotePort' | 'localPort'>): Promise<Caller> {
    return new Promise((resolve) => {
      // As the caller sees them. A socket that was reset has no ports, and matches nothing.
      this.#waiting.push({ ends: `${remotePort}>${localPort}`, resolve, tries: 0 });
      if (this.#isBusy) return;
      this.#isBusy = true;
      queueMicrotask(() => void this.#answerAll());
    });
  }

  async #answerAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const questions = this.#waiting.splice(0);
      const listing = await this.#lookUp(questions.map(({ ends }) => ends));
      const callers = callersIn(listing);
      // A listing that fails can take seconds, so it is not repeated.
      const hasFailed = listing.problem !== null && listing.sockets.length === 0;
      for (const question of questions) {
        const caller = callers.get(question.ends);
        if (caller === undefined && !hasFailed && ++question.tries < triesMax)
          this.#waiting.push(question);
        else question.resolve(caller ?? { kind: 'unknown', reason: listing.problem ?? closed });
      }
    }
    this.#isBusy = false;
  }
}

function callersIn({ sockets, problem }: SocketListing<NodeId>): ReadonlyMap<PortPair, Caller> {
  const callers = new Map<PortPair, Caller>();
  const outsider: Caller =
    problem === null ? { kind: 'client' } : { kind: 'unknown', reason: problem };
  for (const { local, remote, owner } of sockets) {
    const ends: PortPair = `${local}>${remote}`;
    if (owner !== null) callers.set(ends, { kind: 'node', node: owner });
    else if (!callers.has(ends)) callers.set(ends, outsider);
  }
  return callers;
}
