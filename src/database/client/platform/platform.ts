// What a client needs from its surroundings: time, randomness and sockets. Everything else in this
// folder is deterministic, so the simulator runs the same client on a simulated platform.

import type { ConnectOptions, Db, KeyPair, NodeAddress } from '../api.ts';

/** Set by `dsys/sim`. For a simulated program, it returns a client of the simulated cluster. */
export const connectOverride: { connect?: (options: ConnectOptions) => Promise<Db> | undefined } =
  {};

/** Why a node cannot be used at the moment. */
export type ConnectionFault =
  /** Nothing listens at its address. */
  | 'unreachable'
  /** The connection was established and broke. */
  | 'lost'
  /** The node does not accept the key of this client. */
  | 'key-refused'
  /** The process at the address has another key than the node that we know. */
  | 'wrong-node'
  /** The node speaks another version of the protocol. */
  | 'protocol-mismatch'
  /** The node has too many open files to accept another client. This socket does not try again. */
  | 'node-full'
  /** This process has too many open files. */
  | 'no-sockets';

export interface SocketEvents {
  onUp(): void;
  onDown(fault: ConnectionFault): void;
  onFrame(frame: Uint8Array): void;
}

export interface SocketOptions {
  readonly address: NodeAddress;
  readonly keys: KeyPair;
  readonly events: SocketEvents;
}

/** A connection to one node, which reconnects by itself. Frames that it loses are not repeated. */
export interface ClientSocket {
  /** Resolves when the socket can take another frame. */
  send(frame: Uint8Array): Promise<void>;
  /** Ends all events. Resolves when the socket no longer keeps the process alive. */
  close(): Promise<void>;
}

export interface ClientPlatform {
  /** Monotonic time; its origin has no meaning. */
  nowMs(): number;
  /** Time of day, as the clock of this machine shows it. */
  wallMs(): number;
  /**
   * How far `dsys advance` has moved the cluster's clock, if the client knows. `wallMs` includes this
   * offset.
   */
  aheadMs?(): number;
  /** At least 0 and below 1. */
  random(): number;
  /** Text that no other client has. */
  uniqueId(): string;
  /** Calls back once. Returns a function that cancels the timer. */
  startTimer(delayMs: number, callback: () => void): () => void;
  /** Calls back after everything else in the current turn of the event loop. */
  nextTurn(callback: () => void): void;
  /**
   * Resolves when all promise callbacks that are ready have run, and those that they lead to. The clients of
   * `dsys sim` lack it: they await every call, and the wait would change the run of existing seeds.
   */
  afterMicrotasks?(): Promise<void>;
  openSocket(options: SocketOptions): ClientSocket;
}

export function withJumps(platform: ClientPlatform, aheadMs: () => number): ClientPlatform {
  return { ...platform, aheadMs, wallMs: () => platform.wallMs() + aheadMs() };
}
