// Analyzes lists to which elements are appended. Each element is appended only once, so the longest
// list that was read shows the order of all versions, from which the dependencies follow (Kingsbury
// & Alvaro 2020, section 4).

import { canonical, isList, type Json, show } from '../history/json.ts';
import {
  type Analysis,
  checkListSteps,
  type Finding,
  findLostUpdates,
  nameOf,
} from './anomalies.ts';
import { DependencyGraph } from './dependency-graph.ts';
import {
  duplicateWrite,
  externalReads,
  finalWrites,
  type MalformedHistory,
  type Transaction,
  type TransactionStep,
} from './steps.ts';

interface Append {
  readonly transaction: Transaction;
  readonly value: Json;
  /** True if this is its transaction's last append to the key. */
  readonly isFinal: boolean;
  /** The canonical text of the element that its transaction appended to that key just before. */
  readonly previous: string | undefined;
}

interface KeyHistory {
  readonly key: string;
  readonly appends: Map<string, Append>;
  readonly reads: {
    readonly transaction: Transaction;
    readonly step: TransactionStep;
    readonly isExternal: boolean;
  }[];
}

type Read = KeyHistory['reads'][number];

export function analyzeListAppend(
  transactions: readonly Transaction[],
): Analysis | MalformedHistory {
  const keys = new Map<string, KeyHistory>();
  for (const transaction of transactions) {
    const fault = record(transaction, keys);
    if (fault !== null) return fault;
  }
  const committed = committedOf(transactions, [...keys.values()]);
  const graph = new DependencyGraph(transactions.length);
  const findings: Finding[] = transactions.flatMap(checkListSteps);
  for (const each of keys.values()) {
    findings.push(...checkReads(each));
    const order = versionOrder(each);
    findings.push(...findIncompatibleOrder(each, order), ...findDirtyUpdates(each, order));
    addDependencies(graph, { history: each, order, committed });
  }
  findings.push(...findLostUpdates(transactions.filter((each) => committed.has(each))));
  return { kind: 'analysis', graph, findings, committed: [...committed] };
}

function historyOf(keys: Map<string, KeyHistory>, key: string): KeyHistory {
  const known = keys.get(key);
  if (known !== undefined) return known;
  const fresh: KeyHistory = { key, appends: new Map(), reads: [] };
  keys.set(key, fresh);
  return fresh;
}

function record(transaction: Transaction, keys: Map<string, KeyHistory>): MalformedHistory | null {
  const last = new Set(finalWrites(transaction));
  const external = new Set(externalReads(transaction));
  const latest = new Map<string, string>();
  for (const step of transaction.steps) {
    const history = historyOf(keys, step.key);
    if (step.kind === 'read') {
      if (transaction.outcome === 'ok')
        history.reads.push({ transaction, step, isExternal: external.has(step) });
      continue;
    }
    const known = history.appends.get(step.text);
    if (known !== undefined) return duplicateWrite('append', step, known.transaction, transaction);
    const previous = latest.get(step.key);
    latest.set(step.key, step.text);
    history.appends.set(step.text, {
      transaction,
      value: step.value,
      isFinal: last.has(step),
      previous,
    });
  }
  return null;
}

const elementsOf = ({ step }: Read): readonly Json[] => (isList(step.value) ? step.value : []);

/** Transactions that returned ok, and those with unknown outcome whose appends were read. */
function committedOf(
  transactions: readonly Transaction[],
  keys: readonly KeyHistory[],
): ReadonlySet<Transaction> {
  const committed = new Set(transactions.filter(({ outcome }) => outcome === 'ok'));
  for (const { reads, appends } of keys)
    for (const read of reads)
      for (const element of elementsOf(read)) {
        const append = appends.get(canonical(element));
        if (append?.transaction.outcome === 'unknown') committed.add(append.transaction);
      }
  return committed;
}

/** The elements of the longest read without duplicates. */
function versionOrder({ reads }: KeyHistory): readonly string[] {
  let longest: readonly string[] = [];
  for (const read of reads) {
    const texts = elementsOf(read).map(canonical);
    if (texts.length > longest.length && new Set(texts).size === texts.length) longest = texts;
  }
  return longest;
}

const isPrefix = (texts: readonly string[], order: readonly string[]): boolean =>
  texts.every((text, at) => text === order[at]);

function checkReads(history: KeyHistory): readonly Finding[] {
  return history.reads.flatMap((read) => [
    ...findDuplicates(history, read),
    ...elementsOf(read).flatMap((element) => checkElement(history, read, element)),
    ...findIntermediateRead(history, read),
    ...findReorderedAppends(history, read),
  ]);
}

function findDuplicates({ key }: KeyHistory, read: Read): readonly Finding[] {
  const seen = new Set<string>();
  const texts = elementsOf(read).map(canonical);
  const again = texts.find((text) => seen.size === seen.add(text).size);
  if (again === undefined) return [];
  const why = `${nameOf(read.transaction)} read key ${key}, which contained ${again} twice`;
  return [{ phenomenon: 'duplicate-elements', why, transactions: [read.transaction] }];
}

function checkElement({ key, appends }: KeyHistory, read: Read, element: Json): readonly Finding[] {
  const append = appends.get(canonical(element));
  const seen = `${nameOf(read.transaction)} read ${show(element)} from key ${key}`;
  if (append === undefined) {
    const why = `${seen}, which was never appended`;
    return [{ phenomenon: 'unwritten-read', why, transactions: [read.transaction] }];
  }
  if (append.transaction.outcome !== 'fail') return [];
  const why = `${seen}, which was appended by ${nameOf(append.transaction)}, which failed (aborted read)`;
  return [{ phenomenon: 'G1a', why, transactions: [append.transaction, read.transaction] }];
}

/** Finds a read that returned only some of the appends of another transaction. */
function findIntermediateRead({ key, appends }: KeyHistory, read: Read): readonly Finding[] {
  const last = elementsOf(read).at(-1);
  const append = last === undefined ? undefined : appends.get(canonical(last));
  if (append === undefined || append.isFinal || append.transaction === read.transaction) return [];
  const hasAll = elementsOf(read).some((element) => {
    const other = appends.get(canonical(element));
    return other?.transaction === append.transaction && other.isFinal;
  });
  if (hasAll) return [];
  const seen = `${nameOf(read.transaction)} read key ${key} up to ${show(append.value)}`;
  const why = `${seen}, without the later appends of ${nameOf(append.transaction)} (intermediate read)`;
  return [{ phenomenon: 'G1b', why, transactions: [append.transaction, read.transaction] }];
}

/**
 * Finds a transaction's own appends out of order. No cycle shows that, because the graph has no edges
 * within a transaction.
 */
function findReorderedAppends({ key, appends }: KeyHistory, read: Read): readonly Finding[] {
  const seen = new Set<string>();
  for (const text of elementsOf(read).map(canonical)) {
    seen.add(text);
    const { transaction, previous } = appends.get(text) ?? {};
    // Check only appends of committed transactions. While a transaction is being rolled back, a dirty read
    // may see any subset of its appends.
    if (transaction?.outcome !== 'ok' || previous === undefined || seen.has(previous)) continue;
    const found = `${nameOf(read.transaction)} read key ${key} without ${previous} before ${text}`;
    const why = `${found}, although ${nameOf(transaction)} appended them in this order`;
    const transactions = [...new Set([transaction, read.transaction])];
    return [{ phenomenon: 'reordered-appends', why, transactions }];
  }
  return [];
}

function findIncompatibleOrder(
  { key, reads }: KeyHistory,
  order: readonly string[],
): readonly Finding[] {
  const longest = reads.find((read) => isPrefix(order, elementsOf(read).map(canonical)));
  const other = reads.find((read) => {
    const texts = elementsOf(read).map(canonical);
    return new Set(texts).size === texts.length && !isPrefix(texts, order);
  });
  if (other === undefined || longest === undefined) return [];
  const one = show(longest.step.value);
  const two = show(other.step.value);
  const why = `key ${key} was read as ${one} and as ${two}; neither is a prefix of the other`;
  return [
    {
      phenomenon: 'incompatible-order',
      why,
      transactions: [longest.transaction, other.transaction],
    },
  ];
}

/** Finds an element of a failed transaction that is followed by one of a committed transaction. */
function findDirtyUpdates(
  { key, appends }: KeyHistory,
  order: readonly string[],
): readonly Finding[] {
  for (const [at, text] of order.entries()) {
    const dirty = appends.get(text)?.transaction;
    const next = appends.get(order[at + 1] ?? '')?.transaction;
    if (dirty?.outcome !== 'fail' || next === undefined || next.outcome === 'fail') continue;
    const below = `${text} from ${nameOf(dirty)}, which failed`;
    const why = `${nameOf(next)} appended to key ${key} after ${below}`;
    return [{ phenomenon: 'dirty-update', why, transactions: [dirty, next] }];
  }
  return [];
}

interface Known {
  readonly history: KeyHistory;
  readonly order: readonly string[];
  readonly committed: ReadonlySet<Transaction>;
}

function addDependencies(graph: DependencyGraph, known: Known): void {
  addWriteOrder(graph, known);
  for (const read of known.history.reads) {
    const texts = elementsOf(read).map(canonical);
    if (read.isExternal && isPrefix(texts, known.order)) addReadDependencies(graph, read, known);
  }
}

/**
 * Returns the committed appends that may come directly after the first `length` elements of the list. Within
 * the known order, that is the next element. At its end, it is any append that was never read.
 */
function nextAppends({ history, order, committed }: Known, length: number): readonly Append[] {
  if (length < order.length) {
    const next = history.appends.get(order[length] ?? '');
    return next === undefined || !committed.has(next.transaction) ? [] : [next];
  }
  const seen = new Set(order);
  return [...history.appends]
    .filter(([text, { transaction }]) => !seen.has(text) && committed.has(transaction))
    .map(([, append]) => append);
}

function addWriteOrder(graph: DependencyGraph, known: Known): void {
  const { history, order } = known;
  for (const [at, text] of order.entries()) {
    const before = history.appends.get(text);
    if (before === undefined) continue;
    for (const after of nextAppends(known, at + 1)) {
      const why = `it appended ${show(after.value)} to key ${history.key} after ${text}`;
      graph.add({ from: before.transaction.node, to: after.transaction.node, kind: 'ww', why });
    }
  }
}

function addReadDependencies(graph: DependencyGraph, read: Read, known: Known): void {
  const { history } = known;
  const to = read.transaction.node;
  const elements = elementsOf(read);
  const last = elements.at(-1);
  const writer = last === undefined ? undefined : history.appends.get(canonical(last));
  if (writer !== undefined) {
    const why = `it read key ${history.key}, which contained ${show(writer.value)}`;
    graph.add({ from: writer.transaction.node, to, kind: 'wr', why });
  }
  for (const after of nextAppends(known, elements.length)) {
    const next = `it appended ${show(after.value)} to key ${history.key}`;
    const why = `${next}, which the other did not read`;
    graph.add({ from: to, to: after.transaction.node, kind: 'rw', why });
  }
}
