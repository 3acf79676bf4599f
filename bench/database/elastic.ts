// `npm run bench -- elastic`: grows a cluster from 3 to 7 nodes and shrinks it to 4, under load with
// consistency `quorum`. Requirements: no operation is lost, and at the end all replicas are equal.
// After each step the replicas are balanced with max/mean ≤ 1.30. Goal: for 99 % of the partitions,
// the longest unavailability in a step is at most 500 ms.

import { type Balance, balanceOf, sharesOf } from '../../src/cluster/status/balance.ts';
import { waitUntil } from '../../src/cluster/wait-until.ts';
import type { Db } from '../../src/database/client/api.ts';
import { groupViews } from '../../src/database/status/group-views.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { divergences, isSettled, type ReplicaState } from '../lib/load-checks.ts';
import { PartitionLoad, percentile } from '../lib/partition-load.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';

const partitions = 64;
const replicas = 3;
const gapMsMax = 500;
const balanceMax = 1.3;
const settleMs = 30_000;

interface Step {
  readonly what: string;
  readonly nodes: number;
  readonly tookMs: number;
  readonly moved: number;
  readonly gaps: readonly number[];
  readonly balance: Balance;
}

type Change = 'join' | 'leave';

/** Adds or removes a node while the load continues. */
async function changeMembers(
  step: { readonly command: Change; readonly node?: string },
  { cluster, db, load }: { cluster: BenchCluster; db: Db; load: PartitionLoad },
): Promise<Step> {
  const { command, node } = step;
  load.takeGaps();
  const begin = performance.now();
  const done = (await cluster.dsys(command, ...(node === undefined ? [] : [node]))) as {
    node: string;
    moved: number;
  };
  const tookMs = performance.now() - begin;
  const gaps = load.takeGaps();
  const { nodes, balance } = await currentBalance(db);
  const { moved } = done;
  const what = `${command} ${done.node}`;
  return { what, nodes, tookMs, moved, gaps, balance };
}

/**
 * Waits until every member has answered. On a busy machine some answers may be late, and the
 * balance cannot be computed without them.
 */
async function currentBalance(
  db: Db,
): Promise<{ readonly nodes: number; readonly balance: Balance }> {
  const ask = async (): Promise<{ nodes: number; balance: Balance } | null> => {
    const { row } = await db.control({ timeoutMs: 2000 });
    const answers = await db.nodes({ timeoutMs: 2000 });
    if (!answers.every(({ ok }) => ok)) return null;
    const statuses = answers.flatMap((answer) => (answer.ok ? [answer.answer] : []));
    const names = row.members.map(({ node }) => node as string);
    const views = groupViews(statuses, row.placement.length).slice(1);
    return { nodes: names.length, balance: balanceOf(sharesOf(names, views)) };
  };
  const found = await waitUntil({ ask, everyMs: 100, timeoutMs: settleMs });
  if (found === null) throw new Error(`some members did not answer within ${settleMs} ms`);
  return found;
}

/** Selects the leader of the control group and two other nodes for removal. */
async function nodesToRemove(cluster: BenchCluster): Promise<string[]> {
  const { nodes, consensus } = await cluster.status();
  const leader = consensus.control.leader ?? 'node1';
  const others = nodes.map(({ name }) => name).filter((name) => name !== leader);
  return [leader, others[0] ?? '', others.at(-1) ?? ''];
}

function settledStates(db: Db): Promise<ReplicaState[] | null> {
  return waitUntil({
    ask: async () => {
      const answers = await db.hashes({ timeoutMs: 2000 });
      const states = answers.flatMap((answer) =>
        answer.ok ? answer.answer.map((replica) => ({ node: answer.node, ...replica })) : [],
      );
      // The control group has more replicas, so it is not included.
      const data = states.filter(({ group }) => group > 0);
      return data.length > 0 && isSettled(data, replicas) ? states : null;
    },
    everyMs: 200,
    timeoutMs: settleMs,
  });
}

function describeStep({ what, nodes, tookMs, moved, gaps, balance }: Step): string {
  const gap = `unavailable p50 ${ms(percentile(gaps, 0.5))}, max ${ms(Math.max(...gaps))}`;
  const balanceText = `balance ${balance.replicas.toFixed(2)} (leaders ${balance.leads.toFixed(2)})`;
  const seconds = (tookMs / 1000).toFixed(1);
  return `${what.padEnd(12)} ${nodes} nodes  ${seconds} s  moved ${moved}  ${gap}  ${balanceText}`;
}

function ms(number: number): string {
  return `${number.toFixed(0)} ms`;
}

function outcomeOf(run: {
  readonly steps: readonly Step[];
  readonly load: PartitionLoad;
  readonly states: readonly ReplicaState[] | null;
}): Outcome {
  const { steps, load, states } = run;
  const { tally, violations } = load;
  const { acknowledged, failed, unknown } = tally.writes;
  const gaps = steps.flatMap((step) => step.gaps);
  const p99 = percentile(gaps, 0.99);
  const errors = Object.fromEntries(load.errors);
  const uneven = steps.filter(({ balance }) => balance.replicas > balanceMax);
  return {
    json: {
      steps: steps.map(({ gaps: each, ...step }) => ({ ...step, maxGapMs: Math.max(...each) })),
      gapP99Ms: p99,
      gapMaxMs: Math.max(...gaps),
      ...tally,
      errors,
      violations,
    },
    text: [
      ...steps.map(describeStep),
      `longest unavailability of a partition in a step: p99 ${ms(p99)}, max ${ms(Math.max(...gaps))}`,
      `writes: ${acknowledged} acknowledged, ${failed} failed, ${unknown} unknown`,
      `reads: ${tally.reads} succeeded, ${tally.readsFailed} failed; errors: ${JSON.stringify(errors)}`,
      `${violations.length} violations; ${states?.length ?? 0} replicas compared`,
    ].join('\n'),
    broken: [
      ...violations,
      ...(states === null
        ? [`replicas did not reach the same index within ${settleMs} ms`]
        : divergences(states)),
      ...uneven.map(
        ({ what, balance }) => `balance after ${what}: max/mean is ${balance.replicas}`,
      ),
    ],
    missed: p99 > gapMsMax ? [`p99 of the unavailability: ${ms(p99)}, goal ${ms(gapMsMax)}`] : [],
  };
}

await runProgram({
  defaults: { seconds: 1, rounds: 1, seed: 'elastic', nodes: 3 },
  async run(_flags, { cleanup, say }) {
    const cluster = await BenchCluster.prepare();
    cleanup(() => cluster.close());
    await cluster.up();
    const db = await cluster.connect();
    cleanup(() => db.close());
    const load = new PartitionLoad(db, partitions);
    load.start();
    cleanup(() => load.stop());
    const steps: Step[] = [];
    const run = async (step: { command: Change; node?: string }): Promise<void> => {
      steps.push(await changeMembers(step, { cluster, db, load }));
      const last = steps.at(-1);
      if (last !== undefined) say(describeStep(last));
    };
    for (let nodes = 4; nodes <= 7; nodes++) await run({ command: 'join' });
    for (const node of await nodesToRemove(cluster)) await run({ command: 'leave', node });
    await load.stop();
    const states = await settledStates(db);
    await load.verify();
    return outcomeOf({ steps, load, states });
  },
});
