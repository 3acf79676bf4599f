// Counts the operations of a history whose results a model checks, and gives the reason for all
// others.

import { type Evidence, noEvidence, omissionReasons } from './evidence.ts';
import type { Operation, OperationHistory } from './history/history.ts';
import type { Workload } from './models.ts';
import type { CheckerResult } from './result.ts';
import { stepsOf } from './store/accesses.ts';

/** Returns why the result of the operation is not checked; null if it is. */
type Omits = (operation: Operation) => string | null;

/** Counts which operations the model checks. `workload` is null if no model was applied. */
export function coverageOf(
  history: OperationHistory,
  workload: Workload | null,
  { warnings = [], unchecked }: Pick<CheckerResult, 'warnings' | 'unchecked'> = {},
): Evidence {
  const { operations } = history;
  const omits = omitsOf(history, workload);
  const reasons: Record<string, number> = {};
  let answered = 0;
  let checked = 0;
  for (const operation of operations) {
    const reason = omits(operation) ?? unchecked?.get(operation) ?? null;
    if (reason === null) checked += 1;
    else reasons[reason] = (reasons[reason] ?? 0) + 1;
    if (operation.outcome !== 'unknown') answered += 1;
  }
  const omitted = Object.entries(reasons).map(([reason, count]) => ({ reason, operations: count }));
  const counts = { operations: operations.length, answered, checked, omitted };
  return { ...noEvidence, ...counts, warnings };
}

export function observesValue(operation: Operation): boolean {
  const { f, outcome } = operation;
  if (outcome !== 'ok') return false;
  return f === 'txn' ? stepsOf(operation).some(([step]) => step === 'r') : !blindWrites.includes(f);
}

const blindWrites = ['write', 'delete', 'append'];

function omitsOf(history: OperationHistory, workload: Workload | null): Omits {
  const omitsResult = omitsResultOf(history, workload);
  const isComparison = workload === 'register' && history.conventions.failedCas === 'comparison';
  return (operation) => {
    if (operation.outcome === 'ok') return omitsResult(operation);
    if (operation.outcome === 'unknown') return omissionReasons.unknown;
    return isComparison && operation.f === 'cas' ? null : omissionReasons.failed;
  };
}

/** Like `omitsOf`, for operations that succeeded. */
function omitsResultOf(
  { operations, conventions }: OperationHistory,
  workload: Workload | null,
): Omits {
  switch (workload) {
    case 'register':
      return ({ f, output }) =>
        f === 'read' && output === null && conventions.nullReads === 'free'
          ? 'reads of nil, which Jepsen accepts for any value'
          : null;
    case 'converging-counter':
    case 'converging-set':
      return ({ f, isFinal }) =>
        f === 'read' && isFinal !== true ? 'reads before the final ones, which may be stale' : null;
    case 'set':
    case 'set-full':
    case 'counter': {
      const last = operations.findLast(({ f, outcome }) => f === 'read' && outcome === 'ok');
      return (each) => {
        if (each.f !== 'read')
          return (each.return ?? Infinity) < (last?.call ?? -1) ? null : 'no read followed them';
        const isChecked = workload !== 'set' || each === last || each.incarnation !== undefined;
        return isChecked ? null : 'only the last read is checked';
      };
    }
    default:
      return () => null;
  }
}
