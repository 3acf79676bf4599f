// Chooses the steps of a run that a counterexample shows. Steps that only repeat earlier ones, such as polls
// and keep-alives, are left out first. Of the others, those nearest to a fault or to the end stay.

import { formatProgramEvent } from './format-step.ts';
import { connectionOf, messageOf, roleOf, type Step } from './steps.ts';

export interface ShownStep {
  readonly step: Step;
  /** How many steps before it are left out. */
  readonly skipped: number;
  /** True if all of those repeat earlier steps. */
  readonly areRepeats: boolean;
}

type Likeness = 'equal' | 'similar';

const stepsMax = 18;
/** A race between transactions takes more steps to show, and so does the cause of a long wait. */
const moreStepsMax = 26;
/** The names of statements that rarely explain a failure. Drivers send most of them by themselves. */
const routineSql = /^(BEGIN|SET|SHOW|Sync|prepare|SELECT|SELECT pg_(type|class|namespace))$/;
/**
 * A penalty for each kind of step. The higher it is, the closer a step must be to a fault or to the end of
 * the run to appear in the counterexample.
 */
const remoteness = { fault: 0, failure: 0, write: 1, log: 2, read: 3 };
/** A step is routine if the run has this many that are equal, or this many that differ only in numbers. */
const equalMin = 4;
const similarMin = 12;
/** This many steps before and after a fault or the failure are never left out as repeats. */
const contextSteps = 2;

export function mostRelevant(all: readonly Step[]): readonly ShownStep[] {
  const repeats = all.length > stepsMax ? findRepeats(all) : new Map<Step, Likeness>();
  const steps = all.filter((step) => !repeats.has(step));
  const isLong = repeats.size > stepsMax || steps.some(connectionOf);
  const kept = new Set(nearest(steps, isLong ? moreStepsMax : stepsMax));
  // Steps that differ only in their numbers may still matter, so they get the lines that are left.
  const distinct = all.filter((step) => repeats.get(step) !== 'equal');
  for (const step of nearest(distinct, stepsMax)) if (kept.size < stepsMax) kept.add(step);
  const shown: ShownStep[] = [];
  let gap = { skipped: 0, areRepeats: true };
  for (const step of all) {
    if (kept.has(step)) shown.push({ step, ...gap });
    gap = kept.has(step)
      ? { skipped: 0, areRepeats: true }
      : { skipped: gap.skipped + 1, areRepeats: gap.areRepeats && repeats.has(step) };
  }
  return shown;
}

/** Returns the routine steps, except the first of each kind since the latest fault. */
function findRepeats(steps: readonly Step[]): ReadonlyMap<Step, Likeness> {
  const texts = steps.map(({ who, event }) => `${who} ${formatProgramEvent(event)}`);
  const patterns = texts.map((text) => text.replaceAll(/\b[\da-f]{2}\b|\d+/g, '#'));
  const textCounts = countEach(texts);
  const patternCounts = countEach(patterns);
  const repeats = new Map<Step, Likeness>();
  const seen = new Set<string>();
  for (const [at, step] of steps.entries()) {
    const text = texts[at] as string;
    const pattern = patterns[at] as string;
    const isEqual = seen.has(text) && (textCounts.get(text) ?? 0) >= equalMin;
    const isSimilar = seen.has(pattern) && (patternCounts.get(pattern) ?? 0) >= similarMin;
    const isNearAnchor = steps
      .slice(Math.max(0, at - contextSteps), at + contextSteps + 1)
      .some(isAnchor);
    if ((isEqual || isSimilar) && !isNearAnchor) repeats.set(step, isEqual ? 'equal' : 'similar');
    if (isAnchor(step)) seen.clear();
    seen.add(text).add(pattern);
  }
  return repeats;
}

function countEach(texts: readonly string[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const text of texts) counts.set(text, (counts.get(text) ?? 0) + 1);
  return counts;
}

function isAnchor({ event }: Step): boolean {
  return remoteness[roleOf(event)] === 0;
}

function nearest(steps: readonly Step[], count: number): readonly Step[] {
  const anchors = [...steps.keys()].filter((at) => isAnchor(steps[at] as Step)).slice(-stepsMax);
  const ranked = steps.map((step, at) => {
    const distance = Math.min(steps.length - at, ...anchors.map((anchor) => Math.abs(anchor - at)));
    return { step, at, rank: distance * remotenessOf(step) };
  });
  ranked.sort((a, b) => a.rank - b.rank || b.at - a.at);
  return ranked.slice(0, count).map(({ step }) => step);
}

/** In SQL, what a transaction has read explains a race as much as what it has written. */
function remotenessOf({ event }: Step): number {
  const role = roleOf(event);
  const { connection, name = '' } = messageOf(event) ?? {};
  if (connection === undefined || role === 'fault') return remoteness[role];
  return routineSql.test(name) ? remoteness.read : remoteness.write;
}
