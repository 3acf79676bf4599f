// Finds and reads the modules of a user's program, once for all its runs. TypeScript loses its types and
// keeps its line numbers. Needs the flag --experimental-import-meta-resolve.

import { readFileSync, realpathSync, statSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, extname, join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { compileFunction } from 'node:vm';
import { type Transform, transform } from 'sucrase';
import { readJsonObjectIfAny } from '../../foundation/atomic-files.ts';
import { outside } from './guest.ts';

export interface Source {
  readonly format: 'module' | 'commonjs' | 'json';
  readonly text: string;
}

export const commonJsNames = ['exports', 'require', 'module', '__filename', '__dirname'];

/** Returns a path, or a name that begins with `node:`. */
export const locate = remembered((name: string, parent: string, how: 'import' | 'require') => {
  if (isBuiltin(name)) return name.replace(/^(node:)?/, 'node:');
  const typed =
    isTypeScript(parent) && name.startsWith('.') && typedFile(resolve(dirname(parent), name));
  if (typed) return realpathSync(typed);
  if (how === 'require') return createRequire(parent).resolve(name);
  const url = import.meta.resolve(name, pathToFileURL(parent).href);
  if (isBuiltin(url)) return url;
  if (isFile(fileURLToPath(url))) return fileURLToPath(url);
  const error = new Error(`cannot find the module ${name}, which ${parent} imports`);
  throw Object.assign(error, { code: 'ERR_MODULE_NOT_FOUND' });
});

export const sourceOf = remembered((path: string): Source => {
  const saved = readFileSync(path, 'utf8').replace(/^\uFEFF/, '');
  const text = isTypeScript(path) ? transformed(saved, path, 'typescript') : saved;
  return { format: formatOf(path, text), text };
});

/** `require` cannot wait until an ES module is linked, so it gets one as CommonJS. */
export const commonJsOf = remembered((path: string): string => {
  const { format, text } = sourceOf(path);
  return format === 'module' ? transformed(text, path, 'imports') : text;
});

/** V8 does not say where an ES module is malformed. This throws an error that does. */
export function expectWellFormed(path: string): void {
  transformed(sourceOf(path).text, path, 'imports');
}

function remembered<Given extends string[], Result>(find: (...given: Given) => Result) {
  const known = new Map<string, Result>();
  return (...given: Given): Result => {
    const key = given.join('\0');
    const result = known.get(key) ?? outside(() => find(...given));
    known.set(key, result);
    return result;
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

function transformed(text: string, filePath: string, how: Transform): string {
  const options = { filePath, disableESTransforms: true, preserveDynamicImport: true };
  return transform(text, { transforms: [how], ...options }).code;
}

/** As Node.js decides it: by the extension, then by package.json, then by the syntax. */
function formatOf(path: string, text: string): Source['format'] {
  const extension = extname(path);
  if (extension === '.json') return 'json';
  if (extension === '.cjs') return 'commonjs';
  if (extension.startsWith('.m')) return 'module';
  if (extension !== '.cts' && packageType(dirname(path)) === 'module') return 'module';
  try {
    compileFunction(text, commonJsNames);
    return 'commonjs';
  } catch {
    return 'module';
  }
}

function packageType(directory: string): unknown {
  const found = readJsonObjectIfAny(join(directory, 'package.json'));
  if (found !== null || directory === dirname(directory)) return found?.type;
  return packageType(dirname(directory));
}
