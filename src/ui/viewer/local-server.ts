// An HTTP server on 127.0.0.1, for the web UI and for `dsys serve`. Any website in the user's browser can
// send requests to a local port. Two checks keep those out: a secret token, and the headers Host and Origin,
// in which the browser names the website.

import { randomBytes, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { DsysError } from '../../foundation/errors.ts';
import { parseExactJson } from '../../foundation/input/exact-json.ts';

export interface LocalServer {
  /** Such as `http://127.0.0.1:7399`. */
  readonly url: string;
  close(): Promise<void>;
}

/** Resolves when it listens. Without a port it takes a free one. */
export async function listenLocally(
  port: number | null,
  answer: RequestListener,
): Promise<LocalServer> {
  const server = createServer((request, response) => {
    response.setHeader('cache-control', 'no-store');
    response.setHeader('x-content-type-options', 'nosniff');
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

export function newToken(): string {
  return randomBytes(16).toString('hex');
}

export function isToken(token: string, given: string | null): boolean {
  const expected = Buffer.from(token);
  const found = Buffer.from(given ?? '');
  return expected.length === found.length && timingSafeEqual(expected, found);
}

/**
 * Reads a JSON body, or returns undefined if it is empty. An oversized body is still read to its end, so
 * that the error reaches the client. Integers beyond 2^53 become strings.
 */
export async function readJson(request: IncomingMessage, bytesMax: number): Promise<unknown> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of request as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes <= bytesMax) parts.push(part);
  }
  if (bytes > bytesMax)
    throw new DsysError({ code: 'usage', message: `the request has more than ${bytesMax} bytes` });
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(Buffer.concat(parts));
    return text.trim() === '' ? undefined : parseExactJson(text, String);
  } catch (cause) {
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
