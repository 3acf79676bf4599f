// What Node.js or a compiler can load, and the simulator cannot. Such a program is not wrong, so it is
// refused instead of failing with a SyntaxError or a missing module.

import { readFileSync } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import type { Guest } from './guest.ts';
import { isFile, remembered, type Source, sourceOf, typedFile } from './sources.ts';
import { moduleText } from './written-modules.ts';

const hints = {
  compile: 'compile the program, for example with tsc, and simulate the result',
  paths: 'compile the program with a tool that resolves them, such as esbuild or tsc-alias',
};

/**
 * Compiles a module, or refuses it if it is not supported. `text` may have been transformed by a `require`
 * hook.
 */
export function usableSource(guest: Guest, path: string, text = moduleText(guest, path)): Source {
  const source = sourceOf(path, text);
  if (source.format === 'decorated')
    throw guest.refuse(`the decorator in line ${source.line} of ${path}`, hints.compile);
  // The types are removed together with all namespaces, which does no harm unless one holds values.
  for (const name of source.namespaces)
    guest.decline(`the namespace ${name} in ${path}`, hints.compile, (error) => {
      const isMissing = error instanceof ReferenceError || error instanceof SyntaxError;
      return isMissing && String(error).split(/\W/).includes(name);
    });
  return source;
}

/** Returns the error for a module that was not found. */
export function explainMissing(
  guest: Guest,
  name: string,
  parent: string,
  error: unknown,
): unknown {
  if (name.startsWith('data:')) return guest.refuse('the import of a data: URL', hints.compile);
  const isBare = !isAbsolute(name) && !/^(\.|file:)/.test(name);
  return isMissingModule(error) && isBare && isAlias(name, dirname(parent))
    ? guest.refuse(`the import of ${name} through the paths of a tsconfig`, hints.paths)
    : error;
}

export function isMissingModule(error: unknown): boolean {
  return String(Object(error).code).endsWith('MODULE_NOT_FOUND');
}

interface PathOptions {
  readonly baseUrl?: string;
  readonly paths?: Readonly<Record<string, readonly string[]>>;
  /** The directory of the file that has set `paths`. */
  readonly directory?: string;
}

/** True if a compiler would find a file for this name. */
const isAlias = remembered((name: string, from: string): boolean => {
  const config = from.includes('/node_modules/') ? undefined : nearestConfig(from);
  if (config === undefined) return false;
  const { baseUrl, paths = {}, directory = '' } = pathOptionsIn(config);
  const mapped = Object.entries(paths).flatMap(([pattern, targets]) => {
    const [start = '', end] = pattern.split('*');
    if (end === undefined) return name === start ? targets : [];
    if (!name.startsWith(start) || !name.endsWith(end)) return [];
    const middle = name.slice(start.length, name.length - end.length);
    return targets.map((target) => target.replace('*', () => middle));
  });
  return [...mapped, ...(baseUrl === undefined ? [] : [name])].some(
    (target) => typedFile(resolve(baseUrl ?? directory, target)) !== undefined,
  );
});

function nearestConfig(directory: string): string | undefined {
  const found = ['tsconfig.json', 'jsconfig.json']
    .map((name) => join(directory, name))
    .find(isFile);
  return (
    found ?? (directory === dirname(directory) ? undefined : nearestConfig(dirname(directory)))
  );
}

/**
 * Reads the path options of a tsconfig file, following `extends`. `seen` lists the files that extend this
 * one.
 */
function pathOptionsIn(file: string, seen: readonly string[] = []): PathOptions {
  const directory = dirname(file);
  const config = readConfig(file);
  const { baseUrl, paths } = Object(config.compilerOptions);
  const inherited = [config.extends ?? []]
    .flat()
    .map((base) => resolve(directory, String(base)).replace(/(\.json)?$/, '.json'))
    .filter((base) => isFile(base) && !seen.includes(base))
    .map((base) => pathOptionsIn(base, [...seen, file]));
  return Object.assign(
    {},
    ...inherited,
    typeof baseUrl === 'string' && { baseUrl: resolve(directory, baseUrl) },
    paths && { paths, directory },
  );
}

/** A tsconfig may have comments, and commas at the end of lists. */
function readConfig(file: string): { compilerOptions?: unknown; extends?: unknown } {
  const keepStrings = (match: string): string => (match.startsWith('"') ? match : '');
  const text = readFileSync(file, 'utf8')
    .replaceAll(/"(?:[^"\\]|\\.)*"|\/\/.*|\/\*[\s\S]*?\*\//g, keepStrings)
    .replaceAll(/"(?:[^"\\]|\\.)*"|,(?=\s*[}\]])/g, keepStrings);
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}
