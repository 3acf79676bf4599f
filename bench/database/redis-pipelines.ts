// `npm run bench -- redis-pipelines [--program OTHER/bin/dsys.js]`: the rate of the Redis gateway for
// pipelines of several depths. With `--program`, the two builds take turns, and their rates are compared.

import { Redis } from 'ioredis';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { BenchCluster, type Build, loadBuild, thisBuild } from '../lib/cluster.ts';
import { type Cleanup, median, runProgram } from '../lib/runner.ts';

const ratioMin = 0.95;
const value = 'x'.repeat(100);
const argumentsOf = { set: [value], hset: ['field', value], incr: [], get: [] };

interface Case {
  readonly command: keyof typeof argumentsOf;
  readonly clients: number;
  readonly depth: number;
}

const shapes = [
  { clients: 1, depth: 1 },
  { clients: 1, depth: 16 },
  { clients: 1, depth: 100 },
  { clients: 1, depth: 1000 },
  { clients: 50, depth: 1 },
  { clients: 50, depth: 16 },
];
const cases: readonly Case[] = (['set', 'hset', 'incr', 'get'] as const).flatMap((command) =>
  shapes.map((shape) => ({ command, ...shape })),
);

function nameOf({ command, clients, depth }: Case): string {
  return `${command}:${clients}x${depth}:`;
}

async function startGateway(build: Build, nodes: number, cleanup: Cleanup): Promise<number> {
  const cluster = await BenchCluster.prepare(nodes, undefined, build);
  cleanup(() => cluster.close());
  const port = await randomBlock();
  await cluster.up('--redis', String(port));
  return port;
}

/** Commands per second. Each has its own key, which is the most expensive case for a transaction. */
async function measure(port: number, each: Case, seconds: number): Promise<number> {
  const { command, depth } = each;
  const clients = Array.from({ length: each.clients }, () => new Redis(port, '127.0.0.1'));
  await Promise.all(clients.map((client) => client.ping()));
  const startedAt = performance.now();
  let count = 0;
  const send = async (client: Redis): Promise<void> => {
    while (performance.now() < startedAt + 1000 * seconds) {
      const lineOf = () => [command, `${command}:${count++ % 20_000}`, ...argumentsOf[command]];
      const replies = await client.pipeline(Array.from({ length: depth }, lineOf)).exec();
      for (const [error] of replies ?? []) if (error) throw error;
    }
  };
  try {
    await Promise.all(clients.map(send));
    return (1000 * count) / (performance.now() - startedAt);
  } finally {
    for (const client of clients) client.disconnect();
  }
}

await runProgram({
  defaults: { seconds: 2, rounds: 3, seed: 'redis', nodes: 3 },
  async run({ seconds, rounds, nodes, program, only = '' }, { cleanup, say }) {
    const builds = [thisBuild, ...(program === undefined ? [] : [await loadBuild(program)])];
    const ports: number[] = [];
    for (const build of builds) ports.push(await startGateway(build, nodes, cleanup));
    for (const port of ports)
      await measure(port, { command: 'set', clients: 9, depth: 9 }, seconds);
    const lines: string[] = [];
    const missed: string[] = [];
    for (const each of cases) {
      if (!only.split(',').some((start) => nameOf(each).startsWith(start))) continue;
      const rates = ports.map((): number[] => []);
      for (let round = 0; round < rounds; round++)
        for (const [at, port] of ports.entries())
          rates[at]?.push(await measure(port, each, seconds));
      const [own = 0, other] = rates.map((rate) => Math.round(median(rate)));
      const compared = other ? `, other build ${other}/s (${(own / other).toFixed(2)} ×)` : '';
      const line = `${nameOf(each)} ${own}/s${compared}`;
      say(line);
      lines.push(line);
      if (other && each.command !== 'get' && each.depth > 1 && own < ratioMin * other)
        missed.push(line);
    }
    return { json: { lines }, text: `${lines.length} results`, broken: [], missed };
  },
});
