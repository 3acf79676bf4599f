// The faults of byte streams, started by commands, tests and scenarios, and observed on real sockets.

import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { startCluster, type TestCluster } from '../../../src/harness/testing/testing.ts';
import { eventually, Lab } from '../../commands/lab.ts';

const command = [process.execPath, new URL('line-server.mjs', import.meta.url).pathname];

let cluster: TestCluster;
let lab: Lab;

beforeAll(async () => {
  vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  cluster = await startCluster({ nodes: 2, command, timeoutMs: 200_000 });
  lab = await Lab.open();
});
afterEach(() => cluster.heal());
afterAll(async () => {
  await cluster.stop();
  await lab.close();
});

async function dsys(line: string) {
  return JSON.parse((await lab.shell(`DSYS_HOME='${cluster.home}' dsys ${line} --json`)).stdout);
}

async function start(line: string): Promise<void> {
  expect(await dsys(line)).toMatchObject({ faults: [expect.anything()] });
}

/** A client of line-server.mjs. */
function open(address = cluster.addresses[0]) {
  const socket = connect({
    host: '127.0.0.1',
    port: Number(address?.split(':')[1]),
    noDelay: true,
  });
  const seen = { text: '', chunks: 0, isClosed: false };
  socket.on('error', () => undefined).on('close', () => Object.assign(seen, { isClosed: true }));
  socket.on('data', (bytes) =>
    Object.assign(seen, { text: seen.text + bytes, chunks: seen.chunks + 1 }),
  );
  onTestFinished(() => void socket.destroy());
  /** The response, or what has arrived of it and `<closed>`. */
  const ask = async (line: string): Promise<string> => {
    Object.assign(seen, { text: '', chunks: 0 });
    socket.write(`${line}\n`);
    await eventually(() => seen.isClosed || seen.text.endsWith('\n'));
    return seen.text.endsWith('\n') ? seen.text.trim() : `${seen.text}<closed>`;
  };
  return { socket, seen, ask };
}

/** A connection that node2 opens to node1, controlled through a connection to node2. */
async function openLink(address = 'peer') {
  const link = open(cluster.addresses[1]);
  expect(await link.ask(`forward ${address}`)).toBe('forwarding');
  return link;
}

/** Asks node1 at its own port, which no fault affects. */
async function directly() {
  return open(`:${await open().ask('port')}`);
}

const kinds = [
  {
    name: 'a client',
    slow: 'clients slow node1',
    reset: 'clients reset node1',
    connection: async () => open(),
  },
  { name: 'a link', slow: 'slow node1 node2', reset: 'flaky node1 node2', connection: openLink },
];

test.each(kinds)(
  'a bandwidth holds back the bytes of $name until it ends',
  async ({ slow, connection }) => {
    const { ask, seen } = await connection();
    expect(await ask('fill 1000000')).toHaveLength(1_000_000);
    await start(`${slow} --bandwidth 1KB/s`);
    const response = ask('fill 1000000');
    await eventually(() => seen.chunks >= 3);
    expect(seen.text.length).toBeLessThan(1_000_000);
    await cluster.heal();
    expect(await response).toHaveLength(1_000_000);
  },
);

test.each(kinds)('slices reach $name in many reads, and complete', async ({ slow, connection }) => {
  const { ask, seen } = await connection();
  expect([await ask('fill 1000'), seen.chunks]).toEqual(['x'.repeat(1000), 1]);
  await start(`${slow} --slice 2B`);
  expect(await ask('fill 1000')).toBe('x'.repeat(1000));
  expect(seen.chunks).toBeGreaterThan(1);
});

test.each(kinds)('$name is cut after exactly so many bytes', async ({ reset, connection }) => {
  await start(`${reset} --after-bytes 100B`);
  const { ask } = await connection();
  expect(await ask('fill 59')).toBe('x'.repeat(59));
  expect((await dsys('faults')).warnings).toMatchObject([{ kind: 'no-traffic', faults: ['f1'] }]);
  expect(await ask('fill 59')).toBe(`${'x'.repeat(40)}<closed>`);
  await eventually(async () => (await cluster.warnings()).length === 0);
});

test('a direction limits a fault to the requests or to the responses', async () => {
  await cluster.clients('reset', 'node1', { afterBytes: 50, direction: 'requests' });
  expect(await open().ask('fill 100')).toHaveLength(100);
  expect(await open().ask(`echo ${'x'.repeat(100)}`)).toBe('<closed>');
  await cluster.heal();
  await cluster.flaky(['node1', 'node2'], { afterBytes: 50, oneWay: true });
  expect(await (await openLink()).ask(`port ${'x'.repeat(100)}`)).toMatch(/^\d+$/);
  expect(await (await openLink()).ask('fill 100')).toBe(`${'x'.repeat(50)}<closed>`);
});

test('a fault affects the first connections, or a share of them', async () => {
  const outcomes = async (count: number) => {
    const all = [];
    while (all.length < count) all.push(await open().ask('echo ok'));
    return all;
  };
  await start('clients reset node1 --connections 2');
  expect(await outcomes(4)).toEqual(['<closed>', '<closed>', 'ok', 'ok']);
  await cluster.clients('refuse', 'node1', { connections: '50%' });
  await dsys('heal f1');
  expect(new Set(await outcomes(40))).toEqual(new Set(['<closed>', 'ok']));
  expect(await cluster.warnings()).toEqual([]);
});

test.each([
  ['clients half-open node1', async () => open()],
  ['flaky node1 node2 --half-open', openLink],
])('after %s only the server knows that the connection is gone', async (fault, connection) => {
  const server = await directly();
  const { ask, seen } = await connection();
  await ask(`name ${fault}`);
  expect(await server.ask('names')).toContain(fault);
  await start(`${fault} --connections open`);
  await eventually(async () => !(await server.ask('names')).includes(fault));
  expect(await (await connection()).ask('echo new')).toBe('new');
  expect((await dsys('heal')).warnings).not.toContainEqual(
    expect.objectContaining({ kind: 'no-traffic' }),
  );
  expect(seen.isClosed).toBe(false);
  expect(await ask('echo old')).toBe('<closed>');
});

test.each([
  ['clients lose node1', async () => open(), 2],
  ['clients lose --before', async () => open(), 1],
  ['flaky node2', openLink, 2],
  ['flaky node2 --before', openLink, 1],
])(
  '%s --containing loses one request or response, and the retry passes',
  async (fault, connection, count) => {
    const { ask } = await connection();
    await start(`${fault} --containing 'count ${fault}'`);
    expect(await ask('echo other')).toBe('other');
    expect((await dsys('faults')).warnings).toMatchObject([{ kind: 'no-traffic' }]);
    expect(await ask(`count ${fault}`)).toBe('<closed>');
    expect(await (await connection()).ask(`count ${fault}`)).toBe(String(count));
    expect(await dsys('heal')).toMatchObject({ ended: [{ kind: 'lose', lost: 1 }], warnings: [] });
  },
);

test('loseResponse counts its matches, and cleanup rejects if there was none', async () => {
  const lost = await cluster.loseResponse({ containing: 'COMMIT', times: 2 });
  const onLink = await cluster.loseResponse({ containing: 'SYNC', link: 'node1' });
  for (const expected of ['<closed>', '<closed>', 'COMMIT'])
    expect(await open().ask('echo COMMIT')).toBe(expected);
  expect(await open().ask('echo SYNC')).toBe('SYNC');
  expect([lost.count, onLink.count]).toEqual([2, 0]);
  await expect(cluster.cleanup()).rejects.toMatchObject({
    code: 'not-as-expected',
    message: expect.stringMatching(/^no operation has matched flaky node1, .*"SYNC"\)$/m),
  });
});

test('faults of the clients of one node add up, and a new amount replaces the old one', async () => {
  await cluster.clients('slow', 'node1', { slice: 9 });
  await cluster.clients('reset', 'node1', { afterBytes: 500 });
  expect(await dsys('clients slow node1 --slice 1')).toMatchObject({
    replaced: ['f1'],
    warnings: [],
  });
  await cluster.slow('node2', { bandwidth: '1MB/s' });
  const { ask, seen } = open();
  expect(await ask('fill 600')).toBe(`${'x'.repeat(500)}<closed>`);
  expect(seen.chunks).toBeGreaterThan(1);
  expect((await dsys('status')).nodes).toMatchObject([
    { disturbances: expect.stringContaining('clients reset, clients slow, slow') },
    { disturbances: expect.stringMatching(/^slow/) },
  ]);
  expect(await cluster.warnings()).toMatchObject([{ kind: 'no-traffic' }]);
});

test('clients refuse spares a replica that uses the address for clients, also when it connects again', async () => {
  const address = cluster.addresses[0] ?? '';
  const replica = await openLink(address);
  const client = open();
  await client.ask('echo before');
  await start('clients refuse node1');
  expect(
    await Promise.all(
      [client, open(), replica, await openLink(address)].map(({ ask }) => ask('echo ok')),
    ),
  ).toEqual(['<closed>', '<closed>', 'ok', 'ok']);
});

test('a scenario starts stream faults, and names the line of options that do not fit', async () => {
  const path = join(lab.home, 'streams.yaml');
  const play = (...steps: string[]) => {
    writeFileSync(path, `nodes: 2\nsteps:\n${steps.map((step) => `  - { ${step} }\n`).join('')}`);
    return dsys(`play ${path}`);
  };
  await play('slow: node2, bandwidth: 7KB/s', 'clients: node1, how: lose, containing: PLAYED');
  const events = (await lab.shell(`DSYS_HOME='${cluster.home}' dsys events`)).stdout;
  expect(events).toMatch(/7 KB\/s.*containing "PLAYED"/s);
  expect((await play('clients: node1, how: reset, slice: 1')).error.message).toMatch(
    /line 3: .*slice/,
  );
});

test('a node of another service is subject to the faults of clients and of links', async () => {
  const config = join(lab.home, 'services.yaml');
  const service = { command, ports: ['client'] };
  writeFileSync(config, JSON.stringify({ services: { db: service, app: service } }));
  await using services = await startCluster({ config, timeoutMs: 200_000 });
  const [db, app] = services.addresses;
  const ask = async (line: string) => {
    const link = open(app);
    await link.ask(`forward ${db}`);
    return link.ask(line);
  };
  const lost = await services.loseResponse({ containing: 'order', target: 'db1' });
  expect([await ask('count order'), await ask('count order'), lost.count]).toEqual([
    '<closed>',
    '2',
    1,
  ]);
  await services.clients('slow', 'db1', { delayMs: 1 });
  expect([await ask('echo ok'), await services.warnings()]).toEqual(['ok', []]);
  await services.flaky(['app1', 'db1'], { afterBytes: 0 });
  expect([await ask('echo ok'), await open(db).ask('echo ok')]).toEqual(['<closed>', 'ok']);
});

test('a cluster without a proxy refuses stream faults', async () => {
  await using plain = await startCluster({ nodes: 1, timeoutMs: 200_000 });
  for (const attempt of [
    () => plain.clients('half-open', 'node1'),
    () => plain.clients('slow', 'node1', { bandwidth: 1 }),
    () => plain.slow('node1', { slice: 1 }),
    () => plain.flaky('node1', { connections: 1 }),
    () => plain.loseResponse({ containing: 'x' }),
  ])
    await expect(attempt()).rejects.toMatchObject({ code: 'unsupported' });
  const path = join(lab.home, 'simulated.yaml');
  writeFileSync(path, 'steps:\n  - { slow: node1, slice: 1 }\n');
  expect((await dsys(`sim --scenario ${path}`)).error).toMatchObject({ code: 'unsupported' });
});
