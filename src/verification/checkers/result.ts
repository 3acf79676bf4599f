// The result of a check: a verdict and, if the history is invalid, an explanation and the
// operations that prove it.

import { type Evidence, type RunContext, withContext } from './evidence.ts';
import type { Operation, Skipped } from './history/history.ts';

type Verdict = 'valid' | 'invalid' | 'unknown';

/** A violation of the model, named as by Adya (1999) and Elle. */
export interface Anomaly {
  readonly name: string;
  /** One sentence. */
  readonly why: string;
  /** Further explanation, one step per line. */
  readonly story: readonly string[];
  readonly witness: readonly Operation[];
  /** How often it was found, if more than once. */
  readonly count?: number;
}

export interface CheckerResult {
  readonly verdict: Verdict;
  readonly model: string;
  /** Number of operations in the history. */
  readonly operations: number;
  /**
   * One sentence: what is violated, or why there is no verdict. A checker that has found no violation sets it
   * if that proves too little, and `checkHistory` then changes the verdict to `unknown`.
   */
  readonly why?: string;
  /** Further explanation, one step per line. */
  readonly story?: readonly string[];
  /** The smallest set of operations found that violates the model, in the order of their calls. */
  readonly witness?: readonly Operation[];
  /** One anomaly of each kind, the most serious first. */
  readonly anomalies?: readonly Anomaly[];
  /** What was tested, as a sentence for users. */
  readonly promise?: string;
  /** What the file contains besides the history. */
  readonly skipped?: readonly Skipped[];
  /** For the evidence: what the checker has assumed, and which results it could not check, and why. */
  readonly warnings?: readonly string[];
  readonly unchecked?: ReadonlyMap<Operation, string>;
}

/** The result of checking a whole history. */
export interface HistoryResult extends CheckerResult {
  readonly evidence: Evidence;
}

/** What dsys knows about a run that its history does not show. */
export interface RunFindings extends RunContext {
  /** A violation, such as replicas that differ. */
  readonly difference?: string | null;
  /** Why a history without a violation proves too little. */
  readonly doubt?: string | null;
  /** Why not even a violation in the history can be believed. */
  readonly distrust?: string;
}

interface Subject {
  readonly model: string;
  readonly operations: number;
}

export function unknownResult(about: Subject, why: string): CheckerResult {
  return { ...about, verdict: 'unknown', why };
}

/**
 * Combines the checker's result with the findings into a run's verdict. `dsys check` and the commands that
 * make runs share this.
 */
export function withFindings(result: HistoryResult, findings: RunFindings): HistoryResult {
  const { difference = null, doubt = null, distrust } = findings;
  const evidence = withContext(result.evidence, findings);
  if (distrust !== undefined) {
    const { model, operations } = result;
    return { ...unknownResult({ model, operations }, distrust), evidence };
  }
  if (difference !== null) {
    const others = result.why === undefined ? [] : [result.why];
    const story = [...others, ...(result.story ?? [])];
    return { ...result, evidence, verdict: 'invalid', why: difference, story };
  }
  if (doubt === null || result.verdict === 'invalid') return { ...result, evidence };
  return { ...result, evidence, verdict: 'unknown', why: doubt };
}

/** Adds a reason why the result proves too little, unless it already has another explanation. */
export function withDoubt(result: CheckerResult, why: string | false): CheckerResult {
  return why === false || result.why !== undefined ? result : { ...result, why };
}

export function validResult(about: Subject): CheckerResult {
  return { ...about, verdict: 'valid' };
}

/**
 * Returns `invalid` if there is an anomaly. The first one explains the result; one anomaly is kept
 * per name.
 */
export function resultOf(about: Subject, anomalies: readonly Anomaly[]): CheckerResult {
  const [first] = anomalies;
  if (first === undefined) return validResult(about);
  const names = new Map<string, Anomaly>();
  for (const each of anomalies) {
    const known = names.get(each.name);
    names.set(each.name, known === undefined ? each : { ...known, count: (known.count ?? 1) + 1 });
  }
  const { why, story, witness } = first;
  return { ...about, verdict: 'invalid', why, story, witness, anomalies: [...names.values()] };
}

// Limits on the time and memory of a check. The caller decides what counts as time: the command line counts
// seconds, and the simulator counts calls of `isOver`, so that its results stay deterministic.

export interface Budget {
  /** Limit for the configurations that a search remembers. */
  readonly memoryBytesMax: number;
  /**
   * Called about every thousand steps. If it returns true, the search ends with the verdict
   * `unknown`.
   */
  readonly isOver: () => boolean;
}

/** Creates a budget of `questions` calls of `isOver`. Unlike a timeout, it always gives the same verdict. */
export function stepBudget(questions: number, memoryBytesMax = 256 << 20): Budget {
  let left = questions;
  return { memoryBytesMax, isOver: () => --left < 0 };
}

/** Adds a limit of `questions` calls of `isOver` to an existing budget. */
export function within(outer: Budget, questions: number): Budget {
  const inner = stepBudget(questions);
  return { memoryBytesMax: outer.memoryBytesMax, isOver: () => inner.isOver() || outer.isOver() };
}
