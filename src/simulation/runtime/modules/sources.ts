// Finds, reads and compiles the modules of a user's program, once for all its starts. TypeScript becomes
// JavaScript with the same line numbers.

import { existsSync, readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { extname } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { runInThisContext } from 'node:vm';
import { resolve as importMetaResolve, moduleResolve } from 'import-meta-resolve';
import type { AnyFunction } from '../../guest/replacement.ts';
import { CompilerProblem } from '../typescript/compiler.ts';
import {
  type ImportStyle,
  importStyleOf,
  isTypeScript,
  locateAlias,
  locateTyped,
} from '../typescript/projects.ts';
import {
  decoratorLineAt,
  loadCompiled,
  tracedJavaScript,
  withoutTypes,
} from '../typescript/typescript.ts';
import { hideFromCoverage } from './code-coverage.ts';
import {
  importName,
  type ModuleHooks,
  type RewrittenModule,
  rewriteCommonJs,
  rewriteModule,
} from './module-syntax.ts';
import { isDeclaredModule, nodeModule, realProcess } from './node-module.ts';
import { outcomeOf, remembered } from './remembered.ts';

export type Source = EsSource | CommonJsSource;

/** What a module has that fails only if it is used. */
interface Limits {
  /** The names of the namespaces of TypeScript that it has lost together with its types. */
  readonly namespaces: readonly string[];
  /** True if it seems to pass `import()` to `eval` or `Function`, as TypeORM does for ES modules. */
  readonly evaluatesImport: boolean;
}

interface CommonJsSource extends Limits {
  readonly format: 'commonjs';
  readonly run: AnyFunction;
}

export interface EsSource extends Limits, Omit<RewrittenModule, 'head' | 'body'> {
  readonly format: 'module';
  readonly path: string;
  readonly url: string;
  /**
   * True for a TypeScript file whose package is not `"type": "module"`. Compilers turn such a file into
   * CommonJS, so it may use `require` as well as `import`.
   */
  readonly seesCommonJs: boolean;
  readonly importStyle: ImportStyle;
  /** Takes the values of `commonJsNames`, and returns the function of the module. */
  enclose(
    ...commonJs: unknown[]
  ): (hooks: ModuleHooks, context: object) => Generator | AsyncGenerator;
}

const commonJsNames = 'exports, require, module, __filename, __dirname';
const conditions = new Set(['node', 'import', 'module-sync', 'node-addons']);

/** Returns a path, or a name that begins with `node:`. */
export const locate = remembered((name: string, parent: string, how: 'import' | 'require') => {
  if (isBuiltin(name)) return name.replace(/^(node:)?/, 'node:');
  try {
    return locateTyped(name, parent) ?? locateAsNode(name, parent, how);
  } catch (error) {
    // JavaScript files get the aliases too, but only for names that Node.js does not find.
    const alias = locateAlias(name, parent);
    if (alias === undefined) throw error;
    return alias;
  }
});

function locateAsNode(name: string, parent: string, how: 'import' | 'require'): string {
  if (how === 'require') return resolveWithWarnings(name, parent);
  const url = moduleResolve(name, pathToFileURL(parent), conditions);
  return url.protocol === 'node:' ? url.href : fileURLToPath(url);
}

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

/** `module` if the extension or package.json says so. Otherwise the syntax decides, as in Node.js. */
export type Format = 'module' | 'detect';

export const formatOf = remembered(
  (path: string): Format => (isDeclaredModule(path) ? 'module' : 'detect'),
);

/** Compiled modules, by path and then by text, because a `require` hook can change the text. */
const compiled: Record<Format, Map<string, Map<string, () => Source>>> = {
  module: new Map(),
  detect: new Map(),
};

export function sourceOf(path: string, text = textOf(path), format = formatOf(path)): Source {
  const versions = compiled[format].get(path) ?? new Map();
  compiled[format].set(path, versions);
  if (!versions.has(text)) versions.set(text, outcomeOf(compileFile, path, text, format));
  return versions.get(text)();
}

function compileFile(path: string, saved: string, format: Format): Source {
  const extension = extname(path);
  const isTyped = isTypeScript(path);
  const output = isTyped && isOnDisk(path, saved) ? loadCompiled(saved, path) : null;
  const isModule = output?.isModule !== false && format === 'module';
  const declared = isTyped && !output ? saved.matchAll(/^(?:export )?namespace (\w+)/gm) : [];
  const namespaces = [...declared].map(([, name = '']) => name);
  const evaluatesImport = /\b(?:Function|eval)\([^)]{0,200}\bimport\(/.test(saved);
  const limits = { namespaces, evaluatesImport };
  let text = saved;
  try {
    text = output?.text ?? javaScriptOf(saved, path);
    const commonJs = isModule ? null : commonJsFunction(text, path, extension === '.cjs');
    if (commonJs !== null) return { format: 'commonjs', run: commonJs, ...limits };
    return { ...esSource(text, path, isTyped && !isModule), ...limits };
  } catch (error) {
    const line = decoratorLineAt(error, text);
    if (line === null) throw located(error, path);
    throw new CompilerProblem(
      `the decorator in line ${line} of ${path}`,
      'compile the program, for example with tsc, and simulate the result',
    );
  }
}

/** The compiler reads the real disk, so it cannot see a text that a program has written or changed. */
function isOnDisk(path: string, text: string): boolean {
  return existsSync(path) && textOf(path) === text;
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

function esSource(text: string, path: string, seesCommonJs: boolean): Omit<EsSource, keyof Limits> {
  const { head, body, ...syntax } = rewriteModule(text);
  const url = pathToFileURL(path).href;
  const outer = `function (${seesCommonJs ? commonJsNames : ''}) { return ${head}`;
  const enclose = compile(outer, `${body}\n}`, path, url) as EsSource['enclose'];
  const importStyle = seesCommonJs ? importStyleOf(path) : 'node';
  return { ...syntax, format: 'module', path, url, seesCommonJs, importStyle, enclose };
}

/** Jest runs dsys in a context of its own, whose globals only `eval` can reach. */
const isMainContext = runInThisContext('globalThis') === globalThis;
const { eval: evalInOwnContext } = globalThis;

/** Compiles a function from its head and body. `filename` is the name that stack traces show. */
export function compile(head: string, body: string, path: string, filename: string): AnyFunction {
  const code = `(${head}${body}\n})`;
  if (isMainContext)
    return runInThisContext(hideFromCoverage(code, path), {
      filename,
      columnOffset: -head.length - 1,
    });
  return evalInOwnContext(`${code}\n//# sourceURL=${pathToFileURL(path)}`);
}

/** Adds the path to a syntax error, because the parser only gives the line. */
function located(error: unknown, path: string): unknown {
  if (!(error instanceof SyntaxError && 'loc' in error)) return error;
  return new SyntaxError(`${path}: ${error.message}`);
}

export function javaScriptOf(source: string, path: string): string {
  return (isTypeScript(path) ? withoutTypes(source, path) : source).replace(/^#!/, '//');
}

/** Returns the JavaScript of a real file, with the lines that its stack traces have. */
export function tracedTextOf(path: string): string {
  const text = textOf(path);
  return (isTypeScript(path) ? tracedJavaScript(text, path) : text).replace(/^#!/, '//');
}
