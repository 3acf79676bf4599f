// Faults that miss their target say so, and faults that hit it stay silent.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { eventually, Lab } from '../../commands/lab.ts';
import { ask, server } from './test-server.ts';

async function open(nodes: number) {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  const cluster = await startCluster({ nodes, command: server, timeoutMs: 200_000 });
  const lab = await Lab.open();
  onTestFinished(async () => {
    // These faults miss on purpose.
    await cluster.stop().catch(({ code }) => expect(code).toBe('not-as-expected'));
    await lab.close();
    emitWarning.mockRestore();
  });
  const told = await Promise.all(cluster.addresses.map((address) => ask(address)));
  const dsys = (line: string) => lab.shell(`DSYS_HOME='${cluster.home}' dsys ${line}`);
  return {
    cluster,
    told,
    dsys,
    json: async (line: string) => JSON.parse((await dsys(`${line} --json`)).stdout),
    emitted: () => emitWarning.mock.calls.map(([, options]) => (options as { code: string }).code),
    /** Makes a node open a connection and keep it. */
    hold: (from: number, address = '') => ask(cluster.addresses[from], `/hold/${address}`),
  };
}

function portOf(address = ''): number {
  return Number(address.split(':').at(-1));
}

test('a connection that bypasses the proxy is named by the fault, by status and to a test', async () => {
  const { cluster, told, dsys, json, emitted, hold } = await open(3);
  await hold(0, told[1]?.DSYS_PEER_ADDRESS);
  await hold(0, told[1]?.DSYS_PORT);
  const warning = { kind: 'bypass', nodes: ['node1', 'node2'] };
  expect(await json('status')).toMatchObject({
    warnings: [{ ...warning, faults: [] }],
    nodes: [{ disturbances: 'bypassed' }, { disturbances: 'bypassed' }, { disturbances: '' }],
  });
  const { stdout, stderr } = await dsys('isolate node1 --json');
  expect(JSON.parse(stdout).warnings).toMatchObject([{ ...warning, faults: ['f1'] }]);
  expect(stderr).toMatch(`node1 to node2 at port ${told[1]?.DSYS_PORT}`);
  expect(stderr).toContain('`redirect: true`');
  expect((await dsys('status')).stdout).toMatch(
    /isolated \(bypassed\).*WARNING connections bypass/s,
  );
  await cluster.split('node2');
  await cluster.heal();
  expect(emitted()).toEqual(['bypass']);
});

test('a client that bypasses the proxy is named while a fault is meant for it', async () => {
  const { cluster, told } = await open(1);
  const client = connect(portOf(told[0]?.DSYS_PORT), '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void client.destroy());
  client.write('GET / HTTP/1.1\r\nHost: node1\r\n\r\n');
  await once(client, 'data');
  expect(await cluster.warnings()).toEqual([]);
  await cluster.clients('reset', 'node1');
  expect(await cluster.warnings()).toMatchObject([{ kind: 'bypass', faults: ['f1'] }]);
});

test('a UDP socket is named, unless the system has chosen its port', async () => {
  const { cluster, told } = await open(2);
  await ask(cluster.addresses[0], '/udp/0');
  expect(await cluster.warnings()).toEqual([]);
  await ask(cluster.addresses[1], `/udp/${told[1]?.DSYS_PORT}`);
  expect(await cluster.warnings()).toMatchObject([{ kind: 'udp', nodes: ['node2'] }]);
});

test.each(['isolate node1', 'slow node1', 'flaky node1'])(
  '%s says that one node has no links',
  async (line) => {
    const { json } = await open(1);
    expect((await json(line)).warnings).toMatchObject([{ kind: 'no-links', faults: ['f1'] }]);
  },
);

test('a fault on unused links says so until a connection uses one', async () => {
  const { cluster, told, json, emitted, hold } = await open(3);
  await hold(1, told[0]?.DSYS_ADDRESS);
  expect((await json('slow node1 node2 1ms')).warnings).toEqual([]);
  expect((await json('slow node3 1ms')).warnings).toMatchObject([
    { kind: 'no-traffic', faults: ['f2'] },
  ]);
  await ask(cluster.addresses[2], `/via/${told[0]?.DSYS_PEER_ADDRESS}/`);
  await eventually(async () => (await cluster.warnings()).length === 0);

  await cluster.slow(['node2', 'node3'], 1);
  expect(emitted()).toEqual([]);
  await cluster.heal();
  expect(emitted()).toEqual(['no-traffic']);
});

test('servers that connect for each request cause no warning between their requests', async () => {
  const { cluster, told, dsys } = await open(2);
  await ask(cluster.addresses[0], `/via/${told[0]?.DSYS_PEERS}/`);
  for (const line of ['split node1', 'clients refuse node2', 'pause node1', 'faults', 'heal'])
    expect([line, (await dsys(line)).stderr]).toEqual([line, '']);
});

test('a fault for clients says so if only nodes have connected', async () => {
  await using cluster = await startCluster({ nodes: 2, command: server, timeoutMs: 200_000 });
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => emitWarning.mockRestore());
  const [database, application] = cluster.addresses;
  await ask(application, `/hold/${database}`);
  await cluster.clients('slow', 'node1', { delayMs: 1 });
  expect(await cluster.warnings()).toMatchObject([
    {
      kind: 'no-traffic',
      message: expect.stringContaining('only nodes have connected to node1 (node2)'),
    },
  ]);
  await ask(database);
  await eventually(async () => (await cluster.warnings()).length === 0);
});

test('a fault that has missed fails the test, unless the test has read its warning', async () => {
  const { cluster } = await open(2);
  const cleanup = () => cluster.cleanup({ timeoutMs: 200_000 });
  await cluster.split('node1');
  await cluster.heal();
  await expect(cleanup()).rejects.toMatchObject({ hint: expect.stringContaining('warnings()') });
  await cluster.split('node1');
  expect(await cluster.warnings()).toMatchObject([{ kind: 'no-traffic' }]);
  await cleanup();
  await cluster.split('node1');
  await expect(cluster.stop()).rejects.toMatchObject({ code: 'not-as-expected' });
});

test('a client fault says so until a client connects to any node', async () => {
  await using cluster = await startCluster({ nodes: 2, command: server, timeoutMs: 200_000 });
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => emitWarning.mockRestore());
  await cluster.clients('slow', 'all', { delayMs: 1 });
  const missed = {
    kind: 'no-traffic',
    message: expect.stringContaining('no client has connected'),
  };
  expect(await cluster.warnings()).toMatchObject([missed, missed]);
  await ask(cluster.addresses[0]);
  await eventually(async () => (await cluster.warnings()).length === 0);
});

test('a caller that cannot be identified is reported', async () => {
  const { cluster, told, hold, json } = await open(2);
  await hold(0, told[0]?.DSYS_PEERS);
  await cluster.split('node1');
  const { pid } = JSON.parse(readFileSync(join(cluster.home, 'test/tcp.proxy/pid'), 'utf8'));
  process.kill(pid, 'SIGSTOP');
  const caller = connect(portOf(told[1]?.DSYS_PEER_ADDRESS), '127.0.0.1');
  await once(
    caller.end('hello', () => caller.destroy()),
    'close',
  );
  process.kill(pid, 'SIGCONT');
  await eventually(async () => (await cluster.warnings()).length > 0);
  expect((await json('heal')).warnings).toMatchObject([
    { kind: 'unknown-caller', nodes: ['node2'] },
  ]);
  await eventually(async () => (await cluster.warnings()).length === 0);
});

test('an address that another program takes during a fault is reported', async () => {
  const { cluster, json } = await open(1);
  await cluster.clients('refuse', 'node1');
  const intruder = createServer().listen(portOf(cluster.addresses[0]), '127.0.0.1');
  await once(intruder, 'listening');
  const { warnings } = await json('heal');
  intruder.close();
  expect(warnings).toMatchObject([{ kind: 'port-lost', nodes: ['node1'] }]);
  await eventually(async () => (await cluster.warnings()).length === 0);
  expect(await ask(cluster.addresses[0])).toMatchObject({ DSYS_NODE: 'node1' });
});

test('a node of which only the first process is stopped is not shown as simply paused', async () => {
  const command = ['sh', '-c', '"$@"; exit', 'sh', ...server];
  await using cluster = await startCluster({ nodes: 1, command, timeoutMs: 200_000 });
  process.kill(
    JSON.parse(readFileSync(join(cluster.home, 'test/node1/pid'), 'utf8')).pid,
    'SIGSTOP',
  );
  await eventually(async () => (await cluster.warnings())[0]?.kind === 'not-paused');
  await cluster.kill('node1');
});
