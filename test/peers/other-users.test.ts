// A second user tries every port of every server: the proxy's, and those behind it. With --allow-other-users
// the same clients must get in, which also shows that they work. Only root can act as another user.

import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { projectWithDrivers } from '../../bench/correctness/recipes-drivers.ts';
import { type Cluster, readCluster } from '../../src/cluster/cluster.ts';
import { listSockets } from '../../src/cluster/ports/port-occupant.ts';
import { liveProcess } from '../../src/cluster/processes/node-process.ts';
import { namedPorts, proxyName, routesOf } from '../../src/cluster/processes/proxy-process.ts';
import { clusterPaths } from '../../src/foundation/home/home.ts';
import { isRoot, nobody } from '../../src/foundation/nobody.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import { eventually, Lab } from '../commands/lab.ts';

const folder = mkdtempSync(join(tmpdir(), 'dsys-other-users-'));
let project = folder;
afterAll(() => rmSync(folder, { recursive: true }));

function runAs(user: object, line: string, port: number) {
  const env = { PATH: process.env.PATH, PORT: String(port) };
  const options = { ...user, env, extendEnv: false, cwd: project, reject: false, all: true };
  return execa('bash', ['--norc', '-c', line], options);
}

/** Returns the ports at which the user's client succeeds. */
async function openPorts(user: object, line: string, ports: readonly number[]): Promise<number[]> {
  const runs = await Promise.all(ports.map((port) => runAs(user, line, port)));
  return ports.filter((_, at) => runs[at]?.exitCode === 0);
}

async function openLab(): Promise<Lab> {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  return lab;
}

const get = (path: string) => `curl -fs --noproxy '*' http://127.0.0.1:$PORT${path}`;
const redis = 'redis-cli -p $PORT ping | grep PONG';
const postgres = 'PGPASSWORD=dsys psql -w -h 127.0.0.1 -p $PORT -U postgres -c "select 1"';
const send = (bytes: string) => `exec 3<>/dev/tcp/127.0.0.1/$PORT; printf '${bytes}' >&3`;
const nats = (login: string) => `${send(`CONNECT {${login}}\\r\\nPING\\r\\n`)}; grep -m1 PONG <&3`;
/** An OP_MSG with `{ ping: 1, $db: 'admin' }`. The driver would keep trying a server that refuses it. */
const mongoPing = [
  '330000000100000000000000dd0700000000000000',
  '1e0000001070696e67000100000002246462000600000061646d696e0000',
]
  .join('')
  .replaceAll(/../g, '\\x$&');
const etcd = { client: get('/version'), peer: get('/members') };

/** For each recipe, a client for each of its ports. `SERVICE.PORT` goes before `PORT`. */
const clients: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  postgres: { client: postgres },
  redis: { client: redis },
  'redis-sentinel': { client: redis },
  'redis-cluster': { client: redis },
  mail: { smtp: "curl -s --noproxy '*' -X NOOP smtp://127.0.0.1:$PORT", http: get('/') },
  etcd,
  patroni: { ...etcd, 'pg.client': postgres, api: `${get('/reload')} -X POST -u patroni:dsys` },
  mongodb: { client: `${send(mongoPing)}; [ $(head -c 16 <&3 | wc -c) = 16 ]` },
  nats: { client: nats(''), peer: nats('"user":"dsys","pass":"dsys","name":"x","cluster":"dsys"') },
  rabbitmq: {
    client: `node -e "require('amqplib').connect('amqp://127.0.0.1:$PORT').then((c) => c.close())"`,
  },
};

async function startRecipe(recipe: string, flags: readonly string[]): Promise<Cluster> {
  const lab = await openLab();
  const words = ['run', '--recipe', recipe, '--name', 'servers', '--timeout', '5m', ...flags];
  const options = { cwd: project, env: { DSYS_HOME: lab.home }, reject: false, all: true } as const;
  const run = execa(process.execPath, [join(packageRoot(), 'bin/dsys.js'), ...words], options);
  onTestFinished(async () => void (run.kill('SIGINT') && (await run)));
  let output = '';
  run.all.on('data', (chunk) => {
    output += chunk;
  });
  await eventually(() => output.includes('is ready in') || run.nodeChildProcess.exitCode !== null);
  expect(output).toContain('is ready in');
  return readCluster(clusterPaths('servers', lab.home));
}

/** Tries each client at all ports that lead to its server. Returns whether any has let it in, by name. */
async function tryClients(recipe: string, cluster: Cluster): Promise<Record<string, boolean>> {
  const results: Record<string, boolean> = {};
  for (const node of cluster.nodes)
    for (const { name, own } of namedPorts(cluster, node)) {
      const line =
        clients[recipe]?.[`${node.replace(/\d+$/, '')}.${name}`] ?? clients[recipe]?.[name];
      if (line === undefined) continue;
      const proxied = routesOf(cluster).flatMap(({ port, target }) => (target === own ? port : []));
      results[`${node}.${name}`] = (await openPorts(nobody, line, [own, ...proxied])).length > 0;
    }
  return results;
}

function listeningPorts({ paths }: Cluster, names: readonly string[]): number[] {
  const owners = new Map(names.map((name) => [liveProcess(paths, name)?.pid ?? 0, name]));
  const { sockets } = listSockets(owners, ['tcp']);
  return sockets.flatMap(({ owner, local, remote }) => (owner && remote === 0 ? local : []));
}

describe.runIf(isRoot())('another user', () => {
  beforeAll(() => {
    chmodSync(folder, 0o755);
    project = projectWithDrivers(folder);
  });

  test('is refused by the gateway until the owner allows it', async () => {
    const lab = await openLab();
    const port = lab.basePort + 20;
    await lab.up('--nodes', '1', '--redis', String(port));
    const ask = async (user: object, words: string) =>
      (await runAs(user, `redis-cli -p $PORT ${words}`, port)).all;
    expect(await ask({}, 'set secret 1')).toBe('OK');
    for (const words of ['get secret', 'set secret 2'])
      expect(await ask(nobody, words)).toMatch(/^DENIED .* dsys redis --allow-other-users/);
    await lab.succeed(['redis', '--allow-other-users']);
    await lab.succeed(['down']);
    await lab.up();
    expect(await ask(nobody, 'get secret')).toBe('1');
    await lab.up('--no-allow-other-users');
    expect(await ask(nobody, 'get secret')).toMatch(/^DENIED /);
  });

  test('gets no keys of the nodes, no token of the HTTP gateway, and no exported file', async () => {
    const lab = await openLab();
    chmodSync(lab.home, 0o755);
    const port = lab.basePort + 20;
    await lab.up('--nodes', '1', '--http', String(port));
    await lab.succeed(['put', 'secret', '1']);
    const backup = join(lab.home, 'backup.jsonl');
    const table = join(lab.home, 'keys.csv');
    const page = join(lab.home, 'page.html');
    await lab.succeed(['snapshot', 'save', backup]);
    await lab.succeed(['snapshot', 'save', 'named']);
    await lab.succeed(['copy', 'lab', table]);
    await lab.succeed(['ui', '--html', page]);
    const readable = async (user: object) =>
      (await runAs(user, `find '${lab.home}' -type f -readable 2>/dev/null`, 0)).stdout;
    for (const file of [backup, table, page, 'named', 'cluster.json', 'lab.token'])
      expect(await readable({})).toContain(file);
    expect(await readable(nobody)).toBe('');
    const read = `${get('/v1/kv/secret')} -H "Authorization: Bearer $(cat '${lab.home}/lab.token')"`;
    expect(await openPorts({}, read, [port])).toEqual([port]);
    expect(await openPorts(nobody, read, [port])).toEqual([]);
  });

  test('reaches no port of a local etcd until the owner allows it', async () => {
    const lab = await openLab();
    await lab.up('--engine', 'etcd');
    // This fault opens further ports, at which the proxy reads single calls.
    await lab.succeed(['clients', 'lose', 'all', '--key', 'unused']);
    const cluster = readCluster(clusterPaths('lab', lab.home));
    const ports = listeningPorts(cluster, [...cluster.nodes, proxyName]);
    expect(await openPorts({}, get('/version'), ports)).toHaveLength(9);
    expect(await openPorts(nobody, get('/version'), ports)).toEqual([]);
    const put = 'etcdctl --endpoints 127.0.0.1:$PORT put key value';
    const client = routesOf(cluster).flatMap(({ port, from }) => (from === 'clients' ? port : []));
    expect(await openPorts({}, put, client)).toEqual(client);
    expect(await openPorts(nobody, put, client)).toEqual([]);
    await lab.up('--allow-other-users');
    expect(await openPorts(nobody, put, client)).toEqual(client);
  });

  test('needs a certificate for the bus of a Redis Cluster', async () => {
    const cluster = await startRecipe('redis-cluster', []);
    const [, bus] = namedPorts(cluster, 'node1');
    const withoutCertificate = 'openssl s_client -quiet -connect 127.0.0.1:$PORT';
    expect((await runAs(nobody, withoutCertificate, bus?.own ?? 0)).all).toContain(
      'certificate required',
    );
  });

  describe.each(Object.keys(clients))('and the recipe %s', (recipe) => {
    test('is refused', async () => {
      const results = await tryClients(recipe, await startRecipe(recipe, []));
      // Under root, Patroni itself runs as this user, and needs its etcd.
      const expected = recipe === 'patroni' ? ['etcd1.client', 'etcd1.peer'] : [];
      expect(Object.keys(results).filter((name) => results[name])).toEqual(expected);
    });

    test('gets in with --allow-other-users', async () => {
      const results = await tryClients(recipe, await startRecipe(recipe, ['--allow-other-users']));
      expect(new Set(Object.values(results)), JSON.stringify(results)).toEqual(new Set([true]));
    });
  });
});
