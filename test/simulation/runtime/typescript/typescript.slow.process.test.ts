// Projects that need their own TypeScript compiler, in the simulator and with `dsys/register`.

import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../../src/foundation/package.ts';
import { framesIn, locationIn } from '../../../../src/simulation/guest/source-locations.ts';
import { callSiteOf } from '../../../../src/simulation/programs/execution/excuses/call-sites.ts';
import { type Files, run, save } from '../scripts.ts';

function saveProject(files: Files, options: object = {}): string {
  const compilerOptions = {
    module: 'commonjs',
    target: 'es2021',
    experimentalDecorators: true,
    emitDecoratorMetadata: true,
    paths: { '@/*': ['./src/*'] },
    ...options,
  };
  const main = save({
    ...files,
    'tsconfig.json': JSON.stringify({ compilerOptions, include: ['src'] }),
  });
  const packages = join(main.replace(/(\/src)?\/[^/]+$/, ''), 'node_modules');
  mkdirSync(packages);
  symlinkSync(join(packageRoot(), 'node_modules/typescript'), join(packages, 'typescript'));
  symlinkSync(packageRoot(), join(packages, 'dsys'));
  return main;
}

const entities = {
  'src/types.ts': `export type Name = string;
    export enum Size { Small = 'small' }
    export const enum Limit { Most = 7 }
    export class Shelf {}`,
  'src/index.ts': `export * from './item';`,
  'src/item.ts': `import { Limit, Name, Shelf, Size } from '@/types';
    export const seen: unknown[] = [Limit.Most];
    Object(Reflect).metadata = (_: string, type: Function) => () => void seen.push(type.name);
    const Column = (..._: unknown[]) => {};
    export class Item {
      @Column name: Name;
      @Column size: Size;
      @Column shelf: Shelf;
    }`,
};
const printEntities = `import { Item, seen } from '@/index';
  console.log(seen.join(), Object.keys(new Item()).length);`;

test.each([
  ['CommonJS', 'src/main.ts', {}, 0],
  ['ES modules that define fields', 'src/main.ts', { module: 'esnext', target: 'es2022' }, 3],
  ['a file that the tsconfig does not include', 'main.ts', {}, 0],
])('metadata has the types of other files: %s', async (_, name, options, fields) => {
  const main = saveProject({ [name]: printEntities, ...entities }, options);
  const before = readdirSync(dirname(main));
  expect(await run(main)).toMatchObject({ status: 0, stdout: `7,String,String,Shelf ${fields}\n` });
  expect(readdirSync(dirname(main))).toEqual(before);
});

test.each([
  ['main.mjs', 'commonjs'],
  ['main.ts', 'commonjs'],
  ['main.ts', 'module'],
])('with dsys/register, %s in a %s package imports the same', (name, type) => {
  const files = { [name]: printEntities, ...entities, 'package.json': JSON.stringify({ type }) };
  const main = saveProject(files, { module: type === 'module' ? 'esnext' : type });
  const options = { cwd: dirname(main), encoding: 'utf8' } as const;
  const result = spawnSync(process.execPath, ['--import', 'dsys/register', main], options);
  expect(result).toMatchObject({ stderr: '', stdout: '7,String,String,Shelf 0\n' });
});

test('dsys/register leaves no temporary directory behind after Ctrl-C', async () => {
  const main = saveProject({ 'main.mjs': `process.kill(process.pid, 'SIGINT');` });
  const TMPDIR = join(dirname(main), 'tmp');
  mkdirSync(TMPDIR);
  const options = { cwd: dirname(main), env: { ...process.env, TMPDIR } };
  const { signal } = spawnSync(process.execPath, ['--import', 'dsys/register', main], options);
  expect(signal).toBe('SIGINT');
  await expect.poll(() => readdirSync(TMPDIR), { timeout: 30_000 }).toEqual([]);
});

test('stack traces and call sites are those of the source', async () => {
  const main = saveProject({
    'src/main.ts': `const Use = (make: () => Error) => (..._: unknown[]) => print(make());
      function print(error: unknown) { console.log(Object(error).stack.split('\\n')[1]); }
      interface Unused {
        text: string;
      }
      @Use(() => new Error())
      class Shop {
        text = \`two
          lines\`;
        constructor(readonly size: number) {}
        sell(): void {
          try { JSON.parse(this.text); } catch {
            throw new Error();
          }
        }
      }
      try { new Shop(1).sell(); } catch (error) { print(error); }`,
  });
  const [inDecorator = '', inMethod = ''] = (await run(main)).stdout.split('\n');
  expect(locationIn(inDecorator)).toBe(`${main}:6:18`);
  expect(inMethod).toContain(`${main}:13:19`);
  expect(framesIn(inMethod).map(callSiteOf)).toMatchObject([{ isInHandler: true, isThrown: true }]);
});

test('a file with a standard decorator works with files that only lose their types', async () => {
  const files = {
    'src/main.ts': `import Shop from './shop'; console.log(new Shop().price());`,
    'src/shop.ts': `const twice = (method: () => number, _: unknown) => () => 2 * method();
      export default class Shop { @twice price() { return 2; } }`,
  };
  const options = { experimentalDecorators: false, emitDecoratorMetadata: false, target: 'esnext' };
  expect(await run(saveProject(files, options))).toMatchObject({ status: 0, stdout: '4\n' });
});

test('a project without decorators follows its tsconfig too', async () => {
  const files = {
    'src/main.ts': `import { Limit, Price, Shop } from './all';
      import compiled from './compiled.js';
      import * as callable from './callable.js';
      console.log(new Shop().size, Price.tea, Limit.Most, compiled, callable());`,
    'src/all.ts': `export { Limit, Name, Price } from './price'; export * from './shop';`,
    'src/price.ts': `export namespace Price { export const tea = 2; }
      export type Name = string;
      export const enum Limit { Most = 3 }`,
    'src/shop.ts': 'class Base { size = 1; } export class Shop extends Base { size: number; }',
    'src/compiled.js': 'exports.__esModule = true; exports.default = 4;',
    'src/callable.js': 'module.exports = () => 5;',
  };
  const options = { experimentalDecorators: false, emitDecoratorMetadata: false };
  expect(await run(saveProject(files, options))).toMatchObject({ stdout: '1 2 3 4 5\n' });
});

test('a file with a syntax error is refused with the words of the compiler', async () => {
  await expect(run(saveProject({ 'src/main.ts': 'console.log(1 2);' }))).rejects.toMatchObject({
    code: 'not-simulated',
    hint: expect.stringContaining("',' expected"),
  });
});

test('a folder beside the project gets the options of the tsconfig that includes it', async () => {
  const compilerOptions = { target: 'es2021', paths: { '@/*': ['../common/*'] } };
  const main = save({
    'server/main.ts': `import { User } from '@/index'; console.log(Object.keys(new User()));`,
    'server/tsconfig.json': JSON.stringify({ compilerOptions, include: ['.', '../common'] }),
    'common/index.ts': `export * from '@/user';`,
    'common/user.ts': 'export class User { name!: string; }',
  });
  symlinkSync(join(packageRoot(), 'node_modules'), join(dirname(main), 'node_modules'));
  expect(await run(main)).toMatchObject({ status: 0, stdout: '[]\n' });
});

test.each([
  { jsx: 'react', jsxFactory: 'String', experimentalDecorators: false },
  { jsx: 'react-jsx', jsxImportSource: '@', experimentalDecorators: false },
  { jsx: 'preserve', jsxImportSource: '@' },
])('"imports" of package.json finds a source with JSX: $jsx', async (options) => {
  const files = {
    'src/main.ts': `import { mail } from '#src/mail'; console.log(mail);`,
    'src/mail.tsx': 'export const mail: unknown = <p />;',
    'src/jsx-runtime.ts': 'export const jsx = String;',
    'package.json': JSON.stringify({ imports: { '#src/*': './src/*.js' } }),
  };
  expect(await run(saveProject(files, options))).toMatchObject({ status: 0, stdout: 'p\n' });
});

test('a framework finds a source by the path or the URL of its compiled file', async () => {
  const main = saveProject({
    'main.mjs': `import { createRequire } from 'node:module';
      const url = new URL('src/config.js', import.meta.url);
      const missing = await import(new URL('src/other.js', import.meta.url)).catch(() => 'missing');
      console.log((await import(url)).port, createRequire(url)(url.pathname).port, missing);`,
    'src/config.ts': 'export const port: number = 80;',
  });
  const expected = { stdout: '80 80 missing\n' };
  expect(await run(main)).toMatchObject(expected);
  const options = { cwd: dirname(main), encoding: 'utf8' } as const;
  const result = spawnSync(process.execPath, ['--import', 'dsys/register', main], options);
  expect(result).toMatchObject(expected);
});

test.each([
  ['4.9.5', ['bundler']],
  ['4.5.5', ['bundler', 'es2022']],
  ['4.0.8', ['bundler', 'es2022', 'react-jsx']],
])('TypeScript %s gets none of the later values %s', async (version, values) => {
  const compilerOptions = { target: 'esnext', useDefineForClassFields: false };
  const main = save({
    'main.ts': 'class Shop {}',
    'tsconfig.json': JSON.stringify({ compilerOptions }),
    'node_modules/typescript/package.json': JSON.stringify({ version, bin: { tsc: 'tsc.js' } }),
    'node_modules/typescript/tsc.js': `console.log(process.argv.join(' '))`,
  });
  const { hint } = await run(main).catch((error) => error);
  expect(hint).toContain('--moduleResolution node ');
  for (const value of values) expect(hint).not.toContain(value);
});

test('a file may mix import with the exports of CommonJS', async () => {
  const main = save({
    'main.ts': `import { a } from './a'; console.log(a, require('./b'));`,
    'a.ts': `import path from 'node:path';\nexports.a = path.sep;`,
    'b.ts': `import { sep } from 'node:path';\nexport = [sep];`,
  });
  expect(await run(main)).toMatchObject({ status: 0, stdout: "/ [ '/' ]\n" });
});
