// A recorded run as a timeline: the operations of its clients, and what happened to the cluster meanwhile
// (record-timeline.ts).

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { Tail, wholeLine } from '../../../cluster/processes/tail.ts';
import { ClusterEvents } from '../../../cluster/status/cluster-events.ts';
import { pause } from '../../../cluster/wait-until.ts';
import type { OperationEvent } from '../../../database/events/node-events.ts';
import { percentile } from '../../../database/events/operations.ts';
import { jsonObjectIn, readTextIfAny } from '../../../foundation/atomic-files.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { shortened } from '../../../foundation/phrases.ts';
import { wallMs } from '../../../foundation/real-time.ts';
import { parseEvents, type TimelineEvent } from '../../../timeline/event.ts';
import {
  type HistoryText,
  type Malformed,
  type Operation,
  wholeText,
} from '../../../verification/checkers/history/history.ts';
import { readHistory } from '../../../verification/checkers/history/read-history.ts';
import { showOperation } from '../../../verification/checkers/report.ts';
import { summarizeOperation } from './operation-summary.ts';
import { type Run, readSummary } from './runs.ts';

/** Returns the path of a run's timeline, whose times match those of the history. */
export function timelineFile({ directory }: Pick<Run, 'directory'>): string {
  return join(directory, 'timeline.jsonl');
}

const followMs = 200;
/**
 * A run whose files have not changed for this long is considered dead. The final check of a test takes less
 * time.
 */
const silentMsMax = 120_000;

/**
 * Is the run still in progress? True if it has no summary yet and its files have changed recently. A missing
 * summary alone is not enough, because a run that a power failure ended has none either.
 */
export function isRunning(run: Run): boolean {
  const changes = [run.directory, timelineFile(run)].map(
    (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0,
  );
  return readSummary(run) === null && wallMs() - Math.max(...changes) < silentMsMax;
}

/** The timeline of a test while it runs. Ends with the test, or when `signal` aborts. */
export async function* followRun(
  run: Run,
  signal: AbortSignal,
): AsyncIterable<readonly TimelineEvent[]> {
  const file = new Tail({ name: '', path: timelineFile(run) });
  for (let isOver = false; !isOver && !signal.aborted; await pause(followMs)) {
    isOver = !isRunning(run);
    yield [...file.newLines()].flatMap((line) => parseEvents(wholeLine(line)));
  }
}

export interface RecordedTimeline {
  readonly events: readonly TimelineEvent[];
  /** The operations of the history. For a recorded run, their times are in microseconds. */
  readonly operations: readonly Operation[];
}

export interface TimelineInput {
  readonly name: string;
  readonly text: HistoryText;
  /** The directory of the run, or null if the history comes from elsewhere. */
  readonly directory: string | null;
  /** Set for a run that has a timeline but no history. */
  readonly isCutOff?: true;
}

const partitionsDefault = 64;

export function recordedTimeline(input: TimelineInput): RecordedTimeline {
  const { name, directory, isCutOff } = input;
  const text = wholeText(input.text);
  const recorded = directory === null ? null : readTextIfAny(timelineFile({ directory }));
  const found = recorded === null ? clusterEventsIn(text) : parseEvents(recorded);
  // Only dsys writes such lines about its cluster into a history.
  const isOwn = directory !== null || found.length > 0;
  const operations = isCutOff ? [] : withNodes(timedOperations({ name, text }, isOwn), found);
  // Drop the timeline's operations, because the history has them in more detail.
  const cluster = isCutOff ? found : found.filter(({ kind }) => kind !== 'operation');
  const opening = cluster.find((event) => event.kind === 'opening');
  const events = [...cluster, ...operations.map(operationEventOf)]
    .filter((event) => event !== opening)
    // For a user's servers (0 partitions), move the initial status to time 0. It is recorded only just after
    // the first operations.
    .map((event) =>
      'isInitial' in event && opening?.partitions === 0 ? { ...event, t: 0 } : event,
    )
    .sort((a, b) => a.t - b.t);
  const isUntimed = !isOwn && operations.length > 0 && operations.every(isRanked);
  const start: TimelineEvent = {
    t: Math.min(0, events[0]?.t ?? 0),
    kind: 'opening',
    source: opening?.source === 'simulated' ? 'simulated' : 'recorded',
    cluster: name,
    epochMs: opening?.epochMs ?? null,
    partitions: opening?.partitions ?? (cluster.length === 0 ? 0 : partitionsDefault),
    consensus: opening?.consensus ?? 'raft',
    ...(isUntimed && { isUntimed }),
  };
  return { events: isUntimed ? [start, ...events] : withRates([start, ...events]), operations };
}

function isRanked({ call, return: end, times }: Operation): boolean {
  return times[0] === call && times[1] === end;
}

/**
 * Reads the operations with their times. `isOwn` means that dsys wrote the history, so its times are
 * microseconds.
 */
export function timedOperations(
  { name, text }: Pick<TimelineInput, 'name' | 'text'>,
  isOwn: boolean,
): readonly Operation[] {
  const history = readHistory(text);
  if (history.kind === 'malformed') throw invalidHistory(name, history);
  if (history.kind !== 'operations') return [];
  const hasOwnTimes = isOwn && history.format !== 'dsys';
  return hasOwnTimes ? withTimes(history.operations, wholeText(text)) : history.operations;
}

/**
 * Replaces line numbers with timestamps. For a history of events the checkers only count lines, but dsys
 * writes a time on each.
 */
function withTimes(operations: readonly Operation[], text: string): readonly Operation[] {
  const times = text.split('\n').map((line) => Number(jsonObjectIn(line)?.time));
  return operations.map((operation) => {
    const [call, end] = operation.times;
    return {
      ...operation,
      times: [times[call] ?? call, end === null ? null : (times[end] ?? end)],
    };
  });
}

/** Fills in the node of each operation from a test's messages, because older histories do not name nodes. */
function withNodes(
  operations: readonly Operation[],
  events: readonly TimelineEvent[],
): readonly Operation[] {
  if (operations.some(({ node }) => node !== undefined)) return operations;
  const nodes = new Map<string, string>();
  for (const event of events) if (event.kind === 'message') nodes.set(event.from, event.node);
  return operations.map((operation) => {
    const node = nodes.get(`c${operation.client}`);
    return node === undefined ? operation : { ...operation, node };
  });
}

const textLengthMax = 200;
/** Longer than any key of the store. */
const keyLengthMax = 2000;

/** Converts an operation, timed in microseconds, to an event. One without a result is shown as an instant. */
export function operationEventOf(operation: Operation): OperationEvent & { readonly text: string } {
  const { client, f, request = f, key, node = null, outcome, times } = operation;
  const [call, end] = times;
  // Omit the input of a successful transaction, because its result repeats the steps.
  const shown = f === 'txn' && outcome === 'ok' ? { ...operation, input: null } : operation;
  const text = shortened(showOperation(shown), textLengthMax);
  const summary = summarizeOperation(operation);
  return {
    t: (end ?? call) / 1000,
    kind: 'operation',
    node: node && shortened(node, textLengthMax),
    client: shortened(`client ${client ?? '?'}`, textLengthMax),
    what: shortened(request, textLengthMax),
    keys: key === null ? [] : [shortened(key, keyLengthMax)],
    level: null,
    ms: end === null ? 0 : (end - call) / 1000,
    outcome: outcome === 'fail' ? 'failed' : outcome,
    why: operation.error === undefined ? null : shortened(operation.error, textLengthMax),
    index: null,
    ...(summary === null ? { text } : { text: shortened(summary, textLengthMax), fullText: text }),
  };
}

/** The lines of the history that are about the cluster. */
function clusterEventsIn(text: string): readonly TimelineEvent[] {
  const lines = text.split('\n').filter((line) => line.includes('"nemesis"'));
  const translator = new ClusterEvents({ epochMs: 0, nodes: [] });
  return lines.flatMap((line) => {
    const parsed = jsonObjectIn(line);
    if (!isNemesisLine(parsed)) return [];
    const { time, f: kind, value } = parsed;
    const { node, ...detail } = value;
    if (node !== null && !translator.nodes.includes(node))
      translator.nodes = [...translator.nodes, node];
    return translator.translate({ at: new Date(time / 1000).toISOString(), kind, node, detail });
  });
}

interface NemesisLine {
  readonly time: number;
  readonly f: string;
  readonly value: { readonly node: string | null; readonly [name: string]: unknown };
}

/** Is this a nemesis line in dsys's own format? Histories from other tools use other formats. */
function isNemesisLine(line: unknown): line is NemesisLine {
  const { process, time, f, value } = (line ?? {}) as Partial<Record<string, unknown>>;
  if (process !== 'nemesis' || typeof time !== 'number' || typeof f !== 'string') return false;
  return typeof value === 'object' && value !== null && 'node' in value;
}

export function invalidHistory(name: string, { line, expected, found }: Malformed): DsysError {
  return new DsysError({
    code: 'invalid-argument',
    message: `${name}, line ${line}: expected ${expected}, found ${found}`,
    hint: 'fix the file, or select the model with --model',
    details: { line, expected, found },
  });
}

const ratePeriodMs = 200;

/** Adds the throughput and latency of all clients together. */
function withRates(events: readonly TimelineEvent[]): readonly TimelineEvent[] {
  const all: TimelineEvent[] = [];
  let period: OperationEvent[] = [];
  let until = (events[0]?.t ?? 0) + ratePeriodMs;
  const close = (): void => {
    if (period.length > 0) all.push(rateOf(period, until));
    period = [];
  };
  for (const event of events) {
    if (event.t >= until) {
      close();
      until = event.t - (event.t % ratePeriodMs) + ratePeriodMs;
    }
    if (event.kind === 'operation') period.push(event);
    all.push(event);
  }
  close();
  return all;
}

function rateOf(operations: readonly OperationEvent[], t: number): TimelineEvent {
  const done = operations.filter(({ outcome }) => outcome === 'ok');
  const tookMs = done.map(({ ms }) => ms).sort((a, b) => a - b);
  return {
    t,
    kind: 'rate',
    node: null,
    ms: ratePeriodMs,
    done: done.length,
    failed: operations.length - done.length,
    p50: percentile(tookMs, 0.5),
    p99: percentile(tookMs, 0.99),
  };
}
