// Identifies who opened a connection by listing the system's sockets. That takes milliseconds, so it
// happens in another thread (lookup-thread.ts), and one listing serves all waiting connections.

import type { Socket } from 'node:net';
import type { PortPair, SocketListing } from '../../cluster/ports/port-occupant.ts';
import type { NodeId } from '../../core/model/ids.ts';

export type Caller =
  | { readonly kind: 'node'; readonly node: NodeId }
  /** A process outside all nodes. */
  | { readonly kind: 'client' }
  /** The caller is none of these nodes, unless it closed the connection before the lookup. */
  | { readonly kind: 'none-of'; readonly nodes: readonly NodeId[] }
  | { readonly kind: 'unknown'; readonly reason: string };

/** The nodes that need to be ruled out as the caller, or null if the caller must be identified exactly. */
type Suspects = readonly NodeId[] | null;

export interface SocketQuery {
  readonly wanted: readonly PortPair[];
  readonly suspects: Suspects;
}

/** Lists the wanted sockets that exist; null: none of the suspects has one of them. Never rejects. */
export type SocketLookup = (query: SocketQuery) => Promise<SocketListing<NodeId> | null>;

interface Question {
  readonly ends: PortPair;
  readonly suspects: Suspects;
  readonly resolve: (caller: Caller) => void;
  tries: number;
}

/** How often to look for a socket. A listing can skip one if others are closed at the same time. */
const triesMax = 2;
export const closedTooSoon = 'the caller closed it too soon';

export class Callers {
  readonly #lookUp: SocketLookup;
  readonly #waiting: Question[] = [];
  #isBusy = false;

  constructor(lookUp: SocketLookup) {
    this.#lookUp = lookUp;
  }

  /**
   * Uses only listings that begin after this call: an earlier one may lack the owner of the socket. With
   * `suspects`, it is enough to know that the caller is none of them, which is often much cheaper.
   */
  find(
    socket: Pick<Socket, 'remotePort' | 'localPort'>,
    suspects: Suspects = null,
  ): Promise<Caller> {
    // The ports from the caller's side. A socket that was reset has no ports, and matches nothing.
    const ends: PortPair = `${socket.remotePort ?? -1}>${socket.localPort ?? -1}`;
    return new Promise((resolve) => {
      this.#waiting.push({ ends, suspects, resolve, tries: 0 });
      if (this.#isBusy) return;
      this.#isBusy = true;
      queueMicrotask(() => void this.#answerAll());
    });
  }

  async #answerAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const questions = this.#waiting.splice(0);
      const nodes = [...new Set(questions.flatMap(({ suspects }) => suspects ?? []))];
      const listing = await this.#lookUp({
        wanted: questions.map(({ ends }) => ends),
        suspects: questions.some(({ suspects }) => suspects === null) ? null : nodes,
      });
      if (listing !== null) this.#answer(questions, listing);
      else for (const { resolve } of questions) resolve({ kind: 'none-of', nodes });
    }
    this.#isBusy = false;
  }

  #answer(questions: readonly Question[], listing: SocketListing<NodeId>): void {
    const callers = callersIn(listing);
    // If the listing failed completely, do not retry it, because each failure can take seconds.
    const hasFailed = listing.problem !== null && listing.sockets.length === 0;
    for (const question of questions) {
      const caller = callers.get(question.ends);
      if (caller === undefined && !hasFailed && ++question.tries < triesMax)
        this.#waiting.push({ ...question, suspects: null });
      else
        question.resolve(caller ?? { kind: 'unknown', reason: listing.problem ?? closedTooSoon });
    }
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
