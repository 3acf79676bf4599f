// Timelines for the tests of the page: a simulated run with known faults, a live cluster that is played from
// one, and a cluster of any size with a split.

import { type NodeId, nodeId, tick } from '../../src/core/model/ids.ts';
import type { OperationEvent } from '../../src/database/events/node-events.ts';
import { healAdvice } from '../../src/database/faults/diagnosis.ts';
import type { Fault } from '../../src/foundation/faults/fault.ts';
import { TimelineObserver } from '../../src/simulation/cluster/observers/timeline.ts';
import { generatePlan } from '../../src/simulation/cluster/plans/generate-plan.ts';
import { simulate } from '../../src/simulation/cluster/simulator.ts';
import { clusterStateAt } from '../../src/timeline/cluster-state.ts';
import type { TimelineEvent } from '../../src/timeline/event.ts';
import { operationText } from '../../src/timeline/format-event.ts';
import { verdictEvent } from '../../src/timeline/verdict.ts';
import { put, sample, stateOf } from '../timeline/replica-samples.ts';

const nodes = (...numbers: readonly number[]) => numbers.map((id) => nodeId(`node${id}`));

/** Times are in ticks of 10 ms. */
const faultsWith = (minority: readonly NodeId[]): readonly Fault[] => [
  { kind: 'kill', node: nodeId('node1'), at: tick(500), for: 400 },
  {
    kind: 'partition',
    groups: [minority, nodes(1, 2, 3, 4, 5).filter((node) => !minority.includes(node))],
    at: tick(1200),
    for: 500,
    oneWay: false,
    breaks: false,
  },
  { kind: 'pause', node: nodeId('node4'), at: tick(2100), for: 150 },
  {
    kind: 'slow',
    from: nodes(1),
    to: nodes(2),
    at: tick(2400),
    for: 300,
    oneWay: false,
    delayMs: 80,
    jitterMs: 20,
  },
];

/** The leader is killed, and the next one is separated from the majority. */
export async function simulatedStory(): Promise<readonly TimelineEvent[]> {
  // The runs are equal until the split, so the first one tells which node has won the election.
  const first = await simulateWith(faultsWith(nodes(2, 5)));
  const leader = clusterStateAt(first, 12_000).leaderOf(0)?.node ?? '';
  return simulateWith(faultsWith([nodeId(leader), ...nodes(leader === 'node5' ? 2 : 5)]));
}

async function simulateWith(faults: readonly Fault[]): Promise<readonly TimelineEvent[]> {
  const {
    zones: _zones,
    latencies: _latencies,
    ...drawn
  } = generatePlan('story', { nodes: 5, ticks: 3000, members: 'fixed' });
  const plan = {
    ...drawn,
    partitions: 8,
    replicationFactor: 3,
    leaders: 'together' as const,
    clocks: { offMsMax: 0, clientsOffMs: [] },
    network: { delayMin: 1, delayMax: 2, loss: 0, dup: 0, reorder: 0 },
    disk: { delayMin: 0, delayMax: 1 },
    pace: { lazy: 0 },
    limits: {},
    faults: faults.map((fault, id) => ({ id: id + 1, turn: 0, fault })),
  };
  const timeline = new TimelineObserver(plan);
  const { failure } = await simulate(plan, { observers: [timeline] });
  if (failure !== null) throw new Error(`the simulation failed: ${failure.message}`);
  return timeline.events;
}

/** Adds four operations with the key x, of which the last one read an old value. */
export function withViolation(events: readonly TimelineEvent[]): readonly TimelineEvent[] {
  const began = 13_000;
  const add = (
    client: string,
    what: string,
    [value, at, ms]: readonly [value: string, at: number, ms: number],
  ): OperationEvent => {
    const facts = { node: 'node4', client, what, keys: ['x'], level: 'quorum', value } as const;
    const answer = { outcome: 'ok', why: null, index: null } as const;
    return { t: began + at + ms, kind: 'operation', ms, ...facts, ...answer };
  };
  const involved = [
    add('client1', 'put', ['1', 0, 30]),
    add('client2', 'put', ['2', 35, 40]),
    add('client3', 'get', ['2', 60, 25]),
    add('client3', 'get', ['1', 100, 20]),
  ];
  const witness = involved.map((operation, at) => {
    const { what, value = null } = operation;
    const [written, returned] = what === 'put' ? [value, null] : [null, value];
    return { ...operation, text: operationText(operation), line: at + 1, written, returned };
  });
  const why = 'x is not linearizable: client3 read 2 and then 1, although 2 was written last';
  const verdict = verdictEvent(began + 120, { verdict: 'invalid', why, witness });
  return [...events, ...involved, verdict].sort((a, b) => a.t - b.t);
}

/**
 * The last 40 seconds of a live cluster. With several sides, it has just been split, and the second side has
 * elected another leader. From five nodes on, the last node is then killed and the one before it paused.
 */
export function liveTimeline(sides: readonly (readonly string[])[]): readonly TimelineEvent[] {
  const names = sides.flat();
  const nodeAt = (at: number): string => names.at(at % names.length) ?? '';
  const epochMs = Date.now() - 40_000;
  const events: TimelineEvent[] = [
    { t: 1, kind: 'opening', source: 'live', cluster: 'lab', epochMs, partitions: 64 },
    ...names.map((node) => ({ t: 1, kind: 'condition', node, condition: 'up' }) as const),
    ...names.slice(0, 3).map((node) => sample(3, node, 'k', stateOf([put(1, 1, 'k', '1')]))),
  ];
  for (let group = 0; group <= 64; group++) {
    const leader = nodeAt(group);
    for (const node of group === 0 ? names : [leader, nodeAt(group + 1), nodeAt(group + 2)]) {
      const role = node === leader ? 'leader' : 'follower';
      events.push({ t: 2, kind: 'role', node, group, role, term: 11, leader });
    }
  }
  for (let t = 200; t <= 40_000; t += 200) {
    const counts = { done: 20 + (t % 7), failed: t > 30_000 ? 8 : 0 };
    events.push({ t, kind: 'rate', node: nodeAt(0), ms: 200, ...counts, p50: 1.5, p99: 6 });
  }
  const leader = sides[1]?.[0];
  if (leader !== undefined) {
    events.push(
      { t: 9000, kind: 'condition', node: leader, condition: 'paused' },
      { t: 9200, kind: 'condition', node: leader, condition: 'up' },
      ...splitAt(37_000, sides),
      { t: 37_000, kind: 'role', node: leader, group: 0, role: 'leader', term: 12, leader },
    );
  }
  if (leader !== undefined && names.length >= 5) {
    events.push(
      { t: 38_000, kind: 'condition', node: nodeAt(-1), condition: 'killed' },
      { t: 38_000, kind: 'condition', node: nodeAt(-2), condition: 'paused' },
    );
  }
  return [...events, ...statusAt(38_000, sides)].sort((a, b) => a.t - b.t);
}

/** Puts the nodes into the zones in turn, and adds a heavy load. */
export function withZonesAndLoad(
  events: readonly TimelineEvent[],
  zones: readonly string[],
): readonly TimelineEvent[] {
  const t = 38_000;
  const members = clusterStateAt(events, t).sortedNodes.map(({ name }, at): TimelineEvent => {
    const labels = { zone: zones[at % zones.length] ?? '' };
    return { t, kind: 'member', name, address: '', labels, keys: 0, lag: 0 };
  });
  const hottest = [60, 61, 62, 63, 64].map((id) => ({
    id,
    reads: 12_345,
    writes: 6789,
    share: 0.2,
  }));
  const load = { t, kind: 'load', total: 95_670, hottest, unobserved: ['node2'] } as const;
  return [...events, ...members, load].sort((a, b) => a.t - b.t);
}

function statusAt(t: number, sides: readonly (readonly string[])[]): readonly TimelineEvent[] {
  const names = sides.flat();
  const partitions = Array.from({ length: 64 }, (_, at): TimelineEvent => {
    const voters = names.filter((_name, index) => (index + at) % names.length < 3);
    const side = sides.find((nodes) => voters.some((voter) => nodes.includes(voter))) ?? [];
    const usable = voters.filter((voter) => side.includes(voter));
    const state =
      (['healthy', 'under-replicated'] as const)[voters.length - usable.length] ?? 'unavailable';
    const replicas = { leader: usable[0] ?? null, voters, usable, nonVoters: [], moves: [] };
    return { t, kind: 'partition', id: at + 1, state, ...replicas };
  });
  const steps = [healAdvice(['1'], {})];
  return [
    ...partitions,
    { t, kind: 'health', health: 'degraded', healthReason: 'a reason', steps },
  ];
}

function splitAt(t: number, sides: readonly (readonly string[])[]): readonly TimelineEvent[] {
  const names = sides.flat();
  const cuts = sides.flatMap((side) =>
    side.flatMap((a) => names.filter((b) => !side.includes(b)).map((b) => [a, b] as const)),
  );
  const text = `split ${sides.map((side) => side.join(' ')).join(' | ')}`;
  return [
    { t, kind: 'fault', id: '1', phase: 'start', text, nodes: names, cuts, disturbed: [] },
    ...cuts.map(
      ([node, peer], at) =>
        ({ t, kind: 'belief', node, peer, belief: at % 2 === 0 ? 'suspect' : 'dead' }) as const,
    ),
  ];
}
