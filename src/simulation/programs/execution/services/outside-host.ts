// The server behind one entry of the option `hosts`. It passes each request to the user's handler, unless a
// fault replaces the response.

import http, { type IncomingMessage, type ServerResponse } from 'node:http';
import https from 'node:https';
import { buffer } from 'node:stream/consumers';
import { inspect } from 'node:util';
import { outside } from '../../../guest/guest.ts';
import { findDefinition } from '../../../guest/loaded-scripts.ts';
import type { OutsideHost } from '../../program-options.ts';
import type { RunState } from '../run-state.ts';
import type { ServiceProgram } from './service.ts';

export function createHostProgram(host: OutsideHost, run: RunState): ServiceProgram {
  const observe = createObservedHandler(host, run);
  const respond = async (incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> => {
    const { remoteAddress = '', remotePort = 0 } = incoming.socket;
    const status = run.network.connectionFrom({
      ip: remoteAddress,
      port: remotePort,
    })?.injectedStatus;
    // A request that a fault has cut off never reaches the handler.
    const body = await buffer(incoming).catch(() => null);
    if (body === null) return;
    if (status) return writeResponse(createErrorResponse(status), outgoing);
    const request = toRequest(host.name, incoming, body);
    const response = run.outsideEffects ? observe(request, body) : callHandler(host, request);
    await writeResponse(await response, outgoing);
  };
  return {
    isOutside: true,
    serve(_, { guest }) {
      const listener: http.RequestListener = (incoming, outgoing) =>
        respond(incoming, outgoing).catch((error) => {
          guest.fail(error);
          outgoing.destroy();
        });
      http.createServer(listener).listen(80, '0.0.0.0');
      https.createServer(listener).listen(443, '0.0.0.0');
    },
  };
}

/** For `requests`. A call that repeats an `Idempotency-Key` gets the first success, as from a real API. */
function createObservedHandler(host: OutsideHost, { outsideEffects }: RunState) {
  const responses = new Map<string, Promise<Response>>();
  return async (request: Request, body: Buffer): Promise<Response> => {
    const { method, url } = request;
    const headers = new Map(request.headers);
    const record = (response: Response, isReplayed: boolean): Response => {
      const { status } = response;
      outsideEffects?.onCall(host.name, { method, url, headers, body, status, isReplayed });
      return response;
    };
    const perform = async (): Promise<Response> => {
      const response = await callHandler(host, request);
      return record(response, response.headers.get('idempotent-replayed') === 'true');
    };
    if (!headers.get('idempotency-key')) return perform();
    // APIs differ in what they do with the same key and another body, so that is left to the handler.
    const key = `${method} ${url} ${headers.get('idempotency-key')} ${body.toString('latin1')}`;
    const repeat = (first: Response) => (first.ok ? record(first, true) : perform());
    const response = responses.get(key)?.then(repeat, perform) ?? perform();
    responses.set(key, response);
    return (await response).clone();
  };
}

async function callHandler(
  { name, handler, stack }: OutsideHost,
  request: Request,
): Promise<Response> {
  const response = await handler(request);
  // Mocks and test runners may have their own class of that name.
  const isResponse =
    typeof response?.headers?.getSetCookie === 'function' && typeof response.status === 'number';
  if (isResponse && !response.bodyUsed) return response;
  const found = isResponse
    ? 'one that was read before'
    : inspect(response, { depth: 0, breakLength: Infinity });
  const call = `${request.method} ${new URL(request.url).pathname}`;
  const error = new TypeError(
    `the handler of ${name} must return a new Response for ${call}, not ${found}`,
  );
  const top = [error, outside(() => findDefinition(handler)) ?? []].flat().join('\n');
  throw Object.assign(error, { stack: stack.replace(/.*/, () => top) });
}

function toRequest(
  name: string,
  { method = 'GET', url, headersDistinct, socket }: IncomingMessage,
  body: Buffer,
): Request {
  const headers = Object.entries(headersDistinct).flatMap(([key, values = []]) =>
    values.map((value): [string, string] => [key, value]),
  );
  const hasBody = method !== 'GET' && method !== 'HEAD';
  return new Request(`${socket.localPort === 80 ? 'http' : 'https'}://${name}${url}`, {
    method,
    headers,
    body: hasBody ? body : null,
  });
}

/** The fault belongs to the connection, so a retry must take another. */
function createErrorResponse(status: number): Response {
  return new Response(null, { status, headers: { connection: 'close', 'retry-after': '1' } });
}

async function writeResponse(
  { type, status, headers, body }: Response,
  outgoing: ServerResponse,
): Promise<void> {
  if (type === 'error') return void outgoing.destroy();
  outgoing.writeHead(status, [...headers].flat());
  for await (const chunk of body ?? []) {
    if (outgoing.destroyed) break;
    outgoing.write(chunk);
  }
  outgoing.end();
}
