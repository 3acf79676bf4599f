// `npm run bench -- regions`: runs `dsys bench --levels` from each of three regions, and compares the medians
// with the round trips that each level needs. With DSYS_WRITE_DOCS, it draws the chart of the guide.

import { writeFileSync } from 'node:fs';
import type { LevelResult } from '../../src/cluster/bench/consistency-levels.ts';
import { latencyMsBetween } from '../../src/core/model/latencies.ts';
import { parseLatencies } from '../../src/foundation/home/latencies.ts';
import { barChart } from '../../src/ui/terminal/bar-chart.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { runProgram } from '../lib/runner.ts';

const zones = ['us', 'eu', 'ap'];
const latency = 'us-eu=40ms,us-ap=90ms,eu-ap=120ms';
const latencies = parseLatencies(latency, zones);

interface Row {
  readonly from: string;
  readonly label: string;
  readonly predictedMs: number;
  readonly measuredMs: number;
}

function compare(from: string, { level, leader, putP50Ms, getP50Ms }: LevelResult): Row[] {
  const home = zones[(Number(leader?.replace('node', '')) - 1) % zones.length] ?? '';
  const roundTripMs = (to: string) => 2 * (latencyMsBetween(latencies, home, to) ?? Number.NaN);
  const followers = zones.filter((zone) => zone !== home).map(roundTripMs);
  const quorumMs = level === 'one' ? 0 : roundTripMs(from) + Math.min(...followers);
  const appliedMs = level === 'all' ? Math.max(...followers) : 0;
  return [
    { from, label: `put at ${level}`, predictedMs: quorumMs + appliedMs, measuredMs: putP50Ms },
    { from, label: `get at ${level}`, predictedMs: quorumMs, measuredMs: getP50Ms },
  ];
}

function chartOf(rows: readonly Row[]): string {
  const full = Math.max(...rows.map(({ measuredMs }) => measuredMs));
  const panels = [...Map.groupBy(rows, ({ from }) => from)].map(([from, own]) => ({
    title: `from ${from}${from === zones[0] ? ', where the leader is' : ''}`,
    full,
    bars: own.map(({ label, measuredMs }) => ({
      label,
      value: measuredMs,
      text: `${Math.round(measuredMs)} ms`,
      isMarked: label.startsWith('get'),
    })),
  }));
  return barChart('What each level costs in three regions', panels);
}

await runProgram({
  defaults: { seconds: 5, rounds: 1, seed: 'regions', nodes: 3 },
  async run({ seconds, nodes }, { cleanup }) {
    const rows: Row[] = [];
    for (const from of zones) {
      // The faults of each run move the leader, so each region gets a new cluster.
      const cluster = await BenchCluster.prepare(nodes);
      cleanup(() => cluster.close());
      await cluster.up('--zones', zones.join(), '--latency', latency);
      const flags = ['--levels', '--via', `zone=${from}`, '--duration', `${seconds}s`];
      const { results } = (await cluster.dsys('bench', ...flags)) as { results: LevelResult[] };
      rows.push(...results.filter(({ isQuiet }) => isQuiet).flatMap((each) => compare(from, each)));
      await cluster.close();
    }
    if (process.env.DSYS_WRITE_DOCS) writeFileSync('docs/images/regions.svg', chartOf(rows));
    const describe = ({ from, label, predictedMs, measuredMs }: Row) =>
      `from ${from}, ${label}: ${measuredMs.toFixed(1)} ms, predicted ${predictedMs} ms`;
    return {
      json: { latency, nodes, rows },
      text: rows.map(describe).join('\n'),
      // A busy machine cannot make a request faster than its messages.
      broken: rows.filter((row) => !(row.measuredMs >= row.predictedMs)).map(describe),
      missed: rows.filter((row) => row.measuredMs > 1.15 * row.predictedMs + 5).map(describe),
    };
  },
});
