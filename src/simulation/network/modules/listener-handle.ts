// The handle of a `net.Server`.

import type { Address } from '../address.ts';
import type { ConnectionEnd } from '../connection-end.ts';
import type { ProcessSockets } from '../process-sockets.ts';
import { errnoOf } from '../system-errors.ts';
import { describeAddress, Handle } from './handle.ts';
import { createSocketFile, removeSocketFile, shareSocketFile } from './socket-file.ts';
import { SocketHandle } from './socket-handle.ts';

export class ListenerHandle extends Handle {
  /** Set by Node.js. */
  onconnection: (status: number, accepted: SocketHandle) => void = () => undefined;
  /** The path of a Unix domain socket, or null for TCP. */
  readonly #path: string | null;
  #address: Address;
  #isListening = false;

  constructor(sockets: ProcessSockets, address: Address) {
    super(sockets);
    this.#path = address.ip === null ? String(address.port) : null;
    this.#address = address;
  }

  listen(): number {
    const { guest, host } = this.sockets;
    if (this.#path !== null) {
      const taken = host.boundAddresses.map(({ port }) => port);
      const created = createSocketFile(guest, this.#path, taken);
      if (typeof created === 'string') return errnoOf(created);
      this.#address = { ip: null, port: created.name };
    }
    const bound = this.sockets.listen(this.#address, (end) => this.later(() => this.#accept(end)));
    if (typeof bound === 'string') return errnoOf(bound);
    this.#address = bound;
    this.#isListening = true;
    this.setActive(true);
    return 0;
  }

  close(): void {
    if (!this.#isListening) return;
    this.sockets.host.unbind(this.#address);
    this.#isListening = false;
    this.setActive(false);
    if (this.#path !== null) removeSocketFile(this.sockets.guest, this.#path);
  }

  /** Absent for a Unix domain socket, as in Node.js. */
  get getsockname(): ((out: object) => number) | undefined {
    return this.#address.ip === null ? undefined : (out) => describeAddress(out, this.#address);
  }

  fchmod(flags: number): number {
    if (this.#path !== null) shareSocketFile(this.sockets.guest, this.#path, flags);
    return 0;
  }

  #accept(end: ConnectionEnd): void {
    if (!this.#isListening) this.sockets.close(end, 'reset');
    else this.onconnection(0, new SocketHandle(this.sockets, end, this.#address.ip === '::'));
  }

  override get resourceType(): string {
    return 'TCPServerWrap';
  }
}
