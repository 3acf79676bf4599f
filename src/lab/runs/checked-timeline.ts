// The timeline of a recorded run or a history file, together with the verdict on it.

import { appendFileSync } from 'node:fs';
import {
  formatEvents,
  type TimelineEvent,
  type VerdictEvent,
  type WitnessOperation,
} from '../../database/timeline/event.ts';
import { shortened } from '../../database/timeline/program-events.ts';
import { lastOf, verdictEvent, withVerdict } from '../../database/timeline/verdict.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { checkText } from '../../verification/checkers/check.ts';
import { evidenceLines } from '../../verification/checkers/evidence.ts';
import type { Operation } from '../../verification/checkers/history/history.ts';
import { isList, isMap, type Json } from '../../verification/checkers/history/json.ts';
import { summarizeRead } from '../../verification/checkers/report.ts';
import { type HistoryResult, withFindings } from '../../verification/checkers/result.ts';
import type { FoundHistory } from './history-file.ts';
import {
  invalidHistory,
  operationEventOf,
  type RecordedTimeline,
  recordedTimeline,
  type TimelineInput,
  timedOperations,
  timelineFile,
} from './run-timeline.ts';
import type { Run } from './runs.ts';

/** Whoever opens a page does not wait as long as for `dsys check`. */
const checkMsMax = 10_000;
const checkBytesMax = 400_000_000;
const valueLengthMax = 200;

/** With the verdict that is stored with the run. Without one, the history is checked now. */
export function checkedTimeline(history: FoundHistory): RecordedTimeline {
  const timeline = recordedTimeline(history);
  if (timeline.events.some(({ kind }) => kind === 'verdict')) return timeline;
  if (history.isCutOff) {
    const why = 'the run has no history: it was cut off, or is still running';
    return { ...timeline, events: withVerdict(timeline.events, { verdict: 'unknown', why }) };
  }
  return { ...timeline, events: replaceVerdict(timeline, check(history)) };
}

/** With the verdict of this check. That of the run itself may be for another model. */
export function timelineWithResult(
  history: TimelineInput,
  result: HistoryResult,
): readonly TimelineEvent[] {
  return replaceVerdict(recordedTimeline(history), result);
}

/** `endMs`: when the run ended, on the clock of its timeline. */
export function saveVerdict(
  run: Run,
  { text, endMs }: { readonly text: TimelineInput['text']; readonly endMs: number },
  result: HistoryResult,
): void {
  const operations = result.witness === undefined ? [] : timedOperations({ ...run, text }, true);
  appendFileSync(timelineFile(run), formatEvents([verdictOf(result, operations, endMs)]));
}

function check(history: FoundHistory): HistoryResult {
  const { text, model, isolation, name } = history;
  const endMs = monotonicMs() + checkMsMax;
  const budget = { memoryBytesMax: checkBytesMax, isOver: () => monotonicMs() > endMs };
  const result = checkText(text, {
    budget,
    ...(model && { model }),
    ...(isolation && { isolation }),
  });
  if ('kind' in result) throw invalidHistory(name, result);
  return withFindings(result, history);
}

function replaceVerdict(
  { events, operations }: RecordedTimeline,
  result: HistoryResult,
): readonly TimelineEvent[] {
  const others = events.filter(({ kind }) => kind !== 'verdict');
  const verdict = verdictOf(result, operations, others.at(-1)?.t ?? 0);
  return [...others, verdict].sort((a, b) => a.t - b.t);
}

/** `operations`: with their times, which the checkers replace by ranks. */
function verdictOf(
  result: HistoryResult,
  operations: readonly Operation[],
  endMs: number,
): VerdictEvent {
  const { verdict, why = '', story = [], anomalies = [], evidence } = result;
  const ids = new Set(result.witness?.map(({ id }) => id));
  const proof = operations.filter(({ id }) => ids.has(id));
  const witness = proof.map((operation) => witnessOf(operation, proof));
  return verdictEvent(lastOf(witness)?.t ?? endMs, {
    verdict,
    why,
    story: [...story, ...anomalies.slice(1).map((each) => `also: ${each.why}`)],
    evidence: evidenceLines(evidence),
    witness,
  });
}

function witnessOf(operation: Operation, all: readonly Operation[]): WitnessOperation {
  const { line, output, outcome } = operation;
  const jsonOf = (value: Json) =>
    value === null ? null : shortened(JSON.stringify(value), valueLengthMax);
  const written = outcome === 'fail' ? null : jsonOf(writtenBy(operation));
  const event = operationEventOf(operation);
  return {
    ...event,
    text: summarizeRead(operation, all) ?? event.text,
    line,
    written,
    returned: jsonOf(output),
  };
}

/** null: nothing, or several values. */
export function writtenBy({ f, input }: Operation): Json {
  if (f === 'cas') return isList(input) ? (input[1] ?? null) : null;
  if (f === 'send') return isMap(input) ? (input.msg ?? null) : null;
  return ['write', 'append', 'add', 'broadcast'].includes(f) ? input : null;
}
