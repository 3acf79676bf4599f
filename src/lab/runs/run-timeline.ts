// A recorded run as a timeline: the operations of its clients, and what happened to the cluster meanwhile
// (record-timeline.ts).

import { statSync } from 'node:fs';
import { join } from 'node:path';
import {
  type OperationEvent,
  parseEvents,
  type TimelineEvent,
  type ViolationEvent,
} from '../../database/timeline/event.ts';
import { percentile } from '../../database/timeline/operations.ts';
import { jsonObjectIn, readTextIfAny } from '../../foundation/atomic-files.ts';
import { DsysError } from '../../foundation/errors.ts';
import { wallMs } from '../../foundation/real-time.ts';
import {
  type HistoryText,
  type Malformed,
  type Operation,
  wholeText,
} from '../../verification/checkers/history/history.ts';
import { type Json, show } from '../../verification/checkers/history/json.ts';
import { readHistory } from '../../verification/checkers/history/read-history.ts';
import type { CheckerResult } from '../../verification/checkers/result.ts';
import { Tail } from '../cluster/processes/logs.ts';
import { ClusterEvents } from '../cluster/status/timelines.ts';
import { pause } from '../cluster/wait-until.ts';
import { type Run, readSummary } from './runs.ts';

/** In the directory of a run. Its times are those of the history. */
export function timelineFile({ directory }: Pick<Run, 'directory'>): string {
  return join(directory, 'timeline.jsonl');
}

const followMs = 200;
/** Longer than the check at the end of a test may take. */
const silentMsMax = 120_000;

/** A run without a summary may also be left from before a power failure. */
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
    yield [...file.newLines()].flatMap(({ line }) => parseEvents(line));
  }
}

/** With the violation that this check has found. That of the run itself may be for another model. */
export function checkedTimeline(
  history: Parameters<typeof recordedTimeline>[0],
  result: CheckerResult,
): readonly TimelineEvent[] {
  const timeline = recordedTimeline(history);
  const events = timeline.events.filter(({ kind }) => kind !== 'violation');
  const violations = result.verdict === 'invalid' ? [violationOf(result, timeline)] : [];
  return [...events, ...violations].sort((a, b) => a.t - b.t);
}

/** At the end of the last operation that proves it. */
export function violationOf(
  { why: text = 'the history is invalid', witness = [] }: CheckerResult,
  { events, positionsOf }: RecordedTimeline,
): ViolationEvent {
  const operations = positionsOf(witness);
  const last = events.filter(({ kind }) => kind === 'operation')[Math.max(...operations)];
  return { t: (last ?? events.at(-1))?.t ?? 0, kind: 'violation', text, operations };
}

interface RecordedTimeline {
  readonly events: readonly TimelineEvent[];
  /** Those of a run have their times in microseconds. */
  readonly operations: readonly Operation[];
  /** The positions of these operations among the operation events. */
  positionsOf(operations: readonly Operation[]): readonly number[];
}

const partitionsDefault = 64;

/** `directory`: of the run; null: the history comes from elsewhere. */
export function recordedTimeline(options: {
  readonly name: string;
  readonly text: HistoryText;
  readonly directory: string | null;
}): RecordedTimeline {
  const { name, directory } = options;
  const text = wholeText(options.text);
  const history = readHistory(text);
  if (history.kind === 'malformed') throw invalidHistory(name, history);
  const read = history.kind === 'operations' ? history.operations : [];
  const isRanked = directory !== null && history.kind === 'operations' && history.format !== 'dsys';
  const operations = isRanked ? withTimes(read, text) : read;
  const recorded = directory === null ? null : readTextIfAny(timelineFile({ directory }));
  const found = recorded === null ? clusterEventsIn(text) : parseEvents(recorded);
  // The history has them, too, and in more detail.
  const cluster = found.filter(({ kind }) => kind !== 'operation');
  const opening = cluster.find((event) => event.kind === 'opening');
  const done = operations.map((operation) => ({ operation, event: eventOf(operation) }));
  done.sort((a, b) => a.event.t - b.event.t);
  const events = [...cluster, ...done.map(({ event }) => event)]
    .filter((event) => event !== opening)
    .sort((a, b) => a.t - b.t);
  const start: TimelineEvent = {
    t: Math.min(0, events[0]?.t ?? 0),
    kind: 'opening',
    source: 'recorded',
    cluster: name,
    epochMs: opening?.epochMs ?? null,
    partitions: opening?.partitions ?? partitionsDefault,
    consensus: opening?.consensus ?? 'raft',
  };
  const positions = new Map(done.map(({ operation }, position) => [operation.id, position]));
  return {
    events: withRates([start, ...events]),
    operations,
    positionsOf: (wanted) => wanted.flatMap(({ id }) => positions.get(id) ?? []),
  };
}

/** In a history of events, the checkers only count the lines. Those that dsys writes have a time. */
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

/** Times are in microseconds. An operation without a result is shown for a moment. */
function eventOf(operation: Operation): OperationEvent {
  const { client, f, key, input, output, outcome, times } = operation;
  const [call, end] = times;
  return {
    t: (end ?? call) / 1000,
    kind: 'operation',
    node: null,
    client: `client ${client ?? '?'}`,
    what: f,
    keys: key === null ? [] : [key],
    level: null,
    ms: end === null ? 0 : (end - call) / 1000,
    outcome: outcome === 'fail' ? 'failed' : outcome,
    why: null,
    index: null,
    value: valueWords(input ?? output),
  };
}

function valueWords(value: Json): string | null {
  if (value === null) return null;
  return typeof value === 'string' ? value : show(value);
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

/** Histories of other programs have other lines about their clusters. */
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
