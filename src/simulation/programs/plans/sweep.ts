// The systematic part of the search: consecutive seeds try each injection point with each fault that can
// happen there. When they have tried all pairs, they begin again with the next visit, moment or byte.
//
// A seed must mean the same wherever a search begins, so the sweep is a cycle over all seeds, and any long
// enough range of seeds covers it.

import { seededRandom, shuffled } from '../../../core/model/random.ts';
import { sweepTuning } from '../../search/tuning.ts';
import {
  clockReadBy,
  type Observations,
  type ReachedPoint,
} from '../execution/injection/points.ts';
import type { FaultName } from '../types.ts';
import { breakingKinds } from './fault-weights.ts';

/** A fault that a run injects when it reaches a point of the run without faults. */
export interface Target {
  readonly group: string;
  /** At which visit of the group, from 1. */
  readonly count: number;
  readonly kind: FaultName;
  /** Enumerates the moments and bytes at which the fault can hit. Without it, they are random. */
  readonly turn?: number;
}

interface Slot {
  readonly group: string;
  readonly point: ReachedPoint;
  readonly kind: FaultName;
  /** A pair that can hit in many ways has several slots in the cycle. */
  readonly copy: number;
  readonly copies: number;
  /** The number of first visits that are left to the random seeds. */
  readonly skipped?: number;
}

const slotsByKind: Partial<Record<FaultName, number>> = sweepTuning.slotsByKind;

/** Returns the position of a seed in the sweep, or null if the seed is not part of it. */
export function positionOf(seed: string): number | null {
  const number = Number(seed);
  return number % sweepTuning.randomEvery === 0
    ? null
    : number - 1 - Math.floor(number / sweepTuning.randomEvery);
}

/**
 * Faults that only change the timing rarely end a run, so they have a cycle of their own, and share their
 * runs with the faults that break something.
 */
export class Sweep {
  readonly #breaking: readonly Slot[];
  readonly #timing: readonly Slot[];

  constructor({ points, behaviors }: Observations, allowed: readonly FaultName[]) {
    const slots = Object.entries(points).flatMap(([group, point]) =>
      point.kinds
        .filter((kind) => allowed.includes(kind))
        // Another clock cannot change a program that never reads it.
        .filter(
          (kind) =>
            kind !== 'skew' || behaviors.includes(clockReadBy(group.slice(0, group.indexOf(': ')))),
        )
        .flatMap((kind) => slotsOf(group, point, kind)),
    );
    // Shuffle the cycles, so that a search that ends early has still tried all programs and kinds of faults.
    // Each pair comes once before any comes again.
    const order = shuffled(seededRandom('sweep'), slots).toSorted(
      (a, b) => a.copy / a.copies - b.copy / b.copies,
    );
    this.#breaking = prioritize(order.filter(({ kind }) => breakingKinds.includes(kind)));
    this.#timing = prioritize(order.filter(({ kind }) => !breakingKinds.includes(kind)));
  }

  /** How many consecutive seeds cover both cycles. */
  get seeds(): number {
    const positions = Math.max(this.#breaking.length, this.#timing.length);
    return Math.ceil((positions * sweepTuning.randomEvery) / (sweepTuning.randomEvery - 1));
  }

  get pairs(): readonly Pick<Target, 'group' | 'kind'>[] {
    return [...this.#breaking, ...this.#timing].filter(isFirst);
  }

  /** True if the default number of seeds cannot try all pairs. */
  get isLong(): boolean {
    return isLong(this.#breaking) || isLong(this.#timing);
  }

  targetsAt(position: number): readonly Target[] {
    return [this.#breaking, this.#timing].flatMap((cycle) => targetIn(cycle, position) ?? []);
  }
}

const isFirst = ({ copy }: Slot): boolean => copy === 0;
const isLong = (cycle: readonly Slot[]): boolean =>
  cycle.filter(isFirst).length > sweepTuning.usualPairs;

export function isOnlyAtStart({ startCount, count }: ReachedPoint): boolean {
  return startCount === count;
}

/** Most points of a large service belong to its start, but most of its bugs are in requests that write. */
function prioritize(cycle: readonly Slot[]): readonly Slot[] {
  if (!isLong(cycle)) return cycle;
  const start = cycle.filter(({ point }) => isOnlyAtStart(point));
  const later = cycle
    .filter(({ point }) => !isOnlyAtStart(point))
    .map((slot) => ({ ...slot, skipped: slot.point.startCount }));
  const writes = later.filter((slot) => isFirst(slot) && slot.point.isWrite);
  const others = later.filter((slot) => !isFirst(slot) || !slot.point.isWrite);
  return interleave(
    interleave(writes, others, sweepTuning.otherEvery),
    start,
    sweepTuning.startEvery,
  );
}

/** Takes one slot in `every` from `rare`, until one of the lists ends. */
function interleave(
  common: readonly Slot[],
  rare: readonly Slot[],
  every: number,
): readonly Slot[] {
  const run = every - 1;
  const mixed = rare.flatMap((slot, at) => [...common.slice(at * run, (at + 1) * run), slot]);
  return [...mixed, ...common.slice(rare.length * run)];
}

function slotsOf(group: string, point: ReachedPoint, kind: FaultName): readonly Slot[] {
  const isCut =
    kind === 'reset' && point.bytesMin !== null && point.bytesMin <= sweepTuning.shortMessageBytes;
  const visits = Math.min(sweepTuning.visitsPerCycleMax, Math.round(Math.sqrt(point.count)));
  const copies = point.weight * visits * (slotsByKind[kind] ?? 1) * (isCut ? 2 : 1);
  return Array.from({ length: copies }, (_, copy) => ({ group, point, kind, copy, copies }));
}

function targetIn(cycle: readonly Slot[], position: number): Target | null {
  const slot = cycle[position % cycle.length];
  if (slot === undefined) return null;
  const { group, point, kind, copy, copies, skipped = 0 } = slot;
  const visits = point.count - skipped;
  const attempt = Math.floor(position / cycle.length) * copies + copy;
  // Vary the visit and the turn together. Each visit still gets every turn, one after the other.
  const visit = attempt % visits;
  const turn = Math.floor(attempt / visits) + visit;
  return { group, kind, count: skipped + 1 + spread(visit, visits), turn };
}

/**
 * Maps consecutive turns to all numbers below `count`, such that a few turns already cover the whole range
 * evenly. It steps by the golden ratio, or the next step that visits every number.
 */
export function spread(turn: number, count: number): number {
  let step = Math.max(1, Math.round(0.618 * count));
  while (greatestCommonDivisor(step, count) > 1) step += 1;
  return ((turn % count) * step) % count;
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b);
}
