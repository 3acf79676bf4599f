// Checks the reads that a workload makes at every node after its faults. Each must show all acknowledged
// writes, and all must agree. The models alone would miss much of that: a serializable read may be stale, and
// a bank that loses a transfer still has its total.
//
// The workload repeats these reads until this check passes or the settle time is over.

import type { Operation } from '../history/history.ts';
import { canonical, isList, isMap, type Json, show } from '../history/json.ts';
import type { Anomaly } from '../result.ts';
import { checkSum } from '../workload-checks.ts';
import { findWrongBalances } from './balances.ts';

type FindLosses = (
  reads: readonly Operation[],
  operations: readonly Operation[],
) => readonly Anomaly[];

const lossFinders: Readonly<Record<string, FindLosses>> = {
  set: findLostElements,
  'set-full': findLostElements,
  'converging-set': findLostElements,
  counter: findWrongSums,
  'converging-counter': findWrongSums,
  bank: findWrongBalances,
  'list-append': findLostAppends,
};

/** True if the history has the reads of a workload that looks at every node. */
export function readsEveryNode(operations: readonly Operation[]): boolean {
  return operations.some(({ incarnation }) => incarnation !== undefined);
}

/**
 * Checks the reads that were made at every node at the end of a run. For the model `register` it does
 * nothing, because the linearizability check already covers those reads.
 */
export function checkFinalReads(
  model: string,
  operations: readonly Operation[],
  reads = operations.filter(({ isFinal, outcome }) => isFinal && outcome === 'ok'),
): readonly Anomaly[] {
  const losses = lossFinders[model]?.(reads, operations);
  if (losses === undefined) return [];
  return losses.length > 0
    ? losses
    : findDivergence(reads, lossFinders[model] === findLostElements);
}

function findWrongSums(reads: readonly Operation[], operations: readonly Operation[]) {
  return reads.flatMap((read) => checkSum(read, addsIn(operations)));
}

function addsIn(operations: readonly Operation[]): readonly Operation[] {
  return operations.filter(({ f }) => f === 'add');
}

function elementsOf(list: Json): readonly string[] {
  return isList(list) ? list.map(canonical) : [];
}

function findLostElements(reads: readonly Operation[], operations: readonly Operation[]) {
  const acknowledged = addsIn(operations).filter(({ outcome }) => outcome === 'ok');
  const views = reads.map((read) => ({ read, elements: new Set(elementsOf(read.output)) }));
  const losses = acknowledged.flatMap((write): Loss[] => {
    const what = canonical(write.input);
    const missing = views.filter(({ elements }) => !elements.has(what)).map(({ read }) => read);
    return missing.length === 0 ? [] : [{ write, what, missing }];
  });
  return describeLosses('element', losses, { writes: acknowledged.length, reads });
}

function findLostAppends(reads: readonly Operation[], operations: readonly Operation[]) {
  const views = new Map<string, { read: Operation; elements: ReadonlySet<string> }[]>();
  for (const read of reads)
    for (const [, key = null, list = null] of stepsIn(read.output)) {
      const view = { read, elements: new Set(elementsOf(list)) };
      views.set(canonical(key), [...(views.get(canonical(key)) ?? []), view]);
    }
  const appends = operations
    .filter(({ outcome }) => outcome === 'ok')
    .flatMap((write) => stepsIn(write.input).map((step) => ({ write, step })))
    .filter(({ step }) => step[0] === 'append');
  const losses = appends.flatMap(({ write, step: [, key = null, element = null] }): Loss[] => {
    const missing = (views.get(canonical(key)) ?? [])
      .filter(({ elements }) => !elements.has(canonical(element)))
      .map(({ read }) => read);
    const what = `${show(element)} of key ${show(key)}`;
    return missing.length === 0 ? [] : [{ write, what, missing }];
  });
  return describeLosses('append', losses, { writes: appends.length, reads });
}

function stepsIn(steps: Json): readonly (readonly Json[])[] {
  return isList(steps) ? steps.filter(isList) : [];
}

interface Loss {
  readonly write: Operation;
  readonly what: string;
  /** The reads that lack the write. Invariant: there is at least one. */
  readonly missing: readonly Operation[];
}

function describeLosses(
  unit: 'element' | 'append',
  losses: readonly Loss[],
  { writes, reads }: { readonly writes: number; readonly reads: readonly Operation[] },
): readonly Anomaly[] {
  const [first] = losses;
  const [read] = first?.missing ?? [];
  if (first === undefined || read === undefined) return [];
  const nodesOf = (some: readonly Operation[]) => [...new Set(some.map(({ node }) => node))];
  const nodes = nodesOf(losses.flatMap(({ missing }) => missing));
  const where = nodes.length < nodesOf(reads).length ? ` at ${nodes.join(', ')}` : '';
  const counts = `${losses.length} of ${writes} acknowledged ${unit}s are lost${where}`;
  const example = `${first.what}, added on line ${first.write.line}, is missing from ${nameOf(read)}`;
  const why = losses.length === 1 ? example : `${counts}; for example, ${example}`;
  const witness = [first.write, read];
  return [{ name: `lost-${unit}`, why, story: [], witness, count: losses.length }];
}

/**
 * Finds final reads that disagree. A write with an unknown outcome may or may not take effect, but must do
 * the same at every node.
 */
function findDivergence(reads: readonly Operation[], isUnordered: boolean): readonly Anomaly[] {
  const contentOf = ({ output }: Operation): string =>
    canonical(isUnordered ? [...new Set(elementsOf(output))].sort() : output);
  const firstReads = new Map<string, Operation>();
  for (const read of reads) {
    const other = firstReads.get(canonical(read.input)) ?? read;
    firstReads.set(canonical(read.input), other);
    if (contentOf(other) === contentOf(read)) continue;
    const difference = differenceOf(other.output, read.output);
    const why = `the nodes have not converged: ${nameOf(other)} and ${nameOf(read)} differ${difference}`;
    return [{ name: 'divergence', why, story: [], witness: [other, read] }];
  }
  return [];
}

function differenceOf(one: Json, other: Json): string {
  const partsOf = (value: Json) =>
    new Set(elementsOf(isMap(value) ? Object.entries(value) : value));
  const ones = partsOf(one);
  const others = partsOf(other);
  const part = [...ones, ...others].find((each) => ones.has(each) !== others.has(each));
  return part === undefined ? '' : `; only one has ${show(JSON.parse(part))}`;
}

function nameOf({ node, line }: Operation): string {
  return `the final read at ${node} on line ${line}`;
}
