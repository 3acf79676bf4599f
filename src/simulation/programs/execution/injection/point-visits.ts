// Counts the visits of injection points in one run, asks the chooser for their faults, and remembers those.

import type { CallFault, PlannedFault } from '../../../../verification/faults/planned-fault.ts';
import type { Chooser } from '../contract.ts';
import { classOf, type InjectionPoint, nameOfFault, type ReachedPoint } from './points.ts';

/** Timers, timeouts and TTLs that are longer than a day are ignored. */
const durationMsMax = 86_400_000;

export class Visits {
  readonly points: Record<string, ReachedPoint> = {};
  readonly injected: CallFault[] = [];
  readonly #planned: readonly PlannedFault[];
  readonly #chooser: Chooser;
  readonly #occurrences = new Map<string, number>();
  /** The longest duration in each class. */
  readonly #durationsMs = new Map<number, number>();
  #hasRequests = false;

  constructor(planned: readonly PlannedFault[], chooser: Chooser) {
    this.#planned = planned;
    this.#chooser = chooser;
  }

  get durationsMs(): readonly number[] {
    return [...this.#durationsMs.values()];
  }

  /** Counts a visit, and returns the faults that it triggers. */
  add(point: InjectionPoint): readonly CallFault[] {
    const occurrence = (this.#occurrences.get(point.name) ?? 0) + 1;
    const { count, injected } = this.#countInGroup(point);
    this.#occurrences.set(point.name, occurrence);
    const faults = this.#chooser.faultsAt(
      { point, occurrence, count, durationsMs: this.durationsMs },
      this.#planned.filter((fault) => isAt(fault, point.name, occurrence)),
    );
    this.injected.push(...faults);
    injected.push(...faults.map(nameOfFault));
    return faults;
  }

  /** The start lasts until the last of the user's programs listens, or until the test has reached one. */
  onListen(): void {
    if (this.#hasRequests) return;
    for (const [group, point] of Object.entries(this.points))
      this.points[group] = { ...point, startCount: point.count };
  }

  onRequest(): void {
    this.#hasRequests = true;
  }

  noteDuration(ms: number): void {
    if (ms > 1 && ms <= durationMsMax && ms > (this.#durationsMs.get(classOf(ms)) ?? 0))
      this.#durationsMs.set(classOf(ms), ms);
  }

  #countInGroup({
    name,
    group = name,
    kinds,
    site,
    weight = 1,
    isWrite = false,
  }: InjectionPoint): ReachedPoint {
    const known = this.points[group] ?? {
      name,
      isWrite: isWrite || site.kind === 'commit',
      startCount: 0,
      count: 0,
      bytesMin: null,
      kinds,
      weight,
      injected: [],
    };
    const added = kinds.filter((kind) => !known.kinds.includes(kind));
    this.points[group] = {
      ...known,
      count: known.count + 1,
      bytesMin:
        site.kind === 'send' ? Math.min(site.bytes, known.bytesMin ?? site.bytes) : known.bytesMin,
      kinds: [...known.kinds, ...added],
      weight: Math.max(known.weight, weight),
    };
    return this.points[group];
  }
}

function isAt(fault: PlannedFault, point: string, occurrence: number): fault is CallFault {
  const { trigger } = fault;
  return trigger.kind === 'call' && trigger.point === point && trigger.occurrence === occurrence;
}
