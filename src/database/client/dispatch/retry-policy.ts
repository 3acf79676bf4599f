// What happens to a call that a node refuses or does not respond to: the caller gets an error, or there is
// another attempt. Guarantee: another attempt follows only if the earlier one certainly had no effect, or if
// the session prevents a second execution.

import { storesValue } from '../../../core/calls/heaps.ts';
import type { NodeId, Timestamp } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import { isOf, type Refusal } from '../../../core/model/operation.ts';
import type { DsysError } from '../../../foundation/errors.ts';
import { type Attempt, type Call, isAdministration, isRepeatable, mayHaveEffect } from './call.ts';
import { lacksReplicas, outcomeUnknown, refused, unavailable } from './failures.ts';

export type RetryDecision =
  | { readonly kind: 'fail'; readonly error: DsysError }
  | { readonly kind: 'retry'; readonly delayMs: number }
  /** The write was never executed, and may be retried with a new sequence number issued after this time. */
  | { readonly kind: 'rename'; readonly issueAfter: Timestamp };

/**
 * How long to wait for a failover; an election timeout is 300 to 600 ms. Replicas that are missing for
 * longer than this are not expected to return by themselves.
 */
export const failoverMs = 800;
const backoffMsMin = 20;
const backoffMsMax = 1000;
/** The longest backoff during an election. It is short because elections are quick and asking is cheap. */
const electionBackoffMsMax = 40;
/**
 * With more pending calls than this, each call waits longer between attempts during an election. That costs
 * little, because the first response that names the new leader redirects all of them.
 */
const fewCalls = 256;
/** For larger values, the election backoff grows, because every attempt sends the value again. */
const smallValueBytes = 64 << 10;
/** The maximum number of redirects that are followed without a pause. */
const redirectsMax = 3;
/**
 * A forwarded request may get lost between the nodes, so it is sent again after this time, which doubles
 * twice. The earlier attempts stay open, because the network may just be slow.
 */
const forwardMs = 500;

export interface RefusedAttempt {
  readonly call: Call;
  readonly from: NodeId;
  readonly refusal: Refusal;
  /** Calls of this client that are open now. */
  readonly openCalls: number;
  /** When the attempt was made. The node may have waited for a leader since. */
  readonly startedAt: number;
  readonly now: number;
  readonly random: () => number;
}

/**
 * Decides whether a refused call fails or is tried again. If the refused attempt may have taken effect, the
 * caller must already have counted it in `call.unresolved`.
 */
export function decideRetry(attempt: RefusedAttempt): RetryDecision {
  const { call, refusal } = attempt;
  if (!lacksReplicas(call, refusal)) call.lackingReplicasSince = null;
  switch (refusal.reason) {
    // These refusals are final: another attempt would get the same result.
    case 'condition-failed':
    case 'not-a-number':
    case 'fenced':
    case 'not-at-all':
      return fail(refused(call, refusal));
    case 'session-expired':
      if (refusal.issueAfter !== null && !mayHaveEffect(call))
        return { kind: 'rename', issueAfter: refusal.issueAfter };
      return fail(refused(call, { ...refusal, effect: 'unknown' }));
    case 'memory-full':
      // A delete can wait, because earlier deletes free memory once their tombstones are purged.
      return storesValue(call.operation) ? giveUp(attempt) : pause(attempt, backoffMsMax);
    case 'invalid':
    case 'clock-ahead':
    case 'member-exists':
    case 'member-unknown':
    case 'member-needed':
    case 'lease-gone':
    case 'lock-held':
    case 'compacted':
    case 'feature-missing':
      return giveUp(attempt);
    case 'timeout':
      if (!isRepeatable(call)) return fail(outcomeUnknown(call, refusal.message));
      return pause(attempt, backoffMsMax);
    case 'overloaded':
      return pause(attempt, backoffMsMax);
    case 'stopping':
      return redirect(attempt);
    case 'not-leader':
    case 'unavailable':
      if (lacksReplicasForGood(attempt)) return fail(unavailable(call, refusal));
      return leaderNamedBy(refusal, attempt.from) === null
        ? pause(attempt, electionBackoffMs(attempt))
        : redirect(attempt);
  }
}

function giveUp({ call, refusal }: RefusedAttempt): RetryDecision {
  const error = refused(call, refusal);
  if (!mayHaveEffect(call)) return fail(error);
  return fail(outcomeUnknown(call, refusal.message, { lastAttempt: error.code }));
}

/** The leader that the refusal names, if it is another node and reachable from the refusing one. */
export function leaderNamedBy({ leader, reachable }: Refusal, from: NodeId): NodeId | null {
  if (leader === null || leader === from) return null;
  return reachable.length === 0 || reachable.includes(leader) ? leader : null;
}

/** True if, for longer than a failover, every response has said that too few replicas are reachable. */
function lacksReplicasForGood({ call, refusal, startedAt, now }: RefusedAttempt): boolean {
  if (!lacksReplicas(call, refusal)) return false;
  call.lackingReplicasSince ??= startedAt;
  return now - call.lackingReplicasSince >= failoverMs && !mayHaveEffect(call);
}

function electionBackoffMs({ call: { operation }, openCalls }: RefusedAttempt): number {
  const bytes = operation.kind === 'put' ? operation.value.length : 0;
  return electionBackoffMsMax * Math.max(1, openCalls / fewCalls, bytes / smallValueBytes);
}

function redirect(attempt: RefusedAttempt): RetryDecision {
  attempt.call.redirects += 1;
  if (attempt.call.redirects > redirectsMax) return pause(attempt, electionBackoffMs(attempt));
  return { kind: 'retry', delayMs: 0 };
}

/** Exponential backoff. Half of the delay is random, so that clients do not retry at the same time. */
function pause({ call, random }: RefusedAttempt, msMax: number): RetryDecision {
  const fullMs = Math.min(msMax, backoffMsMax, backoffMsMin * 2 ** call.pauses);
  call.pauses += 1;
  call.redirects = 0;
  return { kind: 'retry', delayMs: fullMs * (0.5 + random() / 2) };
}

function fail(error: DsysError): RetryDecision {
  return { kind: 'fail', error };
}

/** True if the refusal depends on the node or the moment, so that the next attempt may well succeed. */
export function isTemporary(call: Call, refusal: Refusal): boolean {
  // At `all`, no other node can make up for a replica that is down.
  if (call.consistency === 'all' && lacksReplicas(call, refusal)) return false;
  const { reason } = refusal;
  return ['not-leader', 'unavailable', 'timeout', 'overloaded', 'stopping'].includes(reason);
}

/**
 * True while an attempt gets the time that a slow network needs before it is repeated. A refusal is definite
 * only if no other attempt is open. And if more are open than replicas can be faulty, the cluster is slow,
 * and further ones would add to its load.
 */
export function isPatient(attempt: Attempt, replicas: number, now: number): boolean {
  const { request, call, startedAt, sent, expectsRefusal } = attempt;
  const mayBeRefused = expectsRefusal || (request.forward && isAdministration(call));
  const isClusterSlow = call.earlier.length >= Math.max(2, Math.floor(replicas / 2));
  return sent && (mayBeRefused || isClusterSlow) && now - startedAt < 4 * forwardMs;
}

/**
 * True if a forwarded request should be sent again. At `one`, only reads are: a write would be applied twice,
 * and the chosen node serves queries and watches itself. `latencyMs` is the longest one between zones.
 */
export function isForwardLate(
  { request, call, startedAt }: Attempt,
  now: number,
  latencyMs: number,
): boolean {
  const isRepeated = call.consistency !== 'one' || isOf(call.operation, 'read');
  if (!request.forward || !isRepeated) return false;
  return (
    now - startedAt >=
    limits.zoneCrossingsMax * latencyMs + forwardMs * 2 ** Math.min(call.earlier.length, 2)
  );
}
