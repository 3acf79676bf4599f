// The faults of a simulated test of a program. Some come at random times. Others wait until a node begins to
// send a type of message that it has not sent for a while: without knowing the protocol, that finds the
// moments in which a node has just become a candidate or a leader.

import { type NodeId, tick } from '../../../core/model/ids.ts';
import { pick, type Random, seededRandom, shuffled } from '../../../core/model/random.ts';
import { effectOf } from '../../../database/faults/fault.ts';
import { DefaultMap } from '../../../simulation/cluster/observers/observers.ts';
import type { Scheduler } from '../../../simulation/runtime/scheduler.ts';
import type { FaultEffect, Nemesis } from '../../../simulation/search/nemesis.ts';
import type { Cues, WorldPlan } from '../../../simulation/search/search.ts';
import {
  generateFault,
  type RandomFaultKind,
} from '../../../verification/faults/generate-faults.ts';
import { nodeNames } from '../program-system.ts';
import { isClient, type Message } from '../protocol.ts';
import type { TestPlan } from '../test-run.ts';

export interface Ambush {
  /** A type of message, whose sender replaces the first node in the effect. null: the workload's start. */
  readonly cue: string | null;
  /** True: after its cue, it also waits until a client is told of a success. */
  readonly awaitsSuccess?: boolean;
  readonly afterMs: number;
  /** One with a cue also ends when the next one begins. */
  readonly forMs: number;
  /** null: the clients send nothing, so that all nodes catch up. */
  readonly effect: FaultEffect | null;
}

export interface AmbushPlan extends WorldPlan {
  readonly trial: TestPlan;
  readonly faults: readonly Ambush[];
}

/** `cues`: for each type of message, how much it looks like the mark of a role. */
export function generateAmbushes(seed: string, cues: Cues | null, wanted: TestPlan): AmbushPlan {
  const random = seededRandom(`${seed}/ambushes`);
  // With a single node, there are no links.
  const possible = wanted.faults.filter((kind) => wanted.nodes > 1 || ofOneNode.includes(kind));
  const trial = { ...wanted, seed, ...generatePace(cues === null ? null : random, wanted) };
  if (cues === null || possible.length === 0) return { seed, trial, faults: [] };
  const maySplitVote =
    wanted.nodes > 2 && possible.includes('partition') && possible.includes('pause');
  const mayTargetLeader = wanted.nodes > 1 && Object.keys(cues).length > 0;
  const draw = pick(random, [
    generateRandom,
    maySplitVote ? generateSplitVotes : generateRandom,
    ...(mayTargetLeader ? [generateLeaderTargeted, generateLeaderTargeted] : []),
  ]);
  return { seed, trial, faults: draw(random, { ...trial, faults: possible }, cues) };
}

const ofOneNode: readonly RandomFaultKind[] = ['kill', 'restart', 'pause', 'clients'];

/** Messages always take time: otherwise two nodes that keep answering each other would stop the clock. */
function generatePace(
  random: Random | null,
  { latency, rate, faults, clients }: TestPlan,
): Pick<TestPlan, 'latency' | 'rate' | 'clients'> {
  const drawn = <Item>(items: readonly [Item, ...Item[]]) =>
    random === null ? items[0] : pick(random, items);
  const distribution = faults.includes('reorder')
    ? drawn(['constant', 'uniform', 'exponential'] as const)
    : latency.distribution;
  return {
    latency: latency.meanMs > 0 ? latency : { meanMs: drawn([1, 3, 10, 30]), distribution },
    rate: Math.ceil(rate / drawn([1, 3, 10])),
    // A few clients soon all wait for a node that is cut off. More of them leave it with unfinished work.
    clients: clients * drawn([1, 4, 4]),
  };
}

function generateRandom(random: Random, trial: TestPlan): readonly Ambush[] {
  const { nodes, timeMs, faults } = trial;
  // Worlds with few kinds of faults reach states that a mix of all prevents (swarm testing, Groce et al.
  // 2012).
  const kinds = shuffled(random, faults).slice(0, random.between(1, 3));
  const members = nodeNames(trial);
  const everyMs = pick(random, [400, 800, 2000]);
  const storm: Ambush[] = [];
  for (
    let afterMs = random.below(everyMs);
    afterMs < timeMs;
    afterMs += random.between(1, 2 * everyMs)
  ) {
    const kind = pick(random, kinds);
    const forMs = random.between(everyMs / 4, 2 * everyMs);
    const hit = shuffled(random, members).slice(
      0,
      ofOneNode.includes(kind) ? random.between(1, nodes) : 1,
    );
    for (const node of hit) {
      const victims = ofOneNode.includes(kind) ? [node] : undefined;
      storm.push({
        cue: null,
        afterMs,
        forMs,
        effect: generateEffect(random, kind, members, victims),
      });
    }
  }
  return storm;
}

/**
 * Two nodes that know as much as all others wake up with expired timers. Both reach the others, but not each
 * other.
 */
function generateSplitVotes(random: Random, trial: TestPlan): readonly Ambush[] {
  const { timeMs, latency } = trial;
  const sleepMs = pick(random, [400, 400, 700, 2000]);
  const tripMs = 2 * latency.meanMs;
  const duels: Ambush[] = [];
  for (let startMs = 2 * sleepMs; startMs < timeMs; startMs += 4 * sleepMs) {
    const members = shuffled(random, nodeNames(trial));
    const rivals = members.slice(0, 2);
    const groups = rivals.map((rival) => members.filter((node) => node !== rival).sort());
    const lateMs = pick(random, [0, random.between(0, 3 * tripMs)]);
    const afterMs = startMs + sleepMs / 2;
    duels.push(
      { cue: null, afterMs: startMs, forMs: 1.5 * sleepMs + 4 * tripMs, effect: null },
      {
        cue: null,
        afterMs,
        forMs: 2.5 * sleepMs,
        effect: { kind: 'partition', groups, oneWay: false, breaks: false },
      },
      ...rivals.map(
        (node, at): Ambush => ({
          cue: null,
          afterMs,
          forMs: sleepMs + at * lateMs,
          effect: { kind: 'pause', node },
        }),
      ),
    );
  }
  return duels;
}

/** Hits one node after the other as soon as it takes up a role. */
function generateLeaderTargeted(random: Random, trial: TestPlan, cues: Cues): readonly Ambush[] {
  const members = nodeNames(trial);
  const types = Object.entries(cues).flatMap(([type, weight]) => Array<string>(weight).fill(type));
  const cue = pick(random, types);
  const cuts = trial.faults.filter((kind) => ['partition', 'isolate', 'kill'].includes(kind));
  const kind = pick(random, cuts.length > 0 && random.chance(0.8) ? cuts : trial.faults);
  return Array.from({ length: Math.ceil(trial.timeMs / 300) }, () => ({
    cue,
    awaitsSuccess: random.chance(0.5),
    afterMs: random.chance(0.8) ? 0 : random.between(1, 300),
    forMs: random.between(1000, 3000),
    effect: generateEffect(random, kind, members, members.slice(0, 1)),
  }));
}

function generateEffect(
  random: Random,
  kind: RandomFaultKind,
  members: readonly NodeId[],
  victims: readonly NodeId[] | undefined,
): FaultEffect {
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
  return ('breaks' in effect ? { ...effect, breaks: false } : effect) as FaultEffect;
}

/** A node that has not sent a type of message for so long has given up the role. */
const silenceMs = 200;

export class Ambusher {
  readonly #scheduler: Scheduler;
  readonly #nemesis: Nemesis;
  readonly #types = new DefaultMap(() => ({ count: 0, sentAt: new Map<string, number>() }));
  /** Springs the ambush that has had its cue. */
  #onSuccess: (() => void) | null = null;
  #waiting: Ambush[] = [];
  #endLast = (): void => undefined;
  #quietUntil = 0;
  #firstNode = '';
  #isOver = false;

  constructor(scheduler: Scheduler, nemesis: Nemesis) {
    this.#scheduler = scheduler;
    this.#nemesis = nemesis;
  }

  /** How long clients must wait. */
  get quietMs(): number {
    return Math.max(0, this.#quietUntil - this.#scheduler.nowMs);
  }

  /** What few nodes send, and send often, is the mark of a role. */
  get cues(): Cues {
    const weights = [...this.#types].map(([type, { count, sentAt }]) => [
      type,
      Math.ceil(Math.sqrt(count) / sentAt.size ** 2),
    ]);
    return Object.fromEntries(weights);
  }

  /** Resolves when the time of the workload is over, and everything is healed. */
  async play({ faults, trial }: AmbushPlan): Promise<void> {
    this.#firstNode = nodeNames(trial)[0] ?? '';
    this.#waiting = faults.filter(({ cue }) => cue !== null);
    for (const { afterMs, effect, forMs } of faults.filter(({ cue }) => cue === null))
      this.#scheduler.after(afterMs, () => {
        if (effect === null) this.#quietUntil = this.#scheduler.nowMs + forMs;
        else if (!this.#isOver) this.#nemesis.start(effect, forMs);
      });
    await this.#scheduler.sleep(trial.timeMs);
    this.#isOver = true;
    await this.#nemesis.heal();
  }

  onMessage(node: string, { dest, body: { type } }: Message): void {
    if (typeof type !== 'string') return;
    if (isClient(dest)) {
      if (type.endsWith('_ok')) this.#onSuccess?.();
      return;
    }
    const { nowMs } = this.#scheduler;
    const known = this.#types.get(type);
    const isNew = nowMs - (known.sentAt.get(node) ?? -silenceMs) >= silenceMs;
    known.count += 1;
    known.sentAt.set(node, nowMs);
    const ambush = isNew && this.#waiting[0]?.cue === type ? this.#waiting.shift() : undefined;
    if (ambush?.awaitsSuccess) this.#onSuccess = () => this.#spring(ambush, node, nowMs);
    else if (ambush !== undefined) this.#spring(ambush, node, nowMs);
  }

  #spring({ cue, afterMs, effect, forMs }: Ambush, node: string, cueMs: number): void {
    this.#onSuccess = null;
    this.#scheduler.after(afterMs, () => this.#endLast());
    this.#scheduler.after(afterMs, () => {
      if (this.#isOver || effect === null) return;
      const sinceMs = this.#scheduler.nowMs - cueMs;
      const moment = sinceMs === 0 ? `as ${node} begins` : `${sinceMs} ms after ${node} began`;
      this.#endLast = this.#nemesis.start(
        withNodesSwapped(effect, this.#firstNode, node),
        forMs,
        `, ${moment} to send ${cue}`,
      );
    });
  }
}

function withNodesSwapped(effect: FaultEffect, one: string, other: string): FaultEffect {
  const swapped = (_: string, value: unknown) =>
    value === one ? other : value === other ? one : value;
  return JSON.parse(JSON.stringify(effect), swapped);
}
