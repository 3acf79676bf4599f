// `npm run bench -- check [-- --peer PROGRAM]`: records a run of the register workload, repeats it on other
// keys up to 72,000 and a million operations, and measures the time and the memory of `dsys check`. PROGRAM
// is another checker, which is measured in turn: it gets the file, and exits with 0 if the history is
// valid.

import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { BenchCluster } from '../lib/cluster.ts';
import { dsysProgram, timed } from '../lib/processes.ts';
import { median, runProgram } from '../lib/runner.ts';

const memoryMbMax = 400;
const withPeakMemory = `--import=${new URL('../lib/peak-memory.js', import.meta.url)}`;

interface Line {
  /** Events of the cluster have none. */
  readonly key?: string;
  readonly call: number;
  readonly return: number | null;
}

async function record(cluster: BenchCluster, seconds: number): Promise<readonly Line[]> {
  await cluster.up();
  const load = ['--clients', '16', '--rate', '6000', '--duration', `${seconds}s`];
  const { run } = (await cluster.dsys('workload', 'register', ...load)) as { run: string };
  await cluster.dsys('down');
  const text = readFileSync(join(cluster.home, 'lab', 'runs', run, 'history.jsonl'), 'utf8');
  const lines = text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Line);
  return lines.filter(({ key }) => key !== undefined);
}

/** Leaves out only whole keys, because a part of the history of a key need not be valid. */
function writeRepeated(path: string, lines: readonly Line[], operations: number): void {
  const duration = lines.at(-1)?.call;
  if (duration === undefined) throw new Error('the workload has recorded nothing');
  for (let copy = 0, id = 0; id < operations; copy++) {
    const keys = new Set(lines.slice(0, operations - id).map(({ key }) => key));
    const copies = lines
      .filter(({ key }) => keys.has(key))
      .map((line) => ({
        ...line,
        id: id++,
        key: `${copy}/${line.key}`,
        call: line.call + copy * duration,
        return: line.return === null ? null : line.return + copy * duration,
      }));
    appendFileSync(path, copies.map((line) => `${JSON.stringify(line)}\n`).join(''));
  }
}

await runProgram({
  defaults: { seconds: 5, rounds: 7, seed: 'check', nodes: 3 },
  async run({ seconds, rounds, peer }, { cleanup }) {
    const cluster = await BenchCluster.prepare();
    cleanup(() => cluster.close());
    const lines = await record(cluster, seconds);
    const short = join(cluster.home, 'short.jsonl');
    const long = join(cluster.home, 'long.jsonl');
    writeRepeated(short, lines, 72_000);
    writeRepeated(long, lines, 1_000_000);
    const own: number[] = [];
    const others: number[] = [];
    for (let round = 0; round < rounds; round++) {
      own.push((await timed(process.execPath, [dsysProgram, 'check', short])).ms);
      if (peer !== undefined) others.push((await timed(peer, [short])).ms);
    }
    const ms = median(own);
    const ratio = peer === undefined ? null : ms / median(others);
    const million = await timed(process.execPath, [withPeakMemory, dsysProgram, 'check', long]);
    const mb = Number(million.stderr) / 1024;
    return {
      json: { ms, ratio, million: { ms: million.ms, mb } },
      text: [
        `72,000 operations: ${ms.toFixed(0)} ms${ratio === null ? '' : `, ${ratio.toFixed(2)} × ${peer}`}`,
        `a million: ${million.ms.toFixed(0)} ms, ${mb.toFixed(0)} MB`,
      ].join('\n'),
      broken: mb > 0 ? [] : [`the memory was not measured: ${million.stderr}`],
      missed: [
        ...(ratio !== null && ratio > 1 ? [`slower than ${peer}`] : []),
        ...(mb > memoryMbMax ? [`a million operations need more than ${memoryMbMax} MB`] : []),
      ],
    };
  },
});
