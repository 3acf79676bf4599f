// Servers of the user behind the proxy, through `dsys run` and `startCluster`.

import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { readCluster } from '../../../src/cluster/cluster.ts';
import { clusterPaths } from '../../../src/foundation/home/home.ts';
import { waitForServers } from '../../../src/harness/servers/readiness.ts';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { eventually, Lab } from '../../commands/lab.ts';
import { ask, server } from './test-server.ts';

/** The real server is the child of a script, in a session of its own. */
const script = ['sh', '-c', 'setsid "$@"; exit', 'sh', ...server];
const run = ['run', '--timeout', '200s'];

async function openLab(): Promise<Lab> {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  return lab;
}

function nothingIsLeft(lab: Lab): Promise<void> {
  return eventually(() => lab.pids().length === 0 && readdirSync(lab.home).length === 0);
}

describe('a running cluster', () => {
  let lab: Lab;
  let running: ReturnType<Lab['start']>;
  let addresses: string[];
  let told: Record<string, string>[];
  const dsys = async (line: string) =>
    expect(await lab.run(line.split(' '))).toMatchObject({ code: 0 });
  const pidOf = (name: string): number =>
    JSON.parse(readFileSync(join(lab.home, 'servers', name, 'pid'), 'utf8')).pid;

  beforeAll(async () => {
    lab = await Lab.open();
    running = lab.start([...run, '--json', '--ready', 'GET /', '--', ...script, '{node}:{index}']);
    const { nodes } = JSON.parse(String(await once(running.stdout, 'data')));
    addresses = nodes.map(({ address }: { address: string }) => address);
    told = await Promise.all(addresses.map((address) => ask(address)));
  });
  afterEach(() => dsys('heal'));
  afterAll(async () => {
    running.kill('SIGINT');
    await running;
    await lab.close();
  });

  test('tells each server its place', () => {
    const dir = join(lab.home, 'servers/node2/data');
    const members = told.map((each) => `${each.DSYS_NODE}=${each.DSYS_PEER_ADDRESS}`).join();
    expect(told[1]).toMatchObject({
      args: [dir, 'node2:2'],
      DSYS_INDEX: '2',
      DSYS_DIR: dir,
      DSYS_MEMBERS: members,
    });
  });

  test.each(['PEERS', 'PEER_ADDRESS', 'ADDRESS'])(
    'cuts both directions at DSYS_%s',
    async (name) => {
      const call = (from: number, to: number, path: string) => {
        const link = told[from]?.DSYS_PEERS?.split(',')[to < from ? to : to - 1];
        return ask(
          addresses[from],
          `/via/${name === 'PEERS' ? link : told[to]?.[`DSYS_${name}`]}${path}`,
        );
      };
      await dsys('split node1');
      const held = Promise.all([call(0, 1, `/${name}`), call(1, 0, `/${name}`)]);
      expect(await call(2, 1, '/')).toMatchObject({ DSYS_NODE: 'node2' });
      expect(await call(1, 2, '/')).toMatchObject({ DSYS_NODE: 'node3' });
      for (const address of addresses)
        expect(await ask(address, '/heard')).not.toContain(`/${name}`);
      await dsys('heal');
      expect(await held).toMatchObject([{ DSYS_NODE: 'node2' }, { DSYS_NODE: 'node1' }]);
      await dsys('isolate node1 --reset');
      expect(await call(0, 1, '/')).toHaveProperty('error');
    },
  );

  test('treats a caller outside all nodes as a client, also at a peer address', async () => {
    await dsys('split node1');
    for (const { DSYS_PEER_ADDRESS, DSYS_NODE } of told)
      expect(await ask(DSYS_PEER_ADDRESS)).toMatchObject({ DSYS_NODE });
    await dsys('clients reset node2');
    await expect(ask(told[1]?.DSYS_PEER_ADDRESS)).rejects.toMatchObject({ code: 'ECONNRESET' });
  });

  test.each([
    ['refuse', 'ECONNREFUSED'],
    ['reset', 'ECONNRESET'],
  ])('clients %s gives them %s', async (how, code) => {
    await dsys(`clients ${how} node1`);
    await expect(ask(addresses[0])).rejects.toMatchObject({ code });
    await dsys('heal');
    expect(await ask(addresses[0])).toEqual(told[0]);
  });

  test.each([
    ['ignore', false],
    ['lose', true],
  ])('clients %s gives them no response; the server gets the request: %s', async (how, arrives) => {
    const path = `/${how}`;
    const direct = `127.0.0.1:${told[0]?.DSYS_PORT}`;
    const hasArrived = async () => Object.values(await ask(direct, '/heard')).includes(path);
    await dsys(`clients ${how} node1`);
    const request = get(`http://${addresses[0]}${path}`, { agent: false });
    const outcome = once(request, 'response').then(
      () => 'answered',
      ({ code }) => code,
    );
    await once(request, 'finish');
    if (arrives) await eventually(hasArrived);
    // The proxy has read the earlier bytes when it has served a later connection.
    await ask(addresses[1]);
    await dsys('heal');
    expect([await outcome, await hasArrived()]).toEqual(['ECONNRESET', arrives]);
  });

  test('is not ready while its servers listen but answer 503', async () => {
    const cluster = readCluster(clusterPaths('servers', lab.home));
    for (const service of cluster.file.servers?.services ?? [])
      Object.assign(service, { readyPath: '/sick' });
    const wait = () => waitForServers(cluster, ['node1'], { timeoutMs: 1 });
    await expect(wait()).rejects.toThrow('GET /sick');
  });

  test('refuses what needs the protocol, before the first step of a scenario', async () => {
    const path = join(lab.home, 'servers/data.yaml');
    writeFileSync(path, 'name: x\nabout: y\nsteps:\n  - kill: node1\n  - get: a\n');
    const pid = pidOf('node1');
    for (const line of [
      'put a b',
      'kill leader',
      'dup 1',
      'join',
      'workload set',
      `play ${path}`,
    ]) {
      const { json } = await lab.json(line.split(' '));
      expect([line, json.at('error', 'code')]).toEqual([line, 'unsupported']);
    }
    expect(pidOf('node1')).toBe(pid);
  });

  test('plays a scenario, and starts its nodes again as they were', async () => {
    const path = join(lab.home, 'servers/faults.yaml');
    writeFileSync(path, 'name: x\nabout: y\nsteps:\n  - kill: node1\n  - slow: node2\n');
    const pid = pidOf('node1');
    // It expects nothing, so it has no verdict.
    expect((await lab.run(['play', path, '--html', `${path}.html`])).code).toBe(2);
    expect(pidOf('node1')).not.toBe(pid);
    expect(await ask(addresses[0])).toMatchObject({ DSYS_PEERS: told[0]?.DSYS_PEERS });
  });

  test('recovers from the death of a script and of the proxy', async () => {
    for (const name of ['node3', 'tcp.proxy']) process.kill(pidOf(name), 'SIGKILL');
    await eventually(async () =>
      /proxy has ended.*node3 crashed/s.test((await lab.run(['status'])).stdout),
    );
    await dsys('start node3 --timeout 200s');
    expect(await ask(addresses[2])).toMatchObject({ DSYS_NODE: 'node3' });
  });

  test('is not harmed by a second run with its name', async () => {
    expect((await lab.run([...run, '--', ...server])).code).toBe(5);
    await dsys('wait --for all-up --timeout 200s');
  });
});

test.each([
  ['is missing', [...run, '--', './missing'], /node\d did not start: cannot execute \.\/missing/],
  [
    'dies',
    [...run, '--', 'sh', '-c', 'echo no config'],
    /node\d ended with exit code 0 .* no config/s,
  ],
  [
    'is never ready',
    ['run', '--timeout', '1s', '--ready', 'GET /sick', '--', ...server],
    /node1 is not ready after 1 s/,
  ],
  ['has a misspelled placeholder', [...run, '--', 'x', '{prot}'], /did you mean \{port\}/],
])('a server that %s is explained', async (_, words, message) => {
  const lab = await openLab();
  expect((await lab.run(words)).stderr).toMatch(message);
  await nothingIsLeft(lab);
});

test.each(['.', 'tcp.proxy/node.log', 'node1/node.log', 'node3/pid'])(
  'kill -9 leaves nothing behind as soon as %s exists',
  async (file) => {
    const lab = await openLab();
    const running = lab.start([...run, '--', ...script]);
    await eventually(() => existsSync(join(lab.home, 'servers', file)));
    running.kill('SIGKILL');
    await nothingIsLeft(lab);
  },
);

test('kill -9 also ends nodes that other commands have started or paused', async () => {
  const lab = await openLab();
  const running = lab.start([...run, '--', ...script]);
  await once(running.stdout, 'data');
  expect((await lab.shell('dsys restart 1 --timeout 200s && dsys pause 2')).code).toBe(0);
  running.kill('SIGKILL');
  await nothingIsLeft(lab);
});

test('down and rm end dsys run', async () => {
  const lab = await openLab();
  const running = lab.start([...run, '--nodes', '1', '--', ...script]);
  await once(running.stdout, 'data');
  expect((await lab.run(['down', '--timeout', '200s'])).stdout).toBe('stopped node1\n');
  expect(lab.commands()).toEqual([]);
  expect((await lab.run(['rm', 'servers', '--yes'])).code).toBe(0);
  expect((await running).exitCode).toBe(0);
});

test('a crash is reported with its exit code, its error and a log that stays', async () => {
  const lab = await openLab();
  const running = lab.start([...run, '--nodes', '2', '--', ...server]);
  let notes = '';
  running.stderr.on('data', (text) => {
    notes += text;
  });
  const [address] = /127\S+/.exec(String(await once(running.stdout, 'data'))) ?? [];
  // The command that has started the server is gone when it crashes.
  expect((await lab.run(['restart', 'node1', '--timeout', '200s'])).code).toBe(0);
  await expect(ask(address, '/crash')).rejects.toThrow();
  await eventually(() => /log: .*\n/.test(notes));
  const [, log = ''] = /log: (.*)/.exec(notes) ?? [];
  onTestFinished(() => rmSync(dirname(log), { recursive: true, force: true }));
  expect(notes).toMatch(/node1 crashed: process \d+ ended with exit code 1\n.*the pool is broken/s);

  process.kill(Number((await lab.json(['status'])).json.at('nodes', 1, 'pid')), 'SIGSEGV');
  await eventually(() => /node2 crashed.*log: .*\n/s.test(notes));
  const [, other = ''] = /log: (.*node2.*)/.exec(notes) ?? [];
  onTestFinished(() => rmSync(dirname(other), { recursive: true, force: true }));
  expect((await lab.json(['status'])).json.at('nodes')).toMatchObject([
    { crash: { exitCode: 1, signal: null } },
    { crash: { exitCode: 139, signal: 'SIGSEGV', lastLines: ['node2 starts'] } },
  ]);
  running.kill('SIGINT');
  await nothingIsLeft(lab);
  expect(readFileSync(log, 'utf8')).toContain('the pool is broken');
});

test('the addresses of a dead server refuse connections until it starts again', async () => {
  await using cluster = await startCluster({ nodes: 2, command: server, timeoutMs: 200_000 });
  const [first, second] = await Promise.all(cluster.addresses.map((address) => ask(address)));
  const addresses = [first?.DSYS_ADDRESS, first?.DSYS_PEER_ADDRESS, second?.DSYS_PEERS];
  const outcomes = () =>
    Promise.all(
      addresses.map((each) =>
        ask(each).then(
          ({ DSYS_NODE }) => DSYS_NODE,
          ({ code }) => code,
        ),
      ),
    );
  await cluster.kill('node1');
  expect(await outcomes()).toEqual(Array(3).fill('ECONNREFUSED'));

  const port = Number(first?.DSYS_ADDRESS?.split(':')[1]);
  const intruder = createServer().listen(port, '127.0.0.1');
  onTestFinished(() => void intruder.close());
  await once(intruder, 'listening');
  await expect(cluster.start()).rejects.toMatchObject({
    code: 'port-busy',
    details: { port, pid: process.pid },
  });
  await once(intruder.close(), 'close');
  await cluster.start();
  expect(await outcomes()).toEqual(Array(3).fill('node1'));

  await expect(ask(first?.DSYS_ADDRESS, '/crash')).rejects.toThrow();
  await eventually(async () => (await outcomes()).every((code) => code === 'ECONNREFUSED'));
  await expect(cluster.stop()).rejects.toThrow(/^node1 crashed/);
});

test('startCluster takes a command', async () => {
  await using cluster = await startCluster({ nodes: 2, command: server, timeoutMs: 200_000 });
  const [first] = cluster.addresses;
  await cluster.kill('node1');
  await expect(ask(first)).rejects.toThrow();
  await cluster.start();
  const { DSYS_PORT: port } = await ask(first);
  await expect(cluster.connect()).rejects.toMatchObject({ code: 'unsupported' });
  await cluster.stop();
  for (const address of [first, `127.0.0.1:${port}`])
    await expect(ask(address)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
});

test.each([
  { command: 'node server.js' },
  { command: ['server', 80] },
  { command: '' },
  { ready: 'GET /' },
])('startCluster refuses %j', async (options) => {
  const code = options.command === '' ? 'invalid-argument' : 'usage';
  await expect(startCluster(options as never)).rejects.toMatchObject({ code });
});
