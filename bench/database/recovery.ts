// `npm run bench -- recovery [-- --keys N]`: writes 100,000 keys of 100 bytes, measures the memory of the
// nodes, kills all nodes and starts them again. No key may be lost. Then compares the speed with that of a
// cluster with 1,000 keys. Goals for 100,000 keys: less than 250 MB per node, and ready within 2 s. For
// more keys, up to a million: 500 MB and 3 s.

import { waitUntil } from '../../src/cluster/wait-until.ts';
import type { Db } from '../../src/database/client/api.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { compareInTurn } from '../lib/load.ts';
import { residentMb } from '../lib/processes.ts';
import { type Cleanup, runProgram } from '../lib/runner.ts';

const inFlight = 256;
const fewKeys = 1000;
/** Goal: the operations per second, as a percentage of those with few keys. */
const speedMin = 90;
/** Between the keys of successive operations, because neighbors in a table may be faster to use. */
const stride = 7919;

const keyOf = (number: number): string => `key:${String(number).padStart(7, '0')}`;
/** 100 bytes that are unique to the key. */
const contentOf = (number: number): string => `${keyOf(number)}=`.padEnd(100, 'v');

async function forEachKey(keys: number, work: (number: number) => Promise<void>): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    for (let number = next++; number < keys; number = next++) await work(number);
  };
  await Promise.all(Array.from({ length: inFlight }, worker));
}

async function fill(db: Db, keys: number): Promise<number> {
  const begin = performance.now();
  await forEachKey(keys, async (number) => {
    await db.put(keyOf(number), contentOf(number), { timeoutMs: 10_000 });
  });
  return performance.now() - begin;
}

async function countMissing(db: Db, keys: number): Promise<number> {
  let missing = 0;
  await forEachKey(keys, async (number) => {
    const { text } = await db.get(keyOf(number), { timeoutMs: 10_000 });
    if (text !== contentOf(number)) missing++;
  });
  return missing;
}

async function memory(cluster: BenchCluster): Promise<{ name: string; mb: number }[]> {
  const { nodes } = await cluster.status();
  return nodes.map(({ name, pid }) => ({ name, mb: residentMb(pid ?? 0) }));
}

interface Filled {
  readonly cluster: BenchCluster;
  readonly db: Db;
  readonly keys: number;
  readonly fillMs: number;
}

async function startFilled(keys: number, cleanup: Cleanup): Promise<Filled> {
  const cluster = await BenchCluster.prepare();
  cleanup(() => cluster.close());
  await cluster.up();
  const db = await cluster.connect();
  cleanup(() => db.close());
  return { cluster, db, keys, fillMs: await fill(db, keys) };
}

/** The operations of 64 callers with many keys, as a percentage of those with few. */
async function compareSpeed(
  few: Filled,
  many: Filled,
  seconds: number,
): Promise<{ puts: number; gets: number }> {
  const measure = async (use: (db: Db, key: number) => Promise<unknown>): Promise<number> => {
    const [withFew = 0, withMany = 0] = await compareInTurn(
      [few, many].map(
        ({ db, keys }) =>
          (number) =>
            use(db, (number * stride) % keys),
      ),
      { inFlight: 64, seconds },
    );
    return Math.round((100 * withMany) / withFew);
  };
  return {
    puts: await measure((db, key) => db.put(keyOf(key), contentOf(key))),
    gets: await measure((db, key) => db.get(keyOf(key))),
  };
}

async function restartAll(cluster: BenchCluster): Promise<number> {
  await cluster.dsys('kill', 'all');
  await waitUntil({ ask: () => noneRuns(cluster), everyMs: 50, timeoutMs: 5000 });
  const begin = performance.now();
  await cluster.up();
  return performance.now() - begin;
}

async function noneRuns(cluster: BenchCluster): Promise<true | null> {
  const { nodes } = await cluster.status();
  return nodes.every((node) => node.pid === null) ? true : null;
}

await runProgram({
  defaults: { seconds: 5, rounds: 1, seed: 'recovery', nodes: 3 },
  async run({ keys, seconds }, { cleanup }) {
    const { memoryMbMax, upMsMax } =
      keys > 100_000 ? { memoryMbMax: 500, upMsMax: 3000 } : { memoryMbMax: 250, upMsMax: 2000 };
    const many = await startFilled(keys, cleanup);
    const { cluster, db, fillMs } = many;
    const resident = await memory(cluster);
    const upMs = await restartAll(cluster);
    const missing = await countMissing(db, keys);
    const speed = await compareSpeed(await startFilled(fewKeys, cleanup), many, seconds);
    return {
      json: { keys, fillMs, resident, speed, upMs, missing },
      text: [
        `wrote ${keys} keys of 100 bytes in ${(fillMs / 1000).toFixed(1)} s`,
        ...resident.map(({ name, mb }) => `${name}  ${mb.toFixed(0)} MB resident memory`),
        `ready ${(upMs / 1000).toFixed(2)} s after all nodes were killed; ${missing} keys missing or wrong`,
        `${speed.puts} % of the puts and ${speed.gets} % of the gets of a cluster with ${fewKeys} keys`,
      ].join('\n'),
      broken: missing > 0 ? [`${missing} of ${keys} acknowledged keys are missing or wrong`] : [],
      missed: [
        ...resident
          .filter(({ mb }) => mb >= memoryMbMax)
          .map(({ name, mb }) => `${name} uses ${mb.toFixed(0)} MB, goal under ${memoryMbMax} MB`),
        ...Object.entries(speed)
          .filter(([, percent]) => percent < speedMin)
          .map(([what, percent]) => `${percent} % of the ${what}, goal ${speedMin} %`),
        ...(upMs >= upMsMax ? [`ready after ${upMs.toFixed(0)} ms, goal under ${upMsMax} ms`] : []),
      ],
    };
  },
});
