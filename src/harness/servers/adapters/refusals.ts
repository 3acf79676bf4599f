// Decides whether an operation that failed with a refused connection has certainly had no effect. The error
// alone does not show that, because the operation may have sent an earlier request, or its driver may retry.
// Following the writes also shows which connections belong to the probes of dsys.

import { AsyncLocalStorage } from 'node:async_hooks';
import net from 'node:net';
import type { PortPair } from '../../../cluster/ports/port-occupant.ts';

export class Attempt {
  static readonly #current = new AsyncLocalStorage<Attempt>();
  /** For each remote port, the number of the latest write to it. */
  static readonly #latestWrites = new Map<unknown, number>();
  /** The sockets to which a probe was the last to write. */
  static readonly #probed = new Set<net.Socket>();
  static #writes = 0;
  readonly isProbe: boolean;
  readonly #writesBefore = Attempt.#writes;
  #hasSent = false;

  constructor(isProbe = false) {
    this.isProbe = isProbe;
  }

  static probeConnections(): readonly PortPair[] {
    for (const socket of Attempt.#probed) if (socket.destroyed) Attempt.#probed.delete(socket);
    return [...Attempt.#probed].map(
      ({ localPort = 0, remotePort = 0 }): PortPair => `${localPort}>${remotePort}`,
    );
  }

  /** Follows the writes to all sockets of this thread. */
  static followWrites(): void {
    for (const name of ['_write', '_writev'] as const) {
      const write = net.Socket.prototype[name] as () => void;
      net.Socket.prototype[name] = function (this: net.Socket, ...given: unknown[]) {
        const attempt = Attempt.#current.getStore();
        const note = (): void => {
          if (attempt !== undefined) attempt.#hasSent = true;
          if (attempt?.isProbe) Attempt.#probed.add(this);
          else Attempt.#probed.delete(this);
          Attempt.#latestWrites.set(this.remotePort, ++Attempt.#writes);
        };
        if (this.connecting) this.once('connect', note);
        else note();
        Reflect.apply(write, this, given);
      };
    }
  }

  run<Result>(operation: () => Result): Result {
    return Attempt.#current.run(this, operation);
  }

  /** A driver may send from a queue of its own, so any write to the port during the attempt counts too. */
  wasRefused(error: unknown): boolean {
    // The code is not always ECONNREFUSED, because the proxy resets connections while its server starts.
    const refusal = [error, Object(error).cause]
      .map((each) => Object(Object(each).errors?.[0] ?? each))
      .find(({ syscall }) => syscall === 'connect');
    if (refusal === undefined || this.#hasSent) return false;
    return (Attempt.#latestWrites.get(refusal.port) ?? 0) <= this.#writesBefore;
  }
}
