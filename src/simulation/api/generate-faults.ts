// Generates the faults of one run. Each is tied to a call that a program makes, or to one of its timers,
// because a program that takes 30 ms would hardly ever meet a fault at a random time.

import { tick } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import { pick, type Random, seededRandom } from '../../core/model/random.ts';
import { effectOf } from '../../database/faults/fault.ts';
import { generateFault } from '../../verification/faults/generate-faults.ts';
import { memberNames } from '../cluster/machines/initial-cluster.ts';
import type { FaultEffect } from '../search/nemesis.ts';
import type { Cues, WorldPlan } from '../search/search.ts';
import type { Settings } from './settings.ts';
import type { FaultName } from './types.ts';

export interface Mishap {
  readonly kind: FaultName;
  /** See `cueOf`. */
  readonly cue: string;
  /** It hits the first, second, … such call. */
  readonly call: number;
  /** Before or after the call takes effect. */
  readonly when: 'before' | 'after';
  /** Its duration; for `skew`, how far the clock jumps. */
  readonly ms: number;
  /** True: the pause is longer by the duration of the program's lock, up to `lockMsMax`. */
  readonly outlastsLock?: boolean;
  /** If it hits the cluster. */
  readonly effect?: FaultEffect;
}

export interface MishapPlan extends WorldPlan {
  readonly faults: readonly Mishap[];
}

/** The faults of programs find more mistakes than those of the cluster, which dsys mostly hides. */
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

export const lockMsMax = 60_000;
/** After a lock has expired, it takes a while until another program gets it and has used it. */
const outlasting = {
  kind: 'pause',
  when: 'before',
  ms: limits.coolingTicks * limits.tickMs + 3000,
  outlastsLock: true,
} as const;

/** Stands for all timers of a program. */
export const timerMethod = 'timer';
/** The others need a request to the cluster. */
const atTimers: readonly FaultName[] = ['pause', 'crash', 'skew'];
/** Of the runs that have faults at calls, this share also has one at a timer. */
const timerShare = 0.3;

const isTimer = (cue: string): boolean => cue.endsWith(`: ${timerMethod}`);

/** For example `shop: incr`, or `shop: put with a lock`. */
export function cueOf(program: string, method: string, hasLock: boolean): string {
  return `${program}: ${method}${hasLock ? ' with a lock' : ''}`;
}

/** The longest time for which these faults can hold a run up. */
export function delayOf(mishaps: readonly Mishap[]): number {
  const lasting = mishaps.filter(({ kind }) => kind !== 'skew');
  return lasting.reduce(
    (sum, { ms, outlastsLock }) => sum + ms + (outlastsLock ? lockMsMax : 0),
    0,
  );
}

type InjectionPoint = Pick<Mishap, 'cue' | 'call'>;

/** `cues`: how often each call was made, and timers fired, without faults. */
export function generateMishaps(seed: string, cues: Cues | null, settings: Settings): MishapPlan {
  const all = Object.entries(cues ?? {});
  const calls = all.filter(([cue]) => !isTimer(cue));
  const timers = all.filter(([cue]) => isTimer(cue) && kindsAt(cue, settings).length > 0);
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
  { seed, faults }: MishapPlan,
  { reached, known }: Readonly<Record<'reached' | 'known', Cues>>,
  settings: Settings,
): MishapPlan | null {
  const random = seededRandom(`${seed}/follow-up/${faults.length}`);
  const more = Object.entries(reached).filter(
    ([cue, count]) => count > (known[cue] ?? 0) && kindsAt(cue, settings).length > 0,
  );
  const unseen = more.filter(([cue]) => known[cue] === undefined);
  if (more.length === 0) return null;
  const [cue, count] = pick(random, unseen.length > 0 && random.chance(0.75) ? unseen : more);
  const call = random.between((known[cue] ?? 0) + 1, count);
  return { seed, faults: [...faults, ...generateAt(random, { cue, call }, settings)] };
}

function generateSeveral(
  random: Random,
  counts: readonly (readonly [string, number])[],
  settings: Settings,
): readonly Mishap[] {
  const faults: Mishap[] = [];
  for (let left = counts.length === 0 ? 0 : pick(random, [1, 1, 2, 2, 3, 5]); left > 0; left--) {
    const [cue, count] = pick(random, counts);
    const last = faults.at(-1);
    // What a program does about one fault is rarely ready for another.
    const point =
      last !== undefined && random.chance(0.3)
        ? { cue: last.cue, call: last.call + 1 }
        : { cue, call: random.between(1, count) };
    faults.push(...generateAt(random, point, settings));
  }
  return faults;
}

function kindsAt(cue: string, { faults }: Settings): readonly FaultName[] {
  return faults
    .filter((kind) => kind !== 'crash' || !cue.startsWith('test: '))
    .filter((kind) => !isTimer(cue) || atTimers.includes(kind));
}

/** Empty if none of the wanted kinds can happen there. */
function generateAt(random: Random, point: InjectionPoint, settings: Settings): readonly Mishap[] {
  const { cue } = point;
  const kinds = kindsAt(cue, settings).flatMap((kind) =>
    Array<FaultName>(weights[kind]).fill(kind),
  );
  if (kinds.length === 0) return [];
  if (kinds.includes('pause') && cue.endsWith(' with a lock') && random.chance(0.5))
    return [{ ...point, ...outlasting }];
  const mishap = { ...point, ...generateMishap(random, pick(random, kinds), settings.nodes) };
  return [isTimer(cue) ? { ...mishap, when: 'before' } : mishap];
}

function generateMishap(
  random: Random,
  kind: FaultName,
  nodes: number,
): Omit<Mishap, 'cue' | 'call'> {
  const when = random.chance(0.35) ? 'before' : 'after';
  switch (kind) {
    case 'lose':
      // At most: it ends when the call gives up.
      return { kind, when, ms: 6000 };
    case 'delay':
      return { kind, when: 'before', ms: random.between(2000, 2500) };
    case 'pause':
      return { kind, when, ms: pick(random, [50, 300, 1500, 4000, 12_000]) };
    case 'crash':
      return { kind, when, ms: pick(random, [10, 100, 1000]) };
    case 'skew':
      return {
        kind,
        when,
        ms: pick(random, [-1, 1]) * pick(random, [200, 5000, 60_000, 3_600_000]),
      };
    default: {
      const fault = generateFault(random, {
        kind: ofCluster[kind],
        at: tick(0),
        members: memberNames(nodes),
      });
      return {
        kind,
        when: 'before',
        ms: random.between(100, 3000),
        effect: effectOf(fault) as FaultEffect,
      };
    }
  }
}
