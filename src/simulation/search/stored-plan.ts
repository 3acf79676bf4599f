// The plan of a run of a user's program. Replay files store it as it is, so renaming a field needs a new
// schema. Files of schema 1 have other names, which `decodePlan` translates.

import type {
  CallFault,
  NodeEffect,
  PlannedFault,
} from '../../verification/faults/planned-fault.ts';
import type { Experiment } from '../../verification/requests/plans/trial.ts';

/** For `simulate`: what the run without faults shows about the programs that listen. */
export interface ServerRoles {
  /** Programs that stop listening by themselves. After a crash, they may find that their work is done. */
  readonly temporaryServers?: readonly string[];
  /** Programs that are still listening at the end of the fault-free run. */
  readonly permanentServers?: readonly string[];
}

/** Everything that a run depends on besides the program. */
export interface FaultPlan extends ServerRoles {
  readonly seed: string;
  /** The settings of `dsys test`; absent for `simulate`, which takes them from the user's test. */
  readonly test?: unknown;
  readonly faults: readonly PlannedFault[];
  /** For `simulate`: true if the programs did not use the cluster, so none is started. */
  readonly withoutCluster?: boolean;
  /** For `simulate`: the run fails at the first error after this many excused ones, so a replay shows it. */
  readonly excusesMax?: number;
  /** For the option `requests` of `simulate`. */
  readonly experiment?: Experiment;
}

export interface PlanOfSchema1 extends Omit<FaultPlan, 'test' | 'faults'> {
  readonly trial?: unknown;
  readonly faults: readonly (StoredCallFault | StoredClusterFault)[];
}

interface StoredCallFault {
  readonly cue: string;
  readonly call: number;
  /** The kind of fault. If `effect` is present, this is only a label for readers. */
  readonly kind: string;
  readonly when: 'before' | 'after';
  /** The duration; for `skew`, the offset. */
  readonly ms: number;
  readonly outlastsLock?: boolean;
  readonly effect?: StoredEffect;
}

type StoredEffect =
  | Exclude<PlannedFault['effect'], { kind: 'power-cut' | 'file' }>
  | { readonly kind: 'crash-host'; readonly seed: number; readonly hitsOneFile?: boolean }
  | { readonly kind: 'file-error'; readonly code: 'ENOSPC' | 'EIO' };

interface StoredClusterFault {
  /** The type of message that triggers the fault, or null if the fault starts at a fixed time. */
  readonly cue: string | null;
  readonly awaitsSuccess?: boolean;
  readonly afterMs: number;
  readonly forMs: number;
  /** The effect, or null if the fault only makes the clients idle. */
  readonly effect: NodeEffect | null;
}

export function decodePlan({ trial, faults, ...rest }: PlanOfSchema1): FaultPlan {
  const decoded = faults.map((fault) =>
    'call' in fault ? decodeCallFault(fault) : decodeClusterFault(fault),
  );
  return { ...rest, ...(trial !== undefined && { test: trial }), faults: decoded };
}

function decodeEffect(stored: StoredEffect): PlannedFault['effect'] {
  if (stored.kind === 'crash-host') return { ...stored, kind: 'power-cut' };
  if (stored.kind !== 'file-error') return stored;
  return { kind: 'file', how: stored.code === 'ENOSPC' ? 'disk-full' : 'disk-error' };
}

function decodeCallFault(stored: StoredCallFault): CallFault {
  const { cue, call, kind, when, ms, outlastsLock = false, effect } = stored;
  const trigger = { kind: 'call', point: cue, occurrence: call, when } as const;
  if (effect !== undefined) return { trigger, effect: decodeEffect(effect), durationMs: ms };
  if (kind === 'skew')
    return { trigger, effect: { kind: 'skew-program', offsetMs: ms }, durationMs: 0 };
  if (kind === 'pause')
    return { trigger, effect: { kind: 'pause-program', outlastsLock }, durationMs: ms };
  return { trigger, effect: { kind: kind as 'lose' | 'delay' | 'crash' }, durationMs: ms };
}

function decodeClusterFault(stored: StoredClusterFault): PlannedFault {
  const { cue, awaitsSuccess = false, afterMs, forMs, effect } = stored;
  return {
    trigger:
      cue === null
        ? { kind: 'time', afterMs }
        : { kind: 'message', type: cue, awaitsSuccess, afterMs },
    effect: effect ?? { kind: 'idle' },
    durationMs: forMs,
  };
}
