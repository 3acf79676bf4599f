// Text output of `dsys bench`, and the chart of its consistency levels.

import type { BenchPlan, BenchResult } from '../../cluster/bench/bench.ts';
import type { LevelResult } from '../../cluster/bench/consistency-levels.ts';
import { formatDuration } from '../../foundation/units.ts';
import { barChart } from './bar-chart.ts';
import { type Column, columns } from './columns.ts';

export function benchLines(
  plan: Pick<BenchPlan, 'op' | 'consistency' | 'clients'>,
  result: BenchResult,
): string[] {
  const { throughput, count, failed, unknown, errors, prefix, keysLeft } = result;
  const codes = Object.entries(errors).map(([code, times]) => `${code} ${times}`);
  const why = codes.length > 0 ? `  (${codes.join(', ')})` : '';
  const percentiles = [
    `p50 ${ms(result.p50Ms)}`,
    `p99 ${ms(result.p99Ms)}`,
    `p999 ${ms(result.p999Ms)}`,
    `max ${ms(result.maxMs)}`,
  ];
  return [
    `${plan.op} ${plan.consistency}  ${plan.clients} in flight  ${throughput}/s`,
    `  latency  ${percentiles.join('  ')}`,
    `  ok ${count}  failed ${failed}  unknown ${unknown}${why}`,
    ...(result.interrupted ? [`  interrupted after ${formatDuration(result.elapsedMs)}`] : []),
    ...(keysLeft > 0 ? [`  ${keysLeft} keys with the prefix ${prefix} could not be deleted`] : []),
  ];
}

function ms(number: number): string {
  return `${number < 10 ? number.toFixed(2) : number.toFixed(1)} ms`;
}

const right = 'right' as const;
const levelMs = (value: number): string => `${value < 10 ? value.toFixed(2) : value.toFixed(0)} ms`;

const table: readonly Column<LevelResult>[] = [
  { title: 'LEVEL', cell: ({ level }) => level },
  { title: 'CLUSTER', cell: ({ isQuiet }) => (isQuiet ? 'quiet' : 'faults') },
  { title: 'LEADER', cell: ({ leader }) => leader ?? '-' },
  { title: 'OPS/S', align: right, cell: ({ throughput }) => String(throughput) },
  { title: 'PUT P50', align: right, cell: ({ putP50Ms }) => levelMs(putP50Ms) },
  { title: 'GET P50', align: right, cell: ({ getP50Ms }) => levelMs(getP50Ms) },
  { title: 'P99', align: right, dropOrder: 1, cell: ({ p99Ms }) => levelMs(p99Ms) },
  { title: 'FAILED', align: right, cell: ({ failed, unknown }) => String(failed + unknown) },
  { title: 'STALE', align: right, cell: ({ stale }) => String(stale) },
  { title: 'CONFLICTS', align: right, cell: ({ conflicts }) => String(conflicts) },
];

export function levelsLines(results: readonly LevelResult[]): Promise<string[]> {
  return columns([...results], [...table]);
}

interface Panel {
  readonly title: string;
  readonly amountOf: (result: LevelResult) => number;
  readonly textOf: (value: number) => string;
}

const panels: readonly Panel[] = [
  { title: 'operations per second', amountOf: ({ throughput }) => throughput, textOf: String },
  { title: 'median of writes', amountOf: ({ putP50Ms }) => putP50Ms, textOf: levelMs },
  { title: 'median of reads', amountOf: ({ getP50Ms }) => getP50Ms, textOf: levelMs },
  { title: 'slowest 1 % take at least', amountOf: ({ p99Ms }) => p99Ms, textOf: levelMs },
  {
    title: 'stale reads',
    amountOf: ({ stale }) => stale,
    textOf: String,
  },
  {
    title: 'failed operations',
    amountOf: ({ failed, unknown }) => failed + unknown,
    textOf: String,
  },
];

export function levelsChart(results: readonly LevelResult[]): string {
  const barsOf = ({ amountOf, textOf }: Panel) =>
    results.map((result) => ({
      label: `${result.level}, ${result.isQuiet ? 'quiet' : 'faults'}`,
      value: amountOf(result),
      text: textOf(amountOf(result)),
      isMarked: !result.isQuiet,
    }));
  return barChart(
    'What a consistency level costs',
    panels.map((panel) => ({ title: panel.title, bars: barsOf(panel) })),
  );
}
