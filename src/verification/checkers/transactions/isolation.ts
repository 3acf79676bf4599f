// Checks whether a history of transactions satisfies an isolation level (Adya 1999; Kingsbury &
// Alvaro 2020, Elle). Reports violations that are not cycles first, then the smallest cycle of each
// forbidden shape.

import type { Operation } from '../history/history.ts';
import { canonical, isList } from '../history/json.ts';
import {
  type Anomaly,
  type Budget,
  type CheckerResult,
  resultOf,
  unknownResult,
  validResult,
  withDoubt,
} from '../result.ts';
import {
  type Analysis,
  type Finding,
  forbiddenShapes,
  forbids,
  type Isolation,
} from './anomalies.ts';
import {
  type Cycle,
  type CycleFinding,
  type CycleShape,
  type DependencyGraph,
  type EdgeKind,
  edges,
  findCycle,
  hasCycles,
} from './dependency-graph.ts';
import { analyzeListAppend } from './list-append.ts';
import { analyzeRwRegister } from './rw-register.ts';
import {
  addProcessOrder,
  addRealtimeOrder,
  showSteps,
  type Transaction,
  transactionsOf,
  type WriteWord,
} from './steps.ts';

interface TransactionOptions {
  readonly operations: readonly Operation[];
  readonly word: WriteWord;
  readonly isolation: Isolation;
  /** Accept reads of values that no transaction of the history wrote. */
  readonly allowUnwritten: boolean;
  /** Valid even if no transaction depends on another. */
  readonly allowIndependent?: boolean;
  readonly budget: Budget;
}

export function checkTransactions(options: TransactionOptions): CheckerResult {
  const about = { model: options.isolation.name, operations: options.operations.length };
  const transactions = transactionsOf(options.operations, options.word);
  if ('kind' in transactions)
    return unknownResult(about, `line ${transactions.line}: ${transactions.why}`);
  const analysis =
    options.word === 'append'
      ? analyzeListAppend(transactions)
      : analyzeRwRegister(transactions, options.isolation);
  if (analysis.kind === 'fault') return unknownResult(about, analysis.why);
  const seen = analysis.findings
    .filter((finding) => forbids(options.isolation, finding))
    .filter(({ phenomenon }) => !(options.allowUnwritten && phenomenon === 'unwritten-read'))
    .map(anomalyOf);
  const { found, gaveUp } = findCycles(options, analysis);
  // List these two anomalies last, because a cycle of transactions usually shows the same violation and
  // explains it better.
  const isSecondary = ({ name }: Anomaly): boolean =>
    name === 'cyclic-versions' || name === 'fractured-read';
  const plain = seen.filter((each) => !isSecondary(each));
  const anomalies = [...plain, ...found, ...seen.filter(isSecondary)];
  if (anomalies.length > 0) return resultOf(about, anomalies);
  if (gaveUp.length > 0)
    return unknownResult(
      about,
      `the timeout was reached before the search for ${gaveUp.join(', ')} was complete`,
    );
  if (analysis.graph.dataEdgeCount === 0 && !options.allowIndependent)
    return unknownResult(about, 'no transaction depends on another, so there is nothing to check');
  const isBlind =
    !options.allowIndependent && !transactions.some((each) => readsOthers(each, options.word));
  return withDoubt(validResult(about), isBlind && noValueRead);
}

const noValueRead =
  'no transaction read what another wrote, so a store that forgets all writes would pass too; ' +
  'read keys after writing them';

/** Returns true if the transaction has read a value, or an element of a list, that it did not write. */
function readsOthers({ steps }: Transaction, word: WriteWord): boolean {
  const isOwn = (key: string, text: string): boolean =>
    steps.some((step) => step.kind === 'write' && step.key === key && step.text === text);
  return steps.some(({ kind, key, value }) => {
    const values = word === 'append' && isList(value) ? value : [value];
    return kind === 'read' && values.some((each) => each !== null && !isOwn(key, canonical(each)));
  });
}

function anomalyOf({ phenomenon, why, transactions }: Finding): Anomaly {
  return {
    name: phenomenon,
    why: `${phenomenon}: ${why}`,
    story: [],
    witness: transactions.map(({ operation }) => operation),
  };
}

interface Found {
  readonly found: readonly Anomaly[];
  readonly gaveUp: readonly CycleShape[];
}

function findCycles(options: TransactionOptions, { graph, committed }: Analysis): Found {
  const timed = options.isolation.timeMasks.length;
  if (timed > 1) addProcessOrder(graph, committed);
  if (timed > 2) addRealtimeOrder(graph, committed);
  const timeMasks = options.isolation.timeMasks.filter((mask) => hasCycles(graph, mask));
  const found: Anomaly[] = [];
  const gaveUp: CycleShape[] = [];
  for (const shape of forbiddenShapes(options.isolation)) {
    for (const timeMask of timeMasks) {
      const finding: CycleFinding = findCycle({ graph, shape, timeMask, budget: options.budget });
      if (finding.kind === 'gave-up') gaveUp.push(shape);
      if (finding.kind !== 'cycle') continue;
      const { nodes } = finding;
      found.push(explainCycle({ graph, nodes, shape, timeMask, committed, word: options.word }));
      break;
    }
  }
  return { found, gaveUp };
}

// Explains a cycle: its transactions, and why each of them must come before the next, so that the
// last must come before the first.

interface FoundCycle {
  readonly graph: DependencyGraph;
  readonly nodes: Cycle;
  readonly shape: CycleShape;
  readonly timeMask: number;
  readonly committed: readonly Transaction[];
  readonly word: WriteWord;
}

interface Step {
  readonly kind: EdgeKind;
  readonly why: string;
}

const meaning: Readonly<Record<CycleShape, string>> = {
  G0: 'write cycle: the transactions overwrote each other',
  G1c: 'circular information flow: each transaction depends on the others',
  'G-single': 'read skew: a transaction missed a write that must come before it',
  'G-nonadjacent': 'transactions missed writes of each other, but never two in a row',
  G2: 'write skew: transactions missed writes of each other',
};

function explainCycle(cycle: FoundCycle): Anomaly {
  const { nodes, graph, committed, word } = cycle;
  const members = nodes.flatMap((node) => committed.find((each) => each.node === node) ?? []);
  const steps = nodes.map((node, at) =>
    stepBetween(graph, cycle, [node, nodes[(at + 1) % nodes.length] ?? 0]),
  );
  const shape = shapeOf(steps);
  const name = `${shape}${suffix(steps)}`;
  const label = (at: number): string => `T${(at % members.length) + 1}`;
  return {
    name,
    why: `${name}, a cycle of ${members.length} transactions; ${meaning[shape]}`,
    story: [
      ...members.map((each, at) => `${label(at)} = ${describe(each, word)}`),
      ...steps.map(
        ({ kind, why }, at) =>
          `${label(at)} before ${label(at + 1)} (${kind}): ${withLabels(why, label, at)}`,
      ),
      `so ${label(0)} would have to come before itself: there is no valid order`,
    ],
    witness: members.map(({ operation }) => operation),
  };
}

function stepBetween(
  graph: DependencyGraph,
  { timeMask }: FoundCycle,
  [from, to]: readonly [number, number],
): Step {
  const mask = edges.ww | edges.wr | edges.rw | timeMask;
  return graph.simplestEdge(from, to, mask) ?? { kind: 'ww', why: '' };
}

const withLabels = (why: string, label: (at: number) => string, at: number): string =>
  why
    .replace(/\bthe other\b/g, label(at))
    .replace(/\bit\b/, label(at + 1))
    .replace(/\bthat\b/, label(at));

function describe(transaction: Transaction, word: WriteWord): string {
  const { client, line, outcome } = transaction.operation;
  const who = client === null ? '' : `client ${client}, `;
  const end = outcome === 'unknown' ? ' (outcome unknown, but its write was read)' : '';
  return `${who}line ${line}: ${showSteps(transaction, word)}${end}`;
}

/** Classifies the cycle by the simplest edge between each pair of neighbors. */
function shapeOf(steps: readonly Step[]): CycleShape {
  const missed = steps.filter(({ kind }) => kind === 'rw').length;
  if (missed === 0) return steps.some(({ kind }) => kind === 'wr') ? 'G1c' : 'G0';
  if (missed === 1) return 'G-single';
  const adjacent = steps.some(
    ({ kind }, at) => kind === 'rw' && steps[(at + 1) % steps.length]?.kind === 'rw',
  );
  return adjacent ? 'G2' : 'G-nonadjacent';
}

function suffix(steps: readonly Step[]): string {
  if (steps.some(({ kind }) => kind === 'realtime')) return '-realtime';
  return steps.some(({ kind }) => kind === 'process') ? '-process' : '';
}
