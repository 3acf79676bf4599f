// The TCP network between the programs of one run. It simulates byte streams, not packets, with the stream
// faults of the live proxy, so a receiver always gets a prefix of what was sent. Node's own `net`, `http` and
// `fetch` run on top of it; modules/ replaces only the parts that would call the operating system.
//
//   net.Socket ─► SocketHandle ─► ConnectionEnd ─► Connection ─► ConnectionEnd ─► SocketHandle ─► net.Socket
//   (Node.js)     (as libuv)      (as the kernel)  (faults)

import { pick, type Random } from '../../core/model/random.ts';
import type { StreamRule } from '../../foundation/faults/proxy/stream.ts';
import type { Scheduler } from '../guest/scheduler.ts';
import { type Address, isLoopback } from './address.ts';
import { Connection } from './connection.ts';
import type { ConnectionEnd } from './connection-end.ts';
import { Host } from './host.ts';
import type { NetworkObserver } from './observer.ts';
import type { SystemErrorCode } from './system-errors.ts';

/**
 * A fault that affects all connections between two hosts. If its rule has `isBroken`, new ones are refused
 * too.
 */
interface LinkFault {
  readonly hosts: readonly [string, string];
  readonly rule: StreamRule;
  refusals: number;
}

/** An attempt to connect. */
export interface Dial {
  readonly caller: Host;
  readonly observer: NetworkObserver;
  readonly callee: Host;
  readonly to: Address;
  /** False once the caller has given up. */
  readonly isWanted: () => boolean;
  /** Receives the result. `isInjected` is true if a fault between the two hosts made the attempt fail. */
  readonly onResult: (result: ConnectionEnd | SystemErrorCode, isInjected: boolean) => void;
}

/** Linux sends a SYN again after these times, and then gives up. */
const synTimeoutsMs = [1000, 2000, 4000, 8000, 16_000, 32_000, 64_000];
const handshakeMs = 2;
/**
 * The most connection attempts that one fault refuses. Clients give up sooner by default, so refusing more
 * would only make the run longer.
 */
const refusalsMax = 25;

export class Network {
  readonly #scheduler: Scheduler;
  readonly #random: Random;
  readonly #hosts: Host[] = [];
  readonly #connections = new Set<Connection>();
  readonly #faults = new Set<LinkFault>();
  /** For each handshake that a fault delays: what finishes it, and what cancels its timer. */
  readonly #slowHandshakes = new Map<() => void, () => void>();
  /** The base latency. It is never zero, so that time passes even in an endless exchange of messages. */
  readonly #latency: StreamRule;
  /** How many connections have been made, by their caller and callee. */
  readonly #counts = new Map<string, number>();
  /** The index of the instance that gets the next connection, by caller and common name. */
  readonly #nextInstances = new Map<string, number>();
  readonly #firstInstance: number;
  #dials = 0;

  constructor(scheduler: Scheduler, random: Random, firstInstance = 0) {
    this.#firstInstance = firstInstance;
    this.#scheduler = scheduler;
    this.#random = random;
    this.#latency = { delayMs: 1, jitterMs: pick(random, [0, 1, 2, 5]) };
  }

  get isUsed(): boolean {
    return this.#dials > 0 || this.#hosts.some((host) => host.hasListened);
  }

  addHost(name: string): Host {
    const number = this.#hosts.length + 1;
    const host = new Host(name, `10.0.${number >> 8}.${number & 255}`);
    this.#hosts.push(host);
    return host;
  }

  hostNamed(name: string): Host | undefined {
    return this.#hosts.find((host) => host.name.toLowerCase() === name.toLowerCase());
  }

  /** The host that `from` reaches at this address. */
  hostAt({ ip }: Address, from: Host): Host | undefined {
    if (ip === null || isLoopback(ip) || ip === '0.0.0.0' || ip === '::') return from;
    return this.#hosts.find((host) => host.ip === ip);
  }

  /** Like `hostAt`, for a new connection. The instances that listen take turns. */
  route(to: Address, from: Host): Host | undefined {
    const host = this.hostAt(to, from);
    if (!host?.instances.length) return host;
    const { instances } = host;
    const pair = `${from.ip} ${host.ip}`;
    const next = (this.#nextInstances.get(pair) ?? this.#firstInstance) % instances.length;
    const inTurn = [...instances.slice(next), ...instances.slice(0, next)];
    const chosen = inTurn.find((each) => each.listenerAt(to) !== undefined) ?? (inTurn[0] as Host);
    this.#nextInstances.set(pair, instances.indexOf(chosen) + 1);
    return chosen;
  }

  dial(dial: Dial): void {
    this.#dials += 1;
    this.#sendSyn(dial, 0);
  }

  /** The connections that this host has opened or accepted. */
  connectionsOf(host: string): readonly Connection[] {
    return [...this.#connections].filter(({ hosts }) => hosts.includes(host));
  }

  /** The connection whose caller has this address. */
  connectionFrom({ ip, port }: Address): Connection | undefined {
    return [...this.#connections].find(({ ends }) => {
      const { local } = ends.requests.link;
      return local.ip === ip && local.port === port;
    });
  }

  inject(hosts: readonly [string, string], rule: StreamRule, durationMs: number): void {
    const fault = { hosts, rule, refusals: 0 };
    this.#faults.add(fault);
    this.#applyFaults();
    this.#scheduler.after(durationMs, () => this.#faults.delete(fault) && this.#applyFaults());
  }

  heal(): void {
    this.#faults.clear();
    this.#applyFaults();
    for (const connection of this.#connections) connection.heal();
    // Like the data that a fault has delayed, a handshake does not wait any longer.
    for (const [finish, cancel] of this.#slowHandshakes) {
      cancel();
      this.#scheduler.after(handshakeMs, finish);
    }
    this.#slowHandshakes.clear();
  }

  #sendSyn(dial: Dial, attempt: number): void {
    if (!dial.isWanted()) return;
    const faults = this.#faultsBetween([dial.caller.name, dial.callee.name]);
    const rules = faults.map(({ rule }) => rule);
    const timeoutMs = synTimeoutsMs[attempt];
    if (timeoutMs === undefined) dial.onResult('ETIMEDOUT', true);
    else if (rules.some(({ isCut }) => isCut) || !dial.callee.hasPower) {
      dial.observer.onConnectDelayed(timeoutMs);
      this.#scheduler.after(timeoutMs, () => this.#sendSyn(dial, attempt + 1));
    } else {
      const isRefused = rules.some(({ isBroken }) => isBroken);
      for (const fault of faults)
        if (fault.rule.isBroken && ++fault.refusals === refusalsMax) this.#faults.delete(fault);
      const delayMs = rules.reduce((sum, rule) => sum + 2 * (rule.delayMs ?? 0), handshakeMs);
      const finish = (): void => {
        this.#slowHandshakes.delete(finish);
        if (dial.isWanted())
          dial.onResult(isRefused ? 'ECONNREFUSED' : this.#establish(dial), isRefused);
      };
      const cancel = this.#scheduler.after(delayMs, finish);
      if (delayMs > handshakeMs) this.#slowHandshakes.set(finish, cancel);
    }
  }

  #establish({ caller, observer, callee: dialed, to }: Dial): ConnectionEnd | SystemErrorCode {
    // An instance may have stopped listening during the handshake.
    const callee = dialed.listenerAt(to) ? dialed : (this.route(to, caller) ?? dialed);
    const listener = callee.listenerAt(to);
    if (listener === undefined) return 'ECONNREFUSED';
    const from = caller.ephemeralAddress(to);
    const pair = `${caller.ip} ${callee.ip}`;
    const count = (this.#counts.get(pair) ?? 0) + 1;
    this.#counts.set(pair, count);
    const connection: Connection = new Connection({
      name: `${caller.name}#${count}`,
      caller: { host: caller.name, address: from, observer },
      callee: { host: callee.name, address: to, observer: listener.observer },
      showsCallee: callee.isOutside || this.hostAt(to, caller) !== callee,
      scheduler: this.#scheduler,
      // Each connection has its own random stream, so its latencies stay the same when shrinking removes a
      // fault elsewhere.
      random: this.#random.stream(`${caller.name}/${from.port}`),
      onClosed: () => this.#connections.delete(connection),
    });
    this.#connections.add(connection);
    this.#applyTo(connection);
    listener.onConnection(connection.ends.responses);
    return connection.ends.requests;
  }

  #applyFaults(): void {
    for (const connection of this.#connections) this.#applyTo(connection);
  }

  #applyTo(connection: Connection): void {
    const rules = this.#faultsBetween(connection.hosts).map(({ rule }) => rule);
    connection.setLinkRules([this.#latency, ...rules]);
  }

  #faultsBetween(between: readonly [string, string]): readonly LinkFault[] {
    return [...this.#faults].filter(({ hosts }) => hosts.every((host) => between.includes(host)));
  }
}
