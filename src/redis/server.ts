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
/** Requests are read ahead, because only the end of them shows that a blocked client has gone. */
const readAheadBytes = 1 << 20;

export class RedisServer {
  readonly listener: Server;
  readonly #faults: GatewayFaults;
  readonly #connections = new Set<Connection>();
  #port = 0;

  constructor(gateway: Gateway, faults: GatewayFaults) {
    this.#faults = faults;
    this.listener = createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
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

  /** In effect when the current turn of the event loop has ended. */
  change(effects: readonly NetworkEffect[]): void {
    if (!this.#faults.change(effects)) return;
    this.listen();
    for (const connection of this.#connections) connection.onFaultChanged();
  }

  /** Opens the port unless clients are refused, also if it could not be opened before. */
  listen(): void {
    const refuses = this.#faults.fault?.how === 'refuse';
    if (refuses && this.listener.listening) this.listener.close();
    if (!refuses && !this.listener.listening) this.listener.listen(this.#port, loopback);
  }
}

class Connection implements Link {
  readonly address: string;
  readonly localAddress: string;
  readonly #socket: Socket;
  readonly #input = new PassThrough({ writableHighWaterMark: readAheadBytes });
  readonly #session: Session;
  readonly #answers: Answers;
  readonly #faults: GatewayFaults;
  /** A request was lost, so no later one is executed. */
  #isDeaf = false;

  constructor(socket: Socket, gateway: Gateway, faults: GatewayFaults) {
    this.#faults = faults;
    this.address = `${socket.remoteAddress}:${socket.remotePort}`;
    this.localAddress = `${socket.localAddress}:${socket.localPort}`;
    this.#socket = socket;
    this.#session = new Session(gateway, this);
    this.#answers = new Answers(socket);
    // A client may vanish at any time. Its transaction vanishes with it.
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
    this.#close();
  }

  push(message: Reply): void {
    this.#answers.push(message, this.#session.protocol);
  }

  end(): void {
    // A blocked client gets no response.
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
    // The response to HELLO uses the version that it has chosen.
    this.#answers.add(reply, session.protocol, bytes, commandFaults);
  }

  /** Until the client stops sending. */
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

  /**
   * Reads what the client still sends. Otherwise the system would reset the connection, and the client might
   * lose its last answers.
   */
  #close(): void {
    const socket = this.#socket;
    if (socket.destroyed) return;
    socket.unpipe().resume();
    socket.end(() => {
      const timer = setTimeout(() => socket.destroy(), lingerMs);
      socket.once('close', () => clearTimeout(timer));
    });
  }
}

/** Requests that run at the same time, and their size: the nodes must answer all of them in time. */
const openMax = 4096;
const openBytesMax = 8 << 20;
/** A subscriber that leaves more unread is disconnected, as in Redis. */
const unreadBytesMax = 32 << 20;

/** The responses to one client, in the order of its requests, although the commands run side by side. */
class Answers {
  readonly #socket: Socket;
  #open = 0;
  #openBytes = 0;
  /** The size of the latest answer. The next one is probably similar. */
  #answerBytes = 0;
  /** The messages after the latest answer, while they wait. */
  #messages: string[] | null = null;
  #messageBytes = 0;
  #isGathering = false;
  /** A response was lost, so no later one is sent. */
  isMute = false;
  /** Resolves when all answers so far have been sent, or cannot be sent any more. */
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
    // The responses before this one still arrive.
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

  /** Answers that are ready at the same time leave together. */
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
