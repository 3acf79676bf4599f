// Executes every write exactly once, identified by client id and sequence number. A repeated write
// gets its stored result; a write that may have been executed and forgotten is refused. Sessions
// are evicted by number (least recently used first) and idle time, decided only by log order and
// log time.

import type { MachineRow, SessionResult, SessionRow } from '../model/applied-state.ts';
import { firstWhere } from '../model/binary-search.ts';
import {
  type ClientId,
  compareTimestamps,
  laterOf,
  type Timestamp,
  zeroTimestamp,
} from '../model/ids.ts';
import type { SessionRef } from '../model/operation.ts';
import { type ChangedRows, sessionResultBytes } from './rows.ts';

export interface SessionBounds extends ResultBounds {
  readonly sessionsMax: number;
  readonly sessionIdleMs: number;
}

/**
 * The session has expired, so the write may be a duplicate. A write that is issued after `horizon` is
 * certainly new.
 */
export interface SessionExpired {
  readonly kind: 'session-expired';
  readonly horizon: Timestamp;
}

/**
 * The stored result, or that the session has expired; null: the write is new and may be executed.
 */
export type SessionLookup = SessionResult | SessionExpired | null;

interface Session {
  readonly clientId: ClientId;
  readonly horizon: Timestamp;
  readonly results: SessionResults;
  order: number;
  /** When the session was last used, in log time (the greatest timestamp applied). Only for eviction. */
  lastUsed: Timestamp;
  /** The greatest issuedAt of the client's writes. */
  lastIssued: Timestamp;
}

/**
 * Why no write is executed twice. Say the write w = (client, seq, issuedAt) was executed and
 * arrives again. All attempts have the same issuedAt.
 *
 * 1. Its result is stored: it is returned.
 * 2. Its result was removed from the session: seq < answeredBelow, and w is refused.
 * 3. Its session was evicted. Then lastIssued ≥ w.issuedAt, and the eviction raised expiredBefore to
 *    at least lastIssued. A session created later has that expiredBefore as its horizon. So issuedAt
 *    ≤ expiredBefore or issuedAt ≤ horizon, and w is refused.
 *
 * Only times given by clients are compared, never a leader's clock. Log time follows the fastest
 * clock that ever led, so comparing with it would refuse new clients until all other clocks had
 * caught up. A new client is refused only if an evicted client had a later clock; the refusal
 * contains the horizon, so that the client can issue a write that was never sent again, with a
 * later time.
 */
export class Sessions {
  readonly #bounds: SessionBounds;
  /** Invariant: sorted by last use. */
  readonly #byClient = new Map<ClientId, Session>();
  /**
   * The last used session, which is already in its place: a client usually sends several writes in
   * a row.
   */
  #latest: Session | null = null;
  readonly #changed = new Set<ClientId>();
  /**
   * The latest time at which the client of an evicted session issued a write; zero before the first
   * eviction.
   */
  #expiredBefore: Timestamp = zeroTimestamp;
  #nextOrder = 1;

  constructor(bounds: SessionBounds) {
    this.#bounds = bounds;
  }

  get changed(): number {
    return this.#changed.size;
  }

  get count(): number {
    return this.#byClient.size;
  }

  /** The fields of the machine row that belong to the sessions. */
  get marks(): Pick<MachineRow, 'expiredBefore' | 'nextOrder'> {
    return { expiredBefore: this.#expiredBefore, nextOrder: this.#nextOrder };
  }

  /** Looks up the stored result of a write, and marks its session as used. */
  recall(ref: SessionRef, hlc: Timestamp): SessionLookup {
    const known = this.find(ref);
    const session = this.#byClient.get(ref.clientId);
    if (session !== undefined) this.#use(session, ref, hlc);
    return known;
  }

  /** Looks up the stored result of a write, without changing anything. */
  find(ref: SessionRef): SessionLookup {
    const session = this.#byClient.get(ref.clientId);
    const result = session?.results.find(ref.seq) ?? null;
    if (result !== null) return result;
    const horizon = session?.horizon ?? this.#expiredBefore;
    const answeredBelow = Math.max(session?.results.answeredBelow ?? 0, ref.firstUnanswered);
    const mayBeOld = ref.seq < answeredBelow || !isAfter(ref.issuedAt, horizon);
    return mayBeOld ? { kind: 'session-expired', horizon } : null;
  }

  /** Stores the result of a write that was just executed. */
  remember(ref: SessionRef, hlc: Timestamp, result: SessionResult): void {
    const session = this.#byClient.get(ref.clientId) ?? this.#open(ref, hlc);
    session.results.add(ref.seq, result);
  }

  /** Evicts sessions that are idle or exceed the limit. */
  evict(now: Timestamp): void {
    for (const session of this.#byClient.values()) {
      const isIdle = now.wallMs - session.lastUsed.wallMs > this.#bounds.sessionIdleMs;
      if (!isIdle && this.#byClient.size <= this.#bounds.sessionsMax) return;
      this.#byClient.delete(session.clientId);
      this.#changed.add(session.clientId);
      this.#expiredBefore = laterOf(this.#expiredBefore, session.lastIssued);
    }
  }

  rows(): SessionRow[] {
    return Array.from(this.#byClient.values(), toRow);
  }

  restore(options: {
    readonly rows: readonly SessionRow[];
    readonly marks: Pick<MachineRow, 'expiredBefore' | 'nextOrder'>;
  }): void {
    this.#byClient.clear();
    this.#changed.clear();
    for (const row of [...options.rows].sort((a, b) => a.order - b.order)) {
      const { clientId, horizon, order, lastUsed, lastIssued } = row;
      const results = new SessionResults(this.#bounds, row);
      this.#byClient.set(clientId, { clientId, horizon, order, lastUsed, lastIssued, results });
    }
    this.#expiredBefore = options.marks.expiredBefore;
    this.#nextOrder = options.marks.nextOrder;
  }

  takeChanges(into: ChangedRows): void {
    for (const clientId of this.#changed) {
      const session = this.#byClient.get(clientId);
      if (session === undefined) into.removed.push({ kind: 'session', clientId });
      else into.rows.push(toRow(session));
    }
    this.#changed.clear();
  }

  #open(ref: SessionRef, hlc: Timestamp): Session {
    const session: Session = {
      clientId: ref.clientId,
      horizon: this.#expiredBefore,
      results: new SessionResults(this.#bounds, { results: [], answeredBelow: 0 }),
      order: 0,
      lastUsed: zeroTimestamp,
      lastIssued: zeroTimestamp,
    };
    this.#use(session, ref, hlc);
    return session;
  }

  #use(session: Session, ref: SessionRef, hlc: Timestamp): void {
    session.order = this.#nextOrder;
    this.#nextOrder += 1;
    session.lastUsed = laterOf(session.lastUsed, hlc);
    session.lastIssued = laterOf(session.lastIssued, ref.issuedAt);
    session.results.forgetBelow(ref.firstUnanswered);
    this.#changed.add(session.clientId);
    if (this.#latest === session) return;
    this.#byClient.delete(session.clientId);
    this.#byClient.set(session.clientId, session);
    this.#latest = session;
  }
}

function isAfter(a: Timestamp, b: Timestamp): boolean {
  return compareTimestamps(a, b) > 0;
}

function toRow(session: Session): SessionRow {
  const { clientId, order, lastUsed, lastIssued, horizon, results } = session;
  return {
    kind: 'session',
    clientId,
    order,
    lastUsed,
    lastIssued,
    horizon,
    answeredBelow: results.answeredBelow,
    results: results.toRows(),
  };
}

export interface ResultBounds {
  readonly sessionResultsMax: number;
  readonly sessionResultBytesMax: number;
}

type Remembered = SessionRow['results'][number];

/**
 * The results of a client's writes, by sequence number. All removed results are below
 * `answeredBelow`, so a write at or above it without a result was never executed.
 */
class SessionResults {
  readonly #bounds: ResultBounds;
  /** Invariant: sorted by seq, none below answeredBelow. */
  readonly #entries: Remembered[];
  #answeredBelow: number;
  #bytes = 0;

  constructor(bounds: ResultBounds, row: Pick<SessionRow, 'results' | 'answeredBelow'>) {
    this.#bounds = bounds;
    this.#entries = [...row.results].sort((a, b) => a.seq - b.seq);
    this.#answeredBelow = row.answeredBelow;
    for (const { result } of this.#entries) this.#bytes += sessionResultBytes(result);
  }

  /** The results of all lower sequence numbers were removed. */
  get answeredBelow(): number {
    return this.#answeredBelow;
  }

  find(seq: number): SessionResult | null {
    const entry = this.#entries[this.#position(seq)];
    return entry?.seq === seq ? entry.result : null;
  }

  /** `seq` must be new. Removes the oldest results when there are too many. */
  add(seq: number, result: SessionResult): void {
    const position = this.#position(seq);
    if (position === this.#entries.length) this.#entries.push({ seq, result });
    else this.#entries.splice(position, 0, { seq, result });
    this.#bytes += sessionResultBytes(result);
    let over = 0;
    let bytes = this.#bytes;
    while (this.#isOver(this.#entries.length - over, bytes)) {
      bytes -= bytesOf(this.#entries[over]);
      over += 1;
    }
    const last = this.#entries[over - 1];
    if (last !== undefined) this.forgetBelow(last.seq + 1);
  }

  /** The client has received all results below `seq`. */
  forgetBelow(seq: number): void {
    if (seq <= this.#answeredBelow) return;
    this.#answeredBelow = seq;
    for (const entry of this.#entries.splice(0, this.#position(seq))) this.#bytes -= bytesOf(entry);
  }

  toRows(): readonly Remembered[] {
    return [...this.#entries];
  }

  /** True if the results exceed a limit. A single result is always kept. */
  #isOver(count: number, bytes: number): boolean {
    if (count <= 1) return false;
    return count > this.#bounds.sessionResultsMax || bytes > this.#bounds.sessionResultBytesMax;
  }

  /** The position of `seq`, or where it would be inserted. Usually the end. */
  #position(seq: number): number {
    return firstWhere(this.#entries, (entry) => entry.seq >= seq);
  }
}

function bytesOf(entry: Remembered | undefined): number {
  return entry === undefined ? 0 : sessionResultBytes(entry.result);
}
