// What the random calls do not reach: races, rare calls, refused calls, and failures of the launcher.

import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  constants,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { constants as system } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { launcherHint } from '../../../src/harness/servers/launcher/installation.ts';
import { deleteUndoLogs, readProblem } from '../../../src/harness/servers/launcher/undo-log.ts';
import { eventually } from '../../commands/lab.ts';
import { compilePrograms, currentDirectory, Machine } from './calls.ts';

const { O_RDONLY, O_RDWR, O_CREAT, O_TRUNC, O_DSYNC } = constants;
const programs = compilePrograms();

function logsOf({ place }: Machine): readonly string[] {
  return readdirSync(place.logs).filter((name) => name !== 'synced');
}

/** The file `f` has `synced` on the disk, and `XXnced, unsynced` in memory. */
async function withUnsyncedFile() {
  const machine = new Machine(programs).start();
  const file = await machine.open('f', O_RDWR | O_CREAT);
  const write = (text: string, offset: number) =>
    machine.call('pwrite64', file, `s:${text}`, text.length, offset);
  await write('synced', 0);
  await machine.call('fsync', file);
  await write('+unsynced', 6);
  await write('XX', 0);
  const path = join(machine.place.data, 'f');
  const afterCut = async () => {
    await machine.cutPower();
    return readFileSync(path, 'latin1');
  };
  return { machine, file, path, write, afterCut };
}

test('a cut says how many bytes each file has lost', async () => {
  const { machine, path } = await withUnsyncedFile();
  expect(await machine.cutPower()).toMatchObject({ droppedBytes: 11, droppedByFile: { f: 11 } });
  expect(readFileSync(path, 'utf8')).toBe('synced');
});

test.each([
  ['fsync', 'f', 0, true],
  ['sync_file_range', 'f', 0, false],
  ['syncfs', 'f', 0, true],
  ['fsync', '../outside', 0, false],
  ['close', 'f', O_DSYNC, true],
  ['close', 'f', 0, false],
])('%s of %s with the flags %d counts as a sync: %s', async (call, name, flags, hasSynced) => {
  const machine = new Machine(programs).start();
  const file = await machine.open(name, O_RDWR | O_CREAT | flags);
  await machine.call('pwrite64', file, 's:text', 4, 0);
  await machine.call(call, file);
  expect(await machine.cutPower()).toMatchObject({ hasSynced });
});

test('a cut says how often the server has synced', async () => {
  const machine = new Machine(programs).start();
  const file = await machine.open('f', O_RDWR | O_CREAT | O_DSYNC);
  await machine.call('write', file, 's:text', 4);
  for (const call of ['fsync', 'syncfs', 'fdatasync']) await machine.call(call, file);
  expect(await machine.cutPower()).toMatchObject({ syncCount: 4 });
});

test.each([
  ['never', ['old']],
  ['before', []],
  ['after', []],
])(
  'a file that replaces another, and is synced %s, is reported: %j',
  async (when, renamedFiles) => {
    const { machine, file } = await withUnsyncedFile();
    await machine.open('old', O_RDWR | O_CREAT);
    if (when === 'before') await machine.call('fsync', file);
    await machine.call('renameat2', currentDirectory, 's:f', currentDirectory, 's:old', 0);
    if (when === 'after') await machine.call('fsync', file);
    expect(await machine.cutPower()).toMatchObject({ droppedBytes: 0, renamedFiles });
  },
);

test.each([false, true])(
  'a copy and a truncated file are reported, unless synced: %s',
  async (isSynced) => {
    const { machine, file } = await withUnsyncedFile();
    const copy = await machine.open('copy', O_RDWR | O_CREAT);
    await machine.call('copy_file_range', file, 0, copy, 0, 2, 0);
    await machine.call('ftruncate', file, 2);
    for (const each of isSynced ? [file, copy] : []) await machine.call('fsync', each);
    expect((await machine.cutPower()).renamedFiles.toSorted()).toEqual(
      isSynced ? [] : ['copy', 'f'],
    );
  },
);

test('a descriptor is not mistaken for an earlier one with its number', async () => {
  const machine = new Machine(programs).start();
  const unix = 1;
  const stream = 1;
  const number = await machine.call('socket', unix, stream, 0);
  await machine.attempt('write', number, 's:text', 4);
  for (const [name, flags] of [
    ['plain', 0],
    ['synchronous', O_DSYNC],
  ] as const) {
    await machine.call('close', number);
    expect(await machine.open(name, O_RDWR | O_CREAT | flags)).toBe(number);
    await machine.call('write', number, 's:text', 4);
  }
  expect((await machine.cutPower()).droppedByFile).toEqual({ plain: 4 });
});

test.each(['sync', 'syncfs'])('%s keeps all files, but not later writes', async (name) => {
  const { machine, write, afterCut } = await withUnsyncedFile();
  await machine.call(name, await machine.open('other', O_RDWR | O_CREAT));
  await write('later', 0);
  expect(await afterCut()).toBe('XXnced+unsynced');
});

test('dsys can make all writes durable while the server runs', async () => {
  const { machine, write, afterCut } = await withUnsyncedFile();
  deleteUndoLogs(machine.place);
  await write('later', 0);
  expect(await afterCut()).toBe('XXnced+unsynced');
});

test('a write of another thread does not undo a synchronous one that began before it', async () => {
  const { machine, write, afterCut } = await withUnsyncedFile();
  execFileSync('mkfifo', [join(machine.root, 'pipe')]);
  const pipe = await machine.open('../pipe', O_RDWR);
  const synchronous = await machine.open('f', O_RDWR | O_DSYNC);
  // The splice waits for the pipe, so it begins before the plain write and ends after it.
  await machine.call('&', 'splice', pipe, 0, synchronous, 'p:15', 8, 0);
  await eventually(() => logsOf(machine).length === 0);
  await write('YY', 0);
  writeFileSync(join(machine.root, 'pipe'), '+durable');
  expect(await machine.nextResult()).toBe(8);
  expect(await afterCut()).toMatch(/^(XX|YY)nced\+unsynced\+durable$/);
});

test('a write that races with a sync may be lost, but the writes before the sync are not', async () => {
  const { machine, file, write, afterCut } = await withUnsyncedFile();
  // The first result is the id of the thread. Those of the two calls can come in either order.
  await machine.call('&', 'fsync', file);
  await write('YY', 0);
  await machine.nextResult();
  expect(await afterCut()).toMatch(/^(XX|YY)nced\+unsynced$/);
});

test('a write is dropped if the change of another thread has ended before it', async () => {
  const { machine, file, write, afterCut } = await withUnsyncedFile();
  const thread = await machine.call('&', 'ftruncate', file, 6);
  await machine.nextResult();
  await eventually(() => statSync(`/proc/${thread}`, { throwIfNoEntry: false }) === undefined);
  await write('later', 0);
  expect(await afterCut()).toBe('XXnced');
});

test.each([
  ['openat2', () => ['openat2', currentDirectory, 's:f', `p:${O_RDWR | O_TRUNC}`, 24]],
  ['/proc/self', (file: number) => ['truncate', `s:/proc/self/fd/${file}`, 0]],
])('a truncation through %s is noticed', async (_, words) => {
  const { machine, file, write, afterCut } = await withUnsyncedFile();
  await machine.call(...words(file));
  await write('a-longer-text', 0);
  expect(await afterCut()).toBe('');
});

test('a new file does not get the log of a deleted one with the same inode', async () => {
  const { machine, file } = await withUnsyncedFile();
  await machine.call('unlinkat', currentDirectory, 's:f', 0);
  await machine.call('pwrite64', file, 's:deleted', 7, 0);
  expect(logsOf(machine)).toEqual([]);
});

const access = { read: 1, readAndWrite: 3 };
const sharing = { plain: 1, withUnknownFlag: 0x200_003 };

test.each([
  ['of a read-only descriptor', O_RDONLY, access.read, sharing.plain, []],
  ['for reading', O_RDWR, access.read, sharing.plain, []],
  ['that fails', O_RDWR, access.readAndWrite, sharing.withUnknownFlag, []],
  ['for writing', O_RDWR, access.readAndWrite, sharing.plain, ['f']],
])(
  'only a writable mapping keeps a file: one %s',
  async (_, mode, protection, flags, mappedFiles) => {
    const { machine } = await withUnsyncedFile();
    await machine.attempt('mmap', 0, 4096, protection, flags, await machine.open('f', mode), 0);
    const droppedBytes = mappedFiles.length > 0 ? 0 : 11;
    expect(await machine.cutPower()).toMatchObject({ mappedFiles, droppedBytes });
  },
);

test.each([
  ['msync', 4, 'XXnced+unsynced'],
  ['mprotect', access.readAndWrite, 'laterd+unsynced'],
])('%s of a mapping for reading is noticed', async (call, flags, expected) => {
  const { machine, file, write, afterCut } = await withUnsyncedFile();
  const address = await machine.call('mmap', 0, 4096, access.read, sharing.plain, file, 0);
  await machine.call(call, address, 4096, flags);
  await write('later', 0);
  expect(await afterCut()).toBe(expected);
});

test.each(['/dev/stderr', '/dev/fd/2', '/proc/self/fd/2'])(
  'opening %s keeps nothing',
  async (name) => {
    const { machine } = await withUnsyncedFile();
    await machine.attempt('openat', currentDirectory, `s:${name}`, O_RDWR | O_TRUNC);
    expect(await machine.cutPower()).toMatchObject({ droppedBytes: 11, hasSynced: true });
  },
);

test('a file that is written outside the directory is named', async () => {
  const machine = new Machine(programs).start();
  await machine.call('write', await machine.open('../outside', O_RDWR | O_CREAT), 's:text', 4);
  expect((await machine.cutPower()).outsideFiles).toEqual([join(machine.root, 'outside')]);
});

test('a symbolic link does not lead a cut out of the directory', async () => {
  const { machine } = await withUnsyncedFile();
  await machine.call('renameat2', currentDirectory, 's:f', currentDirectory, 's:../moved', 0);
  symlinkSync('../moved', join(machine.place.data, 'f'));
  symlinkSync('..', join(machine.place.data, 'parent'));
  expect((await machine.cutPower()).droppedBytes).toBe(0);
  expect(readFileSync(join(machine.root, 'moved'), 'utf8')).toBe('XXnced+unsynced');
});

test('a file that has become read-only loses its writes, and keeps its mode', async () => {
  const { machine, file, path, afterCut } = await withUnsyncedFile();
  await machine.call('fchmod', file, 0o400);
  expect(await afterCut()).toBe('synced');
  expect(statSync(path).mode & 0o777).toBe(0o400);
});

test('a record that the launcher could not finish is ignored', async () => {
  const { machine, afterCut } = await withUnsyncedFile();
  const [log = ''] = logsOf(machine);
  const header = Buffer.from(new BigInt64Array([15n, 2n, 4n]).buffer);
  appendFileSync(join(machine.place.logs, log), Buffer.concat([header, Buffer.from('??')]));
  expect(await afterCut()).toBe('synced');
});

test.each([
  ['io_uring_setup', 'io_uring'],
  ['io_setup', 'asynchronous I/O'],
])('%s fails as on a kernel without it, and a failed start names it', async (call, name) => {
  const machine = new Machine(programs).start();
  expect(await machine.attempt(call, 8, 'b:0:120')).toBe(-system.errno.ENOSYS);
  await machine.kill();
  expect(launcherHint(machine.stderr.split('\n'))).toContain(`if the server needs ${name}`);
});

test('on a full disk the server goes on, and the logs are no longer trusted', async () => {
  const { machine, write } = await withUnsyncedFile();
  const log = join(machine.place.logs, logsOf(machine)[0] ?? '');
  rmSync(log);
  symlinkSync('/dev/full', log);
  expect(await write('more', 0)).toBe(4);
  expect(readProblem(machine.place)).toBe('cannot write an undo log: No space left on device');
  expect(logsOf(machine)).toEqual([]);
});

// Root may inspect every process.
test.skipIf(process.getuid?.() === 0)(
  'the syncs of a process that hides its files are not guessed',
  async () => {
    const { machine, file } = await withUnsyncedFile();
    const setDumpable = 4;
    await machine.call('prctl', setDumpable, 0);
    await machine.call('fsync', file);
    expect(readProblem(machine.place)).toBe(
      'cannot inspect a process of the server: Permission denied',
    );
  },
);
