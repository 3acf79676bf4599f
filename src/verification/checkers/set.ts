// Checks a set to which elements are added. Model `set` checks only the last read. Model `set-full`
// checks all reads: an element that was acknowledged or read once must not disappear for good.

import type { Operation } from './history/history.ts';
import { canonical, isList, show } from './history/json.ts';
import { type Anomaly, type CheckerResult, resultOf, unknownResult } from './result.ts';

export interface SetRead {
  readonly read: Operation;
  readonly elements: readonly string[];
  readonly set: ReadonlySet<string>;
}

export function checkSet(operations: readonly Operation[]): CheckerResult {
  const reads = readsOf(operations);
  return check({ model: 'set', operations, reads: reads.slice(-1) });
}

export function checkSetFull(operations: readonly Operation[]): CheckerResult {
  return check({ model: 'set-full', operations, reads: readsOf(operations) });
}

/** Checks one read on its own, as if it were the last one. */
export function checkSetRead(read: Operation, adds: readonly Operation[]): readonly Anomaly[] {
  const reads = readsOf([read]);
  if (reads.length === 0) {
    const why = `the read on line ${read.line} returned ${show(read.output)}, which is no set`;
    return [{ name: 'no-set', why, story: [], witness: [read] }];
  }
  return findAnomalies(adds, reads);
}

function check(options: {
  readonly model: string;
  readonly operations: readonly Operation[];
  readonly reads: readonly SetRead[];
}): CheckerResult {
  const { model, operations, reads } = options;
  const about = { model, operations: operations.length };
  if (reads.length === 0)
    return unknownResult(about, 'no read of the set completed, so there is nothing to check');
  const adds = operations.filter(({ f }) => f === 'add');
  const anomalies = findAnomalies(adds, reads);
  return additiveResult(about, anomalies, { reads: reads.map(({ read }) => read), adds });
}

function findAnomalies(adds: readonly Operation[], reads: readonly SetRead[]): readonly Anomaly[] {
  const lost = adds.flatMap((add) => findLost(add, reads));
  const index = indexAdds(adds);
  return [
    ...lost.map((each, at) => (at === 0 ? withLostCount(each, lost.length, adds) : each)),
    ...reads.flatMap((read) => [...findUnexpected(read, index), ...findDuplicate(read, index)]),
  ];
}

function withLostCount(first: Anomaly, lost: number, adds: readonly Operation[]): Anomaly {
  const acknowledged = adds.filter(({ outcome }) => outcome === 'ok').length;
  const counts = `${lost} of ${Math.max(lost, acknowledged)} acknowledged elements are lost`;
  return lost === 1 ? first : { ...first, why: `${counts}; for example, ${first.why}` };
}

function readsOf(operations: readonly Operation[]): readonly SetRead[] {
  return operations
    .filter(({ f, outcome, output }) => f === 'read' && outcome === 'ok' && isList(output))
    .map(setReadOf);
}

export function setReadOf(read: Operation): SetRead {
  const elements = isList(read.output) ? read.output.map(canonical) : [];
  return { read, elements, set: new Set(elements) };
}

/** For each element, the first add that may have had an effect, or else one that has failed. */
export type AddIndex = ReadonlyMap<string, Operation>;

export function indexAdds(adds: readonly Operation[]): AddIndex {
  const index = new Map<string, Operation>();
  for (const add of adds)
    if ((index.get(canonical(add.input))?.outcome ?? 'fail') === 'fail')
      index.set(canonical(add.input), add);
  return index;
}

/**
 * Finds a read that lacks an element which was acknowledged or read before and never read again.
 */
function findLost(add: Operation, reads: readonly SetRead[]): readonly Anomaly[] {
  if (add.outcome === 'fail') return [];
  const element = canonical(add.input);
  const seen = reads.filter(({ set }) => set.has(element)).map(({ read }) => read);
  const acknowledged = add.outcome === 'ok' && add.return !== null ? add.return : Infinity;
  const known = Math.min(acknowledged, ...seen.map((read) => read.return ?? Infinity));
  const lastSeen = Math.max(-1, ...seen.map((read) => read.call));
  const missing = reads.find(
    ({ read, set }) => !set.has(element) && read.call > known && read.call > lastSeen,
  );
  if (missing === undefined) return [];
  const { isFinal, line, node } = missing.read;
  const read = `${isFinal ? 'final ' : ''}read${node === undefined ? '' : ` at ${node}`}`;
  // Say "and all later reads" only if the element is certain to stay missing. After a final read it is not,
  // because the final reads at other nodes may have the element.
  const others = isFinal || missing === reads.at(-1) ? '' : ' and all later reads';
  const why = `${element}, added on line ${add.line}, is missing from the ${read} on line ${line}${others}`;
  return [{ name: 'lost-element', why, story: [], witness: [add, missing.read] }];
}

export function findUnexpected({ read, elements }: SetRead, adds: AddIndex): readonly Anomaly[] {
  const isExplained = (add: Operation | undefined): boolean =>
    add !== undefined && add.outcome !== 'fail' && add.call < (read.return ?? Infinity);
  const element = elements.find((each) => !isExplained(adds.get(each)));
  if (element === undefined) return [];
  const add = adds.get(element);
  const found = `the read on line ${read.line} returned ${element}`;
  const anomaly = (why: string, witness: readonly Operation[]) => [
    { name: 'unexpected-element', why, story: [], witness },
  ];
  if (add === undefined) return anomaly(`${found}, which was never added`, [read]);
  if (add.outcome !== 'fail')
    return anomaly(`${found}, which was added only later, on line ${add.line}`, [read, add]);
  const error = add.error === undefined ? '' : `: ${add.error}`;
  return anomaly(`${found}, although its add on line ${add.line} had failed${error}`, [add, read]);
}

export function findDuplicate(
  { read, elements, set }: SetRead,
  adds: AddIndex,
): readonly Anomaly[] {
  if (elements.length === set.size) return [];
  const unseen = new Set(set);
  const duplicate = elements.find((element) => !unseen.delete(element)) ?? '';
  const more = elements.length - set.size - 1;
  const others = more === 0 ? '' : `, and ${more} more ${more === 1 ? 'duplicate' : 'duplicates'}`;
  const why = `the read on line ${read.line} returned ${duplicate} twice${others}`;
  const witness = [adds.get(duplicate) ?? [], read].flat();
  return [{ name: 'duplicate-element', why, story: [], witness }];
}

/**
 * Creates the result for a set or counter. The verdict is `unknown` if every read was empty or 0 and no add
 * was acknowledged before the last read, because such a history proves nothing.
 */
export function additiveResult(
  about: Pick<CheckerResult, 'model' | 'operations'>,
  anomalies: readonly Anomaly[],
  { reads, adds }: Readonly<Record<'reads' | 'adds', readonly Operation[]>>,
): CheckerResult {
  const lastCall = reads.at(-1)?.call ?? -1;
  const isIdle =
    reads.every(({ output }) => (isList(output) ? output.length : Number(output)) === 0) &&
    !adds.some(({ outcome, return: end }) => outcome === 'ok' && end !== null && end < lastCall);
  return anomalies.length === 0 && isIdle
    ? unknownResult(about, 'nothing was added before a read, so there is nothing to check')
    : resultOf(about, anomalies);
}
