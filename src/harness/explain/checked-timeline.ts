// The timeline of a recorded run or a history file, together with the verdict on it.

import { shortened } from '../../foundation/phrases.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import type { Clue, TimelineEvent, WitnessOperation } from '../../timeline/event.ts';
import { operationsOf, withVerdict } from '../../timeline/verdict.ts';
import { checkText } from '../../verification/checkers/check.ts';
import type { Operation } from '../../verification/checkers/history/history.ts';
import { isList } from '../../verification/checkers/history/json.ts';
import { type HistoryResult, withFindings } from '../../verification/checkers/result.ts';
import { explainFailedTest } from '../maelstrom/explain/explain.ts';
import type { FoundHistory } from '../runs/stored/history-file.ts';
import {
  invalidHistory,
  type RecordedTimeline,
  recordedTimeline,
  type TimelineInput,
} from '../runs/stored/run-timeline.ts';
import { valueLengthMax, verdictOf, witnessIn, witnessOf } from '../runs/stored/verdicts.ts';
import { amountClues } from './clues/amounts.ts';
import { duplicateClues, lossClues } from './clues/elements.ts';

/** The time limit for a check made to open a page, which is shorter than that of `dsys check`. */
const checkMsMax = 10_000;
const checkBytesMax = 400_000_000;

/** Returns the timeline with the run's stored verdict. If there is none, the history is checked now. */
export function checkedTimeline(history: FoundHistory): RecordedTimeline {
  const timeline = recordedTimeline(history);
  if (timeline.events.some(({ kind }) => kind === 'verdict')) return timeline;
  if (history.isCutOff) {
    const why = 'the run has no history: it was cut off, or is still running';
    return { ...timeline, events: withVerdict(timeline.events, { verdict: 'unknown', why }) };
  }
  return { ...timeline, events: replaceVerdict(timeline, check(history)) };
}

/** The events for the page of a recorded run. */
export function explainedTimeline(history: FoundHistory): readonly TimelineEvent[] {
  return withExplanation(history, checkedTimeline(history));
}

/** Returns the timeline with the verdict of this check, because the run's own may be for another model. */
export function timelineWithResult(
  history: TimelineInput,
  result: HistoryResult,
): readonly TimelineEvent[] {
  const timeline = recordedTimeline(history);
  return withExplanation(history, { ...timeline, events: replaceVerdict(timeline, result) });
}

/**
 * Adds the explanation of a failed test to the verdict. It needs the run's files, which the page cannot
 * read.
 */
function withExplanation(
  { directory, isCutOff }: TimelineInput,
  timeline: RecordedTimeline,
): readonly TimelineEvent[] {
  // Do not explain a run that was aborted. Its unanswered requests would make the nodes look stuck.
  const found = directory === null || isCutOff ? null : explainFailedTest({ directory }, timeline);
  if (found === null) return timeline.events;
  // The first sentence is the verdict, which the page shows by itself.
  const explanation = { sentences: found.sentences.slice(1), times: found.steps.map(({ t }) => t) };
  return timeline.events.map((event) =>
    event.kind === 'verdict' ? { ...event, explanation } : event,
  );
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
  // Derive clues from the history's reads only if no messages were recorded. Messages show better what
  // happened to a write.
  const clues = events.some(({ kind }) => kind === 'message') ? [] : cluesOf(result, operations);
  const verdict = verdictOf(result, operations, others.at(-1)?.t ?? 0, clues);
  const told = operationsOf(verdict);
  return [...others.map((event) => withTextOf(told, event)), verdict].sort((a, b) => a.t - b.t);
}

/** Gives an operation of the violation the same text in the diagram as in the explanation. */
function withTextOf(told: readonly WitnessOperation[], event: TimelineEvent): TimelineEvent {
  if (event.kind !== 'operation') return event;
  const { text } = told.find(({ t, client }) => t === event.t && client === event.client) ?? {};
  if (text === undefined || text === event.text) return event;
  return { ...event, text, fullText: event.fullText ?? event.text ?? text };
}

function cluesOf(result: HistoryResult, operations: readonly Operation[]): readonly Clue[] {
  const { model, anomalies: [anomaly] = [] } = result;
  const witness = witnessIn(operations, result);
  const isAboutElements = /set|append/.test(model) || witness.every(({ f }) => f === 'txn');
  const elementClues = anomaly?.name.startsWith('duplicate-') ? duplicateClues : lossClues;
  const find = /counter|bank/.test(model) ? amountClues : isAboutElements ? elementClues : null;
  return (find?.(witness, operations) ?? []).map(({ operation, text, ...clue }) => ({
    ...witnessOf(operation, []),
    ...clue,
    // A clue is about one step of a transaction, but the verdict may name another.
    ...(!(witness.includes(operation) && hasSeveralSteps(operation)) && {
      text: shortened(text, valueLengthMax),
    }),
    // Omit the written value of a transaction, which has several. The clue's text names the one that matters.
    ...(clue.role === 'write' && operation.f === 'txn' && { written: '' }),
  }));
}

function hasSeveralSteps({ f, input }: Operation): boolean {
  return f === 'txn' && isList(input) && input.length > 1;
}
