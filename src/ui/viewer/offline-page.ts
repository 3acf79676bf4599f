// The page as one file that contains its events, for `--html`. It works without a server.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { deflateRawSync } from 'node:zlib';
import type { TimelineEvent } from '../../database/timeline/event.ts';
import { packageRoot } from '../../foundation/package.ts';
import { type PageFacts, packEvents } from './packed-events.ts';

/** Of the packed events. The page around them has about 130 kB. */
const bytesMax = 1_700_000;
/** What happens so close to a violation is always kept, unless even that is too much. */
const nearMs = [60_000, 5000, 500];

export function offlinePage(options: {
  readonly title: string;
  readonly events: readonly TimelineEvent[];
}): string {
  const { title } = options;
  const events = options.events.map(asPast);
  let packed = pack(events);
  for (const ms of nearMs) {
    if (packed.length > bytesMax) packed = pack(nearViolations(events, ms));
  }
  return pageWith({ title, canRun: false, canReply: false, packed });
}

/** The page would follow a live cluster into the present. */
function asPast(event: TimelineEvent): TimelineEvent {
  return event.kind === 'opening' && event.source === 'live'
    ? { ...event, source: 'recorded' }
    : event;
}

function pack(events: readonly TimelineEvent[]): string {
  return deflateRawSync(packEvents(events), { level: 6 }).toString('base64');
}

const frequent: readonly TimelineEvent['kind'][] = [
  ...(['message', 'entry', 'applied', 'operation', 'replica'] as const),
];

/** Leaves out frequent events that are far from every violation, and says so. */
function nearViolations(events: readonly TimelineEvent[], ms: number): readonly TimelineEvent[] {
  const operations = events.filter(({ kind }) => kind === 'operation');
  const violations = events.filter((event) => event.kind === 'violation');
  const involved = new Set(
    violations.flatMap((violation) => violation.operations.map((at) => operations[at])),
  );
  const found = [...violations, ...involved].flatMap((event) => event?.t ?? []);
  // Without a violation, the end is kept.
  const times = found.length === 0 ? [events.at(-1)?.t ?? 0] : found;
  const [from, to] = [Math.min(...times) - ms, Math.max(...times) + ms];
  const kept = events.filter(
    (event) =>
      !frequent.includes(event.kind) ||
      (event.t >= from && event.t <= to) ||
      (event.kind === 'operation' && involved.has(event)),
  );
  const positions = new Map(
    kept.filter(({ kind }) => kind === 'operation').map((operation, at) => [operation, at]),
  );
  const left = (events.length - kept.length).toLocaleString('en');
  const where = found.length === 0 ? 'before the end' : 'far from the violation';
  const text = `This report leaves out ${left} operations and messages ${where}`;
  const note: TimelineEvent = { t: events[0]?.t ?? 0, kind: 'note', node: null, text };
  const moved = kept.map((event) => {
    if (event.kind !== 'violation') return event;
    const { operations: before } = event;
    const after = before.flatMap((at) => positions.get(operations[at] ?? event) ?? []);
    return { ...event, operations: after };
  });
  return [...moved.slice(0, 1), note, ...moved.slice(1)];
}

const placeholder = '{"facts":null}';

/** The page that the build has made (.build/page.ts), with the facts that it starts with. */
export function pageWith(facts: PageFacts): string {
  const page = readFileSync(join(packageRoot(), 'dist', 'viewer.html'), 'utf8');
  // `<` could end the element that contains the facts.
  const json = JSON.stringify(facts).replaceAll('<', '\\u003c');
  return page.replace(placeholder, () => json);
}
