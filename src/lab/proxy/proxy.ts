// Plays network faults for servers that know nothing of dsys. Every address that a server or a client is
// given belongs to the proxy; the servers listen at other ports (docs/internals/decisions/014).
//
//   node1 ──► address of the link node1 → node2 ──┐
//   node3 ──► peer address of node2 ──────────────┼──► node2
//   client ─► client address of node2 ────────────┘

import { createServer, type Server, type Socket } from 'node:net';
import type { NodeId } from '../../core/model/ids.ts';
import type { NetworkEffect } from '../../database/faults/fault.ts';
import { healthyLink, type LinkState, linkState } from '../../database/faults/links.ts';
import type { Losses } from '../../database/faults/losses.ts';
import type { Call, ProxyState, Route } from '../cluster/processes/proxy-process.ts';
import type { Caller, Callers } from './callers.ts';
import { serveEtcdCalls } from './etcd-calls.ts';
import {
  type ConnectionFaults,
  loopback,
  Relay,
  type RelayContext,
  socketOptions,
} from './tcp-relay.ts';

interface ProxyOptions extends RelayContext {
  readonly callers: Callers;
  readonly losses: Losses;
  /** The addresses of such a node refuse connections. */
  readonly isDown: (node: NodeId) => boolean;
  /** Called when `state` may have changed. */
  readonly onChange: () => void;
  readonly onError: (error: Error) => void;
}

interface Connection {
  readonly route: Route;
  readonly socket: Socket;
  readonly relay: Relay;
  /** It leads to the server, and not to etcd-calls.ts. */
  readonly isDirect: boolean;
  /** Looked up when the first fault begins, because that takes milliseconds. */
  caller?: Caller;
}

const connectionsMax = 4096;
/** Connections that wait for one lookup. */
const batchMax = 256;
const untreated: ConnectionFaults = { forth: healthyLink, back: healthyLink };

export class FaultyProxy {
  readonly #options: ProxyOptions;
  readonly #nodes: readonly NodeId[];
  readonly #listeners = new Map<Route, Server>();
  readonly #connections = new Set<Connection>();
  readonly #inspectors = new Map<Route, Server>();
  readonly #batch: Connection[] = [];
  readonly #calls = new Map<string, Call>();
  readonly #guesses = new Map<Route, ProxyState['guesses'][number]>();
  readonly #lostRoutes = new Set<Route>();
  #effects: readonly NetworkEffect[] = [];
  #down: readonly NodeId[] = [];

  /** Begins to listen at the first call of `change`. */
  constructor(routes: readonly Route[], options: ProxyOptions) {
    this.#options = options;
    this.#nodes = [...new Set(routes.map(({ to }) => to))];
    for (const route of routes) {
      const server = createServer({ ...socketOptions, pauseOnConnect: true }, (socket) =>
        this.#accept(route, socket),
      );
      server.on('listening', () => this.#lostRoutes.delete(route));
      server.on('error', (error) => {
        if (!this.#lostRoutes.has(route)) options.onError(error);
        if (!server.listening) this.#lostRoutes.add(route);
      });
      this.#listeners.set(route, server);
    }
  }

  get state(): Omit<ProxyState, 'pid'> {
    return {
      down: this.#down,
      lostRoutes: [...this.#lostRoutes],
      calls: [...this.#calls.values()],
      guesses: [...this.#guesses.values()],
    };
  }

  /** In effect when the current turn of the event loop has ended. */
  change(effects: readonly NetworkEffect[]): void {
    this.#effects = effects;
    const { losses, onError } = this.#options;
    losses.change(effects);
    if (effects.length === 0) this.#guesses.clear();
    for (const route of this.#listeners.keys())
      if (this.#hasRule(route) && !this.#inspectors.has(route))
        this.#inspectors.set(
          route,
          serveEtcdCalls(route.to, route.target, losses).on('error', onError),
        );
    this.listen();
    for (const connection of this.#connections) this.#treat(connection);
  }

  /** Closes the ports that must refuse, and opens the others, also those that were in use before. */
  listen(): void {
    this.#down = this.#nodes.filter(this.#options.isDown);
    for (const [route, server] of this.#listeners) {
      const { from, to, port } = route;
      const refuses =
        this.#down.includes(to) || (from === 'clients' && this.#ofClients(to).forth.isBroken);
      if (refuses) this.#lostRoutes.delete(route);
      if (refuses && server.listening) server.close();
      if (!refuses && !server.listening) server.listen(port, loopback);
    }
    this.#options.onChange();
  }

  #accept(route: Route, socket: Socket): void {
    const forget = (): void => {
      if (this.#connections.delete(connection) && connection.caller === undefined)
        this.#noteCall(route, route.from);
    };
    const inspector = this.#hasRule(route) ? this.#inspectors.get(route)?.address() : null;
    const port = inspector instanceof Object ? inspector.port : route.target;
    const relay = new Relay(socket, port, this.#options, forget);
    const connection: Connection = { route, socket, relay, isDirect: port === route.target };
    this.#connections.add(connection);
    if (this.#connections.size > connectionsMax) relay.reset();
    else if (this.#effects.length === 0 || typeof route.from === 'object') this.#treat(connection);
    else if (this.#batch.push(connection) === 1) setImmediate(() => this.#treatBatch(0));
  }

  /** Each turn of the event loop accepts one connection. One lookup serves all that are waiting. */
  #treatBatch(formerSize: number): void {
    const size = this.#batch.length;
    if (size > formerSize && size < batchMax) setImmediate(() => this.#treatBatch(size));
    else
      for (const connection of this.#batch.splice(0))
        if (this.#connections.has(connection)) this.#treat(connection);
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
        this.#effects.length === 0 ? untreated : this.#connectionFaultsOf(connection),
      );
  }

  #connectionFaultsOf(connection: Connection): ConnectionFaults {
    const { from, to } = connection.route;
    connection.caller ??= this.#identify(connection);
    const { caller } = connection;
    if (caller.kind === 'node') return this.#ofLinks([caller.node], to);
    // An unknown caller at a peer address may be any node. A cut must hold in any case.
    const isPeer = caller.kind === 'unknown' && from === 'peers';
    return isPeer ? this.#ofLinks(this.#nodes, to) : this.#ofClients(to);
  }

  #identify({ route, socket }: Connection): Caller {
    const { from } = route;
    const unidentified = () =>
      [...this.#connections].flatMap((each) => (each.caller === undefined ? [each.socket] : []));
    const caller: Caller =
      typeof from === 'object'
        ? { kind: 'node', ...from }
        : this.#options.callers.find(socket, unidentified);
    if (caller.kind !== 'unknown')
      this.#noteCall(route, caller.kind === 'node' ? { node: caller.node } : 'clients');
    else {
      this.#noteCall(route, from);
      // A wrong guess does no harm to a connection that carries nothing, such as a port check.
      const note = () => this.#noteGuess(route, caller.reason);
      const isBroken = from === 'peers' && this.#ofLinks(this.#nodes, route.to).forth.isBroken;
      if (isBroken && !socket.readableEnded) note();
      else socket.on('data', note);
    }
    return caller;
  }

  #noteCall({ to, target }: Route, from: Call['from']): void {
    const call = { from, to, target };
    const key = JSON.stringify(call);
    if (this.#calls.has(key)) return;
    this.#calls.set(key, call);
    this.#options.onChange();
  }

  /** Only while the faults make a difference between the possible callers. */
  #noteGuess(route: Route, reason: string): void {
    const { to, from } = route;
    const { forth, back } = this.#ofLinks(this.#nodes, to);
    const matters =
      forth !== healthyLink || back !== healthyLink || this.#ofClients(to) !== untreated;
    if (!matters || this.#guesses.has(route)) return;
    this.#guesses.set(route, { to, asClient: from === 'clients', reason });
    this.#options.onChange();
  }

  #ofLinks(callers: readonly NodeId[], callee: NodeId): ConnectionFaults {
    const others = callers.filter((node) => node !== callee);
    return {
      forth: worstOf(others.map((from) => linkState(this.#effects, { from, to: callee }))),
      back: worstOf(others.map((to) => linkState(this.#effects, { from: callee, to }))),
    };
  }

  #ofClients(node: NodeId): ConnectionFaults {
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
      forth: { ...healthyLink, ...requests },
      back: { ...healthyLink, discards: how === 'lose' },
    };
  }
}

function worstOf(links: readonly LinkState[]): LinkState {
  const isDisturbed = (link: LinkState): boolean => link !== healthyLink;
  return links.find(({ isCut }) => isCut) ?? links.find(isDisturbed) ?? healthyLink;
}
