// The evidence behind a verdict: what was checked, what was left out, and which faults took effect.
// Every command and function that gives a verdict returns this one type. Its types refer to no others,
// because they are part of `dsys/testing` and `dsys/sim`.

import { faultName } from '../../foundation/faults/kinds.ts';
import { listSome } from '../../foundation/phrases.ts';
import { formatDuration } from '../../foundation/units.ts';

export interface Evidence {
  /** The name of the recorded run, for `dsys check` and `dsys ui`. null if none was saved. */
  readonly run: string | null;
  /** All operations. Invariant: `checked` plus the operations of `omitted`. */
  readonly operations: number;
  /** Operations that succeeded, or failed for certain. */
  readonly answered: number;
  /** Operations whose result was checked. If there are none, the verdict is not `valid`. */
  readonly checked: number;
  readonly omitted: readonly Omission[];
  /** The faults of the run, or null if they are unknown, as for a history from another tool. */
  readonly faults: FaultEvidence | null;
  /** Why the verdict may prove less than expected, in sentences. */
  readonly warnings: readonly string[];
  /** Set only for a workload on a live cluster. */
  readonly recovery?: Recovery;
}

/** How a cluster has coped with a workload and its faults. */
export interface Recovery {
  /**
   * The time from the end of the workload until all nodes agreed. Null if they never did, or were not
   * compared.
   */
  readonly convergedMs: number | null;
  /** The longest time of the workload in which no write succeeded. */
  readonly longestOutageMs: number;
}

/** Operations whose results were not checked. */
export interface Omission {
  readonly reason: string;
  readonly operations: number;
  /** Set if all operations on these keys were left out. */
  readonly keys?: readonly string[];
}

export interface FaultEvidence {
  /** The kinds of faults that were asked for. */
  readonly requested: readonly string[];
  /** How many faults of each kind took effect. */
  readonly effective: Readonly<Record<string, number>>;
}

/** What is known about a run besides its history. */
export interface RunContext
  extends Partial<Pick<Evidence, 'run' | 'faults' | 'warnings' | 'recovery'>> {
  /** Operations that are not in the history. */
  readonly omitted?: readonly Omission[];
  /** How many of the omitted operations got a definite response. */
  readonly answered?: number;
}

export const noEvidence: Evidence = {
  run: null,
  operations: 0,
  answered: 0,
  checked: 0,
  omitted: [],
  faults: null,
  warnings: [],
};

export const omissionReasons = {
  failed: 'failed without effect',
  unknown: 'may or may not have taken effect',
  incomplete: 'the check could not be completed',
} as const;

/** Adds up the counts of each kind. */
export function sumCounts(
  all: readonly Readonly<Record<string, number>>[],
): Readonly<Record<string, number>> {
  const sums: Record<string, number> = {};
  for (const [kind, count] of all.flatMap((counts) => Object.entries(counts)))
    sums[kind] = (sums[kind] ?? 0) + count;
  return sums;
}

export function countsOf(kinds: readonly string[]): Readonly<Record<string, number>> {
  return sumCounts(kinds.map((kind) => ({ [kind]: 1 })));
}

/** Merges omissions that have the same reason. */
export function mergeOmissions(all: readonly Omission[]): readonly Omission[] {
  const merged = new Map<string, { operations: number; readonly keys: string[] }>();
  for (const { reason, operations, keys = [] } of all) {
    const sum = merged.get(reason) ?? { operations: 0, keys: [] };
    merged.set(reason, sum);
    sum.operations += operations;
    for (const key of keys) sum.keys.push(key);
  }
  return [...merged]
    .filter(([, { operations, keys }]) => operations > 0 || keys.length > 0)
    .map(([reason, { operations, keys }]) => ({
      reason,
      operations,
      ...(keys.length > 0 && { keys }),
    }));
}

export function withContext(evidence: Evidence, context: RunContext): Evidence {
  const { run = evidence.run, faults = evidence.faults, omitted = [], answered = 0 } = context;
  const others = omitted.reduce((sum, { operations }) => sum + operations, 0);
  const warnings = [...evidence.warnings, ...(context.warnings ?? [])];
  const { recovery = evidence.recovery } = context;
  return {
    run,
    operations: evidence.operations + others,
    answered: evidence.answered + answered,
    checked: evidence.checked,
    omitted: mergeOmissions([...evidence.omitted, ...omitted]),
    faults,
    warnings,
    ...(recovery && { recovery }),
  };
}

/** Creates the evidence of a run that was saved for `dsys check` but not checked yet. */
export function uncheckedEvidence(
  counts: Pick<Evidence, 'operations' | 'answered'>,
  context: RunContext,
): Evidence {
  const omitted = [{ reason: 'recorded, but not checked yet', operations: counts.operations }];
  return withContext({ ...noEvidence, ...counts, omitted }, context);
}

/** Returns the evidence with all checked operations counted as omitted, for this reason. */
export function withNothingChecked(evidence: Evidence, reason: string): Evidence {
  const omitted = mergeOmissions([...evidence.omitted, { reason, operations: evidence.checked }]);
  return { ...evidence, checked: 0, omitted };
}

/**
 * Adds up the evidence of two runs. Warnings are dropped, because one about a single run says little about
 * all.
 */
export function sumEvidence(one: Evidence, other: Evidence): Evidence {
  const faults = [one.faults, other.faults].filter((each) => each !== null);
  return {
    ...noEvidence,
    operations: one.operations + other.operations,
    answered: one.answered + other.answered,
    checked: one.checked + other.checked,
    omitted: mergeOmissions([...one.omitted, ...other.omitted]),
    faults: {
      requested: [...new Set(faults.flatMap(({ requested }) => requested))],
      effective: sumCounts(faults.map(({ effective }) => effective)),
    },
  };
}

/** True if faults were requested, and not one of them took effect. */
export function missedAllFaults(faults: FaultEvidence | null): boolean {
  if (faults === null || faults.requested.length === 0) return false;
  return faults.requested.every((kind) => !(kind in faults.effective));
}

/** For faults that the user has injected one by one, instead of with --faults. */
export const remedyForOwnFaults = 'send traffic that they can hit, or leave them out';

/** Names the requested faults that never took effect. A run with such a fault is not valid. */
export function describeUntestedFaults(
  faults: FaultEvidence | null,
  remedy = 'leave them out of --faults, or use a longer --duration',
): string | null {
  const missed = faults?.requested.filter((kind) => !(kind in faults.effective)) ?? [];
  if (missed.length === 0) return null;
  const names = [...new Set(missed.map(faultName))].join(', ');
  return `these faults never took effect, so they were not tested: ${names}; ${remedy}`;
}

/** For example `kill 2, split 1`. */
export function countsText(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([kind, count]) => `${faultName(kind)} ${count}`)
    .join(', ');
}

const keysShownMax = 5;

export function omissionText({ reason, operations, keys = [] }: Omission): string {
  const names = keys.map((key) => JSON.stringify(key));
  return `${operations} (${reason}${keys.length === 0 ? '' : `: ${listSome(names, keysShownMax)}`})`;
}

/** How much a report says. */
export interface Detail {
  /** If true, the report also counts everything that was left out. */
  readonly verbose: boolean;
}

export const brief: Detail = { verbose: false };

/** The lines below a verdict. */
export function evidenceLines(evidence: Evidence, { verbose } = brief): readonly string[] {
  const { operations, checked, faults, recovery, warnings } = evidence;
  const hits =
    faults === null || faults.requested.length + Object.keys(faults.effective).length === 0
      ? ''
      : `; faults that took effect: ${countsText(faults.effective) || 'none'}`;
  return [
    `checked: ${checked} of ${operations} operations${hits}`,
    ...(verbose ? accountingLines(evidence) : []),
    ...(recovery === undefined ? [] : [recoveryText(recovery)]),
    ...warnings.map((warning) => `warning: ${warning}`),
  ];
}

function accountingLines({ answered, omitted, faults }: Evidence): readonly string[] {
  const missed = faults?.requested.filter((kind) => !(kind in faults.effective)) ?? [];
  return [
    `answered: ${answered}`,
    ...omitted.map((each) => `left out: ${omissionText(each)}`),
    ...(missed.length === 0 ? [] : [`faults without effect: ${missed.map(faultName).join(', ')}`]),
  ];
}

function recoveryText({ convergedMs, longestOutageMs }: Recovery): string {
  const converged = convergedMs === null ? '' : `converged in ${formatDuration(convergedMs)}; `;
  return `${converged}longest time without a successful write: ${formatDuration(longestOutageMs)}`;
}
