// What the rest of the simulator sees of the network, and how it can interfere. Hosts appear by their names.

import type { Direction } from '../../foundation/faults/proxy/connection.ts';
import type { StreamRule } from '../../foundation/faults/proxy/stream.ts';
import type { Message } from '../../verification/protocols/message.ts';
import type { NetworkFailure } from '../../verification/trace/steps.ts';

/** Observes what one process does on the network. */
export interface NetworkObserver {
  onListen(port: number | string): void;
  /** The program calls `connect`, which may look up the address first. */
  onOpen(target: string, isByFetch: boolean): void;
  /** May inject faults, which includes killing the process. `peer` is the host and the port. */
  beforeConnect(peer: string, callee: string): void;
  /** Called when a fault has dropped the connection attempt. The next attempt follows after `ms`. */
  onConnectDelayed(ms: number): void;
  /** An attempt to connect has ended. `callee` is empty if no host has the address. */
  afterConnect(callee: string, port: number | string, result: ConnectResult): void;
  /** Called before the process sends data. May inject faults, like `beforeConnect`. */
  beforeSend(send: Send): void;
  /** The process has read a message, this long after it was sent. */
  onReceive(
    message: Message,
    afterMs: number,
    sender: string,
    connection: ObservedConnection,
  ): void;
  /** The process closes or resets the connection. */
  onClose(connection: ObservedConnection): void;
  /** Called when the process sees that the connection has ended. `direction` is the one in which it sends. */
  onEnd(connection: ObservedConnection, direction: Direction): void;
  /** Called when a connection fails. `request` is the oldest request that is still waiting for a response. */
  onFailure(failure: NetworkFailure, request: Message | null): void;
}

interface ObservedEnd {
  readonly isOver: boolean;
  readonly isClosed: boolean;
  readonly hasTimedOut: boolean;
}

export interface ObservedConnection {
  /** The host that connected, and the host that accepted. */
  readonly hosts: readonly [string, string];
  /** The two ends, by the direction in which each one sends. */
  readonly ends: Readonly<Record<Direction, ObservedEnd>>;
  /** True if a `refuse` fault has reset the connection, possibly right after its handshake. */
  readonly wasRefused: boolean;
  /** The status with which an outside host must respond, because of a fault. */
  injectedStatus: number | null;
  /** The requests whose response the caller is still waiting for. */
  readonly unanswered: readonly Message[];
}

/** How a connection attempt ended. `injected` means that a fault between the two hosts made it fail. */
export type ConnectResult = 'connected' | 'injected' | 'failed';

/** One write that begins at least one message. */
export interface Send {
  readonly connection: ObservedConnection;
  /** The host that connected, and the host that accepted. */
  readonly hosts: readonly [string, string];
  readonly direction: Direction;
  readonly messages: readonly [Message, ...Message[]];
  readonly bytes: number;
  /** Applies a fault to this direction of this connection, beginning with these bytes. */
  inject(rule: StreamRule, durationMs: number): void;
}
