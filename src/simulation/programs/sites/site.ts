// What the injection sites of a process need of their program. A site watches one kind of activity, reports
// its injection points, and plays the faults that only it can play.

import type { CallFault } from '../../../verification/faults/planned-fault.ts';
import type { Guest } from '../../runtime/guest.ts';
import type { FaultSite, Location, ProgramEvent } from '../../trace/steps.ts';
import type { Excuses } from '../causes/excuses.ts';
import type { FaultHistory } from '../causes/fault-history.ts';
import type { InjectionPoint } from '../faults/injection-points.ts';
import type { FaultName } from '../types.ts';

export interface SiteContext {
  readonly guest: Guest;
  readonly history: FaultHistory;
  readonly excuses: Excuses;
  /** The name is without that of the program. The faults of the process itself are added to `kinds`. */
  reach(point: InjectionPoint): readonly CallFault[];
  /** Plays a crash, a power cut, a pause or a skew. Ignores other faults. */
  hitProcess(fault: CallFault, site: FaultSite, location: Location): void;
  /** Counts a fault that has taken effect. `delayMs`: for how long it delays anything, if that is less. */
  onFault(kind: FaultName, durationMs: number, delayMs?: number): void;
  /** Counts an operation that has ended. `error` is null if it has succeeded. */
  onOperation(error: unknown): void;
  noteDuration(ms: number): void;
  /** `who` defaults to this program. */
  record(event: ProgramEvent, location?: Location, who?: string): void;
}
