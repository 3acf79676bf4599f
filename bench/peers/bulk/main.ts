// `npm run bench -- bulk`: loads, scans, exports, saves, restores and deletes `--keys` keys in dsys and in
// etcd, and checks every result. `--program` adds another build of dsys. Each round has new clusters, and
// only one store runs at a time.

import { createWriteStream } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Db } from '../../../src/database/client/api.ts';
import { percentile } from '../../../src/database/events/operations.ts';
import { columns } from '../../../src/ui/terminal/columns.ts';
import { loadBuild, thisBuild } from '../../lib/cluster.ts';
import { median, runProgram } from '../../lib/runner.ts';
import { etcdVersion } from '../etcd-store.ts';
import { Data, prefix, Tally } from './data.ts';
import { startDsys } from './dsys-side.ts';
import { startEtcd } from './etcd-side.ts';
import type { Result, Side } from './side.ts';
import { smallOperations, timeSmallOperation } from './small-operations.ts';

interface Measured {
  readonly side: string;
  readonly row: string;
  readonly ms: number;
  /** Of another client's puts during the row. */
  readonly p99Ms?: number;
}

const goal = 2;
const p99MsMax = 250;
const patient = { timeoutMs: 60_000 };

/** One round on one store. */
class Round {
  readonly measured: Measured[] = [];
  readonly #side: Side;
  readonly #data: Data;
  readonly #isWanted: (row: string) => boolean;

  constructor(side: Side, data: Data, isWanted: (row: string) => boolean) {
    this.#side = side;
    this.#data = data;
    this.#isWanted = isWanted;
  }

  async run(csv: string, folder: string): Promise<void> {
    const side = this.#side;
    const data = this.#data;
    const all = data.tally();
    const output = join(folder, 'output');
    const snapshot = join(folder, 'saved.snapshot');
    const stored = (start: string) => () => side.scan(start);
    const scan = async () => {
      const found = await side.scan(prefix);
      return () => found;
    };
    // These come first, because etcd stays slow after it has deleted many keys.
    for (const each of smallOperations.filter(({ row }) => this.#isWanted(row)))
      this.measured.push({
        side: side.name,
        row: each.row,
        ms: await timeSmallOperation(side, each),
      });
    // A later row needs the data, so it is loaded in any case. The first scan checks it.
    await this.#time('load', null, () => side.load(data, csv), { isNeeded: true });
    await this.#time('first scan, library', all, scan, { isNeeded: true });
    await this.#time('scan, library', all, scan);
    await this.#time('scan, command', all, () => side.scanByCommand(prefix, output));
    await this.#time('scan, HTTP', all, () => side.scanOverHttp(prefix));
    await this.#time('export as JSON', all, () => side.exportJson(prefix, output));
    await this.#timeNarrowScan();
    await this.#timeRanges();
    await this.#timeOpening();
    await this.#timeWatchers('put to a watcher of a prefix', 1, 500);
    await this.#timeWatchers('put to 1,000 watchers of a prefix', 1000, 5);
    await rm(snapshot, { force: true });
    await this.#time('snapshot save', null, () => side.save(snapshot), {
      isNeeded: this.#isWanted('restore'),
    });
    await this.#time('restore', all, () => side.restore(snapshot).then(() => stored(prefix)), {
      isDown: true,
    });
    const tenth = data.prefixOf(10 ** Math.floor(Math.log10(data.keys / 10)));
    await this.#time('delete a prefix', new Tally(), () =>
      side.deletePrefix(tenth).then(() => stored(tenth)),
    );
    await this.#time('reset', new Tally(), () => side.reset().then(() => stored(prefix)));
  }

  async #time(
    row: string,
    expected: Tally | null,
    work: () => Promise<unknown>,
    { isNeeded = false, isDown = false } = {},
  ): Promise<void> {
    if (!isNeeded && !this.#isWanted(row)) return;
    await using db = isDown ? null : await this.#side.connect();
    const ended = new AbortController();
    const putting = db && putUntil(db, ended.signal);
    const startedAt = performance.now();
    const result = await work().finally(() => ended.abort());
    const ms = performance.now() - startedAt;
    const p99Ms = await putting;
    if (expected !== null) this.#expect(row, await (result as Result)(), expected);
    this.measured.push({ side: this.#side.name, row, ms, ...(p99Ms !== null && { p99Ms }) });
  }

  async #timeNarrowScan(): Promise<void> {
    const row = 'prefix with ten results';
    if (!this.#isWanted(row)) return;
    const ten = this.#data.prefixOf(10);
    const expected = this.#data.tally(ten);
    await this.#repeat(row, 300, async () =>
      this.#expect(row, await this.#side.scan(ten), expected),
    );
  }

  async #timeRanges(): Promise<void> {
    const side = this.#side;
    const { keys } = this.#data;
    for (const [size, times] of [
      [100, 300],
      [keys, 3],
    ] as const) {
      const start = size === keys ? prefix : this.#data.prefixOf(size);
      const numbers = Array.from({ length: 10 }, (_, at) => size - 1 - at);
      const of = size === keys ? 'all keys' : `${size} keys`;
      await this.#repeat(`last ten of ${of}`, times, async (row) => {
        const found = await side.scanLast(start, 10);
        this.#expect(
          row,
          found.map((key) => Number.parseInt(key.slice(prefix.length), 10)),
          numbers,
        );
      });
      await this.#repeat(`count of ${of}`, times, async (row) =>
        this.#expect(row, await side.count(start), size),
      );
    }
  }

  async #timeOpening(): Promise<void> {
    await using db = await this.#side.connect();
    await this.#repeat('open a watch of a prefix', 300, async () => {
      const watch = db.watch({ prefix });
      await watch.ready;
      await watch.return?.();
    });
  }

  async #timeWatchers(row: string, watchers: number, times: number): Promise<void> {
    if (!this.#isWanted(row)) return;
    await using db = await this.#side.connect();
    const watches = Array.from({ length: watchers }, () => db.watch({ prefix: 'watched:' }));
    await Promise.all(watches.map(({ ready }) => ready));
    const iterators = watches.map((watch) => watch[Symbol.asyncIterator]());
    await this.#repeat(row, times, async (_, at) => {
      const seen = Promise.all(iterators.map((each) => each.next()));
      const [changes] = await Promise.all([seen, db.put(`watched:${at}`, 'v', patient)]);
      if (changes.some(({ value }) => value?.key !== `watched:${at}`))
        throw new Error(`${this.#side.name}: a watcher has missed a put`);
    });
    await Promise.all(iterators.map((each) => each.return?.()));
  }

  async #repeat(
    row: string,
    times: number,
    work: (row: string, at: number) => Promise<void>,
  ): Promise<void> {
    if (!this.#isWanted(row)) return;
    const tookMs: number[] = [];
    for (let at = 0; at < times; at++) {
      const startedAt = performance.now();
      await work(row, at);
      tookMs.push(performance.now() - startedAt);
    }
    this.measured.push({ side: this.#side.name, row, ms: median(tookMs) });
  }

  #expect<Found>(row: string, found: Found, expected: Found): void {
    if (`${found}` !== `${expected}`)
      throw new Error(`${this.#side.name}: ${row}: ${found} instead of ${expected}`);
  }
}

/** Returns the p99 of the puts. */
async function putUntil(db: Db, signal: AbortSignal): Promise<number> {
  const tookMs: number[] = [];
  do {
    const startedAt = performance.now();
    await db.put('other', 'v', patient);
    tookMs.push(performance.now() - startedAt);
    await sleep(20);
  } while (!signal.aborted);
  return (
    percentile(
      tookMs.sort((a, b) => a - b),
      0.99,
    ) ?? 0
  );
}

function* csvLines(data: Data): Generator<string> {
  yield 'key,value\n';
  for (const pair of data.pairs()) yield `${pair.join()}\n`;
}

/** The medians of each row. A ratio above 1 means that dsys is faster. */
function summarize(measured: readonly Measured[]) {
  return [...Map.groupBy(measured, ({ row }) => row)].map(([row, all]) => {
    const bySide = Map.groupBy(all, ({ side }) => side);
    const ms = Object.fromEntries(
      [...bySide].map(([side, each]) => [side, median(each.map(({ ms }) => ms))]),
    );
    const p99Ms = median(bySide.get('dsys')?.flatMap(({ p99Ms = [] }) => p99Ms) ?? []);
    return { row, ms, p99Ms, ratioTo: (side: string) => (ms[side] ?? 0) / (ms.dsys ?? 1) };
  });
}

await runProgram({
  defaults: { seconds: 1, rounds: 3, seed: 'bulk', nodes: 3 },
  async run({ keys, rounds, nodes, shape, only, program }, { cleanup, say }) {
    const version = etcdVersion();
    if (version === null)
      throw new Error('install etcd and etcdctl (Debian: etcd-server etcd-client)');
    const data = new Data(keys, shape);
    const folder = await mkdtemp(join(tmpdir(), 'dsys-bench-bulk-'));
    cleanup(() => rm(folder, { recursive: true, force: true }));
    const csv = join(folder, 'keys.csv');
    await pipeline(csvLines(data), createWriteStream(csv));
    const starts = [() => startDsys('dsys', thisBuild, nodes), () => startEtcd(version, nodes)];
    if (program) starts.push(async () => startDsys('other build', await loadBuild(program), nodes));
    const isWanted = (row: string) => only?.split(',').some((each) => row.startsWith(each)) ?? true;
    const measured: Measured[] = [];
    for (let at = 0; at < rounds; at++)
      for (const start of starts) {
        const side = await start();
        cleanup(() => side.stop());
        const round = new Round(side, data, isWanted);
        await round.run(csv, folder);
        await side.stop();
        say(`${side.name}: ${round.measured.map(({ ms }) => ms.toFixed(1)).join(', ')} ms`);
        measured.push(...round.measured);
      }
    const rows = summarize(measured);
    const [, etcd = '', ...others] = new Set(measured.map(({ side }) => side));
    const table = await columns(rows, [
      { title: 'ROW', cell: ({ row }) => row },
      ...['dsys', etcd, ...others].map((side) =>
        numeric(`${side}, ms`, ({ ms }) => ms[side]?.toFixed(1)),
      ),
      ...[etcd, ...others].map((side) =>
        numeric(`× ${side}`, ({ ratioTo }) => ratioTo(side).toFixed(2)),
      ),
      numeric('p99 of puts, ms', ({ p99Ms }) => (p99Ms === 0 ? '-' : p99Ms.toFixed(0))),
    ]);
    const missed = rows.flatMap(({ row, p99Ms, ratioTo }) => [
      ...(ratioTo(etcd) < goal
        ? [`${row}: ${ratioTo(etcd).toFixed(2)} × ${etcd}, goal ${goal}`]
        : []),
      ...(p99Ms > p99MsMax ? [`${row}: puts have a p99 of ${p99Ms.toFixed(0)} ms`] : []),
    ]);
    return { json: { rows }, text: table.join('\n'), broken: [], missed };
  },
});

function numeric(
  title: string,
  cell: (row: ReturnType<typeof summarize>[number]) => string | undefined,
) {
  return {
    title,
    align: 'right',
    cell: (row: Parameters<typeof cell>[0]) => cell(row) ?? '',
  } as const;
}
