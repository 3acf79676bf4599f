// Commands on etcd: a cluster of `dsys up --engine etcd` is broken and checked, others are attached,
// copied and exported. Needs `etcd` and `openssl` on PATH.

import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { connect } from '../../src/database/client/connect.ts';
import { parseYaml } from '../../src/foundation/home/yaml.ts';
import { Lab } from '../commands/lab.ts';

let lab: Lab;
const directory = mkdtempSync(join(tmpdir(), 'dsys-etcd-'));
const ends: (() => Promise<unknown>)[] = [];

beforeAll(async () => {
  lab = await Lab.open();
  expect(await lab.up('--engine', 'etcd')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/ {2}connect +etcdctl --endpoints 127\.0\.0\.1:\d+,/),
  });
});
afterAll(async () => {
  await Promise.all(ends.map((end) => end()));
  await lab.close();
  rmSync(directory, { recursive: true });
});

/** An etcd server with these flags, which ends after the tests. */
function startEtcd(flags: readonly string[]): void {
  const server = execa('etcd', flags, { reject: false, buffer: false, stdio: 'ignore' });
  ends.push(async () => {
    server.kill('SIGKILL');
    await server;
  });
}

test('a workload with faults is checked valid', async () => {
  const run = ['workload', 'register', '--faults', 'kill,pause', '--duration', '10s'];
  expect(await lab.run(run)).toMatchObject({ code: 0 });
  expect((await lab.run(['check'])).stdout).toMatch(/^VALID/);
  const { json } = await lab.json(['status']);
  expect(json.at('data', 'unavailable')).toBe(0);
});

test('each server shows its own value of a key during a split', async () => {
  const replicas = async () =>
    (await lab.json(['get', 'balance', '--replicas'])).json.at('replicas');
  const holding = (...values: string[]) => values.map((value) => ({ value, log: null }));
  const patient = { timeout: 60_000 };
  await lab.succeed(['put', 'balance', '100', '--timeout', '1m']);
  await expect.poll(replicas, patient).toMatchObject(holding('100', '100', '100'));
  await lab.succeed(['isolate', 'node1']);
  // A write that node2 passes on to a leader that is cut off has no response.
  const put = async () => (await lab.run(['put', 'balance', '40', '--via', 'node2'])).code;
  await expect.poll(put, patient).toBe(0);
  await expect.poll(replicas, patient).toMatchObject(holding('100', '40', '40'));
  await lab.succeed(['heal']);
  await expect.poll(replicas, patient).toMatchObject(holding('40', '40', '40'));
});

test('a prefix or all keys are deleted in pages, and locks stay', async () => {
  await using db = await connect({ home: lab.home });
  await lab.succeed(['reset', '--yes']);
  const path = join(directory, 'many.csv');
  const many = Array.from({ length: 10_500 }, (_, at) => `job:${at}`);
  const others = ['!', '_', '__dsys', 'job', 'job;', 'ü', '😀'];
  writeFileSync(path, ['key', ...many, ...others].map((key) => `${key},value\n`).join(''));
  await lab.succeed(['copy', path, 'lab']);
  await using lock = await db.lock('held', { ttlMs: 120_000 });
  const deleted = async (...words: string[]) =>
    (await lab.json([...words, '--yes'])).json.at('keys');
  expect(await deleted('del', '--prefix', 'job:')).toBe(many.length);
  expect(await Array.fromAsync(db.scan(), ({ key }) => key)).toEqual(others);
  expect(await deleted('del', '--prefix', '_')).toBe(2);
  expect(await deleted('reset')).toBe(others.length - 2);
  expect(await Array.fromAsync(db.scan())).toEqual([]);
  await db.put('fenced', 'still held', { fence: lock });
});

test('another size is not offered by dsys join', async () => {
  const { json } = await lab.json(['up', '--nodes', '5']);
  expect(json.at('error', 'hint')).toContain('up --engine etcd --nodes 5');
  expect(json.at('error', 'hint')).not.toContain('join');
});

test('a single server has no peers to lose, so it can move to other ports', async () => {
  const own = await Lab.open();
  ends.push(() => own.close());
  await own.up('--engine', 'etcd', '--nodes', '1');
  await own.succeed(['put', 'a', '1', '--timeout', '1m']);
  await own.succeed(['down']);
  const port = await randomBlock(undefined, { owner: own.home });
  await own.succeed(['up', '--base-port', String(port), '--timeout', '3m']);
  expect((await own.succeed(['get', 'a', '--timeout', '1m'])).stdout).toBe('1');
});

test('a stopped cluster is not moved to other ports, and no hint suggests it', async () => {
  const own = await Lab.open();
  ends.push(() => own.close());
  await own.up('--engine', 'etcd');
  const move = () => own.json(['up', '--base-port', String(lab.basePort)]);
  expect((await move()).json.at('error', 'code')).toBe('unsupported');
  await own.succeed(['down']);
  expect((await move()).json.at('error')).toMatchObject({
    code: 'unsupported',
    hint: 'start it unchanged: dsys up --name lab',
  });
  const intruder = createServer().listen(own.basePort + 1, '127.0.0.1');
  await once(intruder, 'listening');
  const { json } = await own.json(['up']).finally(() => intruder.close());
  expect(json.at('error')).toMatchObject({
    code: 'port-busy',
    hint: `stop it (kill ${process.pid})`,
  });
});

test.each([
  ['what only dsys nodes can do', ['dup', 'node1']],
  ['new members', ['join']],
  ['another consistency level', ['put', 'a', 'b', '--consistency', 'all']],
  ['a fault that etcd does not have', ['workload', 'register', '--faults', 'skew']],
])('%s is refused as unsupported', async (_, words) => {
  const { code, json } = await lab.json(words);
  expect([code, json.at('error', 'code')]).toEqual([64, 'unsupported']);
});

test('a server that has lost its data is refused, and the others keep running', async () => {
  const own = await Lab.open();
  ends.push(() => own.close());
  const wipe = (path: string) => rmSync(join(own.home, 'lab', path), { recursive: true });
  const expectRefusal = async (command: string, advice: string) => {
    const hint = expect.stringContaining(advice);
    const { json } = await own.json(command.split(' '));
    expect(json.at('error')).toMatchObject({ code: 'storage-wiped', hint });
    expect((await own.json(['status'])).json.at('hints')).toEqual([hint]);
  };
  await own.up('--engine', 'etcd');
  await own.succeed(['put', 'acked', 'yes', '--timeout', '1m']);
  await own.succeed(['down']);

  wipe('node2');
  await expectRefusal('up', 'dsys snapshot save rescued');
  await own.succeed(['wait', '--for', 'leader', '--timeout', '1m']);
  expect((await own.succeed(['snapshot', 'save', 'rescued'])).stdout).toContain('saved 1 key');

  await own.succeed(['kill', 'node1']);
  wipe('node1/etcd');
  await expectRefusal('start node1', '--force-new-cluster on a copy of the data of node3');

  await own.succeed(['down']);
  wipe('node3/etcd/member');
  await expectRefusal('up', 'restore an earlier snapshot');
  expect(own.pids()).toEqual([]);
});

describe('a server with TLS and passwords', () => {
  const file = (name: string) => join(directory, name);
  let address: string;

  /** Administers the server. Repeated until it answers. */
  async function post(path: string, body: object = {}): Promise<void> {
    const url = `https://${address}/v3/${path}`;
    const options = { method: 'POST', ca: readFileSync(file('ca.pem')) };
    const status = await new Promise((resolve) => {
      const sent = request(url, options, (answer) => resolve(answer.resume().statusCode));
      sent.on('error', () => resolve(null)).end(JSON.stringify(body));
    });
    if (status === null) return post(path, body);
    expect([path, status]).toEqual([path, 200]);
  }

  beforeAll(async () => {
    const key = ['-newkey', 'rsa:2048', '-nodes', '-keyout', file('key.pem')];
    const names = ['-subj', '/CN=root', '-addext', 'subjectAltName=IP:127.0.0.1'];
    await execa('openssl', [
      'req',
      '-x509',
      ...key,
      '-out',
      file('ca.pem'),
      '-days',
      '2',
      ...names,
    ]);
    const port = await randomBlock();
    address = `127.0.0.1:${port}`;
    const client = `https://${address}`;
    const peer = `http://127.0.0.1:${port + 1}`;
    startEtcd([
      `--data-dir=${file('data')}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=default=${peer}`,
      `--cert-file=${file('ca.pem')}`,
      `--key-file=${file('key.pem')}`,
      '--bcrypt-cost=4',
    ]);
    await post('cluster/member/list');
    await post('auth/user/add', { name: 'root', password: 'secret' });
    await post('auth/role/add', { name: 'root' });
    await post('auth/user/grant', { user: 'root', role: 'root' });
    const [first, end] = ['app/', 'app0'].map(btoa);
    await post('auth/user/add', { name: 'app', password: 'secret' });
    await post('auth/role/add', { name: 'app' });
    await post('auth/role/grant', {
      name: 'app',
      perm: { permType: 'READWRITE', key: first, range_end: end },
    });
    await post('auth/role/grant', { name: 'app', perm: { permType: 'WRITE', key: btoa('inbox') } });
    await post('auth/user/grant', { user: 'app', role: 'app' });
    await post('auth/user/add', { name: 'load', password: 'secret' });
    await post('auth/role/add', { name: 'load' });
    for (const [permType, name] of [
      ['READWRITE', 'workload'],
      ['WRITE', 'bench'],
    ]) {
      const perm = { permType, key: btoa(`${name}/`), range_end: btoa(`${name}0`) };
      await post('auth/role/grant', { name: 'load', perm });
    }
    await post('auth/user/grant', { user: 'load', role: 'load' });
    await post('auth/enable');
  });

  test('tells why it refuses a client without a certificate', async () => {
    const port = await randomBlock();
    const client = `https://127.0.0.1:${port}`;
    const peer = `http://127.0.0.1:${port + 1}`;
    startEtcd([
      `--data-dir=${file('strict')}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=default=${peer}`,
      ...['cert', 'trusted-ca'].map((name) => `--${name}-file=${file('ca.pem')}`),
      `--key-file=${file('key.pem')}`,
      '--client-cert-auth',
    ]);
    const url = `etcd://127.0.0.1:${port}?ca=${file('ca.pem')}`;
    const own = `&cert=${file('ca.pem')}&key=${file('key.pem')}`;
    // The server listens before it can answer.
    const db = await vi.waitFor(() => connect({ url: url + own }), 120_000);
    await db.close();
    const message = await connect({ url }).then(String, (error: Error) => error.message);
    expect(message).toMatch(/: [\w /]*(bad certificate|certificate required)$/);
  });

  test('can be attached, and gets a copy', async () => {
    const url = `etcd://root:secret@${address}?ca=${file('ca.pem')}`;
    await lab.run(['put', 'user:1', 'Alice']);
    expect(await lab.run(['attach', 'prod', url])).toMatchObject({ code: 0 });
    expect(await lab.run(['copy', 'lab', 'prod', '-p', 'user:'])).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('copied 1 key '),
    });
    expect((await lab.run(['reset', '--yes', '--name', 'prod'])).code).toBe(64);
    expect((await lab.run(['get', 'user:1', '--name', 'prod'])).stdout).toBe('Alice');
    expect((await lab.run(['kill', 'leader', '--name', 'prod'])).code).toBe(64);
    expect((await lab.run(['use', 'lab'])).code).toBe(0);
  });

  test('can be used by a user who has only a prefix', async () => {
    const url = `etcd://app:secret@${address}?ca=${file('ca.pem')}`;
    await using db = await connect({ url });
    await db.put('app/1', 'Alice');
    await expect(db.put('other', 'x')).rejects.toMatchObject({ code: 'unauthorized' });
    expect(await lab.run(['attach', 'app', url])).toMatchObject({ code: 0 });
    expect((await lab.run(['get', 'app/1'])).stdout).toBe('Alice');
    expect((await lab.run(['use', 'lab'])).code).toBe(0);
  });

  test('names the permission that a lock needs', async () => {
    const { json } = await lab.json(['lock', 'app/job', '--name', 'app']);
    expect(json.at('error', 'hint')).toContain('_dsys/locks/');
  });

  test('refuses a load before it begins, and names the permission that it needs', async () => {
    const url = (user: string) => `etcd://${user}:secret@${address}?ca=${file('ca.pem')}`;
    await lab.succeed(['attach', 'only-app', url('app')]);
    await lab.succeed(['attach', 'load', url('load')]);
    await lab.succeed(['use', 'lab']);
    const words = (line: string) => `${line} --duration 1s`.split(' ');
    for (const [line, prefix] of [
      ['workload register --name only-app', 'workload/'],
      ['bench --name only-app', 'bench/'],
      ['bench --op get --name load', 'bench/'],
      ['workload lock --name load', '_dsys/locks/'],
    ] as const) {
      const { code, stdout, stderr } = await lab.run(words(line));
      expect({ code, stdout }, line).toEqual({ code: 1, stdout: '' });
      expect(stderr).toMatch(/permission\s+denied/);
      expect(stderr).toMatch(new RegExp(`prefix\\s+${prefix}\n$`));
      expect(stderr).not.toContain('may be left');
    }
    const workload = await lab.succeed(words('workload register --name load'));
    expect(workload.stdout).toContain('the replicas were not compared');
    const bench = await lab.succeed(words('bench --keys 9 --name load'));
    expect(workload.stderr + bench.stderr).not.toContain('may be left');
  });

  test('names the variable that had the password', async () => {
    const attach = `dsys attach by-variable 'https://app@${address}?ca=${file('ca.pem')}'`;
    expect((await lab.shell(`DSYS_ETCD_PASSWORD=secret ${attach}`)).code).toBe(0);
    expect((await lab.run(['get', 'app/1'])).stderr).toContain('set DSYS_ETCD_PASSWORD');
    await lab.succeed(['use', 'lab']);
  });

  test.each([
    ['app/1', 1],
    ['inbox', null],
  ])('gets a copy of %s from a user who may not scan', async (key, overwritten) => {
    await lab.succeed(['put', key, 'Bob']);
    const { stdout } = await lab.succeed([
      'copy',
      'lab',
      'app',
      '-p',
      key.slice(0, 3),
      '--json',
      '--yes',
    ]);
    expect(JSON.parse(stdout)).toMatchObject({ keys: 1, overwritten });
  });

  test.each([
    ['a wrong password', 'root:wrong@', `?ca=`, 'unauthorized'],
    ['no password', '', '?ca=', 'unauthorized'],
    ['no encryption', 'root:secret@', null, 'not-running'],
    ['a server that is not there', 'root:secret@', 'port', 'not-running'],
  ])('%s is a clear error', async (_, login, options, code) => {
    const place = options === 'port' ? '127.0.0.1:1' : address;
    const query = options === '?ca=' ? `?ca=${file('ca.pem')}` : '';
    const connecting = connect({ url: `etcd://${login}${place}${query}` });
    await expect(connecting).rejects.toMatchObject({ code, hint: expect.stringMatching(/./) });
  });
});

test('exported settings start a cluster', async () => {
  expect(await lab.run(['export', 'compose', '--no-tls', '--dir', directory])).toMatchObject({
    code: 0,
  });
  const path = join(directory, 'compose.yaml');
  const { value } = await parseYaml(readFileSync(path, 'utf8'), path);
  const { services } = value as { services: Record<string, { command: string[] }> };
  const client = await randomBlock();
  const peer = await randomBlock();
  // Each container becomes an address of the loopback interface.
  for (const [at, { command }] of Object.values(services).entries()) {
    const own = (flag: string) =>
      flag
        .replace('0.0.0.0', `127.0.1.${at + 1}`)
        .replaceAll(/\/etcd(\d)/g, '/127.0.1.$1')
        .replace(/:(2379|2380)\b/g, (_, usual) => `:${usual === '2379' ? client : peer}`)
        .replace('/var/lib/etcd-production', join(directory, `exported${at}`));
    startEtcd(command.slice(1).map(own));
  }
  const url = `etcd://127.0.1.1:${client}`;
  for (;;) {
    const db = await connect({ url }).catch(() => null);
    if (db === null) continue;
    await db.put('a', 'x', { timeoutMs: 30_000 });
    expect((await db.topology()).members.map(({ node }) => node).sort()).toEqual(
      Object.keys(services),
    );
    return db.close();
  }
});
