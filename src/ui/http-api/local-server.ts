// An HTTP server on 127.0.0.1, for the web UI and for `dsys serve`. Any website in the user's browser can
// send requests to a local port. Two checks keep those out: a secret token, and the headers Host and Origin,
// in which the browser names the website.

import { timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { DsysError } from '../../foundation/errors.ts';
import { parseExactJson, refuseRepeatedFields } from '../../foundation/input/exact-json.ts';

export interface LocalServer {
  /** Such as `http://127.0.0.1:7399`. */
  readonly url: string;
  close(): Promise<void>;
}

/** Every response must have these headers. */
export const commonHeaders = { 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' };

/**
 * A request must arrive in time, because its body takes memory. An idle connection may stay for long, because
 * not every client reconnects by itself.
 */
const timeouts = {
  requestTimeout: 30_000,
  connectionsCheckingInterval: 1000,
  keepAliveTimeout: 600_000,
};

/** Resolves when it listens. Without a port it takes a free one. */
export async function listenLocally(
  port: number | null,
  answer: RequestListener,
): Promise<LocalServer> {
  const server = createServer(timeouts, answer);
  // Node.js would ask for the body at once, even of a request that is then refused without reading it.
  server.on('checkContinue', (request, response) => {
    request.once('resume', () => response.headersSent || response.writeContinue());
    answer(request, response);
  });
  server.listen({ port: port ?? 0, host: '127.0.0.1' });
  await once(server, 'listening').catch((cause) => {
    throw portBusy(port, cause);
  });
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    async close() {
      const isClosed = once(server, 'close');
      server.close();
      server.closeAllConnections();
      await isClosed;
    },
  };
}

/**
 * True if the request comes from this server's own page, or from a local program. A host name other than
 * localhost indicates a DNS rebinding attack. Any port is accepted, because the user may forward it.
 */
export function isLocal({ headers }: IncomingMessage): boolean {
  const host = headers.host?.toLowerCase() ?? '';
  const origin = headers.origin?.toLowerCase();
  if (!/^(127\.0\.0\.1|\[::1\]|localhost)(:\d+)?$/.test(host)) return false;
  return origin === undefined || origin === `http://${host}`;
}

export function isToken(token: string, given: string | null): boolean {
  const expected = Buffer.from(token);
  const found = Buffer.from(given ?? '');
  return expected.length === found.length && timingSafeEqual(expected, found);
}

const noBody = Buffer.alloc(0);

/**
 * Reads the body. Returns null as soon as it is known to be too large. `reserve` is told the size of each
 * part, and may throw to refuse it.
 */
export async function readBody(
  request: IncomingMessage,
  bytesMax: number,
  reserve: (bytes: number) => void = () => undefined,
): Promise<Buffer | null> {
  const { 'content-length': length = 0, 'transfer-encoding': encoding } = request.headers;
  if (Number(length) > bytesMax) return null;
  if (Number(length) === 0 && encoding === undefined) return noBody;
  const parts: Buffer[] = [];
  let bytes = 0;
  // Events cost much less than `for await`, which would also destroy the connection before a refusal is sent.
  return new Promise((resolve, reject) => {
    const onData = (part: Buffer): void => {
      try {
        bytes += part.length;
        reserve(part.length);
        if (bytes <= bytesMax) return void parts.push(part);
        resolve(null);
      } catch (cause) {
        reject(cause);
      }
      request.off('data', onData);
      parts.length = 0;
    };
    request.on('data', onData).on('error', reject);
    request.on('end', () => resolve(Buffer.concat(parts.splice(0))));
  });
}

const utf8 = new TextDecoder('utf-8', { fatal: true });

/** Reads a JSON body, or undefined if it is empty. By default, integers beyond 2^53 become strings. */
export async function readJson(
  request: IncomingMessage,
  bytesMax: number,
  reserve?: (bytes: number) => void,
  parse = (text: string) => parseExactJson(text, String),
): Promise<unknown> {
  const body = await readBody(request, bytesMax, reserve);
  if (body === null)
    throw new DsysError({ code: 'usage', message: `the request has more than ${bytesMax} bytes` });
  try {
    const text = utf8.decode(body);
    const parsed = text.trim() === '' ? undefined : parse(text);
    refuseRepeatedFields(text);
    return parsed;
  } catch (cause) {
    if (cause instanceof DsysError) throw cause;
    throw new DsysError({ code: 'usage', message: 'the request is not valid JSON', cause });
  }
}

function portBusy(port: number | null, cause: unknown): DsysError {
  const isBusy = cause instanceof Error && 'code' in cause && cause.code === 'EADDRINUSE';
  return new DsysError({
    code: isBusy ? 'port-busy' : 'invalid-argument',
    message: isBusy ? `port ${port} is in use` : `cannot listen on port ${port}: ${cause}`,
    hint: 'use another port, or omit --port for a free one',
    cause,
  });
}
