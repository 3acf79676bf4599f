// Formats the result of a check as text and as JSON: the verdict, the reason, and the operations
// that prove it.

import { brief, evidenceLines } from './evidence.ts';
import type { Operation } from './history/history.ts';
import { canonical, isList, isMap, type Json, show } from './history/json.ts';
import { showRequest } from './linearizability/etcd-inference.ts';
import { showRegisterOperation } from './linearizability/register.ts';
import type { HistoryResult } from './result.ts';

/** The lines after the verdict. The first one gives the reason. */
export function resultLines(result: HistoryResult, detail = brief): readonly string[] {
  const { why, story = [], witness = [] } = result;
  const others = (result.anomalies ?? []).slice(1);
  const skipped = (result.skipped ?? []).filter(
    ({ isUnderstood }) => detail.verbose || !isUnderstood,
  );
  const isTold = story.length > 0 && witness.every(({ f }) => f === 'txn');
  return [
    ...(why === undefined ? [] : [why]),
    ...(isTold ? [] : operationLines(witness)),
    ...story.map((line) => `  ${line}`),
    ...others.map((each) => `also: ${each.why}`),
    ...(result.promise === undefined ? [] : [`tested: ${result.promise}`]),
    ...skipped.map(
      ({ what, count, line }) => `skipped ${what}: ${count}, the first on line ${line}`,
    ),
    ...evidenceLines(result.evidence, detail),
  ];
}

/** The most operations that are shown. Any others are only counted. */
const shownMax = 40;

function operationLines(operations: readonly Operation[]): readonly string[] {
  const digits = digitsFor(operations.flatMap(({ micros = [] }) => micros));
  const shown = operations.slice(0, shownMax).map((each) => ({
    line: `line ${each.line}`,
    who: each.client === null ? '' : `client ${each.client}${each.node ? ` at ${each.node}` : ''}`,
    what: summarizeRead(each, operations) ?? showOperation(each),
    when: interval(each, digits),
  }));
  const width = (column: 'line' | 'who' | 'what'): number =>
    Math.max(0, ...shown.map((row) => row[column].length));
  const lines = shown.map((row) =>
    [
      row.line.padEnd(width('line')),
      row.who.padEnd(width('who')),
      row.what.padEnd(width('what')),
      row.when,
    ].join('  '),
  );
  const rest = operations.length - shown.length;
  return [...lines, ...(rest > 0 ? [`… and ${rest} more`] : [])].map((line) => `  ${line}`);
}

/**
 * For example `read → 280 elements, without 3`, where 3 is what another operation of the witness has added.
 * An excerpt of a long list would not show that. null: the read is short, or returns no list.
 */
export function summarizeRead(
  { f, output }: Operation,
  witness: readonly Operation[],
): string | null {
  if (f !== 'read' || !isList(output)) return null;
  const elements = output.map(canonical);
  const added = witness.filter((each) => addingFunctions.includes(each.f));
  const times = added.map(
    ({ input }) => elements.filter((each) => each === canonical(input)).length,
  );
  if (output.length <= elementsShownMax && times.every((count) => count === 1)) return null;
  const facts = added.map(({ input }, at) => {
    const count = times[at] ?? 0;
    const element = show(input);
    return count < 2
      ? `${count === 0 ? 'without' : 'with'} ${element}`
      : `with ${element} ${count === 2 ? 'twice' : `${count} times`}`;
  });
  return [`read → ${output.length} ${output.length === 1 ? 'element' : 'elements'}`, ...facts].join(
    ', ',
  );
}

const addingFunctions = ['add', 'append', 'write', 'broadcast'];
const elementsShownMax = 8;

/**
 * Returns how many decimals of a second to show: milliseconds, unless that would hide the order of two
 * events.
 */
function digitsFor(micros: readonly (number | null)[]): number {
  const times = new Set(micros.filter((time) => time !== null));
  return new Set([...times].map((time) => (time / 1e6).toFixed(3))).size < times.size ? 6 : 3;
}

function interval({ f, outcome, times, micros }: Operation, digits: number): string {
  const [call, end] =
    micros?.map((time) => (time === null ? null : `${(time / 1e6).toFixed(digits)} s`)) ?? times;
  if (end === null) return `[${call}, …) outcome unknown`;
  return `[${call}, ${end}]${outcome === 'fail' && f !== 'cas' ? ' failed' : ''}`;
}

export function showOperation(operation: Operation): string {
  const { f, input, output, outcome } = operation;
  if (['read', 'write', 'cas', 'append', 'delete', 'read-one'].includes(f))
    return showRegisterOperation(operation);
  if (isMap(input) && 'Type' in input) return showRequest(operation);
  const name = operation.request ?? f;
  const asked = input === null ? name : `${name} ${show(input)}`;
  // Show no result for an `add`, because histories only repeat its input there.
  return outcome === 'ok' && output !== null && f !== 'add' ? `${asked} → ${show(output)}` : asked;
}

/** The `check` object of the JSON output, without `schema`. */
export function resultJson(result: HistoryResult): Readonly<Record<string, unknown>> {
  const { verdict, model, operations, why, story, witness, anomalies, promise, skipped } = result;
  return {
    verdict,
    model,
    operations,
    ...(why === undefined ? {} : { why }),
    ...(story === undefined || story.length === 0 ? {} : { story }),
    ...(witness === undefined ? {} : { witness: witness.map(operationJson) }),
    ...(anomalies === undefined
      ? {}
      : { anomalies: anomalies.map(({ name, why, count = 1 }) => ({ name, why, count })) }),
    ...(promise === undefined ? {} : { promise }),
    ...(skipped === undefined || skipped.length === 0
      ? {}
      : { skipped: skipped.map(({ what, count, line }) => ({ what, count, line })) }),
    evidence: result.evidence,
  };
}

/** Uses dsys's own history format, so the witness can itself be checked. */
function operationJson(operation: Operation): Readonly<Record<string, unknown>> {
  const { id, client, f, key, outcome, output, line, times, expires } = operation;
  return {
    id,
    client,
    f,
    ...(key === null ? {} : { key }),
    ...inputJson(operation),
    ...(expires && { expires }),
    call: times[0],
    return: times[1],
    out: outcome === 'unknown' ? null : { ok: outcome === 'ok', value: output },
    ...(operation.node && { node: operation.node }),
    line,
  };
}

function inputJson({ f, input }: Operation): Readonly<Record<string, Json>> {
  if (f === 'cas' && isList(input)) return { old: input[0] ?? null, value: input[1] ?? null };
  return { value: input };
}
