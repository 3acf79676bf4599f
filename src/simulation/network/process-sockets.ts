// The sockets of one process, which the kernel closes when the process ends.

import type { Guest } from '../guest/guest.ts';
import { type Address, isLoopback } from './address.ts';
import type { ConnectionEnd } from './connection-end.ts';
import type { Host, Listener } from './host.ts';
import type { Network } from './network.ts';
import type { NetworkObserver } from './observer.ts';
import type { SystemErrorCode } from './system-errors.ts';

const attached = new WeakMap<Guest, ProcessSockets>();

export function hasSockets(guest: Guest): boolean {
  return attached.has(guest);
}

/** Returns the guest's sockets. If it has no network, refuses the use of the function that `call` names. */
export function socketsOf(guest: Guest, call: string): ProcessSockets {
  const sockets = attached.get(guest);
  if (sockets !== undefined) return sockets;
  throw guest.refuse(call, 'a node talks to others through its standard input and output');
}

export class ProcessSockets {
  readonly guest: Guest;
  readonly network: Network;
  readonly host: Host;
  /** Cleanup functions for when the process ends. They remove its state from objects that outlive it. */
  readonly cleanUps = new Map<unknown, () => void>();
  /** The peers to which it is trying to connect. Deleting one cancels the attempt. */
  readonly dialing = new Map<object, string>();
  /** Called before each write. Returns the end that the socket uses from now on. */
  divert: ((end: ConnectionEnd, bytes: Buffer) => ConnectionEnd) | null = null;
  readonly #observer: NetworkObserver;
  readonly #ends = new Set<ConnectionEnd>();

  constructor(guest: Guest, network: Network, host: Host, observer: NetworkObserver) {
    this.guest = guest;
    this.network = network;
    this.host = host;
    this.#observer = observer;
    host.hasPower = true;
    attached.set(guest, this);
  }

  /** The program has called `connect`. */
  onOpen(target: string, isByFetch: boolean): void {
    this.#observer.onOpen(target, isByFetch);
  }

  /** The IP address of a host. The observer is told if there is no such host. */
  lookUp(peer: string): string | undefined {
    const host = this.network.hostNamed(peer);
    if (host === undefined)
      this.#observer.onFailure({ during: 'lookup', peer, code: 'ENOTFOUND' }, null);
    return host?.ip;
  }

  /**
   * Starts a connection attempt, which `attempt` identifies in `dialing`. `onResult` may be called outside
   * the guest's events. `pathError` is set if the path of a Unix domain socket does not lead to a socket.
   */
  connect(
    to: Address,
    attempt: object,
    onResult: (result: ConnectionEnd | SystemErrorCode) => void,
    pathError?: SystemErrorCode,
  ): void {
    const host = this.host;
    const observer = this.#observer;
    const callee = this.network.route(to, host);
    const peer = to.ip === null ? String(to.port) : `${callee?.name ?? to.ip}:${to.port}`;
    const finish = (result: ConnectionEnd | SystemErrorCode, isInjected = false): void => {
      const failure = isInjected ? 'injected' : 'failed';
      this.dialing.delete(attempt);
      observer.afterConnect(
        callee?.name ?? '',
        to.port,
        typeof result === 'string' ? failure : 'connected',
      );
      if (typeof result !== 'string') this.#ends.add(result);
      else
        observer.onFailure({ during: 'connect', peer, code: result, ...whyNot(callee, to) }, null);
      onResult(result);
    };
    if (callee !== undefined) observer.beforeConnect(peer, callee.name);
    if (!this.guest.isAlive) return;
    this.dialing.set(attempt, peer);
    const isWanted = () => this.dialing.has(attempt);
    if (callee === undefined || pathError !== undefined)
      this.guest.after(1, () => finish(pathError ?? 'ENETUNREACH'));
    else this.network.dial({ caller: host, observer, callee, to, isWanted, onResult: finish });
  }

  listen(address: Address, onConnection: Listener['onConnection']): Address | SystemErrorCode {
    if (!this.guest.isAlive) return 'EADDRNOTAVAIL';
    const bound = this.host.bind(address, {
      observer: this.#observer,
      onConnection: (end) => {
        this.#ends.add(end);
        onConnection(end);
      },
    });
    if (typeof bound !== 'string') this.#observer.onListen(bound.port);
    return bound;
  }

  close(end: ConnectionEnd, how: 'close' | 'reset'): void {
    if (this.#ends.delete(end)) end.close(how);
  }

  /** Cuts the host's power for `durationMs` without notifying its peers. Call this before `closeAll`. */
  cutPower(durationMs: number): void {
    const { host } = this;
    host.hasPower = false;
    for (const connection of this.network.connectionsOf(host.name))
      connection.cutPower(host.name, durationMs);
    for (const end of this.#ends) end.close('vanish');
  }

  closeAll(): void {
    const { host } = this;
    for (const address of host.boundAddresses) host.unbind(address);
    for (const end of this.#ends) this.close(end, 'close');
    for (const cleanUp of this.cleanUps.values()) cleanUp();
    this.cleanUps.clear();
    this.dialing.clear();
  }
}

/**
 * Explains a refused connection if the server listens on that port, but only on localhost. That is a common
 * default, and programs on other hosts cannot reach such a server.
 */
function whyNot(callee: Host | undefined, to: Address): { readonly boundTo?: string } {
  const ip = callee?.boundAddresses.find(({ port }) => port === to.port)?.ip;
  return ip && isLoopback(ip) && !isLoopback(to.ip ?? '') ? { boundTo: ip } : {};
}
