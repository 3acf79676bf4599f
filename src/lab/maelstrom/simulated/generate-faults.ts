// Chooses the faults of one run of `dsys test --simulate`, by one of three strategies: at random times, timed
// to split a vote, or aimed at each node that takes up a role.

import { type NodeId, tick } from '../../../core/model/ids.ts';
import { pick, type Random, seededRandom, shuffled } from '../../../core/model/random.ts';
import { effectOf } from '../../../database/faults/fault.ts';
import type { FaultPlan } from '../../../simulation/search/stored-plan.ts';
import { generateFault } from '../../../verification/faults/generate-faults.ts';
import type { ClusterEffect, PlannedFault } from '../../../verification/faults/planned-fault.ts';
import type { RandomFaultKind } from '../../../verification/faults/random-faults.ts';
import { nodeNames } from '../program-system.ts';
import type { TestPlan } from '../test-run.ts';
import type { MessageWeights } from './message-types.ts';

export interface SimulatedTestPlan extends FaultPlan {
  readonly test: TestPlan;
}

/** `weights`: from the run without faults; null for that run itself. */
export function generatePlan(
  seed: string,
  weights: MessageWeights | null,
  wanted: TestPlan,
): SimulatedTestPlan {
  // Another name of the random stream would give every seed other faults.
  const random = seededRandom(`${seed}/ambushes`);
  // With a single node, there are no links.
  const possible = wanted.faults.filter((kind) => wanted.nodes > 1 || ofOneNode.includes(kind));
  const test = { ...wanted, seed, ...generatePace(weights === null ? null : random, wanted) };
  if (weights === null || possible.length === 0) return { seed, test, faults: [] };
  const maySplitVote =
    wanted.nodes > 2 && possible.includes('partition') && possible.includes('pause');
  const mayTargetLeader = wanted.nodes > 1 && Object.keys(weights).length > 0;
  const strategy = pick(random, [
    generateRandom,
    maySplitVote ? generateSplitVotes : generateRandom,
    ...(mayTargetLeader ? [generateLeaderTargeted, generateLeaderTargeted] : []),
  ]);
  return { seed, test, faults: strategy(random, { ...test, faults: possible }, weights) };
}

function timed(afterMs: number, effect: PlannedFault['effect'], durationMs: number): PlannedFault {
  return { trigger: { kind: 'time', afterMs }, effect, durationMs };
}

const ofOneNode: readonly RandomFaultKind[] = ['kill', 'restart', 'pause', 'clients'];

/** Messages always take time: otherwise two nodes that keep answering each other would stop the clock. */
function generatePace(
  random: Random | null,
  { latency, rate, faults, clients }: TestPlan,
): Pick<TestPlan, 'latency' | 'rate' | 'clients'> {
  const oneOf = <Item>(items: readonly [Item, ...Item[]]) =>
    random === null ? items[0] : pick(random, items);
  const distribution = faults.includes('reorder')
    ? oneOf(['constant', 'uniform', 'exponential'] as const)
    : latency.distribution;
  return {
    latency: latency.meanMs > 0 ? latency : { meanMs: oneOf([1, 3, 10, 30]), distribution },
    rate: Math.ceil(rate / oneOf([1, 3, 10])),
    // A few clients soon all wait for a node that is cut off. More of them leave it with unfinished work.
    clients: clients * oneOf([1, 4, 4]),
  };
}

function generateRandom(random: Random, test: TestPlan): readonly PlannedFault[] {
  const { nodes, timeMs, faults } = test;
  // Runs with few kinds of faults reach states that a mix of all prevents (swarm testing, Groce et al.
  // 2012).
  const kinds = shuffled(random, faults).slice(0, random.between(1, 3));
  const members = nodeNames(test);
  const everyMs = pick(random, [400, 800, 2000]);
  const planned: PlannedFault[] = [];
  for (
    let afterMs = random.below(everyMs);
    afterMs < timeMs;
    afterMs += random.between(1, 2 * everyMs)
  ) {
    const kind = pick(random, kinds);
    const durationMs = random.between(everyMs / 4, 2 * everyMs);
    const hit = shuffled(random, members).slice(
      0,
      ofOneNode.includes(kind) ? random.between(1, nodes) : 1,
    );
    for (const node of hit) {
      const victims = ofOneNode.includes(kind) ? [node] : undefined;
      planned.push(timed(afterMs, generateEffect(random, kind, members, victims), durationMs));
    }
  }
  return planned;
}

/**
 * Two nodes that know as much as all others wake up with expired timers. Both reach the others, but not each
 * other.
 */
function generateSplitVotes(random: Random, test: TestPlan): readonly PlannedFault[] {
  const { timeMs, latency } = test;
  const sleepMs = pick(random, [400, 400, 700, 2000]);
  const tripMs = 2 * latency.meanMs;
  const planned: PlannedFault[] = [];
  for (let startMs = 2 * sleepMs; startMs < timeMs; startMs += 4 * sleepMs) {
    const members = shuffled(random, nodeNames(test));
    const rivals = members.slice(0, 2);
    const groups = rivals.map((rival) => members.filter((node) => node !== rival).sort());
    const lateMs = pick(random, [0, random.between(0, 3 * tripMs)]);
    const afterMs = startMs + sleepMs / 2;
    planned.push(
      timed(startMs, { kind: 'idle' }, 1.5 * sleepMs + 4 * tripMs),
      timed(afterMs, { kind: 'partition', groups, oneWay: false, breaks: false }, 2.5 * sleepMs),
      ...rivals.map((node, at) => timed(afterMs, { kind: 'pause', node }, sleepMs + at * lateMs)),
    );
  }
  return planned;
}

/** Hits one node after the other as soon as it takes up a role. */
function generateLeaderTargeted(
  random: Random,
  test: TestPlan,
  weights: MessageWeights,
): readonly PlannedFault[] {
  const members = nodeNames(test);
  const types = Object.entries(weights).flatMap(([type, weight]) =>
    Array<string>(weight).fill(type),
  );
  const type = pick(random, types);
  const cuts = test.faults.filter((kind) => ['partition', 'isolate', 'kill'].includes(kind));
  const kind = pick(random, cuts.length > 0 && random.chance(0.8) ? cuts : test.faults);
  return Array.from({ length: Math.ceil(test.timeMs / 300) }, () => ({
    trigger: {
      kind: 'message',
      type,
      awaitsSuccess: random.chance(0.5),
      afterMs: random.chance(0.8) ? 0 : random.between(1, 300),
    },
    durationMs: random.between(1000, 3000),
    effect: generateEffect(random, kind, members, members.slice(0, 1)),
  }));
}

function generateEffect(
  random: Random,
  kind: RandomFaultKind,
  members: readonly NodeId[],
  victims: readonly NodeId[] | undefined,
): ClusterEffect {
  const effect = effectOf(
    generateFault(random, { kind, at: tick(0), members, ...(victims && { victims }) }),
  );
  if (effect.kind === 'partition' && victims !== undefined)
    return {
      ...effect,
      groups: [victims, members.filter((node) => !victims.includes(node))],
      breaks: false,
    };
  // Programs have no connections that could break.
  return ('breaks' in effect ? { ...effect, breaks: false } : effect) as ClusterEffect;
}
