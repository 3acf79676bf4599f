// The workload against a cluster that is a single map: the recorded history is what happened, and
// in the recovery phase everything completes and every key is read once more.

import { describe, expect, test } from 'vitest';
import { type ConnectionId, logIndex, nodeId, term } from '../../../../src/core/model/ids.ts';
import { limits } from '../../../../src/core/model/limits.ts';
import type { Request, Result, Topology } from '../../../../src/core/model/operation.ts';
import { seededRandom } from '../../../../src/core/model/random.ts';
import { decodeRequests, encodeReplies } from '../../../../src/foundation/wire/frame.ts';
import { groupOfKey } from '../../../../src/foundation/wire/key-hash.ts';
import { checkCounters, checkKeys } from '../../../../src/simulation/cluster/checks/histories.ts';
import { SimulatedClients } from '../../../../src/simulation/cluster/clients/clients.ts';
import { Workload } from '../../../../src/simulation/cluster/clients/workload.ts';
import type { Endpoint } from '../../../../src/simulation/cluster/machines/endpoint.ts';
import {
  memberNames,
  memberOf,
  SimulatedClusterFile,
  simulatedCluster,
} from '../../../../src/simulation/cluster/machines/initial-cluster.ts';
import { SimulatedNetwork } from '../../../../src/simulation/cluster/machines/network.ts';
import {
  hasPrefix,
  isObject,
} from '../../../../src/simulation/cluster/plans/generate-operations.ts';
import { generatePlan } from '../../../../src/simulation/cluster/plans/generate-plan.ts';
import type { Plan } from '../../../../src/simulation/cluster/plans/plan.ts';

const clusterId = simulatedCluster;
const members = memberNames(3).map((node) => memberOf(node));

/** Executes requests at once, and remembers the results of sessions for ever. */
class OneMap {
  readonly #rows = new Map<string, { value: Uint8Array; index: number }>();
  readonly #results = new Map<string, Result>();
  readonly #partitions: number;
  readonly executed: string[] = [];
  #index = 0;
  repeated = 0;
  answers = true;

  constructor(partitions: number) {
    this.#partitions = partitions;
  }

  onFrame(endpoint: Endpoint, frame: Uint8Array, connection: ConnectionId): void {
    const decoded = decodeRequests(frame, { clusterId });
    if (decoded.kind === 'dropped') throw new Error(decoded.detail);
    const replies = decoded.requests.map((request) => ({
      id: request.id,
      result: this.#execute(request),
    }));
    const reply = encodeReplies({ clusterId, replies });
    if (this.answers) endpoint.sendToClient({ connection, frame: reply, onLost: () => undefined });
  }

  #execute({ operation, session }: Request): Result {
    const via = nodeId('node1');
    if (operation.kind === 'get') {
      const row = this.#rows.get(operation.key);
      const version = row === undefined ? null : this.#version(row.index);
      return { kind: 'read', value: row?.value ?? null, version, via };
    }
    if (operation.kind === 'scan') return { kind: 'scanned', ...this.#scan(operation) };
    if (operation.kind === 'topology') return { kind: 'topology', topology: this.#topology };
    if (session === null || !('key' in operation)) return { kind: 'hashes', hashes: [] };
    const name = `${session.clientId}/${session.seq}`;
    const known = this.#results.get(name);
    if (known !== undefined) this.repeated += 1;
    const result = known ?? this.#write(operation, name);
    this.#results.set(name, result);
    return result;
  }

  get #topology(): Topology {
    const partitions = this.#partitions;
    const group = { replicas: members.map(({ node }) => node), leader: nodeId('node1') };
    return { members, partitions, groups: Array.from({ length: partitions + 1 }, () => group) };
  }

  #write(operation: Exclude<Request['operation'], { kind: 'get' | 'scan' }>, name: string): Result {
    const via = nodeId('node1');
    if (!('key' in operation)) return { kind: 'hashes', hashes: [] };
    const row = this.#rows.get(operation.key);
    const isOther =
      operation.kind !== 'increment' &&
      operation.ifVersion !== null &&
      operation.ifVersion !== (row?.index ?? 0);
    if (isOther) return conditionFailed;
    this.executed.push(name);
    this.#index += 1;
    let number: number | null = null;
    if (operation.kind === 'delete') this.#rows.delete(operation.key);
    else if (operation.kind === 'put') {
      this.#rows.set(operation.key, { value: operation.value, index: this.#index });
    } else {
      number = Number(row === undefined ? 0 : String.fromCharCode(...row.value)) + operation.delta;
      const value = Uint8Array.from(String(number), (digit) => digit.charCodeAt(0));
      this.#rows.set(operation.key, { value, index: this.#index });
    }
    return { kind: 'written', version: this.#version(this.#index), acks: [], number, via };
  }

  #scan({ group, prefix, after, limit }: Extract<Request['operation'], { kind: 'scan' }>) {
    const keys = [...this.#rows.keys()].sort().filter((key) => {
      const isHere = groupOfKey(key, this.#partitions) === group && key.startsWith(prefix);
      return isHere && (after === null || key > after);
    });
    const page = keys.slice(0, limit);
    const entries = page.map((key) => {
      const row = this.#rows.get(key);
      return {
        key,
        value: row?.value ?? new Uint8Array(),
        version: this.#version(row?.index ?? 0),
      };
    });
    return { entries, next: keys.length > limit ? (page.at(-1) ?? null) : null };
  }

  #version(index: number) {
    return { index: logIndex(index), term: term(1), vector: {}, hlc: { wallMs: 1, logical: 0 } };
  }
}

const conditionFailed: Result = {
  kind: 'refused',
  refusal: {
    reason: 'condition-failed',
    effect: 'none',
    message: '',
    leader: null,
    replicas: [],
    reachable: [],
    missing: [],
    version: null,
    issueAfter: null,
  },
};

async function play(plan: Plan, options: { silentFrom?: number; silentTo?: number } = {}) {
  const map = new OneMap(plan.partitions);
  const network = new SimulatedNetwork();
  for (const { node: self } of members) {
    const endpoint = network.transport({ self, members });
    await endpoint.start({
      onPeerFrame: () => undefined,
      onPeerConnected: () => undefined,
      onPeerDisconnected: () => undefined,
      onDrop: () => undefined,
      onClientFrame: (frame, connection) => map.onFrame(endpoint, frame, connection),
    });
  }
  const clients = new SimulatedClients({
    network,
    file: new SimulatedClusterFile(members),
    random: seededRandom('clients'),
    limits,
    partitions: plan.partitions,
    pbft: false,
    wallMs: () => 1,
  });
  const random = seededRandom('workload');
  const workload = new Workload({ plan, clients, random, mayReadLast: () => true });
  let now = 0;
  const tick = async (): Promise<void> => {
    now += 1;
    network.advance(1);
    clients.loop.advanceTo(10 * now);
    workload.onTick(now);
    do await clients.loop.settle();
    while (network.deliverDue() > 0);
  };
  while (now < plan.ticks) {
    map.answers = now < (options.silentFrom ?? 0) || now >= (options.silentTo ?? 0);
    await tick();
  }
  map.answers = true;
  workload.onRecovery();
  while (now < plan.ticks + 2000 && !workload.isDone) await tick();
  return { workload, map };
}

describe('the clients of a run', () => {
  test('record a linearizable history, and complete', async () => {
    for (const seed of ['a', 'b', 'c']) {
      const { workload } = await play(generatePlan(seed, { ticks: 1500 }));
      expect(workload.isDone).toBe(true);
      expect(workload.openOperations()).toEqual([]);
      checkCounters(workload.recorded(), true);
      expect(checkKeys(workload.history()).decided).toBeGreaterThan(0);
    }
  });

  test('report no write as failed that was executed, and execute nothing twice', async () => {
    const plan = generatePlan('silence', { ticks: 1500 });
    const { workload, map } = await play(plan, { silentFrom: 300, silentTo: 900 });
    const outcomes = workload.recorded().map(({ outcome }) => outcome);
    expect(outcomes).toContain('unknown');
    expect(map.repeated).toBeGreaterThan(0);
    expect(new Set(map.executed).size).toBe(map.executed.length);
    const failed = workload
      .recorded()
      .filter(({ outcome, f }) => outcome === 'fail' && f !== 'read');
    for (const { session } of failed) expect(map.executed).not.toContain(session);
    checkCounters(workload.recorded(), true);
    checkKeys(workload.history());
  });

  test('read every key at the end, at quorum and at all', async () => {
    const plan = generatePlan('last', { ticks: 600 });
    const { workload } = await play(plan);
    const last = workload.recorded().filter(({ planned }) => planned < 0);
    const keys = new Set(
      plan.operations
        .filter((each) => !hasPrefix(each))
        .flatMap(({ key }) => key.split(' '))
        .filter(isObject),
    );
    expect(last).toHaveLength(2 * keys.size);
    expect(last.every(({ outcome }) => outcome === 'ok')).toBe(true);
  });

  test('record the history in order', async () => {
    const { workload } = await play(generatePlan('ranks', { ticks: 600 }));
    const calls = workload.history().map(({ call }) => call);
    expect([...calls].sort((a, b) => a - b)).toEqual(calls);
  });
});
