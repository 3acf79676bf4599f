// The contract of `node:fs`. Every case runs on the real file system and on a simulated disk, and both must
// give the same results, errors, events and files.

import fs from 'node:fs';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { describe, test } from 'vitest';
import { expectSameAsReal, type Form, outcomeOf, settled } from './comparison.ts';

const { COPYFILE_EXCL, O_CREAT, O_DIRECTORY, O_NOFOLLOW, O_RDWR, X_OK } = fs.constants;
const recursive = { recursive: true };
const aborted = { signal: AbortSignal.abort() };

function populate(directory: string): void {
  fs.mkdirSync(`${directory}/full/inner`, recursive);
  fs.mkdirSync(`${directory}/empty`);
  fs.writeFileSync(`${directory}/file`, 'hello world');
  fs.writeFileSync(`${directory}/full/inner/leaf`, 'leaf', { mode: 0o700 });
  const links = { link: 'file', dangling: 'missing', loop: 'loop', door: 'empty' };
  for (const [name, target] of Object.entries(links))
    fs.symlinkSync(target, `${directory}/${name}`);
}

/** The arguments of one call after the other. A string that begins with `/` is inside the directory. */
type Cases = Readonly<Record<string, readonly (readonly unknown[])[]>>;

const each = (...paths: string[]) => paths.map((path) => [path]);
const pairs = (...both: string[]) => both.map((paths) => paths.split(' '));

const onPaths: Cases = {
  readFile: [
    ...each('/file', '/link', '/missing', '/dangling', '/loop', '/file/x', '/file/', '', '/a\0b'),
    ...each('/full/inner/../../file', '/missing/../file', `/${'x'.repeat(256)}`),
    ['/file', 'hex'],
    ['/file', 'klingon'],
    ['/new', { flag: 'a+', encoding: 'utf8' }],
    [{}],
  ],
  writeFile: [
    ...pairs('/new text', '/link short', '/dangling through', '/empty x', '/missing2/x x', '/b/ x'),
    ['/file', 'x', { flag: 'wx' }],
    ['/file', 'X', { flag: 'r+' }],
    ['/file', 'x', { flag: 'r' }],
    ['/file', 'x', { flag: 'z' }],
    ['/hex', '6869', 'hex'],
    ['/private', new Uint16Array([1, 2]), { mode: 0o600, flush: true }],
    ['/nothing', ''],
    ['/number', 5],
  ],
  appendFile: [...pairs('/file !', '/new a', '/new b', '/empty x'), ['/file', 'x', { flag: 'ax' }]],
  truncate: [['/file', 5], ['/file', 5000], ['/link'], ['/missing'], ['/empty'], ['/file', 'x']],
  stat: [...each('/file', '/link', '/door', '/dangling', '/file/'), ['/file', { bigint: true }]],
  lstat: each('/link', '/door', '/door/', '/dangling', '/missing', '/loop/x'),
  access: [...each('/file', '/dangling'), ['/file', X_OK], ['/full/inner/leaf', X_OK]],
  readlink: [...each('/link', '/file', '/missing'), ['/dangling', 'buffer']],
  realpath: each(
    '/link',
    '/door/.',
    '/full/inner/..',
    '/door/missing/x',
    '/dangling',
    '/loop',
    '/file/x',
  ),
  readdir: [
    ...each('/', '/door', '/file', '/missing'),
    ['/full', 'buffer'],
    ['/full', recursive],
    ['/', { withFileTypes: true }],
    ['/full', { withFileTypes: true, recursive: true }],
  ],
  mkdir: [
    ...each('/new', '/new', '/slash/', '/dangling', '/missing/x', '/file/x'),
    ['/private', 0o700],
    ...['/a/b/c', '/a/b/d', '/a/b', '/door', '/file', '/file/x'].map((path) => [path, recursive]),
  ],
  rmdir: [
    ...each('/door', '/empty/.', '/empty', '/full', '/file', '/missing'),
    ['/full', recursive],
  ],
  unlink: each('/file/', '/link', '/file', '/file', '/dangling', '/empty'),
  rm: [['/door'], ['/empty'], ['/full', recursive], ['/missing', { force: true }], ['/file']],
  rename: pairs(
    ...['/file /file', '/missing /x', '/file /missing/x', '/file /empty', '/empty /file'],
    ...['/empty /full', '/full /full/inner/x', '/full/inner /full', '/file /x/', '/empty/. /x'],
    ...['/link /dangling', '/file /full/inner/leaf', '/full /empty', '/empty/ /moved/'],
  ),
  link: pairs('/file /twin', '/file /twin', '/missing /x', '/empty /x', '/link /other'),
  symlink: pairs('file /new', '/file /absolute', 'x /file', 'x /missing/x', ' /blank'),
  copyFile: [
    ...pairs('/file /new', '/full/inner/leaf /new', '/file /link', '/missing /x', '/file /empty'),
    ['/file', '/new', COPYFILE_EXCL],
  ],
  cp: [
    ...pairs('/file /a/b/new', '/full /copy', '/file /file', '/link /other'),
    ['/full', '/copy', recursive],
    ['/full', '/copy', recursive],
    ['/full', '/file', recursive],
    ['/full', '/full/inner/x', recursive],
    ['/full', '/some', { recursive: true, filter: (path: string) => !path.endsWith('leaf') }],
    ['/full/inner/leaf', '/file', { force: false }],
    ['/full/inner/leaf', '/file', { force: false, errorOnExist: true }],
    ['/link', '/verbatim', { verbatimSymlinks: true }],
  ],
  chmod: [
    ['/link', 0o600],
    ['/full/inner/leaf', '755'],
    ['/missing', 0o600],
    ['/file', 'rwx'],
  ],
  chown: ['/file', '/dangling'].map((path) => [path, -1, -1]),
  lchown: ['/dangling', '/missing'].map((path) => [path, -1, -1]),
  utimes: [...['/file', '/dangling'].map((path) => [path, 1, 2]), ['/file', 'now', 'now']],
  lutimes: ['/dangling', '/missing'].map((path) => [path, 1, 2]),
  open: [
    ['/missing', 'r+'],
    ['/dangling', 'wx'],
    ['/empty', O_RDWR],
    ['/empty', O_CREAT],
    ['/link', O_NOFOLLOW],
    ['/file', O_DIRECTORY],
  ],
};

/** Each call gets a new descriptor of `file`. */
const onDescriptors = (): Cases => ({
  read: [
    [Buffer.alloc(8), 2, 4, null],
    [Buffer.alloc(8), 0, 8, 6],
    [Buffer.alloc(4), 0, 4, 100],
    [Buffer.alloc(4), { position: 1, length: 2 }],
    [Buffer.alloc(4), 2, 4, 0],
  ],
  readv: [[[Buffer.alloc(4), Buffer.alloc(20)]], [[Buffer.alloc(2)], 3]],
  write: [
    ['text'],
    ['6869', 3, 'hex'],
    [Buffer.from('abcdef')],
    [Buffer.from('abcdef'), 1, 2, 5000],
    [Buffer.from('abcdef'), { offset: 4, position: 1 }],
    [Buffer.from('abc'), 1, 5],
    [5],
  ],
  writev: [[[Buffer.from('a'), Buffer.from('b')]], [[Buffer.from('c')], 4], ['text']],
  writeFile: [['over']],
  appendFile: [['more']],
  ftruncate: [[3], [10], []],
  fstat: [[]],
  fchmod: [[0o640]],
  futimes: [[1, 2]],
  fsync: [[]],
  fdatasync: [[]],
});

describe.each<Form>(['sync', 'callback', 'promise'])('in the %s form', (form) => {
  test.each(Object.entries(onPaths))('%s', (name, calls) =>
    expectSameAsReal(async (directory) => {
      populate(directory);
      const inside = (given: unknown) => (String(given)[0] === '/' ? directory + given : given);
      const outcomes: unknown[] = [];
      for (const given of calls) outcomes.push(await outcomeOf(form, name, given.map(inside)));
      return outcomes;
    }),
  );

  test.each(['r', 'r+', 'a'])('a file that is open with %s', (flags) =>
    expectSameAsReal(async (directory) => {
      const outcomes: unknown[] = [];
      fs.writeFileSync(`${directory}/file`, 'hello world');
      for (const [name, calls] of Object.entries(onDescriptors()))
        for (const given of calls) {
          const handle = await fs.promises.open(`${directory}/file`, flags);
          const method = async () =>
            Reflect.get(handle, name.replace(/^f/, '')).apply(handle, given);
          const outcome =
            form === 'promise' ? settled(method()) : outcomeOf(form, name, [handle.fd, ...given]);
          outcomes.push([name, await outcome, await settled(handle.read(Buffer.alloc(3), 0, 3))]);
          await handle.close();
        }
      return outcomes;
    }),
  );
});

/** The names of the events of a stream, until it has closed. */
async function eventsOf(stream: NodeJS.EventEmitter): Promise<readonly unknown[]> {
  const events: unknown[] = [];
  for (const name of ['open', 'ready', 'data', 'end', 'drain', 'finish', 'error'])
    stream.on(name, (value: unknown) => events.push(name === 'open' ? name : [name, value]));
  await new Promise<void>((resolve) => stream.on('close', resolve));
  return events;
}

const scenarios: Readonly<Record<string, (directory: string) => unknown>> = {
  'a read stream': (d) => eventsOf(fs.createReadStream(`${d}/file`, { highWaterMark: 4 })),
  'a read stream of a range': (d) =>
    eventsOf(fs.createReadStream(`${d}/file`, { start: 2, end: 6 })),
  'a read stream of a missing file': (d) => eventsOf(fs.createReadStream(`${d}/missing`)),
  'a read stream of a directory': (d) => eventsOf(fs.createReadStream(`${d}/empty`)),
  'a write stream that fails to open': (d) => eventsOf(fs.createWriteStream(`${d}/empty`).end('x')),
  'a write stream with backpressure': (d) => {
    const stream = fs.createWriteStream(`${d}/file`, { flags: 'a', highWaterMark: 2, flush: true });
    for (const chunk of ['one', 'two', 'three']) stream.write(chunk);
    return eventsOf(stream.once('drain', () => stream.end('!')));
  },
  'a pipeline of many pages': (d) => {
    fs.writeFileSync(`${d}/large`, 'abcdefg'.repeat(20_000));
    return pipeline(fs.createReadStream(`${d}/large`), fs.createWriteStream(`${d}/copy`));
  },
  'the streams of a handle, which close it': async (d) => {
    const writer = await fs.promises.open(`${d}/new`, 'w');
    const written = await eventsOf(writer.createWriteStream().end('one\ntwo'));
    const first = await fs.promises.open(`${d}/new`);
    const second = await fs.promises.open(`${d}/new`);
    const lines: string[] = [];
    for await (const line of first.readLines()) lines.push(line);
    const read = await eventsOf(fs.createReadStream('', { fd: second }));
    return [written, lines, read, writer.fd, second.fd];
  },
  'a handle that is closed while a write is under way': async (d) => {
    const handle = await fs.promises.open(`${d}/new`, 'w');
    const [written] = await Promise.all([handle.write('x'), handle.close()]);
    return [written, handle.fd, await settled(handle.stat()), await handle.close()];
  },
  'a handle in place of a path': async (d) => {
    const handle = await fs.promises.open(`${d}/file`, 'r+');
    await fs.promises.writeFile(handle, 'HELLO');
    return fs.promises.readFile(handle, 'utf8').finally(handle.close);
  },
  'a closed descriptor': async (d) => {
    const fd = fs.openSync(`${d}/file`, 'r');
    fs.closeSync(fd);
    return [await outcomeOf('sync', 'close', [fd]), await outcomeOf('sync', 'fstat', [fd])];
  },
  'a file that is removed while it is open': (d) => {
    const fd = fs.openSync(`${d}/file`, 'r+');
    fs.unlinkSync(`${d}/file`);
    fs.writeSync(fd, 'J', 0);
    return [fs.fstatSync(fd), fs.readFileSync(fd), fs.closeSync(fd)];
  },
  'a directory that is opened to sync it': async (d) => {
    const fd = fs.openSync(d, 'r');
    const read = await outcomeOf('sync', 'read', [fd, Buffer.alloc(1)]);
    return [fs.fsyncSync(fd), read, fs.closeSync(fd)];
  },
  'iterables and streams as data': async (d) => {
    await fs.promises.writeFile(`${d}/new`, ['a', Buffer.from('b')]);
    await fs.promises.appendFile(`${d}/new`, Readable.from(['c', 'd']) as never);
    return text(fs.createReadStream(`${d}/new`));
  },
  'an aborted signal': async (d) => [
    await outcomeOf('promise', 'readFile', [`${d}/file`, aborted]),
    await outcomeOf('callback', 'readFile', [`${d}/file`, aborted]),
    await outcomeOf('callback', 'writeFile', [`${d}/file`, 'x', aborted]),
  ],
  'a missing callback': (d) =>
    settled(Promise.resolve([`${d}/file`]).then((given) => Reflect.apply(fs.unlink, fs, given))),
  'URLs and buffers as paths': (d) =>
    [pathToFileURL(`${d}/file`), Buffer.from(`${d}/link`)].map((path) => fs.readFileSync(path)),
  exists: async (d) => [
    ...[`${d}/link`, `${d}/dangling`, `${d}/a\0`].map(fs.existsSync),
    await promisify(fs.exists)(`${d}/file`),
    fs.statSync(`${d}/missing`, { throwIfNoEntry: false }),
  ],
  'the native realpath': (d) => fs.realpathSync.native(`${d}/link`),
  'times that are set': (d) => {
    fs.utimesSync(`${d}/link`, 1.5, new Date(2250));
    const { atime, mtimeMs } = fs.statSync(`${d}/file`);
    return [+atime, mtimeMs, fs.statSync(`${d}/file`, { bigint: true }).mtimeNs];
  },
  mkdtemp: (d) => {
    const path = fs.mkdtempSync(`${d}/tmp-`);
    return [/\/tmp-\w{6}$/.test(path), fs.statSync(path), fs.rmdirSync(path)];
  },
  opendir: async (d) => {
    const dir = await fs.promises.opendir(d);
    const names = [] as string[];
    for await (const { name } of dir) names.push(name);
    const other = fs.opendirSync(`${d}/full`);
    const entries = [other.readSync(), await promisify(other.read).call(other), other.closeSync()];
    const missing = await fs.promises.opendir(`${d}/missing`).catch(({ code }) => code);
    return [names.sort(), await settled(dir.close()), entries, missing];
  },
  'a callback comes after the promises of its caller, and its ticks before its promises': (d) =>
    new Promise((resolve) => {
      const order: string[] = [];
      fs.stat(d, () => {
        void Promise.resolve().then(() => resolve([...order, 'promise']));
        process.nextTick(() => order.push('tick'));
      });
      void Promise.resolve().then(() => order.push('caller'));
    }),
};

test.each(Object.entries(scenarios))('%s', (_, scenario) =>
  expectSameAsReal((directory) => {
    populate(directory);
    return scenario(directory);
  }),
);

describe('rare uses', () => {
  test('a name that is not UTF-8 keeps its bytes', () =>
    expectSameAsReal(async (directory) => {
      const path = Buffer.concat([Buffer.from(`${directory}/é`), Buffer.of(0xff, 0xd8)]);
      // APFS accepts only UTF-8.
      if (process.platform === 'darwin') return null;
      fs.writeFileSync(path, 'text');
      const names = [fs.readdirSync(directory, 'buffer'), fs.readdirSync(directory)];
      fs.unlinkSync(path);
      return names;
    }));

  test('a recursive list of names enters a linked directory', () =>
    expectSameAsReal((directory) => {
      populate(directory);
      fs.symlinkSync('../full', `${directory}/empty/door`);
      return fs.readdirSync(`${directory}/empty`, recursive).sort();
    }));

  test('a signal that aborts while a file is opened ends the write', () =>
    expectSameAsReal(async (directory) => {
      const controller = new AbortController();
      const { signal } = controller;
      const written = settled(
        fs.promises.writeFile(`${directory}/a`, Readable.from([]), { signal }),
      );
      controller.abort();
      return written;
    }));

  test('a directory refuses synchronous calls during an asynchronous one', () =>
    expectSameAsReal(async (directory) => {
      const dir = fs.opendirSync(directory);
      const first = dir.read();
      const second = await settled((async () => dir.readSync())());
      return [await first, second, dir.closeSync()];
    }));

  test('wrong arguments have the messages of Node.js', () =>
    expectSameAsReal((directory) => {
      const fd = fs.openSync(`${directory}/a`, 'w+');
      const calls = [
        () => fs.renameSync('a', 1 as never),
        () => fs.mkdirSync(`${directory}/b`, { recursive: 'yes' as never }),
        () => fs.readSync(fd, Buffer.alloc(1), 0, 2, 0),
        () => fs.readSync(fd, Buffer.alloc(1), 0, 1, 0.5),
        () => fs.readSync(fd, Buffer.alloc(0), 0, 1, 0),
        () => fs.cpSync('a', 'b', { force: 1 as never }),
      ];
      const errors = calls.map(async (call) => call());
      fs.closeSync(fd);
      return Promise.all(errors.map((error) => error.catch(String)));
    }));
});
