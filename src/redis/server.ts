// Accepts Redis clients on the loopback interface, reads their requests and sends the responses.

import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import type { NetworkEffect } from '../foundation/faults/kinds.ts';
import type { CommandFaults, GatewayFaults, Loss } from './faults.ts';
import {
  encode,
  errorReply,
  type Protocol,
  type Reply,
  RequestReader,
  type Words,
} from './resp.ts';
import { type Gateway, type Link, Session } from './session.ts';

const loopback = '127.0.0.1';
/** As in Redis. */
const clientsMax = 10_000;
/** How long a client may still send after its last response. */
const lingerMs = 1000;
/**
 * How many bytes of requests are read ahead while a command is blocked. The server must keep reading to
 * notice that a blocked client has disconnected.
 */
const readAheadBytes = 1 << 20;

export class RedisServer {
  readonly listener: Server;
  readonly #faults: GatewayFaults;
  readonly #connections = new Set<Connection>();
  #port = 0;

  /** Without `admits`, every client is served, as in a simulation. */
  constructor(
    gateway: Gateway,
    faults: GatewayFaults,
    admits?: (socket: Socket) => Promise<boolean>,
  ) {
    this.#faults = faults;
    const options = { noDelay: true, allowHalfOpen: true, pauseOnConnect: admits !== undefined };
    this.listener = createServer(options, async (socket) => {
      if (admits && !(await admits(socket))) return deny(socket);
      const connection = new Connection(socket, gateway, faults);
      this.#connections.add(connection);
      socket.on('close', () => this.#connections.delete(connection));
      void connection.serve();
    });
    this.listener.maxConnections = clientsMax;
  }

  /** Returns the port. Rejects if it cannot be used. */
  async start(port: number): Promise<number> {
    await once(this.listener.listen(port, loopback), 'listening');
    this.#port = (this.listener.address() as AddressInfo).port;
    return this.#port;
  }

  /** Replaces the active faults. They take effect by the end of the current turn of the event loop. */
  change(effects: readonly NetworkEffect[]): void {
    if (!this.#faults.change(effects)) return;
    this.listen();
    for (const connection of this.#connections) connection.onFaultChanged();
  }

  /** Opens the port, or closes it while a fault refuses clients. Also retries if opening it failed before. */
  listen(): void {
    const refuses = this.#faults.fault?.how === 'refuse';
    if (refuses && this.listener.listening) this.listener.close();
    if (!refuses && !this.listener.listening) this.listener.listen(this.#port, loopback);
  }
}

/** Redis responds in the same way in its protected mode. */
function deny(socket: Socket): void {
  const error =
    'DENIED only the user who started this cluster can connect; ' +
    'to let others in, that user can run: dsys redis --allow-other-users';
  socket.on('error', () => socket.destroy());
  socket.write(encode({ error }, 2));
  closeGently(socket);
}

/**
 * Closes the connection, but keeps reading what the client sends. Otherwise the system would reset the
 * connection, and the client might lose its last responses.
 */
function closeGently(socket: Socket): void {
  if (socket.destroyed) return;
  socket.unpipe().resume();
  socket.end(() => {
    const timer = setTimeout(() => socket.destroy(), lingerMs);
    socket.once('close', () => clearTimeout(timer));
  });
}

class Connection implements Link {
  readonly address: string;
  readonly localAddress: string;
  readonly #socket: Socket;
  readonly #input = new PassThrough({ writableHighWaterMark: readAheadBytes });
  readonly #session: Session;
  readonly #answers: Answers;
  readonly #faults: GatewayFaults;
  /** True after a fault has lost a request. No later request is executed. */
  #isDeaf = false;

  constructor(socket: Socket, gateway: Gateway, faults: GatewayFaults) {
    this.#faults = faults;
    this.address = `${socket.remoteAddress}:${socket.remotePort}`;
    this.localAddress = `${socket.localAddress}:${socket.localPort}`;
    this.#socket = socket;
    this.#session = new Session(gateway, this);
    this.#answers = new Answers(socket);
    // A client may disconnect at any time, which discards its open transaction.
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.end());
    socket.on('end', () => this.#session.unblock());
    socket.pipe(this.#input);
  }

  async serve(): Promise<void> {
    try {
      await this.#readRequests();
    } catch (cause) {
      if (!this.#input.destroyed) this.#answers.add(errorReply(cause), this.#session.protocol);
    }
    this.#session.close();
    await this.#answers.sent;
    closeGently(this.#socket);
  }

  push(message: Reply): void {
    this.#answers.push(message, this.#session.protocol);
  }

  end(): void {
    // If the client is waiting in a blocking command, close the socket at once, without a response.
    if (this.#session.isBlocked) this.#socket.destroy();
    this.#session.close();
    this.#input.destroy();
  }

  onFaultChanged(): void {
    const how = this.#faults.fault?.how;
    this.#session.setReadOnly(how === 'readonly');
    if (how === 'refuse' || this.#isDeaf || this.#answers.isMute) this.#socket.destroy();
  }

  #execute(words: Words): void {
    const session = this.#session;
    const commandFaults: CommandFaults = this.#faults.isQuiet
      ? {}
      : this.#faults.faultsOf(session.preview(words));
    this.#isDeaf = commandFaults.request !== undefined;
    const reply = this.#isDeaf ? null : session.execute(words);
    const bytes = words.reduce((sum, { length }) => sum + length, 0);
    // Read `session.protocol` only now, because HELLO's own response must use the version that it chose.
    this.#answers.add(reply, session.protocol, bytes, commandFaults);
  }

  /** Reads and executes requests until the client stops sending. */
  async #readRequests(): Promise<void> {
    const reader = new RequestReader();
    const session = this.#session;
    const answers = this.#answers;
    for await (const chunk of this.#input.iterator({ destroyOnReturn: false })) {
      for (const words of reader.requests(chunk)) {
        if (this.#input.destroyed) return;
        if (!this.#isDeaf) this.#execute(words);
        if (this.#socket.readableEnded) session.unblock();
        if (session.barrier !== null) await session.barrier;
        if (answers.isFull) await answers.sent;
      }
    }
  }
}

/**
 * Limits the number and size of concurrent requests, because the nodes must respond to all of them in time.
 */
const openMax = 4096;
const openBytesMax = 8 << 20;
/** As in Redis, a subscriber with more unread bytes than this is disconnected. */
const unreadBytesMax = 32 << 20;

/** Sends the responses to one client in the order of its requests, although the commands run concurrently. */
class Answers {
  readonly #socket: Socket;
  #open = 0;
  #openBytes = 0;
  /** The size of the latest response, as an estimate for the next one. */
  #answerBytes = 0;
  /** The published messages that are queued behind the latest response. */
  #messages: string[] | null = null;
  #messageBytes = 0;
  #isGathering = false;
  /** True after a fault has lost a response. No later response is sent. */
  isMute = false;
  /** Resolves when all responses so far have been sent, or can no longer be sent. */
  sent: Promise<void> = Promise.resolve();

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  get isFull(): boolean {
    return this.#open >= openMax || this.#openBytes >= openBytesMax;
  }

  add(
    reply: Reply | Promise<Reply>,
    protocol: Protocol,
    requestBytes = 0,
    commandFaults: CommandFaults = {},
  ): void {
    const bytes = requestBytes + this.#answerBytes;
    this.#open += 1;
    this.#openBytes += bytes;
    this.#messages = null;
    this.sent = this.sent.then(async () => {
      const given = await reply;
      if (!this.isMute)
        this.#lose(
          commandFaults.answer ? await commandFaults.answer(given) : commandFaults.request,
        );
      const answer = encodeOrRefuse(given, protocol);
      this.#answerBytes = answer.length;
      await this.#send(answer);
      this.#open -= 1;
      this.#openBytes -= bytes;
    });
  }

  push(message: Reply, protocol: Protocol): void {
    const bytes = encode(message, protocol);
    this.#messageBytes += bytes.length;
    if (this.#messageBytes > unreadBytesMax) this.#socket.destroy();
    else if (this.#messages !== null) this.#messages.push(bytes);
    else this.#sendMessages([bytes]);
  }

  #lose(loss: Loss | undefined): void {
    this.isMute = loss !== undefined;
    // `destroySoon` still delivers the earlier responses.
    if (loss === 'break') this.#socket.destroySoon();
  }

  #sendMessages(messages: string[]): void {
    this.#messages = messages;
    this.sent = this.sent.then(async () => {
      if (this.#messages === messages) this.#messages = null;
      const bytes = messages.join('');
      await this.#send(bytes);
      this.#messageBytes -= bytes.length;
    });
  }

  /** Waits if the client does not read. */
  #send(bytes: string): Promise<void> {
    this.#gather();
    return new Promise((resolve) => {
      if (
        this.isMute ||
        !this.#socket.writable ||
        this.#socket.write(bytes, 'latin1', () => resolve())
      )
        resolve();
    });
  }

  /** Corks the socket, so that responses that are ready at the same time are sent in one write. */
  #gather(): void {
    if (this.#isGathering) return;
    this.#isGathering = true;
    this.#socket.cork();
    process.nextTick(() => {
      this.#isGathering = false;
      this.#socket.uncork();
    });
  }
}

function encodeOrRefuse(reply: Reply, protocol: Protocol): string {
  try {
    return encode(reply, protocol);
  } catch (cause) {
    return encode(errorReply(cause), protocol);
  }
}
