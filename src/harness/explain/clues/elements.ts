// Follows one element of a set or a list through a history: who wrote it, and between which two reads it
// was lost or duplicated.

import type { Operation } from '../../../verification/checkers/history/history.ts';
import { canonical, isList, type Json, show } from '../../../verification/checkers/history/json.ts';
import { type FoundClue, placeOf, precedes } from './clues.ts';

interface Element {
  /** The key of the element's list, or null for a set. */
  readonly key: Json;
  readonly value: Json;
}

interface List {
  readonly key: Json;
  readonly values: readonly Json[];
}

/** A read of the set or the list that the element belongs to. */
interface Sighting {
  readonly operation: Operation;
  readonly size: number;
  /** How many times the read contains the element. */
  readonly times: number;
}

export function duplicateClues(
  witness: readonly Operation[],
  history: readonly Operation[],
): readonly FoundClue[] {
  const element = witness.flatMap(listsReadBy).flatMap(duplicateIn)[0];
  const write = element && writeOf(element, history);
  if (element === undefined || write === undefined) return [];
  const reads = sightingsOf(element, history);
  const wrong = reads.find(({ times }) => times > 1);
  if (wrong === undefined) return [];
  const right = reads.findLast(
    ({ operation, times }) =>
      times === 1 &&
      operation.node === wrong.operation.node &&
      precedes(operation, wrong.operation),
  );
  const name = show(element.value);
  const rightRemark = `It is the last read${placeOf(wrong.operation)} that has ${name} once.`;
  return [
    writeClue(write, element, ''),
    ...(right === undefined ? [] : [readClue('right', right, element, rightRemark)]),
    readClue('wrong', wrong, element, 'It is the first read with this duplicate.'),
  ];
}

/**
 * Returns clues about a lost element. Empty unless a read in the witness lacks an element that the witness
 * wrote or read earlier.
 */
export function lossClues(
  witness: readonly Operation[],
  history: readonly Operation[],
): readonly FoundClue[] {
  const { element, read } = findLoss(witness) ?? {};
  const write = element && writeOf(element, history);
  if (element === undefined || read === undefined || write === undefined) return [];
  const reads = sightingsOf(element, history);
  const shown = reads.find(({ operation }) => operation === read);
  if (shown === undefined) return [];
  const [right, wrong] = findDisappearance(reads, read) ?? [];
  if (right === undefined || wrong === undefined)
    return [
      writeClue(write, element, ''),
      ...lastLossClues(read, history),
      readClue('result', shown, element, absenceRemark(reads, write, read)),
    ];
  const name = show(element.value);
  const place = placeOf(right.operation);
  return [
    writeClue(write, element, ''),
    readClue('right', right, element, `It is the last read${place} that has ${name}.`),
    readClue('wrong', wrong, element, `It is the next read${place}.`),
    ...(wrong === shown ? [] : [readClue('result', shown, element, '')]),
  ];
}

function findLoss(
  witness: readonly Operation[],
): { readonly element: Element; readonly read: Operation } | undefined {
  for (const read of witness.toReversed()) {
    const present = new Map(
      listsReadBy(read).map(({ key, values }) => [key, new Set(values.map(canonical))]),
    );
    const earlier = witness.filter((each) => each.outcome === 'ok' && precedes(each, read));
    const known = [
      ...earlier.flatMap(elementsWrittenBy),
      ...earlier.flatMap(listsReadBy).flatMap(elementsIn),
    ];
    // Take the first lost element in write order, which is the one that the checker names too.
    const element = known.find(
      ({ key, value }) => present.get(key)?.has(canonical(value)) === false,
    );
    if (element !== undefined) return { element, read };
  }
  return undefined;
}

/** Two reads at one node, of which only the first has the element. The node of `read` is preferred. */
function findDisappearance(
  reads: readonly Sighting[],
  read: Operation,
): readonly [Sighting, Sighting] | undefined {
  for (const node of new Set([read.node, ...reads.map(({ operation }) => operation.node)])) {
    const own = reads.filter(({ operation }) => operation.node === node);
    const right = own.findLast(({ operation, times }) => times > 0 && precedes(operation, read));
    const next = right && own.find(({ operation }) => precedes(right.operation, operation));
    if (right !== undefined && next?.times === 0) return [right, next];
  }
  return undefined;
}

function absenceRemark(reads: readonly Sighting[], write: Operation, read: Operation): string {
  const since = reads.filter(
    ({ operation }) =>
      operation.node === read.node && precedes(write, operation) && precedes(operation, read),
  );
  if (since.length === 0) return '';
  const earlier = since.length === 1 ? 'The read' : `All ${since.length} reads`;
  return `${earlier}${placeOf(read)} between the write and this one lacked it too.`;
}

/**
 * For a set that was read only once, returns the last write that is missing from that read. No other reads
 * exist to compare, so that write is the only clue to when the losses stopped.
 */
function lastLossClues(read: Operation, history: readonly Operation[]): readonly FoundClue[] {
  const isOnlyRead = history.every((each) => each === read || listsReadBy(each).length === 0);
  if (!isOnlyRead || !isList(read.output)) return [];
  const present = new Set(read.output.map(canonical));
  const lost = history.filter(
    (each) =>
      each.f === 'add' &&
      each.outcome === 'ok' &&
      precedes(each, read) &&
      !present.has(canonical(each.input)),
  );
  const last = lost.at(-1);
  if (last === undefined || lost.length === 1) return [];
  const remark = `It is the last of the ${lost.length} lost writes.`;
  return [writeClue(last, { key: null, value: last.input }, remark)];
}

function writeClue(operation: Operation, { key, value }: Element, remark: string): FoundClue {
  const text = key === null ? `add ${show(value)}` : `append ${show(value)} to ${keyName(key)}`;
  return { role: 'write', operation, text, remark };
}

function readClue(
  role: FoundClue['role'],
  { operation, size, times }: Sighting,
  { key, value }: Element,
  remark: string,
): FoundClue {
  const name = show(value);
  const fact = [`without ${name}`, `with ${name}`, `with ${name} twice`][times];
  const asked = key === null ? 'read' : `read ${keyName(key)}`;
  const result = `${size} ${size === 1 ? 'element' : 'elements'}`;
  const text = `${asked} → ${result}, ${fact ?? `with ${name} ${times} times`}`;
  return { role, operation, text, remark };
}

function keyName(key: Json): string {
  return `key ${typeof key === 'string' ? key : show(key)}`;
}

/** Finds the write of an element. A failed add is chosen only if no other write matches. */
function writeOf(element: Element, history: readonly Operation[]): Operation | undefined {
  const isElement = matcherOf(element.value);
  const writes = history.filter((operation) =>
    elementsWrittenBy(operation).some(({ key, value }) => key === element.key && isElement(value)),
  );
  return writes.find(({ outcome }) => outcome !== 'fail') ?? writes[0];
}

function sightingsOf(element: Element, history: readonly Operation[]): readonly Sighting[] {
  const isElement = matcherOf(element.value);
  return history.flatMap((operation) => {
    const { values } = listsReadBy(operation).find(({ key }) => key === element.key) ?? {};
    if (values === undefined) return [];
    return [{ operation, size: values.length, times: values.filter(isElement).length }];
  });
}

function matcherOf(value: Json): (other: Json) => boolean {
  const text = canonical(value);
  return typeof value === 'object'
    ? (other) => canonical(other) === text
    : (other) => other === value;
}

function duplicateIn({ key, values }: List): readonly Element[] {
  const seen = new Set<string>();
  const value = values.find((each) => seen.size === seen.add(canonical(each)).size);
  return value === undefined ? [] : [{ key, value }];
}

function elementsIn({ key, values }: List): readonly Element[] {
  return values.map((value) => ({ key, value }));
}

function elementsWrittenBy({ f, input }: Operation): readonly Element[] {
  if (f === 'add') return [{ key: null, value: input }];
  if (f !== 'txn') return [];
  return stepsIn(input, 'append').map(([, key = null, value = null]) => ({ key, value }));
}

function listsReadBy({ f, outcome, output }: Operation): readonly List[] {
  if (outcome !== 'ok') return [];
  if (f === 'read') return isList(output) ? [{ key: null, values: output }] : [];
  if (f !== 'txn') return [];
  return stepsIn(output, 'r').map(([, key = null, list]) => ({
    key,
    values: isList(list) ? list : [],
  }));
}

function stepsIn(steps: Json, kind: 'append' | 'r'): readonly (readonly Json[])[] {
  return isList(steps) ? steps.filter(isList).filter(([each]) => each === kind) : [];
}
