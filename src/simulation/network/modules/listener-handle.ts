// The handle of a `net.Server`.

import type { Address } from '../address.ts';
import type { ConnectionEnd } from '../connection-end.ts';
import type { ProcessSockets } from '../process-sockets.ts';
import { errnoOf } from '../system-errors.ts';
import { describeAddress, Handle } from './handle.ts';
import { SocketHandle } from './socket-handle.ts';

export class ListenerHandle extends Handle {
  /** Set by Node.js. */
  onconnection: (status: number, accepted: SocketHandle) => void = () => undefined;
  #address: Address;
  #isListening = false;

  constructor(sockets: ProcessSockets, address: Address) {
    super(sockets);
    this.#address = address;
  }

  listen(): number {
    const bound = this.sockets.listen(this.#address, (end) => this.later(() => this.#accept(end)));
    if (typeof bound === 'string') return errnoOf(bound);
    this.#address = bound;
    this.#isListening = true;
    this.setActive(true);
    return 0;
  }

  close(): void {
    if (this.#isListening) this.sockets.host.unbind(this.#address);
    this.#isListening = false;
    this.setActive(false);
  }

  /** Absent for a Unix domain socket, as in Node.js. */
  get getsockname(): ((out: object) => number) | undefined {
    return this.#address.ip === null ? undefined : (out) => describeAddress(out, this.#address);
  }

  fchmod(): number {
    return 0;
  }

  #accept(end: ConnectionEnd): void {
    if (!this.#isListening) this.sockets.close(end, 'reset');
    else this.onconnection(0, new SocketHandle(this.sockets, end, this.#address.ip === '::'));
  }
}
