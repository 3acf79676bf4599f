// The faults of a simulated test of a program. Some come at random times. Others wait until a node begins to
// send a type of message that it has not sent for a while: without knowing the protocol, that finds the
// moments in which a node has just become a candidate or a leader.

import { type NodeId, tick } from '../core/model/ids.ts';
import { pick, type Random, seededRandom, shuffled } from '../core/model/random.ts';
import { effectOf } from '../faults/fault.ts';
import type { Agenda } from '../sandbox/agenda.ts';
import type { Saboteur, StageEffect } from '../search/saboteur.ts';
import type { Cues, WorldPlan } from '../search/search.ts';
import { type Disturbance, drawFault } from '../world/random-faults.ts';
import { nodeNames } from './program-stage.ts';
import type { TrialPlan } from './trial.ts';

export interface Ambush {
  /** A type of message. Its sender takes the place of n1 in the effect. null: the start of the workload. */
  readonly cue: string | null;
  readonly afterMs: number;
  /** One with a cue also ends when the next one begins. */
  readonly forMs: number;
  readonly effect: StageEffect;
}

export interface AmbushPlan extends WorldPlan {
  readonly trial: TrialPlan;
  readonly faults: readonly Ambush[];
}

/** `cues`: for each type of message, how many nodes send it when there are no faults. */
export function drawAmbushes(seed: string, cues: Cues | null, wanted: TrialPlan): AmbushPlan {
  const random = seededRandom(`${seed}/ambushes`);
  // With a single node, there are no links.
  const possible = wanted.faults.filter((kind) => wanted.nodes > 1 || ofOneNode.includes(kind));
  const trial = { ...wanted, seed, ...drawPace(cues === null ? null : random, wanted) };
  if (cues === null || possible.length === 0) return { seed, trial, faults: [] };
  // Worlds with few kinds of faults reach states that a mix of all prevents (swarm testing, Groce et al.
  // 2012).
  const kinds = shuffled(random, possible).slice(0, random.between(1, 3));
  const isHunt = Object.keys(cues).length > 0 && random.chance(0.6);
  return {
    seed,
    trial,
    faults: isHunt ? drawHunt(random, trial, cues) : drawStorm(random, trial, kinds),
  };
}

const ofOneNode: readonly Disturbance[] = ['kill', 'restart', 'pause', 'clients'];

/** Messages always take time: otherwise two nodes that keep answering each other would stop the clock. */
function drawPace(
  random: Random | null,
  { latency, rate, faults }: TrialPlan,
): Pick<TrialPlan, 'latency' | 'rate'> {
  const drawn = <Item>(items: readonly [Item, ...Item[]]) =>
    random === null ? items[0] : pick(random, items);
  const distribution = faults.includes('reorder')
    ? drawn(['constant', 'uniform', 'exponential'] as const)
    : latency.distribution;
  return {
    latency: latency.meanMs > 0 ? latency : { meanMs: drawn([1, 3, 10, 30]), distribution },
    rate: Math.ceil(rate / drawn([1, 3, 10])),
  };
}

function drawStorm(
  random: Random,
  { nodes, timeMs }: TrialPlan,
  kinds: readonly Disturbance[],
): readonly Ambush[] {
  const members = nodeNames(nodes);
  const everyMs = pick(random, [400, 800, 2000]);
  const storm: Ambush[] = [];
  for (
    let afterMs = random.below(everyMs);
    afterMs < timeMs;
    afterMs += random.between(1, 2 * everyMs)
  ) {
    const kind = pick(random, kinds);
    const forMs = random.between(everyMs / 4, 2 * everyMs);
    // Nodes that come back together find their timers expired together.
    const hit = shuffled(random, members).slice(
      0,
      ofOneNode.includes(kind) ? random.between(1, nodes) : 1,
    );
    for (const node of hit) {
      const victims = ofOneNode.includes(kind) ? [node] : undefined;
      storm.push({ cue: null, afterMs, forMs, effect: drawEffect(random, kind, members, victims) });
    }
  }
  return storm;
}

/** Hits one node after the other as soon as it takes up a role. */
function drawHunt(random: Random, trial: TrialPlan, cues: Cues): readonly Ambush[] {
  const members = nodeNames(trial.nodes);
  // What few nodes send is the mark of a role.
  const types = Object.entries(cues).flatMap(([type, senders]) =>
    Array<string>(Math.ceil(12 / senders ** 2)).fill(type),
  );
  const cue = pick(random, types);
  const cuts = trial.faults.filter((kind) => ['partition', 'isolate', 'kill'].includes(kind));
  const kind = pick(random, cuts.length > 0 && random.chance(0.8) ? cuts : trial.faults);
  return Array.from({ length: Math.ceil(trial.timeMs / 300) }, () => ({
    cue,
    afterMs: pick(random, [
      0,
      0,
      random.between(0, 8 * trial.latency.meanMs),
      random.between(0, 300),
    ]),
    forMs: random.between(1000, 3000),
    effect: drawEffect(random, kind, members, members.slice(0, 1)),
  }));
}

function drawEffect(
  random: Random,
  kind: Disturbance,
  members: readonly NodeId[],
  victims: readonly NodeId[] | undefined,
): StageEffect {
  const effect = effectOf(
    drawFault(random, { kind, at: tick(0), members, ...(victims && { victims }) }),
  );
  // Programs have no connections that could break.
  return ('breaks' in effect ? { ...effect, breaks: false } : effect) as StageEffect;
}

/** A node that has not sent a type of message for so long has given up the role. */
const silenceMs = 200;

export class Ambusher {
  readonly #agenda: Agenda;
  readonly #saboteur: Saboteur;
  /** By type and sender. */
  readonly #sentAt = new Map<string, Map<string, number>>();
  #waiting: Ambush[] = [];
  #endLast = (): void => undefined;
  #isOver = false;

  constructor(agenda: Agenda, saboteur: Saboteur) {
    this.#agenda = agenda;
    this.#saboteur = saboteur;
  }

  get cues(): Cues {
    return Object.fromEntries([...this.#sentAt].map(([type, senders]) => [type, senders.size]));
  }

  /** Resolves when the time of the workload is over, and everything is healed. */
  async play({ faults, trial }: AmbushPlan): Promise<void> {
    this.#waiting = faults.filter(({ cue }) => cue !== null);
    for (const { afterMs, effect, forMs } of faults.filter(({ cue }) => cue === null))
      this.#agenda.after(afterMs, () => this.#isOver || this.#saboteur.start(effect, forMs));
    await this.#agenda.sleep(trial.timeMs);
    this.#isOver = true;
    await this.#saboteur.heal();
  }

  /** A node has sent a message to another one, or to a service. */
  onMessage(node: string, type: string): void {
    const { nowMs } = this.#agenda;
    const senders = this.#sentAt.get(type) ?? new Map<string, number>();
    const isNew = nowMs - (senders.get(node) ?? -silenceMs) >= silenceMs;
    this.#sentAt.set(type, senders.set(node, nowMs));
    const ambush = isNew && this.#waiting[0]?.cue === type ? this.#waiting.shift() : undefined;
    if (ambush === undefined) return;
    const { afterMs, effect, forMs } = ambush;
    const moment = afterMs === 0 ? `as ${node} begins` : `${afterMs} ms after ${node} began`;
    this.#agenda.after(afterMs, () => {
      if (this.#isOver) return;
      this.#endLast();
      this.#endLast = this.#saboteur.start(
        aimedAt(node, effect),
        forMs,
        `, ${moment} to send ${type}`,
      );
    });
  }
}

function aimedAt(node: string, effect: StageEffect): StageEffect {
  const swapped = (_: string, value: unknown) =>
    value === 'n1' ? node : value === node ? 'n1' : value;
  return JSON.parse(JSON.stringify(effect), swapped);
}
