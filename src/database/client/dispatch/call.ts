// One operation of a caller: what was asked, which attempts were made, and what may be concluded
// when it ends. Invariant: `unresolved` counts the attempts that were sent and that no node has
// reported as ineffective. Only while it is 0 may a write be called failed.

import type { GroupId, NodeId } from '../../../core/model/ids.ts';
import {
  type Consistency,
  isOf,
  type Operation,
  type Refusal,
  type Request,
  type Result,
  type SessionRef,
} from '../../../core/model/operation.ts';
import type { Fence } from '../../../core/model/transaction.ts';
import type { DsysError } from '../../../foundation/errors.ts';

/** A result that is not a refusal. */
export type Success = Exclude<Result, { readonly kind: 'refused' }>;

export interface CallOptions {
  readonly operation: Operation;
  readonly consistency: Consistency;
  /** Given for scans and administration; computed from the key for everything else. */
  readonly group: GroupId | null;
  /** The only node that may be asked; null: any. */
  readonly via: NodeId | null;
  readonly timeoutMs: number;
  /** The lock that the caller holds. */
  readonly fence?: Fence | undefined;
  /** Ends the call early. */
  readonly signal?: AbortSignal | undefined;
}

/** What an operation needs from the nodes. */
export type CallRequest = Pick<CallOptions, 'operation'> & Partial<Omit<CallOptions, 'operation'>>;

/** What executes the operations of a client: the nodes of dsys (dispatcher.ts), or another database. */
export interface Engine {
  /** For cursors. null: not known. */
  readonly clusterId: string | null;
  /** The members, as far as they are known. */
  readonly nodes: readonly NodeId[];
  /** Throws `unsupported` for what these nodes can never do. Absent: `submit` finds out. */
  readonly assertSupported?: (asked: CallRequest) => void;
  /** false: a transaction cannot wait for its turn with a key (transaction-retries.ts). */
  readonly hasTurns?: boolean;
  submit(options: CallOptions): Promise<Success>;
  /** Learns the members unless that was done recently, or less than `ageMsMax` ago. Never rejects. */
  refreshNodes(timeoutMs: number, ageMsMax?: number): Promise<void>;
  close(): Promise<void>;
}

/** One request to one node on behalf of a call. */
export interface Attempt {
  readonly request: Request;
  readonly call: Call;
  readonly connection: { readonly node: NodeId; withdraw(attempt: Attempt): void };
  readonly startedAt: number;
  /** The node answers only when something happens, so its silence means nothing. */
  readonly isLongRunning: boolean;
  /** The request may have taken effect from here on. */
  sent: boolean;
}

interface Settle {
  readonly resolve: (result: Success) => void;
  readonly reject: (error: DsysError) => void;
}

export interface Call extends Omit<CallOptions, 'group' | 'signal'>, Settle {
  readonly startedAt: number;
  readonly deadline: number;
  /** null: any node may answer, or the number of partitions is not known yet. */
  group: GroupId | null;
  /** Assigned when a write is first sent, and kept for every retry. */
  session: SessionRef | null;
  /** null while the call waits for a node or for its next attempt. */
  attempt: Attempt | null;
  /** Attempts at nodes that became silent. A response to one of them still counts. */
  readonly earlier: Attempt[];
  unresolved: number;
  /** Number of attempts; each starts at another node of the list. */
  tries: number;
  /** Redirects since the last pause, and pauses. */
  redirects: number;
  pauses: number;
  /** Earliest time of the next attempt. */
  retryAt: number;
  /** Since when every response was that too few replicas are reachable. */
  lackingReplicasSince: number | null;
  /** Since when no node that could answer has been reachable. */
  withoutNodeSince: number | null;
  lastRefusal: Refusal | null;
  refusedBy: NodeId | null;
  /** Nodes whose refusal was based on former members. They are not asked again. */
  outdated: readonly NodeId[];
  /** Set while an AbortSignal may end the call. */
  stopListening: (() => void) | null;
}

/** Writes have a session, which prevents a second execution. */
export function isWrite({ operation }: CallRequest): boolean {
  return isOf(operation, 'write', 'transaction');
}

/** Does the node wait for an event before it answers? */
export function isLongRunning({ operation }: CallRequest): boolean {
  switch (operation.kind) {
    case 'watch':
    case 'observe':
      return operation.after !== null;
    case 'lock-ask':
      return operation.waits;
    case 'get':
      return operation.turn === true;
    default:
      return false;
  }
}

/** Changes of the cluster are idempotent. */
export function isAdministration({ operation }: CallRequest): boolean {
  return isOf(operation, 'administration');
}

/** An attempt without a response may have changed something, which the caller must be told. */
export function isChange({ operation }: CallRequest): boolean {
  if (operation.kind === 'transact')
    return operation.parts.some(({ part }) => part.writes.length > 0);
  return isWrite({ operation }) || isAdministration({ operation });
}

/**
 * May the request be sent again if it may have arrived? A repeated `one` write is a second write.
 */
export function isRepeatable(call: Pick<CallOptions, 'operation' | 'consistency'>): boolean {
  return !isWrite(call) || call.consistency !== 'one';
}

export function mayHaveEffect(call: Call): boolean {
  return isChange(call) && (call.unresolved > 0 || call.attempt?.sent === true);
}

/** Lists every field: spreading `options` would cost a busy client a sixth of its time. */
export function newCall(options: CallOptions, settle: Settle, now: number): Call {
  return {
    operation: options.operation,
    consistency: options.consistency,
    group: options.group,
    via: options.via,
    timeoutMs: options.timeoutMs,
    fence: options.fence,
    resolve: settle.resolve,
    reject: settle.reject,
    startedAt: now,
    deadline: now + options.timeoutMs,
    session: null,
    attempt: null,
    earlier: [],
    unresolved: 0,
    tries: 0,
    redirects: 0,
    pauses: 0,
    retryAt: 0,
    lackingReplicasSince: null,
    withoutNodeSince: null,
    refusedBy: null,
    outdated: [],
    lastRefusal: null,
    stopListening: null,
  };
}

const callbacks = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Listens to AbortSignals. Thousands of operations may share a signal, and Node warns about more than ten
 * listeners, so they share one. Calls back when the signal is aborted. Returns a function that cancels
 * this.
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  let known = callbacks.get(signal);
  if (known === undefined) {
    const all = new Set<() => void>();
    known = all;
    callbacks.set(signal, all);
    signal.addEventListener('abort', () => {
      for (const each of [...all]) each();
    });
  }
  known.add(callback);
  return () => known.delete(callback);
}
