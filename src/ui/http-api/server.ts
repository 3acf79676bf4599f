// The HTTP API, for programs in any language. It checks who is calling, and finds the route.
//
//   POST /v1/kill {"target":"leader"} ─► endpoints.ts ──┬─► gateway.ts ─► responses.ts
//   PUT /v1/kv/user:1001 ──────────────► key-routes.ts ─┘

import { isUtf8 } from 'node:buffer';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { parse } from 'node:querystring';
import { limits } from '../../core/model/limits.ts';
import { argumentError, DsysError } from '../../foundation/errors.ts';
import { asDsysError } from '../terminal/error-text.ts';
import { commandLineOf, parseBody, readEndpoints, unknown, usage } from './endpoints.ts';
import { type Gateway, overloaded } from './gateway.ts';
import { answerKey, type KeyRequest, keyEndpoint, keysPath, keyVerbs } from './key-routes.ts';
import {
  isLocal,
  isToken,
  type LocalServer,
  listenLocally,
  readBody,
  readJson,
} from './local-server.ts';
import { openApiOf } from './open-api.ts';
import { callerGone, openStream, type Reply, refusal, replyOf, send } from './responses.ts';

/**
 * The maximum size of a request body. It fits the largest value even if JSON escapes every byte as `\u0000`.
 */
const bodyBytesMax = 8 << 20;
/** The maximum size of the bodies of all requests in progress. Small ones pass anyway, such as `heal`. */
const heldBytesMax = 128 << 20;
const smallBodyBytes = 4096;

export async function serveCommands(
  gateway: Gateway,
  token: string,
  port: number | null,
): Promise<LocalServer> {
  const router = new Router(gateway, token);
  const server = await listenLocally(port, (request, response) => {
    router.answer(request, response).catch(() => response.destroy());
  });
  return { url: server.url, close: () => server.close().then(() => gateway.close()) };
}

interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly path: string;
  readonly query: string;
  /** Counts a part of the body against `heldBytesMax`. */
  readonly reserve: (bytes: number) => void;
}

class Router {
  readonly #gateway: Gateway;
  readonly #token: string;
  readonly #endpoints = readEndpoints();
  #heldBytes = 0;

  constructor(gateway: Gateway, token: string) {
    this.#gateway = gateway;
    this.#token = token;
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = originForm(request);
    const queryAt = url.includes('?') ? url.indexOf('?') : url.length;
    const path = url.slice(0, queryAt);
    const query = url.slice(queryAt + 1);
    let reserved = 0;
    const reserve = (bytes: number): void => {
      reserved += bytes;
      this.#heldBytes += bytes;
      if (this.#heldBytes > heldBytesMax && reserved > smallBodyBytes)
        throw overloaded(`the requests in progress have more than ${heldBytesMax >> 20} MiB`);
    };
    let reply: Reply | null;
    try {
      reply = await this.#route({ request, response, path, query, reserve });
    } catch (cause) {
      reply = refusal(asDsysError(cause));
    }
    this.#heldBytes -= reserved;
    if (reply !== null) await send(response, reply);
  }

  /** Resolves to null if the response was a stream. */
  #route(exchange: Exchange): Reply | Promise<Reply | null> {
    const { request, path } = exchange;
    const { method, headers } = request;
    if (!isLocal(request))
      return refusal(
        denied('Host or Origin is foreign', 'use the address that was printed at the start'),
        403,
      );
    if ((method === 'GET' || method === 'HEAD') && path === '/openapi.json') {
      const body = JSON.stringify(openApiOf(this.#endpoints, `http://${headers.host}`));
      return { status: 200, headers: { 'content-type': 'application/json' }, body };
    }
    if (!isToken(this.#token, /^bearer +(.+)$/i.exec(headers.authorization ?? '')?.[1] ?? null)) {
      const error = denied(
        'the token is missing or wrong',
        'send the header Authorization: Bearer TOKEN',
      );
      return refusal(error, 401, { 'www-authenticate': 'Bearer' });
    }
    if (!/^(identity)?$/i.test(headers['content-encoding'] ?? '')) {
      const error = usage('the body has a Content-Encoding', 'send it uncompressed');
      return refusal(error, 415, { 'accept-encoding': 'identity' });
    }
    return `${path}/`.startsWith(keysPath)
      ? this.#answerKey(exchange)
      : this.#answerCommand(exchange);
  }

  async #answerKey({ request, path, query, reserve }: Exchange): Promise<Reply> {
    const method = request.method as KeyRequest['method'];
    if (!Object.hasOwn(keyVerbs, method))
      return wrongMethod(`${keysPath}KEY`, Object.keys(keyVerbs));
    const body = await readBody(request, limits.valueBytesMax, reserve);
    if (body === null) return refusal(valueTooLarge(), 413);
    const { headers } = request;
    return answerKey(this.#gateway, keyEndpoint(this.#endpoints, method), {
      method,
      path: path.slice(keysPath.length),
      query: parseQuery(query),
      headers,
      body,
      callerGone: callerGone(request.socket),
    });
  }

  async #answerCommand({
    request,
    response,
    path,
    query,
    reserve,
  }: Exchange): Promise<Reply | null> {
    const endpoint = path.startsWith('/v1/')
      ? this.#endpoints.get(path.slice('/v1/'.length))
      : undefined;
    if (endpoint === undefined) {
      const paths = [...this.#endpoints.keys()].map((verb) => `/v1/${verb}`);
      return refusal(unknown('nothing is served at', path, paths), 404);
    }
    const methods = endpoint.isRead ? ['GET', 'HEAD', 'POST'] : ['POST'];
    if (!methods.includes(request.method ?? '')) return wrongMethod(path, methods);
    if ('if-match' in request.headers || 'if-none-match' in request.headers)
      throw usage(
        `${path} does not apply If-Match or If-None-Match`,
        `use ${keysPath}KEY, or the field if-version`,
      );
    const body = await readJson(request, bodyBytesMax, reserve, parseBody);
    if (body !== undefined && query !== '')
      throw usage('the request has both a query and a body', 'use one of them');
    const line = commandLineOf(endpoint, body === undefined ? parseQuery(query) : body);
    const read = endpoint.isRead && { callerGone: callerGone(request.socket) };
    if (!line.isStream) return replyOf(await this.#gateway.run({ ...line, ...read }));
    using stream = openStream(response);
    if (request.method === 'HEAD') stream.begin();
    else if (!stream.signal.aborted) await this.#gateway.stream(line, stream);
    response.end();
    return null;
  }
}

/** The target may be a whole URL, whose host then replaces the header (RFC 9112, section 3.2.2). */
function originForm({ url = '', headers }: IncomingMessage): string {
  const [, host, rest = ''] = /^http:\/\/([^/?]*)(.*)$/i.exec(url) ?? [];
  if (host === undefined) return url;
  headers.host = host;
  return rest;
}

/** The parser would replace bytes that are not UTF-8, and so make different keys equal. */
function parseQuery(query: string): KeyRequest['query'] {
  if (query === '') return {};
  for (const escapes of query.match(/(?:%[\da-f]{2})+/gi) ?? [])
    if (!isUtf8(Buffer.from(escapes.replaceAll('%', ''), 'hex')))
      throw usage('the query is not percent-encoded UTF-8', 'write % as %25');
  return parse(query, '&', '=', { maxKeys: 0 });
}

function wrongMethod(path: string, allow: string[]): Reply {
  return refusal(usage(`${path} needs ${allow.join(' or ')}`), 405, { allow: allow.join(', ') });
}

function denied(message: string, hint: string): DsysError {
  return new DsysError({ code: 'unauthorized', message, hint });
}

function valueTooLarge(): DsysError {
  return argumentError(
    `the value has more than ${limits.valueBytesMax} bytes`,
    'store large objects elsewhere, and a reference to them here',
  );
}
