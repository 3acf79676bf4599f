// Three views of the steps of a run: the counterexample, which fits on a screen; the trace, whose hash shows
// whether two runs were the same; and the events for the page.

import type { TimelineEvent } from '../../database/timeline/event.ts';
import { handshake, type Message } from '../network/protocols/message.ts';
import { formatProgramEvent } from './format-step.ts';
import { type ProgramEvent, roleOf, type Step } from './steps.ts';

const stepsMax = 18;
/** Finding the lines of more steps would make a long run slow to open. */
const locatedMax = 2000;
const marks = { fault: '!', failure: '✖', write: ' ', read: ' ', log: ' ' };
/** A read must be nearer to a fault than a write to be shown. */
const remoteness = { fault: 0, failure: 0, write: 1, log: 2, read: 3 };

/** The steps near faults and near the end. */
export function counterexampleOf(steps: readonly Step[]): readonly string[] {
  const shown = mostRelevant(steps.filter((_, at) => !isImplied(steps, at)));
  const width = Math.max(...shown.map(({ step }) => step.who.length));
  return shown.flatMap(({ step, at }, position) => {
    const skipped = at - (shown[position - 1]?.at ?? -1) - 1;
    const { t, event, who } = step;
    const seconds = (t / 1000).toFixed(3).padStart(7);
    const line = `${seconds} s ${marks[roleOf(event)]} ${who.padEnd(width)}  ${textOf(step)}`;
    return skipped === 0 ? [line] : [`${' '.repeat(12)}… ${skipped} more`, line];
  });
}

/** Without logs and locations, which differ between versions of Node.js and between machines. */
export function traceOf(steps: readonly Step[]): string {
  const lines = steps
    .filter(({ event }) => event.kind !== 'log')
    .map(({ t, who, event }) => `${t} ms ${who} ${formatProgramEvent(event, 'trace')}`);
  return lines.join('\n');
}

/** For the page, which shows them beside the cluster. */
export function passagesOf(
  steps: readonly Step[],
  title: string,
  startMs: number,
): readonly TimelineEvent[] {
  const opening = { kind: 'title', of: 'scenario', text: title, about: '' } as const;
  return [
    { t: startMs, kind: 'passage', passage: opening },
    ...steps.map((step, at): TimelineEvent => {
      const verb = roleOf(step.event);
      const isLocated = verb === 'fault' || at >= steps.length - locatedMax;
      const text =
        `${marks[verb]} ${step.who} ${textOf(isLocated ? step : { ...step, location: null })}`.trim();
      // Steps of the same millisecond can be visited one by one.
      const t = startMs + step.t + (at + 1) / (steps.length + 1);
      return { t, kind: 'passage', passage: { kind: 'step', verb, text, why: '' } };
    }),
  ];
}

/** A request needs no line of its own if its fault or its response names it. Neither does a handshake. */
function isImplied(steps: readonly Step[], at: number): boolean {
  const { who, event, location } = steps[at] as Step;
  if (event.kind === 'waiting') return !location;
  if (event.kind === 'late-message') return event.message.name === handshake;
  if (event.kind !== 'message') return false;
  const { message } = event;
  if (message.name === handshake || messageHitIn(steps[at - 1]?.event) === message) return true;
  if (message.role !== 'request') return false;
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

function textOf({ event, location }: Step): string {
  const line = formatProgramEvent(event)
    .replaceAll(/[\s\p{Cc}]+/gu, ' ')
    .trim();
  const short = line.length > textLengthMax ? `${line.slice(0, textLengthMax)}…` : line;
  const place = typeof location === 'function' ? location() : location;
  return place ? `${short} (${place})` : short;
}

function mostRelevant(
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
    return { step, at, rank: distance * remoteness[roleOf(step.event)] };
  });
  const nearest = ranked.sort((a, b) => a.rank - b.rank || b.at - a.at).slice(0, stepsMax);
  return nearest.sort((a, b) => a.at - b.at);
}
