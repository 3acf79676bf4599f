// Two views of the steps of a run: the counterexample, which fits on a screen, and the trace, whose hash
// shows whether two runs were the same.

import { stripVTControlCharacters } from 'node:util';
import { handshake, type Message } from '../network/protocols/message.ts';
import { formatProgramEvent } from './format-step.ts';
import { connectionOf, messageOf, type ProgramEvent, roleOf, type Step } from './steps.ts';

const stepsMax = 18;
/** A race between transactions takes more steps to show. */
const stepsWithSqlMax = 26;
/** The names of statements that rarely explain a failure. Drivers send most of them by themselves. */
const routineSql = /^(BEGIN|SET|SHOW|Sync|prepare|SELECT|SELECT pg_(type|class|namespace))$/;
const marks = { fault: '!', failure: '✖', write: ' ', read: ' ', log: ' ' };
/**
 * A penalty for each kind of step. The higher it is, the closer a step must be to a fault or to the end of
 * the run to appear in the counterexample.
 */
const remoteness = { fault: 0, failure: 0, write: 1, log: 2, read: 3 };

/** Formats the steps that matter most: those near faults and near the end. */
export function formatCounterexample(steps: readonly Step[]): readonly string[] {
  const shown = mostRelevant(steps.filter((_, at) => !isImplied(steps, at)));
  const width = Math.max(...shown.map(({ step }) => subjectOf(step).length));
  return shown.flatMap(({ step, at }, position) => {
    const skipped = at - (shown[position - 1]?.at ?? -1) - 1;
    const { t, event } = step;
    const seconds = (t / 1000).toFixed(3).padStart(7);
    const line = `${seconds} s ${marks[roleOf(event)]} ${subjectOf(step).padEnd(width)}  ${textOf(step)}`;
    return skipped === 0 ? [line] : [`${' '.repeat(12)}… ${skipped} more`, line];
  });
}

function subjectOf(step: Step): string {
  return connectionOf(step) ?? step.who;
}

/** Formats all steps, without logs and locations, which differ between machines and Node.js versions. */
export function formatTrace(steps: readonly Step[]): string {
  const lines = steps
    .filter(({ event }) => event.kind !== 'log')
    .map(({ t, who, event }) => `${t} ms ${who} ${formatProgramEvent(event, 'trace')}`);
  return lines.join('\n');
}

/**
 * Can the step be left out? That is true for a handshake, for a message that the preceding fault step already
 * describes, and for a wait whose source location is unknown.
 */
export function isRedundant(steps: readonly Step[], at: number): boolean {
  const { event, location } = steps[at] as Step;
  if (event.kind === 'waiting') return !location;
  if (event.kind !== 'message' && event.kind !== 'late-message') return false;
  const isHit = event.kind === 'message' && messageHitIn(steps[at - 1]?.event) === event.message;
  return isHit || event.message.name === handshake;
}

/**
 * Can the step be left out of a counterexample? Besides redundant steps, that includes a request whose
 * response follows directly, because the line of the response names the request too.
 */
function isImplied(steps: readonly Step[], at: number): boolean {
  const { who, event } = steps[at] as Step;
  if (isRedundant(steps, at)) return true;
  if (event.kind !== 'message' || event.message.role !== 'request') return false;
  const { message } = event;
  // Statements of several connections interleave, so look only for the next step on this connection.
  if (message.connection !== undefined)
    return steps
      .slice(at + 1, at + 2 * stepsMax)
      .some((next) => connectionOf(next) === message.connection);
  for (const next of steps.slice(at + 1, at + stepsMax)) {
    if (next.who !== who || next.event.kind !== 'message') return false;
    const { role, text } = next.event.message;
    if (role === 'response' && text === message.text) return true;
  }
  return false;
}

function messageHitIn(event: ProgramEvent | undefined): Message | undefined {
  if (event?.kind !== 'program-fault' || event.fault.effect.kind !== 'connection') return undefined;
  return 'message' in event.site ? event.site.message : undefined;
}

const textLengthMax = 200;

/**
 * Formats a step with its source location. Calls and log lines get none, because they are easy to find in the
 * code.
 */
function textOf(step: Step): string {
  const place = step.event.kind === 'call' || step.event.kind === 'log' ? null : placeOf(step);
  return place ? `${sentenceOf(step)} (${place})` : sentenceOf(step);
}

export function sentenceOf({ event }: Step): string {
  const line = stripVTControlCharacters(formatProgramEvent(event))
    .replaceAll(/[\s\p{Cc}]+/gu, ' ')
    .trim();
  return line.length > textLengthMax ? `${line.slice(0, textLengthMax)}…` : line;
}

export function placeOf({ location = null }: Step): string | null {
  return typeof location === 'function' ? location() : location;
}

export function mostRelevant(
  steps: readonly Step[],
): readonly { readonly step: Step; readonly at: number }[] {
  const anchors = [...steps.entries()]
    .filter(([, { event }]) => remoteness[roleOf(event)] === 0)
    .slice(-stepsMax);
  const ranked = steps.map((step, at) => {
    const distance = Math.min(
      steps.length - at,
      ...anchors.map(([anchor]) => Math.abs(anchor - at)),
    );
    return { step, at, rank: distance * remotenessOf(step) };
  });
  const count = steps.some(connectionOf) ? stepsWithSqlMax : stepsMax;
  const nearest = ranked.sort((a, b) => a.rank - b.rank || b.at - a.at).slice(0, count);
  return nearest.sort((a, b) => a.at - b.at);
}

/** In SQL, what a transaction has read explains a race as much as what it has written. */
function remotenessOf({ event }: Step): number {
  const role = roleOf(event);
  const { connection, name = '' } = messageOf(event) ?? {};
  if (connection === undefined || role === 'fault') return remoteness[role];
  return routineSql.test(name) ? remoteness.read : remoteness.write;
}
