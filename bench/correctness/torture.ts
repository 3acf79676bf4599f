// `npm run torture -- --seconds 60 --nodes 5`: every workload in turn, with ten clients and random faults of
// all kinds, then `dsys check`. The seed selects operations and faults, but a run cannot be repeated
// exactly, because real processes have real timing.

import { randomFaultKinds } from '../../src/verification/faults/random-faults.ts';
import { workloadNames } from '../../src/verification/workloads/workloads.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';

const clients = 10;
const rate = 300;
/** The replicas must be equal this long after the last fault. */
const settleMsMax = 5000;
/** Fewer operations per second prove nothing. Transactions of one account are slow under faults. */
const rateMin = 5;
/** A lock that was lost stays closed for 5 seconds, and for 5 more after a change of leader. */
const lockSecondsMore = 20;

interface Report {
  readonly run: string;
  readonly operations: { readonly ok: number; readonly fail: number; readonly unknown: number };
  readonly faults: Readonly<Record<string, number>>;
  readonly replicas: { readonly verdict: string; readonly afterMs: number };
}

interface Check {
  readonly verdict: string;
  readonly why?: string;
}

interface Round {
  readonly report: Report;
  readonly check: Check;
}

function problemsOf({ report, check }: Round, seconds: number): string[] {
  const { run, operations, replicas } = report;
  return [
    ...(check.verdict === 'valid' ? [] : [`${run} is ${check.verdict}: ${check.why}`]),
    ...(replicas.verdict === 'equal' ? [] : [`${run}: the replicas are ${replicas.verdict}`]),
    ...(operations.ok >= rateMin * seconds ? [] : [`${run}: only ${operations.ok} operations`]),
  ];
}

/** An invalid history is an error of the command, whose text has the operations that prove it. */
async function checkRun(cluster: BenchCluster): Promise<Check> {
  try {
    return (await cluster.dsys('check')) as Check;
  } catch (cause) {
    return { verdict: 'not valid', why: cause instanceof Error ? cause.message : String(cause) };
  }
}

await runProgram({
  defaults: { seconds: 60, rounds: 1, seed: '1', nodes: 3 },
  async run({ seconds, seed, nodes }, { cleanup, say }): Promise<Outcome> {
    const cluster = await BenchCluster.prepare(nodes);
    cleanup(() => cluster.close());
    await cluster.up();
    const each = Math.max(5, Math.ceil(seconds / workloadNames.length));
    const rounds: Round[] = [];
    for (const workload of workloadNames) {
      const time = workload === 'lock' ? each + lockSecondsMore : each;
      const size = ['--clients', `${clients}`, '--rate', `${rate}`, '--duration', `${time}s`];
      const how = ['--faults', 'all', '--seed', `${seed}/${workload}`];
      const report = (await cluster.dsys('workload', workload, ...size, ...how)) as Report;
      const check = await checkRun(cluster);
      rounds.push({ report, check });
      say(`${report.run} ${check.verdict} ${JSON.stringify(report.operations)}`);
    }
    const late = rounds.filter(({ report }) => report.replicas.afterMs > settleMsMax);
    const kinds = new Set(rounds.flatMap(({ report }) => Object.keys(report.faults)));
    return {
      json: { seed, seconds, nodes, rounds },
      text: [
        ...rounds.map(({ report, check }) => {
          const { operations, replicas, run } = report;
          const { ok, fail, unknown } = operations;
          const counts = `${ok} ok, ${fail} failed, ${unknown} unknown`;
          const level = `replicas equal after ${replicas.afterMs} ms`;
          return `${run.padEnd(12)} ${check.verdict}  ${counts}; ${level}`;
        }),
        `${kinds.size} of ${randomFaultKinds.length} kinds of faults`,
      ].join('\n'),
      broken: rounds.flatMap((round) => problemsOf(round, each)),
      missed: late.map(
        ({ report }) =>
          `${report.run}: replicas were equal only after ${report.replicas.afterMs} ms`,
      ),
    };
  },
});
