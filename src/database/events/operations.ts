// Follows the requests of clients at one node: how many there are, how long they take, and the details of
// some of them.

import { majority } from '../../core/model/configuration.ts';
import type { ConnectionId, NodeId } from '../../core/model/ids.ts';
import {
  type Operation,
  type Refusal,
  type Reply,
  type Request,
  type Result,
  uncountedIdMin,
} from '../../core/model/operation.ts';
import type { Part } from '../../core/model/transaction.ts';
import { type OperationEvent, type RateEvent, rounded } from './node-events.ts';

/** Statistics of the requests since the node started. */
export interface Activity {
  /** By operation, such as `put`. */
  readonly requests: ReadonlyMap<string, number>;
  /** By result: `ok` or the reason of the refusal. */
  readonly results: ReadonlyMap<string, number>;
  /**
   * The durations of a sample of requests, one in `timedShare`. Watches are excluded, because they wait for
   * changes.
   */
  readonly durations: Durations;
}

interface Durations {
  readonly count: number;
  readonly sumMs: number;
  /** For each bound of `durationBoundsMs`, the number of requests that took at most so long. */
  readonly upTo: readonly number[];
}

export const timedShare = 16;
export const durationBoundsMs = [0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000];

const ratePeriodMs = 200;
/** Queries that commands and clients make for themselves. They do not count as operations of users. */
const queries: readonly string[] = [
  'status',
  'topology',
  'hashes',
  'control',
  'records',
  'replica',
  'pin',
  'unpin',
];
const redirects: readonly string[] = ['not-leader', 'overloaded', 'stopping'];

interface Open {
  readonly t: number;
  readonly connection: ConnectionId;
  readonly request: Request;
  /** False if the request is only timed, and not recorded as an event. */
  readonly isRecorded: boolean;
}

export class Operations implements Activity {
  readonly #node: NodeId;
  readonly #quota: Quota;
  readonly #now: () => number;
  readonly #emit: (event: OperationEvent | RateEvent) => void;
  readonly requests = new Map<string, number>();
  readonly results = new Map<string, number>();
  readonly durations = { count: 0, sumMs: 0, upTo: durationBoundsMs.map(() => 0) };
  /**
   * By request id. Of equal ids from different connections, the latest is followed: each command begins with
   * the same id, and a request whose client has gone never ends.
   */
  readonly #open = new Map<number, Open>();
  #rate = { since: 0, done: 0, failed: 0, tookMs: [] as number[] };

  constructor(options: {
    readonly node: NodeId;
    readonly quota: Quota;
    readonly now: () => number;
    readonly emit: (event: OperationEvent | RateEvent) => void;
  }) {
    this.#node = options.node;
    this.#quota = options.quota;
    this.#now = options.now;
    this.#emit = options.emit;
  }

  onRequest(connection: ConnectionId, request: Request): void {
    const { kind } = request.operation;
    if (queries.includes(kind) || request.id >= uncountedIdMin) return;
    count(this.requests, kind);
    const isRecorded = this.#quota.admits(connection);
    if (!isRecorded && request.id % timedShare !== 0) return;
    if (this.#open.get(request.id)?.connection === connection) return;
    this.#open.set(request.id, { t: this.#now(), connection, request, isRecorded });
  }

  onReply(t: number, connection: ConnectionId, { id, result }: Reply): void {
    if (queries.includes(result.kind) || id >= uncountedIdMin) return;
    const refusal = result.kind === 'refused' ? result.refusal : null;
    count(this.results, refusal === null ? 'ok' : refusal.reason);
    if (refusal === null) this.#rate.done += 1;
    else if (!isRedirect(refusal)) this.#rate.failed += 1;
    const open = this.#open.get(id);
    if (open?.connection !== connection) return;
    this.#open.delete(id);
    const ms = rounded(t - open.t);
    const isWatch = open.request.operation.kind === 'watch';
    if (id % timedShare === 0 && !isWatch) this.#measure(ms);
    if (refusal === null && !isWatch) this.#rate.tookMs.push(ms);
    if (open.isRecorded) this.#emit(this.#eventOf(open, { t, ms, result }));
  }

  /** Called in every turn of the node. */
  onTurn(t: number): void {
    const { since, done, failed, tookMs } = this.#rate;
    if (t < since + ratePeriodMs) return;
    this.#rate = { since: t, done: 0, failed: 0, tookMs: [] };
    if (done + failed === 0) return;
    const sorted = tookMs.sort((a, b) => a - b);
    const p50 = percentile(sorted, 0.5);
    const p99 = percentile(sorted, 0.99);
    // Limit the reported length of the period. After a long idle time or a pause, the operations all ended
    // recently, and spreading them over the whole time would understate the rate.
    const ms = rounded(Math.min(t - since, 5 * ratePeriodMs));
    this.#emit({ t, kind: 'rate', node: this.#node, ms, done, failed, p50, p99 });
  }

  #measure(ms: number): void {
    const { durations } = this;
    durations.count += 1;
    durations.sumMs += ms;
    for (const [at, bound] of durationBoundsMs.entries()) {
      if (ms <= bound) durations.upTo[at] = (durations.upTo[at] ?? 0) + 1;
    }
  }

  #eventOf(
    { request, connection }: Open,
    { t, ms, result }: { readonly t: number; readonly ms: number; readonly result: Result },
  ): OperationEvent {
    const { operation, consistency: level, session } = request;
    const refusal = result.kind === 'refused' ? result.refusal : null;
    return {
      t,
      kind: 'operation',
      node: this.#node,
      client: session?.clientId ?? connection,
      what: operation.kind,
      keys: keysOfOperation(operation),
      level,
      ms,
      outcome: refusal === null ? 'ok' : outcomes[refusal.effect],
      why: refusal?.reason ?? null,
      index: 'version' in result ? (result.version?.index ?? null) : null,
    };
  }
}

/**
 * True if the client will try another node, or wait for an election, so that the refusal is not a failure.
 * Without a majority, there will be no leader to try.
 */
function isRedirect({ reason, replicas, reachable }: Refusal): boolean {
  const lacksMajority = replicas.length > 0 && reachable.length < majority(replicas.length);
  return redirects.includes(reason) && !lacksMajority;
}

const outcomes = { none: 'failed', unknown: 'unknown', committed: 'ok' } as const;

function count(counts: Map<string, number>, name: string): void {
  counts.set(name, (counts.get(name) ?? 0) + 1);
}

export function percentile(sorted: readonly number[], share: number): number | null {
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? null;
}

const periodMs = 100;
const eventsMax = 12;
/**
 * The hard limit of events in one period. Between `eventsMax` and this limit, only sources with fewer than
 * `firstEvents` events may still record.
 */
const othersMax = 36;
const firstEvents = 4;

export const keysMax = 16;

export function keysOfOperation(operation: Operation): readonly string[] {
  if ('key' in operation) return [operation.key];
  if (operation.kind !== 'transact') return [];
  return operation.parts.flatMap(({ part }) => keysOf(part)).slice(0, keysMax);
}

export function keysOf({ reads, writes }: Part): readonly string[] {
  const first = [...reads.slice(0, keysMax), ...writes.slice(0, keysMax)];
  return [...new Set(first.map(({ key }) => key))].slice(0, keysMax);
}

/**
 * Limits how many frequent events a node records. Every source (a client, a group) may record a few in
 * each period, so that a busy one does not hide the others. The periods begin at the same moments on all
 * nodes of a machine, which therefore record the same operations.
 */
export class Quota {
  #period = 0;
  #used = 0;
  #skipped = 0;
  readonly #bySource = new Map<string | number, number>();

  /** Called in every turn of the node. True if a busy period has ended. */
  onTurn(t: number): boolean {
    const period = Math.floor(t / periodMs);
    if (period === this.#period) return false;
    const wasBusy = this.isBusy;
    this.#period = period;
    this.#used = 0;
    this.#bySource.clear();
    return wasBusy;
  }

  /** True if the quota of the current period is used up. */
  get isBusy(): boolean {
    return this.#used >= eventsMax;
  }

  /** True if this event should be recorded. */
  admits(source: string | number): boolean {
    if (this.#used < othersMax) {
      const used = this.#bySource.get(source) ?? 0;
      if (this.#used < eventsMax || used < firstEvents) {
        this.#used += 1;
        this.#bySource.set(source, used + 1);
        return true;
      }
    }
    this.#skipped += 1;
    return false;
  }

  /** The number of events that were not admitted since the last call. */
  takeSkipped(): number {
    const skipped = this.#skipped;
    this.#skipped = 0;
    return skipped;
  }
}
