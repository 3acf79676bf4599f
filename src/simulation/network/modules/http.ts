// Node's `http` runs unchanged on simulated sockets, except where it shares state between programs or reads
// the real clock: connection pools, the Date header, and the timeouts of servers.

import http, { type Agent, type IncomingMessage } from 'node:http';
import https from 'node:https';
import type { Server, Socket } from 'node:net';
import { currentGuest, type Guest, outside } from '../../guest/guest.ts';
import { type AnyFunction, type Call, replace } from '../../guest/replacement.ts';
import { socketsOf } from '../process-sockets.ts';
import { memberOf, symbolOf } from './internals.ts';
import { SocketHandle } from './socket-handle.ts';

export function replaceHttp(): void {
  replace(http.Agent.prototype, { getName: poolName });
  for (const agent of [http.globalAgent, https.globalAgent]) divideAgent(agent, globalSettings);
  replace(http.OutgoingMessage.prototype, { _storeHeader: storeHeader });
}

const dividedAgents = new WeakSet<Agent>();
/** What a program sets on a global agent must not reach other programs, later runs or the test runner. */
const globalSettings = [
  'maxSockets',
  'maxFreeSockets',
  'maxTotalSockets',
  'keepAlive',
  'keepAliveMsecs',
];

/**
 * Wraps the method with which an HTTP agent names a socket pool, and gives each simulated process its own
 * pools in that agent. Processes may share an agent, such as the global one. This is the place to separate
 * them, because an agent always asks for a pool's name before it uses the pool.
 */
function poolName({ guest, self, real }: Call, ...given: unknown[]): unknown {
  socketsOf(guest, 'http.request');
  divideAgent(self as Agent, []);
  return real(...given);
}

function divideAgent(agent: Agent, settings: readonly string[]): void {
  if (dividedAgents.has(agent)) return;
  dividedAgents.add(agent);
  for (const name of ['sockets', 'freeSockets', 'requests']) {
    const pools: object = Reflect.get(agent, name);
    const isUnused = Object.keys(pools).length === 0 && currentGuest() !== undefined;
    if (isUnused) Reflect.set(agent, name, Object.create(null));
    divideMember(agent, name, () => Object.create(null));
    // If the original pool object is still empty, make it the current guest's own, because the calling code
    // in Node.js may already hold a reference to it.
    if (isUnused) Reflect.set(agent, name, pools);
  }
  divideMember(agent, 'totalSocketCount', () => 0);
  for (const name of settings) divideMember(agent, name, (ofHost) => ofHost);
}

/** Gives each guest its own value of this property. Code outside guests keeps the current value. */
function divideMember(agent: Agent, name: string, create: (ofHost: unknown) => unknown): void {
  const values = new WeakMap<object, unknown>([[agent, Reflect.get(agent, name)]]);
  Reflect.defineProperty(agent, name, {
    get() {
      const owner = currentGuest() ?? agent;
      if (!values.has(owner)) values.set(owner, create(values.get(agent)));
      return values.get(owner);
    },
    set: (value) => values.set(currentGuest() ?? agent, value),
  });
}

/**
 * Gives the Date header the simulated time. Node.js caches the real date for a second, using a real timer.
 */
function storeHeader({ self, real }: Call, firstLine: string, headers: object | null): unknown {
  const message = self as { readonly sendDate: boolean; _header: string };
  // The headers can be an object, a list of pairs, or a flat list.
  const words = Object.entries(headers ?? {}).flat(2);
  if (!message.sendDate || words.some((word) => /^date$/i.test(word)))
    return real(firstLine, headers);
  outside(() => real(firstLine, headers));
  message._header = message._header.replace(/(?<=\r\nDate: ).*/, new Date().toUTCString());
  return undefined;
}

/** The parser of one connection. */
interface Parser {
  readonly socket: Socket;
  /** The latest request whose headers are complete. */
  readonly incoming: IncomingMessage | null;
}

interface ParserList {
  /** Returns the parsers that are in the middle of a request, or have not received one yet. */
  active(): readonly Parser[];
  expired(headersMs: number, requestMs: number): readonly Parser[];
}

/** Runs Node's own check for `headersTimeout` and `requestTimeout` on simulated time. */
export function simulateRequestTimeouts(server: Server, guest: Guest): void {
  const track = server
    .listeners('listening')
    .find(({ name }) => name === 'setupConnectionsTracking') as AnyFunction | undefined;
  if (track === undefined) return;
  const timeouts = new RequestTimeouts(server, guest);
  server.off('listening', track);
  server.prependListener('listening', () => timeouts.takeOver(track));
  server.prependListener('connection', (socket) => timeouts.watch(socket));
}

class RequestTimeouts {
  readonly #server: Server;
  readonly #guest: Guest;
  /** When the latest request of each connection began. */
  readonly #startsMs = new WeakMap<Socket, number>();
  #check = (): void => undefined;
  #sinceMs = 0;
  #isScheduled = false;

  constructor(server: Server, guest: Guest) {
    this.#server = server;
    this.#guest = guest;
  }

  /** Lets Node.js start its real interval timer, then stops the timer and keeps its callback. */
  takeOver(track: AnyFunction): void {
    outside(() => track.call(this.#server));
    const key = symbolOf(this.#server, 'http.server.connectionsCheckingInterval');
    const interval: NodeJS.Timeout = Reflect.get(this.#server, key);
    this.#check = Reflect.get(interval, '_onTimeout');
    this.#sinceMs = this.#guest.uptimeMs();
    interval.close();
    // Store a dummy timer, which Node.js clears instead of the real interval when the server closes.
    Reflect.set(this.#server, key, { _onTimeout: this.#check, _destroyed: false });
    this.#parsers.expired = (headersMs, requestMs) =>
      this.#parsers.active().filter((parser) => {
        const ageMs = this.#guest.uptimeMs() - (this.#startsMs.get(parser.socket) ?? Infinity);
        const limitsMs = [requestMs, parser.incoming?.complete === false ? 0 : headersMs];
        const isExpired = limitsMs.some((limitMs) => limitMs > 0 && ageMs > limitMs);
        return isExpired && this.#startsMs.delete(parser.socket);
      });
  }

  watch(socket: Socket): void {
    const handle: unknown = Reflect.get(socket, '_handle');
    if (!(handle instanceof SocketHandle)) return;
    this.#begin(socket);
    handle.beforeRead = () => {
      const parser: Parser | null = Reflect.get(socket, 'parser');
      if (parser !== null && !this.#parsers.active().includes(parser)) this.#begin(socket);
    };
  }

  get #parsers(): ParserList {
    return memberOf(this.#server, 'http.server.connections');
  }

  #begin(socket: Socket): void {
    this.#startsMs.set(socket, this.#guest.uptimeMs());
    this.#schedule();
  }

  /**
   * Schedules the next check. Checks run only while a request is incomplete, so an idle run can end
   * immediately.
   */
  #schedule(): void {
    if (this.#isScheduled) return;
    const intervalMs: number = Reflect.get(this.#server, 'connectionsCheckingInterval') || 1;
    this.#isScheduled = true;
    this.#guest.after(intervalMs - ((this.#guest.uptimeMs() - this.#sinceMs) % intervalMs), () => {
      this.#isScheduled = false;
      if (!this.#server.listening) return;
      this.#check();
      if (this.#parsers.active().length > 0) this.#schedule();
    });
  }
}
