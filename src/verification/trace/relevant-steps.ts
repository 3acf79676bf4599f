// Chooses the steps of a run that a counterexample shows. Steps that only repeat earlier ones, such as polls
// and keep-alives, are left out first. Of the others, those nearest to a fault or to the end stay. Requests
// and writes get lines of their own, because an ORM can put hundreds of reads between them and the failure.

import { countEach } from '../../foundation/arrays.ts';
import { findsNothing, type Message } from '../protocols/message.ts';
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
/** How many lines are reserved for each kind of step in `outline`. */
const outlineSteps = 6;
/** A request is a poll if it finds nothing at this many different seconds. */
const pollSecondsMin = 3;
/** Every queue of bullmq stores its settings when it connects. A response with an error does not match. */
const queueStart = /^HM?SET \S+:meta opts\.[^→]*→ \d*$/;

export function mostRelevant(all: readonly Step[]): readonly ShownStep[] {
  const repeats = all.length > stepsMax ? findRepeats(all) : new Map<Step, Likeness>();
  const busy = all.length > stepsMax ? withoutPolls(all) : all;
  const steps = busy.filter((step) => !repeats.has(step));
  const isLong = repeats.size > stepsMax || steps.some(connectionOf);
  const count = isLong ? moreStepsMax : stepsMax;
  const near = nearest(steps, count);
  const kept = new Set([...near.slice(0, count / 2), ...near.filter(isAnchor)]);
  for (const step of outline(steps)) kept.add(step);
  for (const step of near) if (kept.size < count) kept.add(step);
  // Steps that differ only in their numbers may still matter, so they get the lines that are left.
  const distinct = busy.filter((step) => repeats.get(step) !== 'equal');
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

/** Returns a few HTTP requests, SQL writes, and statements on the table that the test has checked last. */
function outline(steps: readonly Step[]): readonly Step[] {
  const nameOf = (step: Step): string => responseIn(step)?.name ?? '';
  const tableOf = (step: Step) => connectionOf(step) && nameOf(step).split(' ')[1];
  const check = steps.findLast((step) => step.who === 'test' && tableOf(step));
  const kinds = [
    (step: Step) => /^\S+ \//.test(nameOf(step)),
    (step: Step) => /^(INSERT|UPDATE|DELETE|MERGE) \w/.test(nameOf(step)),
    (step: Step) => check !== undefined && tableOf(step) === tableOf(check),
  ];
  return kinds.flatMap((isOfKind) => {
    const candidates = steps.filter((step) => isAnchor(step) || isOfKind(step));
    return nearest(candidates, candidates.length).filter(isOfKind).slice(0, outlineSteps);
  });
}

/**
 * Leaves out the start of queues, and the polls that find nothing, except the first of each kind after the
 * last fault.
 */
function withoutPolls(steps: readonly Step[]): readonly Step[] {
  const starts = new Set<Step>();
  const requests = new Map<string, Step>();
  const polls = new Map<string, { request: Step | undefined; response: Step }[]>();
  for (const step of steps) {
    if (step.event.kind !== 'message') continue;
    const { role, text, result = '' } = step.event.message;
    if (queueStart.test(`${text} → ${result}`)) starts.add(step);
    // A client of Redis sends the text of a script once, and from then on its hash.
    const key = `${step.who} ${text.replace(/^EVALSHA \w+/, 'EVAL')}`;
    if (role === 'request') requests.set(key, step);
    if (!findsNothing(step.event.message)) continue;
    const alike = polls.get(patternOf(key)) ?? [];
    alike.push({ request: requests.get(key), response: step });
    polls.set(patternOf(key), alike);
    requests.delete(key);
  }
  const faultMs = steps.findLast(({ event }) => roleOf(event) === 'fault')?.t ?? 0;
  const idle = new Set<Step | undefined>();
  for (const alike of polls.values()) {
    const seconds = new Set(alike.map(({ response }) => Math.floor(response.t / 1000)));
    if (seconds.size < pollSecondsMin) continue;
    for (const { request, response } of alike) idle.add(request).add(response);
    idle.delete(alike.find(({ response }) => response.t >= faultMs)?.response);
  }
  return steps.filter(
    (step, at) => !starts.has(step) && (!idle.has(step) || isNearAnchor(steps, at)),
  );
}

function responseIn({ event }: Step): Message | undefined {
  return event.kind === 'message' && event.message.role === 'response' ? event.message : undefined;
}

function patternOf(text: string): string {
  return text.replaceAll(/\b[\da-f]{2}\b|\d+/g, '#');
}

/** Returns the routine steps, except the first of each kind since the latest fault. */
function findRepeats(steps: readonly Step[]): ReadonlyMap<Step, Likeness> {
  const texts = steps.map(({ who, event }) => `${who} ${formatProgramEvent(event)}`);
  const patterns = texts.map(patternOf);
  const textCounts = countEach(texts);
  const patternCounts = countEach(patterns);
  const repeats = new Map<Step, Likeness>();
  const seen = new Set<string>();
  for (const [at, step] of steps.entries()) {
    const text = texts[at] as string;
    const pattern = patterns[at] as string;
    const isEqual = seen.has(text) && (textCounts.get(text) ?? 0) >= equalMin;
    const isSimilar = seen.has(pattern) && (patternCounts.get(pattern) ?? 0) >= similarMin;
    if ((isEqual || isSimilar) && !isNearAnchor(steps, at))
      repeats.set(step, isEqual ? 'equal' : 'similar');
    if (isAnchor(step)) seen.clear();
    seen.add(text).add(pattern);
  }
  return repeats;
}

function isAnchor({ event }: Step): boolean {
  return remoteness[roleOf(event)] === 0;
}

function isNearAnchor(steps: readonly Step[], at: number): boolean {
  return steps.slice(Math.max(0, at - contextSteps), at + contextSteps + 1).some(isAnchor);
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
