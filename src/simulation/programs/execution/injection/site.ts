// The interface between a program and its injection sites. A site watches one kind of activity, such as
// file access, reports its injection points, and injects the faults that are specific to it.

import type { CallFault } from '../../../../verification/faults/planned-fault.ts';
import type { FaultSite, Location, ProgramEvent } from '../../../../verification/trace/steps.ts';
import type { Guest } from '../../../guest/guest.ts';
import type { FaultName } from '../../types.ts';
import type { Excuses } from '../excuses/excuses.ts';
import type { FaultHistory } from '../excuses/fault-history.ts';
import type { InjectionPoint } from './points.ts';

export interface SiteContext {
  readonly guest: Guest;
  readonly history: FaultHistory;
  readonly excuses: Excuses;
  /**
   * Visits an injection point and returns its faults. The program's name and the process faults are added
   * to `point`.
   */
  reach(point: InjectionPoint): readonly CallFault[];
  /** Injects a crash, power cut, pause or clock skew. Ignores other faults. */
  hitProcess(fault: CallFault, site: FaultSite, location: Location): void;
  /** Counts a fault that has taken effect. `delayMs` is how long it delays work, if not for `durationMs`. */
  onFault(kind: FaultName, durationMs: number, delayMs?: number): void;
  /** Counts an operation that has ended. `error` is null if it has succeeded. */
  onOperation(error: unknown): void;
  noteDuration(ms: number): void;
  /** `who` defaults to this program. */
  record(event: ProgramEvent, location?: Location, who?: string): void;
}
