// Executes the operations of a client in a PBFT cluster, where some nodes may lie. Each operation is signed,
// sent to all nodes, and sent again to those that are silent, until enough of them have given the same result
// (reply-quorum.ts).
//
// Queries about a single node go through the usual dispatcher. No data depends on their responses.

import { isHealthCheck } from '../../../core/model/health-check.ts';
import { clientId, type NodeId } from '../../../core/model/ids.ts';
import {
  isOf,
  type Operation,
  type Refusal,
  type Request,
  type Result,
} from '../../../core/model/operation.ts';
import type { DsysError } from '../../../foundation/errors.ts';
import { type SigningKey, sealRequest, signingKeyOf } from '../../../foundation/wire/seals.ts';
import { expectOperation } from '../capabilities.ts';
import {
  type Attempt,
  type Call,
  type CallOptions,
  type CallRequest,
  type Engine,
  isWrite,
  newCall,
  onAbort,
  requestId,
  type Success,
} from '../dispatch/call.ts';
import { ConnectionPool, type PoolOptions } from '../dispatch/connection-pool.ts';
import {
  aborted,
  callsMax,
  closed,
  noNodeResponds,
  tooManyCalls,
  undecided,
} from '../dispatch/failures.ts';
import { isPermanent, Session } from '../dispatch/node-connection.ts';
import { decideRetry, failoverMs } from '../dispatch/retry-policy.ts';
import { ReplyQuorum } from './reply-quorum.ts';

/** How long a node may be silent before it gets the request again. */
const resendMs = 300;
/** While calls are open, deadlines and silent nodes are checked this often. */
const sweepMs = 10;

interface VotingOptions extends PoolOptions {
  /** Executes queries about single nodes. */
  readonly queries: Engine;
  /** Reads cluster.json again, because the cluster may have moved to other ports. */
  readonly readNodes: () => PoolOptions['nodes'];
  /**
   * The maximum number of pending writes, which is the number of results that a node remembers per client.
   */
  readonly openMax: number;
  readonly firstRequestId?: number;
}

/** A pending request, with the responses that have arrived so far. */
interface Poll {
  /** The request that all nodes get. null while the write waits for a sequence number. */
  request: Request | null;
  quorum: ReplyQuorum;
  /** The latest attempt at each node. */
  readonly attempts: Map<NodeId, Attempt>;
  resendAt: number;
}

export class VotingEngine implements Engine {
  readonly clusterId: string;
  readonly nodes: readonly NodeId[];
  /** The public key of this client in hexadecimal digits, which is also its name. */
  readonly id: string;
  readonly assertSupported = (asked: CallRequest): void => expectOperation('pbft', asked);
  readonly #options: VotingOptions;
  readonly #key: SigningKey;
  readonly #pool: ConnectionPool;
  readonly #session: Session;
  readonly #polls = new Map<Call, Poll>();
  readonly #unnamed = new Set<Call>();
  #nextRequestId: number;
  #stopSweeping: (() => void) | null = null;
  #isClosed = false;

  constructor(options: VotingOptions) {
    const { platform, openMax } = options;
    this.#options = options;
    this.clusterId = options.clusterId;
    this.#nextRequestId = options.firstRequestId ?? 1;
    this.#key = signingKeyOf(platform.uniqueId());
    this.id = Buffer.from(this.#key.publicKey).toString('hex');
    this.#session = new Session({
      clientId: clientId(this.id),
      wallMs: platform.wallMs,
      openMax,
    });
    this.#pool = new ConnectionPool(options, {
      onUp: (node) => {
        for (const [call, poll] of this.#polls) this.#ask(call, poll, node);
      },
      // Nothing to do: pending requests are sent again as soon as there is a connection.
      onDown: () => undefined,
      onAnswer: (attempt, { result }) => this.#onAnswer(attempt, result),
    });
    this.nodes = this.#pool.nodes;
  }

  async submit(options: CallOptions): Promise<Success> {
    if (isQuery(options.operation)) return this.#options.queries.submit(options);
    if (!isHealthCheck(options.operation)) this.assertSupported(options);
    return new Promise((resolve, reject) => {
      const call = newCall(options, { resolve, reject }, this.#options.platform.nowMs());
      if (this.#isClosed) return reject(closed(call));
      if (this.#polls.size >= callsMax) return reject(tooManyCalls());
      if (options.signal?.aborted) return reject(aborted(call));
      if (options.signal !== undefined)
        call.stopListening = onAbort(options.signal, () => this.#fail(call, aborted));
      this.#begin(call);
      this.#startSweeping();
    });
  }

  /** The members never change. */
  async refreshNodes(): Promise<void> {}

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#unnamed.clear();
    for (const call of [...this.#polls.keys()]) this.#fail(call, closed);
    this.#stopSweeping?.();
    await Promise.all([this.#pool.close(), this.#options.queries.close()]);
  }

  #begin(call: Call): void {
    const { platform, clusterId } = this.#options;
    const now = platform.nowMs();
    const quorum = new ReplyQuorum(this.nodes.length);
    const poll: Poll = { request: null, quorum, attempts: new Map(), resendAt: now + resendMs };
    this.#polls.set(call, poll);
    if (isWrite(call)) call.session = this.#session.begin();
    if (isWrite(call) && call.session === null) {
      this.#unnamed.add(call);
      return;
    }
    const { operation, session, deadline } = call;
    const consistency = 'quorum' as const;
    const id = requestId(this.#nextRequestId++, call);
    const timeoutMs = Math.max(1, Math.ceil(deadline - now));
    const request = { id, operation, consistency, timeoutMs, session, forward: false };
    poll.request = sealRequest(request, { clusterId, key: this.#key });
    this.#askSilent(call, poll);
  }

  #askSilent(call: Call, poll: Poll): void {
    for (const node of this.nodes) this.#ask(call, poll, node);
  }

  #ask(call: Call, { request, quorum, attempts }: Poll, node: NodeId): void {
    if (request === null || quorum.hasResponded(node)) return;
    const before = attempts.get(node);
    before?.connection.withdraw(before);
    // The earlier attempt may still be executed even if this one is refused, so count it as unresolved.
    if (before?.sent) call.unresolved += 1;
    const connection = this.#pool.connection(node);
    const startedAt = this.#options.platform.nowMs();
    const attempt = { request, call, connection, startedAt, isLongRunning: false, sent: false };
    attempts.set(node, attempt);
    connection.send(attempt);
  }

  #onAnswer(attempt: Attempt, result: Result): void {
    const { call, request, connection } = attempt;
    const poll = this.#polls.get(call);
    if (poll === undefined || poll.request !== request) return;
    const counted = poll.quorum.add(connection.node, result);
    // Only a health check uses the level `all`. Its read waits for every node, whatever they respond.
    if (call.consistency === 'all' && result.kind === 'read') {
      const isComplete = poll.quorum.answered.length === this.nodes.length;
      if (isComplete && this.#end(call)) call.resolve(result);
      return;
    }
    if (counted === null) {
      // If all nodes have responded to a read and too few agree, start it again. It may have been executed
      // twice, with a different correct result each time. A write cannot have two results.
      const isUndecidable = poll.quorum.answered.length === this.nodes.length && !isWrite(call);
      if (isUndecidable && this.#release(call)) this.#begin(call);
      return;
    }
    if (counted.kind === 'refused') this.#onRefusal(attempt, counted.refusal);
    else if (this.#end(call)) call.resolve(counted);
  }

  /** Enough nodes have refused in the same way. */
  #onRefusal({ call, startedAt, connection }: Attempt, refusal: Refusal): void {
    const from = connection.node;
    const { platform } = this.#options;
    const openCalls = this.#polls.size;
    const now = platform.nowMs();
    const random = platform.random;
    const reaction = decideRetry({ call, from, refusal, openCalls, startedAt, now, random });
    const poll = this.#polls.get(call);
    if (reaction.kind === 'fail') {
      if (this.#end(call)) call.reject(reaction.error);
    } else if (reaction.kind === 'rename') {
      this.#release(call);
      this.#session.issueAfter(reaction.issueAfter);
      call.session = null;
      this.#begin(call);
    } else if (poll !== undefined) poll.quorum = new ReplyQuorum(this.nodes.length);
  }

  #startSweeping(): void {
    this.#stopSweeping ??= this.#options.platform.startTimer(sweepMs, () => {
      this.#stopSweeping = null;
      this.#sweep();
      if (this.#polls.size > 0) this.#startSweeping();
    });
  }

  #sweep(): void {
    const { platform, readNodes } = this.#options;
    const now = platform.nowMs();
    const faults = this.#pool.faults(this.nodes);
    const isCutOff = [...faults.values()].every(({ fault }) => fault !== null);
    const isForGood = [...faults.values()].every(({ fault }) => isPermanent(fault));
    let mayHaveMoved = isCutOff;
    for (const [call, poll] of this.#polls) {
      const isLate = now >= call.deadline;
      const hasWaited = isForGood || isLate || now - call.startedAt >= failoverMs;
      if (isCutOff && hasWaited && !wasSent(call, poll))
        this.#fail(call, () => noNodeResponds(call, faults));
      else if (isLate) this.#fail(call, () => undecided(call, { quorum: poll.quorum, faults }));
      else if (now >= poll.resendAt) {
        poll.resendAt = now + resendMs;
        if (mayHaveMoved) this.#pool.update(readNodes());
        mayHaveMoved = false;
        this.#askSilent(call, poll);
      }
    }
  }

  #fail(call: Call, errorOf: (call: Call) => DsysError): void {
    const poll = this.#polls.get(call);
    if (poll !== undefined && wasSent(call, poll)) call.unresolved += 1;
    if (this.#end(call)) call.reject(errorOf(call));
  }

  /** Ends the call. Returns false if it had already ended. */
  #end(call: Call): boolean {
    if (!this.#release(call)) return false;
    call.stopListening?.();
    for (const next of this.#unnamed) {
      if (!this.#session.hasRoom) break;
      this.#unnamed.delete(next);
      this.#begin(next);
    }
    return true;
  }

  #release(call: Call): boolean {
    const poll = this.#polls.get(call);
    if (poll === undefined) return false;
    this.#polls.delete(call);
    this.#unnamed.delete(call);
    for (const attempt of poll.attempts.values()) attempt.connection.withdraw(attempt);
    if (call.session !== null) this.#session.end(call.session);
    return true;
  }
}

function wasSent({ unresolved }: Call, { attempts }: Poll): boolean {
  return unresolved > 0 || [...attempts.values()].some(({ sent }) => sent);
}

function isQuery(operation: Operation): boolean {
  return isOf(operation, 'query');
}
