// Analyzes registers that are read and overwritten. Each value is written only once, so a read
// shows which write it saw. The order of versions is known only in part, so some
// anomalies are not found, but those that are found are certain.

import { countEach } from '../../../foundation/arrays.ts';
import { type Json, show } from '../history/json.ts';
import {
  type Analysis,
  checkRegisterSteps,
  type Finding,
  findLostUpdates,
  type Isolation,
  nameOf,
} from './anomalies.ts';
import { componentsOf, DependencyGraph, edges } from './dependency-graph.ts';
import { addOverwrites } from './overwrites.ts';
import {
  duplicateWrite,
  externalReads,
  finalWrites,
  type MalformedHistory,
  realtimePairs,
  type Transaction,
  type TransactionStep,
} from './steps.ts';

interface Write {
  readonly transaction: Transaction;
  readonly value: Json;
  /** True if this is its transaction's last write to the key. */
  readonly isFinal: boolean;
}

/** The writes by key, and then by the canonical text of their value. */
type Writes = ReadonlyMap<string, ReadonlyMap<string, Write>>;

export function analyzeRwRegister(
  transactions: readonly Transaction[],
  isolation: Isolation,
): Analysis | MalformedHistory {
  const writes = writesOf(transactions);
  if ('kind' in writes) return writes;
  const committed = committedOf(transactions, writes);
  const ok = transactions.filter(({ outcome }) => outcome === 'ok');
  const graph = new DependencyGraph(transactions.length);
  const findings: Finding[] = ok.flatMap((each) => [
    ...checkRegisterSteps(each),
    ...each.steps.flatMap((step) => checkRead(each, step, writes)),
  ]);
  for (const [key, accesses] of accessesByKey(committed))
    findings.push(...addDependencies(graph, { key, accesses, writes, isolation }));
  const isCommitted = new Set(committed);
  addOverwrites(graph, ok, ({ key, text }) => {
    const writer = writes.get(key)?.get(text)?.transaction;
    return writer !== undefined && isCommitted.has(writer) ? writer : undefined;
  });
  findings.push(...findLostUpdates(ok), ...ok.flatMap((each) => findFracturedRead(each, writes)));
  return { kind: 'analysis', graph, findings, committed };
}

function writesOf(transactions: readonly Transaction[]): Writes | MalformedHistory {
  const writes = new Map<string, Map<string, Write>>();
  for (const transaction of transactions) {
    const last = new Set(finalWrites(transaction));
    for (const step of transaction.steps) {
      if (step.kind !== 'write') continue;
      const row = writes.get(step.key) ?? new Map<string, Write>();
      writes.set(step.key, row);
      const known = row.get(step.text);
      if (known !== undefined) return duplicateWrite('w', step, known.transaction, transaction);
      row.set(step.text, { transaction, value: step.value, isFinal: last.has(step) });
    }
  }
  return writes;
}

/** Transactions that returned ok, and those with unknown outcome of which a write was read. */
function committedOf(transactions: readonly Transaction[], writes: Writes): readonly Transaction[] {
  const seen = new Set<Transaction>();
  for (const { outcome, steps } of transactions)
    for (const { kind, key, text } of steps) {
      const writer = writes.get(key)?.get(text)?.transaction;
      if (outcome === 'ok' && kind === 'read' && writer !== undefined) seen.add(writer);
    }
  return transactions.filter(
    (each) => each.outcome === 'ok' || (each.outcome === 'unknown' && seen.has(each)),
  );
}

function checkRead(
  transaction: Transaction,
  step: TransactionStep,
  writes: Writes,
): readonly Finding[] {
  if (step.kind !== 'read' || step.text === initialVersion) return [];
  const write = writes.get(step.key)?.get(step.text);
  const seen = `${nameOf(transaction)} read ${show(step.value)} from key ${step.key}`;
  if (write === undefined) {
    const isDefault = step.value === 0 || step.value === '';
    const why = `${seen}, which was never written${isDefault ? '; a missing key reads as null' : ''}`;
    return [{ phenomenon: 'unwritten-read', why, transactions: [transaction] }];
  }
  const writer = write.transaction;
  if (writer === transaction) return [];
  if (writer.outcome === 'fail') {
    const why = `${seen}, which was written by ${nameOf(writer)}, which failed (aborted read)`;
    return [{ phenomenon: 'G1a', why, transactions: [writer, transaction] }];
  }
  if (write.isFinal) return [];
  const why = `${seen}, which ${nameOf(writer)} wrote and then overwrote itself (intermediate read)`;
  return [{ phenomenon: 'G1b', why, transactions: [writer, transaction] }];
}

/**
 * Finds a transaction that saw only part of another one. For example, T1 and T2 both write x and y, and the
 * reader gets x from T1 and y from T2. The dependency graph shows no cycle for this unless the writers also
 * read those keys, so it needs a check of its own.
 */
function findFracturedRead(reader: Transaction, writes: Writes): readonly Finding[] {
  const sources = new Map<string, Transaction>();
  for (const { key, text } of externalReads(reader)) {
    const writer = writes.get(key)?.get(text)?.transaction;
    if (writer !== undefined && writer !== reader && writer.outcome !== 'fail')
      sources.set(key, writer);
  }
  // `hiddenBy.get(a).get(b)` is a key that the writer `a` wrote, but for which the reader saw the value of
  // `b`.
  const hiddenBy = new Map<Transaction, Map<Transaction, string>>();
  for (const writer of new Set(sources.values())) {
    const others = new Map<Transaction, string>();
    for (const { key } of finalWrites(writer)) {
      const other = sources.get(key);
      if (other === undefined || other === writer) continue;
      others.set(other, key);
      const otherKey = hiddenBy.get(other)?.get(writer);
      if (otherKey === undefined) continue;
      const seen = `key ${key} from ${nameOf(other)} and key ${otherKey} from ${nameOf(writer)}`;
      const why = `${nameOf(reader)} read ${seen}, although each of them wrote both keys`;
      return [{ phenomenon: 'fractured-read', why, transactions: [other, writer, reader] }];
    }
    hiddenBy.set(writer, others);
  }
  return [];
}

function accessesByKey(committed: readonly Transaction[]): ReadonlyMap<string, readonly Access[]> {
  const accesses = new Map<string, Access[]>();
  for (const transaction of committed) {
    const reads = transaction.outcome === 'ok' ? externalReads(transaction) : [];
    const read = new Map(reads.map(({ key, text }) => [key, text]));
    const written = new Map(finalWrites(transaction).map(({ key, text }) => [key, text]));
    for (const key of new Set([...read.keys(), ...written.keys()])) {
      const row = accesses.get(key) ?? [];
      accesses.set(key, row);
      row.push({ transaction, read: read.get(key), written: written.get(key) });
    }
  }
  return accesses;
}

interface Register {
  readonly key: string;
  readonly accesses: readonly Access[];
  readonly writes: Writes;
  readonly isolation: Isolation;
}

function addDependencies(graph: DependencyGraph, register: Register): readonly Finding[] {
  const { key, accesses } = register;
  const order = versionOrder(accesses, register.isolation);
  const writers = new Map<string, Transaction>();
  const readers = new Map<string, Transaction[]>();
  for (const { transaction, read, written } of accesses) {
    if (written !== undefined) writers.set(written, transaction);
    if (read !== undefined) readers.set(read, [...(readers.get(read) ?? []), transaction]);
  }
  for (const [version, transactions] of readers)
    addReaders(graph, { key, version, transactions, writers });
  for (const [before, row] of order.later)
    for (const [after, because] of row) {
      const to = writers.get(after)?.node;
      if (to === undefined) continue;
      const from = writers.get(before)?.node;
      const next = `it wrote ${after} to key ${key}`;
      if (from !== undefined)
        graph.add({ from, to, kind: 'ww', why: `${next} after ${before}, ${because}` });
      for (const reader of readers.get(before) ?? [])
        graph.add({
          from: reader.node,
          to,
          kind: 'rw',
          why: `${next}, but the other still read ${before}`,
        });
    }
  return order.cyclic.length > 0 ? [cyclicVersions(register, order.cyclic)] : [];
}

function addReaders(
  graph: DependencyGraph,
  read: {
    readonly key: string;
    readonly version: string;
    readonly transactions: readonly Transaction[];
    readonly writers: ReadonlyMap<string, Transaction>;
  },
): void {
  const from = read.writers.get(read.version)?.node;
  if (from === undefined) return;
  const why = `it read ${read.version} from key ${read.key}`;
  for (const { node } of read.transactions) graph.add({ from, to: node, kind: 'wr', why });
}

function cyclicVersions({ key, accesses }: Register, versions: readonly string[]): Finding {
  const among = new Set(versions);
  const transactions = accesses.filter(
    ({ read, written }) => among.has(read ?? '') || among.has(written ?? ''),
  );
  const values = `the values ${versions.join(', ')} of key ${key}`;
  return {
    phenomenon: 'cyclic-versions',
    why: `${values} each come before the others, so the key returned to an old value`,
    transactions: transactions.slice(0, 8).map(({ transaction }) => transaction),
  };
}

// The order of the versions of a register, as far as it can be known. null comes first. If a
// transaction read v and then wrote w, w comes after v. If the isolation level respects time, an
// earlier access also shows an earlier version.

/** What a committed transaction read from the register and wrote to it. */
interface Access {
  readonly transaction: Transaction;
  /** Canonical text of the value read. undefined if it did not read before writing. */
  readonly read: string | undefined;
  /** Canonical text of the value written. undefined if it did not write. */
  readonly written: string | undefined;
  /** If true, time is used to order only what the transaction wrote, not what it read. */
  readonly isTimedByWriteOnly?: boolean;
}

interface VersionOrder {
  /** For each version the versions that come after it, with the reason. */
  readonly later: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** Versions that would have to come before themselves. Empty if the order is consistent. */
  readonly cyclic: readonly string[];
}

const initialVersion = 'null';

/**
 * Returns the order as far as it is known. If it has a cycle, `later` ignores the times of reads: a
 * stale read is then reported as a cycle of transactions, which is easier to understand.
 */
function versionOrder(accesses: readonly Access[], isolation: Isolation): VersionOrder {
  const whole = orderOf(accesses, isolation);
  if (whole.cyclic.length === 0) return whole;
  const withoutReads = accesses.map((access): Access => ({ ...access, isTimedByWriteOnly: true }));
  const { later, cyclic } = orderOf(withoutReads, isolation);
  return { later: cyclic.length === 0 ? later : new Map(), cyclic: whole.cyclic };
}

function orderOf(accesses: readonly Access[], isolation: Isolation): VersionOrder {
  const later = new Map<string, Map<string, string>>();
  const put = (before: string | undefined, after: string | undefined, why: string): void => {
    if (before === undefined || after === undefined || before === after) return;
    if (after === initialVersion) return;
    const row = later.get(before) ?? new Map<string, string>();
    later.set(before, row);
    if (!row.has(after)) row.set(after, why);
  };
  if (isolation.family !== 'read-uncommitted')
    for (const { read, written } of accesses)
      put(read, written, `because a transaction read ${read} and wrote ${written}`);
  addTime(accesses, isolation, put);
  addInitial(accesses, later, put);
  return { later, cyclic: cyclicIn(later) };
}

type Put = (before: string | undefined, after: string | undefined, why: string) => void;

function addTime(accesses: readonly Access[], { timeMasks }: Isolation, put: Put): void {
  const mask = timeMasks.reduce((all, each) => all | each, 0);
  const of = new Map(accesses.map((access) => [access.transaction, access]));
  const both = (before: Access | undefined, after: Access | undefined, why: string): void =>
    after?.isTimedByWriteOnly === true
      ? put(before?.written, after.written, why)
      : put(before?.written ?? before?.read, after?.read ?? after?.written, why);
  if ((mask & edges.realtime) !== 0)
    for (const [before, after] of realtimePairs(accesses.map(({ transaction }) => transaction)))
      both(of.get(before), of.get(after), 'as the times of the operations show');
  if ((mask & edges.process) === 0) return;
  const latest = new Map<string, Access>();
  for (const access of accesses) {
    const { client } = access.transaction.operation;
    if (client === null) continue;
    both(latest.get(client), access, `as client ${client} accessed them in this order`);
    latest.set(client, access);
  }
}

/** Orders the initial null before every version that has no predecessor yet. */
function addInitial(
  accesses: readonly Access[],
  later: ReadonlyMap<string, ReadonlyMap<string, string>>,
  put: Put,
): void {
  const preceded = new Set([...later.values()].flatMap((row) => [...row.keys()]));
  for (const { read, written } of accesses)
    for (const version of [read, written])
      if (version !== undefined && !preceded.has(version))
        put(initialVersion, version, 'because every register starts as null');
}

function cyclicIn(later: ReadonlyMap<string, ReadonlyMap<string, string>>): readonly string[] {
  const versions = [...new Set([...later].flatMap(([before, row]) => [before, ...row.keys()]))];
  const numbers = new Map(versions.map((version, at) => [version, at]));
  const components = componentsOf(versions.length, (node) =>
    [...(later.get(versions[node] ?? '')?.keys() ?? [])].map((each) => numbers.get(each) ?? 0),
  );
  const sizes = countEach(components);
  return versions.filter((_, at) => (sizes.get(components[at] ?? -1) ?? 0) > 1);
}
