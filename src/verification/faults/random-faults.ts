// The faults of a workload: one after the other, at random, until the workload is over. Unlike a plan, each
// is chosen when it starts, because half of them target the current leader.

import { assert } from '../../core/model/assert.ts';
import { quorumOf } from '../../core/model/configuration.ts';
import { type NodeId, nodeId, tick } from '../../core/model/ids.ts';
import { pick, type Random, shuffled } from '../../core/model/random.ts';
import { didYouMean } from '../../foundation/did-you-mean.ts';
import { usageError } from '../../foundation/errors.ts';
import { effectOf } from '../../foundation/faults/fault.ts';
import { faultName, findKind, type KindIn, kindsIn } from '../../foundation/faults/kinds.ts';
import { leaderOf, type SystemUnderTest } from '../system-under-test.ts';
import { generateFault } from './fault-details.ts';
import {
  countFaults,
  type EndFault,
  type FaultCounts,
  type InjectedEffect,
  injectFault,
} from './inject-fault.ts';
import type { ClusterEffect } from './planned-fault.ts';

export type RandomFaultKind = KindIn<'workload'>;

/** The faults that a workload can have, on some system under test. */
export const randomFaultKinds = kindsIn('workload');

/** Parses the value of --faults. */
export function parseFaultKinds(text: string | undefined): readonly RandomFaultKind[] {
  if (text === undefined) return [];
  if (text === 'all') return randomFaultKinds;
  return text.split(',').map((word) => {
    const kind = randomFaultKinds.find((each) => each === findKind(word.trim()));
    if (kind !== undefined) return kind;
    const names = randomFaultKinds.map(faultName);
    if (word.trim() === 'all') {
      const message = 'all cannot be combined with other faults here';
      throw usageError(message, 'name each fault, such as kill,power-cut');
    }
    const similar = didYouMean(word, names);
    throw usageError(
      `unknown fault ${JSON.stringify(word)}`,
      similar === null ? `use all, or ${names.join(', ')}` : `did you mean ${similar}?`,
    );
  });
}

/** Network faults that may also be injected during another fault, because some bugs need two at once. */
const noises: readonly RandomFaultKind[] = ['slow', 'flaky', 'dup', 'reorder'];

/** True for the kinds of faults that hit only messages between nodes. */
export function isLinkKind(kind: string): boolean {
  return ['partition', 'isolate', ...noises].includes(kind);
}

const lastsMs = [500, 3000] as const;
/** A fault ends by itself after this time, in case nobody ends it. */
const lastsMsMax = 2 * lastsMs[1];
const restMs = [200, 1500] as const;
/** How long most disks are slowed down before a power cut, so that they have unsynced data to lose. */
const busyMs = 200;
const afterPowerCutMs = 1000;

/** Among the targets, this stands for the node that leads when a fault begins. */
export const leaderTarget = 'leader';

interface RandomFaultOptions {
  readonly system: SystemUnderTest;
  readonly random: Random;
  readonly kinds: readonly RandomFaultKind[];
  /** The nodes that the faults may hit, and perhaps `leaderTarget`. Default: all. */
  readonly targets?: readonly string[] | undefined;
  /**
   * If set, faults work as in Jepsen: they and the pauses between them last this long on average, and
   * splits have Jepsen's shapes.
   */
  readonly intervalMs?: number | undefined;
  /** Injects only one fault of each kind. */
  readonly isOnce?: boolean;
  /** True when the time is over, or the run is cut off. */
  readonly isOver: () => boolean;
  /** True when the run was interrupted or has failed. */
  readonly isCutOff: () => boolean;
  /** Called when the faults no longer keep the run from ending. */
  readonly onFirstRoundOver?: () => void;
}

/** Resolves when `isOver` is true, each kind has had its chance, and the last fault has ended. */
export async function injectRandomFaults(options: RandomFaultOptions): Promise<FaultCounts> {
  const { system, random, kinds, intervalMs, isOnce, isOver, isCutOff } = options;
  const lengthMs = ([min, max]: readonly [number, number]): number =>
    intervalMs === undefined
      ? random.between(min, max)
      : random.between(0, Math.ceil(2 * intervalMs));
  const injected = system.adapter === undefined && !isOnce ? [] : await injectFirstRound(options);
  const isTooShort = system.adapter !== undefined && injected.length === 0;
  const untested = () => (isOnce || isTooShort ? [] : untestedKinds(options, injected));
  if (injected.length > 0) await sleepUntil(system, lengthMs(restMs), isOver);
  while (!isOnce && !isCutOff() && kinds.length > 0) {
    const due = untested();
    if (due.length === 0) options.onFirstRoundOver?.();
    const aimed = due.length === 0 && isOver() ? null : await resolveLeader(options);
    if (aimed === null) break;
    const kind = pick(random, due.length > 0 ? due : kinds);
    const noise = noises.filter((each) => each !== kind && kinds.includes(each));
    const companion = random.chance(0.5) ? shuffled(random, noise)[0] : undefined;
    const started: StartedFault[] = [];
    for (const each of companion === undefined ? [kind] : [companion, kind]) {
      const isSymmetric = each === 'partition' && intervalMs !== undefined;
      started.push(await (isSymmetric ? beginSymmetricSplit(system, random) : begin(aimed, each)));
    }
    injected.push(...started.map(({ effect }) => effect));
    // A fault that is due outlasts the time of the run, and does so longer with each try.
    const tries = due.length > 0 ? injected.filter((each) => each.kind === kind).length : 0;
    const earliestMs = system.nowMs() + tries * lastsMs[0];
    const mayEnd = () => isCutOff() || (isOver() && system.nowMs() >= earliestMs);
    await sleepUntil(system, lengthMs(lastsMs), mayEnd);
    for (const { end } of started) await end();
    await sleepUntil(system, lengthMs(restMs), isOver);
  }
  options.onFirstRoundOver?.();
  return countFaults(system, injected);
}

/** How often a kind of fault gets precedence. One that meets no traffic may never take effect. */
const triesMax = 4;

/** Returns the kinds that must still take effect. They come first, and the run waits for them. */
function untestedKinds(
  { system, kinds }: RandomFaultOptions,
  all: readonly InjectedEffect[],
): readonly RandomFaultKind[] {
  const { injected, effective } = countFaults(system, all);
  const triesOf = (kind: string) => (system.usesLinks === false && isLinkKind(kind) ? 1 : triesMax);
  return kinds.filter((kind) => !(kind in effective) && (injected[kind] ?? 0) < triesOf(kind));
}

/**
 * Injects one fault of each kind. Once it has begun, this round goes on even if the time is over. Otherwise
 * a slow machine or a slow failover would let servers pass without a fault that was requested.
 */
async function injectFirstRound(options: RandomFaultOptions): Promise<InjectedEffect[]> {
  const { system, random, kinds, isOver, isCutOff } = options;
  const injected: InjectedEffect[] = [];
  for (const kind of kinds) {
    const isTooLate = injected.length === 0 ? isOver : isCutOff;
    await sleepUntil(system, random.between(...beforeFailoverMs), isTooLate);
    if (isTooLate()) break;
    // The servers may never elect a leader or recover, so waiting for that needs a limit.
    const limitMs = system.nowMs() + (system.adapter?.failoverMs ?? 0) + lastsMsMax;
    const givesUp = () => isCutOff() || (isOver() && system.nowMs() >= limitMs);
    const aimed = await resolveLeader({ ...options, isOver: givesUp });
    if (aimed === null) break;
    if (kind === 'power-cut') {
      // The first cut hits all targets, because then no replica can bring a lost write back.
      const { effect, end } = await cutPowerOfServers(aimed, aimed.targets ?? system.nodes);
      injected.push(effect);
      await end();
    } else injected.push(await failLeader(aimed, kind));
  }
  return injected;
}

/** Replaces `leaderTarget` by its node. Returns null if there is no target before the run is over. */
async function resolveLeader(options: RandomFaultOptions): Promise<RandomFaultOptions | null> {
  const { system, targets, isOver } = options;
  if (!targets?.includes(leaderTarget)) return options;
  for (; !isOver(); await system.sleep(pollMs)) {
    const leader = await leaderOf(system);
    const nodes = system.nodes.filter((node) => node === leader || targets.includes(node));
    if (nodes.length > 0) return { ...options, targets: nodes };
  }
  return null;
}

const beforeFailoverMs = [1000, 1500] as const;
const afterFailoverMs = [1000, 2000] as const;
/** The faults after which another node should become the leader. */
export const outages: readonly RandomFaultKind[] = ['kill', 'pause', 'partition', 'isolate'];
const pollMs = 100;

/**
 * Injects a fault at the leader alone, and keeps it active until clients have used a new leader. The first
 * fault of each kind is injected this way. Real servers take seconds to replace a leader, so a short run with
 * only random faults might never test a failover.
 */
async function failLeader(
  { system, random, targets = system.nodes, isCutOff }: RandomFaultOptions,
  kind: RandomFaultKind,
): Promise<InjectedEffect> {
  const { adapter, nodes } = system;
  const leaders = (await adapter?.leaders()) ?? [];
  const exposed = leaders.filter((node) => targets.includes(node));
  const victims = [nodeId(pick(random, exposed.length > 0 ? exposed : targets))];
  const generated = generateFault(random, {
    kind,
    at: tick(0),
    members: nodes.map(nodeId),
    victims,
  });
  const effect = effectOf(
    generated.kind === 'partition' ? { ...generated, oneWay: false } : generated,
  ) as ClusterEffect;
  const waitMs = outages.includes(kind) && exposed.length > 0 ? (adapter?.failoverMs ?? 0) : 0;
  const end = await injectFault(system, effect, waitMs + lastsMsMax);
  const beganMs = system.nowMs();
  const hasFailedOver = async () =>
    (await adapter?.leaders())?.some((node) => !leaders.includes(node));
  while (!isCutOff() && system.nowMs() < beganMs + waitMs && !(await hasFailedOver()))
    await system.sleep(pollMs);
  await sleepUntil(system, random.between(...afterFailoverMs), isCutOff);
  await end();
  return effect;
}

interface StartedFault {
  readonly end: EndFault;
  readonly effect: InjectedEffect;
}

async function begin(options: RandomFaultOptions, kind: RandomFaultKind): Promise<StartedFault> {
  const { system, random } = options;
  const victims = await generateVictims(options);
  const members = system.nodes.map(nodeId);
  const fault = generateFault(random, { kind, at: tick(0), members, victims });
  if (fault.kind === 'power-cut' && system.cutPower !== undefined)
    return cutPowerOfServers(options, random.chance(0.5) ? (options.targets ?? members) : victims);
  if (fault.kind === 'power-cut') {
    const busy = members.filter((node) => node !== fault.node);
    return { end: await cutPower(system, busy), effect: { kind: 'power-cut' } };
  }
  const effect = effectOf(fault) as ClusterEffect;
  return { end: await injectFault(system, effect, lastsMsMax), effect };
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
  return { end: await injectFault(system, effect), effect };
}

/** Cuts the power of all nodes at once, so only synced data survives. */
async function cutPower(system: SystemUnderTest, busy: readonly NodeId[]): Promise<EndFault> {
  const ends: (() => Promise<void>)[] = [];
  for (const node of busy)
    ends.push(await system.inject({ kind: 'disk-slow', node, delayMs: 50 }, lastsMsMax));
  await system.sleep(busyMs);
  await system.act('power-cut', 'all');
  return async () => {
    for (const end of ends) await end();
    await system.act('start', 'all');
  };
}

/**
 * The fault ends when the servers have recovered and worked for a while. They can take seconds to recover,
 * and a cut before that would have no acknowledged writes to lose.
 */
async function cutPowerOfServers(
  { system, isOver }: RandomFaultOptions,
  nodes: readonly string[],
): Promise<StartedFault> {
  assert(system.cutPower !== undefined, 'the system consists of servers of the user');
  const start = await system.cutPower(nodes);
  const end = async (): Promise<void> => {
    await start();
    while (!isOver() && (await system.adapter?.missing())) await system.sleep(pollMs);
    await sleepUntil(system, afterPowerCutMs, isOver);
  };
  return { end, effect: { kind: 'power-cut' } };
}

/** Picks a minority of the targets. It often includes the leader, whose faults matter most. */
async function generateVictims(options: RandomFaultOptions): Promise<readonly NodeId[]> {
  const { system, random, targets } = options;
  const { consensus } = system;
  const nodes = targets ?? system.nodes;
  const found = random.chance(0.5) ? await leaderOf(system) : null;
  const leader = found !== null && targets?.includes(found) === false ? null : found;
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
