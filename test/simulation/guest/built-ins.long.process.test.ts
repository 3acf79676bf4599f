// The table of built-in modules and globals, against the running version of Node.js.

import { execFileSync } from 'node:child_process';
import { isBuiltin } from 'node:module';
import { expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../../src/foundation/package.ts';
import {
  globals,
  listedNames,
  mixedModules,
  namesIn,
  wholeModules,
} from '../../../src/simulation/guest/built-ins.ts';
import { simulate } from '../../../src/simulation/programs/simulate.ts';
import { run, save } from '../runtime/scripts.ts';

interface Surface {
  readonly globals: readonly string[];
  /** The functions and classes of each module. */
  readonly modules: Readonly<Record<string, readonly string[]>>;
}

/** In a process of its own, because the test runner adds globals. */
function readSurface(): Surface {
  const main = save({
    'main.js': `const { builtinModules } = require('node:module');
      const globals = Object.getOwnPropertyNames(globalThis);
      const names = builtinModules.map((name) => name.replace('node:', ''));
      const functionsOf = (exports) => Object.getOwnPropertyNames(exports)
        .filter((name) => typeof exports[name] === 'function');
      const modules = names.map((name) => [name, functionsOf(require('node:' + name))]);
      console.log(JSON.stringify({ globals, modules: Object.fromEntries(modules) }));`,
  });
  return JSON.parse(execFileSync(process.execPath, ['--no-warnings', main], { encoding: 'utf8' }));
}

test('every module, member and global of this Node.js is in built-ins.ts', () => {
  const surface = readSurface();
  const unlisted = surface.globals.filter((name) => !listedNames(globals).includes(name));
  for (const [module, functions] of Object.entries(surface.modules)) {
    const members = mixedModules[module];
    if (members === undefined) {
      if (!listedNames(wholeModules).includes(module)) unlisted.push(`node:${module}`);
    } else if (!Object.values(members.refused ?? {}).some((list) => namesIn(list).includes('*')))
      for (const name of functions)
        if (!listedNames(members).includes(name)) unlisted.push(`${module}.${name}`);
  }
  expect(unlisted).toEqual([]);
});

test('no property or prototype of a built-in leads around a replacement', () => {
  const script = `${packageRoot()}/test/simulation/guest/bypasses.mjs`;
  expect(execFileSync(process.execPath, ['--no-warnings', script], { encoding: 'utf8' })).toBe('');
});

test('a function that was taken before dsys was imported starts no process', () => {
  const main = save({
    'main.mjs': `const { execFile, execFileSync } = process.getBuiltinModule('child_process');
      const { simulate } = await import('${packageRoot()}/dist/src/simulation/programs/simulate.js');
      let thrown;
      for (const start of [execFile, execFileSync])
        await simulate(() => {
          try { start('./missing'); } catch (error) { thrown = error; }
        }).catch(() => console.log(thrown?.details?.call));`,
  });
  expect(execFileSync(process.execPath, [main], { encoding: 'utf8' })).toBe(
    'child_process.ChildProcess.prototype.spawn\nchild_process.spawn\n',
  );
});

test('what a script patches in global objects ends with it', async () => {
  const main = save({
    'main.js': `const patched = [[Math, 'random'], [crypto, 'randomUUID'], [Date.prototype, 'toJSON']];
      for (const [owner, name] of patched) {
        if (owner.isPatched || owner[name].name === 'wrapper') console.log(name);
        const inner = owner[name];
        owner[name] = function wrapper() { return inner.call(this); };
        owner.isPatched = true;
      }`,
  });
  await run(main);
  expect(await run(main)).toMatchObject({ status: 0, stdout: '' });
});

test('a refusal names the addon that the program had to do without', async () => {
  const main = save({
    'main.js': `try { require('fast/a.node'); } catch { require('child_process').spawn(); }`,
    'node_modules/fast/a.node': '',
  });
  await expect(run(main)).rejects.toMatchObject({
    hint: expect.stringContaining("addons: ['fast']"),
  });
});

test('a script can import every module, and look for every global', async () => {
  const modules = [...listedNames(wholeModules), ...Object.keys(mixedModules)]
    .map((name) => `node:${name}`)
    .filter((name) => isBuiltin(name) && !/repl/.test(name));
  const main = save({
    'main.mjs': `${modules.map((name) => `import '${name}';`).join('\n')}
      for (const name of ${JSON.stringify(listedNames(globals))}) typeof globalThis[name];`,
  });
  expect(await run(main)).toMatchObject({ status: 0 });
});

const uses: readonly (readonly [call: string, code: string, isAvailable?: boolean])[] = [
  ['child_process.execFile', `load('util').promisify(load('child_process').execFile)()`],
  ['BroadcastChannel.prototype.postMessage', `new BroadcastChannel('a').unref().postMessage(1)`],
  ['cluster.fork', `load('cluster').fork()`],
  ['crypto.setFips', `load('crypto').setFips(false)`],
  ['inspector.open', `load('inspector').open()`],
  ['os.setPriority of another process', `load('os').setPriority(2 ** 30, 0)`],
  ['v8.setFlagsFromString with --harmony', `load('v8').setFlagsFromString('--no-opt --harmony')`],
  [
    "the inspector's NodeTracing.start",
    `new (load('inspector').Session)().post('NodeTracing.start')`,
  ],
  ['process.setuid', 'process.setuid(process.getuid())'],
  ['process.report.writeReport', 'process.report.writeReport()'],
  ['new tty.WriteStream', `new (load('tty').WriteStream)(1)`],
  ['v8.writeHeapSnapshot', `load('v8').writeHeapSnapshot()`],
  ['new wasi.WASI', `new (load('wasi').WASI)({ version: 'preview1' })`],
  ['sessionStorage', `sessionStorage.setItem('a', 'b')`, 'sessionStorage' in globalThis],
];

test.each(uses.filter(([, , isAvailable = true]) => isAvailable))(
  '%s is refused in a file and in a function',
  async (call, code) => {
    const text = `const load = (name) => process.getBuiltinModule('node:' + name);
      try { ${code}; } catch {}`;
    const refusal = { code: 'not-simulated', details: { call } };
    await expect(run(save({ 'main.js': text }))).rejects.toMatchObject(refusal);
    await expect(simulate(() => new Function(text)())).rejects.toMatchObject(refusal);
  },
);

test.each(['bun', 'deno'])('%s is refused as the host', async (name) => {
  Reflect.set(process.versions, name, '1.0.0');
  onTestFinished(() => void Reflect.deleteProperty(process.versions, name));
  await expect(simulate(() => undefined)).rejects.toMatchObject({
    code: 'not-simulated',
    message: expect.stringContaining('only on Node.js'),
  });
});

test('what a script measures of its machine is the same in every run', async () => {
  const main = save({
    'main.js': `const [os, v8, vm] = ['os', 'v8', 'vm'].map((name) => require(name));
      console.log(process.memoryUsage(), os.freemem(), os.loadavg(), os.cpus(), v8.getHeapStatistics());
      console.log(vm.runInNewContext('[Date.now(), +new Date(), Math.random()]').join());`,
  });
  const { stdout } = await run(main);
  expect(stdout).toContain('\n0,0,0.');
  expect((await run(main)).stdout).toBe(stdout);
});
