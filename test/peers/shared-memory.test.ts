// Shared memory of servers that are killed. Python creates it, because Node.js cannot.

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { eventually, Lab } from '../commands/lab.ts';

const server = `
import ctypes, mmap, os, socket, sys, time
libc = ctypes.CDLL(None)
segment = libc.shmget(0, 4096, 0o1600)
libc.shmat(segment, None, 0)
path = '/dev/shm/dsys-test-%d' % os.getpid()
open(path, 'w').write('x')
files = [open(name, 'r+b') for name in (path, sys.argv[2])]
maps = [mmap.mmap(file.fileno(), 1) for file in files]
open(sys.argv[1] + '/created', 'w').write('%d %s' % (segment, path))
listener = socket.create_server(('127.0.0.1', int(os.environ['DSYS_PORT'])))
time.sleep(3600)
`;

test('stays after a kill of the node, and ends with the cluster, unless it was there before', async () => {
  const lab = await Lab.open();
  const foreign = `/dev/shm/dsys-test-${process.pid}`;
  writeFileSync(foreign, 'x');
  onTestFinished(() => lab.close().then(() => rmSync(foreign)));
  const writtenAt = Date.now();
  // Times of creation are compared with a tolerance.
  await eventually(() => Date.now() - writtenAt > 1500);
  const command = ['sh', '-c', '"$@"; exit', 'sh', 'python3', '-c', server, '{dir}', foreign];
  const running = lab.start(['run', '--nodes', '2', '--', ...command]);
  await eventually(async () => (await lab.run(['wait', '--for', 'all-up'])).code === 0);
  const created = ['node1', 'node2'].map((node) =>
    readFileSync(join(lab.home, 'servers', node, 'data/created'), 'utf8').split(' '),
  );
  const left = () => {
    const ids = readFileSync('/proc/sysvipc/shm', 'utf8')
      .split('\n')
      .map((line) => line.trim().split(/ +/)[1]);
    return created.flatMap(([id, path = '']) => [ids.includes(id), existsSync(path)]);
  };
  await lab.succeed(['kill', 'node1']);
  expect(left()).toEqual([true, true, true, true]);
  running.kill('SIGKILL');
  await eventually(() => !existsSync(join(lab.home, 'servers')));
  expect(left()).toEqual([false, false, false, false]);
  expect(existsSync(foreign)).toBe(true);
});
