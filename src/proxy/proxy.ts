// Plays network faults for servers that know nothing of dsys. Every address that a server or a client is
// given belongs to the proxy; the servers listen at other ports (docs/decisions/014).
//
//   node1 ──► address of the link node1 → node2 ──┐
//   node3 ──► peer address of node2 ──────────────┼──► node2
//   client ─► client address of node2 ────────────┘

import { createServer, type Server, type Socket } from 'node:net';
import type { Route } from '../cluster/proxy-process.ts';
import type { NodeId } from '../core/model/ids.ts';
import type { NetworkEffect } from '../faults/fault.ts';
import { type LinkState, linkState, undisturbed } from '../faults/links.ts';
import type { Losses } from '../faults/losses.ts';
import type { Callers } from './callers.ts';
import { serveEtcdCalls } from './etcd-calls.ts';
import { loopback, Relay, type Surroundings, socketOptions, type Treatments } from './relay.ts';

interface ProxyOptions extends Surroundings {
  readonly callers: Callers;
  readonly losses: Losses;
  readonly onError: (error: Error) => void;
}

interface Connection {
  readonly route: Route;
  readonly socket: Socket;
  readonly relay: Relay;
  /** It leads to the server, and not to etcd-calls.ts. */
  readonly isDirect: boolean;
  /** Looked up when the first fault begins, because that takes milliseconds. */
  caller?: NodeId | null;
}

const connectionsMax = 4096;
const untreated: Treatments = { forth: undisturbed, back: undisturbed };

export class FaultyProxy {
  readonly #options: ProxyOptions;
  readonly #nodes: readonly NodeId[];
  readonly #listeners = new Map<Route, Server>();
  readonly #connections = new Set<Connection>();
  readonly #inspectors = new Map<Route, Server>();
  #effects: readonly NetworkEffect[] = [];

  /** Begins to listen at the first call of `change`. */
  constructor(routes: readonly Route[], options: ProxyOptions) {
    this.#options = options;
    this.#nodes = [...new Set(routes.map(({ to }) => to))];
    for (const route of routes) {
      const server = createServer(socketOptions, (socket) => this.#accept(route, socket));
      this.#listeners.set(route, server.on('error', options.onError));
    }
  }

  /** In effect when the current turn of the event loop has ended. */
  change(effects: readonly NetworkEffect[]): void {
    this.#effects = effects;
    const { losses, onError } = this.#options;
    losses.change(effects);
    for (const route of this.#listeners.keys())
      if (this.#hasRule(route) && !this.#inspectors.has(route))
        this.#inspectors.set(
          route,
          serveEtcdCalls(route.to, route.target, losses).on('error', onError),
        );
    this.listen();
    for (const connection of this.#connections) this.#treat(connection);
  }

  /** Opens every port that should be open, also one that could not be opened before. */
  listen(): void {
    for (const [{ from, to, port }, server] of this.#listeners) {
      const refuses = from === 'clients' && this.#ofClients(to).forth.isBroken;
      if (refuses && server.listening) server.close();
      if (!refuses && !server.listening) server.listen(port, loopback);
    }
  }

  #accept(route: Route, socket: Socket): void {
    const forget = (): void => void this.#connections.delete(connection);
    const inspector = this.#hasRule(route) ? this.#inspectors.get(route)?.address() : null;
    const port = inspector instanceof Object ? inspector.port : route.target;
    const relay = new Relay(socket, port, this.#options, forget);
    const connection: Connection = { route, socket, relay, isDirect: port === route.target };
    this.#connections.add(connection);
    if (this.#connections.size > connectionsMax) relay.reset();
    else this.#treat(connection);
  }

  #hasRule({ from, to }: Route): boolean {
    const isHere = (effect: NetworkEffect) =>
      effect.kind === 'lose' && (effect.nodes.length === 0 || effect.nodes.includes(to));
    return from === 'clients' && this.#effects.some(isHere);
  }

  #treat(connection: Connection): void {
    // HTTP/2 can only be understood from its first byte on, so the client must connect again.
    if (connection.isDirect && this.#hasRule(connection.route)) connection.relay.reset();
    else
      connection.relay.treat(
        this.#effects.length === 0 ? untreated : this.#treatmentsOf(connection),
      );
  }

  #treatmentsOf(connection: Connection): Treatments {
    const { from, to } = connection.route;
    if (typeof from === 'object') return this.#ofLinks([from.node], to);
    if (connection.caller === undefined)
      connection.caller = this.#options.callers.find(connection.socket);
    if (connection.caller !== null) return this.#ofLinks([connection.caller], to);
    // An unknown peer may be any node. A cut must hold in any case.
    return from === 'peers' ? this.#ofLinks(this.#nodes, to) : this.#ofClients(to);
  }

  #ofLinks(callers: readonly NodeId[], callee: NodeId): Treatments {
    const others = callers.filter((node) => node !== callee);
    return {
      forth: worstOf(others.map((from) => linkState(this.#effects, { from, to: callee }))),
      back: worstOf(others.map((to) => linkState(this.#effects, { from: callee, to }))),
    };
  }

  #ofClients(node: NodeId): Treatments {
    const fault = this.#effects.find((effect) => effect.kind === 'clients' && effect.node === node);
    if (fault?.kind !== 'clients') return untreated;
    const { how, delayMs } = fault;
    const requests = {
      refuse: { isBroken: true },
      reset: { loss: 1 },
      ignore: { discards: true },
      slow: { delayMs },
      lose: {},
      readonly: {},
    }[how];
    return {
      forth: { ...undisturbed, ...requests },
      back: { ...undisturbed, discards: how === 'lose' },
    };
  }
}

function worstOf(links: readonly LinkState[]): LinkState {
  const isDisturbed = (link: LinkState): boolean => link !== undisturbed;
  return links.find(({ isCut }) => isCut) ?? links.find(isDisturbed) ?? undisturbed;
}
