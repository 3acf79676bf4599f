// What the responses of etcd prove about requests without a response. A range response shows at which
// revision each key was changed last, so most of these requests can have taken effect at one revision only.
// Without this, a search would notice a wrong guess only thousands of operations later.

import { firstWhere } from '../../../core/model/binary-search.ts';
import { isLargeInteger } from '../../../foundation/input/exact-json.ts';
import type { Operation } from '../history/history.ts';
import { isList, isMap, type Json, type JsonMap, show } from '../history/json.ts';

/** What a request changed in the store. */
export type RevisionChange =
  | readonly [kind: 'put', key: string, content: string, lease: LeaseId]
  | readonly [kind: 'delete', key: string]
  | readonly [kind: 'grant' | 'revoke', lease: LeaseId];

interface Version {
  /** The revision that wrote it. */
  readonly modified: number;
  /** The value, or null if only the key was read. */
  readonly content: string | null;
  /** The newest revision at which it was read. */
  seenUntil: number;
}

export class EtcdInference {
  /** The newest revision in any response. No response depends on what happened after it. */
  readonly #newest: number;
  readonly #written: ReadonlySet<number>;
  /** For each revision, the number of responses with that revision or a newer one. */
  readonly #responsesFrom: readonly number[];
  /** The observed versions of each key, oldest first. */
  readonly #versions = new Map<string, readonly Version[]>();
  /** For each revision, the keys that reads show to have been changed at it. */
  readonly #keysAt = new Map<number, Set<string>>();
  /** The revision that wrote each key and content, or null if several requests could have written it. */
  readonly #revisionOf = new Map<string, number | null>();

  constructor(operations: readonly Operation[]) {
    this.#newest = newestRevision(operations);
    this.#written = writtenRevisions(operations);
    this.#responsesFrom = countResponses(operations, this.#newest);
    const versions = new Map<string, Map<number, Version>>();
    for (const operation of operations) addVersions(versions, operation);
    for (const [key, row] of versions) {
      const sorted = [...row.values()].sort((a, b) => a.modified - b.modified);
      this.#versions.set(key, sorted);
      for (const { modified } of sorted)
        this.#keysAt.set(modified, (this.#keysAt.get(modified) ?? new Set()).add(key));
    }
    this.#findWriters(operations);
  }

  responsesFrom(revision: number): number {
    return this.#responsesFrom[revision] ?? 0;
  }

  /** Returns true if a request without a response can have made these changes at this revision. */
  allows(revision: number, changes: readonly RevisionChange[]): boolean {
    if (revision > this.#newest || this.#written.has(revision)) return false;
    const puts = new Set(changes.flatMap(([kind, key]) => (kind === 'put' ? [key] : [])));
    for (const key of this.#keysAt.get(revision) ?? []) if (!puts.has(key)) return false;
    return changes.every((change) => this.#allowsChange(revision, change));
  }

  #allowsChange(revision: number, change: RevisionChange): boolean {
    if (change[0] !== 'put' && change[0] !== 'delete') return true;
    const [kind, key, content = ''] = change;
    const versions = this.#versions.get(key) ?? [];
    const before = versions[firstFrom(versions, revision) - 1];
    if (before !== undefined && before.seenUntil >= revision) return false;
    if (kind === 'delete') return true;
    const same = versions[firstFrom(versions, revision)];
    if (same?.modified === revision && same.content !== null && same.content !== content)
      return false;
    return (this.#revisionOf.get(nameOf(key, content)) ?? revision) === revision;
  }

  #findWriters(operations: readonly Operation[]): void {
    const tried = new Set<string>();
    const repeated = new Set<string>();
    for (const { input } of operations) {
      const { OperationsOnSuccess: success, OperationsOnFailure: failure } = mapOf(
        mapOf(input).Txn,
      );
      for (const { Type: type, Put: put } of [...listOf(success), ...listOf(failure)]) {
        if (type !== 'put-operation') continue;
        const name = nameOf(textOf(mapOf(put).Key), contentOf(mapOf(put).Value));
        if (tried.has(name)) repeated.add(name);
        tried.add(name);
      }
    }
    for (const [key, versions] of this.#versions)
      for (const { modified, content } of versions) {
        const name = nameOf(key, content ?? '');
        if (content !== null) this.#revisionOf.set(name, repeated.has(name) ? null : modified);
      }
  }
}

const nameOf = (key: string, content: string): string => `${key} ${content}`;

/** The position of the first version that is not older than the revision. */
function firstFrom(versions: readonly Version[], revision: number): number {
  return firstWhere(versions, ({ modified }) => modified >= revision);
}

function addVersions(versions: Map<string, Map<number, Version>>, operation: Operation): void {
  if (operation.outcome !== 'ok') return;
  for (const { asked, found, seenAt } of rangesOf(operation))
    for (const { Key: name, Value: value, ModRevision: modRevision } of listOf(found.KVs)) {
      const key = textOf(name);
      const modified = numberOf(modRevision);
      const row = versions.get(key) ?? new Map<number, Version>();
      versions.set(key, row);
      const known = row.get(modified);
      const content = asked.KeysOnly === true ? (known?.content ?? null) : contentOf(value);
      const seenUntil = Math.max(seenAt, modified, known?.seenUntil ?? 0);
      row.set(modified, { modified, content, seenUntil });
    }
}

interface FoundRange {
  readonly asked: JsonMap;
  readonly found: JsonMap;
  /** The revision at which the result was current. */
  readonly seenAt: number;
}

function rangesOf(operation: Operation): readonly FoundRange[] {
  const asked = mapOf(mapOf(operation.input).Range);
  const { Range: found, Revision: now } = mapOf(operation.output);
  if (isMap(found)) return [{ asked, found, seenAt: numberOf(asked.Revision) || numberOf(now) }];
  // The reads of a transaction may have come before its own write, so they count as seen at the revision
  // before the one in the response.
  return executed(operation).map(([step, result]) => ({
    asked: mapOf(step.Range),
    found: result,
    seenAt: numberOf(now) - 1,
  }));
}

/**
 * Returns the revisions that writes with a known response created. No other operation can have created them.
 */
function writtenRevisions(operations: readonly Operation[]): ReadonlySet<number> {
  return new Set(operations.filter(writes).map(({ output }) => numberOf(mapOf(output).Revision)));
}

/**
 * Finds a response with an older revision than one that had returned before its call. Returns both
 * operations.
 */
export function findOldRevision(operations: readonly Operation[]): readonly Operation[] | null {
  const revisionOf = ({ output }: Operation): number => numberOf(mapOf(output).Revision);
  const answered = operations.filter(({ outcome }) => outcome === 'ok');
  const returned = [...answered].sort((a, b) => (a.return ?? 0) - (b.return ?? 0));
  let newest: Operation | undefined;
  let next = 0;
  for (const each of [...answered].sort((a, b) => a.call - b.call)) {
    for (; (returned[next]?.return ?? Infinity) < each.call; next++) {
      const before = returned[next];
      if (before === undefined) break;
      if (newest === undefined || revisionOf(before) > revisionOf(newest)) newest = before;
    }
    if (newest !== undefined && revisionOf(each) < revisionOf(newest)) return [newest, each];
  }
  return null;
}

function countResponses(operations: readonly Operation[], newest: number): readonly number[] {
  const counts = Array.from({ length: newest + 1 }, () => 0);
  for (const { output, outcome } of operations) {
    const revision = numberOf(mapOf(output).Revision);
    if (outcome === 'ok') counts[revision] = (counts[revision] ?? 0) + 1;
  }
  for (let revision = newest - 1; revision >= 0; revision--)
    counts[revision] = (counts[revision] ?? 0) + (counts[revision + 1] ?? 0);
  return counts;
}

function newestRevision(operations: readonly Operation[]): number {
  return operations.reduce(
    (last, { output }) => Math.max(last, numberOf(mapOf(output).Revision)),
    1,
  );
}

/**
 * Checks that the history has enough writes to account for all revisions of etcd. If not, the operations of
 * some clients are missing, and any verdict would be wrong. Returns a message in that case, or else null.
 */
export function missingWrites(operations: readonly Operation[]): string | null {
  const written = writtenRevisions(operations);
  const newest = newestRevision(operations);
  const others = operations.filter(mayWrite);
  const missing = newest - 1 - written.size - others.length;
  if (missing <= 0) return null;
  const why = `at least ${missing} of ${newest} revisions were written by no operation`;
  return `${why}, so clients are missing; check the directory that contains all clients`;
}

// The requests and responses of etcd's API as its robustness tests write them, and how they are printed.

export const mapOf = (value: Json | undefined): JsonMap => (isMap(value) ? value : {});
export const listOf = (value: Json | undefined): readonly JsonMap[] =>
  isList(value) ? value.map(mapOf) : [];
export const textOf = (value: Json | undefined): string => (typeof value === 'string' ? value : '');
export const numberOf = (value: Json | undefined): number =>
  typeof value === 'number' ? value : 0;

/** A lease id, or 0 for none. It has 64 bits, so it may be a string of digits. */
export type LeaseId = number | string;
export const leaseOf = (value: Json | undefined): LeaseId =>
  isLargeInteger(value) ? value : numberOf(value);

/** Old and new versions of the tests differ in which empty fields they write. */
export const contentOf = (value: Json | undefined): string => {
  const { Value: text, Hash: hash } = mapOf(value);
  return textOf(text) === '' && numberOf(hash) !== 0 ? `#${numberOf(hash)}` : `"${textOf(text)}`;
};

export function isRead(request: Json): boolean {
  const { Type: type, Txn: txn } = mapOf(request);
  if (type === 'range') return true;
  const steps = [
    ...listOf(mapOf(txn).OperationsOnSuccess),
    ...listOf(mapOf(txn).OperationsOnFailure),
  ];
  return type === 'txn' && steps.every(({ Type: each }) => each === 'range-operation');
}

/** The steps that were executed, and their results. */
function executed({ input, output }: Operation): readonly (readonly [JsonMap, JsonMap])[] {
  const txn = mapOf(mapOf(input).Txn);
  const answer = mapOf(mapOf(output).Txn);
  const steps = answer.Failure === true ? txn.OperationsOnFailure : txn.OperationsOnSuccess;
  const results = listOf(answer.Results);
  return listOf(steps).map((step, at) => [step, results[at] ?? {}]);
}

/** Returns true if the response proves that the operation made a new revision. */
function writes(operation: Operation): boolean {
  if (operation.outcome !== 'ok' || operation.f !== 'txn') return false;
  return executed(operation).some(([{ Type: type, Put: put }, { Deleted: deleted }]) =>
    type === 'put-operation' ? leaseOf(mapOf(put).LeaseID) === 0 : numberOf(deleted) > 0,
  );
}

/**
 * Could the operation have made a new revision without its response showing it? A put does nothing if its
 * lease no longer exists.
 */
function mayWrite(operation: Operation): boolean {
  const { f, input, outcome } = operation;
  if (f === 'leaseRevoke' || (outcome === 'unknown' && !isRead(input))) return true;
  return !writes(operation) && executed(operation).some(([{ Type }]) => Type === 'put-operation');
}

/** For example `put "a" "1" → revision 7`. */
export function showRequest({ input, output, outcome }: Operation): string {
  const { Type: type, Range: range, Txn: txn } = mapOf(input);
  const { Revision: revision, Txn: result, Range: found } = mapOf(output);
  const end = outcome === 'ok' ? `revision ${numberOf(revision)}` : 'unknown';
  if (type === 'range') {
    const { Start: start = null, Revision: old } = mapOf(range);
    const at = numberOf(old) === 0 ? '' : ` at revision ${numberOf(old)}`;
    return `range ${show(start)}${at} → ${numberOf(mapOf(found).Count)} keys, ${end}`;
  }
  if (type !== 'txn') return `${String(type)} → ${end}`;
  const { Conditions: conditions, OperationsOnSuccess: success } = mapOf(txn);
  const tests = listOf(conditions).map(
    ({ Key: key = null, ExpectedRevision: expected }) => `${show(key)} at ${numberOf(expected)}`,
  );
  const condition = tests.length === 0 ? '' : `if ${tests.join(', ')}: `;
  const isRefused = mapOf(result).Failure === true;
  const steps = listOf(success).map(showStep).join(', ');
  return `${condition}${steps} → ${isRefused ? 'condition failed, ' : ''}${end}`;
}

function showStep({ Type: type, Put: put, Delete: deletion }: JsonMap): string {
  const { Key: key = null, Value: value = null } = mapOf(put);
  if (type === 'put-operation') return `put ${show(key)} ${show(mapOf(value).Value ?? null)}`;
  return type === 'delete-operation' ? `delete ${show(mapOf(deletion).Key ?? null)}` : 'range';
}
