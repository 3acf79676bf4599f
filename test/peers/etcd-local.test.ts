// A local etcd with the settings of production, and with etcd's own clients. Needs `etcd`, `etcdctl` and
// `openssl` on PATH.

import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { connect } from '../../src/database/client/connect.ts';
import { startCluster } from '../../src/harness/testing/testing.ts';
import { Lab } from '../commands/lab.ts';

const patient = { timeoutMs: 60_000 };
const long = { timeout: 120_000, interval: 200 };
let lab: Lab;
beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

const endpoint = () => `127.0.0.1:${lab.basePort + 1}`;
const up = (...words: string[]) =>
  `dsys up --engine etcd --base-port ${lab.basePort} --timeout 2m ${words.join(' ')}`;
const attempt = (line: string) =>
  lab.shell(
    `set -e; cd '${lab.home}'; ctl() { etcdctl --endpoints ${endpoint()} --command-timeout 1m "$@"; }; ${line}`,
  );
async function succeed(line: string): Promise<string> {
  const { code, stdout, stderr } = await attempt(line);
  expect(code, stdout + stderr).toBe(0);
  return stdout + stderr;
}
async function fail(line: string): Promise<string> {
  const { code, stdout, stderr } = await attempt(line);
  expect(code, stdout).not.toBe(0);
  return stderr.replaceAll(/\s+/g, ' ');
}
const quota = async () => {
  const metrics = await (await fetch(`http://${endpoint()}/metrics`)).text();
  return Number(/^etcd_server_quota_backend_bytes (\S+)/m.exec(metrics)?.[1]);
};

test('a small quota is kept, fills up, and can be raised', async () => {
  expect(
    await succeed(`ETCD_QUOTA_BACKEND_BYTES=2000000 ETCD_QUOTA=1 ${up('--nodes 1')}`),
  ).toContain('ETCD_QUOTA is not a setting');
  await succeed(
    'dsys snapshot save empty; dsys down; dsys snapshot restore empty --yes; dsys down; dsys up',
  );
  expect(await quota()).toBe(2_000_000);
  await fail('for at in $(seq 30); do head -c 500000 /dev/zero | dsys put big -; done');
  expect((await lab.run(['status'])).stdout).toContain('node1 is out of space');
  expect(await fail('dsys up --etcd quota-backend-bytes=90000000')).toContain(
    'running with another quota-backend-bytes',
  );
  await succeed(
    'dsys down; dsys up --etcd quota-backend-bytes=90000000; ctl alarm disarm; dsys put a 1 --timeout 1m',
  );
  await fail('dsys down; dsys up --etcd heartbeat-interval=5000');
  await succeed('dsys up');
  expect(await quota()).toBe(90_000_000);
});

test.each([
  ['ETCD_DATA_DIR=data', '', 'ETCD_DATA_DIR cannot be set'],
  ['', '--etcd listen-metrics-urls=http://127.0.0.1:1', 'listen-metrics-urls cannot be set'],
  ['', '--etcd=--peer-auto-tls', '--peer-auto-tls cannot be set'],
  ['', '--etcd quota=1', 'has no setting quota'],
  ['ETCD_MAX_TXN_OPS=many', '', 'etcd refuses max-txn-ops'],
  ['', '--etcd client-cert-auth', 'needs both cert-file and key-file'],
  ['', '--etcd cert-file=none --etcd key-file=none', 'cannot use'],
])('%s %s is refused by name', async (variable, flags, message) => {
  expect(await fail(`${variable} ${up(flags)}`)).toContain(message);
  expect(lab.pids()).toEqual([]);
});

test('dsys.yaml and startCluster take settings too, but only for etcd', async () => {
  writeFileSync(join(lab.home, 'dsys.yaml'), 'etcd: { quota-backend-bytes: 3000000 }\n');
  expect(await fail('dsys up')).toContain('need etcd servers');
  await succeed(up('--nodes 1 --etcd max-txn-ops=200'));
  expect(await quota()).toBe(3_000_000);
  await using cluster = await startCluster({
    engine: 'etcd',
    nodes: 1,
    etcd: { 'max-txn-ops': 200 },
  });
  const db = await cluster.connect();
  await db.batch(
    Array.from({ length: 200 }, (_, at) => ({ put: `k${at}`, value: '' })),
    patient,
  );
  expect(await db.count(patient)).toBe(200);
});

test('with a password and binary keys, the commands keep working', async () => {
  const keys = 'ctl --user root:secret get --prefix "" --hex';
  await succeed(
    `${up()}; ctl put $'\\x01\\xff' 1; ctl put $'id\\xff' 2; ctl put id 3; ctl put $'\\xff\\xfe' 4`,
  );
  const before = await succeed('ctl get --prefix "" --hex');
  await succeed('ctl user add root:secret; ctl user grant-role root root; ctl auth enable');
  expect(await fail('dsys status')).toContain('DSYS_ETCD_PASSWORD');
  expect(await fail('dsys down; dsys up')).toContain('DSYS_ETCD_PASSWORD');
  expect(await fail('DSYS_ETCD_PASSWORD=wrong dsys up')).toContain('authentication failed');
  const asRoot = (line: string) => succeed(`export DSYS_ETCD_PASSWORD=secret; ${line}`);
  await asRoot(
    'dsys up --timeout 2m; dsys kill leader; dsys wait --for leader --timeout 2m; dsys start all; dsys wait --for converged --timeout 2m',
  );
  // etcd hashes the password of each login, so on a busy machine status may report slow requests.
  await expect.poll(() => asRoot('dsys status; dsys locks'), long).toContain('healthy');
  expect(await asRoot('dsys snapshot save all')).toContain('users and roles');
  await asRoot('dsys reset --yes');
  expect(await succeed(keys)).toBe('');
  expect(await asRoot('dsys down; dsys snapshot restore all --yes')).toContain('users and roles');
  expect(await succeed('ctl get --prefix "" --hex')).toBe(before);
  expect(await asRoot("dsys get 'id\ufffd0xff' --timeout 1m")).toMatch(/^2OK/);
});

test('with TLS, only clients with a certificate get in, and faults work', async () => {
  await succeed('dsys export compose; sh certificates.sh');
  const files = [
    'cert-file=tls/server/cert.pem',
    'key-file=tls/server/key.pem',
    'trusted-ca-file=tls/server/ca.pem',
    'client-cert-auth',
  ];
  expect(await succeed(up(...files.map((each) => `--etcd ${each}`)))).toContain(
    `https://${endpoint()}`,
  );
  const client = `etcdctl --endpoints https://${endpoint()} --cacert tls/client/ca.pem`;
  const known = `${client} --cert tls/client/cert.pem --key tls/client/key.pem --command-timeout 1m`;
  await succeed(`${known} put a 1`);
  await fail(`${client} --command-timeout 1s put a 2`);
  expect(await fail('dsys clients lose --key a')).toContain('TLS');
  await succeed(
    'cd /; dsys down; dsys up --timeout 2m; dsys isolate node1; dsys wait --for leader --timeout 2m',
  );
  expect(await succeed('dsys get a --via node2 --timeout 1m')).toMatch(/^1OK/);
  await fail('dsys get a --via node1');
  await succeed('dsys pause node1; dsys get a --timeout 1m; dsys resume node1');
  await succeed(
    `dsys heal; ${known} user add root:secret; ${known} user grant-role root root; ${known} auth enable`,
  );
  expect(
    await succeed('export DSYS_ETCD_PASSWORD=secret; dsys put a 3 --timeout 1m; dsys status'),
  ).toContain(' 1 key ');
});

test('no lease of a TTL is left behind, and ordinary clients read the values', async () => {
  await succeed(up('--nodes 1'));
  await using db = await connect({ home: lab.home });
  const month = { ttlMs: 30 * 86_400_000, ...patient };
  const leases = async () => Number(/found (\d+)/.exec(await succeed('ctl lease list'))?.[1]);
  await Promise.all(Array.from({ length: 300 }, () => db.put('a', 'plain', month)));
  await db.put('a', 'x', { ifVersion: 0, ...month }).catch(() => null);
  await db
    .batch(
      Array.from({ length: 129 }, (_, at) => ({ put: `k${at}`, value: '', ttlMs: month.ttlMs })),
      patient,
    )
    .catch(() => null);
  expect(await succeed('ctl get a --print-value-only')).toBe('plain\n');
  expect(await leases()).toBe(1);
  for (const key of ['b', 'c', 'd/1', 'd/2']) await db.incr(key, 1, month);
  await db.incr('b', 1, month);
  expect(await leases()).toBe(5);
  await db.del('a', patient);
  await db.put('b', 'forever', patient);
  await db.transaction((tx) => tx.del('c'), patient);
  await db.deleteRange({ prefix: 'd/', ...patient });
  expect(await leases()).toBe(0);
  const lease = /lease (\w+)/.exec(await succeed('ctl lease grant 600'))?.[1];
  await succeed(
    `ctl put --lease ${lease} x 1; ctl put --lease ${lease} y 1; dsys del x --timeout 1m`,
  );
  expect((await db.get('y', patient)).found).toBe(true);
  await db.put('own', '1', month);
  const ofTtl = /^64\w{14}$/m.exec(await succeed('ctl lease list'))?.[0];
  await succeed(`ctl put --lease ${ofTtl} shared 1; dsys put own 2 --timeout 1m`);
  expect((await db.get('shared', patient)).found).toBe(true);
});

test('what differs: etcd counts an expired value until it removes it, and increments share a change', async () => {
  await succeed(up('--nodes 1 --etcd election-timeout=5000'));
  await using db = await connect({ home: lab.home });
  await db.put('short', 'x', { ttlMs: 1, ...patient });
  await expect.poll(async () => (await db.get('short', patient)).found).toBe(false);
  expect(await db.count(patient)).toBe(1);
  await expect.poll(() => db.count(patient), long).toBe(0);
  const sums = await Promise.all([1, 2, 3].map(() => db.incr('n', 1, patient)));
  const replace = ({ version }: (typeof sums)[number]) =>
    db.put('n', 'x', { ifVersion: version.index, ...patient }).then(
      () => 'ok',
      ({ code }) => code,
    );
  expect(await Array.fromAsync(sums, replace)).toEqual([
    'condition-failed',
    'condition-failed',
    'ok',
  ]);
});

test("locks and status show the leases and locks of etcd's own clients, and a verdict says that it lacks them", async () => {
  await succeed(`${up('--nodes 1')}; dsys record on`);
  const candidate = (name: string) =>
    execa('etcdctl', ['--endpoints', endpoint(), 'elect', 'scheduler', name], { reject: false });
  const locks = async () => (await lab.json(['locks', '--timeout', '1m'])).json.at('locks');
  const candidates = [candidate('host-1')];
  try {
    await expect.poll(locks, long).toHaveLength(1);
    candidates.push(candidate('host-2'));
    await expect
      .poll(locks, long)
      .toMatchObject([{ name: 'scheduler', holder: { value: 'host-1' }, waiting: 1 }]);
    expect(await succeed('dsys locks --timeout 1m')).toMatch(
      /^[0-9a-f]{14,16} +\S+ +scheduler\/[0-9a-f]+$/m,
    );
    {
      await using db = await connect({ home: lab.home });
      await using _own = await db.lock('zebra', { ttlMs: 120_000 });
      expect(await locks()).toMatchObject([{ name: 'scheduler' }, { name: 'zebra' }]);
    }
    expect(await succeed('dsys status')).toMatch(
      /LOCKS +scheduler held by host-1, 1 waiting\nLEASES 2/,
    );
  } finally {
    for (const each of candidates) each.kill('SIGKILL');
    await Promise.all(candidates);
  }
  const empty = await attempt('dsys check');
  expect(empty.stdout + empty.stderr).toContain('etcdctl');
  expect(await succeed('dsys put a 1; dsys get a; dsys check')).toMatch(/VALID.*etcdctl/s);
});

test('the first example of the guide shows two leaders', async () => {
  const page = readFileSync(new URL('../../docs/guide/etcd.md', import.meta.url), 'utf8');
  writeFileSync(join(lab.home, 'dsys.yaml'), /```yaml\n(.*?)```/s.exec(page)?.[1] ?? '');
  const run = lab.start([
    'run',
    '--config',
    join(lab.home, 'dsys.yaml'),
    '--base-port',
    `${lab.basePort}`,
    '--timeout',
    '2m',
  ]);
  await using ends = new AsyncDisposableStack();
  ends.defer(async () => void (run.kill('SIGINT') && (await run)));
  await once(run.stdout, 'data');
  const beats = async (app: string) =>
    (await succeed(`dsys logs ${app}`)).match(/I lead.*/g)?.at(-1);
  await expect.poll(async () => (await beats('app1')) ?? beats('app2'), long).toBeDefined();
  const [leader, other] = (await beats('app1')) ? ['app1', 'app2'] : ['app2', 'app1'];
  expect(await beats(other)).toBeUndefined();
  await succeed(`dsys isolate ${leader}`);
  await expect.poll(() => beats(other), long).toBeDefined();
  const last = await beats(leader);
  await expect.poll(() => beats(leader), long).not.toBe(last);
});
