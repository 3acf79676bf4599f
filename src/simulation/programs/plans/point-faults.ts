// Generates one fault of a given kind for an injection point. Its duration comes from the program: a fault
// matters if it ends just before or well after one of the program's own timers, timeouts or TTLs.

import { tick } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import { pick, type Random } from '../../../core/model/random.ts';
import { effectOf } from '../../../foundation/faults/fault.ts';
import { generateFault as generateClusterFault } from '../../../verification/faults/fault-details.ts';
import type {
  CallFault,
  CallTrigger,
  ClusterEffect,
  ConnectionEffect,
} from '../../../verification/faults/planned-fault.ts';
import { memberNames } from '../../cluster/machines/initial-cluster.ts';
import { detailTuning, durationTuning } from '../../search/tuning.ts';
import { classOf, type Observations, type Site } from '../execution/injection/points.ts';
import { lagMsMax } from '../execution/services/redis-data.ts';
import type { FaultName } from '../types.ts';
import { spread } from './sweep.ts';

export type GeneratedFault = Omit<CallFault, 'trigger'> & Pick<CallTrigger, 'when'>;

interface Situation
  extends Pick<Observations, 'durationsMs' | 'elapsedMs'>,
    Pick<CallTrigger, 'when'> {
  readonly site: Site;
  /** Consecutive turns cut a message at each of its bytes. Without a turn, the byte is random. */
  readonly turn: number | undefined;
  readonly nodes: number;
}

/** A pause that outlasts a lock, with enough extra time for another program to acquire and use it. */
const outlastLock = {
  effect: { kind: 'pause-program', outlastsLock: true },
  durationMs: limits.coolingTicks * limits.tickMs + 3000,
} as const;

const fixedMoments: Partial<Record<Site['kind'], CallTrigger['when']>> = {
  timer: 'before',
  connect: 'before',
  commit: 'before',
  listen: 'after',
  'session-state': 'after',
};

export function generateFault(
  random: Random,
  kind: FaultName,
  situation: Situation,
): GeneratedFault {
  const { site } = situation;
  const when = fixedMoments[site.kind] ?? situation.when;
  const durationMs = generateDuration(random, situation);
  switch (kind) {
    case 'pause':
      if (site.kind === 'call' && site.holdsLock && random.chance(detailTuning.outlastLockChance))
        return { when, ...outlastLock };
      return { when, effect: { kind: 'pause-program', outlastsLock: false }, durationMs };
    case 'crash':
    case 'power-cut': {
      const effect =
        kind === 'crash'
          ? { kind }
          : {
              kind,
              seed: random.below(2 ** 30),
              ...(random.chance(detailTuning.oneFileChance) && { hitsOneFile: true }),
            };
      return { when, effect, durationMs: pick(random, [10, durationMs]) };
    }
    case 'skew': {
      const offsetMs = pick(random, [-1, 1]) * pick(random, [durationMs, ...detailTuning.skewsMs]);
      return { when, effect: { kind: 'skew-program', offsetMs }, durationMs: 0 };
    }
    case 'disk-full':
    case 'disk-error':
      return { when: 'before', effect: { kind: 'file', how: kind }, durationMs: 0 };
    case 'terminate':
      return { when, effect: { kind: 'backend', how: kind }, durationMs: 0 };
    case 'slow-commit':
      return { when, effect: { kind: 'backend', how: kind }, durationMs };
    case 'deploy':
      return { when, effect: { kind }, durationMs: 0 };
    case 'failover': {
      // A short outage matters most: after a long one, the locks that were lost would have expired anyway.
      const effect = { kind, lagMs: pick(random, [...detailTuning.lagsMs, lagMsMax]) };
      return { when: 'after', effect, durationMs: pick(random, [10, 10, durationMs]) };
    }
    default:
      if (site.kind === 'call') return atCall(random, kind, site.timeoutMs, situation);
      return {
        when: 'before',
        effect: onConnection(random, kind, situation, durationMs),
        durationMs,
      };
  }
}

function generateDuration(random: Random, { durationsMs, elapsedMs, turn }: Situation): number {
  // Sometimes pick a duration that is unrelated to the program's timers. A program may have a deadline that
  // it checks by reading the clock, and no timer would reveal that deadline to us.
  if (random.chance(durationTuning.unrelatedChance))
    return random.between(1, 10) * 10 ** random.between(1, 4);
  const classes = new Map(durationsMs.toSorted((a, b) => a - b).map((ms) => [classOf(ms), ms]));
  // The sweep tries a pair only a few times, so it prefers a fault that outlasts one of the longer timeouts.
  // Only such a fault reaches the code that handles the timeout.
  // A timer that takes up most of the run is no timeout, but the test's own wait.
  const isWait = (ms: number): boolean => ms <= elapsedMs && ms >= elapsedMs / 2;
  const usual = [...classes.values()].filter(
    (ms) => ms <= durationTuning.usualTimerMsMax && !isWait(ms),
  );
  if (turn !== undefined && usual.length > 0 && random.chance(durationTuning.timeoutChance)) {
    const ms = Math.max(pick(random, usual), pick(random, usual));
    return Math.ceil(ms * pick(random, durationTuning.timeoutFactors));
  }
  // Sometimes derive the duration from the length of the run, to hit races that involve no timer.
  const usesRun = classes.size === 0 || random.chance(durationTuning.runChance);
  const ms = usesRun
    ? Math.max(10, elapsedMs) * pick(random, durationTuning.runFactors)
    : shorterOfTwo(random, [...classes.values()]) * pick(random, durationTuning.timerFactors);
  return Math.ceil((ms * random.between(100, 125)) / 100);
}

/**
 * Picks a duration, favoring short ones: long faults cost more, and the longest timers are often just
 * defaults.
 */
function shorterOfTwo(random: Random, durationsMs: readonly number[]): number {
  return Math.min(pick(random, durationsMs), pick(random, durationsMs));
}

function atCall(
  random: Random,
  kind: FaultName,
  timeoutMs: number,
  situation: Situation,
): GeneratedFault {
  // The duration of `lose` is only an upper bound: the fault ends when the call gives up.
  if (kind === 'lose') return { when: situation.when, effect: { kind }, durationMs: 3 * timeoutMs };
  if (kind === 'delay') {
    const durationMs = random.between(timeoutMs, Math.ceil(1.25 * timeoutMs));
    return { when: 'before', effect: { kind }, durationMs };
  }
  const effect = effectOf(
    generateClusterFault(random, {
      kind: kind === 'kill' || kind === 'slow' ? kind : 'partition',
      at: tick(0),
      members: memberNames(situation.nodes),
    }),
  ) as ClusterEffect;
  return {
    when: 'before',
    effect,
    durationMs: random.between(100, Math.ceil(1.5 * timeoutMs) + 100),
  };
}

function onConnection(
  random: Random,
  how: FaultName,
  { site, turn }: Situation,
  durationMs: number,
): ConnectionEffect {
  const kind = 'connection';
  const bytes = site.kind === 'send' ? site.bytes : 1;
  switch (how) {
    case 'reset':
      if (turn !== undefined) return { kind, how, afterBytes: spread(turn, bytes) };
      return {
        kind,
        how,
        afterBytes: random.chance(detailTuning.earlyResetChance) ? 0 : random.below(bytes),
      };
    case 'slice': {
      const cuts = Math.max(1, bytes - 1);
      const drawn = random.chance(detailTuning.smallSlicesChance) ? 1 : random.between(1, cuts);
      const sliceBytes = turn === undefined ? drawn : 1 + spread(turn, cuts);
      return {
        kind,
        how,
        sliceBytes: Math.max(sliceBytes, Math.ceil(bytes / detailTuning.slicesMax)),
      };
    }
    case 'http-error':
      return { kind, how, status: pick(random, [429, 503]) };
    case 'slow':
      return { kind, how, delayMs: Math.ceil(durationMs / pick(random, detailTuning.slowRatios)) };
    default:
      return { kind, how: how as 'lose' | 'delay' | 'half-open' | 'refuse' | 'split' };
  }
}
