// Keeps an adapter from connecting to anything that dsys has not given it. A driver that gets no URL falls
// back to its default server, which may be the user's real database.

import net from 'node:net';
import { dirname } from 'node:path';

interface Destination {
  readonly host?: string | undefined;
  readonly port?: number | string | undefined;
  readonly path?: string | null | undefined;
}

const loopback = /^(localhost|127\.[\d.]+|::1|0\.0\.0\.0)$/;

export class Destinations {
  /** The texts that name allowed destinations: addresses, URLs and the values of settings. */
  readonly #texts = new Set<string>();

  allow(texts: readonly string[]): void {
    for (const text of texts) this.#texts.add(text.toLowerCase());
  }

  isAllowed({ host = 'localhost', port, path }: Destination): boolean {
    const texts = [...this.#texts];
    const isNamed = (part: string) => texts.some((text) => text.includes(part.toLowerCase()));
    if (path) return [dirname(path), encodeURIComponent(dirname(path))].some(isNamed);
    // Allow any port of a named remote host, because a URL without a port leaves the choice to the driver.
    if (!loopback.test(host)) return isNamed(host);
    return texts.some((text) => text.split(/\D+/).includes(String(port)));
  }

  /** Enforces the rule for all sockets of this thread, including those of `fetch` and `tls`. */
  enforce(onRefusal: (destination: string) => Error): void {
    const { connect } = net.Socket.prototype;
    const isAllowed = (destination: Destination) => this.isAllowed(destination);
    net.Socket.prototype.connect = function (this: net.Socket, ...given: unknown[]) {
      const destination = destinationOf(given);
      if (isAllowed(destination)) return Reflect.apply(connect, this, given);
      const { host = 'localhost', port, path } = destination;
      return this.destroy(onRefusal(path || `${host}:${port}`));
    };
  }
}

/** Finds the destination in the arguments of a socket's `connect`. `net.connect` passes them as one array. */
function destinationOf([first, second]: readonly unknown[]): Destination {
  if (Array.isArray(first)) return destinationOf(first);
  if (typeof first === 'object') return { ...first, host: Object(first).host || undefined };
  if (typeof first === 'string' && Number.isNaN(Number(first))) return { path: first };
  return { port: String(first), host: typeof second === 'string' ? second : undefined };
}
