// Creates the ZeroMQ sockets of a node. (src/database/client/platform/real-platform.ts creates those of
// clients.)
//
//   linger: 0          unsent frames do not delay the exit of the process
//   mandatory, sendTimeout: 0
//                      sending to a disconnected or blocked client is an error
//   handover           a new connection of a peer replaces its old one
//   immediate          no frames are queued for a disconnected peer

import { existsSync, readFileSync } from 'node:fs';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { context, Dealer, Reply, Router } from 'zeromq';
import { limits } from '../../core/model/limits.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { monotonicMs } from '../node/clock.ts';

export type { Dealer, Reply };

/**
 * Linux's scheduling policy SCHED_BATCH (see sched(7)), for ZeroMQ's I/O thread. With it, that thread does
 * not preempt the main thread at each sent frame when all processors are busy.
 *
 * It is not set under gVisor, which lacks it and would make ZeroMQ abort the process. gVisor is recognized by
 * the missing /proc/self/sched.
 */
const batchPolicy = 3;
if (existsSync('/proc/self/sched') && hasUsualPolicy(readFileSync('/proc/self/stat', 'utf8')))
  context.threadSchedulingPolicy = batchPolicy;

/**
 * True if the process has the default scheduling policy (field 41 of /proc/self/stat, see proc(5)). Linux
 * does not let a process leave another policy, such as that of `chrt --idle`, and ZeroMQ would then abort.
 */
export function hasUsualPolicy(stat: string): boolean {
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[38] === '0';
}

/**
 * Extra room in the socket's size limit, for the routing id and so that slightly oversized frames arrive
 * and can be reported.
 */
const headerRoomBytes = 64 << 10;
/**
 * The length of ZeroMQ's queue for a peer. It is short because frames can be large, and PeerLink's byte
 * limit does not count the frames in this queue.
 */
const peerFramesMax = 64;
const clientFramesMax = 1000;

export interface ServerSocketOptions {
  readonly secretKey: string;
  /** See admission.ts. */
  readonly zapDomain: string;
  readonly audience: 'peers' | 'clients';
}

export function newServerSocket(options: ServerSocketOptions): Router {
  const bytesMax = options.audience === 'peers' ? limits.nodeFrameBytesMax : limits.frameBytesMax;
  return new Router({
    curveServer: true,
    curveSecretKey: options.secretKey,
    zapDomain: options.zapDomain,
    zapEnforceDomain: true,
    linger: 0,
    mandatory: true,
    sendTimeout: 0,
    handover: true,
    maxMessageSize: bytesMax + headerRoomBytes,
    receiveHighWaterMark: options.audience === 'peers' ? peerFramesMax : clientFramesMax,
    sendHighWaterMark: clientFramesMax,
  });
}

interface PeerSocketOptions {
  readonly secretKey: string;
  readonly publicKey: string;
  readonly serverKey: string;
  readonly routingId: string;
}

export function newPeerSocket(options: PeerSocketOptions): Dealer {
  return new Dealer({
    curveServerKey: options.serverKey,
    curvePublicKey: options.publicKey,
    curveSecretKey: options.secretKey,
    routingId: options.routingId,
    linger: 0,
    immediate: true,
    reconnectInterval: 10,
    reconnectMaxInterval: 50,
    sendHighWaterMark: peerFramesMax,
  });
}

/** On this socket ZeroMQ asks whether a new connection is allowed. */
export function bindAuthenticationSocket(): Reply {
  const socket = new Reply({ linger: 0 });
  socket.bindSync('inproc://zeromq.zap.01');
  return socket;
}

const workMsMax = 2;

interface Receiving {
  readonly closed: boolean;
  receive(): Promise<Buffer[]>;
}

/**
 * Passes each message of the socket to `onMessage` until the socket is closed. It yields to the event loop
 * after every 2 ms of work, because a long run of messages could delay timers by seconds. An error in
 * `onMessage` stops the process.
 */
export function receiveAll(socket: Receiving, onMessage: (parts: Buffer[]) => void): void {
  readUntilClosed(socket, onMessage).catch((error: unknown) => {
    setImmediate(() => {
      throw error;
    });
  });
}

async function readUntilClosed(
  socket: Receiving,
  onMessage: (parts: Buffer[]) => void,
): Promise<void> {
  // Counts only the time spent on messages, not the time spent waiting for them.
  let workedMs = 0;
  while (true) {
    const parts = await nextMessage(socket);
    if (parts === null) return;
    const begin = monotonicMs();
    onMessage(parts);
    workedMs += monotonicMs() - begin;
    if (workedMs < workMsMax) continue;
    await nextTurn();
    workedMs = 0;
  }
}

/** Returns null when the socket is closed. */
async function nextMessage(socket: Receiving): Promise<Buffer[] | null> {
  if (socket.closed) return null;
  try {
    return await socket.receive();
  } catch (error) {
    if (socket.closed) return null;
    throw error;
  }
}

/**
 * Resolves when a closed socket has released its port. ZeroMQ closes sockets in the background. Must be
 * called when the socket is created.
 */
export function socketEnd(socket: {
  readonly events: { on(type: 'end', listener: () => void): unknown };
}): Promise<void> {
  return new Promise((resolve) => {
    socket.events.on('end', () => resolve());
  });
}

export interface ServerSocketEvents {
  onFrame(frame: Uint8Array, routingId: Buffer): void;
  onDrop(reason: string, detail: string): void;
}

const rebindMs = 100;

/** A server socket, which receives frames from authenticated connections. */
export class ServerSocket {
  readonly #socket: Router;
  readonly #address: string;
  readonly #events: ServerSocketEvents;
  readonly #ended: Promise<void>;

  constructor(options: { socket: Router; address: string; events: ServerSocketEvents }) {
    this.#socket = options.socket;
    this.#address = options.address;
    this.#events = options.events;
    this.#ended = socketEnd(options.socket);
    this.#socket.events.on('handshake:error:protocol', (event) => {
      this.#events.onDrop('unauthorized', `${this.#address}: ${event.error.code}`);
    });
  }

  /** Rejects with `port-busy`. */
  async bind(): Promise<void> {
    try {
      await this.#socket.bind(this.#address);
    } catch (error) {
      throw bindError(this.#address, error);
    }
  }

  /** While a fault keeps the port closed, another process may take it, if only to see that it is free. */
  async bindWhenFree(): Promise<void> {
    while (!this.#socket.closed) {
      try {
        return await this.#socket.bind(this.#address);
      } catch (error) {
        this.#events.onDrop('unreachable', bindError(this.#address, error).message);
        await sleep(rebindMs);
      }
    }
  }

  /** Starts delivering frames, including those that have arrived since `bind`. */
  receive(): void {
    receiveAll(this.#socket, (parts) => this.#onMessage(parts));
  }

  /** The frame is lost if the client is disconnected or does not read. */
  send(routingId: Buffer, frame: Uint8Array, onLost: () => void): void {
    this.#socket.send([routingId, frame]).catch((error: unknown) => {
      onLost();
      const reason = codeOf(error) === 'EHOSTUNREACH' ? 'not-connected' : 'over-credit';
      this.#events.onDrop(reason, `client ${routingId.toString('hex')}: ${codeOf(error)}`);
    });
  }

  /** Resolves when the port is free. */
  close(): Promise<void> {
    this.#socket.close();
    return this.#ended;
  }

  #onMessage(parts: Buffer[]): void {
    const [routingId, frame] = parts;
    if (parts.length === 2 && routingId !== undefined && frame !== undefined)
      this.#events.onFrame(frame, routingId);
    else this.#events.onDrop('malformed', `${this.#address}: ${parts.length} parts`);
  }
}

function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : String(error);
}

function bindError(address: string, cause: unknown): DsysError {
  if (codeOf(cause) === 'EADDRINUSE')
    return new DsysError({
      code: 'port-busy',
      message: `cannot listen on ${address}: another process uses this port`,
      hint: advice`stop that process, or choose other ports: ${dsys`up --base-port N`}`,
      details: { address },
      cause,
    });
  return new DsysError({
    code: 'start-failed',
    message: `cannot listen on ${address}: ${codeOf(cause)}`,
    hint: 'the address in cluster.json must belong to this machine',
    details: { address },
    cause,
  });
}
