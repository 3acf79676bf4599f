// Builds the web UI as a single HTML file that contains its events, for `--html`. It works without a
// server.

import { deflateRawSync } from 'node:zlib';
import { readBuiltFile } from '../foundation/build.ts';
import type { TimelineEvent } from './event.ts';
import { causeEvents } from './explain/cause.ts';
import { type PageFacts, packEvents } from './packed-events.ts';
import { startOf } from './verdict.ts';

/** The maximum size of the packed events. The page around them adds about 130 kB. */
const bytesMax = 1_700_000;
/**
 * To fit the size limit, frequent events are kept only this close to the violation. Each distance is tried
 * in turn.
 */
const nearMs = [60_000, 5000, 500];

export function offlinePage(options: {
  readonly title: string;
  readonly events: readonly TimelineEvent[];
}): string {
  const { title } = options;
  const events = options.events.map(asPast);
  const cause = causeEvents(events);
  let packed = pack([...events, ...cause]);
  for (const ms of nearMs) {
    if (packed.length > bytesMax) packed = pack([...nearViolation(events, ms), ...cause]);
  }
  return pageWith({ title, canRun: false, canReply: false, packed });
}

/** Marks a live timeline as recorded, so that the page does not try to follow it into the present. */
function asPast(event: TimelineEvent): TimelineEvent {
  return event.kind === 'opening' && event.source === 'live'
    ? { ...event, source: 'recorded' }
    : event;
}

function pack(events: readonly TimelineEvent[]): string {
  return deflateRawSync(packEvents(events), { level: 6 }).toString('base64');
}

function isFrequent(event: TimelineEvent): boolean {
  if (event.kind === 'step') return !event.isRelevant;
  return ['message', 'entry', 'applied', 'operation', 'replica', 'log'].includes(event.kind);
}

/** Leaves out frequent events that are far from the operations of the violation, and says so. */
function nearViolation(events: readonly TimelineEvent[], ms: number): readonly TimelineEvent[] {
  const verdict = events.findLast((event) => event.kind === 'verdict');
  const isViolation = verdict?.verdict === 'invalid';
  // Without a violation, the end is kept.
  const times = isViolation
    ? [verdict.t, ...verdict.witness.flatMap((each) => [startOf(each), each.t])]
    : [events.at(-1)?.t ?? 0];
  // The relevant steps are always kept, so they need the transactions around them.
  const relevant = events.flatMap((each) =>
    each.kind === 'step' && each.isRelevant ? [each.t] : [],
  );
  const anchors = [...times, ...relevant];
  const kept = events.filter((event) =>
    event.kind === 'sql-transaction'
      ? anchors.some((t) => event.t - ms <= t && t <= event.t + event.ms + ms)
      : !isFrequent(event) || times.some((t) => Math.abs(event.t - t) <= ms),
  );
  const left = (events.length - kept.length).toLocaleString('en');
  const where = isViolation ? 'far from the violation' : 'before the end';
  const text = `This report leaves out ${left} operations, messages and log lines ${where}`;
  const note: TimelineEvent = { t: events[0]?.t ?? 0, kind: 'note', node: null, text };
  return [...kept.slice(0, 1), note, ...kept.slice(1)];
}

const placeholder = '{"facts":null}';

/** Returns the built page (.build/page.ts), with its initial data filled in. */
export function pageWith(facts: PageFacts): string {
  const page = readBuiltFile('viewer.html');
  // Escape `<`, which could close the HTML element that contains the JSON.
  const json = JSON.stringify(facts).replaceAll('<', '\\u003c');
  return page.replace(placeholder, () => json);
}
