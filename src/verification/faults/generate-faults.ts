// Faults at random: how one is generated, for the simulator and for workloads, and how they disturb a
// system under test while a workload runs.

import { quorumOf } from '../../core/model/configuration.ts';
import { type NodeId, nodeId, type Tick, tick } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import { pick, type Random, shuffled } from '../../core/model/random.ts';
import {
  type ClientFault,
  type Corrupt,
  effectOf,
  type Fault,
  type FaultKind,
  generatedFaultKinds,
  type LiveEffect,
  type MembershipFault,
  membershipFaultKinds,
  messageKinds,
} from '../../database/faults/fault.ts';
import { didYouMean } from '../../foundation/did-you-mean.ts';
import { DsysError } from '../../foundation/errors.ts';
import { countsOf, faultName } from '../checkers/evidence.ts';
import { leaderOf, type SystemUnderTest, tookEffect } from '../system-under-test.ts';

/** Faults that happen by themselves, unlike changes by the operator. */
export type BasicFault = Exclude<Fault, MembershipFault | Corrupt>;
export type BasicFaultKind = BasicFault['kind'];
const isOfMembership = (kind: FaultKind): boolean =>
  (membershipFaultKinds as readonly FaultKind[]).includes(kind);
export const basicFaultKinds = generatedFaultKinds.filter(
  (kind): kind is BasicFaultKind => !isOfMembership(kind),
);

interface FaultSite {
  readonly kind: BasicFaultKind;
  readonly at: Tick;
  readonly members: readonly NodeId[];
  /** Nodes that the fault must hit: the first alone, or all of them. Absent: any. */
  readonly victims?: readonly NodeId[];
}

export function generateFault(random: Random, place: FaultSite): BasicFault {
  const { kind, at, members, victims } = place;
  const node = victims?.[0] ?? pick(random, members);
  const lasts = (min: number, max: number) => ({ at, for: generateLength(random, min, max) });
  const link = () => ({
    from: node,
    to: pick(
      random,
      members.filter((name) => name !== node),
    ),
  });
  const breaks = random.chance(0.4);
  switch (kind) {
    case 'kill':
    case 'wipe':
    case 'restore':
      return { kind, node, ...lasts(2, 300) };
    case 'power-cut': {
      const tornBytes = random.chance(0.4) ? 0 : random.between(1, random.chance(0.5) ? 300 : 5000);
      return { kind, node, ...lasts(2, 300), tornBytes, stateBatches: random.below(4) };
    }
    case 'restart':
      return { kind, node, ...lasts(20, 300) };
    case 'pause':
      return { kind, node, ...lasts(1, 250) };
    case 'partition': {
      const oneWay = random.chance(0.35);
      const groups = victims === undefined ? generateGroups(random, members) : [victims];
      return { kind, groups, oneWay, breaks, ...lasts(5, 400) };
    }
    case 'isolate':
      return { kind, node, breaks, ...lasts(5, 400) };
    case 'slow':
    case 'flaky':
    case 'dup':
    case 'reorder':
    case 'drop':
      return generateLinkFault(random, { ...place, kind });
    case 'clients':
      return { kind, node, ...lasts(5, 300), ...generateClientFault(random) };
    case 'skew':
      return { kind, node, ...lasts(50, 1500), ms: generateOffset(random) };
    case 'clock-jump':
      return { kind, node, at, ms: generateOffset(random) };
    case 'disk-slow':
      return {
        kind,
        node,
        ...lasts(20, 600),
        delayMs: generateMs(random, 1, random.chance(0.5) ? 10 : 90),
      };
    case 'disk-full':
    case 'disk-failing':
      return { kind, node, ...lasts(20, 300) };
    case 'bit-flip': {
      const where = random.chance(0.6) ? 'log' : 'state';
      const [block, bit] = [random.below(1000), random.below(100_000)];
      return { kind, node, ...lasts(2, 100), where, block, bit };
    }
    case 'foreign-frame':
      return { kind, ...link(), at, stranger: random.chance(0.6) ? 'cluster' : 'storage' };
    case 'garbage-frame':
      return { kind, ...link(), at, content: random.chance(0.5) ? 'noise' : 'flipped' };
  }
}

function generateClientFault(random: Random): Pick<ClientFault, 'how' | 'delayMs' | 'first'> {
  const how = pick(random, ['refuse', 'reset', 'ignore', 'slow'] as const);
  const first = how !== 'refuse' && random.chance(0.3) ? random.between(1, 5) : null;
  return { how, delayMs: how === 'slow' ? generateMs(random, 1, 40) : 0, first };
}

type LinkKind = 'slow' | 'flaky' | 'dup' | 'reorder' | 'drop';

function generateLinkFault(
  random: Random,
  { kind, at, members, victims }: FaultSite & { readonly kind: LinkKind },
): BasicFault {
  const links =
    victims === undefined
      ? generateLinks(random, members)
      : { from: victims.slice(0, 1), to: [], oneWay: random.chance(0.3) };
  const lasting = { at, for: generateLength(random, 10, kind === 'drop' ? 300 : 600), ...links };
  const share = random.between(5, 60) / 100;
  switch (kind) {
    case 'slow': {
      const delayMs = generateMs(random, 1, random.chance(0.5) ? 5 : 40);
      return { kind, ...lasting, delayMs, jitterMs: random.between(0, delayMs) };
    }
    case 'flaky':
      // A link that loses everything is cut, although both ends reach the other nodes.
      return { kind, ...lasting, share: random.chance(0.3) ? 1 : share };
    case 'dup':
      return { kind, ...lasting, share };
    case 'reorder':
      return { kind, ...lasting, share, windowMs: generateMs(random, 1, 30) };
    case 'drop':
      return { kind, ...lasting, message: pick(random, messageKinds) };
  }
}

function generateLinks(random: Random, members: readonly NodeId[]) {
  const from = pick(random, members);
  const others = members.filter((name) => name !== from);
  const to = pick(random, others);
  return { from: [from], to: random.chance(0.2) ? [] : [to], oneWay: random.chance(0.6) };
}

function generateMs(random: Random, ticksMin: number, ticksMax: number): number {
  return random.between(ticksMin, ticksMax) * limits.tickMs;
}

/** Half of the faults are short: within the first tenth of the range. */
function generateLength(random: Random, min: number, max: number): number {
  const range = max - min;
  return (
    min + (random.chance(0.5) ? random.below(Math.ceil(range / 10) + 1) : random.below(range + 1))
  );
}

/** Small errors that must be tolerated, and much larger ones. */
function generateOffset(random: Random): number {
  const size = random.chance(0.5) ? random.between(1, 450) : random.between(451, 20_000);
  return random.chance(0.5) ? size : -size;
}

/** Two or three groups, none of them empty. */
function generateGroups(random: Random, members: readonly NodeId[]): NodeId[][] {
  const count = members.length > 3 && random.chance(0.2) ? 3 : 2;
  const rest = [...members];
  const groups: NodeId[][] = Array.from({ length: count }, () => [take(random, rest)]);
  for (const node of rest) groups[random.below(count)]?.push(node);
  return groups;
}

function take(random: Random, from: NodeId[]): NodeId {
  const [taken] = from.splice(random.below(from.length), 1);
  if (taken === undefined) throw new RangeError('there is nothing left to draw from');
  return taken;
}

/** What a workload can be disturbed with, on every system under test. */
export const randomFaultKinds = [
  'kill',
  'power-cut',
  'pause',
  'restart',
  'partition',
  'isolate',
  'slow',
  'flaky',
  'dup',
  'reorder',
  'skew',
  'disk-slow',
  'disk-full',
  'clients',
] as const satisfies readonly BasicFaultKind[];
export type RandomFaultKind = (typeof randomFaultKinds)[number];

/** `text`: the value of --faults. */
export function parseFaultKinds(text: string | undefined): readonly RandomFaultKind[] {
  if (text === undefined) return [];
  if (text === 'all') return randomFaultKinds;
  return text.split(',').map((word) => {
    const kind = randomFaultKinds.find(
      (each) => each === word.trim().replace(/^split$/, 'partition'),
    );
    if (kind !== undefined) return kind;
    const names = randomFaultKinds.map(faultName);
    const similar = didYouMean(word, names);
    throw new DsysError({
      code: 'usage',
      message: `unknown fault ${JSON.stringify(word)}`,
      hint: similar === null ? `use all, or ${names.join(', ')}` : `did you mean ${similar}?`,
    });
  });
}

/** They occur together with others, because some bugs need both. */
const noises: readonly RandomFaultKind[] = ['slow', 'flaky', 'dup', 'reorder'];

const lastsMs = [500, 3000] as const;
/** If nobody ends a fault, it ends by itself. */
const lastsMsMax = 2 * lastsMs[1];
const restMs = [200, 1500] as const;
/** Before a power cut, most of the disks are busy, so that they have something to lose. */
const busyMs = 200;

/** How many faults of each kind were started, and how many of them took effect. */
export type FaultCounts = Readonly<
  Record<'injected' | 'effective', Readonly<Record<string, number>>>
>;

/** Disturbs the system under test until it is over. */
export async function injectRandomFaults(options: {
  readonly system: SystemUnderTest;
  readonly random: Random;
  readonly kinds: readonly RandomFaultKind[];
  /** Set for faults as in Jepsen: they last, and pause, this long on average, and splits have its shapes. */
  readonly intervalMs?: number | undefined;
  readonly isOver: () => boolean;
}): Promise<FaultCounts> {
  const { system, random, kinds, intervalMs, isOver } = options;
  const lengthMs = ([min, max]: readonly [number, number]): number =>
    intervalMs === undefined
      ? random.between(min, max)
      : random.between(0, Math.ceil(2 * intervalMs));
  const [injected, effective]: [string[], string[]] = [[], []];
  while (!isOver() && kinds.length > 0) {
    const kind = pick(random, kinds);
    const noise = noises.filter((each) => each !== kind && kinds.includes(each));
    const companion = random.chance(0.5) ? shuffled(random, noise)[0] : undefined;
    const started = new Map<RandomFaultKind, StartedFault>();
    for (const each of companion === undefined ? [kind] : [companion, kind]) {
      const isSymmetric = each === 'partition' && intervalMs !== undefined;
      started.set(
        each,
        await (isSymmetric ? beginSymmetricSplit(system, random) : begin(system, random, each)),
      );
    }
    injected.push(...started.keys());
    await sleepUntil(system, lengthMs(lastsMs), isOver);
    for (const [each, { end, effect }] of started) {
      await end();
      if (effect === undefined || tookEffect(system, effect)) effective.push(each);
    }
    await sleepUntil(system, lengthMs(restMs), isOver);
  }
  return { injected: countsOf(injected), effective: countsOf(effective) };
}

interface StartedFault {
  readonly end: () => Promise<void>;
  /** Absent for an action on a process, which always takes effect. */
  readonly effect?: LiveEffect;
}

async function begin(
  system: SystemUnderTest,
  random: Random,
  kind: RandomFaultKind,
): Promise<StartedFault> {
  const victims = await generateVictims(system, random);
  const members = system.nodes.map(nodeId);
  const fault = generateFault(random, { kind, at: tick(0), members, victims });
  switch (fault.kind) {
    case 'kill':
      await system.act('kill', fault.node);
      return { end: () => system.act('start', fault.node) };
    case 'pause':
      await system.act('pause', fault.node);
      return { end: () => system.act('resume', fault.node) };
    case 'restart':
      await system.act('restart', fault.node);
      return { end: async () => undefined };
    case 'power-cut': {
      const busy = members.filter((node) => node !== fault.node);
      return { end: await cutPower(system, busy) };
    }
    default: {
      const effect = effectOf(fault) as LiveEffect;
      const endEffect = await system.inject(effect, lastsMsMax);
      const end = async (): Promise<void> => {
        await endEffect();
        // A full disk stops the node.
        if (fault.kind === 'disk-full') await system.act('start', 'all');
      };
      return { end, effect };
    }
  }
}

/**
 * Cuts off one node, less than a third, or half of them; or arranges them in a ring, in which each reaches
 * a different majority.
 */
async function beginSymmetricSplit(system: SystemUnderTest, random: Random): Promise<StartedFault> {
  const nodes = shuffled(random, system.nodes.map(nodeId));
  const { length } = nodes;
  const reach = Math.ceil(Math.floor(length / 2) / 2);
  const ring = nodes.map((_, at) => [...nodes, ...nodes].slice(at, at + reach + 1));
  const sizes = [1, Math.max(1, Math.floor((length - 1) / 3)), Math.max(1, Math.floor(length / 2))];
  const halves = sizes.map((size) => [nodes.slice(0, size).sort(), nodes.slice(size).sort()]);
  const groups = pick(random, length > 3 ? [...halves, ring] : halves).filter(
    (each) => each.length > 0,
  );
  const effect = { kind: 'partition', groups, oneWay: false, breaks: false } as const;
  return { end: await system.inject(effect), effect };
}

/** Of all nodes at once: only synced data survives. */
async function cutPower(
  system: SystemUnderTest,
  busy: readonly NodeId[],
): Promise<() => Promise<void>> {
  const ends: (() => Promise<void>)[] = [];
  for (const node of busy)
    ends.push(await system.inject({ kind: 'disk-slow', node, delayMs: 50 }, lastsMsMax));
  await system.sleep(busyMs);
  await system.act('cut-power', 'all');
  return async () => {
    for (const end of ends) await end();
    await system.act('start', 'all');
  };
}

/** A minority. It often has the leader, whose faults matter most. */
async function generateVictims(
  system: SystemUnderTest,
  random: Random,
): Promise<readonly NodeId[]> {
  const { nodes, consensus } = system;
  const leader = random.chance(0.5) ? await leaderOf(system) : null;
  const others = shuffled(
    random,
    nodes.filter((node) => node !== leader),
  );
  const minority = Math.max(1, nodes.length - quorumOf(consensus, nodes.length));
  return [...(leader === null ? [] : [leader]), ...others].slice(0, minority).map(nodeId);
}

async function sleepUntil(
  system: SystemUnderTest,
  ms: number,
  isOver: () => boolean,
): Promise<void> {
  const endMs = system.nowMs() + ms;
  while (!isOver() && system.nowMs() < endMs) await system.sleep(20);
}
