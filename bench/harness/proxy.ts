// `npm run bench -- proxy`: compares the proxy with a bare pipe in Node.js, and measures what faults cost
// connections that they do not affect. The sides of each comparison run in turn, `--seconds` at a time.

import { fork } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Cluster, readCluster } from '../../src/cluster/cluster.ts';
import { endFaults, startFaults } from '../../src/cluster/faults/faults.ts';
import { linksOf, partitionOf, selectNodes } from '../../src/cluster/faults/target.ts';
import { ownPorts, publicPorts } from '../../src/cluster/processes/proxy-process.ts';
import { clusterPaths } from '../../src/foundation/home/home.ts';
import { managerOf } from '../../src/harness/node-managers.ts';
import { startCluster } from '../../src/harness/testing/testing.ts';
import { type Cleanup, type Flags, median, runProgram } from '../lib/runner.ts';
import { EchoClient } from './echo-client.ts';

const server = fileURLToPath(new URL('proxy-server.js', import.meta.url));
const small = randomBytes(100);
const large = randomBytes(100_000);
const ratioMin = 0.9;
const connectionsPerSecond = 200;

/** Runs for so many seconds, and returns requests per second. */
type Load = (seconds: number) => Promise<number>;

interface Row {
  readonly name: string;
  readonly base: number;
  readonly measured: number;
  /** The median of the ratios of the pairs. */
  readonly ratio: number;
  readonly hasGoal: boolean;
}

await runProgram({
  defaults: { seconds: 0.1, rounds: 100, seed: 'proxy', nodes: 3 },
  async run(flags, { cleanup }) {
    const servers = await startCluster({ command: [process.execPath, server, 'echo', '{port}'] });
    cleanup(() => servers.stop());
    const cluster = readCluster(clusterPaths('test', servers.home));
    const pipe = await startPipe(ownPorts(cluster, 'node1').client, cleanup);
    const withPipe = await compareWithPipe(publicPorts(cluster, 'node1').client, pipe, flags);
    const withFaults = await compareFaults(cluster, flags);
    const rows = [...withPipe, ...withFaults];
    return {
      json: { rows },
      text: [
        ...linesOf(['pipe', 'proxy'], withPipe),
        '',
        ...linesOf(['healthy', 'fault'], withFaults),
      ].join('\n'),
      // A response that differs from its request, or a connection that breaks, ends the run.
      broken: [],
      missed: rows
        .filter(({ hasGoal, ratio }) => hasGoal && ratio < ratioMin)
        .map(({ name, ratio }) => `${name}: ${ratio.toFixed(2)} is less than ${ratioMin}`),
    };
  },
});

async function startPipe(target: number, cleanup: Cleanup): Promise<number> {
  const child = fork(server, ['pipe', String(target)]);
  cleanup(async () => void child.kill());
  return (await once(child, 'message'))[0];
}

async function compareWithPipe(proxy: number, pipe: number, flags: Flags): Promise<Row[]> {
  const loads: Record<string, (port: number) => Load> = {
    '1 client': (port) => openConnections(port, 1, small),
    '50 clients': (port) => openConnections(port, 50, small),
    '4 clients, values of 100 kB': (port) => openConnections(port, 4, large),
    'a connection for each request': newConnections,
  };
  const rows: Row[] = [];
  for (const [name, at] of Object.entries(loads))
    rows.push({
      name,
      hasGoal: at !== newConnections,
      ...(await compare(at(pipe), at(proxy), flags)),
    });
  return rows;
}

/** Neither fault affects the clients of node1. Only the split makes the proxy look them up. */
async function compareFaults(cluster: Cluster, flags: Flags): Promise<Row[]> {
  const port = publicPorts(cluster, 'node1').client;
  const { sets } = await selectNodes(managerOf(cluster), ['node2', 'node3']);
  const faults = {
    'slow node2 node3': { kind: 'slow', ...linksOf(sets, false), delayMs: 1, jitterMs: 0 },
    'split node3': partitionOf(sets.slice(1), {
      nodes: cluster.nodes,
      oneWay: false,
      breaks: false,
    }),
  } as const;
  const open = openConnections(port, 1, small);
  const loads: Record<string, Load> = {
    'an open connection': open,
    'the same, while another client keeps connecting': async (seconds) =>
      (await Promise.all([open(seconds), keepConnecting(port, seconds)]))[0],
    'a connection for each request': newConnections(port),
  };
  const rows: Row[] = [];
  for (const [fault, effect] of Object.entries(faults))
    for (const [name, load] of Object.entries(loads)) {
      const duringFault: Load = async (seconds) => {
        await startFaults(cluster, [effect], null);
        return load(seconds).finally(() => endFaults(cluster, null));
      };
      const hasGoal = name !== 'a connection for each request';
      rows.push({
        name: `${fault}: ${name}`,
        hasGoal,
        ...(await compare(load, duringFault, flags)),
      });
    }
  return rows;
}

async function compare(base: Load, measured: Load, { seconds, rounds }: Flags) {
  // The first requests run before their code is compiled.
  for (const load of [base, measured]) await load(3 * seconds);
  const pairs: { readonly base: number; readonly measured: number }[] = [];
  for (let round = 0; round < rounds; round++)
    pairs.push(
      round % 2 === 0
        ? { base: await base(seconds), measured: await measured(seconds) }
        : { measured: await measured(seconds), base: await base(seconds) },
    );
  return {
    base: median(pairs.map((pair) => pair.base)),
    measured: median(pairs.map((pair) => pair.measured)),
    ratio: median(pairs.map((pair) => pair.measured / pair.base)),
  };
}

function openConnections(port: number, count: number, value: Buffer): Load {
  return async (seconds) => {
    const clients = Array.from({ length: count }, () => new EchoClient(port));
    await Promise.all(clients.map((client) => client.ask(value)));
    const rates = await Promise.all(
      clients.map((client) => rateOf(() => client.ask(value), seconds)),
    );
    for (const client of clients) client.close();
    return rates.reduce((sum, rate) => sum + rate);
  };
}

function newConnections(port: number): Load {
  return (seconds) => rateOf(() => connectAndAsk(port), seconds);
}

/** At a fixed rate. Otherwise a fault that slows it down would leave more time to the other clients. */
function keepConnecting(port: number, seconds: number): Promise<number> {
  return rateOf(
    () => Promise.all([connectAndAsk(port), sleep(1000 / connectionsPerSecond)]),
    seconds,
  );
}

async function connectAndAsk(port: number): Promise<void> {
  const client = new EchoClient(port);
  await client.ask(small);
  client.close();
}

async function rateOf(request: () => Promise<unknown>, seconds: number): Promise<number> {
  const begin = performance.now();
  let requests = 0;
  for (; performance.now() - begin < 1000 * seconds; requests++) await request();
  return (1000 * requests) / (performance.now() - begin);
}

function linesOf(titles: readonly [string, string], rows: readonly Row[]): string[] {
  const line = (name: string, cells: readonly string[]) =>
    `${cells.map((cell) => cell.padStart(8)).join('')}  ${name}`;
  return [
    line('requests per second', [...titles, 'ratio']),
    ...rows.map(({ name, base, measured, ratio }) =>
      line(name, [base.toFixed(0), measured.toFixed(0), ratio.toFixed(2)]),
    ),
  ];
}
