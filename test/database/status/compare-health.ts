// Compares the health with what requests really do under lasting faults. Each case runs twice in the
// simulator: once with `db.status()`, and once with requests for every partition at the same moment.

import { expect } from 'vitest';
import { nodeId, tick } from '../../../src/core/model/ids.ts';
import type { Db } from '../../../src/database/client/api.ts';
import { describeFault } from '../../../src/foundation/faults/description.ts';
import type { Fault, MessageKind } from '../../../src/foundation/faults/fault.ts';
import { groupOfKey } from '../../../src/foundation/wire/key-hash.ts';
import { generateAnyPlan } from '../../../src/simulation/cluster/plans/generate-plan.ts';
import type { Plan } from '../../../src/simulation/cluster/plans/plan.ts';
import { inCluster } from '../client/simulated.ts';

type Shape = Pick<Plan, 'nodes' | 'partitions'> & Partial<Omit<Plan, 'faults'>>;

export const shapes = {
  'three nodes': { nodes: 3, partitions: 2 },
  'five nodes': { nodes: 5, partitions: 8, leaders: 'spread' },
  PBFT: {
    nodes: 4,
    partitions: 1,
    replicationFactor: 4,
    pbft: generateAnyPlan('1', { consensus: 'pbft' }).pbft,
  },
} as Record<'three nodes' | 'five nodes' | 'PBFT', Shape>;

const during = { at: tick(200), for: 100_000 };
const raftMessages = ['append', 'appended', 'heartbeat', 'heartbeat-ack', 'vote', 'forward'];
const pbftMessages = ['pre-prepare', 'prepare', 'commit', 'view-change', 'new-view'];

/** Every kind of lasting fault, at node1, which leads, and at node2. Some also affect all nodes. */
export function lastingFaults({ nodes, pbft }: Shape): Fault[] {
  const all = Array.from({ length: nodes }, (_, at) => nodeId(`node${at + 1}`));
  const messages = (pbft ? pbftMessages : raftMessages) as MessageKind[];
  const links = [all.slice(0, 1), all.slice(1, 2), all].map((from) => ({ from, to: [] }));
  const ofNodes = all.slice(0, 2).flatMap((node) => [
    { kind: 'kill', node },
    { kind: 'power-cut', node, tornBytes: 0, stateBatches: 0 },
    { kind: 'pause', node },
    { kind: 'isolate', node, breaks: false },
    { kind: 'partition', groups: [[node]], oneWay: true, breaks: false },
    { kind: 'skew', node, ms: 60_000 },
    { kind: 'disk-full', node },
    ...[100, 60_000].map((delayMs) => ({ kind: 'disk-slow', node, delayMs })),
    ...['refuse', 'ignore'].map((how) => ({
      kind: 'clients',
      node,
      how,
      delayMs: 0,
      first: null,
    })),
  ]);
  const ofLinks = links.flatMap((link) => [
    ...[30, 60_000].map((delayMs) => ({
      kind: 'slow',
      ...link,
      oneWay: false,
      delayMs,
      jitterMs: 0,
    })),
    ...messages.map((message) => ({ kind: 'drop', ...link, oneWay: true, message })),
  ]);
  const cutLink = { kind: 'flaky', from: all.slice(0, 1), to: all.slice(2, 3), share: 1 };
  return [...ofNodes, ...ofLinks, { ...cutLink, oneWay: false }].map(
    (fault) => ({ ...fault, ...during }) as Fault,
  );
}

export function slowDisks({ nodes }: Shape, delayMs: number): Fault[] {
  return Array.from({ length: nodes }, (_, at) => {
    return { kind: 'disk-slow', node: nodeId(`node${at + 1}`), delayMs, ...during };
  });
}

/** Runs `ask` when the nodes have had five seconds to notice the faults. */
export async function duringFaults<Result>(
  shape: Shape,
  faults: readonly Fault[],
  ask: (db: Db) => Promise<Result>,
): Promise<Result> {
  const results: Result[] = [];
  const done = new Error('done');
  // The run ends here, because the recovery from the faults is not the subject.
  await inCluster(
    async (db, { sleep }) => {
      await sleep(6000);
      results.push(await ask(db));
      throw done;
    },
    { ...shape, faults, ticks: 2400 },
  ).catch((error) => expect(error).toBe(done));
  return results[0] as Result;
}

async function tryRequests(db: Db, { partitions, pbft }: Shape) {
  const names = Array.from({ length: 20 * partitions }, (_, at) => `k${at}`);
  const keys = [...new Map(names.map((key) => [groupOfKey(key, partitions), key])).values()];
  expect(keys).toHaveLength(partitions);
  const succeed = async (requests: Promise<unknown>[]) =>
    (await Promise.allSettled(requests)).every(({ status }) => status === 'fulfilled');
  const within = { timeoutMs: 2000 };
  const nodes = await db.nodes(within);
  const atQuorum = await succeed(keys.flatMap((key) => [db.put(key, 'v'), db.get(key)]));
  const atAll = await succeed(
    pbft ? [] : keys.map((key) => db.put(key, 'v', { consistency: 'all' })),
  );
  return { atQuorum, everywhere: atAll && nodes.every(({ ok }) => ok) };
}

/**
 * Returns what is wrong with the health under these faults, or null.
 *
 * The first request to a leader that cannot serve it causes elections. Their duration is random, so one
 * request may time out and another one not. If the check has failed and the requests have not, both are
 * therefore repeated, and must agree then. In the opposite case, the check's own election may have repaired a
 * degraded cluster. The requests that follow that check must then succeed at their first attempt.
 */
export async function findMismatch(
  shape: Shape,
  faults: readonly Fault[],
  isRepeated = false,
): Promise<string | null> {
  const run = <Result>(ask: (db: Db) => Promise<Result>) =>
    duringFaults(shape, faults, (db) => (isRepeated ? ask(db).then(() => ask(db)) : ask(db)));
  const { health, healthReason } = await run((db) => db.status());
  const { atQuorum, everywhere } = await run((db) => tryRequests(db, shape));
  if (health === 'unavailable' && atQuorum && !isRepeated) return findMismatch(shape, faults, true);
  const isRight = {
    healthy: atQuorum && everywhere,
    // Requests that take most of their timeout may succeed or not.
    degraded: atQuorum || healthReason.includes('requests are slow'),
    unavailable: !atQuorum,
  }[health];
  if (isRight) return null;
  const tryAfterCheck = (db: Db) => db.status().then(() => tryRequests(db, shape));
  if (health === 'degraded' && (await duringFaults(shape, faults, tryAfterCheck)).atQuorum)
    return null;
  const requests = JSON.stringify({ atQuorum, everywhere });
  return `${faults.map(describeFault).join(' + ')}: ${health}: ${healthReason}; ${requests}`;
}
