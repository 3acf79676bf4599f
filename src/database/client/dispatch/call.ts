// The state of one operation: its request, its attempts, and what is known about its outcome. Invariant:
// `unresolved` counts the attempts that were sent and may have taken effect. A write may be reported as
// failed only while it is 0.

import { isHealthCheck } from '../../../core/model/health-check.ts';
import type { GroupId, NodeId } from '../../../core/model/ids.ts';
import {
  type Consistency,
  isOf,
  type Operation,
  type Refusal,
  type Request,
  type Result,
  type SessionRef,
  uncountedIdMin,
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

/** Executes the operations of a client, on dsys nodes (dispatcher.ts) or on another database. */
export interface Engine {
  /** Identifies the cluster in watch cursors. null if it is not known. */
  readonly clusterId: string | null;
  /** The members, as far as they are known. */
  readonly nodes: readonly NodeId[];
  /** The highest level that a node has reported. Absent if the engine needs no check of it. */
  readonly featureLevel?: number;
  /**
   * Throws `unsupported` for requests that these nodes can never execute. If absent, `submit` reports them.
   */
  readonly assertSupported?: (asked: CallRequest) => void;
  submit(options: CallOptions): Promise<Success>;
  /** Fetches the members, unless that was done recently or less than `ageMsMax` ago. Never rejects. */
  refreshNodes(timeoutMs: number, ageMsMax?: number): Promise<void>;
  close(): Promise<void>;
}

/** One request to one node on behalf of a call. */
export interface Attempt {
  readonly request: Request;
  readonly call: Call;
  readonly connection: { readonly node: NodeId; withdraw(attempt: Attempt): void };
  readonly startedAt: number;
  /** True if the node responds only when an event occurs, so a long silence is not a sign of failure. */
  readonly isLongRunning: boolean;
  /** Once this is true, the request may have taken effect. */
  sent: boolean;
  /** True if the cluster has refused an earlier attempt for a reason that will also apply to this one. */
  expectsRefusal?: boolean;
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
  /** Earlier attempts that have no response yet. A late response to one of them is still accepted. */
  readonly earlier: Attempt[];
  unresolved: number;
  /** The number of attempts so far. Each attempt prefers a different node. */
  tries: number;
  /** The number of redirects since the last backoff, and the number of backoffs. */
  redirects: number;
  pauses: number;
  /** Earliest time of the next attempt. */
  retryAt: number;
  /** The time from which every response has reported too few reachable replicas, or null. */
  lackingReplicasSince: number | null;
  /** The time since which no suitable node has been reachable. */
  withoutNodeSince: number | null;
  /** True once the client has failed to reach the leader for this call. */
  wasCutOff: boolean;
  lastRefusal: Refusal | null;
  /** The nodes that have refused the call, in the order of their last refusals. */
  refusedBy: readonly NodeId[];
  /** Nodes whose refusal was based on an outdated list of members. They are not asked again. */
  outdated: readonly NodeId[];
  /** Removes the listener from the caller's AbortSignal, if there is one. */
  stopListening: (() => void) | null;
}

/** True for writes and transactions. They carry a session, which prevents a second execution. */
export function isWrite({ operation }: CallRequest): boolean {
  return isOf(operation, 'write', 'range', 'transaction');
}

/** Returns the id of the client's request with this number. */
export function requestId(number: number, { operation }: CallRequest): number {
  return isHealthCheck(operation) && number < uncountedIdMin ? uncountedIdMin + number : number;
}

/** True if the node waits for an event before it responds. */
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

/** True for operations that change the cluster itself. They are idempotent. */
export function isAdministration({ operation }: CallRequest): boolean {
  return isOf(operation, 'administration');
}

/** True if the operation can change something, so that a missing response makes its outcome unknown. */
export function isChange({ operation }: CallRequest): boolean {
  if (operation.kind === 'transact')
    return operation.parts.some(({ part }) => part.writes.length > 0);
  return isWrite({ operation }) || isAdministration({ operation });
}

/**
 * True if it is safe to resend a request that may have arrived. A repeated `one` write would be applied
 * twice.
 */
export function isRepeatable(call: Pick<CallOptions, 'operation' | 'consistency'>): boolean {
  return !isWrite(call) || call.consistency !== 'one';
}

export function mayHaveEffect(call: Call): boolean {
  return isChange(call) && (call.unresolved > 0 || call.attempt?.sent === true);
}

/** Copies the options field by field, because spreading them would cost a busy client a sixth of its time. */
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
    wasCutOff: false,
    refusedBy: [],
    outdated: [],
    lastRefusal: null,
    stopListening: null,
  };
}

const callbacks = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls back when the signal is aborted, and returns a function that unsubscribes. All callbacks of a
 * signal share one listener, because thousands of operations may use the signal and Node.js warns above ten
 * listeners.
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
