// Executes the operations of the client library on etcd. All keys are in one partition, and the version of a
// key is its modification revision.

import { assert } from '../../core/model/assert.ts';
import { logIndex, type NodeId } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { DsysError } from '../../foundation/errors.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { expectOperation } from '../client/capabilities.ts';
import type { ClusterAccess } from '../client/cluster-access.ts';
import { Database } from '../client/database.ts';
import {
  type CallOptions,
  type Engine,
  newCall,
  onAbort,
  type Success,
} from '../client/dispatch/call.ts';
import { aborted, closed } from '../client/dispatch/failures.ts';
import { invalid } from '../client/dispatch/requests.ts';
import { RoutingTable } from '../client/dispatch/routing.ts';
import type { ClientPlatform } from '../client/platform/platform.ts';
import { reservedKey } from '../client/validation/reserved-keys.ts';
import { type EtcdAccess, parseEtcdUrl } from './address.ts';
import { Increments } from './increments.ts';
import { KeyOperations } from './key-operations.ts';
import { Locks } from './lock-keys.ts';
import { type EtcdCluster, findMembers } from './members.ts';
import { type EtcdCall, Servers } from './servers.ts';
import { Statuses } from './statuses.ts';
import { Turns } from './turns.ts';
import { bytesMark, isReserved, lockPrefix } from './values.ts';
import { EtcdWatches } from './watches.ts';

class EtcdEngine implements Engine {
  readonly #servers: Servers;
  readonly #keys: KeyOperations;
  readonly #increments: Increments;
  readonly #watches: EtcdWatches;
  readonly #locks: Locks;
  readonly #statuses: Statuses;
  readonly #turns = new Turns();
  readonly #open = new Set<EtcdCall>();
  #isClosed = false;

  constructor(servers: Servers) {
    this.#servers = servers;
    this.#keys = new KeyOperations(servers);
    this.#increments = new Increments(servers);
    this.#watches = new EtcdWatches(servers);
    this.#locks = new Locks(servers, this.#watches);
    this.#statuses = new Statuses(servers, this.#locks);
  }

  /** null until a server has answered, unless it was known before. */
  get clusterId(): string | null {
    return this.#servers.clusterId;
  }

  get nodes(): readonly NodeId[] {
    return this.#servers.nodes;
  }

  submit(options: CallOptions): Promise<Success> {
    return new Promise((resolve, reject) => {
      const call: EtcdCall = {
        ...newCall(options, { resolve, reject }, monotonicMs()),
        hasEnded: false,
        revisionBefore: logIndex(0),
        unanswered: 0,
      };
      if (this.#isClosed) return reject(closed(call));
      if (options.signal?.aborted) return reject(aborted(call));
      if (options.signal !== undefined)
        call.stopListening = onAbort(options.signal, () => end(call, aborted(call)));
      this.#open.add(call);
      this.#execute(call)
        .then(resolve, reject)
        .finally(() => {
          this.#open.delete(call);
          call.stopListening?.();
        });
    });
  }

  /** The members are always known, so this only fetches the cluster id if it is missing. */
  async refreshNodes(timeoutMs: number): Promise<void> {
    if (this.clusterId !== null) return;
    const query = { consistency: 'one', group: null, via: null, timeoutMs } as const;
    await this.submit({ ...query, operation: { kind: 'topology' } }).catch(() => undefined);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const call of this.#open) end(call, closed(call));
    this.#watches.close();
    this.#servers.close();
  }

  async #execute(call: EtcdCall): Promise<Success> {
    expectOperation('etcd', call);
    const { operation } = call;
    if (keysPutBy(operation).some(isReserved)) throw reservedKey(lockPrefix, 'locks in etcd');
    if (prefixOf(operation).includes(bytesMark))
      throw invalid('a prefix must be text: end it before the bytes of the key');
    switch (operation.kind) {
      case 'get':
        if (!operation.turn) return this.#keys.get(call, operation);
        return this.#turns.take(call, operation.key, () => this.#keys.get(call, operation));
      case 'put':
      case 'delete':
        return this.#keys.write(call, operation);
      case 'delete-range':
        return this.#keys.deleteRange(call, operation);
      case 'increment':
        return this.#increments.add(call, operation);
      case 'scan':
        return this.#keys.scan(call, operation);
      case 'pin':
        return this.#keys.pin(call, operation);
      case 'unpin':
        return { kind: 'unpinned' };
      case 'conflicts':
        return { kind: 'conflicts', conflicts: [], next: null };
      case 'transact':
        return this.#turns.during(operation, () => this.#keys.transact(call, operation));
      case 'watch':
        return this.#watches.response(call, operation);
      case 'lease-begin':
      case 'lease-renew':
      case 'lease-end':
      case 'lock-ask':
      case 'observe':
        return this.#locks.execute(call, operation);
      case 'status':
      case 'topology':
      case 'hashes':
      case 'control':
      case 'records':
        return this.#statuses.response(call, operation);
      case 'replica':
        return this.#statuses.replica(call, operation);
      default:
        return assert(false, `etcd does not know ${operation.kind}`) as never;
    }
  }
}

function end(call: EtcdCall, error: DsysError): void {
  call.hasEnded = true;
  call.reject(error);
}

interface EtcdOptions {
  readonly platform: ClientPlatform;
  readonly name?: string | undefined;
}

/** Opens an etcd cluster with the interface of the client library. */
export function openEtcd(
  address: EtcdAccess,
  { members, clusterId }: EtcdCluster,
  { platform, name }: EtcdOptions,
  { readFacts, readLabels }: Pick<ClusterAccess, 'readFacts' | 'readLabels'> = {},
): Database {
  const unique = platform.uniqueId();
  const engine = new EtcdEngine(new Servers(address, members, clusterId));
  return new Database({
    engine,
    platform,
    routing: new RoutingTable({ nodes: engine.nodes, partitions: 1 }),
    id: name === undefined ? unique : `${name}/${unique}`,
    scanEntriesMax: limits.scanEntriesMax,
    readLabels,
    readFacts: () => ({
      isEtcd: true,
      effects: readFacts?.().faults.map(({ effect }) => effect) ?? [],
    }),
  });
}

export async function connectToEtcd(url: string, options: EtcdOptions): Promise<Database> {
  const address = parseEtcdUrl(url);
  return openEtcd(address, await findMembers(address), options);
}

function prefixOf(operation: EtcdCall['operation']): string {
  if (operation.kind === 'watch') return operation.what === 'key' ? '' : operation.text;
  return 'prefix' in operation ? operation.prefix : '';
}

function keysPutBy(operation: EtcdCall['operation']): readonly string[] {
  if (operation.kind === 'put' || operation.kind === 'increment') return [operation.key];
  if (operation.kind !== 'transact') return [];
  const writes = operation.parts.flatMap(({ part }) => part.writes);
  return writes.filter(({ value }) => value !== null).map(({ key }) => key);
}
