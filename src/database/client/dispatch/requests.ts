// Sends single requests on behalf of all features of the library, and converts values.

import {
  type Feature,
  featureLevelOfThisBuild,
  hasFeature,
} from '../../../core/model/control-row.ts';
import {
  type GroupId,
  groupId,
  logIndex,
  type NodeId,
  nodeId,
  type VersionVector,
} from '../../../core/model/ids.ts';
import { limits, utf8Length } from '../../../core/model/limits.ts';
import {
  type Consistency,
  consistencies,
  isOf,
  type Operation,
  type Topology,
} from '../../../core/model/operation.ts';
import { needsKeyspace } from '../../../core/model/request-needs.ts';
import { type Fence, type Part, partBytes } from '../../../core/model/transaction.ts';
import { advice, argumentError, DsysError, dsys } from '../../../foundation/errors.ts';
import { isLabel, type NodeSets } from '../../../foundation/home/labels.ts';
import { ifPossible } from '../../../foundation/if-possible.ts';
import { nodesByLabel } from '../../../foundation/wire/cluster-file.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';
import { MalformedError } from '../../../foundation/wire/msgpack.ts';
import { clientContext } from '../../../foundation/wire/schema.ts';
import type { DeleteOptions, IncrementOptions, QueryOptions, ReadOptions, Value } from '../api.ts';
import { encodeValue } from '../json-values.ts';
import type { ClientPlatform } from '../platform/platform.ts';
import type { CallOptions, Engine, Success } from './call.ts';
import { LabeledNodes } from './labeled-nodes.ts';
import type { RoutingTable } from './routing.ts';
export type ResultOf<Kind extends Success['kind']> = Extract<Success, { readonly kind: Kind }>;

interface RequestOptions extends ReadOptions {
  /** Default: the partition of the key. */
  readonly group?: GroupId;
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** A node that does not respond delays the error for an unknown node by at most this time. */
const learnMsMax = 1000;

export class Requests {
  readonly platform: ClientPlatform;
  readonly engine: Engine;
  readonly #routing: RoutingTable;
  readonly #labeled: LabeledNodes;

  /** Without `readLabels`, the only labels are the zones that the nodes report. */
  constructor(
    platform: ClientPlatform,
    engine: Engine,
    routing: RoutingTable,
    readLabels?: () => NodeSets,
  ) {
    this.#labeled = new LabeledNodes({
      readLabels: async (timeoutMs) =>
        readLabels?.() ?? nodesByLabel(await this.topology({}, timeoutMs)),
      probe: (through) =>
        this.run({ kind: 'topology' }, { ...through, consistency: 'one' }, learnMsMax),
      nowMs: () => platform.nowMs(),
    });
    this.platform = platform;
    this.engine = engine;
    this.#routing = routing;
  }

  run(operation: Operation, options: RequestOptions, msDefault: number): Promise<Success> {
    const { group, signal, via } = options;
    if (via !== undefined && isLabel(via))
      return this.#labeled.send(via, checkTimeout(options, msDefault), (through) =>
        this.run(operation, { ...options, ...through }, msDefault),
      );
    if (via !== undefined && !this.engine.nodes.includes(nodeId(via)))
      return this.#runAtNewcomer(operation, { ...options, via }, msDefault);
    if (!this.#isUpgraded() && needsKeyspace(operation))
      return this.expectUpgraded(options, msDefault).then(() =>
        this.run(operation, options, msDefault),
      );
    const fence = options.fence === undefined ? undefined : checkFence(options);
    return this.#submit({
      operation,
      consistency: checkConsistency(options),
      group: group ?? ('group' in operation ? operation.group : null),
      via: via === undefined ? null : nodeId(via),
      timeoutMs: checkTimeout(options, msDefault),
      fence,
      signal,
    });
  }

  #isUpgraded(feature: Feature = 'keyspace'): boolean {
    return hasFeature(this.engine.featureLevel ?? featureLevelOfThisBuild, feature);
  }

  /** An older node would ignore the fields that it does not know, and report success. */
  async expectUpgraded(options: ReadOptions, msDefault: number, feature?: Feature): Promise<void> {
    if (this.#isUpgraded(feature)) return;
    const timeoutMs = checkTimeout(options, msDefault);
    const via = options.via === undefined || isLabel(options.via) ? null : nodeId(options.via);
    const query = { operation: { kind: 'control' }, consistency: 'one', group: null } as const;
    await this.engine.submit({ ...query, via, timeoutMs, signal: options.signal });
    if (await this.#learnUntil(() => this.#isUpgraded(feature), timeoutMs)) return;
    throw new DsysError({
      code: 'feature-missing',
      message: 'some nodes are too old for this request',
      hint: advice`nothing was changed: upgrade them with ${dsys`rolling-restart`}`,
    });
  }

  /** A named node that has another key may have been replaced, which a node that is cut off does not know. */
  #submit(call: CallOptions): Promise<Success> {
    const result = this.engine.submit(call);
    if (call.via === null || isOf(call.operation, 'query')) return result;
    const deadline = this.platform.nowMs() + call.timeoutMs;
    const leftMs = () => Math.max(1, deadline - this.platform.nowMs());
    return result.catch(async (error: unknown) => {
      if (!(error instanceof DsysError) || error.code !== 'unauthorized') throw error;
      await this.#learnUntil(() => false, leftMs() / 2);
      return this.engine.submit({ ...call, timeoutMs: Math.ceil(leftMs()) });
    });
  }

  /** Runs an operation at a node that the client does not know, which may have joined recently. */
  async #runAtNewcomer(
    operation: Operation,
    options: RequestOptions & { readonly via: string },
    msDefault: number,
  ): Promise<Success> {
    const { engine } = this;
    const { via } = options;
    const timeoutMs = checkTimeout(options, msDefault);
    const isKnown = () => engine.nodes.includes(nodeId(via));
    await engine.refreshNodes(timeoutMs, 0);
    if (await this.#learnUntil(isKnown, timeoutMs)) return this.run(operation, options, msDefault);
    throw new DsysError({
      code: 'node-not-found',
      message: `the cluster has no node ${via}; its nodes are ${engine.nodes.join(', ')}`,
      hint: advice`see the nodes with ${dsys`status`}`,
    });
  }

  /**
   * Asks all nodes for the state of the control group, unless `isLearned` is already true. The node that was
   * asked first may be cut off, and so be out of date.
   */
  async #learnUntil(isLearned: () => boolean, timeoutMs: number): Promise<boolean> {
    if (isLearned()) return true;
    const ask = async (node: NodeId) => {
      const query = { consistency: 'one', group: null, operation: { kind: 'control' } } as const;
      // The engine learns the members from the response.
      await this.engine.submit({ ...query, via: node, timeoutMs: Math.min(timeoutMs, learnMsMax) });
      return isLearned() || Promise.reject();
    };
    return Promise.any(this.engine.nodes.map(ask)).catch(() => false);
  }

  async topology(options: QueryOptions, msDefault: number): Promise<Topology> {
    const timeoutMs = checkTimeout(options, msDefault);
    const query: CallOptions = {
      operation: { kind: 'topology' },
      consistency: 'one',
      group: null,
      via: null,
      timeoutMs,
    };
    return expectKind(await this.engine.submit(query), 'topology').topology;
  }

  /** The number of partitions; asks a node if it is not known yet. */
  async partitions(timeoutMs = 1000): Promise<number> {
    return this.#routing.partitions ?? (await this.topology({}, timeoutMs)).partitions;
  }

  async allPartitions(): Promise<GroupId[]> {
    return Array.from({ length: await this.partitions() }, (_, at) => groupId(at + 1));
  }

  /** Groups the partitions by their last known leader, which is null if none is known. */
  byLeader(groups: readonly GroupId[]): Map<NodeId | null, GroupId[]> {
    return Map.groupBy(groups, (group) => this.#routing.leaderOf(group));
  }

  async partitionOf(key: string): Promise<GroupId> {
    return groupOfKey(key, await this.partitions());
  }

  /** The known replicas of the key's partition. */
  replicasOf(key: string): readonly NodeId[] {
    return this.#routing.replicasOf(this.#routing.groupOf(key));
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.platform.startTimer(ms, resolve);
    });
  }
}

/** For each lock object of this process, a function that tells whether the lock has ended, and how. */
export const lockEndings = new WeakMap<object, () => 'released' | 'lost' | null>();

/**
 * Throws if the fence is a lock that is known to have ended. A partition would accept its token until the
 * next holder has used that partition.
 */
export function asFence(fence: { name: string; token: number }): Fence {
  const { name, token } = fence;
  const ending = lockEndings.get(fence)?.() ?? null;
  if (ending === null) return { name, token: logIndex(token) };
  throw new DsysError({
    code: 'fenced',
    message: `the lock ${name} was ${ending}, so it cannot be used as a fence`,
    hint: 'nothing was changed: take the lock again before you continue',
  });
}

/** Values are bytes, and most of them are text. null when the bytes are not valid UTF-8. */
export function textOf(bytes: Uint8Array): string | null {
  return ifPossible(() => utf8.decode(bytes));
}

/** Returns `expiresAt` as an object to spread into a result. It is empty if the value does not expire. */
export function expiryOf({ expiresAt }: { readonly expiresAt?: number }): {
  readonly expiresAt?: Date;
} {
  return expiresAt === undefined ? {} : { expiresAt: new Date(expiresAt) };
}

/** Copies the value out of the received frame, so that the caller owns it. */
export function ownValue(value: Uint8Array | null): {
  readonly value: Uint8Array | null;
  readonly text: string | null;
} {
  if (value === null) return { value, text: null };
  const own = new Uint8Array(value);
  return { value: own, text: textOf(own) };
}

export function expectKind<Kind extends Success['kind']>(
  result: Success,
  kind: Kind,
): ResultOf<Kind> {
  if (result.kind === kind) return result as ResultOf<Kind>;
  throw new DsysError({
    code: 'internal',
    message: `a node answered with ${result.kind} instead of ${kind}`,
    hint: 'this is a bug in dsys: please report it',
  });
}

/** A lone surrogate has no UTF-8 encoding, so the node would receive a different key. */
export const loneSurrogate = /\p{Surrogate}/u;
/** 30 days. Longer timeouts, including "no limit", are cut to this, because nodes need a finite number. */
const timeoutMsMax = 30 * 24 * 60 * 60 * 1000;

export function checkKey(key: string, what = 'key'): void {
  if (typeof key !== 'string') throw invalid(`a ${what} must be a string, not ${typeof key}`);
  if (key === '') throw invalid(`the ${what} is empty`);
  if (loneSurrogate.test(key)) throw invalid(`the ${what} contains half a Unicode character`);
  if (key.length * 3 <= limits.keyBytesMax) return;
  const bytes = utf8Length(key);
  if (bytes > limits.keyBytesMax)
    throw invalid(`the ${what} has ${bytes} bytes; at most ${limits.keyBytesMax} are allowed`);
}

/** A longer prefix matches no key, and may not even fit into a request. */
export function checkPrefix(prefix = ''): void {
  if (prefix !== '') checkKey(prefix, 'prefix');
}

/** Returns a copy as bytes, because the caller may reuse its buffer before the write is sent. */
export function checkValue(given: Value, owner?: string): Uint8Array {
  const value = encodeValue(given, owner);
  const bytes = Buffer.from(value);
  checkValueSize(bytes);
  return bytes;
}

export function checkValueSize({ length }: Uint8Array): void {
  if (length > limits.valueBytesMax)
    throw invalid(`the value has ${length} bytes; at most ${limits.valueBytesMax} are allowed`);
}

function checkConsistency({ consistency = 'quorum' }: ReadOptions): Consistency {
  if (!consistencies.includes(consistency))
    throw invalid(`${consistency} is not a consistency level; use ${consistencies.join(', ')}`);
  return consistency;
}

export function checkTimeout({ timeoutMs }: { timeoutMs?: number }, msDefault: number): number {
  const ms = timeoutMs ?? msDefault;
  if (typeof ms === 'number' && ms > 0) return Math.min(ms, timeoutMsMax);
  throw invalid(`timeoutMs must be greater than 0, not ${ms}`);
}

/**
 * Validates the version vector that the writer has read. null means that the write replaces all stored
 * values.
 */
export function checkedContext({ context }: DeleteOptions): VersionVector | null {
  if (context === undefined || context === null) return null;
  try {
    return clientContext.read(clientContext.write(context), 'context');
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    throw invalid(`context must be the version.vector of a read: ${error.message}`);
  }
}

export function checkCondition({ ifVersion, consistency }: DeleteOptions): void {
  if (ifVersion === undefined) return;
  if (ifVersion === -1)
    throw invalid('ifVersion is -1, so the value is not merged yet: read it at quorum first');
  if (!Number.isSafeInteger(ifVersion) || ifVersion < 0)
    throw invalid(`ifVersion must be the index of a version, or 0 for no value; not ${ifVersion}`);
  if (consistency === 'one')
    throw invalid('ifVersion needs quorum or all: writes at one have no order yet');
}

/** Validates and returns the TTL, or undefined if the value does not expire. */
export function checkTtl({ ttlMs, consistency }: IncrementOptions): number | undefined {
  if (ttlMs === undefined) return undefined;
  if (!Number.isSafeInteger(ttlMs) || ttlMs < 1 || ttlMs > limits.ttlMsMax)
    throw invalid(
      `ttlMs must be a whole number from 1 to ${limits.ttlMsMax} (a year), not ${ttlMs}`,
    );
  if (consistency === 'one')
    throw invalid('ttlMs needs quorum or all: writes at one have no order yet');
  return ttlMs;
}

function checkFence({ fence, consistency }: ReadOptions): Fence | undefined {
  if (fence === undefined) return undefined;
  const { name, token } = fence;
  checkLockName(name);
  if (!Number.isSafeInteger(token) || token < 1)
    throw invalid(`the token of a lock must be a whole number from 1, not ${token}`);
  if (consistency === 'one')
    throw invalid('a fence needs quorum or all: a single node may not know the last holder');
  return asFence(fence);
}

export function checkLockName(name: string): void {
  const bytes = typeof name === 'string' ? utf8Length(name) : 0;
  if (bytes > 0 && bytes <= limits.lockNameBytesMax && !loneSurrogate.test(name)) return;
  throw invalid(`the name of a lock must have 1 to ${limits.lockNameBytesMax} bytes, not ${bytes}`);
}

/** Throws if a transaction has too many keys or bytes. */
export function checkSize({ reads, writes }: Pick<Part, 'reads' | 'writes'>): void {
  const keys = new Set([...reads, ...writes].map(({ key }) => key)).size;
  if (keys > limits.transactionKeysMax)
    throw invalid(`a transaction can have ${limits.transactionKeysMax} keys, not ${keys}`);
  const bytes = partBytes({ reads: [], writes, fences: [] });
  if (bytes > limits.transactionBytesMax)
    throw invalid(`a transaction can write ${limits.transactionBytesMax} bytes, not ${bytes}`);
  const readBytes = partBytes({ reads, writes: [], fences: [] });
  if (readBytes > limits.transactionBytesMax)
    throw invalid(
      `the keys that a transaction reads can have ${limits.transactionBytesMax} bytes in total`,
    );
}

export function checkDelta(delta: number): void {
  if (!Number.isSafeInteger(delta)) throw invalid(`the increment must be an integer, not ${delta}`);
}

/** The maximum number of entries of a scan. */
export function checkLimit({ limit = Number.POSITIVE_INFINITY }: { limit?: number }): number {
  if (limit >= 1 && (Number.isSafeInteger(limit) || limit === Number.POSITIVE_INFINITY))
    return limit;
  throw invalid(`limit must be an integer of at least 1, not ${limit}`);
}

/** The name becomes part of the client id, which nodes store with every write. */
export function checkName(name: string | undefined): void {
  if (name === undefined || /^[\w.:-]{1,64}$/.test(name)) return;
  throw invalid(
    `the name ${JSON.stringify(name)} is not valid: use 1 to 64 letters, digits and . : _ -`,
  );
}

export function invalid(message: string): DsysError {
  return argumentError(message, 'nothing was sent');
}
