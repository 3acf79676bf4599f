// The server of the page: one HTML file, the events of a timeline, and the commands that the page may run.
//
//   source ──► History ──► GET /events, which each page repeats at its own pace
//   source.run ◄── POST /run
//   source.reply ◄── POST /reply
//   source.select ◄── POST /select
//   source.keys ◄── POST /keys

import type { IncomingMessage, ServerResponse } from 'node:http';
import {
  type KeyListing,
  type KeyQuery,
  listedKeysMax,
  requestBytesMax,
} from '../../core/model/key-listing.ts';
import { consistencies } from '../../core/model/operation.ts';
import { checkKey } from '../../database/client/dispatch/requests.ts';
import { DsysError, errorMessage, usageError } from '../../foundation/errors.ts';
import { newToken } from '../../foundation/home/token-file.ts';
import type { TimelineEvent } from '../../timeline/event.ts';
import { pageWith } from '../../timeline/offline-page.ts';
import {
  type CommandLine,
  commandLineOf,
  fieldsOfWords,
  readEndpoints,
} from '../http-api/endpoints.ts';
import type { Outcome } from '../http-api/gateway.ts';
import {
  commonHeaders,
  isLocal,
  isToken,
  listenLocally,
  readJson,
} from '../http-api/local-server.ts';
import { callerGone } from '../http-api/responses.ts';
import { History } from './history.ts';

export interface ViewerSource {
  /**
   * Batches of events: first all so far, then new ones as they happen. Ends when the timeline is
   * complete.
   */
  events(signal: AbortSignal): AsyncIterable<readonly TimelineEvent[]>;
  /** Runs commands against the cluster. null: a recorded or simulated run, which cannot be changed. */
  readonly run: ((line: CommandLine) => Promise<Outcome>) | null;
  /** The value of --name that a command needs in a terminal, or null if it finds the cluster without. */
  readonly nameFlag?: () => string | null;
  /** Receives the learner's clicks when a lesson is taken in the browser. */
  readonly reply?: (clicked: unknown) => Promise<void>;
  /** Receives the key that the page shows, so that its replicas become part of the events. */
  readonly select?: (key: string) => void;
  /** Reads stored keys for the table and the form. Without it, the page lists recently used keys. */
  readonly keys?: (query: KeyQuery) => Promise<KeyListing>;
}

export interface Viewer {
  /** The page's URL, including the token. */
  readonly address: string;
  /** Pages that are loaded from now on show this source. */
  replace(source: ViewerSource): void;
  close(): Promise<void>;
}

interface Context {
  readonly source: ViewerSource;
  readonly history: History;
  readonly token: string;
  /** Aborts when the viewer is closed, or shows another source. */
  readonly signal: AbortSignal;
}

/** Resolves when it listens. Without a port it takes a free one. */
export async function openViewer(options: {
  readonly source: ViewerSource;
  readonly port: number | null;
}): Promise<Viewer> {
  const { source, port } = options;
  let ending = new AbortController();
  const token = newToken();
  let context = { source, history: new History(), token, signal: ending.signal };
  const server = await listenLocally(port, (request, response) => {
    response.setHeaders(new Map(Object.entries(commonHeaders)));
    answer(request, response, context).catch((cause) => fail(response, cause));
  });
  void readSource(context);
  return {
    // Browsers do not send what follows the #, so the token appears in no log.
    address: `${server.url}/#${token}`,
    replace: (next) => {
      ending.abort();
      ending = new AbortController();
      context = {
        source: next,
        history: context.history.successor(),
        token,
        signal: ending.signal,
      };
      void readSource(context);
    },
    close: async () => {
      ending.abort();
      await server.close();
    },
  };
}

async function readSource({ source, history, signal }: Context): Promise<void> {
  let t = 0;
  try {
    for await (const events of source.events(signal)) {
      history.add(events);
      t = events.at(-1)?.t ?? t;
    }
  } catch (cause) {
    if (signal.aborted) return;
    const why = errorMessage(cause);
    history.add([{ t, kind: 'note', node: null, text: `The timeline has ended: ${why}` }]);
  }
  history.complete();
}

async function answer(
  request: IncomingMessage,
  response: ServerResponse,
  context: Context,
): Promise<void> {
  const { token, source, history } = context;
  const url = new URL(request.url ?? '/', 'http://localhost');
  if (!isLocal(request))
    return refuse(response, 403, 'open the address that was printed at the start');
  if (request.method === 'GET' && url.pathname === '/') {
    // The rest of the policy is in the page itself.
    response.setHeader('content-security-policy', "frame-ancestors 'none'");
    response.setHeader('referrer-policy', 'no-referrer');
    response.setHeader('content-type', 'text/html; charset=utf-8');
    const canRun = source.run !== null;
    const canReply = source.reply !== undefined;
    const nameFlag = source.nameFlag?.() ?? null;
    response.end(pageWith({ title: 'dsys', canRun, canReply, nameFlag, packed: null }));
    return;
  }
  if (!isToken(token, url.searchParams.get('token')))
    return refuse(
      response,
      403,
      'the token is missing or wrong; open the address that dsys printed last',
    );
  if (request.method === 'GET' && url.pathname === '/events')
    return sendEvents(response, history, Number(url.searchParams.get('after') ?? Number.NaN));
  if (request.method === 'POST' && url.pathname === '/run')
    return runAction(request, response, source);
  if (request.method === 'POST' && url.pathname === '/reply' && source.reply !== undefined) {
    await source.reply(await readJson(request, requestBytesMax));
    return sendResult(response, { exitCode: 0, json: {} });
  }
  if (request.method === 'POST' && url.pathname === '/select') {
    const key = expectKey(await readJson(request, requestBytesMax));
    source.select?.(key);
    return sendResult(response, { exitCode: 0, json: {} });
  }
  if (request.method === 'POST' && url.pathname === '/keys') {
    const query = parseKeyQuery(await readJson(request, requestBytesMax));
    return sendResult(response, (await source.keys?.(query)) ?? {});
  }
  refuse(response, 404, 'not found');
}

async function runAction(
  request: IncomingMessage,
  response: ServerResponse,
  { run }: ViewerSource,
): Promise<void> {
  if (run === null) return refuse(response, 409, 'this run is over and cannot be changed');
  const { exitCode, output } = await run(
    parseCommand(await readJson(request, requestBytesMax), request),
  );
  sendResult(response, { exitCode, json: JSON.parse(String(output)) });
}

function sendResult(response: ServerResponse, result: object): void {
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify(result));
}

function refuse(response: ServerResponse, status: number, message: string): void {
  response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' });
  response.end(`${message}\n`);
}

/** Sends an error in the same form as the result of a command. */
function fail(response: ServerResponse, cause: unknown): void {
  if (response.headersSent) return void response.destroy();
  const { message } = cause instanceof Error ? cause : new Error(String(cause));
  const isUsage = cause instanceof DsysError;
  const hint = isUsage ? cause.hint : '';
  response.writeHead(isUsage ? 400 : 500, { 'content-type': 'application/json' });
  response.end(JSON.stringify({ exitCode: 1, json: { error: { message, hint } } }));
}

/**
 * How long a request for events waits for news. The empty response tells the page that the server is alive.
 * It also frees the connection, of which a browser has only six for all its tabs.
 */
const heartbeatMs = 1000;

async function sendEvents(response: ServerResponse, history: History, seen: number): Promise<void> {
  await history.waitForNews(seen, heartbeatMs);
  sendResult(response, history.readAfter(seen));
}

/** Accepts the commands of the HTTP API, except those that never end or that write to a directory. */
function parseCommand(words: unknown, { socket }: IncomingMessage): CommandLine {
  if (!isTexts(words)) throw refused('expected a list of words');
  const [verb = '', ...rest] = words;
  const endpoint = readEndpoints().get(verb);
  if (endpoint === undefined) throw refused(`the page cannot run ${JSON.stringify(verb)}`);
  const line = commandLineOf(endpoint, fieldsOfWords(endpoint, rest));
  if (line.isStream) throw refused(`the page cannot run ${verb} in this way`);
  return endpoint.isRead ? { ...line, callerGone: callerGone(socket) } : line;
}

function parseKeyQuery(body: unknown): KeyQuery {
  const {
    key,
    via,
    level: named,
    prefix,
    after,
    limit: given,
  } = (body ?? {}) as Record<string, unknown>;
  const level = consistencies.find((each) => each === named);
  if (typeof key === 'string' && typeof via === 'string' && level) return { key, via, level };
  const limit = Number(given);
  if (typeof prefix !== 'string' || !Number.isInteger(limit) || limit < 1 || limit > listedKeysMax)
    throw refused(
      `expected a key with its route, or a prefix and a limit from 1 to ${listedKeysMax}`,
    );
  return { prefix, limit, ...(after !== undefined && { after: expectKey(after) }) };
}

function expectKey(key: unknown): string {
  if (typeof key !== 'string') throw refused('expected a key');
  checkKey(key);
  return key;
}

function isTexts(words: unknown): words is readonly string[] {
  return Array.isArray(words) && words.every((word) => typeof word === 'string');
}

function refused(message: string): DsysError {
  return usageError(message, 'use the command line for this');
}
