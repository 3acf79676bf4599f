// `node:module` of a script, in the ways that packages use it, and the modules that cannot be loaded.

import { expect, test } from 'vitest';
import { expectSameAsNode, type Files, run, save } from '../scripts.ts';

const programs: Readonly<Record<string, Files>> = {
  'an alias through _resolveFilename': {
    'main.js': `const Module = module.constructor, resolve = Module._resolveFilename;
      Module._resolveFilename = (name, ...rest) => resolve(name.replace('@', __dirname + '/'), ...rest);
      console.log(require('@prices'), require.resolve('@prices'), Module === require('node:module'));`,
    'prices.js': 'exports.tea = 3;',
  },
  'JSON that differs from JavaScript, and a fresh copy at each load': {
    'main.js': `for (const name of ['./plain', './plain', './proto', './broken']) {
        try {
          const data = require(name);
          console.log(data, Object.keys(data), data.inherited);
          data.list?.[0].push('changed');
          delete require.cache[require.resolve(name)];
        } catch (error) {
          console.log(error.name);
        }
      }`,
    'plain.json': '{ "b": -0, "2": 1e999, "list": [[1]], "b": "\u2028" }',
    'proto.json': '{ "__pr\\u006fto__": { "inherited": true } }',
    'broken.json': '{ list: [1,] }',
  },
  'more folders through paths, _nodeModulePaths and NODE_PATH': {
    'main.js': `const Module = require('module'), usual = Module._nodeModulePaths;
      module.paths.push(__dirname + '/a');
      Module._nodeModulePaths = (from) => [...usual(from), __dirname + '/b'];
      process.env.NODE_PATH = __dirname + '/c';
      Module._initPaths();
      console.log(require('first'), require.resolve('./second', { paths: [__dirname + '/b'] }));`,
    'a/first.js': `module.exports = require('second');`,
    'b/second.js': `module.exports = require('third');`,
    'c/third.js': 'module.exports = 3;',
  },
  'extensions, and a hook that changes the text': {
    'main.js': `require.extensions['.sql'] = (module, path) => {
        module.exports = require('node:fs').readFileSync(path, 'utf8');
      };
      const load = require.extensions['.js'];
      require.extensions['.js'] = (module, path) => {
        const compile = module._compile;
        module._compile = (text) => compile.call(module, text.replace('ANSWER', 42), path);
        load(module, path);
      };
      console.log(require('./query'), require('./answer'));`,
    'query.sql': 'select 1',
    'answer.js': 'module.exports = ANSWER;',
  },
  'instrumentation through prototype.require and _load': {
    'main.js': `const Module = require('module'), { _load } = Module, load = Module.prototype.require;
      Module.prototype.require = function (name) {
        console.log(name, Module._resolveFilename(name, this));
        return load.call(this, name);
      };
      Module._load = (name, ...rest) => (name === 'absent' ? 'mocked' : _load(name, ...rest));
      require('./child');
      console.log(load.call(module, 'absent'), module.children.length, process.mainModule === module);`,
    'child.js': `require('http'); require('node:path');`,
  },
  'a module from a string': {
    'main.js': `const made = new (require('module'))('made', module);
      made._compile('exports.name = __filename;', __dirname + '/made.js');
      console.log(made.exports, made instanceof module.constructor);`,
  },
  'modules that the program writes': {
    'main.js': `const fs = require('node:fs');
      process.chdir(__dirname);
      fs.mkdirSync('node_modules/tea', { recursive: true });
      fs.writeFileSync('node_modules/tea/package.json', '{ "main": "lib" }');
      fs.writeFileSync('node_modules/tea/lib.js', 'module.exports = require("../../prices");');
      fs.writeFileSync('plugin.mjs', 'export { default } from "tea";');
      console.log(require('./prices'));
      fs.writeFileSync('prices.json', '4');
      delete require.cache[require.resolve('./prices')];
      import('./plugin.mjs').then((plugin) => console.log(plugin.default));`,
    'prices.json': '3',
  },
  'the warnings about a cycle and an invalid main field': {
    'main.js': `process.on('warning', (warning) => console.log(warning.code ?? warning.message));
      require('./a'); require('./b');
      console.log(Object.getPrototypeOf(require('./a')) === Object.prototype);`,
    'a.js': `require('./a').late; exports.late = 1;`,
    'b/package.json': '{ "main": "absent.js" }',
    'b/index.js': '',
  },
  'wrong names': {
    'main.js': `for (const name of ['', 1, 'node:absent', './broken.json'])
        try { require(name); } catch (error) { console.log(error.code ?? error.message.split(':')[0]); }`,
    'broken.json': '{',
  },
};

test.each(Object.entries(programs))('as in Node.js: %s', (_, files) => expectSameAsNode(files));

const tsconfig = `{ // Comments and final commas are allowed.
  "compilerOptions": { "paths": { "@/*": ["./src/*"], }, }, }`;
const aliased = {
  'tsconfig.json': '\uFEFF{ "extends": ["@acme/tsconfig", "./base"] }',
  'node_modules/@acme/tsconfig/tsconfig.json': '{ "compilerOptions": { "baseUrl": "../../.." } }',
  'base.json': tsconfig,
  'src/lib.ts': 'console.log(1 as number);',
};

test.each<[RegExp, Files]>([
  [/^the decorator in line 2 of .*main\.ts/, { 'main.ts': 'export {};\n@sealed class A {}' }],
  [/^the decorator/, { 'main.ts': 'class A { constructor(@Inject() b: string) {} }' }],
  [/^the decorator/, { 'main.js': `import('./a.mts').catch(() => {});`, 'a.mts': '@a class A {}' }],
  [/^the decorator/, { 'main.ts': '@a class A {}', 'tsconfig.json': '{}' }],
  [
    /^the import of @\/lib with a tsconfig that cannot/,
    { 'main.ts': `import '@/lib';`, 'tsconfig.json': '{ "extends": "./absent" }' },
  ],
  [/^import\(\) inside eval/, { 'main.js': `Function('return import("node:os")')();` }],
  [/^the namespace A/, { 'main.ts': 'namespace A { export const b = 1; }\nconsole.log(A.b);' }],
  [/^module\.register /, { 'main.js': `require('node:module').register('./hooks.mjs');` }],
  [/^the import of a data: URL/, { 'main.mjs': `import 'data:text/javascript,1';` }],
])('%s is refused, with a remedy', async (message, files) => {
  await expect(run(save(files))).rejects.toMatchObject({
    code: 'not-simulated',
    message: expect.stringMatching(message),
    hint: expect.stringMatching(/compile|^fix |^import /),
  });
});

test.each<Files>([
  { 'main.ts': `import '@/lib';` },
  { 'main.ts': `require('@/lib.js');` },
  { 'main.ts': `import 'src/lib';` },
  { 'main.mjs': `import '@/lib';` },
])('paths and baseUrl find the module in %j', async (main) => {
  expect(await run(save({ ...main, ...aliased }))).toMatchObject({ status: 0, stdout: '1\n' });
});

test('a module that no alias finds is an error of the program', async () => {
  const main = save({ 'main.ts': `import '@/absent';`, ...aliased });
  expect(await run(main)).toMatchObject({ status: 1 });
});

test('a namespace of types does no harm', async () => {
  const main = save({ 'main.ts': 'namespace A { export type B = 1; }\nconst b: A.B = 1;' });
  expect(await run(main)).toMatchObject({ status: 0 });
});

test('the exports of a package that the program has written are refused', async () => {
  const main = save({
    'main.js': `require('node:fs').writeFileSync('/data/package.json', '{ "exports": {} }');
      require('/data');`,
  });
  await expect(run(main)).rejects.toMatchObject({ code: 'not-simulated' });
});

test('_compile runs a text without a file as CommonJS, also in a package of ES modules', () =>
  expectSameAsNode({
    'main.cjs': `const made = new module.constructor();
      made._compile('exports.port = 80;', __dirname + '/config.js');
      console.log(made.exports);`,
    'package.json': '{ "type": "module" }',
  }));
