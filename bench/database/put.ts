// `npm run bench -- put`: where a put spends its time, and what it costs the nodes: frames, writes of the
// log, processor time and memory. The times depend on the machine; the counts hardly do, so they have
// limits.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitUntil } from '../../src/cluster/wait-until.ts';
import type { Db } from '../../src/database/client/api.ts';
import { nodeProgram } from '../../src/foundation/package.ts';
import { timelineMs } from '../../src/harness/inspection/timelines.ts';
import { parseEvents, type TimelineEvent } from '../../src/timeline/event.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { runFor } from '../lib/load.ts';
import { type Cleanup, median, runProgram } from '../lib/runner.ts';
import { smallValue } from '../lib/store.ts';
import { compareWithFloor } from './floor-comparison.ts';

/** Each caller waits for its put before it sends the next one. */
const callersOf = [1, 64, 256] as const;

/** What all nodes together have used since their start. */
interface Usage {
  readonly frames: number;
  readonly bytes: number;
  readonly writes: number;
  readonly cpuMs: number;
  readonly allocated: number;
}

const counted = ['frames', 'bytes', 'writes', 'allocated'] as const;

/**
 * By the number of callers: the most that a put may cost with three nodes. On a slow machine, each put has a
 * larger share of the heartbeats, so this is far above the usual.
 */
const limits: Readonly<Record<number, Pick<Usage, (typeof counted)[number]>>> = {
  1: { frames: 15, bytes: 2500, writes: 3.5, allocated: 500_000 },
  64: { frames: 0.8, bytes: 900, writes: 0.3, allocated: 80_000 },
  256: { frames: 0.4, bytes: 700, writes: 0.2, allocated: 60_000 },
};

const names = ['frames', 'bytes', 'writes', 'cpuMs', 'allocated'] as const;

interface TracedNode {
  readonly name: string;
  readonly pid: number;
  readonly metrics: string;
  readonly logPath: string;
}

/** Runs the nodes with a flag that makes V8 log every garbage collection. `dsys up` passes on no flags. */
async function startTraced(
  cluster: BenchCluster,
  cleanup: Cleanup,
): Promise<readonly TracedNode[]> {
  await cluster.up();
  const { nodes } = await cluster.status();
  await cluster.dsys('down');
  return nodes.map(({ name, metrics }) => {
    const logPath = join(cluster.home, `${name}.log`);
    const args = ['--trace-gc', nodeProgram(), '--home', join(cluster.home, 'lab'), '--node', name];
    const node = spawn(process.execPath, args, {
      stdio: ['ignore', openSync(logPath, 'a'), 'inherit'],
    });
    const ended = once(node, 'exit');
    cleanup(async () => {
      node.kill('SIGKILL');
      await ended;
    });
    return { name, pid: node.pid ?? 0, metrics, logPath };
  });
}

async function usageOf(nodes: readonly TracedNode[]): Promise<Usage> {
  const each = await Promise.all(
    nodes.map(async ({ metrics, logPath }): Promise<Usage> => {
      const text = await (await fetch(`${metrics}/metrics`)).text();
      const sum = (metric: string): number =>
        [...text.matchAll(new RegExp(`^${metric}(?:{.*})? (.+)$`, 'gm'))]
          .map(([, value]) => Number(value))
          .reduce((a, b) => a + b, 0);
      return {
        frames: sum('dsys_sent_frames_total'),
        bytes: sum('dsys_sent_bytes_total'),
        writes: sum('dsys_log_writes_total'),
        cpuMs: 1000 * sum('process_cpu_seconds_total'),
        allocated: allocatedBy(logPath),
      };
    }),
  );
  return combine(each, (values) => values.reduce((a, b) => a + b, 0));
}

function combine(all: readonly Usage[], how: (values: readonly number[]) => number): Usage {
  const entries = names.map((name) => [name, how(all.map((usage) => usage[name]))] as const);
  return Object.fromEntries(entries) as unknown as Usage;
}

/** Bytes, from what V8 has logged: how much the heap has grown between its collections. */
function allocatedBy(logPath: string): number {
  let megabytes = 0;
  let last = 0;
  for (const [, before, after] of readFileSync(logPath, 'utf8').matchAll(
    / ms: .*? ([\d.]+) \([\d.]+\) -> ([\d.]+) \([\d.]+\) MB/g,
  )) {
    megabytes += Math.max(0, Number(before) - last);
    last = Number(after);
  }
  return megabytes * 1e6;
}

interface Put {
  readonly key: string;
  readonly began: number;
  readonly ended: number;
}

/** The steps of a put, in their order, with the time until each of them. null: it was not recorded. */
function stepsOf({ key, began, ended }: Put, events: readonly TimelineEvent[]) {
  const entries = events.flatMap((event) =>
    event.kind === 'entry' && event.keys.includes(key) ? [event] : [],
  );
  const answer = events.find((event) => event.kind === 'operation' && event.keys.includes(key));
  if (answer?.kind !== 'operation') return null;
  const logged = entries.find(({ node }) => node === answer.node);
  if (logged === undefined) return null;
  const { group, index, node: leader } = logged;
  const messages = events.flatMap((event) =>
    event.kind === 'message' && event.group === group && event.index === index ? [event] : [],
  );
  const stored = messages.find(({ node }) => node === leader);
  const received = messages.find(({ node }) => node === stored?.from);
  const copied = entries.find(({ node }) => node === stored?.from);
  if (!stored || !received || !copied) return null;
  const moments = [
    ['the request reaches the leader', answer.t - answer.ms],
    ['the leader waits for other requests', logged.t],
    ['the entry reaches a follower', received.t],
    ['the follower waits for other entries', copied.t],
    ['the follower writes it to its disk, and its response reaches the leader', stored.t],
    ['the leader applies the entry', answer.t],
    ['the response reaches the client', ended],
  ] as const;
  return moments.map(([what, t], at) => [what, t - (moments[at - 1]?.[1] ?? began)] as const);
}

/** One caller. Returns the median duration of each step. */
async function timelineOf(db: Db, seconds: number): Promise<(readonly [string, number])[]> {
  const puts: Put[] = [];
  const since = timelineMs();
  await runFor({
    inFlight: 1,
    seconds,
    operation: async (number) => {
      const key = `timed:${number}`;
      const began = timelineMs();
      await db.put(key, smallValue);
      puts.push({ key, began, ended: timelineMs() });
    },
  });
  const answers = await db.records(since);
  const events = answers
    .flatMap((answer) => (answer.ok ? parseEvents(answer.answer.text) : []))
    .sort((a, b) => a.t - b.t);
  const all = puts.flatMap((put) => {
    const steps = stepsOf(put, events);
    return steps === null ? [] : [steps];
  });
  const [first = []] = all;
  return first.map(([what], at) => [what, median(all.map((steps) => steps[at]?.[1] ?? 0))]);
}

async function costOf(
  { traced, db }: { readonly traced: readonly TracedNode[]; readonly db: Db },
  callers: number,
  seconds: number,
) {
  const operation = (number: number) => db.put(`key:${number % 10_000}`, smallValue);
  const before = await usageOf(traced);
  const puts = await runFor({ inFlight: callers, seconds, operation });
  const after = await usageOf(traced);
  const perPut = combine([before, after], ([a = 0, b = 0]) => (b - a) / puts);
  return { callers, perSecond: puts / seconds, ...perPut };
}

function rolesOf(nodes: readonly TracedNode[], leader: string) {
  return {
    leader: nodes.find(({ name }) => name === leader)?.pid ?? 0,
    followers: nodes.filter(({ name }) => name !== leader).map(({ pid }) => pid),
  };
}

await runProgram({
  defaults: { seconds: 10, rounds: 1, seed: '1', nodes: 3 },
  async run({ seconds, nodes }, { cleanup }) {
    const cluster = await BenchCluster.prepare(nodes);
    cleanup(() => cluster.close());
    const traced = await startTraced(cluster, cleanup);
    const isReady = ({ metrics }: TracedNode) =>
      fetch(`${metrics}/readyz`).then(
        ({ ok }) => ok || null,
        () => null,
      );
    for (const node of traced)
      await waitUntil({ ask: () => isReady(node), everyMs: 100, timeoutMs: 30_000 });
    const db = await cluster.connect();
    cleanup(() => db.close());
    const operation = (number: number) => db.put(`key:${number % 10_000}`, smallValue);
    for (const inFlight of [64, 1]) await runFor({ inFlight, seconds, operation });
    const roles = rolesOf(traced, (await db.get('key:0')).via);
    const floor = await compareWithFloor({ put: operation, ...roles }, { seconds, cleanup });
    const steps = await timelineOf(db, seconds);
    const costs = [];
    for (const callers of callersOf) costs.push(await costOf({ traced, db }, callers, seconds));
    const text = [
      ...floor.lines,
      '',
      'One caller, median:',
      ...steps.map(([what, ms]) => `${ms.toFixed(2).padStart(6)} ms  ${what}`),
      '',
      'callers  puts/s  frames  bytes  log writes  CPU ms  allocated   per put, all nodes',
      ...costs.map((cost) =>
        [
          String(cost.callers).padStart(7),
          cost.perSecond.toFixed(0).padStart(6),
          cost.frames.toFixed(2).padStart(6),
          cost.bytes.toFixed(0).padStart(5),
          cost.writes.toFixed(2).padStart(10),
          cost.cpuMs.toFixed(2).padStart(6),
          `${(cost.allocated / 1000).toFixed(0)} KB`.padStart(9),
        ].join('  '),
      ),
    ];
    const broken = costs.flatMap((cost) =>
      counted.flatMap((what) => {
        const limit = limits[cost.callers]?.[what] ?? 0;
        const isTooMuch = nodes === 3 && cost[what] > limit;
        const found = `${cost.callers} callers: ${what} ${cost[what].toPrecision(3)}`;
        return isTooMuch ? [`${found} per put, limit ${limit}`] : [];
      }),
    );
    for (const what of counted)
      if (nodes === 3 && !costs.some((cost) => cost[what] > 0))
        broken.push(`${what}: nothing was counted`);
    return { json: { ...floor.accounts, steps, costs }, text: text.join('\n'), broken, missed: [] };
  },
});
