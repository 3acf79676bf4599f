// The platform of a client in a real process: the timers and randomness of Node.js, and ZeroMQ
// sockets. The package zeromq is loaded by the first connection, so a program that only imports the
// library does not pay for it. (Nodes have a file of their own for it: src/database/transport.)

import { randomBytes } from 'node:crypto';
import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import { isMainThread } from 'node:worker_threads';
import type { Dealer } from 'zeromq';
import {
  clearTimeout,
  monotonicMs,
  setImmediate,
  setTimeout,
  wallMs,
} from '../../../foundation/real-time.ts';
import type { KeyPair } from '../api.ts';
import type { ClientPlatform, ClientSocket, SocketEvents } from './platform.ts';

/**
 * The number of random bytes in a client id. 88 bits make collisions unlikely even among 2^40 clients. They
 * take 15 characters in base64, which matters because every write carries the id, and the codec is fastest
 * for strings shorter than 16.
 */
const uniqueBytes = 11;
/**
 * The number of frames that ZeroMQ queues for one node. Further requests stay in the outbox, where they can
 * still be batched.
 */
const framesMax = 8;
/**
 * After this many failed handshakes in a row (300 ms), assume that another program has the port. Fewer
 * failures may come from a node that is being killed or is resetting its connections.
 */
const failedHandshakesMax = 6;
/**
 * If a handshake fails only after this long, the node is probably paused; ZeroMQ gives up on it after 30 s.
 * If another program had the port, the handshake would fail sooner.
 */
const pausedMs = 5000;

/** A connection is opened only if this many file descriptors are free. It uses about five of them. */
const filesPerConnection = 16;

/** See transport/admission.ts. */
const nodeFullStatus = 500;

export async function loadPlatform(): Promise<ClientPlatform> {
  return {
    nowMs: monotonicMs,
    wallMs,
    random: Math.random,
    uniqueId: () => randomBytes(uniqueBytes).toString('base64url'),
    startTimer,
    afterMicrotasks: nextTurn,
    nextTurn: (callback) => {
      setImmediate(callback);
    },
    openSocket: isMainThread
      ? await loadSockets()
      : (await import('./socket-relay.ts')).openRelayedSocket,
  };
}

/** If a timer fires this much too late, the process was paused or busy. */
const lateMsMin = 100;
/** Enough time to read the responses that arrived during the pause. */
const catchUpMs = 50;

/**
 * Starts a timer that waits a little longer if it fires late. After a pause, Node.js runs timers before
 * I/O, so a call would otherwise time out just before its response is read.
 */
export function startTimer(delayMs: number, callback: () => void): () => void {
  const dueAt = monotonicMs() + delayMs;
  let timer = setTimeout(() => {
    if (monotonicMs() - dueAt < lateMsMin) callback();
    else timer = setTimeout(callback, catchUpMs);
  }, delayMs);
  return () => clearTimeout(timer);
}

/** Loads ZeroMQ. Only for the main thread; worker threads use socket-relay.ts. */
export async function loadSockets(): Promise<ClientPlatform['openSocket']> {
  const { context, Dealer } = await import('zeromq');
  // A connection needs three sockets, and by default a process can have 1023.
  context.maxSockets = context.maxSocketsLimit;
  return ({ address, keys, events }) => {
    if (!hasRoomForFiles()) return unopened(events);
    const dealer = new Dealer({
      curveServerKey: address.publicKey,
      curvePublicKey: keys.publicKey,
      curveSecretKey: keys.secretKey,
      linger: 0,
      immediate: true,
      reconnectInterval: 10,
      reconnectMaxInterval: 200,
      sendHighWaterMark: framesMax,
    });
    return new ZeroMqSocket(dealer, address.address, events);
  };
}

/** Checks that enough file descriptors are free, because ZeroMQ may abort the process if it runs out. */
function hasRoomForFiles(): boolean {
  const files: number[] = [];
  try {
    while (files.length < filesPerConnection) files.push(openSync(devNull, 'r'));
    return true;
  } catch {
    return false;
  } finally {
    for (const file of files) closeSync(file);
  }
}

/** A placeholder socket that reports `no-sockets`, for when no more files can be opened. */
function unopened(events: SocketEvents): ClientSocket {
  setImmediate(() => events.onDown('no-sockets'));
  return { send: () => Promise.resolve(), close: () => Promise.resolve() };
}

/** A new CURVE key pair. */
export async function newKeyPair(): Promise<KeyPair> {
  const { curveKeyPair } = await import('zeromq');
  return curveKeyPair();
}

export class ZeroMqSocket implements ClientSocket {
  readonly #dealer: Dealer;
  readonly #events: SocketEvents;
  readonly #ended: Promise<void>;
  /** The number of consecutive failed handshakes. */
  #failedHandshakes = 0;
  #connectedAt = 0;
  /** True if the node accepted the connection but sent nothing. It may be paused, so this is not an error. */
  #isSilent = false;
  #isDisconnected = false;

  constructor(dealer: Dealer, address: string, events: SocketEvents) {
    this.#dealer = dealer;
    this.#events = events;
    this.#ended = new Promise((resolve) => dealer.events.on('end', () => resolve()));
    dealer.events.on('connect', () => {
      this.#connectedAt = monotonicMs();
      this.#isSilent = false;
    });
    dealer.events.on('handshake', () => this.#onUp());
    dealer.events.on('disconnect', () => this.#onDown('lost'));
    // Nothing is listening at the address.
    dealer.events.on('close', () => this.#onRefused());
    dealer.events.on('connect:retry', () => this.#onDown('unreachable'));
    dealer.events.on('handshake:error:auth', ({ error }) => {
      if (error.status === nodeFullStatus) this.#onNodeFull(address);
      else this.#onDown('key-refused');
    });
    dealer.events.on('handshake:error:protocol', () => this.#onDown('wrong-node'));
    dealer.events.on('handshake:error:other', () => this.#onHandshakeFailure());
    dealer.connect(address);
    void this.#receive();
  }

  /**
   * ZeroMQ may report that it can send and then find the connection gone (EAGAIN). The frame then
   * waits for the next connection, like frames that are sent while there is none.
   */
  async send(frame: Uint8Array): Promise<void> {
    for (;;) {
      try {
        return await this.#dealer.send(frame);
      } catch (error) {
        if (this.#dealer.closed) return;
        if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
        await nextTurn();
      }
    }
  }

  close(): Promise<void> {
    this.#dealer.close();
    return this.#ended;
  }

  /**
   * Yields to the event loop after each frame, so that the requests that callers send in response share a
   * frame.
   */
  async #receive(): Promise<void> {
    for await (const [frame] of this.#dealer) {
      if (frame !== undefined) this.#events.onFrame(frame);
      await nextTurn();
    }
  }

  #onUp(): void {
    this.#failedHandshakes = 0;
    if (!this.#dealer.closed) this.#events.onUp();
  }

  #onDown(fault: Parameters<SocketEvents['onDown']>[0]): void {
    if (!this.#dealer.closed && !this.#isSilent && !this.#isDisconnected)
      this.#events.onDown(fault);
  }

  /** After a refusal, ZeroMQ may reconnect at once, which would keep the node busy. */
  #onNodeFull(address: string): void {
    if (this.#dealer.closed || this.#isDisconnected) return;
    this.#onDown('node-full');
    this.#isDisconnected = true;
    this.#dealer.disconnect(address);
  }

  #onRefused(): void {
    this.#failedHandshakes = 0;
    this.#isSilent = false;
  }

  #onHandshakeFailure(): void {
    this.#isSilent = monotonicMs() - this.#connectedAt > pausedMs;
    if (!this.#isSilent) this.#failedHandshakes += 1;
    this.#onDown(this.#failedHandshakes < failedHandshakesMax ? 'unreachable' : 'wrong-node');
  }
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
