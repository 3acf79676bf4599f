// Proposes simpler plans for a failure of `simulate`, in ways other than removing faults.

import type { PlannedFault } from '../../../verification/faults/planned-fault.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import type { ReachedPoints } from './injection-points.ts';

/** Returns candidate plans. `baseline` holds the points that the fault-free run reached. */
export function simplerPlans(plan: FaultPlan, baseline: ReachedPoints): readonly FaultPlan[] {
  const alone = [...withLastAlone(plan), ...withCrashAlone(plan, baseline)];
  return [...withoutOneRetry(plan), ...alone.slice(0, aloneMax), ...withOneReset(plan)];
}

const visitsMax = 4;
const aloneMax = 40;
const reset = { kind: 'connection', how: 'reset', afterBytes: 0 } as const;

/** Tries replacing each lost message with a connection reset, which is the easiest loss to understand. */
function withOneReset(plan: FaultPlan): readonly FaultPlan[] {
  return plan.faults.flatMap((fault, at) => {
    const { effect } = fault;
    const loses =
      effect.kind === 'connection' &&
      (effect.how === 'reset' ? effect.afterBytes > 0 : ['lose', 'half-open'].includes(effect.how));
    return loses ? [{ ...plan, faults: plan.faults.with(at, { ...fault, effect: reset }) }] : [];
  });
}

/**
 * Tries the last fault alone, at the first few visits of its point. The earlier faults may only have
 * shifted the visit count, as a restart does.
 */
function withLastAlone(plan: FaultPlan): readonly FaultPlan[] {
  const last = plan.faults.at(-1);
  if (plan.faults.length < 2 || last?.trigger.kind !== 'call') return [];
  const { trigger, effect } = last;
  // Try several seeds for a power cut, because it loses different data when the files on the disk differ.
  const effects =
    effect.kind === 'power-cut'
      ? [1, 2, 3, 4, 5, 6].map((seed) => ({ ...effect, seed }))
      : [effect];
  return visitsUpTo(trigger.occurrence).flatMap((occurrence) =>
    effects.map((each) => ({
      ...plan,
      faults: [{ ...last, effect: each, trigger: { ...trigger, occurrence } }],
    })),
  );
}

/**
 * Tries the crash alone at its program's points. The other faults may only have held the program where a
 * crash does harm.
 */
function withCrashAlone(plan: FaultPlan, baseline: ReachedPoints): readonly FaultPlan[] {
  const crash = plan.faults.findLast(({ effect }) => effect.kind === 'crash');
  if (plan.faults.length < 2 || crash?.trigger.kind !== 'call') return [];
  const { trigger } = crash;
  const ofProgram = trigger.point.slice(0, trigger.point.indexOf(': ') + 1);
  return Object.entries(baseline)
    .filter(([point]) => point.startsWith(ofProgram))
    .reverse()
    .flatMap(([point, { count }]) =>
      visitsUpTo(count).flatMap((occurrence) =>
        (['before', 'after'] as const).map((when) => ({
          ...plan,
          faults: [{ ...crash, trigger: { ...trigger, point, occurrence, when } }],
        })),
      ),
    );
}

function visitsUpTo(last: number): readonly number[] {
  return Array.from({ length: Math.min(last, visitsMax) }, (_, at) => at + 1);
}

/**
 * Tries removing each fault together with the retry that it causes, so later faults at that point come one
 * visit earlier.
 */
function withoutOneRetry(plan: FaultPlan): readonly FaultPlan[] {
  return plan.faults.flatMap((removed) => {
    const others = plan.faults.filter((fault) => fault !== removed);
    const faults = others.map((fault) => earlier(fault, removed));
    return faults.some((fault, at) => fault !== others[at]) ? [{ ...plan, faults }] : [];
  });
}

function earlier(fault: PlannedFault, { trigger: removed }: PlannedFault): PlannedFault {
  const { trigger } = fault;
  if (trigger.kind !== 'call' || removed.kind !== 'call') return fault;
  if (trigger.point !== removed.point || trigger.occurrence <= removed.occurrence) return fault;
  return { ...fault, trigger: { ...trigger, occurrence: trigger.occurrence - 1 } };
}
