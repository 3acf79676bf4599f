// The build, in a copy of the source. Each test continues with the files that the previous one has left.

import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';
import { packageRoot } from '../../src/foundation/package.ts';
import { Lab } from './lab.ts';

const cwd = mkdtempSync(join(tmpdir(), 'dsys (Übung) '));
const path = (file: string) => join(cwd, file);
const folders = ['.build', 'bin', 'commands', 'src', 'templates', 'test/mutants/bugs'];
for (const part of [...folders, 'package.json', 'tsconfig.json', 'LICENSE'])
  cpSync(join(packageRoot(), part), path(part), { recursive: true });
symlinkSync(join(packageRoot(), 'node_modules'), path('node_modules'));
const lab = (await Lab.open()).of(path('bin/dsys.js'));

afterAll(async () => {
  await lab.close();
  rmSync(cwd, { recursive: true });
});

const build = (...words: string[]) =>
  execa(process.execPath, ['.build/build.ts', ...words], {
    cwd,
    all: true,
    reject: false,
  });
const builtAt = (file: string) => statSync(path(`dist/${file}`)).mtimeMs;

/** Replaces the file, as editors do. Returns the place of the change, such as `commands/put.ts:12`. */
function edit(file: string, before: string, after: string): string {
  const text = readFileSync(path(file), 'utf8');
  expect(text).toContain(before);
  writeFileSync(path('edited'), text.replace(before, after));
  renameSync(path('edited'), path(file));
  return `${file}:${text.slice(0, text.indexOf(before)).split('\n').length}`;
}

it('refuses an older Node.js before it looks for the bundle', async () => {
  const older = 'Object.defineProperty(process.versions, "node", { value: "24.9.0" })';
  const words = ['--import', `data:text/javascript,${older}`, path('bin/dsys.js'), 'status'];
  expect(await execa(process.execPath, words, { reject: false })).toMatchObject({
    exitCode: 70,
    stderr: expect.stringContaining('needs Node.js 26 or newer; this is 24.9.0'),
  });
});

it('says that a clone is not built', async () => {
  const stderr = `✖ dsys is not built\n  → run npm ci in ${cwd}\n`;
  for (const command of ['get', 'up'])
    expect(await lab.run([command])).toMatchObject({ code: 70, stderr });
});

it('builds the bugs and the page at their first use, and nothing twice', async () => {
  expect(await build()).toMatchObject({ exitCode: 0, all: '' });
  expect(['dist/bugs.json', 'dist/viewer.html'].map(path).filter(existsSync)).toEqual([]);
  const before = builtAt('dsys.cjs');
  const up = await lab.up('--nodes', '1', '--bug', 'stale-read');
  expect(up).toMatchObject({ code: 0, stdout: expect.stringContaining('BUG') });
  await lab.succeed(['ui', '--html', path('page.html')]);
  expect(readFileSync(path('page.html'), 'utf8')).toContain('<div id="app">');
  await lab.succeed(['down']);
  expect(builtAt('dsys.cjs')).toBe(before);
});

it('warns on a terminal while the source is newer than the build', async () => {
  const output = async (command: string) => (await lab.startOnTerminal([command])).stdout;
  expect(await output('ls')).not.toContain('warning');
  appendFileSync(path('src/ui/viewer/page/styles/keys.css'), '\n');
  expect(await output('ls')).toContain('keys.css has changed');
  appendFileSync(path('src/database/node/loop.ts'), '\n');
  expect(await output('ls')).toContain('warning: src/database/node/loop.ts has changed');
  appendFileSync(path('commands/put.ts'), '\n');
  expect(await output('--version')).toContain('warning: commands/put.ts has changed');
  expect((await lab.run(['--version'])).stderr).toBe('');
});

it('builds only what is outdated or missing, and drops the bugs of the earlier node', async () => {
  const before = builtAt('packages/yaml.cjs');
  rmSync(path('dist/monitoring.cjs'));
  await build();
  expect(builtAt('packages/yaml.cjs')).toBe(before);
  expect((await lab.startOnTerminal(['ls'])).stdout).not.toContain('warning');
  expect(['dist/monitoring.cjs', 'dist/bugs.json'].map(path).map(existsSync)).toEqual([
    true,
    false,
  ]);
});

it.each([-1, 1])('builds once if a changed file has a time %d day from now', async (days) => {
  const file = path('src/database/node/loop.ts');
  const time = new Date(Date.now() + days * 86_400_000);
  appendFileSync(file, `globalThis.version = 'copy ${days}';`);
  utimesSync(file, time, time);
  await build();
  expect(readFileSync(path('dist/node.cjs'), 'utf8').includes(`copy ${days}`)).toBe(true);
  const before = builtAt('node.cjs');
  await build();
  expect(builtAt('node.cjs')).toBe(before);
});

it('fails if a source file was deleted, also at first use', async () => {
  // These bugs do not fit the next node, which is written before the build fails.
  await build('bugs.json');
  appendFileSync(path('src/database/node/loop.ts'), 'globalThis.version = 2;');
  renameSync(path('commands/put.ts'), path('put.ts'));
  onTestFinished(() => renameSync(path('put.ts'), path('commands/put.ts')));
  expect(await build()).toMatchObject({ exitCode: 1, all: expect.stringContaining('put.ts') });
  const up = await lab.up('--name', 'unbuilt', '--bug', 'stale-read');
  expect(up.stderr).toMatch(/cannot build dist\/bugs.json: .*put\.ts/);
  expect(existsSync(join(lab.home, 'unbuilt'))).toBe(false);
});

it('counts bundled packages and the mutants for --bug as inputs', async () => {
  await build('bugs.json');
  expect(readFileSync(path('dist/parts/packages.json'), 'utf8')).toContain('node_modules/yaml/');
  expect(existsSync(path('dist/bugs.json'))).toBe(true);
  appendFileSync(path('test/mutants/bugs/read-without-confirmation.json'), '\n');
  await build();
  expect(existsSync(path('dist/bugs.json'))).toBe(false);
});

it('keeps the commands of a build without records if the next build fails', async () => {
  rmSync(path('dist/parts'), { recursive: true });
  renameSync(path('commands/put.ts'), path('put.ts'));
  onTestFinished(() => renameSync(path('put.ts'), path('commands/put.ts')));
  expect(await build()).toMatchObject({ exitCode: 1 });
  expect(await lab.run(['ls'])).toMatchObject({ code: 0 });
});

it('rebuilds after each change, also after an error, until the build itself changes', async () => {
  const dev = build('--watch');
  onTestFinished(() => void dev.kill());
  let output = '';
  dev.all.on('data', (text) => {
    output += text;
  });
  const printed = async (text: RegExp) => {
    await vi.waitUntil(() => text.test(output), 200_000);
    output = '';
  };
  await printed(/ready/);
  edit('commands/put.ts', "'write a value'", "'store a value");
  await printed(/Unterminated string/);
  edit('commands/put.ts', "'store a value", "'store a value'");
  await printed(/built manifest.*ready/s);
  expect((await lab.run(['put', '--help'])).stdout).toMatch(/store a value/i);
  appendFileSync(path('bin/frequent.json'), '\n');
  expect((await dev).all).toContain('start npm run dev again');
});

it('names the line of the source when a command, a node or the gateway crashes', async () => {
  const crashAt = (file: string, text: string, crash = "JSON.parse('');") =>
    `${edit(file, text, `${crash} ${text}`)}:`;
  const main = 'commands/entry/main.ts';
  const caught = crashAt(main, 'const { version } =');
  const uncaught = crashAt(main, 'const manifest =', "setImmediate(() => JSON.parse(''));");
  const node = crashAt('src/database/node/main.ts', 'await loop.start();');
  const gateway = crashAt('src/redis/main.ts', 'jumps.aheadMs =');
  await build();
  expect((await lab.shell('DSYS_DEBUG=1 dsys --version')).stderr).toContain(`(${caught}`);
  expect((await lab.run(['-h'])).stderr).toContain(`(${uncaught}`);
  await lab.succeed(['rm', 'lab', '--yes']);
  expect((await lab.up('--nodes', '1')).stderr).toContain(`(${node}`);
  await expect(execa(process.execPath, [path('dist/lib/redis/main.js')])).rejects.toThrow(
    `at ${gateway}`,
  );
});
