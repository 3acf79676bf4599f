// Shared memory on systems without /proc. `ipcs` is replaced by what it prints there.

import { expect, test, vi } from 'vitest';
import { listSegments } from '../../../src/cluster/processes/segments.ts';

const outputs = vi.hoisted(() => new Map<string, string>());

vi.mock('node:fs', () => ({
  readFileSync() {
    throw new Error('ENOENT');
  },
}));
vi.mock('node:child_process', () => ({
  spawnSync(_: string, args: readonly string[]) {
    const stdout = outputs.get(args.join(' '));
    return { status: stdout === undefined ? 1 : 0, stdout };
  },
}));

const macOs = {
  '-m -o -p': `IPC status from <running system> as of Mon Jan  5 10:00:00 CET 2026
T     ID     KEY        MODE       OWNER    GROUP NATTCH  CPID  LPID
Shared Memory:
m  65536 0x0a1b2c3d --rw-------    alice    staff      6   4101   4107
m 1310721 0x0a1b2c3e --rw-------    alice Domain Users      0    977    977

`,
};

const linux = {
  '-m': `
------ Shared Memory Segments --------
key        shmid      owner      perms      bytes      nattch     status
0x0a1b2c3d 65536      alice      600        56         6
0x0a1b2c3e 1310721    alice      600        56         0
`,
  '-m -p': `
------ Shared Memory Creator/Last-op PIDs --------
shmid      owner      cpid       lpid
65536      alice      4101       4107
1310721    alice      977        977
`,
};

test.each([
  ['macOS', macOs],
  ['Linux', linux],
])('the segments are read from the ipcs of %s', (_, printed) => {
  outputs.clear();
  for (const [args, text] of Object.entries(printed)) outputs.set(args, text);
  expect(listSegments()).toEqual([
    { name: '65536@pid4101', creator: 4101, createdMs: null, isAttached: true },
    { name: '1310721@pid977', creator: 977, createdMs: null, isAttached: false },
  ]);
});
