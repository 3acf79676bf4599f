// Finds, reads and compiles the modules of a user's program, once for all its starts. TypeScript loses its
// types and keeps its line numbers.

import { readFileSync, realpathSync, statSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, extname, join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { runInThisContext } from 'node:vm';
import { resolve as importMetaResolve, moduleResolve } from 'import-meta-resolve';
import { transform } from 'sucrase';
import { readJsonObjectIfAny } from '../../foundation/atomic-files.ts';
import { outside } from './guest.ts';
import {
  importName,
  type ModuleHooks,
  type RewrittenModule,
  rewriteCommonJs,
  rewriteModule,
} from './module-syntax.ts';
import type { AnyFunction } from './replacement.ts';

export type Source =
  | EsSource
  | { readonly format: 'commonjs'; readonly run: AnyFunction }
  | { readonly format: 'json'; readonly text: string };

export interface EsSource extends Omit<RewrittenModule, 'head' | 'body'> {
  readonly format: 'module';
  readonly path: string;
  readonly url: string;
  /** TypeScript outside a package of ES modules is compiled to CommonJS, so it may use `require`. */
  readonly seesCommonJs: boolean;
  /** Takes the values of `commonJsNames`, and returns the function of the module. */
  enclose(
    ...commonJs: unknown[]
  ): (hooks: ModuleHooks, context: object) => Generator | AsyncGenerator;
}

/** Jest replaces this module by one with its own resolver. */
export const nodeModule: typeof import('node:module') =
  runInThisContext('process').getBuiltinModule('node:module');

const commonJsNames = 'exports, require, module, __filename, __dirname';
const conditions = new Set(['node', 'import', 'module-sync', 'node-addons']);

/** Returns a path, or a name that begins with `node:`. */
export const locate = remembered((name: string, parent: string, how: 'import' | 'require') => {
  if (isBuiltin(name)) return name.replace(/^(node:)?/, 'node:');
  const typed =
    isTypeScript(parent) && name.startsWith('.') && typedFile(resolve(dirname(parent), name));
  if (typed) return realpathSync(typed);
  if (how === 'require') return nodeModule.createRequire(parent).resolve(name);
  const url = moduleResolve(name, pathToFileURL(parent), conditions);
  return url.protocol === 'node:' ? url.href : fileURLToPath(url);
});

/** As `import.meta.resolve`. */
export const resolveUrl = remembered(importMetaResolve);

/** The folders in which `require` looks for packages. */
export const searchPathsOf = remembered(
  (path: string): readonly string[] => nodeModule.createRequire(path).resolve.paths('name') ?? [],
);

/** As Node.js decides the format: by the extension, then by package.json, then by the syntax. */
export const sourceOf = remembered((path: string): Source => {
  const saved = readFileSync(path, 'utf8').replace(/^\uFEFF/, '');
  const extension = extname(path);
  if (extension === '.json') return { format: 'json', text: saved };
  const text = (isTypeScript(path) ? withoutTypes(saved, path) : saved).replace(/^#!/, '//');
  const isModule =
    extension.startsWith('.m') ||
    (!extension.startsWith('.c') && packageType(dirname(path)) === 'module');
  if (isModule) return esSource(text, path, false);
  try {
    return commonJsSource(text, path);
  } catch (error) {
    if (extension === '.cjs') throw located(error, path);
    return esSource(text, path, isTypeScript(path));
  }
});

function commonJsSource(text: string, path: string): Source {
  const head = `function (${commonJsNames}, ${importName}) {`;
  return { format: 'commonjs', run: compile(head, rewriteCommonJs(text), path, path) };
}

function esSource(text: string, path: string, seesCommonJs: boolean): EsSource {
  try {
    const { head, body, ...syntax } = rewriteModule(text);
    const url = pathToFileURL(path).href;
    const outer = `function (${seesCommonJs ? commonJsNames : ''}) { return ${head}`;
    const enclose = compile(outer, `${body}\n}`, path, url) as EsSource['enclose'];
    return { ...syntax, format: 'module', path, url, seesCommonJs, enclose };
  } catch (error) {
    throw located(error, path);
  }
}

/** Jest runs dsys in a context of its own, whose globals only `eval` can reach. */
const isMainContext = runInThisContext('globalThis') === globalThis;
const { eval: evalInOwnContext } = globalThis;

/** `filename`: for stack traces. */
function compile(head: string, body: string, path: string, filename: string): AnyFunction {
  const code = `(${head}${body}\n})`;
  if (isMainContext) return runInThisContext(code, { filename, columnOffset: -head.length - 1 });
  return evalInOwnContext(`${code}\n//# sourceURL=${pathToFileURL(path)}`);
}

/** The parser names the line, but not the file. */
function located(error: unknown, path: string): unknown {
  if (!(error instanceof SyntaxError && 'loc' in error)) return error;
  return new SyntaxError(`${path}: ${error.message}`);
}

/** Also remembers errors, because packages look for optional modules at every start. */
function remembered<Given extends string[], Result>(find: (...given: Given) => Result) {
  const known = new Map<string, () => Result>();
  const attempt = (given: Given): (() => Result) => {
    try {
      const result = find(...given);
      return () => result;
    } catch (error) {
      return () => {
        throw error;
      };
    }
  };
  return (...given: Given): Result => {
    const key = given.join('\0');
    const outcome = known.get(key) ?? outside(() => attempt(given));
    known.set(key, outcome);
    return outcome();
  };
}

function isTypeScript(path: string): boolean {
  return /\.[cm]?ts$/.test(path);
}

function isFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() ?? false;
}

/** TypeScript lets a program name the compiled file, or leave the extension out. */
function typedFile(path: string): string | undefined {
  return [path, path.replace(/js$/, 'ts'), `${path}.ts`, `${path}.js`, join(path, 'index.ts')].find(
    isFile,
  );
}

function withoutTypes(text: string, filePath: string): string {
  const options = { filePath, disableESTransforms: true, preserveDynamicImport: true };
  return transform(text, { transforms: ['typescript'], ...options }).code;
}

function packageType(directory: string): unknown {
  const found = readJsonObjectIfAny(join(directory, 'package.json'));
  if (found !== null || directory === dirname(directory)) return found?.type;
  return packageType(dirname(directory));
}
