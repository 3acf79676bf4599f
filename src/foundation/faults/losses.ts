// Decides which operations the rules of `dsys clients lose --key …` hit. Nodes, the Redis gateway and the
// proxy of etcd each describe their requests in the same terms, and share one count per rule.

import type { ClusterId } from '../../core/model/ids.ts';
import type { Operation, Reply, Request } from '../../core/model/operation.ts';
import type { ClientFrame } from '../ports.ts';
import { decodeReplies, decodeRequests, encodeReplies, encodeRequests } from '../wire/frame.ts';
import { bytesOf, type Pattern, patternOf } from '../wire/key-pattern.ts';
import type { LossRule } from './fault.ts';
import type { NetworkEffect } from './kinds.ts';

/** As the client library calls them. */
export const lossOperations = ['put', 'get', 'del', 'incr', 'transaction'];

/** The name of the gateway as a client of the nodes. Rules apply to its clients, not to itself. */
export const gatewayClient = 'redis';

/** What a request does with one key. */
export interface Access {
  /** All names by which a rule can mean it. */
  readonly operations: readonly string[];
  /** One character per byte. */
  readonly key: string;
}

export interface Attempt {
  /** The node that was asked, or the gateway. */
  readonly node: string;
  readonly accesses: readonly Access[];
  /** The same when a client repeats the operation, so that the repetition is lost, too. */
  readonly identity?: string;
}

/** Counts an operation, and says whether it is among the first `times` of the rule. */
export type LossCounter = (identity: string | undefined) => boolean;

/** Rules for a text are played on streams (streams/rules.ts). */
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

  /** Ask for a response only if the operation has succeeded. */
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

/** A node answers every request, so this is only reached if it is very busy. */
const openMax = 1 << 16;

/** Takes single requests and replies out of the frames between a node and its clients. */
export class LossyFrames {
  readonly #losses: Losses;
  readonly #node: string;
  readonly #cluster: { readonly clusterId: ClusterId };
  /** By connection and id of the request. */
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
  if (operation.kind !== 'transact') return [];
  return operation.parts
    .flatMap(({ part }) => part.writes)
    .map(({ key, value }) => ({
      operations: ['transaction', value === null ? 'del' : 'put'],
      key: bytesOf(key),
    }));
}
