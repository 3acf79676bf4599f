// Relays the connections of an application to PostgreSQL. An observer sees each statement and each response
// before it is passed on, and can hold it or cut its connection. TLS ends here, so that they can be read.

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

/** The names of the two sides in reports. */
export const program = 'app';
export const server = 'postgres';

/** Returns what to do before the message is passed on, if anything. */
export type SqlObserver = (message: Message, link: Link) => (() => unknown) | null;

const certificateMsMax = 30_000;

export class SqlProxy {
  readonly links = new Set<Link>();
  observer: SqlObserver = () => null;
  /** While this is pending, nothing new reaches the server. */
  gate: Promise<unknown> | null = null;
  /** The port of PostgreSQL itself. */
  readonly port: number;
  readonly #directory: string;
  #count = 0;
  #secureContext: Promise<SecureContext | null> | undefined;

  /** `directory` gets the certificate. */
  constructor(port: number, directory: string) {
    this.port = port;
    this.#directory = directory;
  }

  async accept(socket: Socket): Promise<void> {
    const client = await this.#negotiate(socket);
    const link = new Link(`${program}#${++this.#count}`, socket, client, this.port);
    this.links.add(link);
    await link.relay(this).finally(() => this.links.delete(link));
  }

  /** Answers the requests for encryption that precede the startup message. */
  async #negotiate(socket: Socket): Promise<Socket> {
    for (let client = socket; ; ) {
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
  readonly conversation: Conversation;
  readonly #socket: Socket;
  readonly #client: Socket;
  readonly #server: Socket;
  #isCut = false;

  /** `client` is `socket`, or TLS on top of it. */
  constructor(name: string, socket: Socket, client: Socket, port: number) {
    this.name = name;
    this.conversation = new Conversation({ requests: server, responses: program }, name);
    this.#socket = socket;
    this.#client = client;
    this.#server = connect({ host, port, noDelay: true }).on('error', ignore);
  }

  /** PostgreSQL lists its sessions by this port. */
  get localPort(): number {
    return this.#server.localPort ?? 0;
  }

  /** Drivers tell these apart: some repeat a statement after an orderly close, but not after a reset. */
  cut(isOrderly: boolean): void {
    this.#isCut = true;
    this.#server.destroy();
    if (!isOrderly && !this.#socket.destroyed) this.#socket.resetAndDestroy();
  }

  /** Resolves when one side has ended the connection. */
  async relay(proxy: SqlProxy): Promise<void> {
    await Promise.race([
      this.#pass(proxy, 'requests', this.#client, this.#server),
      this.#pass(proxy, 'responses', this.#server, this.#client),
    ]);
  }

  async #pass(proxy: SqlProxy, direction: Direction, from: Socket, to: Socket): Promise<void> {
    for await (const bytes of chunksOf(from)) {
      if (direction === 'requests') await proxy.gate;
      if (!this.#isCut) await this.#passChunk(proxy, direction, bytes, to);
    }
    to.end();
  }

  async #passChunk(proxy: SqlProxy, direction: Direction, bytes: Buffer, to: Socket) {
    const write = { direction, bytes, atMs: wallMs(), originOf: () => null };
    const send = (part: Buffer) => new Promise((resolve) => to.write(part, resolve));
    let sent = 0;
    let at = 0;
    for (const message of this.conversation.messagesIn(write)) {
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
