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

export type Source = EsSource | CommonJsSource;

interface CommonJsSource {
  readonly format: 'commonjs';
  readonly run: AnyFunction;
  /** The names of the namespaces of TypeScript that it declares. */
  readonly namespaces: readonly string[];
}

/** A module that cannot be compiled because it has a decorator on this line. */
interface DecoratedSource {
  readonly format: 'decorated';
  readonly line: number;
}

export interface EsSource extends Omit<RewrittenModule, 'head' | 'body'> {
  readonly format: 'module';
  readonly path: string;
  readonly url: string;
  readonly namespaces: readonly string[];
  /**
   * True for a TypeScript file whose package is not `"type": "module"`. Compilers turn such a file into
   * CommonJS, so it may use `require` as well as `import`.
   */
  readonly seesCommonJs: boolean;
  /** Takes the values of `commonJsNames`, and returns the function of the module. */
  enclose(
    ...commonJs: unknown[]
  ): (hooks: ModuleHooks, context: object) => Generator | AsyncGenerator;
}

/** The members that `require` itself uses. */
export interface NodeModule {
  readonly globalPaths: readonly string[];
  _pathCache: object;
  _findPath(...given: unknown[]): unknown;
  _nodeModulePaths(directory: string): string[];
  _resolveFilename(name: string, parent: object, isMain: boolean, options?: object): string;
  _resolveLookupPaths(name: string, parent: object): unknown;
}

const realProcess: NodeJS.Process = runInThisContext('process');
/** The real `node:module`. Under Jest, a plain import would give a copy with Jest's own resolver. */
export const nodeModule: typeof import('node:module') & NodeModule = Object(
  realProcess.getBuiltinModule('node:module'),
);

const commonJsNames = 'exports, require, module, __filename, __dirname';
const conditions = new Set(['node', 'import', 'module-sync', 'node-addons']);

/** Returns a path, or a name that begins with `node:`. */
export const locate = remembered((name: string, parent: string, how: 'import' | 'require') => {
  if (isBuiltin(name)) return name.replace(/^(node:)?/, 'node:');
  const typed =
    isTypeScript(parent) && name.startsWith('.') && typedFile(resolve(dirname(parent), name));
  if (typed) return realpathSync(typed);
  if (how === 'require') return resolveWithWarnings(name, parent);
  const url = moduleResolve(name, pathToFileURL(parent), conditions);
  return url.protocol === 'node:' ? url.href : fileURLToPath(url);
});

/** What Node.js has warned of while `locate` looked for a name, such as an invalid `main` field. */
const warnings = new Map<string, Parameters<typeof process.emitWarning>>();

export function warningOf(name: string, parent: string) {
  return warnings.size === 0 ? undefined : warnings.get(`${name}\0${parent}`);
}

/**
 * Resolves a module name, and stores any warning of Node.js in `warnings` so that it does not reach the test
 * runner. The path cache is bypassed, because Node.js warns only when a name is not cached.
 */
function resolveWithWarnings(name: string, parent: string): string {
  const { emitWarning } = realProcess;
  const { _pathCache } = nodeModule;
  realProcess.emitWarning = (...given: unknown[]) =>
    void warnings.set(`${name}\0${parent}`, given as never);
  nodeModule._pathCache = Object.create(null);
  try {
    return nodeModule.createRequire(parent).resolve(name);
  } finally {
    realProcess.emitWarning = emitWarning;
    nodeModule._pathCache = _pathCache;
  }
}

/** Implements `import.meta.resolve`, with a cache. */
export const resolveUrl = remembered(importMetaResolve);

/**
 * Like `locate`, for a `require` with custom search directories. `search` is the JSON text of `{ paths,
 * options }`, because the cache accepts only strings.
 */
export const locateFrom = remembered((name: string, filename: string, search: string): string => {
  const { paths, options } = JSON.parse(search);
  return nodeModule._resolveFilename(name, { id: filename, filename, paths }, false, options);
});

/** The folders in which `require` looks for packages. */
export const searchPathsOf = remembered((directory: string): readonly string[] =>
  nodeModule._nodeModulePaths(directory),
);

export const textOf = remembered((path: string) =>
  readFileSync(path, 'utf8').replace(/^\uFEFF/, ''),
);

/** Compiled modules, by path and then by text, because a `require` hook can change the text. */
const compiled = new Map<string, Map<string, () => Source | DecoratedSource>>();

export function sourceOf(path: string, text = textOf(path)): Source | DecoratedSource {
  const versions = compiled.get(path) ?? new Map();
  compiled.set(path, versions);
  if (!versions.has(text)) versions.set(text, outcomeOf(compileFile, path, text));
  return versions.get(text)();
}

/**
 * Compiles a module. As in Node.js, its format follows from the extension, then package.json, then the
 * syntax.
 */
function compileFile(path: string, saved: string): Source | DecoratedSource {
  const extension = extname(path);
  const isTyped = isTypeScript(path);
  const isModule =
    extension.startsWith('.m') ||
    (!extension.startsWith('.c') && packageType(dirname(path)) === 'module');
  const declared = isTyped ? saved.matchAll(/^(?:export )?namespace (\w+)/gm) : [];
  const namespaces = [...declared].map(([, name = '']) => name);
  let text = saved;
  try {
    text = javaScriptOf(saved, path);
    const commonJs = isModule ? null : commonJsFunction(text, path, extension === '.cjs');
    if (commonJs !== null) return { format: 'commonjs', run: commonJs, namespaces };
    return { ...esSource(text, path, isTyped && !isModule), namespaces };
  } catch (error) {
    const { line, column } = Object(Object(error).loc);
    // Look for a decorator at the error. Allow for an offset of one, because parsers count columns
    // differently.
    const rest = text.split('\n')[line - 1]?.slice(Math.max(0, column - 1));
    if (/^.?@[\w$(]/.test(rest ?? '')) return { format: 'decorated', line };
    throw located(error, path);
  }
}

/** Compiles the text as CommonJS. Returns null if that fails and it may be an ES module. */
function commonJsFunction(text: string, path: string, isCertain: boolean): AnyFunction | null {
  const head = `function (${commonJsNames}, ${importName}) {`;
  try {
    return compile(head, rewriteCommonJs(text), path, path);
  } catch (error) {
    if (isCertain) throw error;
    return null;
  }
}

function esSource(text: string, path: string, seesCommonJs: boolean): Omit<EsSource, 'namespaces'> {
  const { head, body, ...syntax } = rewriteModule(text);
  const url = pathToFileURL(path).href;
  const outer = `function (${seesCommonJs ? commonJsNames : ''}) { return ${head}`;
  const enclose = compile(outer, `${body}\n}`, path, url) as EsSource['enclose'];
  return { ...syntax, format: 'module', path, url, seesCommonJs, enclose };
}

/** Jest runs dsys in a context of its own, whose globals only `eval` can reach. */
const isMainContext = runInThisContext('globalThis') === globalThis;
const { eval: evalInOwnContext } = globalThis;

/** Compiles a function from its head and body. `filename` is the name that stack traces show. */
function compile(head: string, body: string, path: string, filename: string): AnyFunction {
  const code = `(${head}${body}\n})`;
  if (isMainContext) return runInThisContext(code, { filename, columnOffset: -head.length - 1 });
  return evalInOwnContext(`${code}\n//# sourceURL=${pathToFileURL(path)}`);
}

/** Adds the path to a syntax error, because the parser only gives the line. */
function located(error: unknown, path: string): unknown {
  if (!(error instanceof SyntaxError && 'loc' in error)) return error;
  return new SyntaxError(`${path}: ${error.message}`);
}

/** Memoizes `find`. Errors are cached too, because packages look for optional modules at every start. */
export function remembered<Given extends string[], Result>(find: (...given: Given) => Result) {
  const known = new Map<string, () => Result>();
  return (...given: Given): Result => {
    const key = given.join('\0');
    const outcome = known.get(key) ?? outcomeOf(find, ...given);
    known.set(key, outcome);
    return outcome();
  };
}

/** Calls `find` once, and returns a function that returns its result or throws its error. */
function outcomeOf<Given extends string[], Result>(
  find: (...given: Given) => Result,
  ...given: Given
): () => Result {
  try {
    const result = outside(() => find(...given));
    return () => result;
  } catch (error) {
    return () => {
      throw error;
    };
  }
}

export function javaScriptOf(source: string, path: string): string {
  return (isTypeScript(path) ? withoutTypes(source, path) : source).replace(/^#!/, '//');
}

function isTypeScript(path: string): boolean {
  return /\.[cm]?ts$/.test(path);
}

export function isFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() ?? false;
}

/** Finds the file for a TypeScript import, which may name the compiled file or omit the extension. */
export function typedFile(path: string): string | undefined {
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
