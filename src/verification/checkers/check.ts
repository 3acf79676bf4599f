// Checks a history: detects its workload, unless a model is given, and runs the checker for that
// workload. Only a history in which operations completed, and that was read as a whole, is valid.

import { coverageOf, readsAfterWrite } from './coverage.ts';
import { type Evidence, noEvidence, omissionReasons, withNothingChecked } from './evidence.ts';
import {
  type History,
  type HistoryText,
  type Malformed,
  malformed,
  type Operation,
  type OperationHistory,
  type ReplicaReport,
} from './history/history.ts';
import type { Json } from './history/json.ts';
import { findInexact } from './history/large-integers.ts';
import { readHistory } from './history/read-history.ts';
import { missingWrites } from './linearizability/etcd-inference.ts';
import { etcdStore } from './linearizability/etcd-store.ts';
import { byKey, checkLinearizability } from './linearizability/linearizability.ts';
import { multiRegister, mutex, register } from './linearizability/register.ts';
import { checkMessageLogs } from './message-logs.ts';
import { functionsOf, guarantees, modelNamed, type Workload, workloadOf } from './models.ts';
import { describeUncertainTransfers } from './replicas/balances.ts';
import { checkFinalReads, readsEveryNode } from './replicas/final-reads.ts';
import { checkReplicatedSet } from './replicas/replicated-set.ts';
import {
  type Anomaly,
  type Budget,
  type CheckerResult,
  type HistoryResult,
  resultOf,
  unknownResult,
  validResult,
  within,
} from './result.ts';
import { checkSet, checkSetFull } from './set.ts';
import { checkStore, needsStoreCheck, storeFunctions } from './store/store.ts';
import { isolationNamed } from './transactions/anomalies.ts';
import { checkTransactions } from './transactions/isolation.ts';
import { findMalformed } from './transactions/steps.ts';
import {
  checkBank,
  checkComments,
  checkConvergingCounter,
  checkConvergingSet,
  checkCounter,
  checkEchoes,
  checkLongFork,
  checkUniqueIds,
  isOnlyStale,
} from './workload-checks.ts';

export interface CheckOptions {
  /** One of `modelNames`. Default: detected from the history. */
  readonly model?: string;
  /** Isolation level for transactions. Default: strict-serializable. */
  readonly isolation?: string;
  /** Initial value of every register. Default: depends on the format of the history. */
  readonly initial?: Json;
  /** Bank accounts may have a negative balance. */
  readonly allowNegative?: boolean;
  /**
   * Reads may return values that the history never wrote. By default, a history that is marked as partial may
   * begin with such a value in each key, and has no verdict if one appears later.
   */
  readonly allowUnwritten?: boolean | undefined;
  /** True if the values are pairs of a key and a value. Default: detected from the history. */
  readonly isKeyed?: boolean;
  readonly budget: Budget;
}

/** Checks the text of a file, or reports where it is not a valid history. */
export function checkText(text: HistoryText, options: CheckOptions): HistoryResult | Malformed {
  const { isKeyed } = options;
  const history = readHistory(text, isKeyed === undefined ? {} : { isKeyed });
  return history.kind === 'malformed' ? history : checkHistory(history, options);
}

export function checkHistory(history: History, options: CheckOptions): HistoryResult | Malformed {
  if (history.kind === 'replicas') return checkReplicas(history.replicas);
  const { operations, skipped = [] } = history;
  const model = options.model === undefined ? null : modelNamed(options.model);
  const isOfStore = history.format === 'dsys' && operations.some(needsStoreCheck);
  const workload =
    model?.workload ?? (isOfStore && model === null ? 'register' : workloadOf(operations));
  const strongest = history.hasNoCalls ? 'serializable' : 'strict-serializable';
  const isolation = options.isolation ?? model?.isolation ?? strongest;
  const unchecked = (name: string, why: string): HistoryResult => ({
    ...unknownResult({ model: name, operations: operations.length }, why),
    evidence: withNothingChecked(coverageOf(history, null), omissionReasons.incomplete),
    skipped,
  });
  if (operations.length === 0)
    return unchecked(options.model ?? 'none', 'the history is empty, so there is nothing to check');
  if (workload === null) return unknownWorkload(operations);
  if (history.ambiguity !== undefined) return unchecked(workload, history.ambiguity);
  const wrong =
    foreignOperation(history, workload) ??
    findMalformed(operations) ??
    findInexact(operations, workload);
  if (wrong !== null) return wrong;
  const result = checkAndBlame({ history, workload, isolation, options });
  const coverage = coverageOf(history, workload, result);
  const isTimed = !isTransactional(workload) || isolationNamed(isolation)?.timeMasks.length !== 1;
  return {
    ...validOnlyWithEvidence(result, { history, workload, isTimed, coverage }),
    promise: promiseOf(workload, isolation, operations),
    skipped,
    evidence:
      result.verdict === 'unknown'
        ? withNothingChecked(coverage, omissionReasons.incomplete)
        : coverage,
  };
}

function checkReplicas(replicas: readonly ReplicaReport[]): HistoryResult {
  const result = checkConvergence({ replicas, atTheEnd: false });
  const { length } = replicas;
  const all = { ...noEvidence, operations: length, answered: length, checked: length };
  const evidence =
    result.verdict === 'unknown' ? withNothingChecked(all, 'nothing to compare them with') : all;
  return { ...result, promise: guarantees.convergence, evidence };
}

const isTransactional = (workload: Workload): boolean =>
  workload === 'list-append' || workload === 'rw-register';

function promiseOf(workload: Workload, isolation: string, all: readonly Operation[]): string {
  if (workload === 'register' && all.some(({ f }) => f === 'txn'))
    return `${guarantees.register}, and transactions are strict serializable`;
  if (workload === 'set' && readsEveryNode(all))
    return 'every node keeps the acknowledged elements, and has all of them in the end';
  return isTransactional(workload)
    ? `${guarantees[workload]} satisfy ${isolation}`
    : guarantees[workload];
}

const onlyWrites =
  'nothing was read after it was written, so a lost write would go unnoticed; read the keys at the end';

/** Changes the verdict `valid` to `unknown` if too little was checked to support it. */
function validOnlyWithEvidence(
  result: CheckerResult,
  facts: {
    readonly history: OperationHistory;
    readonly workload: Workload;
    readonly isTimed: boolean;
    readonly coverage: Evidence;
  },
): CheckerResult {
  const { history, workload, isTimed, coverage } = facts;
  if (result.verdict !== 'valid') return result;
  if (result.why !== undefined) return unknownResult(result, result.why);
  if (history.operations.every(({ outcome }) => outcome !== 'ok'))
    return unknownResult(result, 'no operation completed, so there is nothing to check');
  if (coverage.checked === 0) return unknownResult(result, 'no result could be checked');
  if (workload === 'register' && !readsAfterWrite(history.operations))
    return unknownResult(result, onlyWrites);
  if (history.hasNoCalls && isTimed)
    return unknownResult(result, 'the file has no calls (type invoke), only what they returned');
  const strange = history.skipped?.find(({ isUnderstood }) => !isUnderstood);
  if (strange === undefined) return result;
  const { what, count, line } = strange;
  const why = `${what} may belong to the history: ${count}, the first on line ${line}`;
  return unknownResult(result, `${why}; without them it is valid`);
}

/** Finds the first operation that does not belong to the workload. */
function foreignOperation(
  { operations, format }: OperationHistory,
  workload: Workload,
): Malformed | null {
  const isOfStore =
    format === 'dsys' && workload === 'register' && operations.some(needsStoreCheck);
  const known = isOfStore ? storeFunctions : functionsOf[workload];
  const wrong = operations.find(({ f }) => !known.includes(f));
  if (wrong === undefined) return null;
  return malformed(wrong.line, `${known.join(', ')} (model ${workload})`, wrong.f);
}

function unknownWorkload(operations: readonly Operation[]): Malformed {
  const names = [...new Set(operations.map(({ f }) => f))];
  return malformed(
    operations[0]?.line ?? 1,
    'operations of a single known workload',
    names.join(', '),
  );
}

interface CheckCase {
  readonly history: OperationHistory;
  readonly workload: Workload;
  readonly isolation: string;
  readonly options: CheckOptions;
}

/** The budget of the second check, which is small because it only adds a hint. */
const blameQuestionsMax = 2000;

/**
 * Checks the history, and adds a hint if a violation depends on an adapter's claim that some writes had no
 * effect.
 */
function checkAndBlame(whole: CheckCase): CheckerResult {
  const { history, options } = whole;
  const result = checkNodes(whole);
  const claim = [...(result.witness ?? []), ...history.operations].find((each) => each.hadNoEffect);
  if (result.verdict !== 'invalid' || claim === undefined) return result;
  const operations = history.operations.map((each): Operation => {
    const open = { client: null, outcome: 'unknown', return: null } as const;
    return each.hadNoEffect ? { ...each, ...open, times: [each.times[0], null] } : each;
  });
  const lenient = { ...options, budget: within(options.budget, blameQuestionsMax) };
  const { verdict } = checkNodes({
    ...whole,
    history: { ...history, operations },
    options: lenient,
  });
  if (verdict !== 'valid') return result;
  // For a counter or a bank, also mention that the server may be at fault. A sum does not show which writes
  // it includes, so a wrong claim by the adapter looks the same as a lost or repeated write.
  const isSum = whole.workload === 'counter' || whole.workload === 'bank';
  const otherwise = isSum ? '; if it is right, the server lost or repeated writes' : '';
  const blame =
    "the adapter's hadNoEffect may be wrong: the history is valid if its failed writes can have had an " +
    `effect, such as that on line ${claim.line} (${claim.error})${otherwise}`;
  return { ...result, story: [...(result.story ?? []), blame] };
}

const onlyStale =
  'the final reads are right; if stale reads are allowed, check it with --model converging-counter';

/** Adds what the final reads at all nodes show, if the history has them, and what a sum can hide. */
function checkNodes(whole: CheckCase): CheckerResult {
  const { workload } = whole;
  const { operations } = whole.history;
  if (workload !== 'counter' && !readsEveryNode(operations)) return checkKeys(whole);
  if (workload === 'set') return checkReplicatedSet(operations);
  const result = checkKeys(whole);
  // The final reads of another tool need not agree.
  const reads = readsEveryNode(operations)
    ? operations.filter(({ isFinal, outcome }) => isFinal && outcome === 'ok')
    : [];
  const finals = checkFinalReads(workload, operations, reads);
  if (result.verdict !== 'invalid') {
    if (finals.length > 0) return resultOf(result, finals);
    return workload === 'bank'
      ? { ...describeUncertainTransfers(reads, operations), ...result }
      : result;
  }
  const hasConverged = finals.length === 0 && reads.length > 0;
  if (workload === 'counter' && hasConverged && isOnlyStale(operations))
    return { ...result, story: [onlyStale] };
  return { ...result, anomalies: [...(result.anomalies ?? []), ...finals.slice(0, 1)] };
}

/** Checks each key on its own, unless the checker does that itself. */
function checkKeys(whole: CheckCase): CheckerResult {
  const { history, workload } = whole;
  if (workload in objects) return check(whole);
  const keys = byKey(history.operations);
  if (keys.length < 2) return check(whole);
  const results = keys.map(([key, operations]) => {
    const result = check({ ...whole, history: { ...history, operations } });
    return result.why === undefined ? result : { ...result, why: `key ${key}: ${result.why}` };
  });
  const worst =
    results.find(({ verdict }) => verdict === 'invalid') ??
    results.find(({ why }) => why !== undefined) ??
    results[0];
  return { ...(worst ?? check(whole)), operations: history.operations.length };
}

const objects = {
  register,
  mutex,
  'multi-register': multiRegister,
  etcd: etcdStore,
} as const;
const withoutOptions = {
  counter: checkCounter,
  'converging-counter': checkConvergingCounter,
  'converging-set': checkConvergingSet,
  set: checkSet,
  'set-full': checkSetFull,
  'long-fork': checkLongFork,
  comments: checkComments,
  echo: checkEchoes,
  'unique-ids': checkUniqueIds,
  kafka: checkMessageLogs,
} as const;
const words = { 'list-append': 'append', 'rw-register': 'w' } as const;

function check({ history, workload, isolation, options }: CheckCase): CheckerResult {
  const { operations } = history;
  const { budget, allowNegative = false, allowUnwritten = history.isPartial ?? false } = options;
  switch (workload) {
    case 'register':
    case 'mutex':
    case 'multi-register':
    case 'etcd': {
      const missing = workload === 'etcd' ? missingWrites(operations) : null;
      if (missing !== null)
        return unknownResult({ model: workload, operations: operations.length }, missing);
      const { conventions } = history;
      const initials = options.initial === undefined ? conventions.initials : [options.initial];
      const kind = objects[workload];
      const hasAppends = () => operations.some(({ f }) => f === 'append');
      if (
        kind === register &&
        ((allowUnwritten && !hasAppends()) || operations.some(needsStoreCheck))
      )
        return checkStore(operations, {
          conventions: { ...conventions, initials },
          allowUnwritten,
          hasOtherWriters: options.allowUnwritten === true,
          budget,
        });
      return checkLinearizability({
        kind,
        operations,
        conventions: { ...conventions, initials },
        budget,
      });
    }
    case 'list-append':
    case 'rw-register': {
      const level = isolationNamed(isolation);
      if (level === null)
        return unknownResult(
          { model: isolation, operations: operations.length },
          'unknown isolation level',
        );
      return checkTransactions({
        operations,
        word: words[workload],
        isolation: level,
        allowUnwritten,
        budget,
      });
    }
    case 'bank':
      return checkBank(operations, { allowNegative });
    case 'convergence':
      return unknownResult(
        { model: workload, operations: operations.length },
        'the file contains no replica reports',
      );
    default:
      return withoutOptions[workload](operations);
  }
}

// Checks whether the replicas of a group have converged. Replicas that have applied the log up to
// the same index must have the same state, and so the same hash. At the end of a run they must also
// have reached the same index.

interface ConvergenceCase {
  readonly replicas: readonly ReplicaReport[];
  /** Also require that all replicas of a group have applied the same number of entries. */
  readonly atTheEnd: boolean;
}

export function checkConvergence({ replicas, atTheEnd }: ConvergenceCase): CheckerResult {
  const about = { model: 'convergence', operations: replicas.length };
  const groups = Map.groupBy(replicas, ({ group }) => group);
  const anomalies = [...groups.values()].flatMap((group) => [
    ...diverged(group),
    ...(atTheEnd ? behind(group) : []),
  ]);
  if (anomalies.length > 0) return resultOf(about, anomalies);
  const isCompared = [...groups.values()].some((group) => group.length > 1);
  return isCompared
    ? validResult(about)
    : unknownResult(about, 'no group has two reports to compare');
}

function anomaly(name: string, why: string): Anomaly {
  return { name, why, story: [], witness: [] };
}

function diverged(group: readonly ReplicaReport[]): readonly Anomaly[] {
  const first = new Map<number, ReplicaReport>();
  for (const each of group) {
    const other = first.get(each.appliedIndex) ?? each;
    first.set(each.appliedIndex, other);
    if (other.hash === each.hash) continue;
    const both = `${other.node} and ${each.node} both applied the log up to ${each.appliedIndex}`;
    const states = `have different states (${other.hash} and ${each.hash})`;
    return [anomaly('divergence', `group ${each.group}: ${both} but ${states}`)];
  }
  return [];
}

/** A node may report several times; only its newest report counts. */
function behind(group: readonly ReplicaReport[]): readonly Anomaly[] {
  const last = new Map<string, ReplicaReport>();
  for (const each of group) {
    const known = last.get(each.node);
    if (known === undefined || known.appliedIndex <= each.appliedIndex) last.set(each.node, each);
  }
  const sorted = [...last.values()].sort((a, b) => a.appliedIndex - b.appliedIndex);
  const [slowest] = sorted;
  const fastest = sorted.at(-1);
  if (slowest === undefined || fastest === undefined) return [];
  if (slowest.appliedIndex === fastest.appliedIndex) return [];
  const behindBy = `${slowest.node} stopped at ${slowest.appliedIndex}`;
  const ahead = `${fastest.node} is at ${fastest.appliedIndex}`;
  return [anomaly('lag', `group ${slowest.group}: ${behindBy}, ${ahead}`)];
}
