// What happens in a simulated run, as data. Only format-step.ts and format-network.ts turn it into sentences.

import type { BatchOperation, PutOptions } from '../../database/client/api.ts';
import type { ErrorCode } from '../../foundation/errors.ts';
import type { Operation } from '../checkers/history/history.ts';
import type { NemesisEvent } from '../faults/nemesis.ts';
import type { CallFault } from '../faults/planned-fault.ts';
import type { LazyLocation, Message } from '../protocols/message.ts';
import { changesDisk, type FileOperation, type Loss } from './file-operation.ts';

export interface NetworkFailure {
  readonly during: 'lookup' | 'connect' | 'connection';
  readonly peer: string;
  readonly code: string;
  /** The address on which the peer listens instead, if that explains the failure. */
  readonly boundTo?: string;
}

/** A step of a run of a user's program. */
export interface Step {
  /** Milliseconds since the program began. */
  readonly t: number;
  /** A program or a node; empty for the network and the run itself. */
  readonly who: string;
  readonly event: ProgramEvent;
  /** The step's location in the program's source, or in the history. */
  readonly location?: Location;
}

export type Location = string | LazyLocation | null;

export type ProgramEvent =
  | (NemesisEvent & { readonly interrupts?: InterruptedEvent })
  | { readonly kind: 'program-fault'; readonly fault: CallFault; readonly site: FaultSite }
  | { readonly kind: 'crash'; readonly isUnhandledError: boolean }
  /** A power cut has hit another program on the same disk. */
  | { readonly kind: 'shared-power-cut' }
  | { readonly kind: 'restart' | 'return' | 'heal' }
  | { readonly kind: 'signal'; readonly signal: 'SIGTERM' | 'SIGKILL' }
  | { readonly kind: 'advance'; readonly byMs: number }
  /** The end of the faults has corrected a skewed clock. */
  | { readonly kind: 'clock-reset'; readonly byMs: number }
  | { readonly kind: 'log'; readonly line: string }
  | { readonly kind: 'call'; readonly call: Call; readonly result: CallResult }
  | { readonly kind: 'pending-call'; readonly call: Call }
  /** A network message. A response is recorded when it is read, and any other message when it is sent. */
  | { readonly kind: 'message'; readonly message: Message }
  /** A message other than a response that its receiver reads much later than usual. */
  | { readonly kind: 'late-message'; readonly message: Message; readonly afterMs: number }
  | {
      readonly kind: 'network-failure';
      readonly failure: NetworkFailure;
      readonly request: Message | null;
    }
  /** An SQL statement has begun to wait for a lock. `holder` is the name of a connection. */
  | { readonly kind: 'lock-wait'; readonly message: Message; readonly holder: string }
  | ({ readonly kind: 'file'; readonly errorCode: string | null } & FileAccess)
  | { readonly kind: 'data-loss'; readonly loss: Loss; readonly directory: string }
  | ({ readonly kind: 'lost-writes' } & LostWrites)
  | { readonly kind: 'exit'; readonly code: number }
  /** For the report of a hang: a request or connection attempt that is still pending. */
  | { readonly kind: 'pending'; readonly site: NetworkSite }
  | { readonly kind: 'waiting' }
  | { readonly kind: 'pending-program'; readonly program: string }
  | { readonly kind: 'failure'; readonly message: string }
  /** One of the operations that prove a violation. */
  | { readonly kind: 'witness'; readonly operation: Operation };

/** A transaction of PostgreSQL, as its backend has seen it. The times are those of the scheduler. */
export interface Transaction {
  readonly connection: string;
  readonly program: string;
  readonly beganMs: number;
  /** Null while it is open. */
  end: { readonly outcome: 'commit' | 'rollback'; readonly atMs: number } | null;
}

/** What a failover of Redis has lost: all writes to these keys in the last `sinceMs`. */
export interface LostWrites {
  readonly keys: readonly string[];
  readonly sinceMs: number;
}

export type FaultSite =
  | { readonly call: Call }
  | { readonly timerMs: number }
  /** The program has begun to listen on this port. A string is the path of a Unix socket. */
  | { readonly port: number | string }
  | NetworkSite
  | FileAccess;

/** A message, or an attempt to connect to `peer`. */
export type NetworkSite = { readonly message: Message } | { readonly peer: string };

export interface FileAccess {
  readonly operation: FileOperation;
  /** The program's own directory. */
  readonly directory: string;
}

/** The file operation that a node was performing when it lost power. */
export interface InterruptedEvent extends FileAccess {
  /** The type of a message that the node had sent in the same event, or null if it sent none. */
  readonly sent: string | null;
}

export type Value = string | Uint8Array | null;

/** A call of the client library. */
export type Call =
  | { readonly method: 'get' | 'del'; readonly key: string; readonly options?: PutOptions }
  | {
      readonly method: 'put';
      readonly key: string;
      readonly value: Value;
      readonly options?: PutOptions;
    }
  | {
      readonly method: 'incr';
      readonly key: string;
      readonly delta: number;
      readonly options?: PutOptions;
    }
  | { readonly method: 'batch'; readonly operations: readonly BatchOperation[] }
  | { readonly method: 'transaction'; readonly calls: readonly InnerCall[] }
  | { readonly method: 'lock' | 'elect' | 'lease' | 'release' | 'observe'; readonly name: string }
  | {
      readonly method: 'scan' | 'count' | 'deleteRange' | 'watch';
      readonly key: string;
      readonly isPrefix: boolean;
    };

/** A call inside a transaction, where only reads have a result. */
export interface InnerCall {
  readonly call: Call;
  readonly result?: CallResult;
}

export type CallResult =
  | { readonly kind: 'ok' | 'end' }
  | { readonly kind: 'value'; readonly value: Value; readonly key?: string }
  | { readonly kind: 'number' | 'token'; readonly value: number }
  /** A failed call. `code` is null if the error is not a DsysError. */
  | { readonly kind: 'error'; readonly code: ErrorCode | null };

/**
 * Whom a sentence is for. Replay files contain a hash of the `trace` lines, so their wording must never
 * change.
 */
export type Purpose = 'reader' | 'trace';

/** Decides how a step is marked, and how likely it is to be shown. */
export type Role = 'fault' | 'failure' | 'write' | 'read' | 'log';

const reads: readonly Call['method'][] = ['get', 'scan', 'count', 'watch', 'observe'];

/** Returns the message that an event is about, if any. */
export function messageOf(event: ProgramEvent): Message | undefined {
  if (event.kind === 'network-failure') return event.request ?? undefined;
  const about = 'site' in event ? event.site : event;
  return 'message' in about && typeof about.message === 'object' ? about.message : undefined;
}

/** Returns the name of the SQL connection on which the step's program acts, such as `api#2`, if any. */
export function connectionOf({ who, event }: Step): string | undefined {
  const connection = messageOf(event)?.connection;
  return connection?.startsWith(`${who}#`) ? connection : undefined;
}

export function roleOf(event: ProgramEvent): Role {
  switch (event.kind) {
    case 'fault-start':
    case 'fault-end':
    case 'program-fault':
    case 'clock-reset':
    case 'crash':
    case 'signal':
    case 'shared-power-cut':
    case 'data-loss':
    case 'lost-writes':
      return 'fault';
    case 'failure':
    case 'witness':
      return 'failure';
    case 'log':
      return 'log';
    case 'call':
      return reads.includes(event.call.method) ? 'read' : 'write';
    case 'message':
    case 'late-message':
      return event.message.isRead ? 'read' : 'write';
    case 'network-failure':
      return event.request === null || event.request.isRead ? 'read' : 'write';
    case 'file':
      return changesDisk(event.operation.method) ? 'write' : 'read';
    default:
      return 'write';
  }
}
