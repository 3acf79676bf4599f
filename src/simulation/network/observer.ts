// What the rest of the simulator sees of the network, and how it can interfere. Hosts appear by their names.

import type { Direction } from '../../foundation/faults/streams/connection.ts';
import type { StreamRule } from '../../foundation/faults/streams/stream.ts';
import type { Message } from './protocols/message.ts';

/** Is told what one process does on the network. */
export interface NetworkObserver {
  onListen(port: number | string): void;
  /** The program calls `connect`, which may look up the address first. */
  onOpen(isByFetch: boolean): void;
  /** May inject faults, which includes killing the process. `peer` is the host and the port. */
  beforeConnect(peer: string, callee: string): void;
  /** A fault has lost its attempt to connect, and the next one is made after this time. */
  onConnectDelayed(ms: number): void;
  /** An attempt to connect has ended. `callee` is empty if no host has the address. */
  afterConnect(callee: string, port: number | string, result: ConnectResult): void;
  /** May inject faults, too. */
  beforeSend(send: Send): void;
  /** The process has read a message, this long after it was sent. */
  onReceive(message: Message, afterMs: number, sender: string): void;
  /** The process closes or resets the connection. */
  onClose(connection: ObservedConnection): void;
  /** The process learns that the connection has ended. `direction`: that in which it sends. */
  onEnd(connection: ObservedConnection, direction: Direction, code: string): void;
  /** `request`: the oldest one that is still waiting for its response. */
  onFailure(failure: NetworkFailure, request: Message | null): void;
}

export interface ObservedConnection {
  /** The caller, and the callee. */
  readonly hosts: readonly [string, string];
  /** By the direction in which each one sends. */
  readonly ends: Readonly<
    Record<Direction, { readonly isOver: boolean; readonly isClosed: boolean }>
  >;
  /** A fault that refuses connections has reset it, possibly right after its handshake. */
  readonly wasRefused: boolean;
  /** The requests whose response the caller is still waiting for. */
  readonly unanswered: readonly Message[];
}

/** `injected`: a fault between the two hosts has made it fail. */
export type ConnectResult = 'connected' | 'injected' | 'failed';

/** One write that begins at least one message. */
export interface Send {
  readonly connection: ObservedConnection;
  /** The caller of the connection, and its callee. */
  readonly hosts: readonly [string, string];
  readonly direction: Direction;
  readonly messages: readonly [Message, ...Message[]];
  readonly bytes: number;
  /** Applies a fault to this direction of this connection, beginning with these bytes. */
  inject(rule: StreamRule, durationMs: number): void;
}

export interface NetworkFailure {
  readonly during: 'connect' | 'connection';
  readonly peer: string;
  readonly code: string;
  /** The address at which the peer listens instead, if that explains it. */
  readonly boundTo?: string;
}
