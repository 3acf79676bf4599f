// Runs the operations of a client: chooses a node, sends the request, follows redirects, retries
// where that is safe, and ends every call by its deadline with a truthful outcome.
//
//              ┌───────── dispatch ◄── back-off ◄───┐
//   submit ──► │ waiting ──► in an outbox ──► sent ─┼──► resolved or rejected
//              └─────◄──── connection lost ◄────────┘
//
// Guarantees: a retried write carries the same session; a `one` write is never sent twice; a call
// ends once.

import { isFinal } from '../../../core/calls/forwarding.ts';
import { features } from '../../../core/model/control-row.ts';
import { laterOf, type NodeId, zeroTimestamp } from '../../../core/model/ids.ts';
import { isOf, type Refusal, type Reply, type Request } from '../../../core/model/operation.ts';
import type { DsysError } from '../../../foundation/errors.ts';
import type { ClientPlatform } from '../platform/platform.ts';
import {
  type Attempt,
  type Call,
  type CallOptions,
  type Engine,
  isChange,
  isLongRunning,
  isRepeatable,
  isWrite,
  mayHaveEffect,
  newCall,
  onAbort,
  requestId,
  type Success,
} from './call.ts';
import {
  ConnectionPool,
  Discovery,
  type DiscoveryOptions,
  type PoolOptions,
} from './connection-pool.ts';
import {
  aborted,
  callsMax,
  closed,
  expired,
  lacksReplicas,
  noNodeResponds,
  outcomeUnknown,
  refused,
  tooManyCalls,
} from './failures.ts';
import { isPermanent, type Session } from './node-connection.ts';
import {
  decideRetry,
  failoverMs,
  isForwardLate,
  isPatient,
  isTemporary,
  leaderNamedBy,
} from './retry-policy.ts';
import type { RoutingTable } from './routing.ts';

/** How long a call waits for the address of a leader that is not known yet. */
const newLeaderMs = 50;
/** While calls are open, deadlines, back-offs and silent nodes are checked this often. */
const sweepMs = 10;
/**
 * The timeout that is sent to a node is this much shorter than the caller's. The node's refusal, which says
 * what went wrong, then arrives before the client gives up.
 */
const responseMarginMs = 30;
/** At `all`, that refusal also tells that the write was committed, so it gets more time. */
const allMarginMs = 500;
/** The time that must be left to send a refused change again. */
const lastAttemptMs = 100;

export interface DispatcherOptions extends PoolOptions, Pick<DiscoveryOptions, 'readNodes'> {
  readonly routing: RoutingTable;
  readonly session: Session;
  readonly firstRequestId?: number;
  /** The longest latency between two zones. */
  readonly latencyMs?: number;
}

export class Dispatcher implements Engine {
  readonly clusterId: string;
  featureLevel: number = features.baseline;
  readonly #pool: ConnectionPool;
  readonly #discovery: Discovery;
  readonly #platform: ClientPlatform;
  readonly #routing: RoutingTable;
  readonly #session: Session;
  readonly #latencyMs: number;
  readonly #calls = new Set<Call>();
  /** Writes that wait for a sequence number, because the session has too many pending writes. */
  readonly #waitingWrites: Call[] = [];
  /** Prevents recursion: starting a waiting write may end it at once, which would start the next one. */
  #isStartingWrites = false;
  /** The latest time in a reply. */
  #seen = zeroTimestamp;
  #nextRequestId: number;
  #stopSweeping: (() => void) | null = null;
  #isClosed = false;

  constructor(options: DispatcherOptions) {
    this.clusterId = options.clusterId;
    this.#nextRequestId = options.firstRequestId ?? 1;
    this.#platform = options.platform;
    this.#routing = options.routing;
    this.#session = options.session;
    this.#latencyMs = options.latencyMs ?? 0;
    this.#pool = new ConnectionPool(options, {
      onUp: (node) => {
        for (const call of this.#calls) if (call.withoutNodeSince !== null) this.#dispatch(call);
        this.#discovery.onConnected(node);
      },
      onDown: (node, unsent, lost) => this.#onDown(node, unsent, lost),
      onAnswer: (attempt, reply) => this.#onAnswer(attempt, reply),
    });
    this.#discovery = new Discovery({
      ...options,
      pool: this.#pool,
      submit: (query) => this.submit(query),
      onMembersChanged: () => this.#onMembersChanged(),
    });
  }

  submit(options: CallOptions): Promise<Success> {
    return new Promise((resolve, reject) => {
      const call = newCall(options, { resolve, reject }, this.#platform.nowMs());
      if (this.#isClosed) return reject(closed(call));
      if (this.#calls.size >= callsMax) return reject(tooManyCalls());
      if (options.signal?.aborted) return reject(aborted(call));
      this.#calls.add(call);
      if (options.signal !== undefined)
        call.stopListening = onAbort(options.signal, () => this.#reject(call, aborted(call)));
      this.#startSweeping();
      this.#dispatch(call);
    });
  }

  get nodes(): readonly NodeId[] {
    return this.#pool.nodes;
  }

  refreshNodes(timeoutMs: number, ageMsMax?: number): Promise<void> {
    return this.#discovery.refresh(timeoutMs, ageMsMax);
  }

  /** Rejects every open call and closes every connection. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#waitingWrites.length = 0;
    for (const call of [...this.#calls]) this.#reject(call, closed(call));
    this.#stopSweeping?.();
    await this.#pool.close();
  }

  /** Sends the call to the best node, or leaves it waiting for one. */
  #dispatch(call: Call): void {
    if (!this.#ensureSession(call) || isTooLate(call, this.#platform)) return;
    const { operation } = call;
    if ('key' in operation) call.group ??= this.#routing.groupOf(operation.key);
    else if (operation.kind === 'hand-in')
      call.group ??= this.#routing.groupOf(operation.write.key);
    const node = this.#choose(call);
    if (node !== null) this.#send(call, node);
    else if (call.via === null && this.#discovery.findNodes()) this.#dispatch(call);
    else this.#waitForNode(call);
  }

  /**
   * Gives a write its sequence number. If none is free, returns false; the write is dispatched again later.
   */
  #ensureSession(call: Call): boolean {
    if (!isWrite(call) || call.session !== null) return true;
    call.session = this.#session.begin();
    if (call.session === null) this.#waitingWrites.push(call);
    return call.session !== null;
  }

  #choose(call: Call): NodeId | null {
    return this.#routing.choose(call, (node) => this.#pool.reachabilityOf(node));
  }

  #send(call: Call, node: NodeId): void {
    const startedAt = this.#platform.nowMs();
    const connection = this.#pool.connection(node);
    const request = this.#buildRequest(call, node, startedAt);
    const attempt: Attempt = {
      request,
      call,
      connection,
      startedAt,
      isLongRunning: isLongRunning(call),
      sent: false,
    };
    call.withoutNodeSince = null;
    call.attempt = attempt;
    call.tries += 1;
    connection.send(attempt);
  }

  #buildRequest(call: Call, node: NodeId, now: number): Request {
    const { operation, consistency, session } = call;
    const leftMs = Math.max(1, call.deadline - now);
    const responseMs = leftMs - marginMsOf(call, leftMs);
    const leader = this.#routing.leaderOf(call.group);
    // A broken connection makes the client forget the leader, but the call still needs the detour.
    call.wasCutOff ||= this.#isCutOff(call, node, leader);
    const forward = call.via !== null || (call.wasCutOff && node !== leader);
    const id = requestId(this.#nextRequestId, call);
    this.#nextRequestId += 1;
    const request = {
      id,
      operation,
      consistency,
      session,
      forward,
      timeoutMs: Math.ceil(responseMs),
      seen: isOrdered(call) ? this.#seen : undefined,
    };
    return call.fence === undefined ? request : { ...request, fence: call.fence };
  }

  /**
   * True if this client cannot reach the leader, or any replica. The other nodes may still reach them, and
   * can forward the request.
   */
  #isCutOff(call: Call, node: NodeId, leader: NodeId | null): boolean {
    if (leader !== null && call.consistency !== 'one')
      return leader !== node && this.#isUnreachable(leader);
    // Only the replicas know a new leader, or can serve a request at `one`.
    const refusal = call.lastRefusal;
    if (!refusal?.replicas.length || lacksReplicas(call, refusal)) return false;
    return refusal.replicas.every((replica) => this.#isUnreachable(replica));
  }

  #isUnreachable(node: NodeId): boolean {
    const reachability = this.#pool.reachabilityOf(node);
    return reachability === 'down' || reachability === 'slow';
  }

  /**
   * Called while no suitable node is reachable. Keeps the call waiting for as long as a failover takes, and
   * then rejects it. For a call with `via`, it first fetches the members, because that node may have been
   * replaced by one with a new address.
   */
  #waitForNode(call: Call): void {
    const now = this.#platform.nowMs();
    call.withoutNodeSince ??= now;
    call.retryAt = now + sweepMs;
    const faults = this.#pool.faults(this.#routing.candidates(call));
    const isPermanentFor = [...faults.values()].every(({ fault }) => isPermanent(fault));
    const waitedMs = now - call.withoutNodeSince;
    if (call.via === null && !isPermanentFor && waitedMs < failoverMs) return;
    const isOfGroup = call.via !== null && call.group !== null;
    if (isOfGroup && this.#discovery.mayKnowMore(call)) return;
    if (!mayHaveEffect(call)) this.#reject(call, noNodeResponds(call, faults));
    else if (call.via !== null)
      this.#reject(call, outcomeUnknown(call, 'the connection was lost before a response arrived'));
  }

  #onAnswer(attempt: Attempt, { result, time = zeroTimestamp }: Reply): void {
    const { call } = attempt;
    this.#seen = laterOf(this.#seen, time);
    if (!this.#calls.has(call)) return;
    if (result.kind === 'control') {
      this.#discovery.learnMembers(result);
      this.featureLevel = Math.max(this.featureLevel, result.row.featureLevel);
    }
    if (result.kind === 'refused') this.#onRefusal(attempt, result.refusal);
    else if (this.#end(call)) {
      const isFromLeader = call.consistency !== 'one' && !attempt.request.forward;
      if (isFromLeader) this.#routing.assumeLeader(call.group, attempt.connection.node);
      call.resolve(result);
    }
  }

  #onRefusal(attempt: Attempt, refusal: Refusal): void {
    const { call, startedAt } = attempt;
    const from = attempt.connection.node;
    const isEarlier = call.attempt !== attempt;
    this.#learnFrom(call, from, refusal);
    if (isEarlier && refusal.effect === 'none' && isChange(call)) call.unresolved -= 1;
    if (isEarlier) {
      call.earlier.splice(call.earlier.indexOf(attempt), 1);
      if (refusal.missing.length > 0) call.lastRefusal = refusal;
      if (isFinal(refusal)) this.#reject(call, refused(call, refusal));
      else if (call.attempt !== null && !isTemporary(call, refusal))
        call.attempt.expectsRefusal = true;
      return;
    }
    call.attempt = null;
    if (refusal.effect === 'unknown' && isChange(call)) call.unresolved += 1;
    // The timeout of a forwarding node must not hide which replicas the leader was waiting for.
    if (refusal.reason !== 'timeout' || !call.lastRefusal?.missing.length)
      call.lastRefusal = refusal;
    call.refusedBy = [...call.refusedBy.filter((node) => node !== from), from];
    const now = this.#platform.nowMs();
    const { random } = this.#platform;
    const openCalls = this.#calls.size;
    const reaction = decideRetry({ call, from, refusal, openCalls, startedAt, now, random });
    if (reaction.kind === 'fail') this.#giveUp(call, { from, refusal, error: reaction.error });
    else if (reaction.kind === 'rename') this.#retryWithNewSession(call);
    else if (this.#namesUnknownLeader(refusal, from)) call.retryAt = now + newLeaderMs;
    else if (reaction.delayMs === 0) this.#dispatch(call);
    else call.retryAt = now + reaction.delayMs;
  }

  /** Fails the call, unless the node that refused it is out of date, or may be the one that is cut off. */
  #giveUp(call: Call, last: { from: NodeId; refusal: Refusal; error: DsysError }): void {
    const outdated = [...call.outdated, last.from];
    const mayAskOthers = call.via === null && last.error.code === 'unavailable';
    const isUnasked = (node: NodeId) =>
      !call.refusedBy.includes(node) && ['up', 'fresh'].includes(this.#pool.reachabilityOf(node));
    // A node that has responded to other requests since is alive, so its response is only slow.
    const isAwaited = ({ connection: { node }, startedAt }: Attempt) =>
      node !== last.from &&
      this.#pool.reachabilityOf(node) !== 'down' &&
      this.#pool.connection(node).heardAt > startedAt;
    const isUndecided = last.refusal.replicas.some(isUnasked) || call.earlier.some(isAwaited);
    if (mayAskOthers && call.consistency === 'quorum' && isUndecided)
      call.retryAt = this.#platform.nowMs();
    else if (mayAskOthers && this.#discovery.findNewerNodes(last.refusal.replicas, outdated)) {
      call.outdated = outdated;
      this.#dispatch(call);
    } else this.#reject(call, last.error);
  }

  #retryWithNewSession(call: Call): void {
    if (call.session !== null) this.#session.end(call.session);
    call.session = null;
    this.#dispatch(call);
  }

  /**
   * True if the refusal names a leader whose address the client does not know. Whenever the named leader is
   * unknown or unreachable, this also fetches the members, which may have a new address for it.
   */
  #namesUnknownLeader(refusal: Refusal, from: NodeId): boolean {
    const leader = leaderNamedBy(refusal, from);
    if (leader === null || this.#pool.reachabilityOf(leader) !== 'down') return false;
    this.#discovery.onUnknownNode(from);
    return !this.#pool.knows(leader);
  }

  /**
   * Updates the session and the routing table from a refusal. If it names a new leader, other calls that
   * wait for one are sent there too.
   */
  #learnFrom({ group }: Call, from: NodeId, refusal: Refusal): void {
    // A node that has missed an upgrade of the cluster is cut off, and so cannot be a leader any more.
    if (refusal.reason === 'stopping') this.#routing.forgetLeader(from);
    if (refusal.issueAfter !== null) this.#session.issueAfter(refusal.issueAfter);
    if (group === null || refusal.reason !== 'not-leader') return;
    const { replicas } = refusal;
    // The client may have its members from a node that is cut off.
    if (!this.#routing.knowsAll(replicas)) this.#discovery.onUnknownNode(from);
    const leader = leaderNamedBy(refusal, from);
    const isNew = this.#routing.learnLeader({ group, from, replicas, leader });
    if (!isNew || this.#namesUnknownLeader(refusal, from)) return;
    for (const call of this.#calls)
      if (call.group === group && isPausing(call)) this.#dispatch(call);
  }

  #onMembersChanged(): void {
    for (const call of this.#calls) {
      const leader = isPausing(call) ? this.#routing.leaderOf(call.group) : null;
      if (leader !== null && this.#pool.reachabilityOf(leader) === 'fresh') this.#dispatch(call);
    }
  }

  #onDown(node: NodeId, unsent: readonly Attempt[], lost: readonly Attempt[]): void {
    this.#routing.forgetLeader(node);
    // A lost attempt may have taken effect, so count it as unresolved. Skip attempts that the call had
    // abandoned before, because they were counted then.
    for (const attempt of lost)
      if (attempt.call.attempt === attempt && isChange(attempt.call)) attempt.call.unresolved += 1;
    for (const { call } of [...lost, ...unsent]) {
      if (!this.#calls.has(call) || call.attempt?.connection.node !== node) continue;
      call.attempt = null;
      if (call.unresolved > 0 && !isRepeatable(call))
        this.#reject(call, outcomeUnknown(call, `the connection to ${node} was lost`));
      else this.#dispatch(call);
    }
    if (!this.#isClosed && this.#pool.isLost(node)) this.#discovery.onDisconnected();
  }

  #startSweeping(): void {
    this.#stopSweeping ??= this.#platform.startTimer(sweepMs, () => {
      this.#stopSweeping = null;
      this.#sweep();
      if (this.#calls.size > 0) this.#startSweeping();
    });
  }

  #sweep(): void {
    const now = this.#platform.nowMs();
    this.#pool.giveUpSilentLeavers(now);
    const slow = this.#pool.slowNodes();
    if (slow.size > 0 && this.#hasCallers()) for (const node of slow) this.#discovery.onSlow(node);
    for (const call of this.#calls) {
      if (now >= call.deadline) this.#expire(call);
      else if (isPausing(call) && now >= call.retryAt) this.#dispatch(call);
      else if (call.attempt !== null && this.#isOverdue(call.attempt, slow, now))
        this.#sendAgain(call.attempt);
    }
  }

  /** True if any call is pending other than the client's own topology queries. */
  #hasCallers(): boolean {
    for (const { operation, via } of this.#calls)
      if (operation.kind !== 'topology' || via === null) return true;
    return false;
  }

  /** True if the request may be lost or its node paused, and another attempt is safe and could help. */
  #isOverdue(attempt: Attempt, slow: ReadonlySet<NodeId>, now: number): boolean {
    const { call, sent } = attempt;
    const { node } = attempt.connection;
    if (isPatient(attempt, this.#routing.replicasOf(call.group).length, now)) return false;
    if (isForwardLate(attempt, now, this.#latencyMs)) return true;
    if (call.via !== null || !slow.has(node) || (sent && !isRepeatable(call))) return false;
    // A leader that waits for a slow replica is silent too, but it responds to the query of `onSlow`.
    const silentMs = now - this.#pool.connection(node).heardAt;
    if (sent && call.consistency === 'all' && isChange(call) && silentMs < failoverMs) return false;
    const next = this.#choose(call);
    return next !== null && !slow.has(next);
  }

  /** Makes another attempt. A response to this one is still accepted. */
  #sendAgain(attempt: Attempt): void {
    const { call } = attempt;
    if (attempt.sent) call.earlier.push(attempt);
    else attempt.connection.withdraw(attempt);
    if (attempt.sent && isChange(call)) call.unresolved += 1;
    call.attempt = null;
    this.#dispatch(call);
  }

  #expire(call: Call): void {
    this.#reject(call, expired(call, this.#pool.faults(this.#routing.candidates(call))));
  }

  #reject(call: Call, error: DsysError): void {
    if (this.#end(call)) call.reject(error);
  }

  /** Ends the call. Returns false if it had already ended. */
  #end(call: Call): boolean {
    if (!this.#calls.delete(call)) return false;
    call.stopListening?.();
    const { attempt } = call;
    for (const one of attempt === null ? call.earlier : [...call.earlier, attempt])
      one.connection.withdraw(one);
    if (call.session !== null) this.#session.end(call.session);
    this.#startWaitingWrites();
    return true;
  }

  #startWaitingWrites(): void {
    if (this.#isStartingWrites) return;
    this.#isStartingWrites = true;
    while (this.#waitingWrites.length > 0 && this.#session.hasRoom) {
      const call = this.#waitingWrites.shift();
      if (call !== undefined && this.#calls.has(call)) this.#dispatch(call);
    }
    this.#isStartingWrites = false;
  }
}

/**
 * True if the request must come after all that the client has seen. A lock passes that on to its next holder.
 * A write at `one` is ordered by its node's clock alone, which decides its conflicts.
 */
function isOrdered({ operation, consistency }: Call): boolean {
  return consistency !== 'one' && !isOf(operation, 'read');
}

function marginMsOf({ operation, consistency }: Call, leftMs: number): number {
  // An idle poll gets every response at the node's deadline, and fails if they all arrive too late.
  const isPoll = operation.kind === 'watch' || operation.kind === 'observe';
  if (isPoll && operation.after !== null) return 0.4 * leftMs;
  return Math.min(consistency === 'all' ? allMarginMs : responseMarginMs, leftMs / 10);
}

/**
 * A change that was only refused has failed for certain. An attempt whose response could miss the deadline
 * would make its outcome unknown, so the call expires without one.
 */
function isTooLate(call: Call, { nowMs }: ClientPlatform): boolean {
  if (call.lastRefusal === null || !isChange(call) || mayHaveEffect(call)) return false;
  return call.deadline - nowMs() < Math.min(lastAttemptMs, call.timeoutMs / 10);
}

/** True if the call is waiting for its next attempt or for a node, rather than for a sequence number. */
function isPausing(call: Call): boolean {
  return call.attempt === null && (call.session !== null || !isWrite(call));
}
