// Injects network faults for servers that know nothing of dsys. Every address that a server or a client is
// given belongs to the proxy; the servers listen at other ports (docs/internals/decisions/014).
//
//   node1 ──► address of the link node1 → node2 ──┐
//   node3 ──► peer address of node2 ──────────────┼──► node2
//   client ─► client address of node2 ────────────┘

import { createServer, type Server, type Socket } from 'node:net';
import type { Call, ProxyState, Route } from '../../cluster/processes/proxy-process.ts';
import type { NodeId } from '../../core/model/ids.ts';
import type { LossRule } from '../../foundation/faults/fault.ts';
import type { NetworkEffect } from '../../foundation/faults/kinds.ts';
import { linkState } from '../../foundation/faults/links.ts';
import { isKeyRule, type LossCounter, Losses } from '../../foundation/faults/losses.ts';
import { noRules } from '../../foundation/faults/proxy/connection.ts';
import { type Parties, StreamRules } from '../../foundation/faults/proxy/rules.ts';
import type { StreamContext } from '../../foundation/faults/proxy/stream.ts';
import { type Caller, type Callers, closedTooSoon } from './callers.ts';
import { serveEtcdCalls } from './etcd-calls.ts';
import { type Destination, loopback, Relay, socketOptions } from './tcp-relay.ts';

interface ProxyOptions extends StreamContext {
  /** All nodes, including those without an address. */
  readonly nodes: readonly NodeId[];
  /** Returns a node's service. A node counts as a client of the nodes of other services. */
  readonly serviceOf: (node: NodeId) => string | undefined;
  readonly callers: Pick<Callers, 'find'>;
  readonly counterOf: (rule: LossRule) => LossCounter;
  /** Has the node's server ended? Its addresses then refuse connections. */
  readonly isDown: (node: NodeId) => boolean;
  /** May this client use the node? */
  readonly admits: (node: NodeId, client: Socket) => true | Promise<boolean>;
  /** Called when `state` may have changed. */
  readonly onChange: () => void;
  readonly onError: (error: Error) => void;
}

interface Connection {
  readonly number: number;
  readonly route: Route;
  readonly socket: Socket;
  readonly relay: Relay;
  /** True if the connection goes straight to the server instead of through etcd-calls.ts. */
  readonly isDirect: boolean;
  /** Looked up only when a fault may affect the connection, because that takes milliseconds. */
  caller?: Caller;
  /** The lookup of the caller, while it is in progress. */
  lookup?: Promise<void> | undefined;
}

const connectionsMax = 4096;
/** If a connection ends within this time, its caller had probably closed it before the lookup. */
const earlyEndMsMax = 50;

export class FaultyProxy {
  readonly #options: ProxyOptions;
  readonly #rules: StreamRules;
  readonly #losses: Losses;
  readonly #listeners = new Map<Route, Server>();
  readonly #connections = new Set<Connection>();
  readonly #inspectors = new Map<Route, Server>();
  readonly #calls = new Map<string, Call>();
  readonly #guesses = new Map<Route, ProxyState['guesses'][number]>();
  readonly #lostRoutes = new Set<Route>();
  /**
   * The services whose nodes connect to each other at their client addresses. Tracked only while a fault
   * refuses clients.
   */
  readonly #sharingServices = new Set<string | undefined>();
  #effects: readonly NetworkEffect[] = [];
  #down: readonly NodeId[] = [];
  #inEffect: Promise<void> = Promise.resolve();

  /** The proxy starts to listen only after the first call of `change`. */
  constructor(routes: readonly Route[], options: ProxyOptions) {
    const { random, counterOf, onChange } = options;
    this.#options = options;
    this.#rules = new StreamRules({ random, counterOf, onMatch: onChange });
    this.#losses = new Losses(counterOf);
    for (const route of routes) this.#addListener(route);
  }

  /** Adds a route, or replaces the one with the same port and resets its connections. */
  reroute(route: Route): void {
    for (const [old, server] of this.#listeners) {
      if (old.port !== route.port) continue;
      if (server.listening) server.close();
      this.#listeners.delete(old);
      this.#lostRoutes.delete(old);
      for (const each of this.#connections) if (each.route === old) each.relay.reset();
    }
    this.#addListener(route);
    this.listen();
  }

  #addListener(route: Route): void {
    const server = createServer({ ...socketOptions, pauseOnConnect: true }, async (socket) => {
      const verdict = this.#options.admits(route.to, socket);
      if ((verdict === true || (await verdict)) && this.#listeners.has(route))
        this.#accept(route, socket);
      else socket.destroy();
    });
    server.on('listening', () => this.#lostRoutes.delete(route));
    server.on('error', (error) => {
      if (!this.#lostRoutes.has(route)) this.#options.onError(error);
      if (!server.listening) this.#lostRoutes.add(route);
    });
    this.#listeners.set(route, server);
  }

  get state(): Omit<ProxyState, 'pid'> {
    return {
      down: this.#down,
      lostRoutes: [...this.#lostRoutes],
      calls: [...this.#calls.values()],
      guesses: [...this.#guesses.values()],
      matched: this.#rules.matched,
    };
  }

  /** Resolves when all changes so far hold for the open connections, and `listen` has been called. */
  get inEffect(): Promise<void> {
    return this.#inEffect;
  }

  /** Replaces the active faults. An open connection is unaffected until its caller is known. */
  change(effects: readonly NetworkEffect[]): void {
    this.#effects = effects;
    this.#rules.change(effects);
    this.#losses.change(effects);
    if (effects.length === 0) this.#guesses.clear();
    for (const route of this.#listeners.keys())
      if (this.#hasKeyRule(route) && !this.#inspectors.has(route))
        this.#inspectors.set(
          route,
          serveEtcdCalls(route.to, destinationOf(route), this.#losses).on(
            'error',
            this.#options.onError,
          ),
        );
    const connections = [...this.#connections];
    for (const connection of connections) this.#applyFaults(connection);
    if (!effects.some(isRefusal)) this.#sharingServices.clear();
    // Otherwise a fault refuses clients, so find out who is connected at the client addresses. If other nodes
    // use such an address too, `listen` must keep it open.
    else
      for (const each of connections) if (each.route.from === 'clients') this.#identify(each, null);
    const lookups = connections.flatMap(({ lookup }) => lookup ?? []);
    this.#inEffect = Promise.all([this.#inEffect, ...lookups]).then(() => this.listen());
  }

  /**
   * Closes the ports that must refuse connections, and opens all others, including those that were busy
   * before.
   */
  listen(): void {
    this.#down = this.#options.nodes.filter(this.#options.isDown);
    if (this.#effects.some(isRefusal)) this.#noteSharingServices();
    for (const [route, server] of this.#listeners) {
      const refuses = this.#down.includes(route.to) || this.#refusesAll(route);
      if (refuses) this.#lostRoutes.delete(route);
      if (refuses && server.listening) server.close();
      if (!refuses && !server.listening) server.listen(route.port, loopback);
    }
    this.#options.onChange();
  }

  /**
   * Should the proxy close this port because a fault refuses the node's clients? Not if other nodes connect
   * to the same port. It then stays open, and only the connections of clients are reset.
   */
  #refusesAll({ from, to }: Route): boolean {
    return (
      from === 'clients' &&
      this.#effects.some((effect) => isRefusal(effect) && 'node' in effect && effect.node === to) &&
      !this.#sharingServices.has(this.#options.serviceOf(to))
    );
  }

  #noteSharingServices(): void {
    const { serviceOf } = this.#options;
    for (const { route, caller } of this.#connections) {
      const isOfNode =
        route.from === 'clients' && caller?.kind === 'node' && caller.node !== route.to;
      if (isOfNode && serviceOf(caller.node) === serviceOf(route.to))
        this.#sharingServices.add(serviceOf(route.to));
    }
  }

  #accept(route: Route, socket: Socket): void {
    const { from } = route;
    const forget = (): void => {
      this.#connections.delete(connection);
      if (connection.caller === undefined && connection.lookup === undefined)
        this.#noteCall(route, from);
    };
    const inspector = this.#hasKeyRule(route) ? this.#inspectors.get(route)?.address() : null;
    const isDirect = !(inspector instanceof Object);
    const target = isDirect ? destinationOf(route) : { host: loopback, port: inspector.port };
    const relay = new Relay(socket, target, this.#options, forget);
    const number = this.#rules.nextNumber();
    const connection: Connection = {
      number,
      route,
      socket,
      relay,
      isDirect,
    };
    if (typeof from === 'object') {
      connection.caller = { kind: 'node', ...from };
      this.#noteCall(route, from);
    }
    this.#connections.add(connection);
    if (this.#connections.size > connectionsMax) relay.reset();
    else this.#applyFaults(connection);
  }

  #hasKeyRule({ from, to }: Route): boolean {
    const isHere = (effect: NetworkEffect) =>
      isKeyRule(effect) && (effect.nodes.length === 0 || effect.nodes.includes(to));
    return from === 'clients' && this.#effects.some(isHere);
  }

  #applyFaults(connection: Connection): void {
    const { route, relay, caller } = connection;
    const apply = (known: Caller) =>
      relay.apply(this.#rules.rulesOf(connection, this.#partiesOf(route, known)));
    // A rule for single etcd calls needs to parse HTTP/2, which is only possible from the first byte of a
    // connection. So reset a connection that is already being relayed, and let the client reconnect.
    if (connection.isDirect && this.#hasKeyRule(route)) relay.reset();
    else if (isFinal(caller)) apply(caller);
    else if (!this.#dependsOnCaller(connection)) relay.apply(noRules);
    else {
      const suspects = this.#suspectsOf(connection);
      if (caller !== undefined && suspects.every((node) => caller.nodes.includes(node)))
        apply(caller);
      // At a peer address, identify the caller exactly: one that has closed its socket must not be mistaken
      // for a client.
      else this.#identify(connection, route.from === 'clients' ? suspects : null);
    }
  }

  #dependsOnCaller(connection: Connection): boolean {
    const anyone = { callee: connection.route.to, callers: this.#options.nodes, isClient: true };
    return this.#rules.mayAffect(connection, anyone);
  }

  /** The nodes that the faults may treat differently from a client. */
  #suspectsOf(connection: Connection): readonly NodeId[] {
    const { nodes } = this.#options;
    const affects = (caller: Caller) =>
      this.#rules.mayAffect(connection, this.#partiesOf(connection.route, caller));
    return affects({ kind: 'client' })
      ? nodes
      : nodes.filter((node) => affects({ kind: 'node', node }));
  }

  #partiesOf({ from, to: callee }: Route, caller: Caller): Parties {
    const { nodes, serviceOf } = this.#options;
    if (caller.kind === 'node')
      return {
        callee,
        callers: [caller.node],
        isClient: serviceOf(caller.node) !== serviceOf(callee),
      };
    // An unknown caller at a peer address may be any node, so treat it as all of them to keep a split
    // effective.
    const isPeer = caller.kind === 'unknown' && from === 'peers';
    return { callee, callers: isPeer ? nodes : [], isClient: !isPeer };
  }

  #identify(connection: Connection, suspects: readonly NodeId[] | null): void {
    if (isFinal(connection.caller)) return;
    const { route, socket } = connection;
    connection.lookup ??= this.#options.callers.find(socket, suspects).then((caller) => {
      connection.caller = caller;
      connection.lookup = undefined;
      this.#noteCall(
        route,
        caller.kind === 'node'
          ? { node: caller.node }
          : caller.kind === 'client'
            ? 'clients'
            : route.from,
      );
      if (caller.kind === 'unknown') this.#watchUnknown(connection, caller.reason);
      if (caller.kind === 'none-of') this.#watchEarlyEnd(connection);
      if (this.#connections.has(connection)) this.#applyFaults(connection);
      // Wait for any new lookup, because the faults may have changed meanwhile and involve other nodes.
      return connection.lookup;
    });
  }

  #noteCall({ to, target }: Route, from: Call['from']): void {
    const key = `${typeof from === 'object' ? `node ${from.node}` : from} ${to} ${target}`;
    if (this.#calls.has(key)) return;
    this.#calls.set(key, { from, to, target });
    this.#options.onChange();
  }

  /**
   * Records that the proxy had to guess the caller of a connection. It usually waits for data first, because
   * a wrong guess is harmless for a connection without data, such as a port check.
   */
  #watchUnknown(connection: Connection, reason: string): void {
    const { route, socket } = connection;
    const breaks = (from: NodeId) =>
      from !== route.to && linkState(this.#effects, { from, to: route.to }).isBroken;
    const isBroken = route.from === 'peers' && this.#options.nodes.some(breaks);
    if (isBroken && !socket.readableEnded) this.#noteGuess(connection, reason);
    else socket.on('data', () => this.#noteGuess(connection, reason));
  }

  /**
   * Notes that the caller's identity is only a guess if the connection ends right after the lookup. The
   * caller may have closed its socket before the lookup, and a node would then be mistaken for a client.
   */
  #watchEarlyEnd(connection: Connection): void {
    const { socket } = connection;
    const { clock } = this.#options;
    if (socket.bytesWritten > 0) return;
    const untilMs = clock.monotonicMs() + earlyEndMsMax;
    socket.once('end', () => {
      const isEarly = socket.bytesWritten === 0 && clock.monotonicMs() < untilMs;
      if (isEarly && socket.bytesRead > 0) this.#noteGuess(connection, closedTooSoon);
    });
  }

  #noteGuess(connection: Connection, reason: string): void {
    const { route } = connection;
    if (this.#guesses.has(route) || !this.#dependsOnCaller(connection)) return;
    this.#guesses.set(route, { to: route.to, asClient: route.from === 'clients', reason });
    this.#options.onChange();
  }
}

function destinationOf({ host = loopback, target: port, socket }: Route): Destination {
  return { host, port, socket };
}

/** Is the caller known well enough that another lookup would add nothing? */
function isFinal(caller: Caller | undefined): caller is Exclude<Caller, { kind: 'none-of' }> {
  return caller !== undefined && caller.kind !== 'none-of';
}

/** Does this effect refuse all clients of a node? */
function isRefusal(effect: NetworkEffect): boolean {
  return effect.kind === 'clients' && effect.how === 'refuse' && effect.stream === undefined;
}
