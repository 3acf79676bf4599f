// The plan of a run of a user's program, and the form that it has in replay files. Files of every release
// have that form, so its field names are fixed.

import {
  type CallFault,
  isNodeEffect,
  type NodeEffect,
  type PlannedFault,
} from '../../verification/faults/planned-fault.ts';
import type { Experiment } from '../../verification/requests/trial.ts';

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

export interface StoredPlan extends ServerRoles {
  readonly seed: string;
  readonly trial?: unknown;
  readonly experiment?: Experiment;
  readonly excusesMax?: number;
  readonly withoutCluster?: boolean;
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

/** An effect as replay files store it. They use older names for power cuts and disk errors. */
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

export function encodePlan(plan: FaultPlan): StoredPlan {
  const { seed, test, faults, withoutCluster, temporaryServers, permanentServers } = plan;
  return {
    seed,
    ...(test !== undefined && { trial: test }),
    ...(plan.experiment && { experiment: plan.experiment }),
    ...(withoutCluster && { withoutCluster }),
    ...(plan.excusesMax !== undefined && { excusesMax: plan.excusesMax }),
    ...(temporaryServers && { temporaryServers }),
    ...(permanentServers && { permanentServers }),
    faults: faults.map(encodeFault),
  };
}

export function decodePlan({ trial, faults, ...rest }: StoredPlan): FaultPlan {
  const decoded = faults.map((fault) =>
    'call' in fault ? decodeCallFault(fault) : decodeClusterFault(fault),
  );
  return { ...rest, ...(trial !== undefined && { test: trial }), faults: decoded };
}

function encodeFault(fault: PlannedFault): StoredCallFault | StoredClusterFault {
  const { trigger, effect, durationMs } = fault;
  if (trigger.kind === 'call') return encodeCallFault({ ...fault, trigger });
  return {
    ...(trigger.kind === 'time'
      ? { cue: null }
      : { cue: trigger.type, awaitsSuccess: trigger.awaitsSuccess }),
    afterMs: trigger.afterMs,
    forMs: durationMs,
    effect: isNodeEffect(effect) ? effect : null,
  };
}

function encodeCallFault({ trigger, effect, durationMs: ms }: CallFault): StoredCallFault {
  const at = { cue: trigger.point, call: trigger.occurrence };
  const { when } = trigger;
  if (effect.kind === 'skew-program') return { ...at, kind: 'skew', when, ms: effect.offsetMs };
  if (effect.kind === 'pause-program')
    return { ...at, kind: 'pause', when, ms, ...(effect.outlastsLock && { outlastsLock: true }) };
  const stored = encodeEffect(effect);
  const kind = stored.kind === 'partition' ? 'split' : stored.kind;
  const isOnlyKind = kind === 'lose' || kind === 'delay' || kind === 'crash';
  return { ...at, kind, when, ms, ...(!isOnlyKind && { effect: stored }) };
}

function encodeEffect(effect: PlannedFault['effect']): StoredEffect {
  if (effect.kind === 'power-cut') return { ...effect, kind: 'crash-host' };
  if (effect.kind !== 'file') return effect;
  return { kind: 'file-error', code: effect.how === 'disk-full' ? 'ENOSPC' : 'EIO' };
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
