// Decides which operations are affected by the rules of `dsys clients lose --key …`. Nodes, the Redis
// gateway and the etcd proxy all describe their requests in the same way, and share one counter per rule.

import type { ClusterId } from '../../core/model/ids.ts';
import {
  type Operation,
  type Reply,
  type Request,
  uncountedIdMin,
} from '../../core/model/operation.ts';
import type { ClientFrame } from '../io.ts';
import { decodeReplies, decodeRequests, encodeReplies, encodeRequests } from '../wire/frame.ts';
import { bytesOf, type Pattern, patternOf } from '../wire/key-pattern.ts';
import type { LossRule } from './fault.ts';
import type { NetworkEffect } from './kinds.ts';

/** The operations that a rule can match, by their names in the client library. */
export const lossOperations = ['put', 'get', 'del', 'incr', 'transaction'];

/**
 * The client name that the Redis gateway uses with the nodes. Rules apply to the gateway's clients, not to
 * its own requests.
 */
export const gatewayClient = 'redis';

/** What a request does with one key. */
export interface Access {
  /** All operation names that a rule can use to match this access. */
  readonly operations: readonly string[];
  /** The key, as a string with one character per byte. */
  readonly key: string;
}

export interface Attempt {
  /** The node that received the request, or the gateway. */
  readonly node: string;
  readonly accesses: readonly Access[];
  /** Stays the same when a client retries the operation, so that the retry is lost too. */
  readonly identity?: string;
}

/** Counts an operation, and says whether it is among the first `times` of the rule. */
export type LossCounter = (identity: string | undefined) => boolean;

/** True for rules that match by key. Rules that match by text are handled in proxy/rules.ts. */
export function isKeyRule(effect: NetworkEffect): effect is LossRule {
  return effect.kind === 'lose' && effect.containing === undefined;
}

export class Losses {
  readonly #tallyOf: (rule: LossRule) => LossCounter;
  #rules = new Map<LossRule, { readonly pattern: Pattern; readonly tally: LossCounter }>();

  constructor(tallyOf: (rule: LossRule) => LossCounter) {
    this.#tallyOf = tallyOf;
  }

  get isQuiet(): boolean {
    return this.#rules.size === 0;
  }

  change(effects: readonly NetworkEffect[]): void {
    const start = (rule: LossRule) => ({
      pattern: patternOf(bytesOf(rule.key)),
      tally: this.#tallyOf(rule),
    });
    const rules = effects.filter(isKeyRule);
    this.#rules = new Map(rules.map((rule) => [rule, this.#rules.get(rule) ?? start(rule)]));
  }

  /**
   * True if a rule drops this request or response. Call it for a response only if the operation succeeded.
   */
  loses(what: 'request' | 'answer', { node, accesses, identity }: Attempt): boolean {
    return [...this.#rules].some(([{ nodes, before, operation }, { pattern, tally }]) => {
      const isMeant = ({ operations, key }: Access): boolean =>
        (operation === null ? !operations.includes('get') : operations.includes(operation)) &&
        pattern.matches(key);
      const isHere = nodes.length === 0 || nodes.some((each) => each === node);
      return isHere && before === (what === 'request') && accesses.some(isMeant) && tally(identity);
    });
  }
}

/** The maximum number of requests that are tracked until their response. Only a very busy node reaches it. */
const openMax = 1 << 16;

/** Removes individual requests and replies from the frames between a node and its clients. */
export class LossyFrames {
  readonly #losses: Losses;
  readonly #node: string;
  readonly #cluster: { readonly clusterId: ClusterId };
  /** The requests that await a reply, by connection and request id. */
  readonly #open = new Map<string, Attempt>();

  constructor(losses: Losses, node: string, clusterId: ClusterId) {
    this.#losses = losses;
    this.#node = node;
    this.#cluster = { clusterId };
  }

  change(effects: readonly NetworkEffect[]): void {
    this.#losses.change(effects);
    if (this.#losses.isQuiet) this.#open.clear();
  }

  received(frame: Uint8Array, connection: string): Uint8Array {
    const decoded = this.#losses.isQuiet ? null : decodeRequests(frame, this.#cluster);
    if (decoded?.kind !== 'frame') return frame;
    const requests = decoded.requests.filter((request) => this.#arrives(request, connection));
    if (requests.length === decoded.requests.length) return frame;
    return encodeRequests({ ...this.#cluster, requests, bytesRead: decoded.bytesRead });
  }

  sent(sent: ClientFrame): ClientFrame {
    const decoded = this.#open.size === 0 ? null : decodeReplies(sent.frame, this.#cluster);
    if (decoded?.kind !== 'frame') return sent;
    const replies = decoded.replies.filter((reply) => this.#leaves(reply, sent.connection));
    if (replies.length === decoded.replies.length) return sent;
    sent.onLost();
    return {
      ...sent,
      frame: encodeReplies({ ...this.#cluster, replies }),
      onLost: () => undefined,
    };
  }

  #arrives({ id, operation, session }: Request, connection: string): boolean {
    // The web UI reads a key to fill its form, which must not use up a rule that is meant for the user.
    if (id >= uncountedIdMin) return true;
    const accesses = accessesOf(operation);
    if (accesses.length === 0 || session?.clientId.startsWith(`${gatewayClient}/`)) return true;
    const attempt = {
      node: this.#node,
      accesses,
      ...(session && { identity: `${session.clientId} ${session.seq}` }),
    };
    if (this.#losses.loses('request', attempt)) return false;
    if (this.#open.size < openMax) this.#open.set(`${connection} ${id}`, attempt);
    return true;
  }

  #leaves({ id, result }: Reply, connection: string): boolean {
    const attempt = this.#open.get(`${connection} ${id}`);
    this.#open.delete(`${connection} ${id}`);
    const hasFailed =
      result.kind === 'refused' || (result.kind === 'transacted' && result.why !== null);
    return attempt === undefined || hasFailed || !this.#losses.loses('answer', attempt);
  }
}

const operationNames = { put: 'put', get: 'get', delete: 'del', increment: 'incr' };

function accessesOf(operation: Operation): Access[] {
  if ('key' in operation)
    return [{ operations: [operationNames[operation.kind]], key: bytesOf(operation.key) }];
  if (operation.kind === 'delete-range')
    return [{ operations: ['del'], key: bytesOf(operation.prefix) }];
  if (operation.kind !== 'transact') return [];
  return operation.parts
    .flatMap(({ part }) => part.writes)
    .map(({ key, value }) => ({
      operations: ['transaction', value === null ? 'del' : 'put'],
      key: bytesOf(key),
    }));
}
