// Tests that faults, which outlast `dsys down`, never lock the user out, and that errors name them.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/database/client/connect.ts';
import { eventually, Lab } from './lab.ts';

let lab: Lab;

const run = (line: string) => lab.run(line.split(' '));
const succeed = (line: string) => lab.succeed(line.split(' '));

const withoutMajority = [
  'flaky all 100%',
  'drop --kind vote all',
  'slow all 3s',
  'disk slow all 3s',
  'split node1,node2',
];

async function expectUpDespite(fault: string): Promise<void> {
  await succeed(fault);
  expect((await succeed('down')).stdout).toMatch(/f1 .*: .*\n(.*\n)*.*dsys heal/);
  const { code, stdout, stderr } = await run('up');
  expect(code, stdout).toBe(withoutMajority.includes(fault) ? 3 : 0);
  expect(stdout).toMatch(/f1 .*: .*\n(.*\n)*.*dsys heal/);
  expect(stdout + stderr).not.toContain('ready');
  await succeed('heal');
}

describe('a Raft cluster', () => {
  beforeAll(async () => {
    lab = await Lab.open();
    expect((await lab.up('--partitions', '2')).code).toBe(0);
    await succeed('put kept 1 --timeout 1m');
  });

  afterAll(() => lab.close());

  it.each([
    'split node1',
    'split node1 --one-way',
    'flaky all 100%',
    'drop --kind vote all',
    'slow all 3s',
    'clients ignore node1',
    'disk slow all 3s',
    'disk full node1',
  ])('starts again during %s', expectUpDespite);

  it('fails up if a fault leaves no data available, but not if it only degrades the cluster', async () => {
    await succeed('flaky all 100%');
    await succeed('down');
    expect(await run('up')).toMatchObject({
      code: 3,
      stdout: expect.stringContaining('dsys heal'),
    });
    expect(await run('up')).toMatchObject({ code: 3 });
    await succeed('up --wait listening');
    await succeed('heal');
    await succeed('split node1');
    await eventually(async () => (await run('up')).code === 0);
    await succeed('heal');
  });

  it('is ready during a harmless fault, which down and up list', async () => {
    await succeed('skew node1 1m');
    const faults = [{ id: 'f1', impact: 'the clock of node1 is wrong by +60 s' }];
    expect((await lab.json(['down'])).json.value).toMatchObject({ faults });
    const up = await lab.json(['up', '--timeout', '200s']);
    expect(up.json.value).toMatchObject({ ready: true, faults });
    await succeed('heal');
  });

  it('restarts a node that responds late, and accepts up while it runs', async () => {
    await succeed('clients slow node1 3s');
    expect((await succeed('restart node1')).stdout).toContain('dsys heal f1');
    expect((await lab.json(['up'])).json.value).toMatchObject({ ready: false });
    await succeed('heal');
  });

  it('names the fault in the errors of commands and of the library', async () => {
    await succeed('clients refuse node1');
    const blame = 'f1 (clients refuse node1) may be the cause; end it: dsys heal f1';
    for (const line of [
      'get kept --via node1',
      'rolling-restart',
      'wait --for all-up --timeout 1ms',
    ]) {
      const { json } = await lab.json(line.split(' '));
      expect(json.at('error', 'hint')).toContain(blame);
      expect(json.at('error', 'hint')).not.toContain('dsys start');
    }
    const db = await connect({ cluster: 'lab', home: lab.home });
    const read = db.get('kept', { via: 'node1' }).finally(() => db.close());
    await expect(read).rejects.toMatchObject({ hint: expect.stringContaining(blame) });
  });

  it('says how to bring back the nodes that heal leaves alone', async () => {
    await succeed('kill node2');
    await succeed('pause node3');
    for (const line of ['status', 'heal'])
      expect((await succeed(line)).stdout).toMatch(/dsys resume node3\n.*dsys start node2\n$/);
    await succeed('resume node3');
  });

  it('selects the node of replace and leave by a quantity or a role', async () => {
    const replaced = await succeed('replace one --seed 7');
    expect(replaced.stdout).toContain('one: selected node2 (seed 7)');
    expect(await run('leave all')).toMatchObject({ code: 5 });
    await succeed('wait --for converged --timeout 200s');
    const { stdout } = await succeed('leave leader --force');
    expect(stdout).toMatch(/^leader: selected (node\d)\nremoved \1:/);
    expect((await succeed('get kept -q --timeout 1m')).stdout.trim()).toBe('1');
  });
});

describe('a PBFT cluster', () => {
  beforeAll(async () => {
    lab = await Lab.open();
    expect((await lab.up('--consensus', 'pbft')).code).toBe(0);
  });

  afterAll(() => lab.close());

  it.each(['split node1,node2', 'corrupt node1 --how silent'])(
    'starts again during %s',
    expectUpDespite,
  );
});

/** It is ready only while it reaches its peer. */
const server = `
  require('node:http').createServer((request, response) => {
    if (request.url === '/ping') return response.end();
    const ping = (peer) => fetch('http://' + peer + '/ping', { signal: AbortSignal.timeout(1500) });
    Promise.all(process.env.DSYS_PEERS.split(',').map(ping)).then(
      () => response.end(),
      () => response.writeHead(503).end(),
    );
  }).listen(process.env.DSYS_PORT, '127.0.0.1');`;

it('servers start again during a split that keeps them from getting ready', async () => {
  lab = await Lab.open();
  onTestFinished(() => lab.close());
  const file = join(lab.home, 'server.cjs');
  writeFileSync(file, server);
  const flags = ['--nodes', '2', '--ready', 'GET /health', '--timeout', '200s'];
  await once(lab.start(['run', ...flags, '--', process.execPath, file]).stdout, 'data');
  await succeed('split node1 --name servers');
  await succeed('down --name servers');
  const { code, json } = await lab.json(['up', '--name', 'servers']);
  expect(code).toBe(3);
  expect(json.value).toMatchObject({ ready: false, faults: [{ id: 'f1' }] });
});

it('up accepts servers that are ready despite a split', async () => {
  lab = await Lab.open();
  onTestFinished(() => lab.close());
  const listen = "require('net').createServer().listen(process.env.DSYS_PORT)";
  const flags = ['--nodes', '2', '--timeout', '200s'];
  await once(lab.start(['run', ...flags, '--', process.execPath, '-e', listen]).stdout, 'data');
  await succeed('split node1 --name servers');
  await succeed('up --name servers');
});
