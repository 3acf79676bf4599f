// The result of a check as an event of a run's timeline.

import { appendFileSync } from 'node:fs';
import { shortened } from '../../../foundation/phrases.ts';
import {
  type Clue,
  formatEvents,
  type VerdictEvent,
  type WitnessOperation,
} from '../../../timeline/event.ts';
import { lastOf, verdictEvent } from '../../../timeline/verdict.ts';
import { evidenceLines } from '../../../verification/checkers/evidence.ts';
import type { Operation } from '../../../verification/checkers/history/history.ts';
import { isList, isMap, type Json } from '../../../verification/checkers/history/json.ts';
import { summarizeRead } from '../../../verification/checkers/report.ts';
import type { HistoryResult } from '../../../verification/checkers/result.ts';
import {
  operationEventOf,
  type TimelineInput,
  timedOperations,
  timelineFile,
} from './run-timeline.ts';
import type { Run } from './runs.ts';

export const valueLengthMax = 200;

/** Appends the verdict to the run's timeline. `endMs` is when the run ended, relative to that timeline. */
export function saveVerdict(
  run: Run,
  { text, endMs }: { readonly text: TimelineInput['text']; readonly endMs: number },
  result: HistoryResult,
): void {
  const operations = result.witness === undefined ? [] : timedOperations({ ...run, text }, true);
  appendFileSync(timelineFile(run), formatEvents([verdictOf(result, operations, endMs)]));
}

export function witnessIn(
  operations: readonly Operation[],
  result: HistoryResult,
): readonly Operation[] {
  const ids = new Set(result.witness?.map(({ id }) => id));
  return operations.filter(({ id }) => ids.has(id));
}

/** Creates the verdict event. `operations` supply the real times, which the checkers replace with ranks. */
export function verdictOf(
  result: HistoryResult,
  operations: readonly Operation[],
  endMs: number,
  clues: readonly Clue[] = [],
): VerdictEvent {
  const { verdict, why = '', story = [], anomalies = [], evidence } = result;
  const proof = witnessIn(operations, result);
  const witness = proof.map((operation) => witnessOf(operation, proof));
  return verdictEvent(lastOf(witness)?.t ?? endMs, {
    verdict,
    why,
    story: [...story, ...anomalies.slice(1).map((each) => `also: ${each.why}`)],
    evidence: evidenceLines(evidence),
    witness,
    clues,
  });
}

export function witnessOf(operation: Operation, all: readonly Operation[]): WitnessOperation {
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

/** Returns the value that the operation writes, or null if it writes none or several. */
export function writtenBy({ f, input }: Operation): Json {
  if (f === 'cas') return isList(input) ? (input[1] ?? null) : null;
  if (f === 'send') return isMap(input) ? (input.msg ?? null) : null;
  return ['write', 'append', 'add', 'broadcast'].includes(f) ? input : null;
}
