// The recipes, on the real servers: Redis, PostgreSQL, MongoDB, etcd, and NATS with curl. Drivers are
// installed into a temporary folder.

import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { projectWithDrivers } from '../../bench/correctness/recipes-drivers.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import { startCluster, type TestCluster } from '../../src/harness/testing/testing.ts';
import { eventually } from '../commands/lab.ts';
import { type Application, applications, onPostgres } from './applications.ts';

const isRoot = process.getuid?.() === 0;
const root = packageRoot();
let folder: string;
let project: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'dsys-recipes-'));
  project = projectWithDrivers(folder);
  // An adapter finds its driver in the current project.
  process.chdir(project);
});
afterAll(() => {
  process.chdir(root);
  rmSync(folder, { recursive: true, force: true });
});

async function start(recipe: string | string[], settings = {}): Promise<TestCluster> {
  const cluster = await startCluster({ recipe, settings, timeoutMs: 200_000 });
  onTestFinished(() => cluster.stop());
  return cluster;
}

async function leadersOf(cluster: TestCluster): Promise<readonly string[]> {
  const { nodes } = await cluster.status();
  return nodes.filter(({ role }) => role === 'leader').map(({ name }) => name);
}

async function bypassesOf(cluster: TestCluster) {
  return (await cluster.warnings()).filter(({ kind }) => kind === 'bypass');
}

/** Drivers report errors during a failover. */
function retried(work: () => Promise<unknown>): Promise<void> {
  return eventually(() => work().then(Boolean, () => false));
}

/** RabbitMQ cannot use a home with quotes. */
const homeFor = (recipe: string) => (recipe === 'rabbitmq' ? 'my home' : `it's "my" home`);

function dsys({ cwd = project, home = homeFor(''), prefix = [] as string[] }, ...words: string[]) {
  const env = { DSYS_HOME: join(mkdtempSync(join(folder, 'home-')), home) };
  const [program = '', ...args] = [
    ...prefix,
    process.execPath,
    join(root, 'bin/dsys.js'),
    ...words,
  ];
  return execa(program, args, { cwd, env, reject: false });
}

test.each(Object.entries(applications))(
  '%s serves an application through two failovers, and nothing bypasses the proxy',
  async (recipe, connect) => {
    const cluster = await start(recipe);
    const application = await connect(cluster, project);
    onTestFinished(async () => void (await application.close()));
    await application.write('note', 'at the start');
    expect(await application.read('note')).toBe('at the start');
    expect(await bypassesOf(cluster)).toEqual([]);

    for (const fault of ['kill', 'isolate'] as const) {
      const before = await leadersOf(cluster);
      expect(before).toHaveLength(recipe === 'redis-cluster' ? 3 : 1);
      expect(before).toEqual(expect.arrayContaining([...(await cluster[fault]('leader'))]));
      await eventually(async () => (await leadersOf(cluster)).some((n) => !before.includes(n)));
      expect(await bypassesOf(cluster)).toEqual([]);

      await cluster.heal();
      await cluster.start();
      await eventually(async () => (await leadersOf(cluster)).length === before.length);
      await retried(async () => {
        await application.write('note', fault);
        return (await application.read('note')) === fault;
      });
      expect(await bypassesOf(cluster)).toEqual([]);
    }
  },
);

describe('postgres', () => {
  test('replicates, survives a kill, and stops with an idle client', async () => {
    const cluster = await start('postgres');
    const open = async (url: unknown) => {
      const application = await onPostgres(url);
      onTestFinished(async () => void (await application.close()));
      return application;
    };
    await (await open(cluster.url)).write('first', 'before the kill');
    expect(await cluster.kill('leader')).toEqual(['primary1']);
    expect(await leadersOf(cluster)).toEqual([]);

    await cluster.start();
    const primary = await open(cluster.url);
    expect(await primary.read('first')).toBe('before the kill');
    await primary.write('second', 'after the kill');
    for (const url of [cluster.urls.replica1, cluster.urls.replica2]) {
      const replica = await open(url);
      await retried(async () => (await replica.read('second')) === 'after the kill');
      await expect(replica.write('third', 'at a replica')).rejects.toThrow('read-only');
    }
    expect(await bypassesOf(cluster)).toEqual([]);

    await cluster.stopNodes('primary1');
    expect((await cluster.status()).nodes[0]).toMatchObject({ name: 'primary1', state: 'stopped' });
  });
});

describe('a failover of PostgreSQL', () => {
  const settings = { failover: 'on', 'synchronous-commit': 'on' };
  async function once<Result>(url: unknown, work: (db: Application) => Promise<Result>) {
    const application = await onPostgres(url);
    return work(application).finally(() => application.close());
  }
  const write = (url: unknown, key: string) =>
    retried(() => once(url, (db) => db.write(key, 'stored').then(() => true)));
  const awaitKey = (url: unknown, key: string) => retried(() => once(url, (db) => db.read(key)));

  test.for([
    ['postgres', ['kill', 'isolate', 'pause'], settings],
    ['patroni', ['kill', 'isolate'], { 'synchronous-mode': 'on' }],
    // With etcd3, Patroni 3.0.2 loses commits after a pause (docs/reference/recipes.md).
    ['patroni', ['pause'], { 'synchronous-mode': 'on', dcs: 'etcd' }],
  ] as const)('in %s after %j moves the URL, and brings the old primary back', async (row) => {
    const [recipe, faults, given] = row;
    const cluster = await start(recipe, given);
    for (const fault of faults) {
      await write(cluster.url, fault);
      const [old = ''] = await cluster[fault]('leader');
      await eventually(async () => (await leadersOf(cluster)).some((node) => node !== old));
      await write(cluster.url, `after ${fault}`);
      expect(await once(cluster.url, (db) => db.read(fault))).toBe('stored');
      await cluster.cleanup({ timeoutMs: 200_000 });
      await awaitKey(cluster.urls[old], `after ${fault}`);
      expect(await leadersOf(cluster)).not.toContain(old);
      expect(await bypassesOf(cluster)).toEqual([]);
    }
  });

  test.for([
    ['replica1', 'replica2'],
    ['replica2', 'replica1'],
  ] as const)('passes over %s if it lags', async ([lagging, current]) => {
    const cluster = await start('postgres', settings);
    await cluster.flaky(['primary1', lagging], '100%');
    await write(cluster.url, 'at one replica');
    await cluster.kill('primary1');
    await cluster.waitFor('leader');
    expect(await leadersOf(cluster)).toEqual([current]);
    await awaitKey(cluster.urls[lagging], 'at one replica');
  });

  test('can be tested through an application with an adapter of its own', async () => {
    const shop = join(root, 'templates/samples/orders');
    const file = join(folder, 'shop.yaml');
    const table = 'create table orders (customer text, item int, key uuid unique)';
    const app = {
      application: true,
      command: ['node', join(shop, 'app.mjs')],
      env: { IDEMPOTENCY_KEY: 'on' },
      url: 'http://{address}',
    };
    writeFileSync(
      file,
      JSON.stringify({
        recipes: { postgres: settings },
        services: { app },
        setup: `psql -c '${table}'`,
        adapter: join(shop, 'adapter.mjs'),
      }),
    );
    const flags =
      'run --json --timeout 5m --settle 2m --workload set --faults kill --duration 40s --config';
    const { stdout } = await dsys({}, ...flags.split(' '), file);
    expect(JSON.parse(stdout), stdout).toMatchObject({
      verdict: 'valid',
      failovers: expect.toSatisfy((count) => count > 0),
    });
  });

  test('waits for a replica that may be the only one with a commit', async () => {
    const cluster = await start('postgres', settings);
    await cluster.kill('replica1');
    await write(cluster.url, 'at replica2');
    await cluster.kill('primary1,replica2');
    await cluster.start('replica1');
    await expect(cluster.waitFor('leader', { timeoutMs: 5000 })).rejects.toThrow('no node leads');
    await cluster.start('replica2');
    await cluster.waitFor('leader');
    expect(await once(cluster.url, (db) => db.read('at replica2'))).toBe('stored');
  });
});

async function copy(recipe: string, parent: string): Promise<string> {
  const outer = mkdtempSync(join(parent, 'copy-'));
  onTestFinished(() => rmSync(outer, { recursive: true }));
  const directory = join(outer, `Bob's "new" app`);
  mkdirSync(directory);
  expect(await dsys({ cwd: directory }, 'init', '--recipe', recipe)).toMatchObject({
    exitCode: 0,
  });
  // On a busy machine, a healthy server can take longer than the recipe's timeout.
  renameSync(join(directory, 'adapter.mjs'), join(directory, 'original.mjs'));
  writeFileSync(
    join(directory, 'adapter.mjs'),
    `import original from './original.mjs';
     export default (context) => ({ ...original(context), timeoutMs: 200_000 });`,
  );
  return directory;
}

describe('init --recipe, in a directory with spaces and quotes', () => {
  // The mail sink has no workloads.
  const recipes = readdirSync(join(root, 'templates/recipes')).filter((name) => name !== 'mail');
  const run = ['run', '--workload', 'set', '--duration', '1s', '--timeout', '5m', '--json'];

  test.for(recipes)('%s runs', async (recipe) => {
    const needsDriver = ['mongodb', 'nats', 'rabbitmq'].includes(recipe);
    const directory = await copy(recipe, needsDriver ? project : folder);
    const { stdout } = await dsys({ cwd: directory, home: homeFor(recipe) }, ...run);
    expect(JSON.parse(stdout), stdout).toMatchObject({ verdict: 'valid' });
  });

  test('mongodb says how to install its driver', async () => {
    const { stdout, exitCode } = await dsys({ cwd: await copy('mongodb', folder) }, ...run);
    expect(stdout).toContain('npm install mongodb');
    expect(exitCode).not.toBe(0);
  });
});

describe.each(['nats', 'rabbitmq'])('%s', (recipe) => {
  const run = async (cwd: string, flags: string) => {
    const words = `run --workload set --timeout 5m --json ${flags}`.split(' ');
    return JSON.parse((await dsys({ cwd, home: homeFor(recipe) }, ...words)).stdout);
  };

  test('is valid without faults', async () => {
    const cwd = await copy(recipe, project);
    expect(await run(cwd, '--duration 2s')).toMatchObject({ verdict: 'valid', errors: [] });
  });

  test('gets a verdict under splits', async () => {
    const result = await run(project, `--recipe ${recipe} --duration 10s --faults split`);
    // Whether it loses messages depends on its version.
    expect(result.verdict, JSON.stringify(result)).toMatch(/^(valid|invalid)$/);
    expect(result.evidence.faults.effective.partition).toBeGreaterThan(0);
  });
});

test('rabbitmq refuses a path that it cannot use', async () => {
  const { stderr } = await dsys({}, 'run', '--recipe', 'rabbitmq', '--workload', 'set');
  expect(stderr).toMatch(/RabbitMQ cannot use a path with quotes.*DSYS_HOME/s);
});

test('a second recipe is set up by its own adapter', async () => {
  const cluster = await start(['redis', 'mongodb'], { 'mongodb.nodes': 1 });
  const application = await applications.mongodb(
    { url: cluster.urls.node1 } as TestCluster,
    project,
  );
  onTestFinished(() => application.close());
  await application.write('note', 'stored');
  expect(cluster.url).toBe(cluster.urls.redis1);
});

test('the faults of a workload hit only the recipe that gets it', async () => {
  const flags = '--recipe redis --recipe etcd --workload set --faults power-cut --settle 1s --json';
  const { directory } = JSON.parse((await dsys({}, 'run', ...flags.split(' '))).stdout);
  const events = readFileSync(join(directory, 'timeline.jsonl'), 'utf8').split('\n');
  const cuts = events.filter((line) => line.includes('a power cut')).join();
  expect(cuts).toContain('redis1');
  expect(cuts).not.toMatch(/node\d/);
});

describe.runIf(isRoot)('as root, without the capability that a container lacks', () => {
  const prefix = ['setpriv', '--bounding-set=-sys_ptrace', '--inh-caps=-sys_ptrace'];
  const run = async (flags: string, ...command: string[]) => {
    const words = `run --json --timeout 5m --recipe postgres ${flags}`.split(' ');
    return JSON.parse((await dsys({ prefix }, ...words, ...command)).stdout);
  };

  test.each([
    ['gives-up', 'invalid'],
    ['reconnects', 'valid'],
    ['unused', 'unknown'],
  ])('an application that %s after a kill of Redis is %s', async (flaw, verdict) => {
    const flags =
      '--recipe redis --set postgres.replicas=0 --faults kill --duration 3s --settle 10s --ready /';
    const result = await run(flags, '--', 'node', join(root, 'test/peers/two-databases.mjs'), flaw);
    expect(result, JSON.stringify(result)).toMatchObject({
      verdict,
      faults: { kill: 2 },
      warnings: [],
      ...(flaw === 'unused' && { why: expect.stringContaining('without redis1') }),
    });
  });

  test('a setup step gets the URL of the recipe, and an application without a request is named', async () => {
    const file = join(mkdtempSync(join(tmpdir(), 'dsys-setup-')), 'dsys.yaml');
    onTestFinished(() => rmSync(join(file, '..'), { recursive: true }));
    const web = {
      application: true,
      command: ['node', join(root, 'test/peers/two-databases.mjs')],
      ready: 'GET /',
    };
    const services = { web, idle: { application: true, command: 'sleep 900', ports: [] } };
    const recipes = { postgres: { replicas: 0 }, redis: {} };
    writeFileSync(
      file,
      JSON.stringify({ recipes, services, setup: `sh -c 'test -n "$REDIS_URL"'` }),
    );
    const { stdout } = await dsys(
      { prefix },
      ...'run --json --timeout 5m --faults kill --duration 3s --config'.split(' '),
      file,
    );
    expect(JSON.parse(stdout)).toMatchObject({
      verdict: 'valid',
      warnings: [expect.stringContaining('idle1 has no')],
    });
  });

  test('splits and power cuts reach the servers of nobody', async () => {
    const result = await run(
      '--set replicas=1 --workload set --faults split,power-cut --duration 10s',
    );
    expect(result.verdict, JSON.stringify(result)).toBe('valid');
    expect(Object.keys(result.evidence.faults.effective).sort()).toEqual([
      'partition',
      'power-cut',
    ]);
    expect(result.evidence.warnings.join()).not.toContain('permission');
  });
});
