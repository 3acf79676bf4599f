// The store of etcd as etcd's own robustness tests model it: keys with revisions, transactions with
// conditions, leases, and reads of old revisions. Every change increases the revision by one.
// Compaction and defragmentation change no response that is checked here.

import { firstWhere } from '../../../core/model/binary-search.ts';
import { canonical, Interner, isMap, type Json, type JsonMap } from '../history/json.ts';
import {
  contentOf,
  EtcdInference,
  findOldRevision,
  isRead,
  type LeaseId,
  leaseOf,
  listOf,
  mapOf,
  numberOf,
  type RevisionChange,
  showRequest,
  textOf,
} from './etcd-inference.ts';
import { impossible, intervalOf, type Model, type ObjectKind } from './model.ts';

export const etcdStore: ObjectKind = {
  name: 'etcd',
  isIndivisible: true,
  says: ({ f, output, outcome, input }) =>
    ['range', 'txn', 'leaseGrant', 'leaseRevoke'].includes(f) &&
    (outcome === 'unknown' ? !isRead(input) : !textOf(mapOf(output).ClientError)),
  isReadOnly: ({ input }) => isRead(input),
  problemOf(entries) {
    const kinds = new Interner();
    const intervals = entries.map((entry) => {
      const { input, output, outcome } = entry.operation;
      return intervalOf(entry, kinds.idOf([input, outcome === 'ok' ? output : null]));
    });
    const operations = entries.map(({ operation }) => operation);
    return { intervals, model: new EtcdModel(kinds, new EtcdInference(operations)) };
  },
  shortcut: findOldRevision,
  show: showRequest,
};

interface Entry {
  readonly value: string;
  readonly modified: number;
  readonly version: number;
  readonly lease: LeaseId;
}

interface State {
  readonly revision: number;
  readonly entries: SortedMap<Entry>;
  readonly leases: ReadonlySet<LeaseId>;
  /** The state before the last change. */
  readonly before: State | null;
}

/** The size of the result cache, which only saves time. */
const knownMax = 100_000;

class EtcdModel implements Model {
  readonly initial = 0;
  readonly roles = null;
  readonly #kinds: Interner;
  readonly #evidence: EtcdInference;
  readonly #states: State[] = [
    { revision: 1, entries: new SortedMap(), leases: new Set(), before: null },
  ];
  /** Maps a state number and a change to the number of the resulting state. */
  readonly #next = new Map<string, number>();
  readonly #known = new Map<string, number>();

  constructor(kinds: Interner, evidence: EtcdInference) {
    this.#kinds = kinds;
    this.#evidence = evidence;
  }

  step(state: number, kind: number): number {
    if (!this.#isNear(state, kind)) return impossible;
    const transition = `${state} ${kind}`;
    const known = this.#known.get(transition);
    if (known !== undefined) return known;
    const after = this.#compute(state, kind);
    if (this.#known.size >= knownMax) this.#known.clear();
    this.#known.set(transition, after);
    return after;
  }

  canFollow(before: number, after: number, requiredLeft: number): boolean {
    if (after === impossible) return true;
    const revision = this.#states[after]?.revision ?? 0;
    const isSame = this.#states[before]?.revision === revision;
    return isSame || requiredLeft <= this.#evidence.responsesFrom(revision);
  }

  /**
   * Could the operation's response come from this state? A response includes its revision, which rules out
   * most operations without executing them.
   */
  #isNear(state: number, kind: number): boolean {
    const [, answer = null] = this.#kinds.valueOf(kind) as readonly Json[];
    const ahead = numberOf(mapOf(answer).Revision) - (this.#states[state]?.revision ?? 0);
    return answer === null || ahead === 0 || ahead === 1;
  }

  isPure(kind: number): boolean {
    const [request = null] = this.#kinds.valueOf(kind) as readonly Json[];
    return isRead(request);
  }

  observes(): boolean {
    return true;
  }

  isBlind(): boolean {
    return false;
  }

  describe(state: number): string {
    return `revision ${this.#states[state]?.revision ?? 0}`;
  }

  #compute(number: number, kind: number): number {
    const state = this.#states[number];
    const [request = null, answer = null] = this.#kinds.valueOf(kind) as readonly Json[];
    if (state === undefined) return impossible;
    const execution = new Execution(state);
    const result = execution.run(mapOf(request));
    const { revision, changes } = execution;
    const isNew = revision > state.revision;
    if (answer === null && isNew && !this.#evidence.allows(revision, changes)) return impossible;
    if (answer !== null && !isResponse(mapOf(answer), result)) return impossible;
    if (!execution.hasChanged) return number;
    const change = `${number} ${canonical(changes)}`;
    const next = this.#next.get(change) ?? this.#states.push(execution.after()) - 1;
    this.#next.set(change, next);
    return next;
  }
}

/** The response that etcd must give. Absent fields are not compared. */
interface ExpectedResponse {
  readonly revision: number;
  readonly isFailure?: boolean;
  readonly ranges: readonly (Range | null)[];
}

interface Range {
  readonly rows: readonly (readonly [key: string, entry: Entry])[];
  readonly count: number;
  readonly isKeysOnly: boolean;
  readonly deleted?: number;
}

/** Executes one request on a copy of the state. */
class Execution {
  readonly changes: RevisionChange[] = [];
  readonly #state: State;
  #entries: SortedMap<Entry>;
  #leases: ReadonlySet<LeaseId>;
  #isNewRevision = false;

  constructor(state: State) {
    this.#state = state;
    this.#entries = state.entries;
    this.#leases = state.leases;
  }

  get hasChanged(): boolean {
    return this.changes.length > 0;
  }

  get revision(): number {
    return this.#state.revision + (this.#isNewRevision ? 1 : 0);
  }

  after(): State {
    const entries = this.#entries;
    const leases = this.#leases;
    return { revision: this.revision, entries, leases, before: this.#state };
  }

  run({
    Type: type,
    Range: range,
    Txn: txn,
    LeaseGrant: grant,
    LeaseRevoke: revoke,
  }: JsonMap): ExpectedResponse {
    if (type === 'range') return { revision: this.revision, ranges: [this.#rangeAt(mapOf(range))] };
    if (type === 'txn') return this.#transaction(mapOf(txn));
    const lease = leaseOf(mapOf(grant ?? revoke).LeaseID);
    if (type === 'leaseRevoke') this.#revoke(lease);
    else if (lease !== 0) {
      this.#leases = new Set([...this.#leases, lease]);
      this.changes.push(['grant', lease]);
    }
    return { revision: this.revision, ranges: [] };
  }

  /** Returns null for a revision that does not exist yet. */
  #rangeAt(range: JsonMap): Range | null {
    const wanted = numberOf(range.Revision);
    let state: State | null = this.#state;
    while (wanted !== 0 && state !== null && state.revision > wanted) state = state.before;
    const isFuture = state === null || (wanted !== 0 && state.revision !== wanted);
    return isFuture || state === null ? null : rangeOf(state.entries, range);
  }

  #transaction(txn: JsonMap): ExpectedResponse {
    const isFailure = !listOf(txn.Conditions).every((condition) => this.#holds(condition));
    const steps = listOf(isFailure ? txn.OperationsOnFailure : txn.OperationsOnSuccess);
    const ranges = steps.map((step) => this.#step(step));
    return { revision: this.revision, isFailure, ranges };
  }

  #holds({ Key: key, ExpectedRevision: revision, ExpectedVersion: version }: JsonMap): boolean {
    const entry = this.#entries.get(textOf(key));
    return numberOf(version) > 0
      ? entry?.version === version
      : (entry?.modified ?? 0) === numberOf(revision);
  }

  #step({ Type: type, Range: range, Put: put, Delete: deletion }: JsonMap): Range {
    const done = { rows: [], count: 0, isKeysOnly: false };
    if (type === 'range-operation') return rangeOf(this.#entries, mapOf(range));
    if (type === 'put-operation') this.#put(mapOf(put));
    else if (this.#delete(textOf(mapOf(deletion).Key))) return { ...done, deleted: 1 };
    return done;
  }

  #put({ Key: name, Value: value, LeaseID: id }: JsonMap): void {
    const key = textOf(name);
    const lease = leaseOf(id);
    if (lease !== 0 && !this.#leases.has(lease)) return;
    const version = (this.#entries.get(key)?.version ?? 0) + 1;
    const modified = this.#state.revision + 1;
    this.#entries = this.#entries.with(key, { value: contentOf(value), modified, version, lease });
    this.#isNewRevision = true;
    this.changes.push(['put', key, contentOf(value), lease]);
  }

  #delete(key: string): boolean {
    if (this.#entries.get(key) === undefined) return false;
    this.#entries = this.#entries.without(key);
    this.#isNewRevision = true;
    this.changes.push(['delete', key]);
    return true;
  }

  #revoke(lease: LeaseId): void {
    if (!this.#leases.has(lease)) return;
    this.#leases = new Set([...this.#leases].filter((each) => each !== lease));
    this.changes.push(['revoke', lease]);
    for (const [key, entry] of this.#entries) if (entry.lease === lease) this.#delete(key);
  }
}

function rangeOf(entries: SortedMap<Entry>, range: JsonMap): Range {
  const start = textOf(range.Start);
  const end = textOf(range.End);
  const isKeysOnly = range.KeysOnly === true;
  const entry = end === '' ? entries.get(start) : undefined;
  const single = entry === undefined ? [] : [[start, entry] as const];
  const rows = end === '' ? single : entries.between(start, end);
  const limit = end === '' ? 0 : numberOf(range.Limit);
  return { rows: limit === 0 ? rows : rows.slice(0, limit), count: rows.length, isKeysOnly };
}

function isResponse(found: JsonMap, { revision, isFailure, ranges }: ExpectedResponse): boolean {
  if (numberOf(found.Revision) !== revision) return false;
  if (isFailure !== undefined && (mapOf(found.Txn).Failure === true) !== isFailure) return false;
  const results = isMap(found.Range) ? [found.Range] : listOf(mapOf(found.Txn).Results);
  return ranges.every((range, at) => range !== null && isSameRange(mapOf(results[at]), range));
}

function isSameRange(found: JsonMap, { rows, count, isKeysOnly, deleted = 0 }: Range): boolean {
  const pairs = listOf(found.KVs);
  if (numberOf(found.Count) !== count || pairs.length !== rows.length) return false;
  if (numberOf(found.Deleted) !== deleted) return false;
  return rows.every(([key, { value, modified, version }], at) => {
    const pair = pairs[at] ?? {};
    const isSameValue = isKeysOnly || contentOf(pair.Value) === value;
    const isSameVersion = pair.Version === undefined || pair.Version === version;
    return pair.Key === key && pair.ModRevision === modified && isSameValue && isSameVersion;
  });
}

// A sorted map that never changes: a change returns a new map, which shares most of its memory with
// the old one. A search keeps thousands of states, of which each differs from another in one key.

type Chunk<Value> = readonly (readonly [key: string, value: Value])[];

/** Longer chunks are split in two. */
const chunkMax = 64;

export class SortedMap<Value> {
  /** No chunk is empty, and all keys of a chunk come before those of the next one. */
  readonly #chunks: readonly Chunk<Value>[];

  constructor(chunks: readonly Chunk<Value>[] = []) {
    this.#chunks = chunks;
  }

  get(key: string): Value | undefined {
    const chunk = this.#chunks[this.#chunkOf(key)] ?? [];
    const [found, value] = chunk[positionOf(chunk, key)] ?? [];
    return found === key ? value : undefined;
  }

  with(key: string, value: Value): SortedMap<Value> {
    const at = this.#chunkOf(key);
    const chunk = this.#chunks[at] ?? [];
    const position = positionOf(chunk, key);
    const isKnown = chunk[position]?.[0] === key;
    const next = chunk.toSpliced(position, isKnown ? 1 : 0, [key, value]);
    const half = next.length >> 1;
    const parts = next.length > chunkMax ? [next.slice(0, half), next.slice(half)] : [next];
    return new SortedMap(this.#chunks.toSpliced(at, 1, ...parts));
  }

  without(key: string): SortedMap<Value> {
    const at = this.#chunkOf(key);
    const chunk = this.#chunks[at] ?? [];
    const position = positionOf(chunk, key);
    if (chunk[position]?.[0] !== key) return this;
    const next = chunk.toSpliced(position, 1);
    return new SortedMap(this.#chunks.toSpliced(at, 1, ...(next.length === 0 ? [] : [next])));
  }

  /** Returns the entries from `start` up to but not including `end`, in key order. */
  between(start: string, end: string): Chunk<Value> {
    const found: (readonly [string, Value])[] = [];
    for (let at = this.#chunkOf(start); at < this.#chunks.length; at++)
      for (const entry of this.#chunks[at] ?? []) {
        if (entry[0] >= end) return found;
        if (entry[0] >= start) found.push(entry);
      }
    return found;
  }

  *[Symbol.iterator](): Generator<readonly [string, Value]> {
    for (const chunk of this.#chunks) yield* chunk;
  }

  /** The last chunk that does not begin after the key, or the first one. */
  #chunkOf(key: string): number {
    return Math.max(0, firstWhere(this.#chunks, (chunk) => (chunk[0]?.[0] ?? '') > key) - 1);
  }
}

/** Where the key is, or where it belongs. */
function positionOf(chunk: Chunk<unknown>, key: string): number {
  return firstWhere(chunk, (entry) => entry[0] >= key);
}
