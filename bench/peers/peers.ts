// `npm run bench -- peers`: compares three local etcd processes with three dsys nodes. Both run the
// same operations in turn on the same machine. `--program` adds another build of dsys. Exits with 2
// if a goal was missed.

import { tmpdir } from 'node:os';
import { startFloor } from '../database/floor.ts';
import { BenchCluster, type Build, loadBuild, thisBuild } from '../lib/cluster.ts';
import { compareInTurn, type Operation, runFor } from '../lib/load.ts';
import { type Cleanup, median, type Outcome, runProgram } from '../lib/runner.ts';
import { type Session, type Store, smallValue } from '../lib/store.ts';
import { DsysStore } from './dsys-store.ts';
import { EtcdStore, etcdVersion } from './etcd-store.ts';

const keys = 10_000;
/** Time to warm up each store before the measurement, so that the JavaScript code is compiled. */
const warmUpSeconds = 10;
const firstSeconds = 5;
const floorName = 'floor';
/** The time after which a new node has written its code cache. */
const cacheSeconds = 2;
const keyOf = (number: number): string => `key:${number % keys}`;

/** A single measurement of all stores. */
interface Comparison {
  readonly what: string;
  readonly unit: 'operations/s' | 'ms';
  /** By name of the store. */
  readonly values: ReadonlyMap<string, number>;
}

interface Row {
  readonly what: string;
  readonly dsys: number;
  readonly peer: number;
  readonly peerName: string;
  /** dsys ÷ peer. Above 1 is better for operations/s, below 1 is better for ms. */
  readonly ratio: number;
  readonly unit: Comparison['unit'];
}

/** The goals, as ratios to etcd: a minimum for operations/s, a maximum for ms. */
const goals: Readonly<Record<string, number>> = {
  'put, 1 in flight': 0.7,
  'put, 64 in flight': 3,
  [`put, 64 in flight, first ${firstSeconds} s`]: 1.15,
  'linearizable get, 64 in flight': 5,
  'cold start to first committed put': 1,
};

interface Options {
  readonly seconds: number;
  /** Number of cold starts. One third as many failovers are measured. */
  readonly rounds: number;
  readonly say: (line: string) => void;
  readonly cleanup: Cleanup;
}

type Prepare = () => Promise<Store>;

/** Runs each store once, so that the measurements find its code cache and its files in memory. */
async function fillCaches(prepare: readonly Prepare[], options: Options): Promise<void> {
  for (const each of prepare) await loadNewStore(await prepared(each, options), cacheSeconds);
}

/** Starts the store, and returns its puts per second in the first `seconds`. Then stops it. */
async function loadNewStore(store: Store, seconds: number): Promise<number> {
  await store.start();
  const session = await store.connect();
  const operations = await runFor({ inFlight: 64, seconds, operation: putWith(session) });
  await session.close();
  await store.stop();
  return operations / seconds;
}

/** Each round starts an empty cluster of each store while the others are stopped. */
async function measureStarts(prepare: readonly Prepare[], options: Options): Promise<Comparison> {
  const starts = new Map<string, number[]>();
  for (let round = 0; round < options.rounds; round++) {
    for (const each of prepare) {
      const store = await prepared(each, options);
      const begin = performance.now();
      await store.start();
      addTo(starts, store.name, performance.now() - begin);
      await store.stop();
    }
  }
  return means({ what: 'cold start to first committed put', unit: 'ms' }, starts, options);
}

/** An empty cluster is slower, because its code is not compiled yet. Tests mostly use such a cluster. */
async function measureFirstSeconds(
  prepare: readonly Prepare[],
  options: Options,
): Promise<Comparison> {
  const speeds = new Map<string, number[]>();
  for (let round = 0; round < options.rounds / 3; round++) {
    for (const each of prepare) {
      const store = await prepared(each, options);
      addTo(speeds, store.name, await loadNewStore(store, firstSeconds));
    }
  }
  const what = `put, 64 in flight, first ${firstSeconds} s`;
  return means({ what, unit: 'operations/s' }, speeds, options);
}

async function prepared(prepare: Prepare, { cleanup }: Options): Promise<Store> {
  const store = await prepare();
  cleanup(() => store.stop());
  return store;
}

async function measureFailovers(stores: readonly Store[], options: Options): Promise<Comparison> {
  const times = new Map<string, number[]>();
  for (let round = 0; round < Math.max(1, options.rounds / 3); round++)
    for (const store of stores) addTo(times, store.name, await store.failOver(keyOf(round)));
  return means({ what: 'kill -9 of the leader to next commit', unit: 'ms' }, times, options);
}

function addTo(lists: Map<string, number[]>, name: string, value: number): void {
  const list = lists.get(name);
  if (list === undefined) lists.set(name, [value]);
  else list.push(value);
}

/** The mean includes the cost of elections that sometimes fail. The median would hide it. */
function means(
  { what, unit }: Pick<Comparison, 'what' | 'unit'>,
  lists: ReadonlyMap<string, readonly number[]>,
  { say }: Options,
): Comparison {
  const values = new Map<string, number>();
  for (const [name, list] of lists) {
    values.set(name, list.reduce((sum, value) => sum + value, 0) / list.length);
    const [least, middle, most] = [Math.min(...list), median(list), Math.max(...list)].map(
      Math.round,
    );
    say(`${name}: ${what}: ${least} to ${most} ${unit}, median ${middle} of ${list.length}`);
  }
  return { what, unit, values };
}

async function measureLoads(
  sessions: ReadonlyMap<string, Session>,
  { seconds, say, cleanup }: Options,
): Promise<Comparison[]> {
  const floor = await startFloor(cleanup);
  const all = [...sessions.values()];
  const onTurn = (store: number): void => {
    for (const [at, session] of all.entries()) session.setPaused?.(at !== store);
  };
  for (const [at, session] of all.entries()) {
    onTurn(at);
    await runFor({ inFlight: 64, seconds: warmUpSeconds, operation: putWith(session) });
  }
  const found: Comparison[] = [];
  for (const { what, inFlight, operationOf } of loads) {
    const operations = new Map(Array.from(sessions, ([name, each]) => [name, operationOf(each)]));
    if (inFlight === 1) operations.set(floorName, floor.put);
    const speeds = await compareInTurn([...operations.values()], { inFlight, seconds, onTurn });
    const values = new Map(Array.from(operations.keys(), (name, i) => [name, speeds[i] ?? 0]));
    found.push({ what, unit: 'operations/s', values });
    for (const [name, value] of values) say(`${name}: ${what}: ${value.toFixed(0)} operations/s`);
  }
  for (const session of all) session.setPaused?.(false);
  return found;
}

const putWith =
  (session: Session): Operation =>
  (number) =>
    session.put(keyOf(number), smallValue);

const getWith =
  (session: Session): Operation =>
  async (number) => {
    const key = keyOf(number % 1000);
    if (!(await session.get(key))) throw new Error(`${key} was written but not found`);
  };

const loads = [
  { what: 'put, 1 in flight', inFlight: 1, operationOf: putWith },
  { what: 'put, 64 in flight', inFlight: 64, operationOf: putWith },
  { what: 'put, 256 in flight', inFlight: 256, operationOf: putWith },
  { what: 'linearizable get, 64 in flight', inFlight: 64, operationOf: getWith },
];

function rowsOf({ what, unit, values }: Comparison): Row[] {
  const dsys = values.get('dsys');
  if (dsys === undefined) return [];
  return [...values]
    .filter(([name]) => name !== 'dsys')
    .map(([peerName, peer]) => ({ what, dsys, peer, peerName, ratio: dsys / peer, unit }));
}

function missedGoals(rows: readonly Row[]): string[] {
  return rows.flatMap(({ what, ratio, unit, peerName }) => {
    const goal = goals[what];
    if (goal === undefined || !peerName.startsWith('etcd')) return [];
    const holds = unit === 'ms' ? ratio <= goal : ratio >= goal;
    const word = unit === 'ms' ? 'at most' : 'at least';
    return holds ? [] : [`${what}: ${ratio.toFixed(2)} × ${peerName}, goal ${word} ${goal}`];
  });
}

function table(rows: readonly Row[]): string {
  const cells = [
    ['what', 'dsys', 'peer', 'unit', 'ratio', 'better', 'peer'],
    ...rows.map((row) => [
      row.what,
      row.dsys.toFixed(0),
      row.peer.toFixed(0),
      row.unit,
      row.ratio.toFixed(2),
      row.unit === 'ms' ? 'smaller' : 'bigger',
      row.peerName,
    ]),
  ];
  const widths =
    cells[0]?.map((_, column) => Math.max(...cells.map((line) => line[column]?.length ?? 0))) ?? [];
  const pad = (cell: string, column: number): string =>
    column === 0 || column > 2
      ? cell.padEnd(widths[column] ?? 0)
      : cell.padStart(widths[column] ?? 0);
  return cells.map((line) => line.map(pad).join('  ').trimEnd()).join('\n');
}

function skipped(): Outcome {
  const why =
    'etcd is not installed, so there is nothing to compare with (Debian: apt-get install etcd-server)';
  return { json: { rows: [], skipped: why }, text: why, broken: [], missed: [] };
}

await runProgram({
  defaults: { seconds: 12, rounds: 15, seed: 'peers', nodes: 3 },
  async run({ seconds, rounds, program }, { cleanup, say }) {
    const version = etcdVersion();
    if (version === null) return skipped();
    const options = { seconds, rounds, say, cleanup };
    const newEtcd = () => EtcdStore.prepare(version);
    const newDsys = (name: string, build: Build) => async () =>
      new DsysStore(name, await BenchCluster.prepare(3, tmpdir(), build));
    const stores: Prepare[] = [newEtcd, newDsys('dsys', thisBuild)];
    if (program !== undefined) stores.push(newDsys('other build', await loadBuild(program)));
    say(`Node.js ${process.versions.node}`);
    await fillCaches(stores, options);
    const starts = await measureStarts(stores, options);
    const first = await measureFirstSeconds(stores, options);
    const started: Store[] = [];
    const sessions = new Map<string, Session>();
    for (const each of stores) {
      const store = await prepared(each, options);
      await store.start();
      started.push(store);
      sessions.set(store.name, await store.connect());
    }
    const running = await measureLoads(sessions, options);
    for (const session of sessions.values()) await session.close();
    const failovers = await measureFailovers(started, options);
    const rows = [starts, first, ...running, failovers].flatMap(rowsOf);
    return { json: { rows }, text: table(rows), broken: [], missed: missedGoals(rows) };
  },
});
