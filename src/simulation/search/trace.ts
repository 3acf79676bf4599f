// The story of a simulated run of a user's program: its steps, of which those near faults and near the
// end are told, so that it fits on a screen.

import type { TimelineEvent } from '../../database/timeline/event.ts';

export interface Step {
  /** Milliseconds since the program began. */
  readonly t: number;
  /** A program or a node; empty for the network. */
  readonly who: string;
  readonly text: string;
  readonly role: 'fault' | 'write' | 'read' | 'log' | 'failure';
  /** In the source of the program. */
  readonly place?: string | null;
}

const stepsMax = 18;
const marks = { fault: '!', failure: '✖', write: ' ', read: ' ', log: ' ' };
/** A read must be nearer to a fault than a write to be told. */
const remoteness = { fault: 0, failure: 0, write: 1, log: 2, read: 3 };

export function storyOf(steps: readonly Step[]): readonly string[] {
  const told = toldOf(steps);
  const width = Math.max(...told.map(({ step }) => step.who.length));
  return told.flatMap(({ step, at }, position) => {
    const skipped = at - (told[position - 1]?.at ?? -1) - 1;
    const { t, role, who } = step;
    const seconds = (t / 1000).toFixed(3).padStart(7);
    const line = `${seconds} s ${marks[role]} ${who.padEnd(width)}  ${textOf(step)}`;
    return skipped === 0 ? [line] : [`${' '.repeat(12)}… ${skipped} more`, line];
  });
}

/** Without logs and places, which differ between versions of Node.js and between machines. */
export function traceOf(steps: readonly Step[]): string {
  const lines = steps
    .filter(({ role }) => role !== 'log')
    .map(({ t, who, text, role }) => `${t} ms ${who} ${role === 'failure' ? 'fails' : text}`);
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
      const text = `${marks[step.role]} ${step.who} ${textOf(step)}`.trim();
      // Steps of the same millisecond can be visited one by one.
      const t = startMs + step.t + (at + 1) / (steps.length + 1);
      return { t, kind: 'passage', passage: { kind: 'step', verb: step.role, text, why: '' } };
    }),
  ];
}

const textLengthMax = 200;

function textOf({ text, place }: Step): string {
  const line = text.replaceAll(/[\s\p{Cc}]+/gu, ' ').trim();
  const short = line.length > textLengthMax ? `${line.slice(0, textLengthMax)}…` : line;
  return place ? `${short} (${place})` : short;
}

function toldOf(steps: readonly Step[]): readonly { readonly step: Step; readonly at: number }[] {
  const anchors = [...steps.entries()]
    .filter(([, { role }]) => remoteness[role] === 0)
    .slice(-stepsMax);
  const ranked = steps.map((step, at) => {
    const distance = Math.min(
      steps.length - at,
      ...anchors.map(([anchor]) => Math.abs(anchor - at)),
    );
    return { step, at, rank: distance * remoteness[step.role] };
  });
  const nearest = ranked.sort((a, b) => a.rank - b.rank || b.at - a.at).slice(0, stepsMax);
  return nearest.sort((a, b) => a.at - b.at);
}
