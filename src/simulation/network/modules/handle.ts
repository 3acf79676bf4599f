// Stands in for a libuv handle inside Node's sockets and servers. Its methods have the names and return
// values of the native binding, where 0 means success.

import { AsyncResource } from 'node:async_hooks';
import type { Address } from '../address.ts';
import type { ProcessSockets } from '../process-sockets.ts';

/** Fills in the result of `getsockname` or `getpeername`. */
export function describeAddress(out: object, { ip, port }: Address): number {
  if (ip !== null)
    Object.assign(out, { address: ip, family: ip.includes(':') ? 'IPv6' : 'IPv4', port });
  return 0;
}

export class Handle {
  readonly sockets: ProcessSockets;
  /** Runs callbacks in the async context that created the handle, so AsyncLocalStorage works in them. */
  readonly #context = new AsyncResource('SimulatedHandle');
  #isActive = false;
  #isRequesting = false;
  #hasRef = true;
  #release: (() => void) | null = null;

  constructor(sockets: ProcessSockets) {
    this.sockets = sockets;
  }

  get resourceType(): string {
    return 'TCPSocketWrap';
  }

  ref(): void {
    this.#hasRef = true;
    this.#updateHold();
  }

  unref(): void {
    this.#hasRef = false;
    this.#updateHold();
  }

  hasRef(): boolean {
    return this.#hasRef;
  }

  getAsyncId(): number {
    return this.#context.asyncId();
  }

  /** An active handle keeps its process alive, unless it is unreferenced. */
  setActive(isActive: boolean): void {
    this.#isActive = isActive;
    this.#updateHold();
  }

  /** A request to connect or to write keeps the process alive even if the handle is unreferenced. */
  setRequesting(isRequesting: boolean): void {
    this.#isRequesting = isRequesting;
    this.#updateHold();
  }

  /**
   * Runs `event` in a later event, inside this handle's async context, where a domain can catch its errors.
   */
  later(event: () => void): void {
    const { guest } = this.sockets;
    guest.after(0, () => this.#context.runInAsyncScope(guest.attempt, guest, event));
  }

  #updateHold(): void {
    if (this.#isRequesting || (this.#isActive && this.#hasRef))
      this.#release ??= this.sockets.guest.hold({ type: this.resourceType, owner: this });
    else {
      this.#release?.();
      this.#release = null;
    }
  }
}
