// Proposes simpler plans for a failure of `simulate`, in ways other than removing faults.

import type { PlannedFault } from '../../../verification/faults/planned-fault.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import { shrinkTuning } from '../../search/tuning.ts';
import type { ReachedPoints } from '../execution/injection/points.ts';
import type { FaultName } from '../types.ts';

/** Returns candidate plans. `baseline` holds the points that the fault-free run reached. */
export function simplerPlans(
  plan: FaultPlan,
  baseline: ReachedPoints,
  allowed: readonly FaultName[],
): readonly FaultPlan[] {
  const alone = [...withLastAlone(plan), ...withCrashAlone(plan, baseline)];
  const resets = allowed.includes('reset') ? withOneReset(plan, baseline) : [];
  return [...withoutOneRetry(plan), ...alone.slice(0, shrinkTuning.aloneMax), ...resets];
}

const reset = { kind: 'connection', how: 'reset', afterBytes: 0 } as const;

/** Tries replacing each lost message with a connection reset, which is the easiest loss to understand. */
function withOneReset(plan: FaultPlan, baseline: ReachedPoints): readonly FaultPlan[] {
  const losesMessage = ({ trigger, effect }: PlannedFault): boolean => {
    if (effect.kind !== 'connection' || trigger.kind !== 'call') return false;
    if (effect.how === 'reset') return effect.afterBytes > 0;
    // A refusal can also hit an attempt to connect, where there is nothing to reset.
    if (effect.how === 'refuse')
      return Object.values(baseline).some(
        ({ name, kinds }) => name === trigger.point && kinds.includes('reset'),
      );
    return effect.how === 'lose' || effect.how === 'half-open';
  };
  return plan.faults.flatMap((fault, at) =>
    losesMessage(fault)
      ? [{ ...plan, faults: plan.faults.with(at, { ...fault, effect: reset }) }]
      : [],
  );
}

/**
 * Returns plans with only the last fault, at each of the first few visits of its injection point. The earlier
 * faults may have mattered only because they made the program visit that point more often.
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
  // A crash keeps unsynced data at risk, so a power cut in its place may do what the two did together.
  const crashes = plan.faults.filter(
    (fault) => effect.kind === 'power-cut' && fault.effect.kind === 'crash',
  );
  const triggers = [
    ...crashes.map((crash) => crash.trigger),
    ...visitsUpTo(trigger.occurrence).map((occurrence) => ({ ...trigger, occurrence })),
  ];
  return triggers.flatMap((moved) =>
    effects.map((each) => ({
      ...plan,
      faults: [{ ...last, effect: each, trigger: moved }],
    })),
  );
}

/**
 * Returns plans with only the last crash, moved to each injection point of the crashing program. The other
 * faults may have mattered only because they kept the program at a place where a crash does harm.
 */
function withCrashAlone(plan: FaultPlan, baseline: ReachedPoints): readonly FaultPlan[] {
  const crash = plan.faults.findLast(({ effect }) => effect.kind === 'crash');
  if (plan.faults.length < 2 || crash?.trigger.kind !== 'call') return [];
  const { trigger } = crash;
  const ofProgram = trigger.point.slice(0, trigger.point.indexOf(': ') + 1);
  return Object.values(baseline)
    .filter(({ name }) => name.startsWith(ofProgram))
    .reverse()
    .flatMap(({ name: point, count }) =>
      visitsUpTo(count).flatMap((occurrence) =>
        (['before', 'after'] as const).map((when) => ({
          ...plan,
          faults: [{ ...crash, trigger: { ...trigger, point, occurrence, when } }],
        })),
      ),
    );
}

function visitsUpTo(last: number): readonly number[] {
  return Array.from({ length: Math.min(last, shrinkTuning.visitsMax) }, (_, at) => at + 1);
}

/**
 * Returns plans that each lack one fault. Without that fault the program retries once less, so later faults
 * at the same injection point are moved one visit earlier.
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
