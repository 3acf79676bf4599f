// Several services from a configuration file, and servers that others started.

import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { readCluster } from '../../../src/cluster/cluster.ts';
import { clusterPaths } from '../../../src/foundation/home/home.ts';
import type { LoadedAdapter } from '../../../src/harness/servers/adapters/adapter-thread.ts';
import { AdapterConnection } from '../../../src/harness/servers/adapters/connection.ts';
import { startCluster } from '../../../src/harness/testing/testing.ts';
import { eventually, Lab } from '../../commands/lab.ts';
import { ask, server } from '../proxy/test-server.ts';

const command = JSON.stringify(server);

/** In a directory whose name a shell would split. */
function writeConfig(text: string): string {
  const directory = mkdtempSync(join(tmpdir(), `dsys it's "a" $dir `));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'dsys.yaml'), text);
  return join(directory, 'dsys.yaml');
}

async function openLab(): Promise<Lab> {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  return lab;
}

async function serve(lab: Lab, ...args: string[]) {
  const running = lab.start(['run', '--json', '--timeout', '200s', ...args]);
  // Wait for its end, because closing the lab deletes the pid files through which it finds its servers.
  onTestFinished(async () => {
    running.kill('SIGINT');
    await running;
  });
  const { nodes } = JSON.parse(String(await once(running.stdout, 'data')));
  return {
    running,
    addresses: nodes.map(({ address }: { address: string }) => address) as string[],
  };
}

const note = (text: string) => `[sh, -c, 'echo ${text} >> steps']`;

test('steps run once and in order, and every service gets its values', async () => {
  const config = writeConfig(`services:
  app:
    dependsOn: db
    init: [${note('app-init')}]
    command: ${command}
    env: { DSYS_DATABASE: "{db2.address.admin}" }
    ready: GET /
  db:
    count: 2
    ports: [client, peer, admin]
    files: { etc/db.conf: "port {port.admin} \${HOME} {other}" }
    init: [[cp, "{dir}/etc/db.conf", "{dir}/copy"], ${note('db-init')}]
    command: ${command}
    ready: [test, -f, "{dir}/copy"]
  worker:
    command: [sh, -c, 'trap "echo stopped >> steps; exit" HUP; while :; do sleep 1; done', "{dir}"]
    stopSignal: SIGHUP
setup: [${note('setup')}]
`);
  const steps = () => readFileSync(join(config, '../steps'), 'utf8').trim().split('\n');
  await using cluster = await startCluster({ config, timeoutMs: 200_000 });
  expect(cluster.nodes).toEqual(['app1', 'db1', 'db2', 'worker1']);
  expect(steps()).toEqual(['db-init', 'db-init', 'app-init', 'setup']);
  const app = await ask(cluster.addresses[0]);
  const db2 = await ask(cluster.addresses[2]);
  expect(app.DSYS_DATABASE).toBe(db2.DSYS_ADDRESS_ADMIN);
  expect(readFileSync(join(String(db2.DSYS_DIR), 'copy'), 'utf8')).toBe(
    `port ${db2.DSYS_PORT_ADMIN} \${HOME} {other}`,
  );
  expect((await cluster.status()).nodes.map(({ state }) => state)).toEqual(Array(4).fill('up'));
  expect(await cluster.restart('db')).toEqual(['db1', 'db2']);
  await cluster.stopNodes('worker');
  expect(steps().slice(4)).toEqual(['stopped']);
});

test('each of many ports has an address of its own, which a split affects', async () => {
  const names = ['a', 'b', 'c', 'd'];
  const script = `for (const name of ${JSON.stringify(names)}) require('http').createServer((_, response) => response.end(JSON.stringify([process.env.DSYS_NODE, name]))).listen(process.env['DSYS_PORT_' + name.toUpperCase()], '127.0.0.1')`;
  const config = writeConfig(`services:
  db: { count: 2, ports: [${names}], command: ${JSON.stringify([process.execPath, '-e', script, '{dir}'])} }
  app: { ports: [web], command: ${command} }
`);
  await using cluster = await startCluster({ config, timeoutMs: 200_000 });
  const app = cluster.addresses[2];
  const told = await ask(app);
  for (const node of ['db1', 'db2'])
    for (const name of names)
      expect(await ask(told[`DSYS_${node}_ADDRESS_${name}`.toUpperCase()])).toEqual([node, name]);
  await cluster.split('db2', { reset: true });
  expect(await ask(app, `/via/${told.DSYS_DB1_ADDRESS_D}`)).toEqual(['db1', 'd']);
  expect(await ask(app, `/via/${told.DSYS_DB2_ADDRESS_D}`)).toHaveProperty('error');
});

describe('a step that fails', () => {
  const failing = `[sh, -c, 'echo "error: no space" >&2; exit 7']`;

  test.each([
    [`init: [${failing}]\n`, 1, 'db1: the init step sh ended with exit code 7', 'db1.log'],
    [
      `count: 1\nsetup: [${failing}]\n`,
      1,
      'the setup step sh ended with exit code 7',
      'setup.steps.log',
    ],
  ])('is reported with a log that stays: %j', async (lines, exitCode, message, log) => {
    const lab = await openLab();
    const config = writeConfig(
      `services:\n  db:\n    ports: [a]\n    command: ${command}\n    ${lines}`,
    );
    const { code, json } = await lab.json(['run', '--timeout', '200s', '--config', config]);
    const logs = String(json.at('error', 'details', 'logs'));
    onTestFinished(() => rmSync(logs, { recursive: true }));
    expect(json.at('error', 'message')).toMatch(new RegExp(`^${message}.*no space`, 's'));
    expect(readFileSync(join(logs, log), 'utf8')).toContain('no space');
    expect([code, lab.pids(), readdirSync(lab.home)]).toEqual([exitCode, [], []]);
  });

  test.each(['init', 'ready'])('or hangs in %s does not outlive kill -9', async (key) => {
    const lab = await openLab();
    const hanging = `[sh, -c, 'touch "$0/began"; while :; do sleep 1; done', "{dir}"]`;
    const step = key === 'init' ? `[${hanging}]` : hanging;
    const config = writeConfig(
      `services:\n  db: { ports: [a], command: ${command}, ${key}: ${step} }`,
    );
    const running = lab.start(['run', '--timeout', '200s', '--config', config]);
    await eventually(() => existsSync(join(lab.home, 'servers/db1/data/began')));
    running.kill('SIGKILL');
    await eventually(() => lab.pids().length === 0 && readdirSync(lab.home).length === 0);
  });
});

test('dsys run takes ./dsys.yaml, which selects its cluster; down and up keep the data', async () => {
  const lab = await openLab();
  const config = writeConfig(
    `name: shop\nservices:\n  db: { ports: [a], command: ${command}, init: [${note('init')}] }`,
  );
  const inProject = (line: string) =>
    lab.shell(`cd ${JSON.stringify(join(config, '..')).replace('$', '\\$')}; ${line}`);
  expect((await inProject('dsys up')).stderr).toContain('dsys run --config dsys.yaml');
  const running = inProject('dsys run --timeout 200s');
  await eventually(async () => (await inProject('dsys wait --for all-up')).code === 0);
  expect(await inProject('dsys down && dsys up && dsys status && cat steps')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/CLUSTER shop.*db1 +up.*\d\S*\nRUNS +program \S+\ninit\n$/s),
  });
  await inProject('dsys down && dsys rm shop --yes');
  expect((await running).code).toBe(0);
});

test.each([
  ['{peers}', true],
  ['{index}', false],
])('servers that are given %s move to other ports; with a warning: %s', async (given, warns) => {
  const [lab, elsewhere] = await Promise.all([openLab(), openLab()]);
  const service = `{ command: ${command}, env: { GIVEN: "${given}" } }`;
  await serve(lab, '--config', writeConfig(`services:\n  db: ${service}`));
  await lab.succeed(['down']);
  const move = ['up', '--base-port', String(elsewhere.basePort), '--timeout', '3m'];
  expect((await lab.succeed(move)).stderr.includes('their old addresses')).toBe(warns);
  await lab.succeed(['down']);
});

describe('an upstream', () => {
  async function startEcho() {
    const received: string[] = [];
    const echo = createServer((socket) => {
      socket.on('data', (bytes) => received.push(String(bytes))).on('error', () => undefined);
      socket.pipe(socket);
    }).listen(0, '127.0.0.1');
    await once(echo, 'listening');
    onTestFinished(() => void echo.close());
    return { echo, received, address: `localhost:${(echo.address() as AddressInfo).port}` };
  }

  function send(address = '', text = 'hello'): Promise<string> {
    const socket = connect(Number(address.split(':')[1]), '127.0.0.1');
    socket.write(text);
    return once(socket, 'data')
      .then(String, ({ code }) => code)
      .finally(() => socket.destroy());
  }

  test('gets client faults, but no signal and no byte of dsys', async () => {
    const lab = await openLab();
    const { address, received } = await startEcho();
    const { running, addresses } = await serve(lab, '--upstream', address);
    expect(await send(addresses[0], 'first')).toBe('first');
    expect((await lab.json(['status'])).json.at('nodes')).toMatchObject([
      { state: 'up', pid: null, upstream: address },
    ]);
    await lab.succeed(['clients', 'refuse', 'node1']);
    expect(await send(addresses[0])).toBe('ECONNREFUSED');
    await lab.succeed(['heal']);
    for (const action of ['kill node1', 'pause all', 'stop one', 'restart 1'])
      expect((await lab.json(action.split(' '))).json.at('error', 'code')).toBe('unsupported');
    expect((await lab.succeed(['down'])).stdout).toContain('node1 is an upstream');
    expect(await send(addresses[0])).toBe('ECONNREFUSED');
    await lab.succeed(['up']);
    expect(await send(addresses[0], 'second')).toBe('second');
    running.kill('SIGKILL');
    await eventually(() => lab.pids().length === 0 && !existsSync(join(lab.home, 'servers')));
    expect(await send(address, 'third')).toBe('third');
    expect(received).toEqual(['first', 'second', 'third']);
  });

  test('is reported if it does not listen, at the start and later', async () => {
    const lab = await openLab();
    const { address, echo } = await startEcho();
    await using cluster = await startCluster({ upstream: address });
    await once(echo.close(), 'close');
    expect((await cluster.status()).nodes[0]?.state).toBe('unreachable');
    const { code, json } = await lab.json(['run', '--upstream', address]);
    expect([code, json.at('error', 'message')]).toEqual([
      3,
      `cannot connect to ${address}: ECONNREFUSED`,
    ]);
    expect([lab.pids(), readdirSync(lab.home)]).toEqual([[], []]);
  });

  test('can be the database of an application', async () => {
    const database = createServer((socket) =>
      socket.on('error', () => undefined).end('HTTP/1.0 200 OK\r\n\r\n"rows"'),
    );
    await once(database.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void database.close());
    const { port } = database.address() as AddressInfo;
    const config = writeConfig(
      `services:\n  db: { upstream: "127.0.0.1:${port}" }\n  app: { ports: [a], dependsOn: db, command: ${command} }`,
    );
    await using cluster = await startCluster({ config, timeoutMs: 200_000 });
    const query = () => ask(cluster.addresses[1], `/via/${cluster.addresses[0]}`);
    expect(await cluster.restart('all')).toEqual(['app1']);
    expect(await query()).toBe('rows');
    await cluster.isolate('db', { reset: true });
    expect(await query()).toHaveProperty('error');
  });
});

test('restart and down stop a service before the one that it depends on', async () => {
  // The application has more to do than the database, so it would end later if both got the signal at once.
  const report = 'for i in $(seq 50); do ls >/dev/null; done; echo app >> stops; exit';
  const service = (name: string, onStop: string) =>
    JSON.stringify({
      command: [
        'sh',
        '-c',
        `trap 'rm $DSYS_DIR/up; ${onStop}' TERM; touch $DSYS_DIR/up; sleep 999 & wait`,
        '{dir}',
      ],
      ready: 'test -f {dir}/up',
      dependsOn: name === 'app' ? ['db'] : [],
    });
  const config = writeConfig(`services:
  db: ${service('db', 'echo db >> stops; exit')}
  app: ${service('app', report)}
`);
  const lab = await openLab();
  await serve(lab, '--config', config);
  await lab.succeed(['restart', 'all']);
  await lab.succeed(['down']);
  expect(readFileSync(join(config, '../stops'), 'utf8')).toBe('app\ndb\napp\ndb\n');
});

test('a script with CRLF is refused before anything is ready, also by dsys test', async () => {
  const config = writeConfig('services: { app: { command: ./server.sh } }\n');
  const script = join(config, '../server.sh');
  writeFileSync(script, '#!/bin/sh\r\nexec sleep 999\r\n', { mode: 0o700 });
  const lab = await openLab();
  for (const args of [
    ['run', '--config', config],
    ['test', 'echo', '--', script],
  ])
    expect(await lab.run(args)).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining('Windows line ends (CRLF)'),
    });
});

test('the crash of a server and its next start are events', async () => {
  const lab = await openLab();
  const program = `require('node:http')
    .createServer(() => { throw new Error('no such table'); })
    .listen(process.argv[1], '127.0.0.1')`;
  const words = ['--name', 'app', '--nodes', '1', '--', 'node', '-e', program, '{port}'];
  const { addresses } = await serve(lab, ...words);
  await expect(fetch(`http://${addresses[0]}`)).rejects.toThrow();
  const events = async () => (await lab.succeed(['events', '--name', 'app'])).stdout;
  await eventually(async () => (await events()).includes('crashed'));
  await lab.succeed(['start', 'node1', '--name', 'app', '--timeout', '200s']);
  expect(
    (await events())
      .replaceAll(/^\S+ +/gm, '')
      .trim()
      .split('\n'),
  ).toEqual([
    'dsys run',
    'node1 started',
    'node1 crashed with exit code 1: Error: no such table',
    'dsys start node1',
    'node1 was started again',
  ]);
});

test('a node that does not start leaves the others up, and cleanup() reports its crash', async () => {
  const script = 'if [ -e "$DSYS_NODE.broken" ]; then echo bad header; exit 3; fi; exec "$@"';
  const guarded = JSON.stringify(['sh', '-c', script, 'sh', ...server]);
  const config = writeConfig(
    `services: { db: { count: 2, ports: [client], command: ${guarded} } }`,
  );
  await using cluster = await startCluster({ config, timeoutMs: 200_000 });
  const mark = join(config, '../db1.broken');
  writeFileSync(mark, '');
  await cluster.kill('all');
  await expect(cluster.start()).rejects.toThrow('bad header');
  expect((await cluster.status()).nodes).toMatchObject([
    { state: 'crashed' },
    { pid: expect.any(Number) },
  ]);
  rmSync(mark);
  await expect(cluster.cleanup({ timeoutMs: 200_000 })).rejects.toThrow(
    /^db1 crashed: .*bad header/,
  );
});

test('cleanup() starts a crashed node and then rejects once, and stop() rejects too', async () => {
  await using cluster = await startCluster({ command: server, nodes: 1, timeoutMs: 200_000 });
  const node = async () => (await cluster.status()).nodes[0];
  const cleanup = () => cluster.cleanup({ timeoutMs: 200_000 });
  const crash = async () => {
    process.kill((await node())?.pid ?? Number.NaN, 'SIGKILL');
    await eventually(async () => (await node())?.state === 'crashed');
  };
  await crash();
  await expect(cleanup()).rejects.toThrow(/^node1 crashed/);
  expect(await node()).toMatchObject({ state: 'up' });
  await cluster.kill('node1');
  await cleanup();
  await crash();
  await cluster.start('node1');
  await cleanup();
  await crash();
  await cluster.start();
  await expect(cluster.stop()).rejects.toThrow(/^node1 crashed/);
});

// Linux closes the files of an ending process in reverse order, and takes a while to free a deleted one.
// So the client sees the crash well before the port closes.
const crashing = `const server = require('http').createServer().listen(process.env.DSYS_PORT, () => {
  const file = require('path').join(require('os').tmpdir(), crypto.randomUUID());
  const descriptor = fs.openSync(file, 'w');
  fs.unlinkSync(file);
  server.on('request', () => {
    fs.writeSync(descriptor, Buffer.alloc(2 ** 28));
    process.exit(1);
  });
})`;

describe.each([
  { where: 'alone', command: [process.execPath, '-e', crashing], error: /^node1 crashed/ },
  {
    where: 'in a wrapper',
    command: ['sh', '-c', '"$0" -e "$1"; sleep 999', process.execPath, crashing],
    error: /^node1 no longer listens/,
  },
])('a server that crashes $where', ({ command, error }) => {
  const start = () => startCluster({ command, nodes: 2, timeoutMs: 200_000 });
  const crash = ({ addresses }: Awaited<ReturnType<typeof start>>) =>
    expect(fetch(`http://${addresses[0]}`)).rejects.toThrow();

  test.each([false, true])('fails stop(); restarted before: %s', async (restarts) => {
    await using cluster = await start();
    if (restarts) await cluster.restart('node1');
    await crash(cluster);
    await expect(cluster.stop()).rejects.toThrow(error);
  });

  test.each(['restart', 'kill', 'stopNodes', 'start'] as const)(
    "is not hidden by %s('all')",
    async (method) => {
      await using cluster = await start();
      await crash(cluster);
      await cluster[method]('all');
      await expect(cluster.stop()).rejects.toThrow(error);
    },
  );

  test('is expected by a test that restarts it by name', async () => {
    await using cluster = await start();
    await crash(cluster);
    await cluster.restart('node1');
    await expect(cluster.stop()).resolves.toBeUndefined();
  });
});

test('stop() accepts a worker without a port, and a paused server', async () => {
  const app = `require('net').createServer().listen(process.env.DSYS_PORT)`;
  const db = { command: [process.execPath, '-e', app] };
  const worker = { command: 'sleep 999', application: true, ports: [] };
  const config = writeConfig(JSON.stringify({ services: { db, worker } }));
  const cluster = await startCluster({ config, timeoutMs: 200_000 });
  await cluster.pause('db');
  await expect(cluster.stop()).resolves.toBeUndefined();
});

test.each([
  [
    'command: [sh, -c, "echo initdb cannot be run as root; exit 1"], ports: [a]',
    200_000,
    'allowRoot: false',
  ],
  ['command: sleep 999, application: true', 500, 'ports: []'],
])('a service with %s is told what it lacks', async (keys, timeoutMs, remedy) => {
  const config = writeConfig(`services: { db: { command: sleep 999 }, other: { ${keys} } }`);
  await expect(startCluster({ config, timeoutMs })).rejects.toMatchObject({
    hint: expect.stringContaining(remedy),
  });
});

test.runIf(process.getuid?.() === 0)(
  'a server that refuses root runs as nobody, and leaves no files',
  async () => {
    const config = writeConfig(`services:
  db:
    allowRoot: false
    files: { etc/db.conf: text }
    init: rm {dir}/etc/db.conf
    command: node server.cjs {port}
    url: http://{address}
`);
    const facts =
      'JSON.stringify({ ids: [process.getuid(), ...process.getgroups()], env: process.env })';
    const listen = `createServer((_, response) => response.end(${facts})).listen(process.argv[2], '127.0.0.1')`;
    writeFileSync(join(config, '../server.cjs'), `require('http').${listen}`);
    await using cluster = await startCluster({ config, timeoutMs: 200_000 });
    await cluster.restart('db1');
    const { ids, env } = Object(await (await fetch(cluster.url ?? '')).json());
    expect(ids).toEqual([65_534, 65_534]);
    expect(process.env).toHaveProperty('VITEST');
    expect(env).not.toHaveProperty('VITEST');
    await cluster.stop();
    expect(existsSync(join(env.DSYS_DIR, '../..'))).toBe(false);
  },
);

describe.runIf(process.getuid?.() === 0)('in a directory that nobody cannot enter', () => {
  function writeProject(keys: string, files: Record<string, string>): string {
    const config = writeConfig(`services:
  db: { command: sleep 999 }
  app: { application: true, allowRoot: false, ${keys} }
`);
    for (const [name, text] of Object.entries(files)) {
      const path = join(config, '..', name);
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      writeFileSync(path, text, { mode: 0o600 });
    }
    return config;
  }

  test('a service gets the files that its commands name, and no others', async () => {
    const report = `JSON.stringify({
      files: fs.readdirSync('.', { recursive: true }).sort(),
      seeded: fs.readFileSync(process.env.DSYS_DIR + '/seeded', 'utf8'),
    })`;
    const config = writeProject(
      `command: [node, ./src/web/main.cjs, --config=my etc/a.conf, src/web/main.cjs/a, ${'a'.repeat(300)}]`,
      {
        'src/web/main.cjs': `const fs = require('fs');
          require('http').createServer((_, response) => response.end(${report}))
            .listen(process.env.PORT, '127.0.0.1');`,
        'db/main.cjs': "console.log('rows')",
        'my etc/a.conf': '',
        'src/secret': '',
      },
    );
    const setup = 'node db/main.cjs>{dir}/seeded';
    const { addresses } = await serve(await openLab(), '--config', config, '--setup', setup);
    expect(await (await fetch(`http://${addresses.at(-1)}`)).json()).toEqual({
      files: ['db', 'db/main.cjs', 'my etc', 'my etc/a.conf', 'src', 'src/web', 'src/web/main.cjs'],
      seeded: 'rows\n',
    });
  });

  test('the hint for a failed start names that user', async () => {
    const files = { 'main.cjs': "throw new Error('no plugins')" };
    const config = writeProject('command: node main.cjs', files);
    await expect(startCluster({ config, timeoutMs: 200_000 })).rejects.toMatchObject({
      message: expect.stringContaining('no plugins'),
      hint: expect.stringMatching(/fix what its log says.*the user nobody/s),
    });
  });
});

test('cleanup() waits until the adapter says that the nodes have joined', async () => {
  const config = writeConfig(
    `adapter: a.mjs\nservices: { db: { ports: [a], command: ${command} } }`,
  );
  const mark = join(config, '../asked');
  const isReady = `() => fs.writeFileSync(${JSON.stringify(mark)}, '') ?? true`;
  writeFileSync(
    join(config, '../a.mjs'),
    `import fs from 'node:fs'; export default { open: () => ({}), isReady: ${isReady} };`,
  );
  await using cluster = await startCluster({ config, timeoutMs: 200_000 });
  rmSync(mark);
  await cluster.cleanup({ timeoutMs: 200_000 });
  expect(existsSync(mark)).toBe(true);
});

test('the connections of an adapter share the addresses of their cluster', async () => {
  await using running = await startCluster({ command: server, nodes: 1, timeoutMs: 200_000 });
  const cluster = readCluster(clusterPaths('test', running.home));
  const endpoint = () => new AdapterConnection({} as LoadedAdapter, cluster, 'node1').endpoints[0];
  expect(endpoint()?.address).toBe(running.addresses[0]);
  expect(endpoint()).toBe(endpoint());
});
