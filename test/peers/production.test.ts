// The way to production: the files of `dsys export systemd` start three etcd servers, dsys attaches to
// them as the output says, and commands take care there. Needs `etcd` and `openssl` on PATH.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { isAnswered, randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { connect } from '../../src/database/client/connect.ts';
import { eventually, Lab } from '../commands/lab.ts';

const hosts = ['127.0.0.2', '127.0.0.3', '127.0.0.4'];
/** These keys resemble those of workloads and benchmarks. */
const usersKeys = ['1-register/0.0', 'bench/mine', 'levels/0', 'workload/mine'];
const patiently = ['--timeout', '1m'];
const notice = /^writing to the attached cluster prod \(127\.0\.0\.\d:\d+\)\n/;
const servers: ReturnType<typeof startServer>[] = [];
let lab: Lab;
let port: number;
let attached: string;

const file = (name: string) => join(lab.home, 'for etcd', name);
const withPorts = (text: string) =>
  text.replace(/:(2379|2380)\b/g, (_, usual) => `:${port + Number(usual) - 2379}`);
const keys = async () =>
  (await lab.succeed(['scan', '-q', ...patiently])).stdout.trim().split('\n');

/** Does what systemd would do on the machine: it passes the settings, and the credentials of the unit. */
function startServer(host: string) {
  const unit = readFileSync(file('etcd.service'), 'utf8');
  const credential = (_: string, id: string) =>
    file(`tls/server/${unit.match(`\nLoadCredential=${id}:/etc/etcd-tls/(.+)`)?.[1]}`);
  const settings = withPorts(readFileSync(file(`${host}.env`), 'utf8'))
    .replace('/var/lib/etcd-production', file(host))
    .replace(/\/run\/credentials\/etcd\.service\/(.+)/g, credential);
  const env = Object.fromEntries(
    [...settings.matchAll(/^(\w+)=(.*)/gm)].map((match) => match.slice(1)),
  );
  return execa('etcd', [], { env, reject: false, stdio: 'ignore' });
}

beforeAll(async () => {
  lab = await Lab.open();
  port = await randomBlock();
  const words = ['export', 'systemd', '--hosts', hosts.join(), '--dir', file('')];
  const { stdout, stderr } = await lab.succeed(words);
  expect(stderr).toBe('');
  const [, certify = ''] = /start it +(.*)/.exec(stdout) ?? [];
  const [, attach = ''] = /use it +(?:npx )?(.*)/.exec(stdout) ?? [];
  expect(await lab.shell(certify)).toMatchObject({ code: 0 });
  servers.push(...hosts.map(startServer));
  // Attach only when all members have joined, because they publish their addresses then.
  const url = withPorts(attach).split("'")[1] ?? '';
  await vi.waitFor(async () => {
    await using db = await connect({ url });
    expect((await db.topology()).members).toHaveLength(hosts.length);
  }, 120_000);
  attached = (await lab.shell(withPorts(attach))).stdout;
  for (const key of usersKeys) await lab.succeed(['put', key, 'mine', ...patiently]);
});

afterAll(async () => {
  for (const server of servers) server.kill('SIGKILL');
  await Promise.all(servers);
  await lab.close();
});

async function expectOnlyUsersKeys(): Promise<void> {
  const { stdout } = await lab.succeed(['scan', ...patiently]);
  expect(stdout).toBe(usersKeys.map((key) => `${key}\tmine\n`).join(''));
}

test('attach finds all servers, and suggests only what works', () => {
  expect(attached).toMatch(/^attached prod: etcd1 etcd2 etcd3\n.*status --name prod\n$/);
});

test('the servers listen only at their own addresses', async () => {
  expect([await isAnswered(port), await isAnswered(port + 1)]).toEqual([false, false]);
});

test('a client without a certificate is refused', async () => {
  const url = `https://${hosts[0]}:${port}?ca=${file('tls/ca.pem')}`;
  await expect(connect({ url })).rejects.toThrow(/bad certificate|certificate required/);
  await expect(connect({ url: `http://${hosts[0]}:${port}` })).rejects.toMatchObject({
    code: 'not-running',
  });
});

test.each([
  ['server', true],
  ['client', false],
  [null, false],
])('the port for peers responds to the certificate of a %s: %s', async (owner, responds) => {
  const read = (name: string) => readFileSync(file(`tls/${name}.pem`));
  const own = owner && { cert: read(`${owner}/cert`), key: read(`${owner}/key`) };
  const socket = connectTls({ host: hosts[0], port: port + 1, ca: read('ca'), ...own });
  socket.write('GET /version HTTP/1.0\r\n\r\n');
  const response = await socket.toArray().then(String, String);
  expect(response.includes('200 OK')).toBe(responds);
});

test.each([
  ['put n 1', /^OK n /],
  ['incr n', /^2\nOK n /],
  ['txn --put n=3', /^OK committed/],
  ['del n', /^OK n /],
  ['lock job -- echo held', /^held\n$/],
])('%s names the cluster, but not on stdout', async (line, stdout) => {
  const [verb = '', ...rest] = line.split(' ');
  expect(await lab.succeed([verb, ...patiently, ...rest])).toMatchObject({
    stdout: expect.stringMatching(stdout),
    stderr: expect.stringMatching(notice),
  });
});

test('reads and quiet writes do not name the cluster', async () => {
  expect((await lab.succeed(['get', 'bench/mine', ...patiently])).stderr).not.toMatch(notice);
  expect((await lab.succeed(['del', 'n', '-q', ...patiently])).stderr).toBe('');
});

test('del --prefix needs a confirmation', async () => {
  await lab.succeed(['put', 'old/1', 'x', ...patiently]);
  const { json } = await lab.json(['del', '--prefix', 'old/']);
  expect(await keys()).toContain('old/1');
  const [, confirmed = ''] = String(json.at('error', 'hint')).split(': ');
  expect((await lab.shell(confirmed)).stdout).toBe('deleted 1 key with the prefix old/\n');
  await expectOnlyUsersKeys();
});

const loads = [[['workload', 'register']], [['bench', '--keys', '50', '--clients', '4']]];

/** On a busy machine, a short workload can end before its first write. It is then repeated for longer. */
async function runLongEnough<Run extends { readonly stdout: string }>(
  start: (flags: string[]) => Promise<Run>,
  seconds = 1,
): Promise<Run> {
  const run = await start(['--duration', `${seconds}s`]);
  const wasIdle = /^no (operation|write) succeeded/m.test(run.stdout);
  return wasIdle && seconds < 64 ? runLongEnough(start, 4 * seconds) : run;
}

test.each(loads)('%j runs without a terminal, and removes only its keys', async (words) => {
  const run = await runLongEnough((flags) => lab.run([...words, ...flags]));
  expect(run).toMatchObject({ code: 0, stderr: expect.stringMatching(notice) });
  await expectOnlyUsersKeys();
});

test.each(loads)('%j asks on a terminal, and stops at no', async (words) => {
  const running = lab.startOnTerminal([...words, '--duration', '1s']);
  let screen = '';
  running.stdout.on('data', (chunk) => (screen += chunk));
  await eventually(
    () =>
      screen.includes('put load on cluster prod?') || running.nodeChildProcess.exitCode !== null,
  );
  running.stdin.write('n\r');
  expect((await running).stdout).toContain('nothing was written');
  const confirmed = await runLongEnough((flags) =>
    lab.startOnTerminal([...words, ...flags, '--yes']),
  );
  expect(confirmed.exitCode).toBe(0);
});

test.each(loads)('%j removes its keys after Ctrl-C', async (words) => {
  const running = lab.start([...words, '--duration', '10m']);
  await eventually(async () => (await keys()).length > usersKeys.length);
  running.kill('SIGINT');
  await running;
  await expectOnlyUsersKeys();
});

test('bench --levels, which needs faults, is refused before it writes', async () => {
  expect((await lab.json(['bench', '--levels', '--duration', '1s'])).code).toBe(64);
  await expectOnlyUsersKeys();
});

test('the Redis gateway is refused, without the advice to start the servers', async () => {
  expect((await lab.json(['redis'])).json.at('error', 'code')).toBe('unsupported');
});

test('down --all leaves the cluster alone', async () => {
  expect((await lab.succeed(['down', '--all'])).stdout).toBe('no cluster was running\n');
});

test.each(loads)('%j says how to delete the keys that it had to leave', async (words) => {
  const settle = words[0] === 'workload' ? ['--settle', '1s'] : [];
  const running = lab.start([...words, ...settle, '--duration', '10m', '--json']);
  await eventually(async () => (await keys()).length > usersKeys.length);
  for (const server of servers) server.kill('SIGKILL');
  await Promise.all(servers.splice(0));
  running.kill('SIGINT');
  const [, remove = ''] = /delete them: (?:npx )?(.*)/.exec((await running).stderr) ?? [];
  // A load that cannot begin has no keys to leave.
  const { stderr } = await lab.run([...words, '--duration', '1s']);
  expect(stderr).toContain('no etcd server can be reached');
  expect(stderr).not.toContain('may be left');
  servers.push(...hosts.map(startServer));
  await eventually(async () => (await lab.run(['wait', '--for', 'leader'])).code === 0);
  expect((await lab.shell(`${remove} --timeout 1m`)).stdout).toMatch(/^deleted [1-9]/);
  await expectOnlyUsersKeys();
});
