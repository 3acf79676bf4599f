// `dsys up --http` beside a minimal server on one client of the same cluster, and beside the JSON gateway of
// etcd's leader, if etcd is installed. Then it sends --rounds requests, and follows the server's memory.
// `--only rates` or `--only memory` runs one part.

import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { HttpClient } from '../lib/http-client.ts';
import { compareInTurn } from '../lib/load.ts';
import { residentMb } from '../lib/processes.ts';
import { type Cleanup, type Outcome, runProgram } from '../lib/runner.ts';
import { EtcdStore, etcdVersion } from '../peers/etcd-store.ts';

const token = 'benchmark';
const value = 'x'.repeat(100);
const keys = Array.from({ length: 1000 }, (_, at) => `key:${at}`);
const shareMin = 0.7;
/** Between the first two fifths of the requests and the last two. Garbage collection varies by less. */
const growthMbMax = 20;

interface Server {
  readonly name: string;
  put(key: string): Promise<string>;
  get(key: string): Promise<string>;
}

const base64 = (text: string): string => Buffer.from(text).toString('base64');

const plain = (name: string, client: HttpClient): Server => ({
  name,
  put: (key) => client.send(`PUT /v1/kv/${key}`, value),
  get: (key) => client.send(`GET /v1/kv/${key}`),
});

function connectTo(port: number, cleanup: Cleanup, secret?: string): HttpClient {
  const client = new HttpClient(port, secret);
  cleanup(() => client.close());
  return client;
}

async function startFloor(home: string, cleanup: Cleanup): Promise<Server> {
  const child = fork(new URL('http-floor.js', import.meta.url), [home]);
  cleanup(async () => void child.kill());
  const [port] = await once(child, 'message');
  return plain('minimal', connectTo(port, cleanup));
}

async function startEtcd(cleanup: Cleanup): Promise<readonly Server[]> {
  const version = etcdVersion();
  if (version === null) return [];
  const etcd = await EtcdStore.prepare(version);
  cleanup(() => etcd.stop());
  await etcd.start();
  const client = connectTo(Number((await etcd.leaderAddress()).split(':')[1]), cleanup);
  const encoded = base64(value);
  const put = (key: string) =>
    client.send('POST /v3/kv/put', `{"key":"${base64(key)}","value":"${encoded}"}`);
  const get = (key: string) => client.send('POST /v3/kv/range', `{"key":"${base64(key)}"}`);
  return [{ name: etcd.name, put, get }];
}

/** The first two servers are those of dsys, and the third is the minimal one. */
async function measureRates(servers: readonly Server[], seconds: number): Promise<Outcome> {
  for (const { put, get } of servers) {
    for (const key of keys) await put(key);
    assert.match(await get('key:0'), new RegExp(`${value}|${base64(value)}`));
  }
  const line = (title: string, cells: readonly unknown[]) =>
    title.padEnd(16) + cells.map((cell) => String(cell).padStart(12)).join('');
  const lines = [line('per second', [...servers.map(({ name }) => name), 'of minimal'])];
  const rows: Record<string, readonly number[]> = {};
  const missed: string[] = [];
  for (const inFlight of [32, 1])
    for (const verb of ['put', 'get'] as const) {
      const title = `${verb}, ${inFlight} at once`;
      const operations = servers.map(
        (server) => (at: number) => server[verb](`key:${at % keys.length}`),
      );
      const rates = (await compareInTurn(operations, { inFlight, seconds })).map(Math.round);
      const [first = 0, second = 0, floor = 0, etcd = 0] = rates;
      const slower = Math.min(first, second);
      rows[title] = rates;
      lines.push(line(title, [...rates, (slower / floor).toFixed(2)]));
      if (slower < shareMin * floor)
        missed.push(`${title}: below ${shareMin} of the minimal server`);
      if (slower < etcd) missed.push(`${title}: ${(slower / etcd).toFixed(2)} of etcd's rate`);
    }
  return { json: { rates: rows }, text: lines.join('\n'), broken: [], missed };
}

/** Every request has a new key or new options, or fails, so that a cache without a limit would show. */
async function measureMemory(client: HttpClient, pid: number, requests: number): Promise<Outcome> {
  const send = (at: number): Promise<unknown> => {
    if (at % 1000 === 0) return client.send('POST /v1/txn', `{"put":["a${at}=1","b${at}=2"]}`);
    if (at % 100 === 0)
      return assert.rejects(client.send(`GET /v1/get?wrong=${at}`), /has no field/);
    if (at % 10 === 0) return client.send(`DELETE /v1/kv/gone:${at}?timeout=${60_000 + at}ms`);
    if (at % 2 === 0) return client.send(`PUT /v1/kv/new:${at}?timeout=1m`, 'x');
    return assert.rejects(client.send(`GET /v1/get?key=none:${at}&timeout=1m`), /key-not-found/);
  };
  const megabytes: number[] = [];
  let next = 0;
  for (let fifth = 1; fifth <= 5; fifth++) {
    const caller = async (): Promise<void> => {
      while (next < (requests * fifth) / 5) await send(next++);
    };
    await Promise.all(Array.from({ length: 32 }, caller));
    megabytes.push(Math.round(residentMb(pid)));
  }
  const growth = Math.min(...megabytes.slice(3)) - Math.max(...megabytes.slice(0, 2));
  return {
    json: { residentMb: megabytes },
    text: `MB after each fifth of ${requests} requests: ${megabytes.join(', ')}`,
    broken: growth > growthMbMax ? [`the memory of the server grew by ${growth} MB`] : [],
    missed: [],
  };
}

await runProgram({
  defaults: { seconds: 16, rounds: 1_000_000, seed: '1', nodes: 3 },
  async run({ seconds, rounds, nodes, only }, { cleanup }): Promise<Outcome> {
    const cluster = await BenchCluster.prepare(nodes);
    cleanup(() => cluster.close());
    const port = await randomBlock(1, { owner: cluster.home });
    process.env.DSYS_TOKEN = token;
    await cluster.up('--http', `${port}`);
    const { http } = (await cluster.dsys('status')) as { http: { pid: number } };
    const client = connectTo(port, cleanup, token);
    const parts: Outcome[] = [];
    if (only !== 'memory') {
      const put = (key: string) =>
        client.send('POST /v1/put', `{"key":"${key}","value":"${value}"}`);
      const get = (key: string) => client.send(`GET /v1/get?key=${key}`);
      const others = [await startFloor(cluster.home, cleanup), ...(await startEtcd(cleanup))];
      parts.push(
        await measureRates(
          [plain('/v1/kv', client), { name: 'JSON', put, get }, ...others],
          seconds,
        ),
      );
    }
    if (only !== 'rates') parts.push(await measureMemory(client, http.pid, rounds));
    return {
      json: Object.assign({}, ...parts.map(({ json }) => json)),
      text: parts.map(({ text }) => text).join('\n'),
      broken: parts.flatMap(({ broken }) => broken),
      missed: parts.flatMap(({ missed }) => missed),
    };
  },
});
