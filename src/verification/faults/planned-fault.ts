// A fault as a search plans it: when it starts, what it does, and how long it lasts. The generators of
// `simulate` and `dsys test --simulate` produce these, and nemesis.ts injects them.

import type { NodeId } from '../../core/model/ids.ts';
import type { Effect } from '../../foundation/faults/fault.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import { namesIn } from '../../foundation/faults/kinds.ts';

export interface PlannedFault {
  readonly trigger: Trigger;
  readonly effect: NodeEffect | ProgramEffect | IdleClients;
  readonly durationMs: number;
}

export type Trigger = TimeTrigger | MessageTrigger | CallTrigger;

export interface TimeTrigger {
  readonly kind: 'time';
  /** The time since the workload began. */
  readonly afterMs: number;
}

/**
 * Fires when a node begins to send a type of message, which often means that it has taken up a role. That
 * node replaces the first node in the effect. Such faults fire in the order of the plan, and each one ends
 * the one before.
 */
export interface MessageTrigger {
  readonly kind: 'message';
  readonly type: string;
  /** If true, the fault also waits until a client's request succeeds. */
  readonly awaitsSuccess: boolean;
  readonly afterMs: number;
}

/** Fires at a call that a program makes, at one of its timers, or when it uses a socket or a file. */
export interface CallTrigger {
  readonly kind: 'call';
  /** The name of the injection point. */
  readonly point: string;
  /** At which visit of the point the fault fires, counted from 1. */
  readonly occurrence: number;
  /** If set, only the visits of statements with this shape count. */
  readonly shape?: string;
  /** Whether the fault fires before or after the call takes effect. */
  readonly when: 'before' | 'after';
}

export type CallFault = PlannedFault & { readonly trigger: CallTrigger };

/** Hits nodes or the links between them. */
export type ClusterEffect = LiveEffect | ProcessEffect;
export type ProcessEffect = Extract<Effect, { kind: 'kill' | 'pause' | 'restart' }>;

/** What the nemesis injects. */
export type NodeEffect = ClusterEffect | DiskEffect;

export const diskFaultKinds = namesIn('simulated-test');

/** Hits the simulated disk of a user's node. */
export interface DiskEffect {
  readonly kind: 'disk';
  readonly how: (typeof diskFaultKinds)[number];
  readonly node: NodeId;
  /** For a power cut: after its trigger, it waits for this moment inside an event of the node. */
  readonly inside?: DiskMoment;
}

/** Just before a call that changes the disk. */
export interface DiskMoment {
  /** The type of a message that the node has sent in the same event, or null if the call is an `fsync`. */
  readonly afterSending: string | null;
}

/** Hits the program that reached the trigger. `lose` drops the request or, with `after`, the response. */
export type ProgramEffect =
  | { readonly kind: 'lose' | 'delay' | 'crash' | 'deploy' }
  /** `outlastsLock`: the pause is extended by the TTL of the program's lock. */
  | { readonly kind: 'pause-program'; readonly outlastsLock: boolean }
  | { readonly kind: 'skew-program'; readonly offsetMs: number }
  /**
   * `seed` decides which unsynced data is lost. With `hitsOneFile`, everything else survives. A program
   * notices that less easily than a loss of many files.
   */
  | { readonly kind: 'power-cut'; readonly seed: number; readonly hitsOneFile?: boolean }
  /** One operation on a file fails. */
  | { readonly kind: 'file'; readonly how: 'disk-full' | 'disk-error' }
  /** Hits the backend of PostgreSQL that runs a statement. */
  | { readonly kind: 'backend'; readonly how: 'terminate' | 'slow-commit' }
  /** A replica replaces Redis. It lacks the writes of this moment and of the `lagMs` before. */
  | { readonly kind: 'failover'; readonly lagMs: number }
  | ConnectionEffect;

/** Hits one message; with `refuse`, `split` and `slow`, all connections between its two programs. */
export type ConnectionEffect = { readonly kind: 'connection' } & (
  | { readonly how: 'lose' | 'delay' | 'half-open' | 'refuse' | 'split' }
  /** With `isOrderly`, the program sees the connection close instead. */
  | { readonly how: 'reset'; readonly afterBytes: number; readonly isOrderly?: boolean }
  | { readonly how: 'slice'; readonly sliceBytes: number }
  | { readonly how: 'http-error'; readonly status: number }
  | { readonly how: 'slow'; readonly delayMs: number }
);

/** The clients send nothing, so that all nodes catch up. */
export interface IdleClients {
  readonly kind: 'idle';
}

type AnyEffect = PlannedFault['effect'];

const programKinds: readonly AnyEffect['kind'][] = [
  'lose',
  'delay',
  'crash',
  'pause-program',
  'skew-program',
  'power-cut',
  'file',
  'backend',
  'failover',
  'deploy',
  'connection',
];

function isProgramEffect(effect: AnyEffect): effect is ProgramEffect {
  return programKinds.includes(effect.kind);
}

export function isProcessEffect(effect: AnyEffect): effect is ProcessEffect {
  return effect.kind === 'kill' || effect.kind === 'pause' || effect.kind === 'restart';
}

export function isClusterEffect(effect: AnyEffect): effect is ClusterEffect {
  return isNodeEffect(effect) && effect.kind !== 'disk';
}

export function isNodeEffect(effect: AnyEffect): effect is NodeEffect {
  return effect.kind !== 'idle' && !isProgramEffect(effect);
}
