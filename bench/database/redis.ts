// `npm run bench -- redis`: the Redis gateway at real sizes. Commands on small and large collections in turn,
// bullmq on dsys and on a Redis that syncs every write, a restart with a million elements, and the memory
// and disk that queues use during a million pushes and pops. Needs `redis-server` on the PATH.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { waitUntil } from '../../src/cluster/wait-until.ts';
import type { Db } from '../../src/database/client/api.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { residentMb } from '../lib/processes.ts';
import { type Cleanup, median, runProgram } from '../lib/runner.ts';
import { type Bullmq, installBullmq, runQueue, timeOf } from './bullmq.ts';

const sizeRatioMax = 1.5;
const queueRatioMax = 5;
const restartMsMax = 5000;
const gatewayMbMax = 500;
const queueLength = 1000;
const elementBytes = 200;
/** For two such queues and their garbage. Keeping a million elements would add 200 MB. */
const usageMax = {
  'stored keys': 100,
  'stored KiB': 4 << 10,
  'MB in the gateway': 250,
  'MB in a node': 280,
  'MB on the disk of a node': 64,
};

interface Bench {
  readonly cluster: BenchCluster;
  readonly client: Redis;
  readonly report: (line: string, isMissed?: boolean) => void;
  readonly expect: (what: string, found: unknown, wanted: unknown) => void;
}

const additions: Readonly<Record<string, (number: number) => string[]>> = {
  zadd: (number) => [String((number * 7919) % 100_003), `member:${number}`],
  hset: (number) => [`field:${number}`, `value:${number}`],
  rpush: (number) => [`element:${number}`],
  xadd: (number) => ['*', 'number', String(number)],
};

async function fill(client: Redis, command: string, key: string, count: number): Promise<void> {
  const wordsOf = additions[command] ?? (() => []);
  for (let from = 0; from < count; from += 10_000) {
    const rows = Array.from({ length: Math.min(10_000, count - from) }, (_, at) =>
      wordsOf(from + at),
    );
    const commands = command === 'xadd' ? rows : [rows.flat()];
    await Promise.all(commands.map((words) => client.call(command, [key, ...words])));
  }
}

async function compareSizes({ client, report }: Bench): Promise<void> {
  for (const [command, wordsOf] of Object.entries(additions)) {
    const keys = [1000, 100_000].map((size) => ({
      size,
      key: `${command}:${size}`,
      ms: [] as number[],
    }));
    for (const { key, size } of keys) await fill(client, command, key, size);
    // So that the order of a sorted set is kept up to date.
    if (command === 'zadd') for (const { key } of keys) await client.zrank(key, 'member:1');
    for (let round = 0; round < 300; round++)
      for (const { key, size, ms } of keys)
        ms.push(await timeOf(() => client.call(command, [key, ...wordsOf(size + round)])));
    const [small = 0, large = 0] = keys.map(({ ms }) => median(ms));
    const times = `${small.toFixed(2)} ms at 1,000 elements, ${large.toFixed(2)} ms at 100,000`;
    report(`${command}: ${times} (${(large / small).toFixed(2)} ×)`, large > sizeRatioMax * small);
  }
  await client.flushall();
}

async function compareQueues(
  bench: Bench,
  bullmq: Bullmq,
  ports: { dsys: number; redis: number },
  jobs: number,
) {
  const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;
  const totals: number[] = [];
  for (const [name, port] of Object.entries(ports)) {
    const { addMs, workMs } = await runQueue(bullmq, { name, port, jobs, concurrency: 1 });
    totals.push(addMs + workMs);
    bench.report(
      `bullmq on ${name}: ${jobs} jobs added in ${seconds(addMs)}, worked in ${seconds(workMs)}`,
    );
  }
  const [dsys = 0, redis = 0] = totals;
  bench.report(
    `bullmq: ${(dsys / redis).toFixed(1)} × the time on Redis`,
    dsys > queueRatioMax * redis,
  );
  const delayed = {
    name: 'delayed',
    port: ports.dsys,
    jobs: 5 * jobs,
    delayMs: 1,
    concurrency: 50,
  };
  const { workMs, obliterateMs } = await runQueue(bullmq, delayed);
  const times = `worked in ${seconds(workMs)}, obliterated in ${seconds(obliterateMs)}`;
  bench.report(`bullmq: ${delayed.jobs} delayed jobs ${times}`);
  bench.expect('keys after obliterate()', await bench.client.dbsize(), 0);
}

async function restart(
  { cluster, client, report, expect }: Bench,
  elements: number,
): Promise<void> {
  await fill(client, 'zadd', 'large', elements);
  const middle = () => client.zrange('large', String(elements / 2), String(elements / 2));
  const before = await middle();
  await cluster.dsys('kill', 'redis.gateway');
  let pid = 0;
  const ms = await timeOf(async () => {
    pid = await cluster.start('redis.gateway');
    expect('the middle member after a restart', String(await middle()), String(before));
  });
  expect('members after a restart', await client.zcard('large'), elements);
  const mb = residentMb(pid);
  const result = `${(ms / 1000).toFixed(1)} s to the first ZRANGE, ${Math.round(mb)} MB`;
  report(`restart with ${elements} members: ${result}`, ms > restartMsMax || mb > gatewayMbMax);
  await client.del('large');
}

/**
 * Pushes and pops each element with a command of its own, and returns whether they came back in order.
 * `backlog`: for how many rounds an element stays in the queue.
 */
async function fillAndDrain(client: Redis, key: string, round: number, backlog: number) {
  const elementsFrom = (first: number) =>
    Array.from({ length: queueLength }, (_, at) => String(first + at).padEnd(elementBytes, '.'));
  const pushed = elementsFrom(round * queueLength);
  await Promise.all(pushed.map((element) => client.rpush(key, element)));
  if (round < backlog) return true;
  const popped = await Promise.all(pushed.map(() => client.lpop(key)));
  return String(popped) === String(elementsFrom((round - backlog) * queueLength));
}

function diskMb(directory: string): number {
  const bytes = readdirSync(directory, { recursive: true, encoding: 'utf8' }).map(
    (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0,
  );
  return bytes.reduce((sum, each) => sum + each, 0) / 2 ** 20;
}

type Usage = Record<keyof typeof usageMax, number>;

async function storedIn(db: Db) {
  let keys = 0;
  let bytes = 0;
  for await (const { value } of db.scan()) [keys, bytes] = [keys + 1, bytes + value.length];
  return { keys, bytes };
}

async function usageOf(cluster: BenchCluster, db: Db, gateway: number): Promise<Usage> {
  const { keys, bytes } = await storedIn(db);
  const nodes = [...(await cluster.pids())];
  return {
    'stored keys': keys,
    'stored KiB': bytes >> 10,
    'MB in the gateway': residentMb(gateway),
    'MB in a node': Math.max(...nodes.map(([, pid]) => residentMb(pid))),
    'MB on the disk of a node': Math.max(
      ...nodes.map(([node]) => diskMb(join(cluster.home, 'lab', node))),
    ),
  };
}

/** One queue becomes empty in each round, which ends its log. The other needs checkpoints. */
async function cycleQueues({ cluster, client, report, expect }: Bench, cycles: number) {
  const db = await cluster.connect();
  const { redis: gateway } = (await cluster.dsys('status')) as { redis: { pid: number } };
  await fillAndDrain(client, 'busy', 0, 1);
  const rounds = Math.ceil(cycles / queueLength / 2);
  for (let round = 1; round <= rounds; round++) {
    const isInOrder = await Promise.all([
      fillAndDrain(client, 'drained', round, 0),
      fillAndDrain(client, 'busy', round, 1),
    ]);
    expect(`the elements of round ${round} are in order`, isInOrder.every(Boolean), true);
    if (round % Math.ceil(rounds / 10) !== 0 && round !== rounds) continue;
    const usage = Object.entries(await usageOf(cluster, db, gateway.pid)) as [
      keyof Usage,
      number,
    ][];
    const after = `after ${2 * round * queueLength} pushes and pops`;
    report(`${after}: ${usage.map(([what, used]) => `${Math.round(used)} ${what}`).join(', ')}`);
    for (const [what, used] of usage)
      expect(`at most ${usageMax[what]} ${what} ${after}`, used <= usageMax[what], true);
  }
  await client.del('busy');
  const isEmpty = async () => (await storedIn(db)).keys === 0 || null;
  const swept = await waitUntil({ ask: isEmpty, everyMs: 200, timeoutMs: 120_000 });
  expect('the store is empty after the queues', swept, true);
  await db.close();
}

async function startRedis(directory: string, cleanup: Cleanup): Promise<number> {
  const port = await randomBlock();
  const options = `--port ${port} --bind 127.0.0.1 --appendonly yes --appendfsync always`;
  const server = spawn('redis-server', options.split(' '), { stdio: 'ignore', cwd: directory });
  await once(server, 'spawn');
  const exited = once(server, 'exit');
  cleanup(async () => void (server.kill() && (await exited)));
  return port;
}

async function startGateway(nodes: number, cleanup: Cleanup) {
  const cluster = await BenchCluster.prepare(nodes);
  cleanup(() => cluster.close());
  const port = await randomBlock();
  await cluster.up('--redis', String(port));
  const client = new Redis(port, '127.0.0.1', {
    retryStrategy: () => 20,
    maxRetriesPerRequest: null,
  });
  // It reconnects after a restart.
  client.on('error', () => undefined);
  cleanup(async () => client.disconnect());
  return { cluster, client, port };
}

await runProgram({
  // `rounds`: the number of jobs.
  defaults: { seconds: 1, rounds: 2000, seed: 'redis', nodes: 3 },
  async run({ rounds, nodes }, { cleanup, say }) {
    const { cluster, client, port } = await startGateway(nodes, cleanup);
    const bullmq = await installBullmq(cluster.home);
    const ports = { dsys: port, redis: await startRedis(cluster.home, cleanup) };
    const lines: string[] = [];
    const missed: string[] = [];
    const broken: string[] = [];
    const bench: Bench = {
      cluster,
      client,
      report(line, isMissed = false) {
        say(line);
        lines.push(line);
        if (isMissed) missed.push(line);
      },
      expect(what, found, wanted) {
        if (found !== wanted)
          broken.push(`${what}: expected ${wanted}, found ${found}`.slice(0, 200));
      },
    };
    await compareSizes(bench);
    await compareQueues(bench, bullmq, ports, rounds);
    await restart(bench, 500 * rounds);
    // New processes, whose memory the large collections have not grown.
    client.disconnect();
    await cluster.dsys('down');
    await cycleQueues({ ...bench, ...(await startGateway(nodes, cleanup)) }, 500 * rounds);
    return { json: { lines }, text: `${lines.length} results`, broken, missed };
  },
});
