// Finds the tsconfig that applies to a file, and the files that TypeScript's imports stand for.

import { realpathSync, statSync } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import {
  createFilesMatcher,
  createPathsMatcher,
  parseTsconfig,
  type TsConfigJson,
  type TsConfigResult,
} from 'get-tsconfig';
import { resolve as resolveUrl } from 'import-meta-resolve';
import { ifPossible } from '../../../foundation/if-possible.ts';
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
  return /\.([cm]?ts|tsx)$/.test(path);
}

/** The projects of the files so far. Those of a file's importers are among them. */
const usedProjects = new Set<Project>();

/**
 * Returns the project that includes the file: the nearest, one of its `references`, or one beside the file,
 * as with `"include": ["../common"]`. If none does, returns the nearest.
 */
export const projectOf = remembered((file: string): Project | undefined => {
  if (file.includes('/node_modules/')) return undefined;
  const path = nearestConfig(dirname(file));
  const nearest = path === undefined ? undefined : readProject(path);
  const referenced = nearest?.references.map((each) => readProject(each)) ?? [];
  const beside = [...usedProjects].filter((each) => !file.startsWith(`${dirname(each.path)}/`));
  const project =
    [nearest, ...referenced, ...beside].find((each) => each?.includes(file)) ?? nearest;
  if (project !== undefined) usedProjects.add(project);
  return project;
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

/**
 * Resolves a name through `paths`, `baseUrl` and `imports`. Targets that only lead to types are skipped.
 * A path or URL of compiled code resolves to its source, because frameworks load the user's files that way.
 */
export function locateAlias(name: string, parent: string): string | undefined {
  if (name.startsWith('.')) return undefined;
  if (isAbsolute(name) || name.startsWith('file:')) {
    const source = typedFile(isAbsolute(name) ? name : fileURLToPath(name));
    return source !== undefined && isTypeScript(source) ? source : undefined;
  }
  return [...(projectOf(parent)?.targetsOf(name) ?? []), ...missingImport(name, parent)]
    .map(typedFile)
    .find((file) => file !== undefined && !/\/node_modules\/|\.d\.[cm]?ts$/.test(file));
}

/** Returns the path that `imports` of package.json gives for a name, unless Node.js can load it as it is. */
function missingImport(name: string, parent: string): readonly string[] {
  if (!name.startsWith('#')) return [];
  try {
    const path = fileURLToPath(resolveUrl(name, pathToFileURL(parent).href));
    return isFile(path) ? [] : [path];
  } catch {
    return [];
  }
}

/** Finds the file for a TypeScript import, which may name the compiled file or omit the extension. */
function typedFile(path: string): string | undefined {
  const sources = [path.replace(/js$/, 'ts'), path.replace(/jsx?$/, 'tsx')];
  const completed = [path, join(path, 'index')].flatMap((stem) =>
    ['.ts', '.tsx', '.js'].map((extension) => stem + extension),
  );
  const found = [path, ...sources, ...completed].find(isFile);
  return found && realpathSync(found);
}

function isFile(path: string): boolean {
  return ifPossible(() => statSync(path).isFile()) ?? false;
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
