// The real module system of Node.js, and its rule for the format of a file.

import { dirname, extname, join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { readJsonObjectIfAny } from '../../../foundation/atomic-files.ts';

interface CompilingModule {
  _compile(text: string, path: string, format: 'commonjs'): unknown;
}

/** The members that the types of Node.js lack. Most are those that `require` itself uses. */
export interface NodeModule {
  readonly globalPaths: readonly string[];
  readonly _extensions: Record<string, (module: CompilingModule, path: string) => void>;
  _pathCache: object;
  _findPath(...given: unknown[]): unknown;
  _nodeModulePaths(directory: string): string[];
  _resolveFilename(name: string, parent: object, isMain: boolean, options?: object): string;
  _resolveLookupPaths(name: string, parent: object): unknown;
}

export const realProcess: NodeJS.Process = runInThisContext('process');
/** The real `node:module`. Under Jest, a plain import would give a copy with Jest's own resolver. */
export const nodeModule: typeof import('node:module') & NodeModule = Object(
  realProcess.getBuiltinModule('node:module'),
);

/** True if the extension of a file, or else its package.json, says that it is an ES module. */
export function isDeclaredModule(path: string): boolean {
  const extension = extname(path);
  if (extension.startsWith('.m')) return true;
  return !extension.startsWith('.c') && packageType(dirname(path)) === 'module';
}

function packageType(directory: string): unknown {
  const found = readJsonObjectIfAny(join(directory, 'package.json'));
  if (found !== null || directory === dirname(directory)) return found?.type;
  return packageType(dirname(directory));
}
