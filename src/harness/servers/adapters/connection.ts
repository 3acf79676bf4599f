// One client of an adapter at one node. It connects when it is needed, and again after every error that may
// have left it in an unknown state.

import type { Cluster } from '../../../cluster/cluster.ts';
import { ownPorts, routesOf } from '../../../cluster/processes/proxy-process.ts';
import { listens, serviceOf } from '../../../cluster/services/layout.ts';
import { leaderPort } from '../../../cluster/services/leader-address.ts';
import { assert } from '../../../core/model/assert.ts';
import { DsysError } from '../../../foundation/errors.ts';
import type { Operations } from '../../../verification/workloads/operations.ts';
import { endpointOf } from '../endpoints.ts';
import type { AdapterNode } from './adapter.ts';
import type { LoadedAdapter } from './adapter-thread.ts';
import type { AdapterError } from './messages.ts';

/** The nodes to which an adapter can connect. */
export function adaptedNodes(
  cluster: Cluster,
  { services }: Pick<LoadedAdapter, 'services'>,
): readonly string[] {
  return cluster.nodes.filter((node) => {
    const service = serviceOf(cluster, node);
    if (service === undefined) return false;
    return services?.includes(service.name) ?? (!service.isApplication && listens(service));
  });
}

/** Returns the nodes at which a workload places its clients. */
export function clientNodes(
  cluster: Cluster,
  { clients, services }: LoadedAdapter,
): readonly string[] {
  return adaptedNodes(cluster, { services: clients ?? services });
}

interface Addresses {
  /** The port of the first server, which changes if a restart of the cluster chooses other ports. */
  readonly firstPort: number;
  readonly proxied: readonly AdapterNode[];
  readonly direct: readonly AdapterNode[];
  /** Every address that the adapter may connect to, because a driver may discover the other nodes. */
  readonly destinations: readonly string[];
}

/** Finding the addresses takes long, and every poll of the roles makes a new connection to each node. */
const knownAddresses = new WeakMap<Cluster, Addresses>();

function findAddresses(cluster: Cluster): Addresses {
  const firstPort = ownPorts(cluster, cluster.nodes[0] ?? '').client;
  const known = knownAddresses.get(cluster);
  if (known?.firstPort === firstPort) return known;
  const proxied = cluster.nodes.map((node) => endpointOf(cluster, node));
  const direct = cluster.nodes.map((node) => endpointOf(cluster, node, { isDirect: true }));
  const destinations = [
    ...[...proxied, ...direct].flatMap((each) => [
      each.url ?? '',
      ...Object.values(each.addresses),
    ]),
    ...routesOf(cluster).map(({ port }) => String(port)),
    String(leaderPort(cluster)),
  ];
  const addresses = { firstPort, proxied, direct, destinations };
  knownAddresses.set(cluster, addresses);
  return addresses;
}

/** The minimum timeout for connecting. A driver's first connection and a server's new session can be slow. */
const openMsMin = 2000;

export class AdapterConnection {
  readonly node: string;
  readonly endpoints: readonly AdapterNode[];
  readonly #adapter: LoadedAdapter;
  readonly #endpoint: AdapterNode;
  readonly #destinations: readonly string[];
  readonly #isDirect: boolean;
  #client: number | null = null;

  /**
   * With `isDirect`, the connection bypasses the proxy, so it is not hit by faults and does not use them
   * up.
   */
  constructor(adapter: LoadedAdapter, cluster: Cluster, node: string, { isDirect = false } = {}) {
    const { proxied, direct, destinations } = findAddresses(cluster);
    const endpoint = (isDirect ? direct : proxied).find(({ name }) => name === node);
    assert(endpoint !== undefined, () => `${node} belongs to no service`);
    this.node = node;
    this.endpoints = proxied.filter(({ service }) => adapter.scope?.includes(service) ?? true);
    this.#adapter = adapter;
    this.#endpoint = endpoint;
    this.#destinations = destinations;
    this.#isDirect = isDirect;
  }

  /** Calls a function of the adapter. Rejects with a DsysError that carries the outcome. */
  async call<Result>(
    name: string,
    args: readonly unknown[] = [],
    timeoutMs = this.#adapter.timeoutMs,
  ): Promise<Result> {
    const client = this.#client ?? (await this.#open(Math.max(timeoutMs, openMsMin)));
    if (client !== this.#client)
      throw new DsysError({ code: 'unavailable', message: 'the connection was closed' });
    const outcome = await this.#adapter.thread.request(
      { kind: 'call', client, name, args, isProbe: this.#isDirect },
      timeoutMs,
    );
    if ('value' in outcome) return outcome.value as Result;
    if (!outcome.error.hadNoEffect) this.#discard(client);
    throw failure(outcome.error, name.endsWith('.read') || outcome.error.isRefused === true);
  }

  /** Closes the client. Never rejects. */
  async close(isAwaited = true): Promise<void> {
    const client = this.#client;
    const { thread, timeoutMs } = this.#adapter;
    this.#client = null;
    if (client !== null) await thread.request({ kind: 'close', client }, timeoutMs, isAwaited);
  }

  /** Calls can overlap, so another client may already have replaced the one that failed. */
  #discard(client: number): void {
    if (client === this.#client) void this.close(false);
  }

  async #open(timeoutMs: number): Promise<number> {
    const { thread } = this.#adapter;
    const client = thread.nextId();
    const node = this.#endpoint;
    const nodes = this.endpoints;
    this.#client = client;
    const destinations = this.#destinations;
    const outcome = await thread.request(
      { kind: 'open', client, node, nodes, destinations, isProbe: this.#isDirect },
      timeoutMs,
    );
    if ('value' in outcome) return client;
    this.#discard(client);
    throw failure({ ...outcome.error, message: `cannot connect: ${outcome.error.message}` }, true);
  }
}

/** Converts an adapter error to a DsysError. `isHarmless` means that dsys knows the call changed nothing. */
function failure({ message, hadNoEffect }: AdapterError, isHarmless: boolean): DsysError {
  if (isHarmless) return new DsysError({ code: 'unavailable', message });
  return hadNoEffect
    ? new DsysError({ code: 'unavailable', message, details: { hadNoEffect } })
    : new DsysError({ code: 'outcome-unknown', outcome: 'unknown', message });
}

/** Creates the operations of the workloads on top of `call`, which calls a function of the adapter. */
export function adapterOperations(
  { functions }: LoadedAdapter,
  call: <Result>(name: string, args: readonly unknown[]) => Promise<Result>,
): Operations {
  const read = (key: string) => call<string | null>('register.read', [key]);
  const swap = async (key: string, old: string | null, value: string): Promise<void> => {
    if (!(await call<boolean>('register.cas', [key, old, value])))
      throw new DsysError({ code: 'condition-failed', message: `${key} has another value` });
  };
  return {
    register: {
      read,
      write: (key, value) => call('register.write', [key, value]),
      cas: functions.includes('register.cas') ? { read, swap } : undefined,
    },
    append: { transact: (steps) => call('append.transact', [steps]) },
    bank: {
      create: (key, balances) => call('bank.create', [key, balances]),
      read: (key) => call('bank.read', [key]),
      transfer: (key, transfer) => call('bank.transfer', [key, transfer]),
    },
    counter: {
      add: (key, delta) => call('counter.add', [key, delta]),
      read: (key) => call('counter.read', [key]),
    },
    set: {
      add: (key, element) => call('set.add', [key, element]),
      read: (key) => call('set.read', [key]),
    },
  };
}
