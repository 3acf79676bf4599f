// What the rest of the simulator sees of the network, and how it can interfere. Hosts appear by their names.

import type { Direction } from '../../database/faults/streams/connection.ts';
import type { StreamRule } from '../../database/faults/streams/stream.ts';
import type { Message } from './protocols/message.ts';

/** Is told what one process does on the network. */
export interface NetworkObserver {
  onListen(): void;
  /** May inject faults, which includes killing the process. `peer` is the host and the port. */
  beforeConnect(peer: string, callee: string): void;
  /** May inject faults, too. */
  beforeSend(send: Send): void;
  /** The process has read a message, this long after it was sent. */
  onReceive(message: Message, afterMs: number): void;
  /** `request`: the oldest one that is still waiting for its response. */
  onFailure(failure: NetworkFailure, request: Message | null): void;
}

/** One write that begins at least one message. */
export interface Send {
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
