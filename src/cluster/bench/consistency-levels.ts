// Measures what a consistency level costs: the same load at `one`, `quorum` and `all`, first on a quiet
// cluster, then during the same faults.

import { nodeId } from '../../core/model/ids.ts';
import type { Db } from '../../database/client/api.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import { connectTo, withConnection } from '../connection.ts';
import { endFaults, startFaults } from '../faults/faults.ts';
import { findLeader } from '../status/probe.ts';
import { pause, type WaitProgress, waitUntil } from '../wait-until.ts';
import { type LatencySummary, latencyRecorder, uniquePrefix } from './bench.ts';

const levels = ['one', 'quorum', 'all'] as const;
type Level = (typeof levels)[number];

export interface LevelResult extends Pick<LatencySummary, 'p50Ms' | 'p99Ms'> {
  readonly level: Level;
  readonly isQuiet: boolean;
  /** The leader of the control group when the measurement began. The faults make it change. */
  readonly leader: string | null;
  /** The medians of writes and reads, which cross zones a different number of times. */
  readonly putP50Ms: number;
  readonly getP50Ms: number;
  /** Successful operations per second. */
  readonly throughput: number;
  readonly failed: number;
  readonly unknown: number;
  /** The number of reads that returned an older value than one that was acknowledged before they started. */
  readonly stale: number;
  /** The number of conflicts between concurrent writes. In each conflict, one write was lost. */
  readonly conflicts: number;
}

interface LevelsPlan {
  readonly clients: number;
  /** The node or label through which all clients send. Default: the clients take the nodes in turn. */
  readonly via?: string;
  /** The duration of each measurement. Each level is measured twice: without faults and with them. */
  readonly seconds: number;
}

/** When each fault starts and ends, as fractions of the measurement's duration. */
const schedule: readonly {
  readonly from: number;
  readonly to: number;
  readonly what: 'cut' | 'slow';
}[] = [
  { from: 0.15, to: 0.45, what: 'cut' },
  { from: 0.6, to: 0.85, what: 'slow' },
];
const slowMs = 50;
/** Once in this many rounds, a client also writes the key that all clients share. */
const sharedEvery = 10;
const settleMs = 1500;

export async function compareLevels(
  cluster: Cluster,
  plan: LevelsPlan,
  { signal, progress }: { readonly signal: AbortSignal; readonly progress: WaitProgress },
): Promise<readonly LevelResult[]> {
  expectCapability(kindOf(cluster), 'levels');
  expectCapability(kindOf(cluster), 'network faults');
  const results: LevelResult[] = [];
  for (const isQuiet of [true, false]) {
    for (const level of levels) {
      if (signal.aborted) return results;
      progress.begin(`${level}, ${isQuiet ? 'quiet' : 'with faults'}`);
      results.push(await measure(cluster, { ...plan, level, isQuiet }, signal));
      await pause(settleMs);
    }
  }
  return results;
}

interface Measurement extends LevelsPlan {
  readonly level: Level;
  readonly isQuiet: boolean;
}

async function measure(
  cluster: Cluster,
  measurement: Measurement,
  signal: AbortSignal,
): Promise<LevelResult> {
  const { clients, seconds, level, isQuiet } = measurement;
  const prefix = uniquePrefix('levels');
  const [before, leader] = await Promise.all([conflictsOf(cluster), findLeader(cluster)]);
  const latencies = await latencyRecorder();
  const puts = await latencyRecorder();
  const gets = await latencyRecorder();
  const counts = { failed: 0, unknown: 0, stale: 0 };
  /** Each client writes 1, 2, 3, … to its own key. This is the last acknowledged number of each client. */
  const written: number[] = Array.from({ length: clients }, () => 0);
  const connections = await Promise.all(written.map(() => connectTo(cluster)));
  const startedAt = monotonicMs();
  const isOver = (): boolean => signal.aborted || monotonicMs() - startedAt >= seconds * 1000;
  const timed = async (own: typeof latencies, work: () => Promise<void>): Promise<void> => {
    const begin = monotonicMs();
    try {
      await work();
      for (const each of [latencies, own]) each.record(monotonicMs() - begin);
    } catch (cause) {
      if (!(cause instanceof DsysError)) throw cause;
      counts[cause.outcome] += 1;
    }
  };
  const work = async (db: Db, own: number): Promise<void> => {
    // Each client talks to one node, as if it were close to it.
    const via = measurement.via ?? cluster.nodes[own % cluster.nodes.length] ?? '';
    const options = { consistency: level, via };
    for (let number = 1; !isOver(); number++) {
      await timed(puts, async () => {
        await db.put(`${prefix}${own}`, String(number), options);
        written[own] = number;
      });
      if (number % sharedEvery === 0)
        await timed(
          puts,
          async () => void (await db.put(`${prefix}shared`, `${own}/${number}`, options)),
        );
      // Read another client's key, because a client always sees its own writes.
      const other = (own + number) % clients;
      const least = written[other] ?? 0;
      await timed(gets, async () => {
        const { text } = await db.get(`${prefix}${other}`, options);
        if (Number(text ?? 0) < least) counts.stale += 1;
      });
    }
  };
  const faults = isQuiet
    ? Promise.resolve()
    : injectScheduledFaults(cluster, { seconds, leader }, isOver);
  try {
    await Promise.all([...connections.map(work), faults]);
  } finally {
    const remove = async (db: Db, own: number): Promise<void> => {
      for (const key of [own, 'shared']) await db.del(`${prefix}${key}`).catch(() => null);
    };
    await Promise.all(connections.map((db, own) => remove(db, own).then(() => db.close())));
  }
  const elapsedMs = monotonicMs() - startedAt;
  const { count, p50Ms, p99Ms } = latencies.summary();
  const throughput = Math.round((1000 * count) / elapsedMs);
  const conflicts = (await conflictsOf(cluster)) - before;
  const medians = { putP50Ms: puts.summary().p50Ms, getP50Ms: gets.summary().p50Ms };
  return { level, isQuiet, leader, throughput, p50Ms, p99Ms, ...medians, ...counts, conflicts };
}

/** Injects the scheduled faults: first isolates the leader, then slows down another node. */
async function injectScheduledFaults(
  cluster: Cluster,
  { seconds, leader: known }: { readonly seconds: number; readonly leader: string | null },
  isOver: () => boolean,
): Promise<void> {
  const startedAt = monotonicMs();
  const leader = known ?? cluster.nodes[0] ?? '';
  const other = cluster.nodes.find((node) => node !== leader) ?? leader;
  const waitForShare = (share: number) => {
    const timeoutMs = startedAt + share * seconds * 1000 - monotonicMs();
    return waitUntil({ ask: () => isOver() || null, everyMs: 20, timeoutMs });
  };
  for (const { from, to, what } of schedule) {
    await waitForShare(from);
    if (isOver()) return;
    const effect: LiveEffect =
      what === 'cut'
        ? { kind: 'isolate', node: nodeId(leader), breaks: false }
        : {
            kind: 'slow',
            from: [nodeId(other)],
            to: [],
            oneWay: false,
            delayMs: slowMs,
            jitterMs: 0,
          };
    const { started } = await startFaults(cluster, [effect], (to - from) * seconds * 1000);
    await waitForShare(to);
    for (const { id } of started) await endFaults(cluster, id).catch(() => undefined);
  }
}

function conflictsOf(cluster: Cluster): Promise<number> {
  return withConnection(cluster, async (db) => {
    const answers = await db.nodes({ timeoutMs: 1000 });
    return Math.max(0, ...answers.map((each) => (each.ok ? each.answer.conflicts : 0)));
  });
}
