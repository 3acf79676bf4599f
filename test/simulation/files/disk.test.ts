// What a simulated disk adds to `node:fs`: isolation, simulated time, the observer and injected errors.

import { AsyncLocalStorage } from 'node:async_hooks';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import { describe, expect, test } from 'vitest';
import { isInjectedFileError } from '../../../src/simulation/files/errors.ts';
import { currentGuest, type Guest } from '../../../src/simulation/guest/guest.ts';
import {
  changesDisk,
  type FileMethod,
  type FileObserver,
  formatFileOperation,
  type InjectedErrorCode,
} from '../../../src/verification/trace/file-operation.ts';
import { type Form, outcomeOf, realDirectory, treeOf } from './comparison.ts';
import { Machine, originalFs, startMs } from './machine.ts';

const textOf = (path: string) => () => fs.readFileSync(path, 'utf8');

/** For either method of an observer. */
function at(method: FileMethod, act: (guest: Guest) => void): FileObserver['before'] {
  return (operation) => {
    if (operation.method === method) act(currentGuest() as Guest);
    return null;
  };
}

function errorOf(work: () => unknown): unknown {
  try {
    return work();
  } catch (error) {
    return [Object(error).message, isInjectedFileError(error)];
  }
}

describe('real files', () => {
  const changes = (d: string): [string, ...unknown[]][] => [
    ['writeFile', `${d}/file`, 'new'],
    ['writeFile', `${d}/link`, 'N', { flag: 'r+' }],
    ['appendFile', `${d}/file`, 'new'],
    ['truncate', `${d}/file`, 1],
    ['copyFile', `${d}/file`, `${d}/new`],
    ['cp', `${d}/full`, `${d}/new`, { recursive: true }],
    ['rename', `${d}/full`, `${d}/empty`],
    ['link', `${d}/file`, `${d}/new`],
    ['symlink', 'file', `${d}/new`],
    ['unlink', `${d}/file`],
    ['mkdir', `${d}/a/b`, { recursive: true }],
    ['mkdtemp', `${d}/new`],
    ['rmdir', `${d}/empty`],
    ['rm', `${d}/full`, { recursive: true }],
    ['chmod', `${d}/file`, 0o600],
    ...['chown', 'utimes'].map((name): [string, ...unknown[]] => [name, `${d}/file`, 7, 7]),
    ...['lchown', 'lutimes'].map((name): [string, ...unknown[]] => [name, `${d}/link`, 7, 7]),
  ];

  function populated() {
    const d = realDirectory();
    for (const name of ['full', 'empty']) fs.mkdirSync(`${d}/${name}`);
    for (const name of ['file', 'full/leaf']) fs.writeFileSync(`${d}/${name}`, 'real');
    fs.symlinkSync('file', `${d}/link`);
    const attributes = (name: string) => {
      const { uid, mtimeMs } = fs.lstatSync(`${d}/${name}`);
      return [uid, mtimeMs];
    };
    return { d, state: () => [treeOf(d), fs.readdirSync(d).map(attributes)] };
  }

  test.each<Form>(['sync', 'callback', 'promise'])(
    'change only for the guest: %s',
    async (form) => {
      const { d, state } = populated();
      const real = state();
      for (const [name, ...given] of changes(d))
        await new Machine().run(async () => {
          const before = state();
          await outcomeOf(form, name, given);
          expect(state(), name).not.toEqual(before);
        });
      expect(state()).toEqual(real);
    },
  );

  test('are not changed through a descriptor', async () => {
    const { d, state } = populated();
    const real = state();
    const seen = await new Machine().run(async () => {
      const file = await fs.promises.open(`${d}/file`, 'r+');
      await Promise.all([file.chmod(0o600), file.chown(7, 7), file.utimes(7, 7), file.write('R')]);
      await file.truncate(2);
      await file.truncate(4);
      await file.writev([Buffer.from('!')], 4);
      return fs.readFileSync(`${d}/file`, 'utf8');
    });
    expect([seen, state()]).toEqual(['Re\0\0!', real]);
  });

  test('are not changed by a function that was imported before dsys', async () => {
    const { d, state } = populated();
    const real = state();
    for (const [name, ...given] of changes(d)) {
      const call = () => Reflect.get(originalFs, `${name}Sync`)(...given);
      await new Machine().run(call).catch((error) => expect(error.code).toBe('not-simulated'));
      expect(state(), name).toEqual(real);
    }
  });

  test('that were opened before the simulation are refused', async () => {
    const { d } = populated();
    const file = await fs.promises.open(`${d}/file`, 'r+');
    for (const write of [() => fs.writeSync(file.fd, 'x'), () => file.write('x')])
      await expect(new Machine().run<unknown>(write)).rejects.toMatchObject({
        code: 'not-simulated',
      });
    expect(await file.readFile('utf8').finally(file.close)).toBe('real');
  });

  test('are hidden in the directory of the disk', async () => {
    const { d } = populated();
    expect(await new Machine({ directory: d }).run(() => fs.readdirSync(d))).toEqual([]);
  });
});

test('times come from the clock of the guest', async () => {
  const times = await new Machine().run(async (guest) => {
    fs.writeFileSync('/data/a', 'x');
    await guest.sleep(500);
    fs.appendFileSync('/data/a', 'x');
    const { birthtimeMs, mtime } = fs.statSync('/data/a');
    return [birthtimeMs, +mtime, fs.statSync('package.json').mtimeMs];
  });
  expect(times).toEqual([startMs, startMs + 500, startMs - 60_000]);
});

test('names, numbers and the order of concurrent calls follow from the seed', async () => {
  const run = (seed: number) =>
    new Machine({ seed }).run(async () => {
      const path = `${fs.mkdtempSync('/data/')}/log`;
      await Promise.all([...'abcdef'].map((letter) => fs.promises.appendFile(path, letter)));
      return {
        path,
        order: textOf(path)(),
        ino: fs.statSync(path).ino,
        fd: fs.openSync(path, 'r'),
      };
    });
  const first = await run(1);
  const other = await run(2);
  expect(await run(1)).toEqual(first);
  expect(other.path).not.toBe(first.path);
  expect(other.order).not.toBe(first.order);
});

test('descriptors 1 and 2 lead to the output of the guest', async () => {
  const machine = new Machine();
  await machine.run(async () => {
    fs.writeSync(1, 'one');
    fs.writeFileSync('/dev/null', 'nothing');
    await fs.promises.appendFile('/dev/stderr', 'two');
  });
  expect(machine.output).toEqual(['one', 'two']);
});

test('a guest has no terminal', async () => {
  const open = () => fs.promises.open('/dev/tty').catch((error) => error.code);
  expect(await new Machine().run(open)).toBe('ENXIO');
});

test.each([
  ['reading file descriptor 0', () => fs.readFileSync(0)],
  ['the special file /dev/zero', () => fs.openSync('/dev/zero', 'r')],
])('%s is refused', async (call, use) => {
  await expect(new Machine().run<unknown>(use)).rejects.toMatchObject({ details: { call } });
});

describe('the observer', () => {
  test('sees the system calls on simulated files, in the context of the caller', async () => {
    const context = new AsyncLocalStorage<string>();
    const seen = [] as string[];
    const program = async (): Promise<unknown> => {
      createRequire(import.meta.url)('../../../biome.json');
      await fs.promises.readFile('package.json');
      await fs.promises.writeFile('/data/a.1', 'text', { flush: true });
      fs.renameSync('/data/a.1', '/data/a');
      return new Promise((resolve) => fs.stat('/data/b', () => resolve(context.getStore())));
    };
    const after: FileObserver['after'] = (operation, code) => {
      const mark = changesDisk(operation.method) ? '!' : '';
      seen.push(`${context.getStore()}: ${formatFileOperation(operation, '/data')}${mark} ${code}`);
    };
    expect(await new Machine().run(() => context.run('mine', program), { after })).toBe('mine');
    expect(seen).toEqual([
      'mine: create a.1! null',
      'mine: write 4 bytes to a.1! null',
      'mine: fsync a.1! null',
      'mine: close a.1 null',
      'mine: rename a.1 to a! null',
      'mine: stat b ENOENT',
    ]);
  });

  test.each([
    ['sync', 'before', ''],
    ['sync', 'after', 'one'],
    ['callback', 'before', ''],
    ['promise', 'after', 'one'],
  ] as const)('can kill a guest in a %s call, %s its write', async (form, when, text) => {
    const machine = new Machine();
    const program = async (): Promise<void> => {
      await outcomeOf(form, 'writeFile', ['/data/a', 'one']);
      await outcomeOf('sync', 'appendFile', ['/data/a', 'two']);
      await outcomeOf('promise', 'unlink', ['/data/a']);
    };
    await machine.runUntilDead(program, { [when]: at('write', (guest) => guest.kill()) });
    expect(await machine.run(textOf('/data/a'))).toBe(text);
  });

  test.each([
    ['before', true],
    ['after', false],
  ] as const)('can pause a guest %s a call', async (when, takesEffectLate) => {
    const machine = new Machine();
    const pause = at('mkdir', (guest) => {
      guest.pause();
      machine.scheduler.after(900, () => guest.resume());
    });
    const program = () => fs.promises.mkdir('/data/a').then(() => performance.now());
    expect(await machine.run(program, { [when]: pause })).toBeGreaterThanOrEqual(900);
    const { mtimeMs } = await machine.run(() => fs.statSync('/data/a'));
    expect(mtimeMs >= startMs + 900).toBe(takesEffectLate);
  });
});

describe('an injected error', () => {
  /** Only into the first such operation. */
  function injecting(code: InjectedErrorCode, into: FileMethod): Partial<FileObserver> {
    const codes = [code];
    return { before: ({ method }) => (method === into ? (codes.pop() ?? null) : null) };
  }

  test('looks like a real one, and the call has no effect', async () => {
    const program = () => {
      fs.writeFileSync('/data/a', '');
      return [errorOf(() => fs.renameSync('/data/a', '/data/b')), fs.readdirSync('/data')];
    };
    expect(await new Machine().run(program, injecting('EIO', 'rename'))).toEqual([
      ["EIO: i/o error, rename '/data/a' -> '/data/b'", true],
      ['a'],
    ]);
  });

  test('is ignored where the real call cannot have it', async () => {
    const mkdir = () => errorOf(() => fs.mkdirSync('/data'));
    expect(await new Machine().run(mkdir, injecting('ENOSPC', 'mkdir'))).toEqual([
      "EEXIST: file already exists, mkdir '/data'",
      false,
    ]);
    const rmdir = () => errorOf(() => fs.rmdirSync('/data'));
    expect(await new Machine().run(rmdir, injecting('ENOSPC', 'rmdir'))).toBeUndefined();
  });

  test('ENOSPC can leave any part of a write but the whole', async () => {
    const texts = new Set<string>();
    for (let seed = 0; seed < 40; seed++) {
      const machine = new Machine({ seed });
      const write = () => errorOf(() => fs.writeFileSync('/data/a', 'abc'));
      const error = await machine.run(write, injecting('ENOSPC', 'write'));
      expect(error).toEqual(['ENOSPC: no space left on device, write', true]);
      texts.add(await machine.run(textOf('/data/a')));
    }
    expect([...texts].sort()).toEqual(['', 'a', 'ab']);
  });
});

describe('a full disk', () => {
  const capacityBytes = 64 * 1024;
  const noSpace = (call: string) => [expect.stringMatching(`^ENOSPC: .*, ${call}`), false];

  test('fails writes until the space of a removed file is freed by closing it', async () => {
    const results = await new Machine({ capacityBytes }).run(() => {
      const fd = fs.openSync('/data/a', 'w');
      const write = () =>
        errorOf(() => fs.writeFileSync('/data/b', Buffer.alloc(capacityBytes / 2)));
      const written = fs.writeSync(fd, Buffer.alloc(capacityBytes));
      const { bavail } = fs.statfsSync('/data');
      fs.unlinkSync('/data/a');
      return [written, bavail, write(), fs.closeSync(fd), write()];
    });
    expect(results).toEqual([capacityBytes - 2 * 4096, 0, noSpace('write'), undefined, undefined]);
  });

  test('ends a loop that makes empty files', async () => {
    const fill = (): never => {
      for (let name = 0; ; name++) fs.writeFileSync(`/data/${name}`, '');
    };
    expect(await new Machine({ capacityBytes }).run(() => errorOf(fill))).toEqual(noSpace('open'));
  });
});
