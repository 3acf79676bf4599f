// Chooses the faults of one run of `simulate`. Each is tied to a call that a program makes, or to one of its
// timers, because a program that takes 30 ms would hardly ever meet a fault at a random time.

import { tick } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import { pick, type Random, seededRandom } from '../../core/model/random.ts';
import { effectOf } from '../../database/faults/fault.ts';
import { generateFault } from '../../verification/faults/generate-faults.ts';
import type {
  CallFault,
  CallTrigger,
  ClusterEffect,
  PlannedFault,
} from '../../verification/faults/planned-fault.ts';
import { memberNames } from '../cluster/machines/initial-cluster.ts';
import type { FaultPlan } from '../search/stored-plan.ts';
import {
  type InjectionPoint,
  nameOfPoint,
  type ReachedPoint,
  type ReachedPoints,
} from './injection-points.ts';
import type { Settings } from './settings.ts';
import type { FaultName } from './types.ts';

/** The faults of programs find more bugs than those of the cluster, which dsys mostly hides. */
const weights: Readonly<Record<FaultName, number>> = {
  lose: 4,
  pause: 4,
  crash: 3,
  skew: 2,
  delay: 1,
  kill: 1,
  split: 1,
  slow: 1,
};
const ofCluster = { kill: 'kill', split: 'partition', slow: 'slow' } as const;

/** A pause that outlasts a lock is extended by at most this. */
export const lockMsMax = 60_000;
/** After a lock has expired, it takes a while until another program gets it and has used it. */
const outlastLock = {
  when: 'before',
  effect: { kind: 'pause-program', outlastsLock: true },
  durationMs: limits.coolingTicks * limits.tickMs + 3000,
} as const;

/** The others need a request to the cluster. */
const atTimers: readonly FaultName[] = ['pause', 'crash', 'skew'];
/** Of the runs that have faults at calls, this share also has one at a timer. */
const timerShare = 0.3;

export function outlastsLock({ effect }: PlannedFault): boolean {
  return effect.kind === 'pause-program' && effect.outlastsLock;
}

/** The longest time for which these faults can hold a run up. */
export function delayOf(faults: readonly PlannedFault[]): number {
  return faults.reduce(
    (sum, fault) => sum + fault.durationMs + (outlastsLock(fault) ? lockMsMax : 0),
    0,
  );
}

/** `baseline`: what the run without faults has reached; null for that run itself. */
export function generatePlan(
  seed: string,
  baseline: ReachedPoints | null,
  settings: Settings,
): FaultPlan {
  const all = Object.values(baseline ?? {});
  const calls = all.filter(({ method }) => method !== 'timer');
  const timers = all.filter(
    (point) => point.method === 'timer' && kindsAt(point, settings).length > 0,
  );
  // Other names of the random streams would give every seed other faults.
  const atCalls = generateSeveral(seededRandom(`${seed}/mishaps`), calls, settings);
  const random = seededRandom(`${seed}/timers`);
  const countMax = atCalls.length === 0 ? Infinity : Number(random.chance(timerShare));
  return {
    seed,
    faults: [...atCalls, ...generateSeveral(random, timers, settings).slice(0, countMax)],
  };
}

/**
 * Error handlers and recovery after a crash make calls that the run without faults does not make. Returns
 * the plan with one more fault, at such a call; null if there is none.
 */
export function withFollowUp(
  { seed, faults }: FaultPlan,
  { reached, known }: Readonly<Record<'reached' | 'known', ReachedPoints>>,
  settings: Settings,
): FaultPlan | null {
  const random = seededRandom(`${seed}/follow-up/${faults.length}`);
  const knownCount = (point: InjectionPoint): number => known[nameOfPoint(point)]?.count ?? 0;
  const more = Object.values(reached).filter(
    (point) => point.count > knownCount(point) && kindsAt(point, settings).length > 0,
  );
  const unseen = more.filter((point) => knownCount(point) === 0);
  if (more.length === 0) return null;
  const point = pick(random, unseen.length > 0 && random.chance(0.75) ? unseen : more);
  const occurrence = random.between(knownCount(point) + 1, point.count);
  return { seed, faults: [...faults, ...generateAt(random, { point, occurrence }, settings)] };
}

interface Site {
  readonly point: InjectionPoint;
  readonly occurrence: number;
}

function generateSeveral(
  random: Random,
  points: readonly ReachedPoint[],
  settings: Settings,
): readonly CallFault[] {
  const faults: CallFault[] = [];
  let last: Site | undefined;
  for (let left = points.length === 0 ? 0 : pick(random, [1, 1, 2, 2, 3, 5]); left > 0; left--) {
    const point = pick(random, points);
    // The code that handles one fault is rarely ready for another.
    const site: Site =
      last !== undefined && random.chance(0.3)
        ? { ...last, occurrence: last.occurrence + 1 }
        : { point, occurrence: random.between(1, point.count) };
    const generated = generateAt(random, site, settings);
    if (generated.length > 0) last = site;
    faults.push(...generated);
  }
  return faults;
}

function kindsAt({ program, method }: InjectionPoint, { faults }: Settings): readonly FaultName[] {
  return faults
    .filter((kind) => kind !== 'crash' || program !== 'test')
    .filter((kind) => method !== 'timer' || atTimers.includes(kind));
}

/** Empty if none of the wanted kinds can happen there. */
function generateAt(
  random: Random,
  { point, occurrence }: Site,
  settings: Settings,
): readonly CallFault[] {
  const kinds = kindsAt(point, settings).flatMap((kind) =>
    Array<FaultName>(weights[kind]).fill(kind),
  );
  if (kinds.length === 0) return [];
  const { when, ...fault } =
    kinds.includes('pause') && point.holdsLock && random.chance(0.5)
      ? outlastLock
      : generateEffect(random, pick(random, kinds), settings.nodes);
  const trigger = { kind: 'call', point: nameOfPoint(point), occurrence } as const;
  return [{ trigger: { ...trigger, when: point.method === 'timer' ? 'before' : when }, ...fault }];
}

function generateEffect(
  random: Random,
  kind: FaultName,
  nodes: number,
): Omit<CallFault, 'trigger'> & Pick<CallTrigger, 'when'> {
  const when = random.chance(0.35) ? 'before' : 'after';
  switch (kind) {
    case 'lose':
      // At most: it ends when the call gives up.
      return { when, effect: { kind }, durationMs: 6000 };
    case 'delay':
      return { when: 'before', effect: { kind }, durationMs: random.between(2000, 2500) };
    case 'pause': {
      const durationMs = pick(random, [50, 300, 1500, 4000, 12_000]);
      return { when, effect: { kind: 'pause-program', outlastsLock: false }, durationMs };
    }
    case 'crash':
      return { when, effect: { kind }, durationMs: pick(random, [10, 100, 1000]) };
    case 'skew': {
      const offsetMs = pick(random, [-1, 1]) * pick(random, [200, 5000, 60_000, 3_600_000]);
      return { when, effect: { kind: 'skew-program', offsetMs }, durationMs: 0 };
    }
    default: {
      const site = { kind: ofCluster[kind], at: tick(0), members: memberNames(nodes) };
      const effect = effectOf(generateFault(random, site)) as ClusterEffect;
      return { when: 'before', effect, durationMs: random.between(100, 3000) };
    }
  }
}
