// Joins the results of `peers` and `bulk` into the table and the chart that docs/reference/performance.md
// begins with.

import { barChart } from '../../src/ui/terminal/bar-chart.ts';

export interface Results {
  readonly peers: {
    rows: { what: string; dsys: number; peer: number; peerName: string; unit: string }[];
  };
  readonly bulk: { rows: { row: string; ms: Record<string, number> }[] };
}

interface Row {
  readonly label: string;
  readonly figures: readonly string[];
  /** Above 1 if dsys is faster. */
  readonly speed: number;
}

/** Longer bars are cut, so that the rows near 1 can be told apart. */
const speedShownMax = 4;

export function compareWithEtcd({ peers, bulk }: Results): { table: string; chart: string } {
  const rows = [
    ...peers.rows
      .filter(({ peerName }) => peerName.startsWith('etcd'))
      .map(({ what, dsys, peer, unit }) => rowOf(what, dsys, peer, unit)),
    ...bulk.rows.map(({ row, ms }) => {
      const [dsys = 0, etcd = 0] = Object.values(ms);
      return rowOf(row, dsys, etcd, 'ms');
    }),
  ].sort((a, b) => b.speed - a.speed);
  const lines = [
    ['work', 'dsys', 'etcd', 'speed of dsys ÷ etcd'],
    ['---', '---', '---', '---'],
    ...rows.map(({ label, figures, speed }) => [label, ...figures, rounded(speed, 2)]),
  ];
  const bars = rows.map(({ label, speed }) => ({
    label,
    value: Math.min(speed, speedShownMax),
    text: `${rounded(speed, 2)} ×`,
    isMarked: speed < 1,
  }));
  const title = 'The speed of dsys divided by that of etcd; orange where etcd is faster';
  return {
    table: lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n'),
    chart: barChart(title, [{ title, bars, full: speedShownMax }], { labelWidth: 270 }),
  };
}

function rowOf(label: string, dsys: number, etcd: number, unit: string): Row {
  if (unit === 'ms') return { label, figures: [dsys, etcd].map(time), speed: etcd / dsys };
  return {
    label,
    figures: [dsys, etcd].map((rate) => `${rounded(rate, 3)}/s`),
    speed: dsys / etcd,
  };
}

function time(ms: number): string {
  return ms < 1000 ? `${rounded(ms, 2)} ms` : `${rounded(ms / 1000, 2)} s`;
}

function rounded(number: number, maximumSignificantDigits: number): string {
  return number.toLocaleString('en', { maximumSignificantDigits });
}
