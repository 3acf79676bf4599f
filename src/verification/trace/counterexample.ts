// Three views of the steps of a run: the counterexample, which fits on a screen; the full trace; and the
// trace whose hash shows whether two runs were the same.

import { stripVTControlCharacters } from 'node:util';
import { handshake, type Message } from '../protocols/message.ts';
import { withoutMiddle } from '../protocols/sql.ts';
import { shownConnection } from './format-network.ts';
import { formatProgramEvent } from './format-step.ts';
import { mostRelevant } from './relevant-steps.ts';
import { connectionOf, messageOf, type ProgramEvent, roleOf, type Step } from './steps.ts';

/** How many steps after a request are searched for its response. */
const lookAhead = 18;
const marks = { fault: '!', failure: '✖', write: ' ', read: ' ', log: ' ' };

/** Formats the steps that matter most: those near faults and near the end. */
export function formatCounterexample(all: readonly Step[]): readonly string[] {
  const unused = endsOfUnusedConnections(all);
  const steps = all.filter((step, at) => unused.has(step) || !isImplied(all, at));
  const shown = mostRelevant(steps);
  const lines = formatLines(
    shown.map(({ step }) => step),
    textOf,
  );
  return shown.flatMap(({ skipped, areRepeats }, at) => {
    const gap = `${' '.repeat(12)}… ${skipped} more${areRepeats ? ' like those above' : ''}`;
    return [...(skipped === 0 ? [] : [gap]), lines[at] as string];
  });
}

/**
 * Returns the last step of each connection that was opened after a fault and never got past its handshake.
 * Handshakes are otherwise left out, but a client that is stuck in one would seem not to have reconnected.
 */
function endsOfUnusedConnections(steps: readonly Step[]): ReadonlySet<Step> {
  const firstFault = steps.findIndex(({ event }) => roleOf(event) === 'fault');
  /** Null for a connection that is used, or older than the first fault. */
  const ends = new Map<string, Step | null>();
  for (const [at, step] of steps.entries()) {
    const message = messageOf(step.event);
    const connection = message && shownConnection(message);
    if (!message || !connection || ends.get(connection) === null) continue;
    const isUnused = firstFault >= 0 && at > firstFault && message.name === handshake;
    ends.set(connection, isUnused ? step : null);
  }
  return new Set([...ends.values()].filter((step) => step !== null));
}

/** Formats all steps for a reader, without shortening them to a screen line. */
export function formatFullTrace(steps: readonly Step[]): string {
  const withPlace = (step: Step): string => {
    const place = placeOf(step);
    return place ? `${wholeSentenceOf(step)} (${place})` : wholeSentenceOf(step);
  };
  return formatLines(steps, withPlace).join('\n');
}

function formatLines(steps: readonly Step[], format: (step: Step) => string): readonly string[] {
  const width = steps.reduce((widest, step) => Math.max(widest, subjectOf(step).length), 0);
  return steps.map((step) => {
    const seconds = (step.t / 1000).toFixed(3).padStart(7);
    return `${seconds} s ${marks[roleOf(step.event)]} ${subjectOf(step).padEnd(width)}  ${format(step)}`;
  });
}

/** Names the connection too, if the program that has opened it acts on it. */
function subjectOf({ who, event }: Step): string {
  const message = messageOf(event);
  const connection = message && shownConnection(message);
  return connection?.startsWith(`${who}#`) ? connection : who;
}

/**
 * Formats all steps, without logs and locations, which differ between machines and Node.js versions. The
 * reset of a clock follows from the other steps, and the hashes in replay files do not include it.
 */
export function formatTrace(steps: readonly Step[]): string {
  const lines = steps
    .filter(({ event }) => event.kind !== 'log' && event.kind !== 'clock-reset')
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
      .slice(at + 1, at + 2 * lookAhead)
      .some((next) => connectionOf(next) === message.connection);
  for (const next of steps.slice(at + 1, at + lookAhead)) {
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

export function sentenceOf(step: Step): string {
  const line = wholeSentenceOf(step);
  // A statement is already as short as it can be. Other lines keep their end, which has the outcome.
  return messageOf(step.event)?.sql === undefined ? withoutMiddle(line, textLengthMax) : line;
}

function wholeSentenceOf({ event }: Step): string {
  return stripVTControlCharacters(formatProgramEvent(event))
    .replaceAll(/[\s\p{Cc}]+/gu, ' ')
    .trim();
}

export function placeOf({ location = null }: Step): string | null {
  return typeof location === 'function' ? location() : location;
}
