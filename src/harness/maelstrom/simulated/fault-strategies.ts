// Chooses the load and the faults of one run of `dsys test --simulate`. Each seed has one main strategy, and
// some have a second one on top of it. All durations are multiples of a time scale of the program
// (time-scales.ts).

import { type NodeId, tick } from '../../../core/model/ids.ts';
import { pick, type Random, seededRandom, shuffled } from '../../../core/model/random.ts';
import { effectOf } from '../../../foundation/faults/fault.ts';
import type { FaultPlan } from '../../../simulation/search/stored-plan.ts';
import { generateFault } from '../../../verification/faults/fault-details.ts';
import {
  type ClusterEffect,
  diskFaultKinds,
  type NodeEffect,
  type PlannedFault,
} from '../../../verification/faults/planned-fault.ts';
import { nodeNames } from '../program-system.ts';
import type { TestFaultKind, TestPlan } from '../test-run.ts';
import type { Observations } from './observations.ts';
import { slowedDown, timeScalesOf, type WantedTest } from './time-scales.ts';

export interface SimulatedTestPlan extends FaultPlan {
  /**
   * The test settings. `silenceMs` is used to guess role changes: if a node sends a type of message that it
   * has not sent for this long, it is assumed to have a new role, such as candidate or leader.
   */
  readonly test: TestPlan & { readonly silenceMs?: number };
}

/** What the strategies of one seed share. */
interface Context {
  readonly random: Random;
  readonly members: readonly NodeId[];
  readonly kinds: readonly TestFaultKind[];
  readonly types: Observations['types'];
  readonly diskMoments: Observations['diskMoments'];
  readonly timeMs: number;
  readonly scaleMs: number;
  /** The round-trip time between two nodes. */
  readonly tripMs: number;
}

type Strategy = (context: Context) => readonly PlannedFault[];

const ofOneNode: readonly TestFaultKind[] = [
  'kill',
  'restart',
  'pause',
  'clients',
  ...diskFaultKinds,
];
const crashes: readonly TestFaultKind[] = ['kill', 'restart', 'power-cut'];
const outages: readonly TestFaultKind[] = ['partition', 'isolate', 'kill', 'power-cut'];

/** Creates the plan of the run without faults. */
export function baselinePlan(seed: string, test: TestPlan): SimulatedTestPlan {
  return { seed, test: { ...test, seed, ...generateLoad(null, test) }, faults: [] };
}

export function generatePlan(
  seed: string,
  seen: Observations,
  wanted: WantedTest,
): SimulatedTestPlan {
  const random = seededRandom(`${seed}/faults`);
  const scalesMs = timeScalesOf(seen, wanted);
  const scaleMs = pick(random, random.chance(0.3) ? scalesMs.slice(0, 1) : scalesMs);
  const slowed = slowedDown(wanted, seen, scaleMs);
  const test = { ...slowed, seed, ...generateLoad(random, slowed) };
  // With a single node, there are no links.
  const kinds = test.faults.filter((kind) => test.nodes > 1 || ofOneNode.includes(kind));
  if (kinds.length === 0) return { seed, test, faults: [] };
  const faults = generateFaults({
    random,
    kinds,
    scaleMs,
    members: nodeNames(test),
    types: seen.types,
    timeMs: test.timeMs,
    tripMs: 2 * test.latency.meanMs,
    diskMoments: seen.diskMoments,
  });
  const gapsMs = faults.map(({ trigger }) =>
    trigger.kind === 'message' ? (seen.types[trigger.type]?.gapMs ?? 0) : 0,
  );
  const silenceMs = Math.ceil(Math.max(scaleMs / 2, 3 * Math.max(...gapsMs)));
  return { seed, test: { ...test, silenceMs }, faults };
}

/**
 * Chooses latency, rate and clients. Latency is never zero, or two nodes that keep responding to each other
 * would stop the clock.
 */
function generateLoad(
  random: Random | null,
  { latency, rate, faults, clients }: TestPlan,
): Pick<TestPlan, 'latency' | 'rate' | 'clients'> {
  const oneOf = <Item>(items: readonly [Item, ...Item[]]) =>
    random === null ? items[0] : pick(random, items);
  const distribution = faults.includes('reorder')
    ? oneOf(['constant', 'uniform', 'exponential'] as const)
    : latency.distribution;
  const lowered = rate / oneOf([1, 3, 10]);
  return {
    latency: latency.meanMs > 0 ? latency : { meanMs: oneOf([1, 3, 10, 30]), distribution },
    rate: lowered >= 10 ? Math.ceil(lowered) : Number(lowered.toPrecision(2)),
    // Often use four times as many clients. A few clients soon all wait for a node that is isolated, and the
    // load stops. With more, requests keep arriving, and that node collects work that it cannot finish.
    clients: clients * oneOf([1, 4, 4]),
  };
}

function generateFaults(context: Context): readonly PlannedFault[] {
  const { random, members, kinds, types } = context;
  const mayCutInside = kinds.includes('power-cut') && context.diskMoments.length > 0;
  if (mayCutInside && random.stream('inside').chance(0.3)) return generateInsideCuts(context);
  const hasMessages = members.length > 1 && Object.keys(types).length > 0;
  const maySplitVote = members.length > 2 && kinds.includes('partition') && kinds.includes('pause');
  const mayInterrupt = hasMessages && interruptionsOf(kinds).length > 0;
  const main = pick<Strategy>(random, [
    generateRandom,
    maySplitVote ? generateSplitVotes : generateRandom,
    hasMessages ? generateLeaderChanges : generateRandom,
  ]);
  const additions: readonly Strategy[] = [
    generateRandom,
    ...(kinds.includes('reorder') ? [generateStragglers, generateStragglers] : []),
    // Never combine `generateInterruptions` with `generateLeaderChanges`. Both trigger their faults on
    // messages, and such faults fire strictly in the order of the plan, so one would hold up the other.
    ...(mayInterrupt && main !== generateLeaderChanges ? [generateInterruptions] : []),
  ];
  const isCombined = random.chance(main === generateRandom ? 0.7 : 0.35);
  return [...main(context), ...(isCombined ? pick(random, additions)(context) : [])];
}

function timed(afterMs: number, effect: PlannedFault['effect'], durationMs: number): PlannedFault {
  const trigger = { kind: 'time', afterMs: Math.ceil(afterMs) } as const;
  return { trigger, effect, durationMs: Math.ceil(durationMs) };
}

/** Returns a random duration between `low` and `high` times the time scale. */
function generateMs({ random, scaleMs }: Context, low: number, high: number): number {
  return random.between(Math.ceil(low * scaleMs) || 1, Math.ceil(high * scaleMs));
}

function generateRandom(context: Context): readonly PlannedFault[] {
  const { random, members, timeMs } = context;
  // Runs with few kinds of faults reach states that a mix of all prevents (swarm testing, Groce et al.
  // 2012).
  const kinds = shuffled(random, context.kinds).slice(0, random.between(1, 3));
  const every = pick(random, [2, 4, 10]);
  const planned: PlannedFault[] = [];
  const firstMs = generateMs(context, 0, every) % timeMs;
  for (let afterMs = firstMs; afterMs < timeMs; afterMs += generateMs(context, 0, 2 * every)) {
    const kind = pick(random, kinds);
    const durationMs = generateMs(context, every / 4, 2 * every);
    const count = ofOneNode.includes(kind) ? random.between(1, members.length) : 1;
    for (const node of shuffled(random, members).slice(0, count)) {
      const victims = ofOneNode.includes(kind) ? [node] : undefined;
      planned.push(timed(afterMs, generateEffect(context, kind, victims), durationMs));
    }
  }
  return planned;
}

/**
 * Provokes a split vote: two up-to-date nodes wake up with expired timers, and reach all nodes except each
 * other.
 */
function generateSplitVotes(context: Context): readonly PlannedFault[] {
  const { random, timeMs, scaleMs, tripMs } = context;
  const sleepMs = pick(random, [2, 2, 3, 8]) * scaleMs;
  const planned: PlannedFault[] = [];
  for (let startMs = 2 * sleepMs; startMs < timeMs; startMs += 4 * sleepMs) {
    const members = shuffled(random, context.members);
    const rivals = members.slice(0, 2);
    const groups = rivals.map((rival) => members.filter((node) => node !== rival).sort());
    const lateMs = pick(random, [0, random.between(0, 3 * tripMs)]);
    const afterMs = startMs + sleepMs / 2;
    planned.push(
      timed(startMs, { kind: 'idle' }, 1.5 * sleepMs + 4 * tripMs),
      timed(afterMs, { kind: 'partition', groups, oneWay: false, breaks: false }, 2.5 * sleepMs),
      ...rivals.map((node, at) => timed(afterMs, { kind: 'pause', node }, sleepMs + at * lateMs)),
      ...generateWithinElection(context, members, afterMs + sleepMs, lateMs),
    );
  }
  return planned;
}

/**
 * Adds faults to an election in which the first member becomes a candidate at `startMs`, and the second
 * `lateMs` later. Either the voters restart between the two vote requests, or the votes for the first
 * candidate are delayed until after the next election.
 */
function generateWithinElection(
  context: Context,
  members: readonly NodeId[],
  startMs: number,
  lateMs: number,
): readonly PlannedFault[] {
  const { random, kinds, tripMs } = context;
  const restarts = kinds.filter((kind) => crashes.includes(kind));
  if (restarts.length > 0 && lateMs > 0 && random.chance(0.6)) {
    const kind = pick(random, restarts);
    const betweenMs = startMs + (tripMs + lateMs) / 2;
    return members
      .slice(2)
      .map((node) => timed(betweenMs, generateEffect(context, kind, [node]), 1));
  }
  if (!kinds.includes('slow') || random.chance(0.75)) return [];
  const links = { from: members.slice(0, 1), to: [], oneWay: false };
  const delayMs = generateMs(context, 1.5, 4);
  return [timed(startMs + 1, { kind: 'slow', ...links, delayMs, jitterMs: 0 }, delayMs)];
}

/** Delays single messages throughout the run, so that they arrive after the nodes have given up on them. */
function generateStragglers(context: Context): readonly PlannedFault[] {
  const { random, members, timeMs } = context;
  const share = pick(random, [0.05, 0.3, 0.6]);
  const windowMs = generateMs(context, 2, 8);
  const effect = { kind: 'reorder', from: members, to: [], oneWay: true, share, windowMs } as const;
  return [timed(0, effect, timeMs)];
}

/**
 * Generates faults that hit each node that seems to have just become leader or candidate, because it begins
 * to send a certain type of message. Each fault lasts long enough for another node to take over.
 */
function generateLeaderChanges(context: Context): readonly PlannedFault[] {
  const { random, members, kinds, timeMs, scaleMs } = context;
  const weighted = Object.entries(context.types).flatMap(([type, { weight }]) =>
    Array<string>(weight).fill(type),
  );
  const type = pick(random, weighted);
  const cuts = kinds.filter((kind) => outages.includes(kind));
  const kind = pick(random, cuts.length > 0 && random.chance(0.8) ? cuts : kinds);
  return Array.from({ length: Math.ceil(timeMs / scaleMs) }, () => ({
    trigger: {
      kind: 'message',
      type,
      awaitsSuccess: random.chance(0.5),
      afterMs: random.chance(0.8) ? 0 : generateMs(context, 0, 1.5),
    },
    durationMs: generateMs(context, 5, 15),
    effect: generateEffect(context, kind, members.slice(0, 1)),
  }));
}

/**
 * Cuts the power of all nodes but one after they have sent a message and before they write to disk. They may
 * then forget what they told the remaining node. That node is kept down for longer than the others, because
 * it would otherwise give them the lost data back.
 */
function generateInsideCuts(context: Context): readonly PlannedFault[] {
  const { random, diskMoments, timeMs } = context;
  const planned: PlannedFault[] = [];
  for (let afterMs = generateMs(context, 1, 4) % timeMs; afterMs < timeMs;) {
    const inside = pick(random, diskMoments);
    const cuts = shuffled(random, context.members).map(
      (node) => ({ kind: 'disk', how: 'power-cut', node }) as const,
    );
    const last = cuts.length > 1 ? cuts.pop() : undefined;
    const offMs = generateMs(context, 0.25, 1);
    const longerMs = generateMs(context, 3, 6);
    planned.push(...cuts.map((cut) => timed(afterMs, { ...cut, inside }, offMs)));
    if (last !== undefined) planned.push(timed(afterMs + offMs, last, longerMs));
    afterMs += offMs + longerMs + generateMs(context, 1, 3);
  }
  return planned;
}

function interruptionsOf(kinds: readonly TestFaultKind[]): readonly TestFaultKind[] {
  return kinds.filter((kind) => kind === 'slow' || crashes.includes(kind));
}

/**
 * Brief faults within one exchange, such as an election: the sender of a message restarts at once, or the
 * responses are held back until it has moved on. Rare types of messages are preferred.
 */
function generateInterruptions(context: Context): readonly PlannedFault[] {
  const { random, members, timeMs, scaleMs, tripMs } = context;
  const rarestFirst = Object.entries(context.types).sort(([, a], [, b]) => a.weight - b.weight);
  const [type] = pick(random, rarestFirst.slice(0, random.between(1, rarestFirst.length)));
  const kind = pick(random, interruptionsOf(context.kinds));
  const sender = members.slice(0, 1);
  const others = members.slice(1);
  const holdMs = Math.ceil(pick(random, [2 * tripMs, 4 * scaleMs]));
  const heldBack = (): ClusterEffect => ({
    kind: 'slow',
    from: shuffled(random, others).slice(0, random.between(1, others.length)),
    to: sender,
    oneWay: true,
    delayMs: generateMs(context, 0.5, 4),
    jitterMs: 0,
  });
  return Array.from({ length: Math.ceil(timeMs / scaleMs) }, () => ({
    trigger: { kind: 'message', type, awaitsSuccess: false, afterMs: 0 },
    durationMs: kind === 'slow' ? holdMs : 1,
    effect: kind === 'slow' ? heldBack() : generateEffect(context, kind, sender),
  }));
}

function generateEffect(
  context: Context,
  kind: TestFaultKind,
  victims: readonly NodeId[] | undefined,
): NodeEffect {
  const { random, members } = context;
  if (kind === 'power-cut' || kind === 'disk-error' || kind === 'disk-full')
    return { kind: 'disk', how: kind, node: pick(random, victims ?? members) };
  const effect = effectOf(
    generateFault(random, { kind, at: tick(0), members, ...(victims && { victims }) }),
  );
  const delayMs = () => generateMs(context, 0, pick(random, [0.25, 2, 6]));
  switch (effect.kind) {
    case 'slow':
      return { ...effect, delayMs: delayMs(), jitterMs: random.chance(0.5) ? 0 : delayMs() };
    case 'reorder':
      return { ...effect, windowMs: delayMs() };
    // Always set `breaks` to false: these programs exchange lines through dsys, and have no connections.
    case 'isolate':
      return { ...effect, breaks: false };
    case 'partition': {
      const groups = victims && [victims, members.filter((node) => !victims.includes(node))];
      return { ...effect, groups: groups ?? effect.groups, breaks: false };
    }
    default:
      return effect as ClusterEffect;
  }
}
