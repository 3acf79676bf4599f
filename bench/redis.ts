// `npm run bench:redis`: the Redis gateway at real sizes. Commands on small and large collections in turn,
// bullmq on dsys and on a Redis that syncs every write, a restart with a million elements, and a queue
// through which a million elements pass. Needs `redis-server` on the PATH.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Redis } from 'ioredis';
import { randomBlock } from '../src/lab/cluster/ports/port-blocks.ts';
import { type Bullmq, installBullmq, runQueue, timeOf } from './bullmq.ts';
import { BenchCluster } from './cluster.ts';
import { residentMb } from './processes.ts';
import { type Cleanup, median, runProgram } from './program.ts';

const sizeRatioMax = 1.5;
const queueRatioMax = 5;
const [restartMsMax, gatewayMbMax] = [5000, 500];
/** A queue of a thousand elements needs far less, also with all its garbage. */
const queueBytesMax = 4 << 20;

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

async function passThrough(
  { cluster, client, report, expect }: Bench,
  elements: number,
): Promise<void> {
  const some = Array.from({ length: 1000 }, (_, at) => `element:${at}`);
  await client.rpush('queue', ...some);
  for (let passed = 0; passed < elements; passed += some.length) {
    await client.rpush('queue', ...some);
    expect('popped elements', String(await client.lpop('queue', some.length)), String(some));
  }
  const db = await cluster.connect();
  let bytes = 0;
  for await (const { value } of db.scan()) bytes += value.length;
  await db.close();
  report(
    `after ${elements} elements have passed through a queue, the store holds ${bytes >> 10} KiB`,
  );
  expect('the store stays small', bytes < queueBytesMax, true);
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

await runProgram({
  // `rounds`: the number of jobs.
  defaults: { seconds: 1, rounds: 2000, seed: 'redis', nodes: 3 },
  async run({ rounds, nodes }, { cleanup, say }) {
    const cluster = await BenchCluster.prepare(nodes);
    cleanup(() => cluster.close());
    const bullmq = await installBullmq(cluster.home);
    const ports = { dsys: await randomBlock(), redis: await startRedis(cluster.home, cleanup) };
    await cluster.up('--redis', String(ports.dsys));
    const client = new Redis(ports.dsys, '127.0.0.1', {
      retryStrategy: () => 20,
      maxRetriesPerRequest: null,
    });
    // It reconnects after the restart.
    client.on('error', () => undefined);
    cleanup(async () => client.disconnect());
    const [lines, missed, broken]: [string[], string[], string[]] = [[], [], []];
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
    await passThrough(bench, 500 * rounds);
    return { json: { lines }, text: `${lines.length} results`, broken, missed };
  },
});
