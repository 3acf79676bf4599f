// The machine of one program: its name, its address and its listening ports. It outlives the program's
// processes.

import { type Address, covers, isLoopback } from './address.ts';
import type { ConnectionEnd } from './connection-end.ts';
import type { NetworkObserver } from './observer.ts';
import type { SystemErrorCode } from './system-errors.ts';

export interface Listener {
  /** The observer of the listening process. */
  readonly observer: NetworkObserver;
  readonly onConnection: (end: ConnectionEnd) => void;
}

/** Linux's default range of ephemeral ports. */
const ephemeralPorts = { first: 32_768, count: 28_232 };

export class Host {
  readonly name: string;
  readonly ip: string;
  /** A host without power does not respond at all, not even to refuse a connection. */
  hasPower = true;
  hasListened = false;
  /** True for an entry of the option `hosts`. */
  isOutside = false;
  /** The hosts to which it passes its connections, if it is the common name of several instances. */
  instances: readonly Host[] = [];
  readonly #listeners = new Map<Address, Listener>();
  readonly #chosenPorts = new Set<Address['port']>();
  #portsUsed = 0;

  constructor(name: string, ip: string) {
    this.name = name;
    this.ip = ip;
  }

  get boundAddresses(): readonly Address[] {
    return [...this.#listeners.keys()];
  }

  get isListening(): boolean {
    return this.#listeners.size > 0;
  }

  /** Has the host ever picked this port for a program that asked for any free port (port 0)? */
  hasChosen(port: Address['port']): boolean {
    return this.#chosenPorts.has(port);
  }

  /** Returns the address for `unbind`. Port 0 is replaced by a free one. */
  bind(wanted: Address, listener: Listener): Address | SystemErrorCode {
    const { ip, port } = wanted;
    if (ip !== null && !isLoopback(ip) && !['::', '0.0.0.0', this.ip].includes(ip))
      return 'EADDRNOTAVAIL';
    const address = { ...wanted, port: port === 0 ? this.#nextPort() : port };
    if (this.boundAddresses.some((bound) => covers(bound, address) || covers(address, bound)))
      return 'EADDRINUSE';
    this.#listeners.set(address, listener);
    if (port === 0) this.#chosenPorts.add(address.port);
    this.hasListened = true;
    return address;
  }

  unbind(address: Address): void {
    this.#listeners.delete(address);
  }

  listenerAt({ ip, port }: Address): Listener | undefined {
    const to = { ip: ip === '0.0.0.0' ? '127.0.0.1' : ip, port };
    return [...this.#listeners].find(([bound]) => covers(bound, to))?.[1];
  }

  /** Picks the local address for a new connection to the given address. */
  ephemeralAddress({ ip }: Address): Address {
    return { ip: ip === null || isLoopback(ip) ? ip : this.ip, port: this.#nextPort() };
  }

  #nextPort(): number {
    return ephemeralPorts.first + (this.#portsUsed++ % ephemeralPorts.count);
  }
}
