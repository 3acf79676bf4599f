// `dsys serve`: the commands over HTTP, for tests in any language. Each request runs the command line
// once, so it has the same checks, locks and JSON as a command that is typed beside it.
//
//   POST /v1/kill {"target":"leader"} ─► endpoints.ts ─► a process ─► its JSON; its exit code is the status

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { parse } from 'node:querystring';
import { buffer } from 'node:stream/consumers';
import { spawnReaper } from '../../cluster/processes/child-process.ts';
import { DsysError, exitCodes } from '../../foundation/errors.ts';
import { keepDefaultVariable } from '../../foundation/home/home.ts';
import { ownEnvironment, packageRoot } from '../../foundation/package.ts';
import { asDsysError, failureJson } from '../terminal/error-text.ts';
import {
  isLocal,
  isToken,
  type LocalServer,
  listenLocally,
  readJson,
} from '../viewer/local-server.ts';
import { type CommandLine, commandLineOf, readEndpoints, unknown, usage } from './endpoints.ts';
import { openApiOf, statuses } from './open-api.ts';

/**
 * The maximum size of a request body. It fits the largest value even if JSON escapes every byte as `\u0000`.
 */
const bodyBytesMax = 8 << 20;
const commandsMax = 64;

export async function serveCommands(
  cluster: string,
  token: string,
  port: number | null,
): Promise<LocalServer> {
  const remote = new Remote(cluster, token);
  const server = await listenLocally(port, (request, response) => {
    remote.answer(request, response).catch((cause) => refuse(response, asDsysError(cause)));
  });
  return { url: server.url, close: () => server.close().then(() => remote.close()) };
}

class Remote {
  readonly #cluster: string;
  readonly #token: string;
  readonly #menu = readEndpoints();
  /** Ends the streaming commands if this process is killed, because one of them may hold a lock. */
  readonly #reaper = spawnReaper();
  /** The running commands, each with a promise for its exit. */
  readonly #running = new Map<ChildProcess, Promise<unknown>>();

  constructor(cluster: string, token: string) {
    this.#cluster = cluster;
    this.#token = token;
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { endpoints, version } = this.#menu;
    const { method, headers } = request;
    const [path = '', query = ''] = (request.url ?? '').split(/\?(.*)/s);
    if (!isLocal(request))
      return refuse(
        response,
        denied('Host or Origin is foreign', 'use the address that was printed at the start'),
        403,
      );
    if (method === 'GET' && path === '/openapi.json')
      return send(
        response,
        200,
        JSON.stringify(openApiOf(endpoints, version, `http://${headers.host}`)),
      );
    if (!isToken(this.#token, /^bearer +(.+)$/i.exec(headers.authorization ?? '')?.[1] ?? null)) {
      const error = denied(
        'the token is missing or wrong',
        'send the header Authorization: Bearer TOKEN',
      );
      return refuse(response.setHeader('www-authenticate', 'Bearer'), error, 401);
    }
    const paths = endpoints.map(({ verb }) => `/v1/${verb}`);
    const endpoint = endpoints[paths.indexOf(path)];
    if (endpoint === undefined)
      return refuse(response, unknown('nothing is served at', path, paths), 404);
    const methods = endpoint.isRead ? ['GET', 'POST'] : ['POST'];
    if (!methods.includes(method ?? ''))
      return refuse(
        response.setHeader('allow', methods),
        usage(`${path} needs ${methods.join(' or ')}`),
        405,
      );
    const body = await readJson(request, bodyBytesMax);
    if (body !== undefined && query !== '')
      throw usage('the request has both a query and a body', 'use one of them');
    await this.#run(
      commandLineOf(endpoint, body ?? parse(query, '&', '=', { maxKeys: 0 })),
      response,
    );
  }

  /** Stops the running commands, which clean up as they do after Ctrl-C. */
  async close(): Promise<void> {
    for (const child of this.#running.keys()) if (!child.killed) child.kill();
    await Promise.allSettled(this.#running.values());
    await this.#reaper.end();
  }

  async #run({ words, input, isStream }: CommandLine, response: ServerResponse): Promise<void> {
    if (this.#running.size >= commandsMax)
      throw new DsysError({
        code: 'overloaded',
        message: `${commandsMax} commands are running`,
        hint: 'try again when one has ended',
      });
    if (isStream && response.destroyed) return;
    const child = spawn(process.execPath, [join(packageRoot(), 'bin/dsys.js'), ...words], {
      env: { ...ownEnvironment(), DSYS_CLUSTER: this.#cluster, [keepDefaultVariable]: '1' },
      stdio: ['pipe', 'pipe', 'ignore'],
      detached: true,
    });
    const ended = once(child, 'close').finally(() => this.#running.delete(child));
    this.#running.set(child, ended);
    // Ignore a broken pipe, because the command's response is the more useful error.
    child.stdin.on('error', () => undefined).end(input);
    if (isStream && child.pid !== undefined) {
      response.writeHead(200, { 'content-type': 'application/x-ndjson' }).flushHeaders();
      child.stdout.pipe(response).once('close', () => {
        child.stdout.resume();
        if (!child.killed) child.kill();
      });
      await ended.finally(this.#reaper.watchGroup(child.pid));
      return;
    }
    // Let the command finish even if the caller disconnects. A half-done change is worse than an unreported
    // one.
    const [json, [code]] = await Promise.all([buffer(child.stdout), ended]);
    if (json.length === 0)
      throw new DsysError({
        code: 'outcome-unknown',
        outcome: 'unknown',
        message: 'the command ended without a response',
      });
    send(response.setHeader('dsys-exit-code', code ?? exitCodes.bug), statusOf(code), json);
  }
}

function statusOf(exitCode: number): number {
  return statuses[exitCode]?.[0] ?? 500;
}

function denied(message: string, hint: string): DsysError {
  return new DsysError({ code: 'unauthorized', message, hint });
}

function refuse(
  response: ServerResponse,
  error: DsysError,
  status = statusOf(error.exitCode),
): void {
  if (response.headersSent) response.destroy();
  else
    send(
      response.setHeader('dsys-exit-code', error.exitCode),
      status,
      `${JSON.stringify(failureJson(error))}\n`,
    );
}

function send(response: ServerResponse, status: number, json: string | Buffer): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(json);
}
