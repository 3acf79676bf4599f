// The moments of a program at which `simulate` can inject a fault: its calls of the client library, its
// timers, and its use of sockets and files.

import { faultName } from '../../../../foundation/faults/kinds.ts';
import type { CallFault } from '../../../../verification/faults/planned-fault.ts';
import type { Message } from '../../../../verification/protocols/message.ts';
import type { FaultName } from '../../types.ts';

export interface InjectionPoint {
  /** Replay files contain these names, such as `shop: put with a lock` and `shop: POST /charge`. */
  readonly name: string;
  /**
   * Groups points for the search where the name is too coarse, as for timers of different lengths. Default:
   * the name.
   */
  readonly group?: string;
  /** The faults that can happen here. */
  readonly kinds: readonly FaultName[];
  readonly site: Site;
  /** How many times as often as an ordinary point the search picks this one. Default: 1. */
  readonly weight?: number;
  /** True for a message that can change data, and for its response. */
  readonly isWrite?: boolean;
}

/** The facts about one visit of an injection point that are needed to generate a fault for it. */
export type Site =
  | { readonly kind: 'call'; readonly timeoutMs: number; readonly holdsLock: boolean }
  /** `caller` is the program that has opened the connection. */
  | {
      readonly kind: 'send';
      readonly bytes: number;
      readonly message: Message;
      readonly caller: string;
    }
  | {
      readonly kind: 'timer' | 'listen' | 'connect' | 'file' | 'statement' | 'session-state';
    }
  /** `committing` is the statement that is about to commit, or null in the middle of a statement. */
  | { readonly kind: 'commit'; readonly committing: Message | null };

/** One visit of a point. */
export interface Visit {
  readonly point: InjectionPoint;
  /**
   * The visit's number, from 1: `occurrence` counts visits with the same name, and `count` those of the
   * same group.
   */
  readonly occurrence: number;
  readonly count: number;
  /** The durations of the timers, timeouts and TTLs that this run has seen so far. */
  readonly durationsMs: readonly number[];
}

export interface ReachedPoint {
  /** The name that plans use for it. */
  readonly name: string;
  readonly isWrite: boolean;
  /** How many of its visits came while the servers were starting. */
  readonly startCount: number;
  /** The highest weight of its visits. */
  readonly weight: number;
  readonly count: number;
  /** The size of its shortest message, or null if it sends none. */
  readonly bytesMin: number | null;
  /** The faults that were possible at some visit. */
  readonly kinds: readonly FaultName[];
  /** The faults that the run has injected there. */
  readonly injected: FaultName[];
}

/** The points that a run has reached, by group. */
export type ReachedPoints = Readonly<Record<string, ReachedPoint>>;

/** What a run has revealed about its programs: their injection points and their durations. */
export interface Observations {
  readonly points: ReachedPoints;
  /** The durations of timers, timeouts and TTLs, one for each order of magnitude. */
  readonly durationsMs: readonly number[];
  readonly elapsedMs: number;
  /** As `behaviorOf` names them. Only the run without faults collects them. */
  readonly behaviors: readonly string[];
}

/** Durations of the same class differ by less than a factor of two. */
export function classOf(ms: number): number {
  return Math.round(Math.log2(ms));
}

export function nameOfFault({ effect }: Pick<CallFault, 'effect'>): FaultName {
  if (effect.kind === 'connection' || effect.kind === 'file' || effect.kind === 'backend')
    return effect.how;
  return faultName(effect.kind.replace(/-program$/, '')) as FaultName;
}

export function clockReadBy(program: string): string {
  return `${program} reads the clock`;
}
