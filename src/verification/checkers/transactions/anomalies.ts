// The findings of an analysis that are not cycles. Those that both workloads share are found here:
//
// - internal consistency: what a transaction reads must agree with its own earlier reads and writes
//   (Cerone, Bernardi & Gotsman 2015)
// - lost updates: two committed transactions read the same version of an object and both wrote a new
//   one

import { canonical, isList, type Json, show } from '../history/json.ts';
import { type CycleShape, type DependencyGraph, edges } from './dependency-graph.ts';
import { externalReads, finalWrites, type Transaction, type TransactionStep } from './steps.ts';

export interface Finding {
  readonly phenomenon: Phenomenon;
  /** One sentence. */
  readonly why: string;
  readonly transactions: readonly Transaction[];
  /** The value did not exist yet, so no isolation level allows the read. */
  readonly isFutureRead?: true;
}

/** The result of analysing a workload. */
export interface Analysis {
  readonly kind: 'analysis';
  readonly graph: DependencyGraph;
  readonly findings: readonly Finding[];
  /** Transactions that certainly took effect. */
  readonly committed: readonly Transaction[];
}

/** For example `the transaction on line 12`. */
export function nameOf({ operation }: Transaction): string {
  return `the transaction on line ${operation.line}`;
}

/**
 * Tracks for each list what the transaction has read, if anything, and what it has appended since.
 */
export function checkListSteps(transaction: Transaction): readonly Finding[] {
  if (transaction.outcome !== 'ok') return [];
  const future = findFutureRead(transaction, ({ value }) =>
    isList(value) ? value.map(canonical) : [],
  );
  if (future !== null) return [future];
  const known = new Map<string, { readonly start: readonly Json[] | null; readonly own: Json[] }>();
  for (const step of transaction.steps) {
    const state = known.get(step.key) ?? { start: null, own: [] };
    known.set(step.key, state);
    if (step.kind === 'write') {
      state.own.push(step.value);
      continue;
    }
    const list = isList(step.value) ? step.value : [];
    const expected = [...(state.start ?? []), ...state.own];
    const tail =
      state.start === null ? list.slice(Math.max(0, list.length - expected.length)) : list;
    if (canonical(tail) !== canonical(expected) && (state.start !== null || expected.length > 0))
      return [disagreement(transaction, step, expected)];
    known.set(step.key, { start: list, own: [] });
  }
  return [];
}

/** Tracks for each register the last value that the transaction read or wrote. */
export function checkRegisterSteps(transaction: Transaction): readonly Finding[] {
  if (transaction.outcome !== 'ok') return [];
  const future = findFutureRead(transaction, ({ text }) => [text]);
  if (future !== null) return [future];
  const known = new Map<string, TransactionStep>();
  for (const step of transaction.steps) {
    const before = known.get(step.key);
    known.set(step.key, step);
    if (step.kind === 'read' && before !== undefined && before.text !== step.text)
      return [disagreement(transaction, step, before.value)];
  }
  return [];
}

/**
 * Finds a read of a value that the transaction itself wrote only later. `textsOf`: the values that a read
 * has returned.
 */
function findFutureRead(
  transaction: Transaction,
  textsOf: (read: TransactionStep) => readonly string[],
): Finding | null {
  const { steps } = transaction;
  for (const [at, read] of steps.entries()) {
    if (read.kind !== 'read') continue;
    const later = steps
      .slice(at + 1)
      .filter(({ kind, key }) => kind === 'write' && key === read.key);
    const seen = new Set(later.length === 0 ? [] : textsOf(read));
    const write = later.find(({ text }) => seen.has(text));
    if (write === undefined) continue;
    const what = `${nameOf(transaction)} read ${show(write.value)} from key ${read.key}`;
    const why = `${what} before writing it itself`;
    return { phenomenon: 'internal', why, transactions: [transaction], isFutureRead: true };
  }
  return null;
}

function disagreement(
  transaction: Transaction,
  { key, value }: TransactionStep,
  expected: Json,
): Finding {
  const seen = `${nameOf(transaction)} read key ${key} as ${show(value)}`;
  const why = `${seen}, but its own earlier steps require ${show(expected)}`;
  return { phenomenon: 'internal', why, transactions: [transaction] };
}

/** Finds lost updates. Reports each version at most once. */
export function findLostUpdates(committed: readonly Transaction[]): readonly Finding[] {
  const first = new Map<string, Transaction>();
  const findings = new Map<string, Finding>();
  for (const transaction of committed) {
    if (transaction.outcome !== 'ok') continue;
    const written = new Set(finalWrites(transaction).map(({ key }) => key));
    for (const { key, text, value } of externalReads(transaction)) {
      if (!written.has(key)) continue;
      const version = JSON.stringify([key, text]);
      const other = first.get(version);
      first.set(version, other ?? transaction);
      if (other === undefined || findings.has(version)) continue;
      const both = `${nameOf(other)} and ${nameOf(transaction)}`;
      const why = `${both} both read key ${key} as ${show(value)} and then wrote it (lost update)`;
      findings.set(version, {
        phenomenon: 'lost-update',
        why,
        transactions: [other, transaction],
      });
    }
  }
  return [...findings.values()];
}

// The isolation levels that can be checked, and what each of them forbids (Adya 1999; Bailis et al.
// 2013; Elle). Some levels also require that the order respects the order of each client (session)
// or real time (strong, strict).

type Family = 'read-uncommitted' | 'read-committed' | 'snapshot-isolation' | 'serializable';

export interface Isolation {
  readonly name: string;
  readonly family: Family;
  /** Sets of time edges that a forbidden cycle may contain, the simplest first. */
  readonly timeMasks: readonly number[];
}

const none = [0];
const session = [0, edges.process];
const realtime = [0, edges.process, edges.realtime];

const level = (name: string, family: Family, timeMasks: readonly number[]): Isolation => ({
  name,
  family,
  timeMasks,
});

export const isolations: readonly Isolation[] = [
  level('strict-serializable', 'serializable', realtime),
  level('strong-session-serializable', 'serializable', session),
  level('serializable', 'serializable', none),
  level('strong-snapshot-isolation', 'snapshot-isolation', realtime),
  level('strong-session-snapshot-isolation', 'snapshot-isolation', session),
  level('snapshot-isolation', 'snapshot-isolation', none),
  level('read-committed', 'read-committed', none),
  level('read-uncommitted', 'read-uncommitted', none),
];

export function isolationNamed(name: string): Isolation | null {
  return isolations.find((each) => each.name === name) ?? null;
}

/** Violations that are not cycles. */
type Phenomenon =
  | 'duplicate-elements'
  | 'unwritten-read'
  | 'dirty-update'
  | 'cyclic-versions'
  | 'G1a'
  | 'G1b'
  | 'incompatible-order'
  | 'reordered-appends'
  | 'fractured-read'
  | 'internal'
  | 'lost-update';

const uncommitted: readonly Phenomenon[] = [
  'duplicate-elements',
  'unwritten-read',
  'dirty-update',
  'cyclic-versions',
  'reordered-appends',
];
const committed: readonly Phenomenon[] = [...uncommitted, 'G1a', 'G1b', 'incompatible-order'];
const snapshot: readonly Phenomenon[] = [...committed, 'internal', 'lost-update', 'fractured-read'];

const phenomena: Readonly<Record<Family, readonly Phenomenon[]>> = {
  'read-uncommitted': uncommitted,
  'read-committed': committed,
  'snapshot-isolation': snapshot,
  serializable: snapshot,
};

const shapes: Readonly<Record<Family, readonly CycleShape[]>> = {
  'read-uncommitted': ['G0'],
  'read-committed': ['G0', 'G1c'],
  'snapshot-isolation': ['G0', 'G1c', 'G-single', 'G-nonadjacent'],
  serializable: ['G0', 'G1c', 'G-single', 'G-nonadjacent', 'G2'],
};

export function forbids({ family }: Isolation, { phenomenon, isFutureRead }: Finding): boolean {
  return isFutureRead === true || phenomena[family].includes(phenomenon);
}

/** Returns the shapes of cycles that the level forbids, most serious first. */
export function forbiddenShapes({ family }: Isolation): readonly CycleShape[] {
  return shapes[family];
}
