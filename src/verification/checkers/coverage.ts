// Counts the operations of a history whose results a model checks, and gives the reason for all
// others.

import { type Evidence, noEvidence, omissionReasons } from './evidence.ts';
import type { Operation, OperationHistory } from './history/history.ts';
import type { Workload } from './models.ts';
import type { CheckerResult } from './result.ts';
import { accessesOf, isWrite, valuesFound } from './store/accesses.ts';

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

/**
 * Returns true if some result shows whether a write has lasted: it comes from a key after an acknowledged
 * write, or has found a value during a write. If no write was acknowledged, any result is enough.
 */
export function readsAfterWrite(operations: readonly Operation[]): boolean {
  /** For each written key, when its first write was acknowledged. */
  const acknowledged = new Map<string, number>();
  let hasRead = false;
  for (const operation of operations)
    for (const access of accessesOf(operation)) {
      const { f, key, outcome, call } = access;
      const since = acknowledged.get(key);
      if (outcome === 'ok' && !blindWrites.includes(f)) {
        hasRead = true;
        const hasValue = access.output !== null || valuesFound(access).some((v) => v !== null);
        if (since !== undefined && (since < call || hasValue)) return true;
      }
      const end = outcome === 'ok' ? (access.return ?? Infinity) : Infinity;
      if (isWrite(access)) acknowledged.set(key, Math.min(since ?? Infinity, end));
    }
  return hasRead && [...acknowledged.values()].every((end) => end === Infinity);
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
