// Text output of `dsys bench`, and the chart of its consistency levels.

import type { BenchPlan, BenchResult } from '../../cluster/bench/bench.ts';
import type { LevelResult } from '../../cluster/bench/consistency-levels.ts';
import { formatDuration } from '../../foundation/units.ts';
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
  { title: 'OPS/S', align: right, cell: ({ throughput }) => String(throughput) },
  { title: 'P50', align: right, cell: ({ p50Ms }) => levelMs(p50Ms) },
  { title: 'P99', align: right, cell: ({ p99Ms }) => levelMs(p99Ms) },
  { title: 'FAILED', align: right, cell: ({ failed, unknown }) => String(failed + unknown) },
  { title: 'STALE READS', align: right, cell: ({ stale }) => String(stale) },
  { title: 'CONFLICTS', align: right, cell: ({ conflicts }) => String(conflicts) },
];

export function levelsLines(results: readonly LevelResult[]): Promise<string[]> {
  return columns([...results], [...table]);
}

const width = 720;
const rowHeight = 26;
const labelWidth = 130;
const barWidth = 420;

interface Panel {
  readonly title: string;
  readonly amountOf: (result: LevelResult) => number;
  readonly textOf: (value: number) => string;
}

const panels: readonly Panel[] = [
  { title: 'operations per second', amountOf: ({ throughput }) => throughput, textOf: String },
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

/** Draws the results as an SVG chart that is readable on light and dark pages. */
export function levelsChart(results: readonly LevelResult[]): string {
  const panelHeight = (results.length + 1) * rowHeight + 18;
  const height = panels.length * panelHeight + 20;
  const body = panels.map((panel, at) => panelOf(panel, results, 20 + at * panelHeight));
  return [
    '<svg xmlns="http://www.w3.org/2000/svg" font-family="system-ui, sans-serif" font-size="13"',
    `  viewBox="0 0 ${width} ${height}">`,
    '<title>What a consistency level costs</title>',
    `<rect width="${width}" height="${height}" rx="8" fill="#ffffff"/>`,
    ...body,
    '</svg>',
    '',
  ].join('\n');
}

function panelOf(
  { title, amountOf, textOf }: Panel,
  results: readonly LevelResult[],
  top: number,
): string {
  const most = Math.max(1e-9, ...results.map(amountOf));
  const rows = results.map((result, at) => {
    const y = top + (at + 1) * rowHeight;
    const value = amountOf(result);
    const length = Math.round((barWidth * value) / most);
    const label = `${result.level}, ${result.isQuiet ? 'quiet' : 'faults'}`;
    const fill = result.isQuiet ? '#2563eb' : '#d97706';
    return [
      `<text x="20" y="${y + 4}" fill="#374151">${label}</text>`,
      `<rect x="${labelWidth}" y="${y - 9}" width="${Math.max(1, length)}" height="16" rx="3"`,
      ` fill="${fill}"/>`,
      `<text x="${labelWidth + length + 8}" y="${y + 4}" fill="#374151">${textOf(value)}</text>`,
    ].join('');
  });
  return [
    `<text x="20" y="${top + 6}" fill="#111827" font-weight="600">${title}</text>`,
    ...rows,
  ].join('\n');
}
