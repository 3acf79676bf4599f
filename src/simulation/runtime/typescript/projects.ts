// Finds the tsconfig that applies to a file, and the files that TypeScript's imports stand for.

import { realpathSync, statSync } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import {
  createFilesMatcher,
  createPathsMatcher,
  parseTsconfig,
  type TsConfigJson,
  type TsConfigResult,
} from 'get-tsconfig';
import { remembered } from '../modules/remembered.ts';

export interface Project {
  /** The path of the tsconfig. */
  readonly path: string;
  readonly options: TsConfigJson.CompilerOptions;
  readonly references: readonly string[];
  /** Why the tsconfig cannot be read, in which case it has no options. */
  readonly problem: string | null;
  includes(file: string): boolean;
  /** Returns the paths that `paths` and `baseUrl` give for a name, in order and without extensions. */
  targetsOf(name: string): readonly string[];
}

export function isTypeScript(path: string): boolean {
  return /\.[cm]?ts$/.test(path);
}

/** Returns the nearest project, or the one of its `references` that includes the file. */
export const projectOf = remembered((file: string): Project | undefined => {
  const path = file.includes('/node_modules/') ? undefined : nearestConfig(dirname(file));
  if (path === undefined) return undefined;
  const nearest = readProject(path);
  const candidates = [nearest, ...nearest.references.map((each) => readProject(each))];
  return candidates.find((each) => each.includes(file)) ?? nearest;
});

/**
 * How the imports of a file see a CommonJS module. With `node`, the default import is `module.exports`. With
 * `interop`, it is `exports.default` of a compiled module. `legacy` also makes `import * as` callable.
 */
export type ImportStyle = 'node' | 'interop' | 'legacy';

/** Returns the import style of a TypeScript file in a package that is not `"type": "module"`. */
export function importStyleOf(file: string): ImportStyle {
  const { module = '', esModuleInterop } = projectOf(file)?.options ?? {};
  if (!/^(commonjs|node)/i.test(module)) return 'node';
  return esModuleInterop ? 'interop' : 'legacy';
}

/** Resolves an import as TypeScript does. Returns undefined if the rules of Node.js apply. */
export function locateTyped(name: string, parent: string): string | undefined {
  if (!isTypeScript(parent)) return undefined;
  return name.startsWith('.')
    ? typedFile(resolve(dirname(parent), name))
    : locateAlias(name, parent);
}

/** Resolves a name through `paths` and `baseUrl`. Targets that only lead to types are skipped. */
export function locateAlias(name: string, parent: string): string | undefined {
  if (isAbsolute(name) || /^(\.|file:)/.test(name)) return undefined;
  return projectOf(parent)
    ?.targetsOf(name)
    .map(typedFile)
    .find((file) => file !== undefined && !/\/node_modules\/|\.d\.[cm]?ts$/.test(file));
}

/** Finds the file for a TypeScript import, which may name the compiled file or omit the extension. */
function typedFile(path: string): string | undefined {
  const indexes = ['index.ts', 'index.js'].map((name) => join(path, name));
  const files = [path, path.replace(/js$/, 'ts'), `${path}.ts`, `${path}.js`, ...indexes];
  const found = files.find(isFile);
  return found && realpathSync(found);
}

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

function nearestConfig(directory: string): string | undefined {
  const found = ['tsconfig.json', 'jsconfig.json']
    .map((name) => join(directory, name))
    .find(isFile);
  return (
    found ?? (directory === dirname(directory) ? undefined : nearestConfig(dirname(directory)))
  );
}

/** Does not throw, because a program that needs nothing from a broken tsconfig can still run. */
const readProject = remembered((path: string): Project => {
  try {
    return describeProject({ path, config: parseTsconfig(path) });
  } catch (error) {
    return { ...describeProject({ path, config: {} }), problem: String(Object(error).message) };
  }
});

function describeProject(tsconfig: TsConfigResult): Project {
  const { path, config } = tsconfig;
  const matchFile = createFilesMatcher(tsconfig, true);
  const references = (config.references ?? [])
    .map((each) => resolve(dirname(path), each.path))
    .map((each) => (isFile(each) ? each : join(each, 'tsconfig.json')));
  return {
    path,
    options: config.compilerOptions ?? {},
    references,
    problem: null,
    includes: (file) => matchFile(file) !== undefined,
    targetsOf: createPathsMatcher(tsconfig) ?? (() => []),
  };
}
