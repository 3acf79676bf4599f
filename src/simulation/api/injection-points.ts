// The moments of a program at which `simulate` can inject a fault: its calls, and its timers.

import type { Call } from '../trace/steps.ts';

export interface InjectionPoint {
  readonly program: string;
  /** `timer` stands for all timers of the program. */
  readonly method: Call['method'] | 'timer';
  readonly holdsLock: boolean;
}

export interface ReachedPoint extends InjectionPoint {
  /** How often the run has reached it. */
  readonly count: number;
}

/** By the name of the point. */
export type ReachedPoints = Readonly<Record<string, ReachedPoint>>;

/** Replay files contain these names, such as `shop: incr` and `shop: put with a lock`. */
export function nameOfPoint({ program, method, holdsLock }: InjectionPoint): string {
  return `${program}: ${method}${holdsLock ? ' with a lock' : ''}`;
}
