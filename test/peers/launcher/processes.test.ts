// The launcher as the parent of a server, its redirection, and machines on which it cannot work.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { constants } from 'node:os';
import { createInterface } from 'node:readline';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { ProcessTree } from '../../../src/cluster/processes/processes.ts';
import { childrenOf } from '../../cluster/processes/children.ts';
import { eventually, Lab } from '../../commands/lab.ts';
import { compilePrograms } from './calls.ts';

const programs = compilePrograms();

function launch(options: readonly string[], ...command: readonly string[]) {
  return execa(programs.launcher, [...options, '--', ...command], { reject: false });
}

test.each([
  ['exit 7', 7],
  ['kill -TERM $$', 143],
])('the launcher ends like a server that does %s', async (script, exitCode) => {
  expect(await launch([], 'sh', '-c', script)).toMatchObject({ exitCode, stderr: '' });
});

test('a missing program is reported as the shell does', async () => {
  const { exitCode, stderr } = await launch([], './missing');
  expect([exitCode, stderr]).toEqual([127, 'dsys: ./missing: No such file or directory']);
});

test.each(['guard', 'supervisor'])('no process stays if the %s is killed', async (victim) => {
  const script = '(setsid sleep 1000 &); sleep 1000 & echo started; wait';
  const child = spawn(programs.launcher, ['--', 'sh', '-c', script]);
  await once(child.stdout, 'data');
  const guard = child.pid ?? Number.NaN;
  const tree = new ProcessTree(guard);
  onTestFinished(() => void tree.signal('SIGKILL'));
  expect(tree.members()).toHaveLength(5);
  process.kill(victim === 'guard' ? guard : Number(childrenOf().get(guard)?.[0]), 'SIGKILL');
  await eventually(() => tree.isGone);
});

async function listen(name: string): Promise<number> {
  const server = createServer((socket) => socket.end(`${name}\n`)).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

const client = `const [, host, port] = process.argv;
require('net').connect({ host, port }).on('error', ({ code }) => console.log(code)).pipe(process.stdout)`;

test.each(['127.0.0.1', '127.0.1.1', '::ffff:127.0.0.1'])(
  'a connection to a redirected port of %s reaches the other port',
  async (host) => {
    const real = await listen('real');
    const options = ['-r', `${real}:${await listen('proxy')}`];
    expect((await launch(options, 'node', '-e', client, host, `${real}`)).stdout).toBe('proxy');
  },
);

test('a blocking socket is redirected too, and other ports and datagrams are not', async () => {
  const real = await listen('real');
  const options = ['-r', `${real}:${await listen('proxy')}`];
  const script = `cat </dev/tcp/127.0.0.1/${real}; cat </dev/tcp/127.0.0.1/${await listen('other')}`;
  expect((await launch(options, 'bash', '--norc', '-c', script)).stdout).toBe('proxy\nother');
  const datagram = `const socket = require('dgram').createSocket('udp4');
    socket.connect(${real}, () => { console.log(socket.remoteAddress().port); socket.close(); })`;
  expect((await launch(options, 'node', '-e', datagram)).stdout).toBe(`${real}`);
});

test('a connection is refused if the proxy has closed its port', async () => {
  const real = await listen('real');
  const closed = createServer().listen(0, '127.0.0.1');
  await once(closed, 'listening');
  const options = ['-r', `${real}:${(closed.address() as AddressInfo).port}`];
  await once(closed.close(), 'close');
  expect((await launch(options, 'node', '-e', client, '127.0.0.1', `${real}`)).stdout).toBe(
    'ECONNREFUSED',
  );
});

test('a process that outlives the server is still served', async () => {
  const real = await listen('real');
  const script = `exec 3<&0; (read -r _ <&3; cat </dev/tcp/127.0.0.1/${real}) &`;
  const options = ['-r', `${real}:${await listen('proxy')}`, '--'];
  // Node.js closes the input of a child that has ended, so the script reads the end of it only then.
  const child = spawn(programs.launcher, [...options, 'bash', '--norc', '-c', script]);
  const [line] = await once(createInterface({ input: child.stdout }), 'line');
  expect([child.exitCode, line]).toEqual([0, 'proxy']);
});

const { EINVAL, EBUSY, EPERM } = constants.errno;

test.each([
  [
    'no compiler',
    () => 'CC=./no-such-compiler',
    /no-such-compiler is not installed.*install a C compiler/s,
  ],
  ['an old kernel', () => `${programs.calls} seccomp ${EINVAL}`, /Linux 5.19 or newer/],
  ['a sandbox with a listener', () => `${programs.calls} seccomp ${EBUSY}`, /already has one/],
  [
    'a container',
    () => `${programs.calls} process_vm_readv ${EPERM}`,
    /process_vm_readv.*SYS_PTRACE/s,
  ],
])(
  'with %s, power cuts are refused before a server starts, and the doctor warns',
  async (_, prefix, why) => {
    const lab = await Lab.open();
    onTestFinished(() => lab.close());
    const dsys = `${prefix()} node ${new URL('../../../bin/dsys.js', import.meta.url).pathname}`;
    const run = await lab.shell(
      `${dsys} run --power-cuts -- touch "$DSYS_HOME/started"; echo $?; ls "$DSYS_HOME"`,
    );
    expect(run.stderr).toMatch(why);
    expect(run.stdout).toMatch(/^64\n/);
    expect(run.stdout).not.toContain('started');
    expect((await lab.shell(`${dsys} doctor --json`)).stdout).toMatch(why);
  },
);
