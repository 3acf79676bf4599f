// A transaction as a list of steps that append, write or read. Values are compared by their
// canonical texts, which are computed here once.

import { type Malformed, malformed, type Operation, type Outcome } from '../history/history.ts';
import { canonical, isList, type Json, show } from '../history/json.ts';
import type { DependencyGraph } from './dependency-graph.ts';

export type TransactionStep =
  | { readonly kind: 'write'; readonly key: string; readonly value: Json; readonly text: string }
  | { readonly kind: 'read'; readonly key: string; readonly value: Json; readonly text: string };

export interface Transaction {
  /** Number of its node in the graph: its position in the list of transactions. */
  readonly node: number;
  readonly operation: Operation;
  readonly outcome: Outcome;
  readonly steps: readonly TransactionStep[];
}

/** The history does not follow the rules of the workload, so it cannot be checked. */
export interface MalformedHistory {
  readonly kind: 'fault';
  readonly line: number;
  readonly why: string;
}

/** The name of a write: `append` for lists, `w` for registers. */
export type WriteWord = 'append' | 'w';

const readWords = new Set(['r', 'read']);

export function transactionsOf(
  operations: readonly Operation[],
  word: WriteWord,
): readonly Transaction[] | MalformedHistory {
  const transactions: Transaction[] = [];
  for (const operation of operations) {
    const { outcome, input, output, line } = operation;
    const raw = outcome === 'ok' && output !== null ? output : input;
    if (!isList(raw))
      return {
        kind: 'fault',
        line,
        why: `a transaction must be a list of steps, not ${show(raw)}`,
      };
    const steps: TransactionStep[] = [];
    for (const each of raw) {
      const step = stepOf(each, word);
      if (step === null) return { kind: 'fault', line, why: unknownStep(each, word) };
      steps.push(step);
    }
    transactions.push({ node: transactions.length, operation, outcome, steps });
  }
  return transactions;
}

function unknownStep(step: Json, word: WriteWord): string {
  const wanted =
    word === 'append'
      ? '["append", key, element] or ["r", key, list]'
      : '["w", key, value] or ["r", key, value]';
  return `a step must be ${wanted}, not ${show(step)}`;
}

function stepOf(raw: Json, word: WriteWord): TransactionStep | null {
  if (!isList(raw) || raw.length < 2) return null;
  const [f = null, name = null, value = null] = raw;
  const key = typeof name === 'string' ? name : show(name);
  const text = canonical(value);
  if (readWords.has(String(f))) return readStep({ key, value, text, word });
  const isWrite = f === word || (word === 'w' && f === 'write');
  return isWrite && value !== null ? { kind: 'write', key, value, text } : null;
}

function readStep(read: {
  key: string;
  value: Json;
  text: string;
  word: WriteWord;
}): TransactionStep | null {
  const { key, value, text, word } = read;
  if (word === 'w') return { kind: 'read', key, value, text };
  if (value !== null && !isList(value)) return null;
  const list = value ?? [];
  return { kind: 'read', key, value: list, text: canonical(list) };
}

/** For example `append 9 2, r 8 [1 2]`. Long lists are cut. */
export function showSteps({ steps }: Transaction, word: WriteWord): string {
  const parts = steps.map(({ kind, key, value }) =>
    kind === 'write' ? `${word} ${key} ${show(value)}` : `r ${key} ${show(value)}`,
  );
  const shown = parts.slice(0, 12).join(', ');
  return parts.length > 12 ? `${shown}, … (${parts.length} steps)` : shown;
}

/**
 * The first read of each key, unless the transaction wrote the key before. These reads show the
 * writes of other transactions.
 */
export function externalReads({ steps }: Transaction): readonly TransactionStep[] {
  const touched = new Set<string>();
  return steps.filter(({ kind, key }) => {
    const isFirst = !touched.has(key);
    touched.add(key);
    return kind === 'read' && isFirst;
  });
}

/** The last write of each key, which other transactions may read. */
export function finalWrites({ steps }: Transaction): readonly TransactionStep[] {
  const last = new Map<string, TransactionStep>();
  for (const step of steps) if (step.kind === 'write') last.set(step.key, step);
  return [...last.values()];
}

// A response must fit its call: a transaction returns the steps that it was called with, and only reads
// have a new value. A client that reports a read as a write would otherwise hide what it read.

export function findMalformed(operations: readonly Operation[]): Malformed | null {
  for (const { input, output, outcome, line } of operations) {
    if (outcome !== 'ok' || !isList(input) || !isList(output) || !input.every(isStep)) continue;
    const at = input.findIndex((step, position) => !fits(step, output[position]));
    if (at >= 0)
      return malformed(line, `a response to ${show(input[at] ?? null)}`, show(output[at] ?? null));
    if (input.length !== output.length)
      return malformed(line, `a response with ${input.length} steps`, show(output));
  }
  return null;
}

const words = ['r', 'read', 'w', 'write', 'append'];

const isStep = (step: Json): boolean => isList(step) && words.includes(String(step[0]));

function fits(call: Json, answer: Json | undefined): boolean {
  if (!isList(call) || !isList(answer)) return false;
  const [f = null, key = null, value = null] = call;
  const [answeredF = null, answeredKey = null, answeredValue = null] = answer;
  if (kindOf(f) !== kindOf(answeredF) || canonical(key) !== canonical(answeredKey)) return false;
  return kindOf(f) === 'read' || canonical(value) === canonical(answeredValue);
}

const synonyms: Readonly<Record<string, string>> = { r: 'read', w: 'write' };

const kindOf = (f: Json): string => synonyms[String(f)] ?? String(f);

// Edges that follow from time: the order in which one client ran its transactions, and real time. Edges
// that are implied by other edges are left out.

/** Connects consecutive transactions of each client. */
export function addProcessOrder(
  graph: DependencyGraph,
  transactions: readonly Transaction[],
): void {
  const latest = new Map<string, Transaction>();
  for (const each of transactions) {
    const { client } = each.operation;
    if (client === null) continue;
    const before = latest.get(client);
    latest.set(client, each);
    if (before === undefined) continue;
    graph.add({
      from: before.node,
      to: each.node,
      kind: 'process',
      why: `client ${client} ran it next`,
    });
  }
}

export function addRealtimeOrder(
  graph: DependencyGraph,
  transactions: readonly Transaction[],
): void {
  for (const [before, after] of realtimePairs(transactions))
    graph.add({
      from: before.node,
      to: after.node,
      kind: 'realtime',
      why: 'it was called after that had returned',
    });
}

/**
 * Pairs in which the first transaction returned before the second was called, without those that
 * follow from other pairs (transitive reduction).
 */
export function realtimePairs(
  transactions: readonly Transaction[],
): readonly (readonly [Transaction, Transaction])[] {
  const moments = transactions.flatMap((transaction) => {
    const { call, return: end } = transaction.operation;
    const begin = { transaction, time: call, isEnd: false };
    return end === null ? [begin] : [begin, { transaction, time: end, isEnd: true }];
  });
  moments.sort((a, b) => a.time - b.time);
  const pairs: (readonly [Transaction, Transaction])[] = [];
  const before = new Map<Transaction, readonly Transaction[]>();
  const frontier = new Set<Transaction>();
  for (const { transaction, isEnd } of moments) {
    if (!isEnd) {
      before.set(transaction, [...frontier]);
      for (const each of frontier) pairs.push([each, transaction]);
      continue;
    }
    for (const each of before.get(transaction) ?? []) frontier.delete(each);
    frontier.add(transaction);
  }
  return pairs;
}

export function duplicateWrite(
  word: WriteWord,
  { key, value }: TransactionStep,
  first: Transaction,
  second: Transaction,
): MalformedHistory {
  const { line } = second.operation;
  const [verb, items] = word === 'append' ? ['appended', 'elements'] : ['written', 'values'];
  const twice = `was ${verb} to key ${key} twice (lines ${first.operation.line} and ${line})`;
  const why = `cannot be checked: ${show(value)} ${twice}: ${items} must be unique`;
  return { kind: 'fault', line, why };
}
