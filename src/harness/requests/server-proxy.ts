// Relays the connections of the applications to PostgreSQL, Redis and the mocks. An observer sees each
// message before it is passed on, and can hold it or cut its connection. TLS to PostgreSQL ends here.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { createSecureContext, type SecureContext, TLSSocket } from 'node:tls';
import { runBriefly } from '../../cluster/processes/child-process.ts';
import { host } from '../../cluster/services/placeholders.ts';
import type { Direction } from '../../foundation/faults/proxy/connection.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { Conversation } from '../../verification/protocols/conversation.ts';
import type { Message } from '../../verification/protocols/message.ts';
import { openingIn } from '../../verification/protocols/postgres-frames.ts';
import type { Login } from './sessions.ts';

/** The names of the two sides in reports. */
export const program = 'app';
export const server = 'postgres';

/** Returns what to do before the message is passed on, if anything. */
export type Observer = (message: Message, link: Link) => (() => unknown) | null;

export interface Callee {
  readonly kind: 'postgres' | 'redis' | 'mock';
  /** Its name in reports. */
  readonly peer: string;
  readonly port: number;
  /** For Redis: the worker that has connected, unless it is another application. */
  readonly worker?: string | undefined;
  /** Gets what has reached the server and what it has sent, and null at the end. */
  readonly onBytes?: (link: Link, direction: Direction, bytes: Buffer | null) => void;
}

const certificateMsMax = 30_000;

export class ServerProxy {
  readonly links = new Set<Link>();
  observer: Observer = () => null;
  /** While this is pending, nothing new reaches the server. */
  gate: Promise<unknown> | null = null;
  /** That of PostgreSQL itself. */
  readonly login: Login;
  readonly #directory: string;
  #count = 0;
  #secureContext: Promise<SecureContext | null> | undefined;

  /** `directory` gets the certificate. */
  constructor(login: Login, directory: string) {
    this.login = login;
    this.#directory = directory;
  }

  async accept(
    socket: Socket,
    callee: Callee = { kind: 'postgres', peer: server, port: this.login.port },
  ): Promise<void> {
    const client = callee.kind === 'postgres' ? await this.#negotiate(socket) : socket;
    const link = new Link(`${program}#${++this.#count}`, socket, client, callee);
    this.links.add(link);
    await link.relay(this).finally(() => this.links.delete(link));
  }

  /** Answers the requests for encryption that precede the startup message. */
  async #negotiate(socket: Socket): Promise<Socket> {
    for (let client = socket; ;) {
      await once(client, 'readable');
      const bytes: Buffer | null = client.read();
      const kind = bytes && openingIn(bytes)?.kind;
      if (kind !== 'tls' && kind !== 'gssapi') {
        if (bytes !== null) client.unshift(bytes);
        return client;
      }
      if (kind === 'tls') this.#secureContext ??= createCertificate(this.#directory);
      const secureContext = kind === 'tls' && (await this.#secureContext);
      client.write(secureContext ? 'S' : 'N');
      if (secureContext)
        client = new TLSSocket(socket, { isServer: true, secureContext }).on('error', ignore);
    }
  }
}

/** One connection of the application, with its connection to the server. */
export class Link {
  readonly name: string;
  readonly callee: Callee;
  readonly conversation: Conversation;
  readonly #socket: Socket;
  readonly #client: Socket;
  readonly #server: Socket;
  #isCut = false;

  /** `client` is `socket`, or TLS on top of it. */
  constructor(name: string, socket: Socket, client: Socket, callee: Callee) {
    const { peer, port } = callee;
    this.name = name;
    this.callee = callee;
    this.conversation = new Conversation({ requests: peer, responses: program }, name, peer);
    this.#socket = socket;
    this.#client = client;
    this.#server = connect({ host, port, noDelay: true }).on('error', ignore);
  }

  /** PostgreSQL lists its sessions by this port. */
  get localPort(): number {
    return this.#server.localPort ?? 0;
  }

  /**
   * True while the server works on a request. A request to Redis never counts, because an idle worker waits
   * there for its next job with a blocking command.
   */
  get isRunning(): boolean {
    return this.callee.kind !== 'redis' && this.conversation.unanswered.length > 0;
  }

  /** Responds to an HTTP request in place of the server. */
  refuse(status: number): void {
    this.#client.write(
      `HTTP/1.1 ${status} Fault\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`,
    );
    this.cut(true);
  }

  /** Drivers tell these apart: some repeat a statement after an orderly close, but not after a reset. */
  cut(isOrderly: boolean): void {
    this.#isCut = true;
    this.#server.destroy();
    if (!isOrderly && !this.#socket.destroyed) this.#socket.resetAndDestroy();
  }

  /** Resolves when one side has ended the connection. */
  async relay(proxy: ServerProxy): Promise<void> {
    await Promise.race([
      this.#pass(proxy, 'requests', this.#client, this.#server),
      this.#pass(proxy, 'responses', this.#server, this.#client),
    ]);
  }

  async #pass(proxy: ServerProxy, direction: Direction, from: Socket, to: Socket): Promise<void> {
    for await (const bytes of chunksOf(from)) {
      if (direction === 'requests') await proxy.gate;
      if (!this.#isCut) await this.#passChunk(proxy, direction, bytes, to);
    }
    to.end();
    if (direction === 'responses') this.callee.onBytes?.(this, direction, null);
  }

  async #passChunk(proxy: ServerProxy, direction: Direction, bytes: Buffer, to: Socket) {
    const write = { direction, bytes, atMs: wallMs(), originOf: () => null };
    const send = (part: Buffer) => new Promise((resolve) => to.write(part, resolve));
    let sent = 0;
    let at = 0;
    const messages = this.conversation.messagesIn(write);
    if (direction === 'responses') this.callee.onBytes?.(this, direction, bytes);
    for (const message of messages) {
      const action = proxy.observer(message, this);
      if (action !== null) {
        // In a pipeline, the earlier messages are not affected.
        if (sent < at) await send(bytes.subarray(sent, at));
        sent = at;
        await action();
        if (this.#isCut) return;
      }
      at += message.bytes ?? 0;
    }
    if (direction === 'requests') this.callee.onBytes?.(this, direction, bytes);
    await send(bytes.subarray(sent));
  }
}

/** A connection that breaks ends like one that is closed. */
async function* chunksOf(socket: Socket): AsyncGenerator<Buffer> {
  try {
    yield* socket;
  } catch {
    return;
  }
}

/** Without openssl, the proxy declines TLS, as a server without a certificate does. */
async function createCertificate(cwd: string): Promise<SecureContext | null> {
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${host}`;
  const command = `openssl ${request} -keyout key.pem -out cert.pem`.split(' ');
  const { exitCode } = await runBriefly({ command, cwd, env: process.env }, certificateMsMax);
  const read = (name: string) => readFileSync(join(cwd, `${name}.pem`));
  return exitCode === 0 ? createSecureContext({ key: read('key'), cert: read('cert') }) : null;
}

function ignore(): void {}
